// The verified stream for a player: it comes from a node's WebSocket and from other tabs, and leaves as parts of MP4.

import { retryAfterMs } from "../player-backoff.js";
import { fetchWithTicket } from "../player-ticket.js";
import { Channels } from "./channels.js";
import { Load } from "./load.js";
import { Qualities } from "./qualities.js";
import { PartQueue } from "./queue.js";
import { Sockets } from "./sockets.js";
import { Input, VERSION, Verifier } from "./verifier.js";

/** How long a request for a part waits, as at a node. */
const PART_WAIT_MS = 500;
/** A node whose WebSocket fails this often in a row, while it answers over HTTP, has none. */
const ATTEMPTS = 2;
/** A node says something every 5 s at least. Browsers take minutes to notice that a connection is dead. */
const SILENCE_MS = 8000;
/** What a player needs beyond the length of a segment, for its decoder and for jitter. */
const MARGIN_MS = 450;
/** Stalls are reported at most this often. */
const STALLS_MS = 5000;
/** The numbers of the renditions among the qualities. */
const RENDITIONS = { top: 2, low: 3 };
const NO_BYTES = new Uint8Array();

/**
 * @typedef {"server" | "receive" | "phone" | "relay"} Mode
 * @typedef {"top" | "low"} Rendition
 * @typedef {import("./queue.js").Part} Part
 */

/**
 * An error that the player shows in this state.
 * @param {string} state
 * @param {string} message
 */
function failure(state, message) {
  return Object.assign(new Error(message), { state, ends: state === "unsupported" });
}

/**
 * The error for a node's refusal, over HTTP or on a socket.
 * @param {{ status: number, headers?: Headers }} response
 * @param {string} [message] The node's reason. A proxy gives none.
 */
function refusal(response, message) {
  const leastMs = retryAfterMs(response);
  const state = leastMs === null ? "failed" : "waiting";
  const error = message ? failure(state, message) : failure("connecting", "Reconnecting to the node.");
  return Object.assign(error, { forbidden: response.status === 403, retryAfterMs: leastMs });
}

export class Feed {
  #loading;
  /** @type {Verifier | null} */
  #verifier = null;
  #channels = new Channels((input, pair, bytes) => this.#tell(input, pair, bytes));
  /** @type {Mode} */
  #mode;
  /** @type {Sockets | null} */
  #sockets = null;
  /** The node of those sockets, and whether the player has got a part from it. */
  #origin = "";
  #hasDelivered = false;
  #heard = 0;
  #stallDueAt = 0;
  /** @type {Error | null} */
  #ended = null;
  #parts = new PartQueue();
  #codecs = "";
  #wakePlayer = () => {};
  /** @type {{ at: number, timer: Parameters<typeof clearTimeout>[0] }} */
  #alarm = { at: Number.POSITIVE_INFINITY, timer: 0 };
  /** How often in a row each node has answered without a WebSocket. @type {Map<string, number>} */
  #withoutSocket = new Map();
  /** The nodes that have sent invalid messages. @type {Set<string>} */
  #invalid = new Set();
  /** The connections that have failed since the last part. */
  #failures = 0;
  /** Why the player has to go without this feed, if it has to. @type {"browser" | "node" | null} */
  unverified = null;
  load = new Load(() => this.#sockets?.send(JSON.stringify("busy")));
  qualities = new Qualities(this.load);
  /** What the node says holds this tab back: "uplink", "viewer" or "unknown". @type {string | null} */
  bottleneck = null;
  /** Whether the node lacks upload. */
  isShort = false;
  /** The rendition that the node sends, and whether the viewer may choose one. @type {Rendition | null} */
  rendition = null;
  adapts = false;
  /** @type {number | Rendition | null} */
  #pinned = null;
  #isMuted = false;
  /** The second feed of a strong relay, and what ends its work. @type {Feed | undefined} */
  #helper;
  /** @type {AbortController | null} */
  #helping = null;
  /** Whether the node is the source, whether another tab has ever relayed, and when the last segments were cut. */
  #isAtSource = false;
  #hasPaired = false;
  /** @type {number[]} */
  #cuts = [];
  /** What the source has signed of its show. @type {{ title: string, audience: number } | null} */
  about = null;
  fingerprint;

  /**
   * @param {Uint8Array} fingerprint
   * @param {Mode} mode
   */
  constructor(fingerprint, mode) {
    this.fingerprint = fingerprint;
    this.#mode = mode;
    this.#loading = this.#load(fingerprint);
  }

  /** @param {Uint8Array} fingerprint */
  async #load(fingerprint) {
    try {
      this.#verifier = await Verifier.load(fingerprint);
      this.#tell(Input[this.#mode]);
    } catch {
      this.unverified = "browser";
    }
  }

