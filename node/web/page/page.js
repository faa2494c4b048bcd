// The page of a node or of a whole demonstration, fed by server-sent events.

import { Refused, follow, get, keepToken, token } from './feed.js';
import { linesOf, relationsOf, rowsOf } from '../forest/relations.js';
import { History } from './chart.js';
import { Demo } from './demo.js';
import { followLearning } from './learning.js';
import { followTopics } from './topics.js';
import { NetworkMap } from './map.js';
import { News } from './news.js';
import { PeerPanel, sample } from './peer.js';
import { Picture } from './picture.js';
import { Replay } from './replay.js';
import { html, svg } from './svg.js';
import { cluster as called, duration, plural } from './text.js';

/** The shortest time between two drawings of the map, in milliseconds. */
const REDRAW_EVERY = 1500;

const byId = id => document.getElementById(id);

const page = {
  network: null,
  /** The number of the selected peer. */
  focus: null,
  /** The peer of a demonstration whose video plays: the selected one, or an honest one in its place. */
  shown: null,
  /** The number of the selected stream. */
  stream: 0,
  histories: new Map(),
  /** The silent peers whose video has stalled. Such a peer still finds a new parent now and then. */
  starved: new Set(),
  /** The number of the term that is shown. */
  term: null,
  /** When the map was last drawn. */
  drawn: 0,
  feed: null,
  /** The selected peer's relations in the forest. */
  relations: [],
};

function warn(text) {
  byId('alert').textContent = text;
  byId('alert').hidden = !text;
}

// A link with a new token may be opened in the same tab.
addEventListener('hashchange', () => location.reload());

async function begin() {
  token();
  try {
    page.network = await theNetwork();
  } catch (error) {
    if (error instanceof Refused && error.status === 401) return askToken();
    warn(`${error.message}. Trying again …`);
    setTimeout(begin, 2000);
    return;
  }
  warn('');
  const { network } = page;
  const demo = network.me === null;
  document.title = `Hamlet · ${network.name}`;
  size();
  page.map = new NetworkMap(byId('map'), network, demo ? look : null);
  page.news = new News(byId('news'));
  page.replay = new Replay(page.map, {
    me: network.me, k: network.parameters.k, n: network.parameters.n,
    onCaption: text => (byId('replay').textContent = text),
    onChapter: chapter => [...byId('story').children].forEach((step, at) => step.classList.toggle('now', at === chapter - 1)),
  });
  page.panel = new PeerPanel({ facts: byId('facts'), charts: byId('charts'), refused: byId('refused') });
  page.picture = new Picture(byId);
  tell(demo);
  chooseStream();
  byId('stream').addEventListener('change', () => {
    page.stream = Number(byId('stream').value);
    page.histories.clear();
    play();
  });
  if (demo) {
    page.demo = new Demo({ acts: byId('acts'), all: byId('all'), table: byId('table'), verdict: byId('verdict'), warn, onPick: look });
    const source = network.streams[0].source;
    const given = Number(new URLSearchParams(location.search).get('peer') ?? NaN);
    // The peer that answers players has the tabs of the link.
    const front = await get('api/v1/status').catch(() => null);
    const first = network.peers.findIndex((key, peer) => (front ? front.peer.startsWith(key) : peer !== source));
    look(network.peers[given] ? given : first);
  } else {
    look(network.me);
    followLearning(byId('learning'), () => page.network);
    followTopics(byId('topics'));
  }
}

function askToken() {
  byId('main').hidden = true;
  byId('login').hidden = false;
  warn(token() ? 'This token is wrong, or no longer valid.' : '');
  byId('token').focus();
  byId('login').onsubmit = event => {
    event.preventDefault();
    keepToken(byId('token').value);
    location.reload();
  };
}

/** Selects a peer: plays its stream and shows its status. */
function look(peer) {
  const demo = page.network.me === null;
  page.focus = page.shown = peer;
  page.status = null;
  page.replay.focus = peer;
  page.relations = [];
  showRelations();
  page.panel.clear();
  byId('peer-title').textContent = demo ? `Peer ${peer}` : 'This peer';
  byId('peer-role').textContent = '';
  play();
  followLog();
  page.feed?.close();
  page.feed = follow(demo ? `api/v1/events?peer=${peer}` : 'api/v1/events', take, (up, error) => {
    if (up) return found();
    page.picture.says('Reconnecting …', false);
    if (demo) page.demo.stop();
    else byId('verdict').textContent = 'not running, or not reachable';
    warn(error instanceof Refused ? error.message : `Cannot reach the ${demo ? 'demonstration' : 'node'}. If it was stopped, start it again; this page reconnects by itself.`);
  });
}

