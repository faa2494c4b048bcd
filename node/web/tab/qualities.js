// Chooses a quality by what arrives.
//
// * down: segments wait longer and longer in the downlink → the best quality that the line has just carried.
// * up: two probes in a row find room for a better one. A probe is a burst of padding, as in WebRTC.
// * short uplink: the node keeps the tab waiting → the next lower video. It goes up only as far as the node has room.
// * Waiting for the processor does not count as queue. A busy or muted tab does not fall to audio only.
// * The node changes at its next keyframe. Only a long backlog is dropped, by connecting anew.

/** The quality without video. */
export const AUDIO = 1;
/** With a longer queue the line may be too slow; with a much longer one it is, and its backlog is dropped. */
const QUEUE_MS = 250;
const BACKLOG_MS = 1500;
/** What a node sends within this time of a connection's beginning is the player's buffer. */
const BURST_MS = 100;
/** Clocks drift apart by less than this from one segment to the next. */
const DRIFT_MS = 0.05;
/** A quality needs this multiple of its rate. */
const HEADROOM = 1.25;
/** The time between probes: after one that found room, and after one that did not. */
const PROBE_MS = { again: 500, later: 5000 };
/** A probe holds this much of the stream, within these bounds. Its first messages may pass a shaper at once, and do not count. */
const PROBE = { seconds: 0.5, least: 12_000, most: 256 << 10, messages: 8, timed: 5 };
/** A change up has failed if one down follows within this time. Each failure doubles the time until the next probe. */
const HOLDS_MS = 15_000;
const LATEST_PROBE_MS = 60_000;
/** A tab that has to wait gives its relays this many heartbeats to connect. */
const WAITS = 3;
/** A tab that has lately waited this long for the processor cannot tell whether its line carries video. */
const BUSY_MS = 250;

/** @typedef {{ quality: number, bits_per_s: number }} Offered */

export class Qualities {
  /** Those of the stream, the lowest first. @type {Offered[]} */
  offered = [];
  /** The viewer's choice; null is automatic. @type {number | null} */
  chosen = null;
  /** The one that the node sends. @type {number | null} */
  playing = null;
  isMuted = false;
  #load;
  /** How long the last segment has waited in the downlink. */
  #queueMs = 0;
  /** When recent segments were sent and when they came, and the least difference so far. @type {{ sent: number, at: number }[]} */
  #arrivals = [];
  #base = Number.POSITIVE_INFINITY;
  #probe = { at: 0, bytes: 0, timedFrom: 0, endedAt: Number.NEGATIVE_INFINITY };
  /** The rates that the last two probes found. */
  #rates = [0, 0];
  #begunAt = 0;
  #wentUpAt = Number.NEGATIVE_INFINITY;
  #failures = 0;
  /** For how many heartbeats the node has kept it waiting, and the rate that the node has for it. */
  #waited = 0;
  #room = Number.POSITIVE_INFINITY;

  /** @param {Pick<import("./load.js").Load, "busyMs">} load */
  constructor(load) {
    this.#load = load;
  }

