// The page of a link or a channel: one stream, and nothing else of the node. A link's ticket stands behind the # of the address, which
// browsers do not send, and a public channel gives one to everybody. The page shows it with each request.

import { Channel, enter, titleOf } from '../channel/channel.js';
import { byId } from '../channel/dom.js';
import { readLink } from '../channel/link.js';
import { mountChat } from '../chat/panel.js';
import { t, translatePage } from '../lang/language.js';
import { mountPlayer } from '../player.js';
import { Sharing } from '../tab/sharing.js';
import { Show, betweenShows } from '../tab/show.js';
import { Timeline } from '../tab/timeline.js';
import { Controls } from '../viewer/controls.js';
import { LockScreen } from '../viewer/lock-screen.js';
import { Recordings } from '../viewer/recordings.js';
import { share } from '../viewer/share.js';
import { showStatus } from '../viewer/status.js';
import { offerTelevision } from '../viewer/television.js';
import { scene } from '../viewer/viewing.js';
import { way } from './way.js';

const [video, stage, says] = ['video', 'stage', 'says'].map(byId);
const SEAT = 'hamlet-player';
/** How far behind the newest picture it plays. */
const DELAY_MS = 1300;

document.body.dataset.started = '';
const isEmbedded = location.pathname.endsWith('/embed');
document.body.classList.toggle('embedded', isEmbedded);
const link = readLink(location.href);
if (link.href !== location.href) history.replaceState(null, '', link.href);
// A corrected address in the same tab is another link.
addEventListener('hashchange', () => location.reload());
await translatePage();
// This stays if the node refuses the link.
if (document.title === 'Live · Hamlet') document.title = `${t('Live')} · Hamlet`;
let timeline, controls, recordings, lockScreen;
const channel = location.pathname.endsWith('/w') ? null : new Channel(show => recordings?.play(show));
const { fragment, other_nodes: others, first_node: first, may_share: mayShare = true } = channel ? await enter(says) : { fragment: location.hash.slice(1) };
const [ticket, suffix] = fragment.split('.');
const sharing = new Sharing(suffix, byId('mark'), byId('sharing'), byId('mode'), byId('relay'));
const about = new Show(sharing.feed, { header: byId('show'), title: byId('title'), audience: byId('audience'), quality: byId('quality') });
const url = new URL('../live.mp4', import.meta.url);

/** The number under which this tab has its seat. It is stored only during a reload, so that a copy of the tab gets its own. */
function playerNumber() {
  let number = String(1 + Math.floor(Math.random() * 2 ** 52));
  try {
    number = sessionStorage.getItem(SEAT) ?? number;
    sessionStorage.removeItem(SEAT);
    addEventListener('pagehide', () => sessionStorage.setItem(SEAT, number));
    addEventListener('pageshow', () => sessionStorage.removeItem(SEAT));
  } catch {
    // After a reload it waits for its old seat to be freed.
  }
  return number;
}

let hasChat = false;
function showChat({ about }) {
  const isOpen = !isEmbedded && Boolean(about.chat || channel?.about?.chat);
  // A form that is not mounted yet would reload the page.
  byId('chat').hidden = !isOpen || !(hasChat || about.state);
  if (hasChat || !isOpen || !about.state) return;
  hasChat = true;
  const servingUrl = () => (timeline.state()?.about.chat ? timeline.state().url : null);
  mountChat({ ownUrl: url.href, servingUrl, fingerprint: sharing.feed?.fingerprint, isChannel: Boolean(channel) });
}

function show(state) {
  // The first player reports while the timeline is still being made.
  if (!controls) return;
  const between = betweenShows(state);
  // During a dropout the last frame stays.
  const isOver = ['over', 'no show'].includes(scene(state));
  stage.classList.toggle('still', scene(state) !== 'video');
  stage.classList.toggle('empty', isOver || !(video.src || video.firstChild || state.replay));
  stage.classList.toggle('between', isOver);
  document.body.classList.toggle('forbidden', Boolean(state.forbidden));
  byId('replay').hidden = !(timeline.kept || channel?.lastShow) || !(isOver || state.state === 'ended');
  showStatus(video, state, timeline.isRewound, isOver && channel?.nextShow ? `${channel.nextShow} ${t('It starts here by itself.')}` : between);
  controls.show(state);
  if (sharing.feed) sharing.feed.isMuted = video.muted;
  sharing.show(state, video.readyState > 0);
  byId('checks').hidden = !state.verified || !isSecureContext;
  const recording = state.replay && !timeline.isRewound && timeline.kept;
  about.update(state, channel?.about, recording && titleOf(recording));
  lockScreen.show(byId('title').textContent, channel);
  showChat(state);
  recordings.show(state);
  const map = byId('way');
  if (!state.nodes || map.dataset.nodes === state.nodes.join()) return;
  map.dataset.nodes = state.nodes.join();
  map.replaceChildren(way(state.nodes));
}

// The link of the streamer's own tools is not listed, so it is not to be passed on.
if (!mayShare) byId('share').remove();
// Whoever has paused or rewound a running show still means the live one.
document.getElementById('share')?.addEventListener('click', () => share(timeline.isRewound ? '' : location.search));
byId('mark').parentElement.addEventListener('toggle', ({ target }) => target.scrollIntoView({ block: 'nearest' }));
byId('quality').addEventListener('change', () => timeline.state().replay && timeline.step(0));

if (ticket && !sharing.isDamaged) {
  url.searchParams.set('ticket', ticket);
  url.searchParams.set('player', playerNumber());
  const { feed } = sharing;
  const mountLive = (onState, hls, paused) => mountPlayer(video, { url: url.href, delayMs: DELAY_MS, onState, feed, sites: { others, first }, hls, paused });
  const elements = { slider: byId('position'), elapsed: byId('elapsed'), live: byId('live') };
  // Scripts can ask it for its figures.
  window.player = timeline = new Timeline(video, { feed, channel, ownUrl: url.href, mountLive, onState: show, elements });
  recordings = new Recordings(video, timeline, channel, link, sharing.feed?.fingerprint.slice(0, 6).join('.') ?? '');
  lockScreen = new LockScreen(video, timeline);
  controls = new Controls(video, timeline);
  offerTelevision(video, timeline);
  byId('controls').hidden = false;
} else {
  says.textContent = t('This address is incomplete: open the whole link that you were given.');
}
