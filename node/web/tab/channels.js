// The WebRTC data channels of a tab, one for each pair. The node passes their signalling on.

import { compress, expand } from "./sdp.js";
import { Input } from "./verifier.js";

/** A channel with more unsent bytes is congested: about two seconds of a stripe at 8 Mbit/s. */
const BUFFERED_BYTES = 256 << 10;

/** @typedef {(input: number, pair: number, bytes?: Uint8Array) => void} Tell */

export class Channels {
  /** @type {Map<number, { connection: RTCPeerConnection, channel: RTCDataChannel }>} */
  #pairs = new Map();
  #tell;
  /** @type {RTCIceServer[]} */
  iceServers = [];

  /** @param {Tell} tell */
  constructor(tell) {
    this.#tell = tell;
  }

  /**
   * @param {number} pair
   * @param {boolean} offers
   */
  open(pair, offers) {
    this.#try(pair, async () => {
      const connection = new RTCPeerConnection({ iceServers: this.iceServers });
      const channel = connection.createDataChannel("stripe", { negotiated: true, id: 0, ordered: false });
      this.#pairs.set(pair, { connection, channel });
      channel.binaryType = "arraybuffer";
      channel.onopen = () => this.#tell(Input.opened, pair);
      channel.onclose = () => this.#tell(Input.closed, pair);
      // Text becomes no bytes, which are invalid.
      channel.onmessage = ({ data }) =>
        this.#tell(Input.fromPeer, pair, new Uint8Array(data instanceof ArrayBuffer ? data : []));
      connection.ondatachannel = () => this.#tell(Input.closed, pair);
      connection.onicecandidate = ({ candidate }) => candidate?.candidate && this.#signal(pair, { candidate });
      connection.onconnectionstatechange = () =>
        connection.connectionState === "failed" && this.#tell(Input.closed, pair);
      if (offers) await this.#describe(pair, connection);
    });
  }

  /**
   * Takes signalling from the other tab.
   * @param {number} pair
   * @param {Uint8Array} bytes
   */
  signal(pair, bytes) {
    const connection = this.#pairs.get(pair)?.connection;
    if (!connection) return;
    this.#try(pair, async () => {
      const { description, candidate } = expand(JSON.parse(new TextDecoder().decode(bytes)));
      // Another candidate may still work.
      if (candidate) return connection.addIceCandidate(candidate).catch(() => {});
      if (!description?.sdp || /^m=(?!application )/m.test(description.sdp))
        throw new Error("a pair has only a data channel");
      await connection.setRemoteDescription(description);
      if (description.type === "offer") await this.#describe(pair, connection);
    });
  }

  /**
   * @param {number} pair
   * @param {Uint8Array<ArrayBuffer>} bytes
   */
  send(pair, bytes) {
    const channel = this.#pairs.get(pair)?.channel;
    this.#try(pair, async () => {
      if (channel && channel.bufferedAmount > BUFFERED_BYTES) this.#tell(Input.congested, pair);
      else channel?.send(bytes);
    });
  }

  /** @param {number} pair */
  close(pair) {
    const its = this.#pairs.get(pair);
    if (!its) return;
    this.#pairs.delete(pair);
    // Browsers limit a page's connections, and count closed ones until nothing refers to them.
    Object.assign(its.channel, { onopen: null, onclose: null, onmessage: null });
    Object.assign(its.connection, { ondatachannel: null, onicecandidate: null, onconnectionstatechange: null });
    its.connection.close();
  }

  closeAll() {
    for (const pair of this.#pairs.keys()) this.close(pair);
  }

  /**
   * @param {number} pair
   * @param {RTCPeerConnection} connection
   */
  async #describe(pair, connection) {
    await connection.setLocalDescription();
    this.#signal(pair, { description: connection.localDescription ?? undefined });
  }

  /**
   * @param {number} pair
   * @param {import("./sdp.js").Signal} message
   */
  #signal(pair, message) {
    this.#tell(Input.signal, pair, new TextEncoder().encode(JSON.stringify(compress(message))));
  }

  /**
   * Whatever goes wrong with a pair ends that pair alone.
   * @param {number} pair
   * @param {() => Promise<void>} work
   */
  #try(pair, work) {
    work().catch(() => this.#tell(Input.closed, pair));
  }
}
