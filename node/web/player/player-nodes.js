// @ts-nocheck
// The nodes at which a player can get its stream: the one that it was given, and the others in its ticket. And when to ask them again.

// How long a node may take to say how the stream is.
const ABOUT_MS = 1500;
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
  const ms = /^\d+$/.test(value) ? value * 1000 : Date.parse(value) - (Date.parse(headers.get("date")) || Date.now());
  return Math.min(Math.max(ms || 0, 0), RETRY_AFTER_MAX_MS);
}

/// Exponential back-off with jitter.
export class Backoff {
  constructor() {
    this.reset();
  }

  reset() {
    this.stepMs = 0;
    this.dueAt = 0;
    // The end of the node's Retry-After; null unless the last failure was a refusal.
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

  /// Resolves when the next attempt is due.
  wait() {
    return new Promise((resolve) => {
      this.wake = resolve;
      setTimeout(resolve, this.dueAt - performance.now());
    });
  }
}

export class Nodes {
  constructor(url) {
    // The first one is in use, the second one stands by.
    this.addresses = [new URL(url, document.baseURI)];
    this.backoffs = new Map();
  }

  get count() {
    return this.addresses.length;
  }

  get sites() {
    return this.addresses.map((address) => address.origin);
  }

  /// The address of the stream at a node, or of another file beside it.
  address(file, place = 0) {
    const address = new URL(this.addresses[place]);
    if (file) address.pathname = address.pathname.replace(/live\.mp4$/, file);
    return address;
  }

  /// Goes on to the next node.
  turn() {
    this.addresses.push(this.addresses.shift());
  }

  /// The format and state of the stream at the node in use; null if it does not say. The first answer names the others.
  async about() {
    const about = await this.ask(0);
    if (this.count === 1) this.learn(about?.other_nodes ?? []);
    return about;
  }

  /// When the source cut the newest segment that the next node has. Asking has it receive the stream, so that it is ready.
  async standby() {
    if (this.count === 1) return 0;
    const asked = this.addresses[1];
    const about = await this.ask(1);
    const isUseless = !about || about.state === "silent";
    if (isUseless && this.addresses[1] === asked) this.addresses.push(...this.addresses.splice(1, 1));
    return about?.newest_unix_ms ?? 0;
  }

  /// Each viewer has them in another order, so that those of one node spread over the others.
  learn(sites) {
    const { search } = this.addresses[0];
    for (const site of sites.filter((site) => location.protocol !== "https:" || site.startsWith("https:"))) {
      try {
        this.addresses.splice(1 + Math.floor(Math.random() * this.count), 0, new URL(`${site.replace(/\/$/, "")}/live.mp4${search}`));
      } catch {
        // This browser takes it for no address.
      }
    }
  }

  async ask(place) {
    // Under another name its place is unknown.
    if (!this.addresses[place].pathname.endsWith("live.mp4")) return null;
    const backoff = this.backoffs.get(this.addresses[place]) ?? new Backoff();
    this.backoffs.set(this.addresses[place], backoff);
    if (!backoff.isDue) return null;
    try {
      const response = await fetch(this.address("live.json", place), { cache: "no-store", signal: AbortSignal.timeout(ABOUT_MS) });
      const leastMs = retryAfterMs(response);
      if (leastMs === null) backoff.reset();
      else backoff.fail(leastMs);
      return response.ok ? await response.json() : null;
    } catch {
      return null;
    }
  }
}
