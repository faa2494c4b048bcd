// The WebRTC connections of a tab, each with one data channel. The node passes on the signalling of a pair's first connection. A
// pair that loses packets gets further ones, whose signalling goes over the first as text.

import { Joiner, MOST_PARTS, split } from "./parts.js";
import { compress, expand } from "./sdp.js";
import { Input } from "./verifier.js";

/** A pair with more unsent bytes is congested: about two seconds of a stripe at 8 Mbit/s. */
const BUFFERED_BYTES = 256 << 10;
/** Shorter messages take turns instead of being split. */
const SPLIT_BYTES = 2400;
/** A browser reports within this time what it has sent. */
const REPORTS_MS = 100;
/** The most signalling of a pair's further connections, in characters. */
const SIGNALLING = 32 << 10;

/**
 * @typedef {(input: number, pair: number, bytes?: Uint8Array) => void} Tell
 * @typedef {{ connection: RTCPeerConnection, channel: RTCDataChannel, described: Described }} Lane
 * @typedef {{ promise: Promise<void>, resolve: () => void }} Described
 * @typedef {{ lanes: Lane[], isRelay: boolean, joiner: Joiner, sent: number, sentAt: number, signalled: number }} Pair
 */

export class Channels {
  /** @type {Map<number, Pair>} */
  #pairs = new Map();
  #tell;
  /** @type {RTCIceServer[]} */
  iceServers = [];
  /** @type {unknown} Its public address, if there is no STUN. */
  address;

  /** @param {Tell} tell */
  constructor(tell) {
    this.#tell = tell;
  }

  /**
   * @param {number} pair
   * @param {boolean} isRelay
   */
  open(pair, isRelay) {
    this.#pairs.set(pair, { lanes: [], isRelay, joiner: new Joiner(), sent: 0, sentAt: 0, signalled: 0 });
    this.#try(pair, async (its) => this.#connect(pair, its));
  }

  /**
   * Doubles the connections of a pair whose relay this tab is.
   * @param {number} pair
   */
  widen(pair) {
    this.#try(pair, (its) => Promise.all(its.lanes.map(() => this.#connect(pair, its))));
  }

  /**
   * Takes signalling that the node has passed on.
   * @param {number} pair
   * @param {Uint8Array} bytes
   */
  signal(pair, bytes) {
    this.#try(pair, async (its) => this.#negotiate(pair, its, 0, JSON.parse(new TextDecoder().decode(bytes))));
  }