  /** A new connection begins. */
  reset() {
    this.#queueMs = 0;
    [this.#arrivals, this.#base, this.#rates, this.#probe.bytes] = [[], Number.POSITIVE_INFINITY, [0, 0], 0];
    this.#probe.at = Math.max(this.#probe.at, performance.now() + PROBE_MS.again);
  }

  /**
   * The node begins to send this quality.
   * @param {number | null} quality
   */
  begins(quality) {
    [this.playing, this.#rates, this.#begunAt, this.#waited] = [quality, [0, 0], performance.now(), 0];
  }

  /**
   * Takes what a heartbeat says of the node's uplink.
   * @param {boolean} waits
   * @param {number} room In bits per second.
   */
  uplink(waits, room) {
    [this.#waited, this.#room] = [waits ? this.#waited + 1 : 0, room];
    // Segments that other tabs bring say nothing of a queue.
    if (performance.now() - (this.#arrivals.at(-1)?.at ?? 0) > 2 * BACKLOG_MS) this.#queueMs = 0;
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

  /** The qualities that it may change to by itself. */
  get #usable() {
    const needsVideo = this.isMuted || this.#load.busyMs() > BUSY_MS;
    return this.offered.filter(({ quality }) => quality !== AUDIO || !needsVideo);
  }

  /** How much of the stream arrives in a second, in seconds; null while that is not known. */
  get #pace() {
    const last = this.#arrivals.at(-1);
    const earlier = this.#arrivals.filter(({ at }) => last && at <= last.at - 1000).at(-1);
    const isKnown = last && earlier && earlier.sent > BURST_MS && earlier.at >= this.#begunAt;
    return isKnown ? (last.sent - earlier.sent) / (last.at - earlier.at) : null;
  }

  /** Whether the line has fallen far behind the stream. */
  get isSlow() {
    return this.#queueMs > BACKLOG_MS && (this.#pace ?? 2) < 1.1;
  }

  get #rate() {
    return this.offered.find(({ quality }) => quality === this.playing)?.bits_per_s ?? 0;
  }

  /** @param {number} bitsPerS */
  #bestWithin(bitsPerS) {
    return this.offered.filter(({ bits_per_s }) => bits_per_s * HEADROOM <= bitsPerS).at(-1)?.quality ?? 0;
  }

  /** The bytes of a probe that is due; otherwise 0. */
  probe() {
    const isBest = this.playing === null || this.playing >= this.#bestWithin(this.#room);
    const isBusy = this.#probe.bytes > 0 || this.#queueMs > QUEUE_MS / 2;
    if (this.chosen !== null || isBest || isBusy || performance.now() < this.#probe.at) return 0;
    this.#probe.bytes = Math.round(Math.min(Math.max((this.#rate / 8) * PROBE.seconds, PROBE.least), PROBE.most));
    return this.#probe.bytes;
  }

  /**
   * A message of a probe has come, before this many others.
   * @param {number} left
   */
  padding(left) {
    const [at, probe] = [performance.now(), this.#probe];
    if (left === PROBE.timed) probe.timedFrom = at;
    if (left > 0) return;
    const rate = (8000 * probe.bytes * PROBE.timed) / PROBE.messages / Math.max(at - probe.timedFrom, 0.1);
    this.#rates = [this.#rates[1], rate];
    const hasRoom = this.#bestWithin(rate) > (this.playing ?? 0);
    Object.assign(probe, { at: at + (hasRoom ? PROBE_MS.again : PROBE_MS.later), bytes: 0, endedAt: at });
  }

  /** Whether the downlink's queue drains the player's buffer, and a lower quality will end that. */
  get isCongested() {
    return this.#queueMs > QUEUE_MS && this.chosen === null && (this.playing ?? AUDIO) > this.#usable[0]?.quality;
  }

  /** The quality to change to, if a change is due. */
  change() {
    const { playing } = this;
    if (playing === null) return null;
    const isOffered = this.offered.some(({ quality }) => quality === this.chosen);
    const quality = (isOffered && this.chosen) || this.#lower(playing) || this.#higher(playing) || playing;
    return quality === playing ? null : quality;
  }

  /** @param {number} playing */
  #lower(playing) {
    if (this.#waited > WAITS) {
      return this.offered.filter(({ quality }) => AUDIO < quality && quality < playing).at(-1)?.quality ?? null;
    }
    const [now, pace] = [performance.now(), this.#pace ?? 1];
    const hasProbed = this.#probe.bytes > 0 || now - this.#probe.endedAt < 2000;
    if (!this.isSlow && (hasProbed || this.#queueMs < QUEUE_MS || pace > 0.9)) return null;
    const lower = this.#usable.filter(({ quality }) => quality < playing);
    const line = Math.min(pace, 0.9) * this.#rate;
    // Video stays as long as it fits at all.
    const least = lower.find(({ quality, bits_per_s }) => quality !== AUDIO && bits_per_s < line) ?? lower[0];
    if (!least) return null;
    this.#failures = now - this.#wentUpAt < HOLDS_MS ? this.#failures + 1 : 0;
    this.#probe.at = now + Math.min(PROBE_MS.later * 2 ** this.#failures, LATEST_PROBE_MS);
    return Math.max(this.#bestWithin(line), least.quality);
  }

  /** @param {number} playing */
  #higher(playing) {
    if (playing === AUDIO && this.isMuted) return this.#usable[0]?.quality;
    const best = this.#bestWithin(Math.min(...this.#rates, this.#room));
    if (best <= playing) return null;
    this.#wentUpAt = performance.now();
    return best;
  }
}
