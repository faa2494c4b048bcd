// The qualities of a stream, and the queue in the tab's downlink. The node chooses among them, by what the verifier reports.

/** The quality without video. */
export const AUDIO = 1;
/** With a longer queue the line may be too slow; with a much longer one it is. */
const QUEUE_MS = 250;
const BACKLOG_MS = 1500;
/** What a node sends within this time of a connection's beginning is the player's buffer. */
const BURST_MS = 100;
/** Clocks drift apart by less than this from one segment to the next. */
const DRIFT_MS = 0.05;

/** @typedef {{ quality: number, bits_per_s: number }} Offered */

export class Qualities {
  /** Those of the stream, the lowest first. @type {Offered[]} */
  offered = [];
  /** The one that the node sends. @type {number | null} */
  playing = null;
  #load;
  /** How long the last segment has waited in the downlink. Waiting for the processor does not count. */
  #queueMs = 0;
  /** When recent segments were sent and when they came, and the least difference so far. @type {{ sent: number, at: number }[]} */
  #arrivals = [];
  #base = Number.POSITIVE_INFINITY;

  /** @param {Pick<import("./load.js").Load, "busyMs">} load */
  constructor(load) {
    this.#load = load;
  }

  /** A new connection begins. */
  reset() {
    [this.#queueMs, this.#arrivals, this.#base] = [0, [], Number.POSITIVE_INFINITY];
  }

  /**
   * A segment begins that the node sent at this time.
   * @param {number} sent
   */
  arrives(sent) {
    const at = performance.now();
    this.#base = Math.min(this.#base + DRIFT_MS, at - sent);
    this.#arrivals = [...this.#arrivals.slice(-31), { sent, at }];
    const delayMs = at - sent - this.#base;
    this.#queueMs = delayMs - this.#load.busyMs(delayMs);
  }

  /** A heartbeat has come. Segments that other tabs bring say nothing of a queue. */
  hearsNode() {
    if (performance.now() - (this.#arrivals.at(-1)?.at ?? 0) > 2 * BACKLOG_MS) this.#queueMs = 0;
  }

  /** How much of the stream arrives in a second, in seconds; null while that is not known. */
  get #pace() {
    const last = this.#arrivals.at(-1);
    const earlier = this.#arrivals.filter(({ at }) => last && at <= last.at - 1000).at(-1);
    return last && earlier && earlier.sent > BURST_MS ? (last.sent - earlier.sent) / (last.at - earlier.at) : null;
  }

  /** Whether the line has fallen far behind the stream. */
  get isSlow() {
    return this.#queueMs > BACKLOG_MS && (this.#pace ?? 2) < 1.1;
  }

  /** Whether the downlink's queue drains the player's buffer, and there is lower video to end that. */
  get isCongested() {
    const hasLower = this.offered.some(({ quality }) => AUDIO < quality && quality < (this.playing ?? 0));
    return this.#queueMs > QUEUE_MS && hasLower;
  }
}
