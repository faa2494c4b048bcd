// Moves between the live stream and stored video: the slider, the signed time, and the button "Live".

import { duration, write } from "../channel/dom.js";
import { dateLocales, t } from "../lang/language.js";
import { autoplay, Source } from "../player-buffer.js";
import { HlsReplay, playlistOf, playsHls } from "./hls-replay.js";
import { Ladder } from "./ladder.js";
import { Replay } from "./replay.js";

/** What is this near to the end of a running show is watched live. */
const NEAR_LIVE_MS = 4000;
const STEP_MS = 10_000;

/**
 * @typedef {object} About What a node says of its stream in `live.json`.
 * @property {string} [state]
 * @property {string | null} [title]
 * @property {number | null} [audience]
 * @property {number | null} [ended_unix_ms]
 * @property {import("../channel/channel.js").Phase} [phase]
 * @property {import("./qualities.js").Offered[]} [qualities]
 * @property {{ number?: number, title?: string, from_unix_ms: number, to_unix_ms: number } | null} [kept]
 * @property {number | null} [newest_unix_ms]
 *
 * @typedef {object} State What both players report.
 * @property {string} state
 * @property {string} message
 * @property {string} [note] What the node says is wrong with the stream.
 * @property {string} [shortage] Why it has just stalled.
 * @property {number | null} [live_delay_ms]
 * @property {About} about
 * @property {string} url The `live.mp4` of the node in use, with ticket and player.
 * @property {boolean} verified
 * @property {"link" | "browser" | "node" | "remote" | null} [unverified] Why not.
 * @property {number | null} source_unix_ms The source's clock at the frame that is shown.
 * @property {number | null} [now_unix_ms] The node's clock.
 * @property {number | null} frames
 * @property {boolean} [replay]
 * @property {boolean} [forbidden] Whether the node refuses the ticket.
 *
 * @typedef {{ state: () => State, close: () => void, goLive?: () => void, seek?: (unixMs: number) => boolean }} Player
 * @typedef {object} Options
 * @property {import("./feed.js").Feed | null} feed
 * @property {(onState: () => void, hls: boolean) => Player} mountLive
 * @property {import("../channel/channel.js").Channel | null} channel
 * @property {string} ownUrl The `live.mp4` of the page's own node.
 * @property {(state: State) => void} onState
 * @property {{ slider: HTMLInputElement, elapsed: HTMLElement, live: HTMLElement }} elements
 */

/** @param {number} unixMs */
export function timeOfDay(unixMs) {
  const isToday = new Date(unixMs).toDateString() === new Date().toDateString();
  return new Date(unixMs).toLocaleString(dateLocales(), {
    dateStyle: isToday ? undefined : "medium",
    timeStyle: "medium",
  });
}

/**
 * A channel knows of a show's end before its stream counts as silent.
 * @param {About} about
 */
const isOnAir = (about) => about.state === "playing" && !about.ended_unix_ms;

/**
 * Where the slider stands, and the text beside it. Between shows that is the beginning of the last one.
 * @param {Pick<State, "state" | "replay" | "source_unix_ms" | "about">} state
 * @param {NonNullable<About["kept"]>} kept
 */
export function position({ state, replay, source_unix_ms, about }, { from_unix_ms: from, to_unix_ms: to }) {
  const isBehind = replay || state === "paused";
  const length = duration(to - from);
  if (!isBehind && isOnAir(about)) return { at: to, isLive: true, text: length };
  const at = Math.max(Math.min((isBehind && source_unix_ms) || from, to), from);
  return { at, isLive: false, text: `${duration(at - from)} / ${length}` };
}

export class Timeline {
  #video;
  #options;
  /** @type {Player | null} */
  #player = null;
  /** The show that is replayed. @type {About["kept"]} */
  #replayed = null;
  #isDragged = false;
  /** Whether the viewer has paused. The element's own flag is also set while a new source loads. */
  #isPaused = false;
  /** Whether a television set plays, or is being chosen. */
  #isRemote = false;
  #ladder = new Ladder();
  /** Plays on where the page was left. @type {(() => void) | null} */
  #comeBack = null;