  get mode() {
    return this.#mode;
  }

  set mode(mode) {
    this.#mode = mode;
    this.#tell(Input[mode]);
    if (mode !== "relay") this.#helping?.abort();
  }

  /** The quality or rendition that the viewer has chosen; null leaves that to the node. */
  get pinned() {
    return this.#pinned;
  }

  set pinned(pin) {
    this.#pinned = pin;
    this.#sockets?.send(JSON.stringify({ pin: typeof pin === "string" ? RENDITIONS[pin] : pin }));
  }

  /** A muted tab never gets audio only, unless its viewer chooses that. @param {boolean} muted */
  set isMuted(muted) {
    if (muted !== this.#isMuted && this.qualities.playing) this.#sockets?.send(JSON.stringify({ muted }));
    this.#isMuted = muted;
  }

  /** The playout delay that is enough if nothing has to be waited for: no other node, no other tab, no change of quality or rate. */
  get enoughDelayMs() {
    const isDirect =
      this.#sockets?.count === 1 &&
      this.#isAtSource &&
      !this.#hasPaired &&
      this.qualities.playing === null &&
      this.rendition !== "low";
    const lengths = this.#cuts.slice(1).map((cut, at) => cut - this.#cuts[at]);
    return isDirect && !this.isShort && lengths.length ? Math.max(...lengths) + MARGIN_MS : Number.POSITIVE_INFINITY;
  }

  get counts() {
    return this.#verifier?.counts ?? null;
  }

  /**
   * Whether the stream at this address is taken through the feed. Otherwise the player takes the node's word: that of the host
   * of this page, who is trusted anyway, or that of another only after all have failed.
   * @param {URL} address
   * @param {number} nodes
   */
  async verifiesAt(address, nodes) {
    await this.#loading;
    if (!this.#verifier) return false;
    const hasNoSocket = (this.#withoutSocket.get(address.origin) ?? 0) >= ATTEMPTS;
    const isLastResort = address.origin === location.origin || this.#failures >= ATTEMPTS * nodes;
    const verifies = !hasNoSocket || !isLastResort || this.#invalid.has(address.origin);
    this.unverified = verifies ? null : "node";
    if (!verifies) this.close();
    return verifies;
  }

  /**
   * The next part, or null if none comes for a moment. Without a place it connects anew.
   * @param {URL} address The node's `live.mp4`, with ticket and delay.
   * @param {string} place
   * @param {AbortSignal} signal
   * @returns {Promise<Part | null>}
   */
  async part(address, place, signal) {
    // A new connection has another timeline, so the player has to give up its place.
    if (place && !this.#sockets) throw Object.assign(failure("connecting", "Returning to live."), { anew: true });
    try {
      const isElsewhere = !this.#sockets || this.#origin !== address.origin;
      if (isElsewhere || (!place && this.#hasDelivered)) await this.#connect(address, signal);
      if (this.#parts.isEmpty && !this.#ended) {
        await new Promise((resolve) => {
          this.#wakePlayer = () => resolve(null);
          setTimeout(resolve, PART_WAIT_MS);
        });
      }
      if (performance.now() - this.#heard > SILENCE_MS) this.#end(failure("connecting", "Reconnecting to the node."));
      if (this.#parts.isEmpty && this.#ended) throw this.#ended;
    } catch (error) {
      this.#failures++;
      this.close();
      throw error;
    }
    const part = this.#parts.shift();
    if (part) [this.#hasDelivered, this.#failures] = [true, 0];
    return part;
  }

  /** Tells the node that the video has stalled, for the streamer's page. */
  noteStall() {
    if (performance.now() < this.#stallDueAt) return;
    this.#stallDueAt = performance.now() + STALLS_MS;
    this.#sockets?.send(JSON.stringify("stalled"));
  }

  close() {
    this.#helping?.abort();
    this.#sockets?.close();
    [this.#sockets, this.bottleneck] = [null, null];
    this.#channels.closeAll();
    this.#parts = new PartQueue();
    // A player that was closed must not wait on, and take the parts of the next.
    this.#wakePlayer();
  }

  /**
   * @param {URL} address
   * @param {AbortSignal} signal
   */
  async #connect(address, signal) {
    signal.throwIfAborted();
    this.close();
    if (this.#invalid.has(address.origin)) throw this.#forgery(address.origin);
    const url = new URL(`live.ws${address.search}`, address);
    url.protocol = url.protocol.replace("http", "ws");
    const quality = Number(this.#pinned) || this.qualities.playing;
    if (quality !== null) url.searchParams.set("quality", String(quality));
    url.searchParams.set("version", String(VERSION));
    this.#cuts = [];
    this.qualities.reset();
    const sockets = new Sockets(
      url,
      (message) =>
        message instanceof Uint8Array ? this.#tell(Input.fromNode, 0, message) : this.#onText(message, url),
      () => this.#end(failure("connecting", "Reconnecting to the node.")),
    );
    [this.#sockets, this.#ended, this.#hasDelivered] = [sockets, null, false];
    this.#origin = address.origin;
    this.#tell(Input.connected);
    const isOpen = await new Promise((resolve, reject) => {
      sockets.opened.then(resolve);
      signal.addEventListener("abort", reject, { once: true });
    });
    if (!isOpen) throw await this.#explain(address, signal);
    this.#heard = performance.now();
    this.#withoutSocket.delete(address.origin);
    if (this.#pinned) this.pinned = this.#pinned;
  }

  /**
   * Why a WebSocket did not open.
   * @param {URL} address
   * @param {AbortSignal} signal
   */
  async #explain(address, signal) {
    const response = await fetchWithTicket(new URL(`live.json${address.search}`, address), {
      cache: "no-store",
      signal,
    });
    if (!response.ok) {
      const { error } = await response.json().catch(() => ({}));
      return refusal(response, error);
    }
    this.#withoutSocket.set(address.origin, (this.#withoutSocket.get(address.origin) ?? 0) + 1);
    return failure("connecting", "Connecting to the node.");
  }

  /** @param {string} origin */
  #forgery(origin) {
    const { host } = new URL(origin);
    return failure("failed", `${host} sends video that the source of this link has not signed, so it is not shown.`);
  }

  /** @param {Error} why */
  #end(why) {
    this.#ended ??= why;
    this.#wakePlayer();
  }

  /**
   * @param {Record<string, unknown>} message
   * @param {URL} url
   */
  #onText(message, url) {
    const { quality, is_source, version, sent_ms, status, error } = message;
    this.#heard = performance.now();
    if (error) this.#end(refusal({ status: Number(status) }, String(error)));
    else if (sent_ms !== undefined) this.qualities.arrives(Number(sent_ms));
    else if (quality !== undefined && version !== VERSION) {
      // The verifier would take its messages for forgeries.
      this.#sockets?.close();
      this.#end(failure("failed", "This page and the node run different versions of Hamlet; reload the page."));
    } else if (quality !== undefined) {
      this.#isAtSource = is_source === true;
      this.rendition = /** @type {Rendition | null} */ (message.rendition ?? null);
      this.qualities.playing = quality ? Number(quality) : null;
      if (quality && this.#isMuted) this.#sockets?.send(JSON.stringify({ muted: true }));
      this.#tell(Input.quality);
      this.#tell(Input[this.#mode]);
    } else this.#onHeartbeat(message, url);
  }

  /**
   * @param {Record<string, unknown>} heartbeat
   * @param {URL} url
   */
  #onHeartbeat(heartbeat, url) {
    const { stun_host, stun_port, bottleneck, is_short, session, extra_sockets } = heartbeat;
    // More sockets would only add to the load that makes the tab lag.
    if (session && !this.load.isSaturated) this.#sockets?.widen(String(session), Number(extra_sockets));
    this.#channels.iceServers = stun_port ? [{ urls: `stun:${stun_host ?? url.hostname}:${Number(stun_port)}` }] : [];
    this.#channels.address = heartbeat.address;
    this.isShort = is_short === true || "lowered_bits_per_s" in heartbeat;
    this.adapts = heartbeat.adapts === true;
    this.bottleneck = bottleneck ? String(bottleneck) : null;
    this.qualities.hearsNode();
    if (!heartbeat.helps) this.#helping?.abort();
    else if (!this.#helping && this.#mode === "relay") this.#help(url);
  }

  /**
   * Relays the low rendition too, without playing it. After a failure, the next heartbeat begins that again.
   * @param {URL} url
   */
  async #help(url) {
    const address = new URL(url);
    address.searchParams.set("helper", "true");
    address.searchParams.delete("player");
    address.protocol = address.protocol.replace("ws", "http");
    this.#helping = new AbortController();
    this.#helper ??= new Feed(this.fingerprint, "relay");
    const [helper, { signal }] = [this.#helper, this.#helping];
    const relay = async () => {
      await helper.#loading;
      for (let place = ""; !signal.aborted; place = "live") await helper.part(address, place, signal);
    };
    await relay().catch(() => {});
    helper.close();
    this.#helping = null;
  }

  /**
   * Hands the tab an input, and carries out what it wants.
   * @param {number} input
   * @param {number} [pair]
   * @param {Uint8Array} [bytes]
   */
  #tell(input, pair = 0, bytes = NO_BYTES) {
    const verifier = this.#verifier;
    if (!verifier) return;
    for (const output of verifier.handle(input, pair, bytes)) this.#carryOut(output);
    if (this.#parts.overflows) this.close();
    const at = verifier.wakeAt;
    if (at === this.#alarm.at && input !== Input.wake) return;
    clearTimeout(this.#alarm.timer);
    const timer = Number.isFinite(at) ? setTimeout(() => this.#tell(Input.wake), at - performance.now() + 1) : 0;
    this.#alarm = { at, timer };
  }

  /** @param {import("./verifier.js").Output} output */
  #carryOut({ kind, pair, bytes }) {
    switch (kind) {
      case "toNode":
        this.#sockets?.send(bytes);
        break;
      case "toPeer":
        this.#channels.send(pair, bytes);
        break;
      case "openAsRelay":
      case "openAsReceiver":
        this.#hasPaired ||= kind === "openAsReceiver";
        this.#channels.open(pair, kind === "openAsRelay");
        break;
      case "signal":
        this.#channels.signal(pair, bytes);
        break;
      case "widen":
        this.#channels.widen(pair);
        break;
      case "close":
        this.#channels.close(pair);
        break;
      case "invalidNode":
        this.#invalid.add(this.#origin);
        this.#end(this.#forgery(this.#origin));
        break;
      case "codecs":
        this.#codecs = new TextDecoder().decode(bytes);
        break;
      case "mp4":
        this.#parts.push(this.#codecs, bytes);
        this.#wakePlayer();
        break;
      case "segment":
        this.#cuts = [...this.#cuts.slice(-15), Number(new TextDecoder().decode(bytes))];
        break;
      case "about":
        this.about = { title: new TextDecoder().decode(bytes), audience: pair };
        break;
      case "unsupported":
        this.#end(failure("unsupported", `This browser cannot play ${new TextDecoder().decode(bytes)}.`));
    }
  }
}