/** The network, its clusters by their numbers. */
async function theNetwork() {
  const network = await get('api/v1/network');
  return { ...network, clusters: new Map(network.clusters.map(cluster => [cluster.number, cluster])) };
}

/** Shows the term, and the size of the network: the members of all clusters, in the newest epochs that are known. */
function size() {
  const { name, term, clusters, cycles, estimated_peers: estimate } = page.network;
  byId('term').hidden = !term;
  if (term && page.term !== term.number) {
    page.term = term.number;
    const since = term.began_unix_ms ? ` at ${new Date(term.began_unix_ms).toLocaleTimeString([], { hour12: false })}` : '';
    byId('term').replaceChildren(html('b', {}, `Term ${term.number}`), ` began${since}: ${term.says}.`);
  }
  const members = new Set([...clusters.values()].flatMap(cluster => cluster.members));
  byId('where').textContent = `${name} · ${plural(members.size, 'peer')} in ${plural(clusters.size, 'cluster')} on ${plural(cycles.length, 'cycle')}${page.network.me !== null && estimate > members.size ? ` · about ${plural(estimate, 'peer')} in all` : ''}`;
}

/** Draws the map again after a term or an epoch has begun, with other members. */
async function redraw() {
  if (performance.now() < page.drawn + REDRAW_EVERY) return;
  page.drawn = performance.now();
  const network = await theNetwork();
  const before = page.map.at;
  const picked = page.map.picked();
  const isNewTerm = isOtherTerm(network.term);
  page.network = network;
  size();
  chooseStream();
  page.map = new NetworkMap(byId('map'), network, network.me === null ? look : null);
  page.replay.use(page.map);
  page.map.pick(picked);
  if (isNewTerm) page.news.term(network.term);
  else page.news.tell(before, page.map.at);
  await followLog();
  showRelations();
}

/** Draws the lines of the selected peer: its relations in the forest, which are listed too. */
function showRelations() {
  const { relations, status } = page;
  const lines = relations.flatMap(relation => linesOf(relation).map(role => ({ peer: relation.peer, role })));
  page.map.focus(page.focus, lines);
  byId('relations').hidden = !status;
  byId('relations').replaceChildren(...rowsOf(relations).flatMap(([title, text]) => [html('dt', {}, title), html('dd', {}, text)]));
}

async function followRelations() {
  const { focus, network } = page;
  const known = await get(`${network.me === null ? `peers/${focus}/` : ''}api/v1/peers`).catch(() => []);
  if (focus !== page.focus) return;
  page.relations = relationsOf(known, network.peers);
  showRelations();
}

/** Shows the log of the selected peer's cluster: whom it removed, and why. Without agreement there is no log. */
async function followLog() {
  const { focus, network, map } = page;
  const cluster = map.at.peers[focus]?.cluster;
  if (cluster === undefined) return;
  const base = network.me === null ? `peers/${focus}/` : '';
  const entries = await get(`${base}api/v1/cluster/log`).catch(() => null);
  if (entries) page.news.log(cluster, entries, network.peers);
}

/** Whether the map shows an old epoch of a cluster. */
const isPast = ({ cluster, epoch }) => page.network.clusters.get(cluster)?.epoch !== epoch;

/** Whether the map shows another term. */
const isOtherTerm = term => term?.began_unix_ms !== page.network.term?.began_unix_ms;

/** Events come, perhaps again, and perhaps from another network. */
async function found() {
  warn('');
  const network = await theNetwork();
  if (network.id !== page.network.id) location.reload();
}

function play() {
  const demo = page.network.me === null;
  // A node's status has the token of players. The page's own stays out of addresses.
  const player = page.status?.streams[page.stream]?.player;
  if (!demo && !player) return;
  const query = demo ? `?stream=${page.network.streams[page.stream].key}` : new URL(player).search;
  page.picture.play(demo ? `peers/${page.shown}/` : '', query).catch(() => {
    page.picture.says('Cannot load the player; open live.ts in VLC or mpv instead.', false);
  });
}

