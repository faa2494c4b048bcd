// Plays stored video from a node, verified like the live stream.

import { Backoff, retryAfterMs } from "../player-backoff.js";
import { Boxes, detach, MediaBuffer } from "../player-buffer.js";
import { Nodes } from "../player-nodes.js";
import { failure } from "../player-parts.js";
import { fetchWithTicket } from "../player-ticket.js";
import { Input, Verifier } from "./verifier.js";

/** How much is loaded ahead, and how much is kept of what was played. */
const AHEAD_S = 8;
const KEPT_S = 60;
/** How far a decoder reads ahead. */
const DECODED_S = 0.5;
const TICK_MS = 200;
/** How long to wait when the node has nothing more, and how often it is asked about the stream. */
const RETRY_MS = 500;
const ABOUT_MS = 2000;

/** @param {number} ms */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const text = (/** @type {Uint8Array} */ bytes) => new TextDecoder().decode(bytes);

/**
 * @typedef {import("./timeline.js").State} State
 * @typedef {object} Options
 * @property {URL} url The node's `live.mp4`, with ticket and player.
 * @property {Uint8Array} fingerprint
 * @property {number} atUnixMs
 * @property {number | null} quality The viewer's choice; null leaves it to the ladder.
 * @property {import("./ladder.js").Ladder} ladder
 * @property {import("./load.js").Load} load
 * @property {State["about"]} about
 * @property {() => void} start Plays the video, unless the viewer has paused it.
 * @property {(state: State) => void} onState
 */

export class Replay {
  #video;
  #options;
  #nodes;
  #backoff = new Backoff();
  #closing = new AbortController();
  /** Where each segment ends in the buffer, and its signed time. @type {{ end: number, unixMs: number }[]} */
  #marks = [];
  /** @type {MediaBuffer | null} */
  #buffer = null;
  #boxes = new Boxes();
  #timescale = 1;
  /** The last answer's newest keyframe, and the signed time of its segment. @type {{ at: number, unixMs?: number } | null} */
  #keyframe = null;
  /** Where the next keyframe belongs, while it is loaded again in another quality. @type {number | null} */
  #splice = null;
  /** Why nothing more comes, if nothing does. @type {{ state: string, message: string, forbidden?: boolean, isGone?: boolean } | null} */
  #stop = null;

  /**
   * @param {HTMLVideoElement} video
   * @param {Options} options
   */
  constructor(video, options) {
    this.#video = video;
    this.#options = options;
    this.#nodes = new Nodes(options.url);
    const timers = [setInterval(() => this.#tick(), TICK_MS), setInterval(() => this.#look(), ABOUT_MS)];
    this.#closing.signal.addEventListener("abort", () => timers.forEach(clearInterval));
    this.#run().catch((error) => {
      this.#stop = { state: error.state ?? "failed", message: error.message };
    });
  }

  close() {
    this.#closing.abort();
    detach(this.#video);
  }

  /** @returns {State} */
  state() {
    const video = this.#video;
    const mark = this.#marks.find(({ end }) => end >= video.currentTime) ?? this.#marks.at(-1);
    // A browser that holds the video back may decode nothing.
    const isHeld = video.paused && this.#end > video.currentTime + DECODED_S;
    const isStill = video.readyState < HTMLMediaElement.HAVE_FUTURE_DATA && !isHeld;
    const still = this.#stop ?? { state: "waiting", message: "Loading the stored video." };
    return {
      ...(isStill ? still : { state: video.paused ? "paused" : "playing", message: "" }),
      // While it is paused, it asks for no video.
      forbidden: this.#nodes.isForbidden || Boolean(this.#stop?.forbidden),
      replay: true,
      verified: true,
      about: this.#options.about,
      url: this.#options.url.href,
      source_unix_ms: mark ? mark.unixMs - (mark.end - video.currentTime) * 1000 : this.#options.atUnixMs,
      frames: video.getVideoPlaybackQuality().totalVideoFrames,
    };
  }

  get #end() {
    return this.#buffer?.ranges().at(-1)?.[1] ?? 0;
  }

