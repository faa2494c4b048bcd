// Where in its buffer a player plays, and how fast. Times are in seconds.
//
// 1. It plays `delay` behind the live edge: the newest time of the stream here, which advances with this machine's clock. The fastest of
//    the last fragments set it.
// 2. It corrects drift by playing a few per cent faster or slower.
// 3. After a stall, or a long gap, it jumps to `delay` behind the edge. It skips gaps.
// 4. Each stall lengthens the delay a little, up to `DELAY_MAX_S`; quiet minutes shorten it again.

import { now } from "./player-buffer.js";

/** The longest delay after stalls. */
const DELAY_MAX_S = 6;
const DELAY_STEP_S = 0.25;
/** After this time without a stall the added delay is halved. */
const QUIET_S = 60;
/** How much faster or slower it plays when it is a little off, and when it is far off. */
const RATE_GENTLE = 0.05;
const RATE_BRISK = 0.1;
const FAR_S = 0.5;
/** How it stretches a low buffer until a lower quality arrives. */
const LOW_BUFFER_S = 0.7;
const RATE_CONGESTED = 0.75;
/** Smaller errors are not corrected. */
const DEAD_BAND_S = 0.08;
/** Larger errors are corrected by a jump: after a stall, and at any other time. */
const JUMP_AFTER_STALL_S = 1;
const JUMP_S = 3;
/** What a stall or a slow start has held up arrives within this time. */
const RECOVERY_S = 10;
/** A start that was later than this is made up for by a jump. */
const START_LATE_S = 0.25;
/** A picture that stands still for longer, even during a seek, is a stall. */
const STILL_S = 0.6;
/** A seek ends by itself if this much can be played from there. */
const AHEAD_S = 0.2;
/** Safari stutters when the playback rate changes, so it only jumps. */
const KEEPS_RATE = /^Apple/.test(navigator.vendor);

/**
 * @typedef {import("./player-buffer.js").Session & { settled?: boolean, wasSilent?: boolean }} Session
 * @typedef {import("../tab/feed.js").Feed} Feed
 */

export class Playout {
  stalls = 0;
  jumps = 0;
  #video;
  #adaptive;
  #feed;
  /** The delay that was asked for, and the least one now. */
  #usual;
  #base;
  #delayChangedAt = now();
  /** @type {number | null} */
  #stalledSince = null;
  #stalledBefore = 0;
  #soughtAt = 0;
  #resumedAt = 0;
  /** The last playing position, and since when it has been there. */
  #progress = { at: 0, since: now() };

  /**
   * @param {HTMLVideoElement} video
   * @param {number} delay
   * @param {boolean} adaptive Whether stalls lengthen the delay.
   * @param {Feed | null} feed
   */
  constructor(video, delay, adaptive, feed) {
    this.#video = video;
    this.#adaptive = adaptive;
    this.#feed = feed;
    this.#usual = delay;
    this.#base = delay;
    this.delay = delay;
  }

  get isStalled() {
    return this.#stalledSince !== null;
  }

  /** How long all stalls have lasted. */
  get stalledS() {
    return this.#stalledBefore + (this.#stalledSince === null ? 0 : now() - this.#stalledSince);
  }

  /** @param {Session} session */
  start(session) {
    this.#progress.since = now();
    this.#followFeed();
    this.#seek(this.#place(session));
  }

  /** @param {Session | null} session */
  goLive(session) {
    if (session?.started && session.ranges().length) this.#jump(this.#place(session));
  }

  /**
   * @param {Session} session
   * @param {boolean} isLineSlow
   */
  tick(session, isLineSlow) {
    this.#followFeed();
    this.#watchProgress(session);
    this.#skipGap(session);
    this.#keepPace(session, isLineSlow);
    if (now() - this.#delayChangedAt > QUIET_S && this.delay > this.#base) {
      this.#setDelay(Math.max(this.delay - Math.max((this.delay - this.#base) / 2, DELAY_STEP_S), this.#base));
    }
  }