  /**
   * @param {number} pair
   * @param {Uint8Array<ArrayBuffer>} bytes
   */
  send(pair, bytes) {
    this.#try(pair, async (its) => {
      const open = its.lanes.map((it) => it.channel).filter((it, place) => !place || it.readyState === "open");
      const unsent = open.reduce((sum, it) => sum + it.bufferedAmount, 0);
      if (unsent > BUFFERED_BYTES) return this.#tell(Input.congested, pair);
      its.sent++;
      if (bytes.length < SPLIT_BYTES) return open[its.sent % open.length].send(bytes);
      const isLate = unsent > SPLIT_BYTES && performance.now() > its.sentAt + REPORTS_MS;
      its.sentAt = performance.now();
      const parts = open.length > 1 ? split(bytes, its.sent, open.length) : [bytes];
      for (const [place, part] of parts.entries()) open[place].send(part);
      if (isLate) this.#tell(Input.unsent, pair);
    });
  }

  /** @param {number} pair */
  close(pair) {
    for (const { connection, channel } of this.#pairs.get(pair)?.lanes ?? []) {
      // Browsers limit a page's connections, and count closed ones until nothing refers to them.
      Object.assign(channel, { onopen: null, onclose: null, onmessage: null });
      Object.assign(connection, { ondatachannel: null, onicecandidate: null, onconnectionstatechange: null });
      connection.close();
    }
    this.#pairs.delete(pair);
  }

  closeAll() {
    for (const pair of this.#pairs.keys()) this.close(pair);
  }

  /**
   * Adds a connection to a pair. A further one that never opens leaves the pair as it is.
   * @param {number} pair
   * @param {Pair} its
   */
  async #connect(pair, its) {
    const connection = new RTCPeerConnection({ iceServers: this.iceServers });
    const channel = connection.createDataChannel("stripe", { negotiated: true, id: 0, ordered: false });
    let resolve = () => {};
    /** @type {Promise<void>} */
    const promise = new Promise((it) => {
      resolve = it;
    });
    const place = its.lanes.push({ connection, channel, described: { promise, resolve } }) - 1;
    let matters = place === 0;
    const end = () => matters && this.#tell(Input.closed, pair);
    channel.binaryType = "arraybuffer";
    channel.onopen = () => {
      matters = true;
      if (place === 0) this.#tell(Input.opened, pair);
    };
    channel.onclose = end;
    channel.onmessage = ({ data }) => this.#try(pair, async () => this.#receive(pair, its, data));
    connection.ondatachannel = () => this.#tell(Input.closed, pair);
    /** @param {RTCIceCandidateInit} candidate */
    const offer = (candidate) => this.#try(pair, async () => this.#signal(pair, its, place, { candidate }));
    connection.onicecandidate = ({ candidate }) => {
      if (candidate?.candidate) offer(candidate);
      if (this.address && candidate?.protocol === "udp")
        offer({ candidate: `candidate:0 1 udp 1 ${this.address} ${candidate.port} typ srflx`, sdpMLineIndex: 0 });
    };
    connection.onconnectionstatechange = () => connection.connectionState === "failed" && end();
    if (its.isRelay) await this.#describe(pair, its, place);
  }

  /**
   * @param {number} pair
   * @param {Pair} its
   * @param {ArrayBuffer | string} data
   */
  async #receive(pair, its, data) {
    if (typeof data !== "string") {
      const message = its.joiner.take(new Uint8Array(data));
      return message && this.#tell(Input.fromPeer, pair, message);
    }
    its.signalled += data.length;
    const [place, message] = its.signalled > SIGNALLING ? [] : JSON.parse(data);
    if (!(place > 0 && place < MOST_PARTS)) throw new Error("invalid signalling");
    const missing = its.isRelay ? 0 : Math.max(place + 1 - its.lanes.length, 0);
    await Promise.all(Array.from({ length: missing }, () => this.#connect(pair, its)));
    await this.#negotiate(pair, its, place, message);
  }

  /**
   * Takes the other tab's signalling for the connection at this place.
   * @param {number} pair
   * @param {Pair} its
   * @param {number} place
   * @param {Parameters<typeof expand>[0]} message
   */
  async #negotiate(pair, its, place, message) {
    const [{ connection, described }, { description, candidate }] = [its.lanes[place], expand(message)];
    // A candidate may overtake its description. If it is of no use, another may still work.
    if (candidate) return described.promise.then(() => connection.addIceCandidate(candidate)).catch(() => {});
    if (!description?.sdp || /^m=(?!application )/m.test(description.sdp))
      throw new Error("a pair has only a data channel");
    await connection.setRemoteDescription(description);
    described.resolve();
    if (description.type === "offer") await this.#describe(pair, its, place);
  }

  /**
   * @param {number} pair
   * @param {Pair} its
   * @param {number} place
   */
  async #describe(pair, its, place) {
    const { connection } = its.lanes[place];
    await connection.setLocalDescription();
    this.#signal(pair, its, place, { description: connection.localDescription ?? undefined });
  }

  /**
   * @param {number} pair
   * @param {Pair} its
   * @param {number} place
   * @param {import("./sdp.js").Signal} message
   */
  #signal(pair, its, place, message) {
    if (place > 0) its.lanes[0].channel.send(JSON.stringify([place, compress(message)]));
    else this.#tell(Input.signal, pair, new TextEncoder().encode(JSON.stringify(compress(message))));
  }

  /**
   * Whatever goes wrong with a pair ends that pair alone.
   * @param {number} pair
   * @param {(its: Pair) => Promise<unknown>} work
   */
  #try(pair, work) {
    const its = this.#pairs.get(pair);
    if (its) work(its).catch(() => this.#tell(Input.closed, pair));
  }
}
