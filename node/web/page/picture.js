// The player, its sound, how far it is behind live, and what it is waiting for.

import { html } from './svg.js';
import { time } from './text.js';

/** States in which the player shows a picture. */
const SHOWN = new Set(['playing', 'paused']);
const REMEDY = 'Open live.ts in VLC or mpv, or ask the publisher to use `hamlet publish --transcode`';

/** States that the player explains better than the node. */
const OWN = new Set(['unsupported', 'failed', 'stalled', 'silent']);

export class Picture {
  #player = null;
  #url = null;
  #state = null;
  #says = '';
  #diagnosed = false;

  constructor(byId) {
    this.video = byId('video');
    this.waiting = byId('waiting');
    this.text = byId('waiting-text');
    this.note = byId('note');
    this.delay = byId('delay');
    this.mute = byId('mute');
    this.volume = byId('volume');
    this.players = byId('players');
    this.mute.addEventListener('click', () => (this.video.muted = !this.video.muted));
    this.volume.addEventListener('input', () => {
      this.video.volume = Number(this.volume.value);
      this.video.muted = this.video.volume === 0;
    });
    // Browsers may mute the video themselves, so the button follows it.
    this.video.addEventListener('volumechange', () => this.#sound());
    const full = byId('full');
    full.hidden = !document.fullscreenEnabled;
    full.addEventListener('click', () => {
      if (document.fullscreenElement) document.exitFullscreen();
      else byId('screen').requestFullscreen();
    });
    this.#sound();
  }

  #sound() {
    this.mute.textContent = this.video.muted ? 'Turn sound on' : 'Turn sound off';
  }

  /** Plays the stream that this query names, with the players' token if they need one, from the node at `base`. */
  async play(base, query) {
    const url = `${base}live.mp4${query}`;
    if (url === this.#url) return;
    this.stop();
    this.#url = url;
    const link = (path, text) => html('a', { href: `${base}${path}${query}` }, text);
    this.players.replaceChildren('Other players: ', link('live.ts', 'live.ts'), ' for VLC and mpv, ', link('hls/live.m3u8', 'live.m3u8'), ' for Safari and phones');
    const { mountPlayer } = await import('../player.js');
    if (this.#url !== url) return;
    this.#player = mountPlayer(this.video, { url: url, onState: state => this.#heard(url, state) });
  }

  /** Plays nothing, and says why. */
  stop(says = '') {
    this.#url = null;
    this.#player?.close();
    this.#player = null;
    this.#state = null;
    this.#says = says;
    this.#diagnosed = false;
    this.#show();
  }

  #heard(url, state) {
    if (url !== this.#url) return;
    this.#state = state;
    this.#show();
  }

  /** Takes what the node says of the stream, and its diagnosis if it has one. */
  says(text, live, diagnosis = null) {
    this.#diagnosed = !live && diagnosis !== null;
    this.#says = live ? 'Waiting for the next keyframe …' : diagnosis?.says ?? text;
    this.#show();
  }

  #show() {
    const state = this.#state;
    const shown = state !== null && SHOWN.has(state.state);
    const soundOnly = shown && state.codecs && !state.codecs.includes('avc1');
    const text = soundOnly ? 'This stream has audio and no video.' : shown ? '' : sentence(this.#missing(state));
    this.waiting.classList.toggle('done', text === '');
    this.waiting.classList.toggle('settled', soundOnly || state?.state === 'unsupported');
    if (this.text.textContent !== text) this.text.textContent = text;
    this.#tell(state?.unheard, shown ? state.note : '');
    const delay = shown ? state.live_delay_ms : null;
    if (!Number.isFinite(delay)) return this.delay.replaceChildren();
    const [number, unit] = time(delay);
    this.delay.replaceChildren(`${number} ${unit} `, html('small', {}, 'behind live'));
  }

  /** Why there is no picture. */
  #missing(state) {
    if (state?.note) return state.note;
    if (this.#diagnosed && state?.state !== 'unsupported') return this.#says;
    return state && OWN.has(state.state) && state.message ? state.message : this.#says;
  }

  /** Shows what is wrong while it plays, such as sound that browsers cannot play. */
  #tell(unheard, note) {
    this.mute.hidden = this.volume.parentElement.hidden = Boolean(unheard);
    const sound = unheard ? `Its sound is ${unheard}, which browsers do not play. ${REMEDY}.` : '';
    const text = [sound, sentence(note)].filter(Boolean).join(' ');
    this.note.hidden = !text;
    if (this.note.textContent !== text) this.note.textContent = text;
  }
}

/** Makes a sentence of a message from the node. */
function sentence(text) {
  if (!text) return '';
  return text[0].toUpperCase() + text.slice(1) + (/[.…]$/.test(text) ? '' : '.');
}