  /**
   * @param {Session | null} session
   * @param {number} since
   */
  onStill(session, since) {
    if (session?.started && !this.#video.paused) this.#stalledSince ??= since;
  }

  /** @param {Session | null} session */
  onPlaying(session) {
    this.#resumedAt = now();
    if (session?.started && !session.settled) {
      // It plays too late by the time that the start took.
      session.settled = true;
      const place = this.#place(session);
      if (place - this.#video.currentTime > START_LATE_S) this.#seek(place);
    }
    if (this.#stalledSince === null) return;
    const lasted = now() - this.#stalledSince;
    this.#stalledSince = null;
    // A silent source is no reason for a longer delay.
    if (session?.wasSilent) {
      session.wasSilent = false;
      return;
    }
    this.stalls++;
    this.#feed?.noteStall();
    this.#stalledBefore += lasted;
    // No buffer makes up for video that the node has not sent.
    if (this.#adaptive && this.#feed?.bottleneck !== "uplink")
      this.#setDelay(Math.min(this.delay + DELAY_STEP_S, DELAY_MAX_S));
  }

  /**
   * The position to play now: the delay behind the edge, within the buffer.
   * @param {Session} session
   */
  #place(session) {
    const ranges = session.ranges();
    const [start, end] = ranges[ranges.length - 1];
    return Math.max(start, Math.min(session.edge() - this.delay, end - 0.05)) + 0.001;
  }

  /** @param {number} time */
  #seek(time) {
    this.#soughtAt = now();
    this.#video.currentTime = time;
  }

  /**
   * A seek to the end of the buffer may never end, and does not count.
   * @param {Session} session
   */
  #isSeeking(session) {
    const video = this.#video;
    return video.seeking && (now() - this.#soughtAt < STILL_S || session.ahead(video.currentTime) > AHEAD_S);
  }

  /** @param {number} time */
  #jump(time) {
    if (Math.abs(time - this.#video.currentTime) < 0.05) return;
    this.jumps++;
    this.#seek(time);
  }

  /**
   * Notices stalls for which there is no event: during a seek, or while the sound goes on for a moment.
   * @param {Session} session
   */
  #watchProgress(session) {
    const [video, progress] = [this.#video, this.#progress];
    const at = video.currentTime;
    const runs = at !== progress.at && video.readyState >= HTMLMediaElement.HAVE_FUTURE_DATA && !video.seeking;
    if (runs && this.isStalled) this.onPlaying(session);
    if (runs || video.paused) this.#progress = { at, since: now() };
    else if (now() - progress.since > STILL_S) this.onStill(session, progress.since);
  }

  /** @param {number} delay */
  #setDelay(delay) {
    this.delay = delay;
    this.#delayChangedAt = now();
  }

  /** Keeps the delay as short as the feed allows. */
  #followFeed() {
    const base = Math.min(this.#usual, (this.#feed?.enoughDelayMs ?? Infinity) / 1000);
    if (Math.abs(base - this.#base) < DEAD_BAND_S && base !== this.#usual) return;
    this.delay += base - this.#base;
    this.#base = base;
  }

  /** @param {Session} session */
  #skipGap(session) {
    if (this.#isSeeking(session)) return;
    const [at, ranges] = [this.#video.currentTime, session.ranges()];
    const inside = ranges.some(([start, end]) => start <= at && at < end - 0.1);
    const next = ranges.find(([start]) => start > at);
    if (!inside && next) this.#jump(next[0] + 0.001);
  }

  /**
   * @param {Session} session
   * @param {boolean} isLineSlow
   */
  #keepPace(session, isLineSlow) {
    const video = this.#video;
    if (video.paused || this.#isSeeking(session)) return;
    const wanted = session.edge() - this.delay;
    const error = wanted - video.currentTime;
    const stalled = this.isStalled || now() - this.#resumedAt < RECOVERY_S;
    if (error > (stalled || KEEPS_RATE ? JUMP_AFTER_STALL_S : JUMP_S)) {
      const place = this.#place(session);
      // On a slow line the buffer ends before the place, and all that has arrived is played.
      if (place > video.currentTime + 0.5 && !(place < wanted && isLineSlow)) return this.#jump(place);
    }
    if (KEEPS_RATE) return;
    if (this.#feed?.qualities.isCongested && !this.#feed.pinned && session.ahead(video.currentTime) < LOW_BUFFER_S) {
      video.playbackRate = RATE_CONGESTED;
      return;
    }
    const away = Math.abs(error);
    const settled = video.playbackRate === 1 ? away < DEAD_BAND_S : away < DEAD_BAND_S / 4;
    const by = away > FAR_S ? RATE_BRISK : RATE_GENTLE;
    video.playbackRate = settled ? 1 : error > 0 ? 1 + by : 1 - by;
  }
}
