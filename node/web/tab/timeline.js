// Drives the viewer's state machine: it mounts the live player or that of a recording, and shows the slider and the button "Live".

import { duration, write } from "../channel/dom.js";
import { dateLocales, t } from "../lang/language.js";
import { autoplay, Source } from "../player-buffer.js";
import { isOnAir, isRunning, LIVE, step } from "../viewer/viewing.js";
import { HlsReplay, playlistOf, playsHls } from "./hls-replay.js";
import { Ladder } from "./ladder.js";
import { Replay } from "./replay.js";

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
 * @property {boolean} [isGone] Whether the recording is hidden or removed.
 * @property {boolean} [forbidden] Whether the node refuses the ticket.
 *
 * @typedef {{ state: () => State, close: () => void, goLive?: () => void, seek?: (unixMs: number) => boolean }} Player
 * @typedef {object} Options
 * @property {import("./feed.js").Feed | null} feed
 * @property {(onState: () => void, hls: boolean, paused: boolean) => Player} mountLive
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
  #viewing = LIVE;
  #isDragged = false;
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
    // The element's own flag is also set while a new source loads, and at the end of a playlist.
    video.addEventListener("pause", () => video.ended || this.#tell("paused"));
    video.addEventListener("play", () => this.#tell("played"));
    live.addEventListener("click", () => this.goLive());
    addEventListener("pagehide", () => this.#leave());
    addEventListener("pageshow", () => this.#comeBack?.());
    this.#mountLive();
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
    [this.#player, this.#comeBack] = [null, null];
    player?.close();
  }

  /** A page in the back/forward cache would keep its connections, and so its seat and its place in the audience. */
  #leave() {
    const [state, { isStored, show, unixMs }] = [this.state(), this.#viewing];
    if (!state) return;
    this.close();
    this.#comeBack = () =>
      isStored && show ? this.#replay(unixMs ?? 0, show, new URL(state.url), state.about) : this.#mountLive();
  }

  #mountLive() {
    this.close();
    this.#offerAirPlay(new URL(this.#options.ownUrl));
    this.#player = this.#options.mountLive(() => this.#show(), this.#isRemote, this.#viewing.isPaused);
  }

  /**
   * Hands the state machine an input, and carries out what it wants.
   * @param {import("../viewer/viewing.js").Input} input
   */
  #tell(input, state = this.state()) {
    if (!state) return null;
    const [before, { channel, ownUrl }] = [this.#viewing, this.#options];
    const about = this.canReplay ? state.about : { ...state.about, kept: null };
    const [viewing, action] = step(before, input, { ...state, about });
    this.#viewing = viewing;
    if (action === "live" && before.isStored) this.#mountLive();
    else if (typeof action === "string") {
      this.#player?.goLive?.();
      this.#video.play().catch(() => {});
    } else if (action && !(before.show?.number === action.show.number && this.#player?.seek?.(action.unixMs))) {
      // If the streamer's node records, it alone says what is public.
      const url = new URL(channel?.about?.shows ? ownUrl : state.url);
      if (action.show.number) url.searchParams.set("show", String(action.show.number));
      this.#replay(action.unixMs, action.show, url, state.about);
    }
    return action;
  }

  goLive() {
    this.#tell("live");
  }

  /** What can be replayed. */
  get kept() {
    return this.#viewing.show;
  }

  /** Whether it replays the show that is live now. */
  get isRewound() {
    return this.#viewing.isStored && isRunning(this.kept, this.state()?.about ?? {});
  }

  /** Whether the viewer has paused, and not the browser. */
  get isPaused() {
    return this.#viewing.isPaused;
  }

  /**
   * @param {number} unixMs
   * @param {About["kept"]} [kept]
   */
  playFrom(unixMs, kept) {
    this.#tell("played");
    this.seek(unixMs, kept);
  }

  /**
   * What is paused stays so, unless this leads to the live edge.
   * @param {number} unixMs
   * @param {About["kept"]} show
   */
  seek(unixMs, show = this.kept) {
    if (show) this.#tell({ unixMs, show });
  }

  /**
   * @param {number} atUnixMs
   * @param {NonNullable<About["kept"]>} kept
   * @param {URL} url
   * @param {About} about
   */
  #replay(atUnixMs, kept, url, about) {
    const { feed } = this.#options;
    this.close();
    this.#offerAirPlay(url);
    const start = () => this.isPaused || autoplay(this.#video);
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
    this.#tell("resume");
  }

  #show() {
    const state = this.state();
    if (!state || this.#tell("report", state)) return;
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