function take(name, data) {
  if (name === 'status') takeStatus(data);
  if (name === 'network') takeNetwork(data);
  if (name === 'trace' && data.stream === page.stream) page.replay.show(data);
}

function history(peer) {
  if (!page.histories.has(peer)) page.histories.set(peer, new History());
  return page.histories.get(peer);
}

function takeStatus(status) {
  const { network, focus, stream } = page;
  const demo = network.me === null;
  page.status = status;
  if (!demo) play();
  if (!demo) history(focus).add(sample(status, stream));
  page.panel.show(status, stream, history(focus));
  const { says, state, own, address, diagnosis } = status.streams[stream];
  if (page.shown === focus) page.picture.says(says, state === 'live', diagnosis);
  followRelations();
  const at = page.map.at.peers[focus];
  const number = demo || !at ? '' : `number ${focus} on the map · `;
  const place = at ? called(at.cluster) : 'no place in a cluster';
  byId('peer-role').textContent = `${number}${place} · ${network.peers[focus]}… · up for ${duration(status.running_ms)}`;
  if (demo) return;
  warn(status.standstill.map(({ what, soon, why }) => `${what === 'stream' ? 'This peer’s stream' : 'Agreement'} ${soon ? 'will soon stop' : 'has stopped'}: ${why}.`).join(' '));
  byId('address').hidden = !address;
  if (address && byId('address-text').textContent !== address) byId('address-text').textContent = address;
  if (isOtherTerm(status.term) || status.epochs.some(isPast)) redraw().catch(() => {});
  const verdict = own && !diagnosis ? `publishing; ${says}` : says;
  if (byId('verdict').textContent !== verdict) byId('verdict').textContent = verdict;
  byId('verdict').title = diagnosis?.remedy ?? '';
  takeNeighbours(status);
}

/** How a link was made. */
const WAYS = {
  dialled: 'dialled by this peer',
  accepted: 'dialled this peer',
  punched: 'connected by hole punching',
  relayed: 'relayed through another peer, since NAT keeps them apart',
};

/** A node knows only the peers that it is connected to, and which slots of its cluster are silent. */
function takeNeighbours(status) {
  const { network, focus, stream } = page;
  const links = new Map(status.links.map(link => [link.peer, link]));
  const slots = network.clusters.get(status.cluster)?.slots ?? [];
  const silent = new Set(status.streams[stream].silent_slots.map(slot => slots[slot]));
  network.peers.forEach((_, peer) => {
    const link = links.get(peer);
    if (peer === focus) return page.map.set(peer, 'honest', 'this peer');
    if (!link) return page.map.set(peer, 'unknown');
    const words = link.connected ? [WAYS[link.way] ?? '', link.refused ? `${plural(link.refused, 'message')} from it rejected` : ''] : ['not connected'];
    page.map.set(peer, link.connected ? (silent.has(peer) ? 'silent' : 'honest') : 'dead', words.filter(Boolean).join(', '));
  });
}

function takeNetwork({ peers, front, term, epochs }) {
  if (isOtherTerm(term) || epochs.some(isPast)) redraw().catch(() => {});
  for (const row of peers) {
    const place = page.map.at.peers[row.peer];
    row.cluster = place?.cluster ?? '–';
    if (row.state !== 'silent') page.starved.delete(row.peer);
    else if (!row.plays) page.starved.add(row.peer);
    row.isEvicted = row.state === 'silent' && !place;
    const words = row.state === 'dead' || row.state === 'source' ? '' : row.plays ? 'plays' : 'does not play';
    page.map.set(row.peer, row.state, words);
    if (row.state !== 'dead') {
      history(row.peer).add({ t: row.running_ms, received: row.received_bytes, sent: row.sent_bytes, restore: row.restore_ms, delay: row.delay_ms });
    }
    if (row.peer === page.focus && row.state === 'dead') {
      page.panel.clear();
      Object.assign(page, { status: null, relations: [] });
      showRelations();
      byId('peer-role').textContent = '';
    }
  }
  showVideo(peers);
  page.demo.take(peers, page.focus, term ? front : null);
}

/** What has become of a peer that is silent or gone. */
function fateOf({ peer, state, isEvicted }) {
  if (state === 'dead') return 'is gone';
  if (isEvicted) return 'has been evicted, since its partners report that it gives nothing';
  if (page.starved.has(peer)) return 'gives nothing, so its parents stop serving it. It is evicted once its partners in two terms have reported that';
  return 'relays nothing, which its partners are about to notice';
}

