// Plays a recording by its HLS playlist, unverified: in a browser without media sources or WebAssembly, or on a television set.

import { Backoff, retryAfterMs } from "../player-backoff.js";
import { detach } from "../player-buffer.js";
import { Nodes } from "../player-nodes.js";
import { forPlayers } from "../player-ticket.js";

const TICK_MS = 200;
const ABOUT_MS = 2000;

/**
 * @typedef {import("./timeline.js").State} State
 * @typedef {object} Options
 * @property {URL} url The node's `live.mp4`, with ticket, player and show.
 * @property {NonNullable<State["about"]["kept"]>} kept
 * @property {number} atUnixMs
 * @property {State["about"]} about
 * @property {() => void} start Plays the video, unless the viewer has paused it.
 * @property {() => void} onState
 */

/** @param {HTMLVideoElement} video */
export const playsHls = (video) => Boolean(video.canPlayType("application/vnd.apple.mpegurl"));

/**
 * The playlist of the recording that an address of `live.mp4` names, or else that of the live stream.
 * @param {URL} url
 */
export function playlistOf(url) {
  const show = url.searchParams.get("show");
  const playlist = new URL(`${show ? `hls/shows/${show}/index` : "hls/live"}.m3u8${url.search}`, url);
  playlist.searchParams.delete("show");
  return forPlayers(playlist);
}

export class HlsReplay {
  #video;
  #options;
  #nodes;
  #backoff = new Backoff();
  #closing = new AbortController();
  #atUnixMs;
  /** Whether the video stands at that time, and may tell the time from now on. */
  #isPlaced = false;
  /** @type {{ state: string, message: string, forbidden?: boolean } | null} */
  #refusal = null;

  /**
   * @param {HTMLVideoElement} video
   * @param {Options} options
   */
  constructor(video, options) {
    this.#video = video;
    this.#options = options;
    this.#atUnixMs = options.atUnixMs;
    this.#nodes = new Nodes(options.url);
    const { signal } = this.#closing;
    const timers = [setInterval(options.onState, TICK_MS), setInterval(() => this.#look(), ABOUT_MS)];
    signal.addEventListener("abort", () => timers.forEach(clearInterval));
    video.addEventListener("loadedmetadata", () => this.#place(), { signal });
    video.addEventListener("timeupdate", () => this.#follow(), { signal });
    video.addEventListener("error", () => this.#recover(), { signal });
    this.#load();
  }

  close() {
    this.#closing.abort();
    detach(this.#video);
  }

  /**
   * Moves within the playlist, which is quicker than loading it again. Returns whether it has this time.
   * @param {number} unixMs
   */
  seek(unixMs) {
    if (!this.#isPlaced || unixMs > this.#options.kept.to_unix_ms) return false;
    this.#atUnixMs = unixMs;
    this.#place();
    this.#options.start();
    return true;
  }

  /** @returns {State} */
  state() {
    const { paused, ended, readyState } = this.#video;
    const loads = !paused && readyState < HTMLMediaElement.HAVE_FUTURE_DATA;
    const now = ended
      ? { state: "ended", message: "The stored video ends here." }
      : loads
        ? { state: "waiting", message: "Loading the stored video." }
        : { state: paused ? "paused" : "playing", message: "" };
    return {
      ...(this.#refusal ?? now),
      forbidden: this.#nodes.isForbidden || Boolean(this.#refusal?.forbidden),
      replay: true,
      verified: false,
      unverified: "browser",
      about: this.#options.about,
      url: this.#options.url.href,
      source_unix_ms: this.#atUnixMs,
      frames: this.#video.getVideoPlaybackQuality?.().totalVideoFrames ?? null,
    };
  }

  /** The source's milliseconds in a second of the playlist, which leaves the pauses of a show out. */
  get #scale() {
    const { from_unix_ms: from, to_unix_ms: to } = this.#options.kept;
    return Math.max((to - from) / this.#video.duration || 0, 1000);
  }

  #load() {
    this.#isPlaced = false;
    this.#video.src = playlistOf(this.#options.url);
    this.#options.start();
  }

  #place() {
    [this.#isPlaced, this.#refusal] = [true, null];
    this.#video.currentTime = (this.#atUnixMs - this.#options.kept.from_unix_ms) / this.#scale;
  }

  #follow() {
    if (!this.#isPlaced || this.#video.error) return;
    this.#atUnixMs = this.#options.kept.from_unix_ms + this.#video.currentTime * this.#scale;
  }

  async #look() {
    this.#options.about = (await this.#nodes.about()) ?? this.#options.about;
  }

  /** Asks the node why, which the browser's player does not tell, and tries again. */
  async #recover() {
    const { signal } = this.#closing;
    this.#refusal ??= { state: "waiting", message: "Loading the stored video." };
    const answer = await fetch(playlistOf(this.#options.url), { cache: "no-store", signal }).catch(() => null);
    const { error } = (await answer?.json().catch(() => null)) ?? {};
    if (answer?.ok) this.#refusal = { state: "failed", message: "The video cannot be played." };
    else if (error) this.#refusal = { state: "waiting", message: String(error), forbidden: answer?.status === 403 };
    else this.#refusal = { state: "connecting", message: "Reconnecting to the node." };
    this.#backoff.fail((answer && retryAfterMs(answer)) ?? 0);
    await this.#backoff.wait();
    if (!signal.aborted) this.#load();
  }
}