  /**
   * @param {HTMLVideoElement} video
   * @param {Options} options
   */
  constructor(video, options) {
    this.#video = video;
    this.#options = options;
    const { slider, live } = options.elements;
    slider.addEventListener("input", () => {
      this.#isDragged = true;
    });
    slider.addEventListener("change", () => {
      this.#isDragged = false;
      this.seek(Number(slider.value));
    });
    slider.addEventListener("keydown", (event) => {
      const steps = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1 }[event.key];
      if (!steps) return;
      event.preventDefault();
      this.step(steps);
    });
    for (const change of ["play", "pause"]) {
      video.addEventListener(change, () => {
        this.#isPaused = change === "pause";
      });
    }
    live.addEventListener("click", () => this.goLive());
    addEventListener("pagehide", () => this.#leave());
    addEventListener("pageshow", () => this.#comeBack?.());
    this.goLive();
  }

  /** @returns {State | undefined} */
  state() {
    const [own, { currentSrc, readyState }] = [this.#player?.state(), this.#video];
    const state = own && (this.#options.channel?.complete(own) ?? own);
    // Safari may turn to the source for AirPlay by itself.
    const isHls = readyState > 0 && currentSrc.startsWith("http");
    if (!state || !(this.#isRemote || isHls)) return state;
    return { ...state, verified: false, unverified: this.#isRemote ? "remote" : "browser" };
  }

  /**
   * Goes on by HLS for a television set, or returns from there. Returns whether that is a change.
   * @param {boolean} isRemote
   */
  setRemote(isRemote) {
    if (isRemote === this.#isRemote) return false;
    this.#isRemote = isRemote;
    this.#leave();
    this.#comeBack?.();
    return true;
  }

  get #canVerify() {
    const { feed } = this.#options;
    return Boolean(Source && globalThis.WebAssembly && feed && feed.unverified !== "browser" && !this.#isRemote);
  }

  get canReplay() {
    return this.#canVerify || playsHls(this.#video);
  }

  /**
   * Names the playlist that AirPlay takes in place of a media source.
   * @param {URL} url
   */
  #offerAirPlay(url) {
    if ("webkitShowPlaybackTargetPicker" in this.#video) this.#video.dataset.airplay = playlistOf(url);
  }

  close() {
    const player = this.#player;
    [this.#player, this.#replayed, this.#comeBack] = [null, null, null];
    player?.close();
  }

  /** A page in the back/forward cache would keep its connections, and so its seat and its place in the audience. */
  #leave() {
    const [state, kept] = [this.state(), this.#replayed];
    if (!state) return;
    this.close();
    this.#comeBack = () =>
      kept ? this.#replay(state.source_unix_ms ?? 0, kept, new URL(state.url), state.about) : this.goLive();
  }

  goLive() {
    if (this.#player?.goLive) {
      this.#player.goLive();
      this.#video.play().catch(() => {});
      return;
    }
    this.close();
    this.#offerAirPlay(new URL(this.#options.ownUrl));
    this.#player = this.#options.mountLive(() => this.#show(), this.#isRemote);
  }

  /** What can be replayed. */
  get kept() {
    const state = this.state();
    const isEarlier = this.#replayed && this.#replayed.number !== state?.about.kept?.number;
    return (this.canReplay && (isEarlier ? this.#replayed : state?.about.kept)) || null;
  }

  /** Whether it replays the show that is live now. */
  get isRewound() {
    const state = this.state();
    return Boolean(state?.replay && isOnAir(state.about) && this.#replayed?.number === state.about.kept?.number);
  }

  /**
   * @param {number} unixMs
   * @param {About["kept"]} [kept]
   */
  playFrom(unixMs, kept) {
    this.#isPaused = false;
    this.seek(unixMs, kept);
  }

  /**
   * What is paused stays so, unless this leads to the live edge.
   * @param {number} unixMs
   * @param {About["kept"]} kept
   */
  seek(unixMs, kept = this.kept) {
    const [{ channel, ownUrl }, state] = [this.#options, this.state()];
    if (!kept || !state) return;
    // If the streamer's node records, it alone says what is public.
    const [about, url] = [state.about, new URL(channel?.about?.shows ? ownUrl : state.url)];
    if (kept.number) url.searchParams.set("show", String(kept.number));
    const isRunning = about.state === "playing" && kept.number === about.kept?.number;
    if (isRunning && unixMs > kept.to_unix_ms - NEAR_LIVE_MS) return this.goLive();
    this.#replay(unixMs, kept, url, about);
  }

  /**
   * @param {number} unixMs
   * @param {NonNullable<About["kept"]>} kept
   * @param {URL} url
   * @param {About} about
   */
  #replay(unixMs, kept, url, about) {
    const { feed } = this.#options;
    const atUnixMs = Math.min(Math.max(unixMs, kept.from_unix_ms), kept.to_unix_ms);
    if (kept.number === this.#replayed?.number && this.#player?.seek?.(atUnixMs)) return;
    this.close();
    this.#replayed = kept;
    this.#offerAirPlay(url);
    const start = () => this.#isPaused || autoplay(this.#video);
    const options = { url, about, atUnixMs, start, onState: () => this.#show() };
    this.#player =
      feed && this.#canVerify
        ? new Replay(this.#video, {
            ...options,
            fingerprint: feed.fingerprint,
            quality: Number(feed.pinned) || null,
            ladder: this.#ladder,
            load: feed.load,
          })
        : new HlsReplay(this.#video, { ...options, kept });
  }

  /** @param {number} steps Of ten seconds. */
  step(steps) {
    this.seek((this.state()?.source_unix_ms ?? this.kept?.to_unix_ms ?? 0) + steps * STEP_MS);
  }

  /** Plays on from the frame at which it was paused, if that is stored. A recording that has ended begins anew. */
  resume() {
    const state = this.state();
    if (state?.replay && state.state === "ended") this.playFrom(0);
    else if (this.kept && !state?.replay && state?.source_unix_ms) this.playFrom(state.source_unix_ms);
    else this.#video.play().catch(() => {});
  }

  #show() {
    const state = this.state();
    if (!state) return;
    // At a higher speed, it has caught up. A playlist ends earlier than the show.
    if (state.state === "ended" && state.verified && this.isRewound) return this.goLive();
    const [{ slider, elapsed, live }, { kept }] = [this.#options.elements, this];
    slider.hidden = elapsed.hidden = !kept;
    live.hidden = !(kept && isOnAir(state.about)) && !state.replay;
    write(live, isOnAir(state.about) ? t("Live") : t("Close"));
    live.classList.toggle("current", !state.replay && state.state === "playing");
    if (kept && !this.#isDragged) {
      const { at, isLive, text } = position(state, kept);
      write(elapsed, text);
      Object.assign(slider, { min: kept.from_unix_ms, max: kept.to_unix_ms, value: at });
      slider.ariaValueText = isLive ? t("Live") : timeOfDay(at);
    }
    this.#options.onState(state);
  }
}
