// @ts-nocheck
// The nodes at which a player can get its stream: the one that it was given, and the others in its ticket.

import { Backoff, retryAfterMs } from "./player-backoff.js";
import { fetchWithTicket } from "./player-ticket.js";

// How long a node may take to say how the stream is.
const ABOUT_MS = 1500;

export class Nodes {
  /** @param {{ others?: string[], first?: string | null }} [sites] Those of the other nodes if they are known, and the one to begin with. */
  constructor(url, sites) {
    const { others = [], first } = sites ?? {};
    // The first one is in use, the second one stands by.
    this.addresses = [new URL(url, document.baseURI)];
    this.backoffs = new Map();
    // Whether the node in use refused the ticket when it was last asked about the stream.
    this.isForbidden = false;
    this.learn(others);
    const place = first ? this.addresses.findIndex(({ href }) => href.startsWith(`${first}/live.mp4`)) : 0;
    this.addresses.push(...this.addresses.splice(0, Math.max(place, 0)));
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
  /** @param {import("./player-clock.js").Clock} [clock] Is set by the answer. */
  async about(clock) {
    const about = await this.ask(0, clock);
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

  async ask(place, clock) {
    // Under another name its place is unknown.
    if (!this.addresses[place].pathname.endsWith("live.mp4")) return null;
    const backoff = this.backoffs.get(this.addresses[place]) ?? new Backoff();
    this.backoffs.set(this.addresses[place], backoff);
    if (!backoff.isDue) return null;
    try {
      const askedAt = performance.now();
      const response = await fetchWithTicket(this.address("live.json", place), { cache: "no-store", signal: AbortSignal.timeout?.(ABOUT_MS) });
      const leastMs = retryAfterMs(response);
      if (leastMs === null) backoff.reset();
      else backoff.fail(leastMs);
      if (place === 0) this.isForbidden = response.status === 403;
      if (!response.ok) return null;
      const about = await response.json();
      clock?.observe(askedAt, response.headers, about.now_unix_ms);
      return about;
    } catch {
      return null;
    }
  }
}
