// Chooses the quality of a replay by how fast it loads. It begins with the best, and never takes audio only.

import { AUDIO } from "./qualities.js";

/** The speed is measured over about this time of loading, or of video. */
const WINDOW_S = { loading: 1.5, video: 4 };
/** Seconds of video per second of loading: below the one it goes down, above the other up. */
const SPEED = { slow: 1.1, fast: 3 };
/** With this much in the buffer it does not go down, and with less not up. */
const SAFE_S = 4;
/** How long it stays down. Each change down after one up doubles that. */
const HOLD_MS = { first: 5000, most: 120_000 };

export class Ladder {
  /** The best quality to ask for; null for any. @type {number | null} */
  limit = null;
  #window = { loading: 0, video: 0 };
  /** @type {number | null} */
  #speed = null;
  #holdMs = HOLD_MS.first;
  #heldUntil = 0;
  #wentUp = false;

  /**
   * Takes how much video a request has brought, and how long it took.
   * @param {number} videoS
   * @param {number} loadingS
   */
  measure(videoS, loadingS) {
    const [video, loading] = [this.#window.video + videoS, this.#window.loading + loadingS];
    const isFull = video >= WINDOW_S.video || loading >= WINDOW_S.loading;
    if (isFull) this.#speed = video / loading;
    this.#window = isFull ? { video: 0, loading: 0 } : { video, loading };
  }

  /**
   * Moves the limit by a step if that is due, and returns whether it did.
   * @param {import("./qualities.js").Offered[]} offered
   * @param {number} bufferedS
   */
  adapt(offered, bufferedS) {
    if (this.#speed === null) return false;
    const videos = offered.map(({ quality }) => quality).filter((quality) => quality !== AUDIO);
    // After a restart a node names no qualities, but answers a limit below all with its lowest video.
    const limits = videos.length ? videos.slice(0, -1) : [AUDIO + 1];
    const [now, { limit }] = [performance.now(), this];
    const lower = limits.filter((quality) => limit === null || quality < limit).at(-1);
    if (lower && this.#speed < SPEED.slow && bufferedS < SAFE_S) {
      if (this.#wentUp) this.#holdMs = Math.min(2 * this.#holdMs, HOLD_MS.most);
      [this.limit, this.#heldUntil, this.#wentUp] = [lower, now + this.#holdMs, false];
    } else if (limit && this.#speed > SPEED.fast && bufferedS >= SAFE_S && now >= this.#heldUntil) {
      [this.limit, this.#wentUp] = [limits.find((quality) => quality > limit) ?? null, true];
    } else return false;
    [this.#speed, this.#window] = [null, { video: 0, loading: 0 }];
    return true;
  }
}
