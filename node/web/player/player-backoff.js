// When to ask a node again.

// The first wait after a lost connection and after a refusal, and the longest.
const BACKOFF_MS = { lost: 100, refused: 1000, most: 15_000 };
const RETRY_AFTER_MAX_MS = 300_000;

/**
 * The least wait that an overloaded node asks for (RFC 9110, 10.2.3): 0 if it names none, null if this is no such refusal.
 * @param {{ status: number, headers?: Headers }} response
 */
export function retryAfterMs({ status, headers }) {
  if (status !== 429 && status !== 503) return null;
  const value = headers?.get("retry-after") ?? "0";
  const ms = /^\d+$/.test(value)
    ? Number(value) * 1000
    : Date.parse(value) - (Date.parse(headers?.get("date") ?? "") || Date.now());
  return Math.min(Math.max(ms || 0, 0), RETRY_AFTER_MAX_MS);
}

/** Exponential back-off with jitter. */
export class Backoff {
  stepMs = 0;
  dueAt = 0;
  /** The end of the node's Retry-After; null unless the last failure was a refusal. @type {number | null} */
  allowedAt = null;
  /** @type {string | undefined} */
  state;
  /** @type {((value?: unknown) => void) | undefined} */
  wake;

  reset() {
    this.stepMs = 0;
    this.dueAt = 0;
    this.allowedAt = null;
  }

  /** @param {number | null} [leastMs] What `retryAfterMs` says of the failure. */
  fail(leastMs = null) {
    const at = performance.now();
    const firstMs = leastMs === null ? BACKOFF_MS.lost : BACKOFF_MS.refused;
    this.stepMs = Math.min(Math.max(2 * this.stepMs, firstMs), BACKOFF_MS.most);
    this.allowedAt = leastMs === null ? null : at + leastMs;
    this.dueAt = at + Math.max(leastMs ?? 0, this.stepMs / 2) + (Math.random() * this.stepMs) / 2;
  }

  /**
   * Cuts the wait short, though never a Retry-After, when the node returns or its stream changes state.
   * @param {{ state?: string } | null} about Its `live.json`; null if it gave none.
   */
  observe(about) {
    const hasChanged = about && about.state !== this.state;
    this.state = about?.state;
    if (!hasChanged) return;
    if (this.allowedAt === null) this.reset();
    else if (this.allowedAt <= performance.now()) this.dueAt = 0;
    if (this.isDue) this.wake?.();
  }

  get isDue() {
    return performance.now() >= this.dueAt;
  }

  /** Resolves when the next attempt is due. */
  wait() {
    return new Promise((resolve) => {
      this.wake = resolve;
      setTimeout(resolve, this.dueAt - performance.now());
    });
  }
}
