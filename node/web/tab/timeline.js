// Moves between the live stream and stored video: the slider, the signed time, and the button "Live".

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
 * @property {import("./qualities.js").Offered[]} [qualities]
 * @property {{ from_unix_ms: number, to_unix_ms: number } | null} [kept]
 *
 * @typedef {object} State What both players report.
 * @property {string} state
 * @property {string} message
 * @property {About} about
 * @property {string} url The `live.mp4` of the node in use, with ticket and player.
 * @property {boolean} verified
 * @property {number | null} source_unix_ms The source's clock at the frame that is shown.
 * @property {number | null} frames
 * @property {boolean} [replay]
 *
 * @typedef {{ state: () => State, close: () => void, goLive?: () => void }} Player
 * @typedef {object} Options
 * @property {import("./feed.js").Feed | null} feed
 * @property {(onState: (state: State) => void) => Player} mountLive
 * @property {(state: State) => void} onState
 * @property {{ row: HTMLElement, slider: HTMLInputElement, elapsed: HTMLElement, live: HTMLElement }} elements
 */

/** @param {number} unixMs */
export function timeOfDay(unixMs) {
  const isToday = new Date(unixMs).toDateString() === new Date().toDateString();
  return new Date(unixMs).toLocaleString([], { dateStyle: isToday ? undefined : "medium", timeStyle: "medium" });
}

/**
 * A channel knows of a show's end before its stream counts as silent.
 * @param {About} about
 */
const isOnAir = (about) => about.state === "playing" && !about.ended_unix_ms;

/** @param {number} ms */
function duration(ms) {
  const seconds = Math.floor(ms / 1000);
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  const [first, ...rest] = hours ? [hours, minutes, seconds % 60] : [minutes, seconds % 60];
  return [first, ...rest.map((number) => String(number).padStart(2, "0"))].join(":");
}

/**
 * Where the slider stands, and the text beside it. Between shows that is the beginning of the last one.
 * @param {Pick<State, "state" | "replay" | "source_unix_ms" | "about">} state
 * @param {NonNullable<About["kept"]>} kept
 */
export function position({ state, replay, source_unix_ms, about }, { from_unix_ms: from, to_unix_ms: to }) {
  const isBehind = replay || state === "paused";
  const length = duration(Math.max(to - from, 0));
  if (!isBehind && isOnAir(about)) return { at: to, isLive: true, text: length };
  const at = Math.max(Math.min((isBehind && source_unix_ms) || from, to), from);
  return { at, isLive: false, text: `${duration(at - from)} / ${length}` };
}

export class Timeline {
  #video;
  #options;
  /** @type {Player | null} */
  #player = null;
  #isDragged = false;
  #ladder = new Ladder();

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
    live.addEventListener("click", () => this.goLive());
    this.goLive();
  }

  state() {
    return this.#player?.state();
  }

  close() {
    const player = this.#player;
    this.#player = null;
    player?.close();
  }

  goLive() {
    if (this.#player?.goLive) {
      this.#player.goLive();
      this.#video.play().catch(() => {});
      return;
    }
    this.close();
    this.#player = this.#options.mountLive((state) => this.#show(state));
  }

  /** What can be replayed. */
  get kept() {
    const state = this.state();
    return (state?.verified && state.about.kept) || null;
  }

  /** @param {number} unixMs */
  seek(unixMs) {
    const [{ feed }, { kept }, state] = [this.#options, this, this.state()];
    if (!kept || !feed || !state) return;
    const [about, url] = [state.about, new URL(state.url)];
    if (unixMs > kept.to_unix_ms - NEAR_LIVE_MS && about.state === "playing") return this.goLive();
    this.close();
    this.#player = new Replay(this.#video, {
      url,
      about,
      fingerprint: feed.fingerprint,
      atUnixMs: Math.min(Math.max(unixMs, kept.from_unix_ms), kept.to_unix_ms),
      quality: feed.qualities.chosen,
      ladder: this.#ladder,
      load: feed.load,
      onState: (state) => this.#show(state),
    });
  }

  /** @param {number} steps Of ten seconds. */
  step(steps) {
    this.seek((this.state()?.source_unix_ms ?? this.kept?.to_unix_ms ?? 0) + steps * STEP_MS);
  }

  /** Plays on from the frame at which it was paused, if that is stored. */
  resume() {
    const state = this.state();
    if (this.kept && !state?.replay && state?.source_unix_ms) this.step(0);
    else this.#video.play().catch(() => {});
  }

  /** @param {State} state */
  #show(state) {
    if (!this.#player) return;
    const [{ row, slider, elapsed, live }, { kept }] = [this.#options.elements, this];
    row.hidden = !kept;
    live.hidden = !isOnAir(state.about);
    live.classList.toggle("current", !state.replay && state.state === "playing");
    if (kept && !this.#isDragged) {
      const { at, isLive, text } = position(state, kept);
      elapsed.textContent = text;
      Object.assign(slider, { min: kept.from_unix_ms, max: kept.to_unix_ms, value: at });
      slider.ariaValueText = isLive ? "Live" : timeOfDay(at);
    }
    this.#options.onState(state);
  }
}