  /** Jumps to the beginning of the buffer, and over its gaps. */
  #tick() {
    const { currentTime, seeking } = this.#video;
    const next = this.#buffer?.ranges().find(([, end]) => end > currentTime + 0.3);
    if (next && next[0] > currentTime && !seeking) this.#video.currentTime = next[0];
    this.#options.onState(this.state());
  }

  async #look() {
    const about = await this.#nodes.about();
    this.#backoff.observe(about);
    this.#options.about = about ?? this.#options.about;
  }

  async #run() {
    /** @type {number | null} */
    let atUnixMs = this.#options.atUnixMs;
    while (atUnixMs !== null) atUnixMs = await this.#playFrom(atUnixMs);
  }

  /**
   * Plays one quality. Returns the time of the keyframe from which another is due, or null when it is closed.
   * @param {number} atUnixMs
   */
  async #playFrom(atUnixMs) {
    const { fingerprint, quality, ladder } = this.#options;
    const verifier = await Verifier.load(fingerprint);
    const limit = quality ?? ladder.limit;
    let position = `at_unix_ms=${Math.round(atUnixMs)}`;
    for (;;) {
      const part = await this.#next(`&${position}${limit ? `&quality=${limit}` : ""}`);
      if (!part) return null;
      const videoS = await this.#takeAll(verifier.handle(Input.replay, 0, part.bytes));
      if (this.#closing.signal.aborted) return null;
      position = `after=${part.place}`;
      this.#tick();
      if (quality) continue;
      ladder.measure(videoS / this.#video.playbackRate, part.loadingS);
      const changeAt = this.#adapt();
      if (changeAt !== null) return changeAt;
    }
  }

  /** Prepares a change of quality if one is due and a keyframe has just come. Returns the signed time of that. */
  #adapt() {
    const [{ ladder, about }, keyframe] = [this.#options, this.#keyframe];
    if (!keyframe?.unixMs || !ladder.adapt(about.qualities ?? [], this.#end - this.#video.currentTime)) return null;
    const { at, unixMs } = keyframe;
    this.#splice = at;
    this.#marks = this.#marks.filter((mark) => mark.unixMs < unixMs);
    return unixMs;
  }

  /**
   * Asks until the node answers with video, once the buffer has room. Null when it is closed.
   * @param {string} query
   */
  async #next(query) {
    const { signal } = this.#closing;
    while (!signal.aborted && this.#marks.length && this.#end - this.#video.currentTime > AHEAD_S) await sleep(TICK_MS);
    let askedAt = performance.now();
    while (!signal.aborted) {
      const part = await this.#request(query);
      const tookMs = performance.now() - askedAt;
      if (part) return { ...part, loadingS: (tookMs - this.#options.load.busyMs(tookMs)) / 1000 };
      await (this.#backoff.isDue ? sleep(RETRY_MS) : this.#backoff.wait());
      // Only a refusal counts as loading: a node that is short of upload has more room for a lower quality.
      if (this.#stop?.state !== "waiting") askedAt = performance.now();
    }
    return null;
  }

  /** @param {string} query */
  async #request(query) {
    try {
      const address = `${this.#nodes.address("replay")}${query}`;
      const answer = await fetchWithTicket(address, { cache: "no-store", signal: this.#closing.signal });
      if (answer.status === 200) {
        this.#stop = null;
        const bytes = new Uint8Array(await answer.arrayBuffer());
        this.#backoff.reset();
        return { place: Number(answer.headers.get("x-hamlet-place")), bytes };
      }
      if (answer.headers.get("x-hamlet-show") === "missing") {
        this.#stop = { state: "waiting", message: "This recording is hidden or was removed.", isGone: true };
        this.#backoff.fail();
      } else if (answer.status === 204) this.#stop = { state: "ended", message: "The stored video ends here." };
      else {
        const { error } = await answer.json().catch(() => ({}));
        this.#stop = {
          state: "waiting",
          message: String(error ?? "Reconnecting to the node."),
          forbidden: answer.status === 403,
        };
        this.#backoff.fail(retryAfterMs(answer));
      }
    } catch {
      this.#stop = { state: "connecting", message: "Reconnecting to the node." };
      this.#backoff.fail();
    }
    return null;
  }

  /**
   * Takes what an answer holds, and returns the seconds of video in it.
   * @param {import("./verifier.js").Output[]} outputs
   */
  async #takeAll(outputs) {
    const [video, splice, end] = [this.#video, this.#splice, this.#end];
    this.#keyframe = null;
    for (const output of outputs) await this.#take(output);
    // A decoder whose frames were replaced would skip to the next keyframe. A seek restarts it.
    if (splice !== null && this.#end && video.currentTime > splice - DECODED_S) video.currentTime += 0.001;
    const start = this.#buffer?.ranges()[0]?.[0] ?? 0;
    return Math.max(this.#end - Math.max(splice ?? end, start), 0);
  }

  /** @param {import("./verifier.js").Output} output */
  async #take({ kind, bytes }) {
    if (this.#closing.signal.aborted) return;
    if (kind === "invalidNode") throw failure("failed", "The source has not signed what the node sends.");
    if (kind === "unsupported") throw failure("unsupported", `This browser cannot play ${text(bytes)}.`);
    if (kind === "codecs") await this.#open(text(bytes));
    if (kind === "segment" && this.#end) this.#marks.push({ end: this.#end, unixMs: Number(text(bytes)) });
    if (kind === "segment" && this.#keyframe) this.#keyframe.unixMs ??= Number(text(bytes));
    if (kind === "mp4" && this.#buffer) await this.#append(this.#buffer, bytes);
  }

  /**
   * @param {MediaBuffer} buffer
   * @param {Uint8Array} bytes A head or a fragment.
   */
  async #append(buffer, bytes) {
    this.#boxes.push(bytes);
    const { timescale, keyframe } = this.#boxes.next() ?? {};
    this.#timescale = timescale ?? this.#timescale;
    if (typeof keyframe === "number") {
      const at = keyframe / this.#timescale;
      if (this.#splice !== null) [buffer.shift, this.#splice] = [this.#splice - at, null];
      // A node begins with a whole segment, so only the first keyframe of each counts.
      if (!this.#keyframe || this.#keyframe.unixMs) this.#keyframe = { at: at + buffer.shift };
    }
    await buffer.append(bytes);
    const until = this.#video.currentTime - KEPT_S;
    if (this.#closing.signal.aborted || !(this.#marks[0]?.end < until - KEPT_S)) return;
    this.#marks = this.#marks.filter(({ end }) => end >= until);
    await buffer.remove(until);
  }

  /** @param {string} codecs */
  async #open(codecs) {
    if (this.#buffer?.changeCodecs(codecs)) return;
    const video = this.#video;
    // A buffer keeps its tracks, so it is played to its end first.
    while (this.#buffer && this.#end - video.currentTime > 0.5) await sleep(TICK_MS);
    if (this.#closing.signal.aborted) return;
    [this.#buffer, this.#marks] = [new MediaBuffer(video, codecs), []];
    await this.#buffer.open();
    this.#options.start();
  }
}