/** Plays the video of the selected peer, unless that is silent or gone. */
function showVideo(peers) {
  const [selected, before] = [page.focus, page.shown].map(peer => peers.find(row => row.peer === peer));
  if (!selected) return;
  const works = row => row?.state === 'honest' || row?.state === 'source';
  const other = () => peers.find(row => row.state === 'honest' && row.plays) ?? peers.find(works);
  const shown = works(selected) ? selected : works(before) ? before : other();
  const text = shown === selected ? '' : `Peer ${selected.peer} ${fateOf(selected)}. This is the video of peer ${shown.peer}.`;
  byId('stand-in').hidden = !text;
  if (byId('stand-in').textContent !== text) byId('stand-in').textContent = text;
  if (shown === before) return;
  page.shown = shown.peer;
  play();
}

/** Offers a choice if there are several streams. */
function chooseStream() {
  const { streams } = page.network;
  if (streams.length < 2 || streams.length === byId('stream').length) return;
  byId('streams').hidden = false;
  byId('stream').replaceChildren(...streams.map((stream, place) => html('option', { value: place }, `stream ${place} of peer ${stream.source}`)));
  byId('stream').value = page.stream;
}

/** Writes the legend, and how a segment travels. */
function tell(demo) {
  const { k, n } = page.network.parameters;
  const sign = (state, ...more) => svg('svg', { viewBox: '-12 -12 24 24', 'aria-hidden': 'true' },
    svg('g', { class: `one ${state}` }, svg('circle', { class: 'halo', r: 11, 'stroke-width': 2.4 }),
      state === 'source' ? svg('rect', { class: 'body', x: -7, y: -7, width: 14, height: 14, rx: 1.6, transform: 'rotate(45)' }) : svg('circle', { class: 'body', r: 7, 'stroke-width': 1.6 }), ...more));
  const entry = (mark, text) => html('li', {}, mark, text);
  const dash = number => svg('svg', { class: 'dash', viewBox: '0 0 24 8', 'aria-hidden': 'true' }, svg('path', { class: `cycle c${number}`, d: 'M0,4H24' }));
  const line = role => entry(svg('svg', { class: 'dash', viewBox: '0 0 24 8', 'aria-hidden': 'true' }, svg('path', { class: `link ${role}`, d: 'M0,4H24' })), role);
  byId('legend').replaceChildren(
    entry(sign('source'), 'source'),
    entry(sign('honest'), demo ? 'honest' : 'connected'),
    entry(sign('silent', svg('path', { class: 'bar', 'stroke-width': 2, d: 'M-10,10L10,-10' })), demo ? 'silent' : 'sends nothing'),
    entry(sign('dead', svg('path', { class: 'cross', 'stroke-width': 2, d: 'M-4,-4L4,4M4,-4L-4,4' })), demo ? 'gone' : 'not connected'),
    ...(demo ? [] : [entry(sign('unknown'), 'no connection needed')]),
    entry(sign('honest me'), demo ? 'selected' : 'this peer'),
    ...page.network.cycles.slice(0, 4).map((_, number) => entry(dash(number), `cycle ${number}`)),
    ...['partner', 'parent', 'child'].map(line),
    entry(html('span', { class: 'shard' }), 'shard'),
    entry(html('span', { class: 'shard asked' }), 'requested shard'));
  const step = (...parts) => html('li', {}, ...parts);
  byId('overlay').textContent = `Peers form clusters that run Byzantine agreement, and random Hamiltonian cycles link the clusters.${page.network.term ? ' Each term draws both anew.' : ''}`;
  byId('story').replaceChildren(
    step(html('b', {}, 'Encode.'), ` The source turns each segment of the video into ${n} shards, any ${k} of which decode it. Each shard goes to one root, drawn from the source’s cluster and its neighbours on the cycles.`),
    step(html('b', {}, 'Relay.'), ' A peer subscribes to the fastest of its partners: its cluster, and peers drawn along the cycles. A parent verifies that draw, checks each shard, and passes it on to its children.'),
    step(html('b', {}, 'Decode.'), ` The ring around a peer fills as shards arrive. With ${k} of them it has the segment; a parent that stays silent is replaced.`));
  byId('foot').textContent = `Network ${page.network.id.slice(0, 16)}… Every segment is signed by its source and checked before it is played.`;
}

begin();
