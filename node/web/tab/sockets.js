// The WebSockets to a node, as one ordered row of messages. Where one TCP connection is too slow, the node grants extra ones for
// shards, and says `{"via": …}` on the first in place of each.

import { socketWithTicket } from "../player-ticket.js";

/** The most extra sockets, and the most messages that wait on one socket for those of another. */
const EXTRAS = 12;
const WAITING = 4096;
/** The first byte of a bundle, as in `node/channel/src/tabs/sockets.rs`. */
const BUNDLE = 0xff;

/** @typedef {Uint8Array | Record<string, unknown>} Message */

/**
 * The messages in a bundle. Anything else is one message, a damaged bundle too, which the verifier then refuses.
 * @param {ArrayBuffer} data
 */
export function unbundle(data) {
  const [bytes, view] = [new Uint8Array(data), new DataView(data)];
  const messages = [];
  let at = 1;
  while (bytes[0] === BUNDLE && at + 4 <= bytes.length && messages.length < WAITING) {
    const end = at + 4 + view.getUint32(at);
    messages.push(bytes.subarray(at + 4, end));
    at = end;
  }
  return messages.length && at === bytes.length ? messages : [bytes];
}

export class Sockets {
  /** @type {{ socket: WebSocket, waiting: Message[] }[]} */
  #all = [];
  #url;
  #onMessage;
  #onClose;
  /** Whether the first one has opened. @type {Promise<boolean>} */
  opened;

  /**
   * @param {URL} url
   * @param {(message: Message) => void} onMessage
   * @param {() => void} onClose Called when a socket ends that was open.
   */
  constructor(url, onMessage, onClose) {
    this.#url = url;
    this.#onMessage = onMessage;
    this.#onClose = onClose;
    this.opened = this.#open(url);
  }

  get count() {
    return this.#all.length;
  }

  /** @param {string | Uint8Array<ArrayBuffer>} message */
  send(message) {
    const first = this.#all[0]?.socket;
    if (first?.readyState === WebSocket.OPEN) first.send(message);
  }

  close() {
    for (const { socket } of this.#all.splice(0)) Object.assign(socket, { onmessage: null, onclose: null }).close();
  }

  /**
   * @param {URL} url
   * @returns {Promise<boolean>}
   */
  #open(url) {
    const socket = socketWithTicket(url);
    /** @type {Message[]} */
    const waiting = [];
    this.#all.push({ socket, waiting });
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }) => {
      const messages = typeof data === "string" ? [JSON.parse(data)] : unbundle(data);
      if (waiting.push(...messages) > WAITING) this.#onClose();
      this.#deliver();
    };
    return new Promise((resolve) => {
      socket.onclose = () => resolve(false);
      socket.onopen = () => {
        socket.onclose = this.#onClose;
        resolve(true);
      };
    });
  }

  /**
   * Opens the extra sockets that the node has granted.
   * @param {string} session
   * @param {number} extras
   */
  widen(session, extras) {
    while (this.count <= Math.min(extras, EXTRAS)) {
      const url = new URL(this.#url);
      url.searchParams.set("session", session);
      url.searchParams.set("socket", String(this.count));
      this.#open(url);
    }
  }

  #deliver() {
    while (this.#all[0]?.waiting.length) {
      const [next] = this.#all[0].waiting;
      const message = "via" in next ? this.#all[Number(next.via)]?.waiting.shift() : next;
      if (!message) return;
      this.#all[0].waiting.shift();
      this.#onMessage(message);
    }
  }
}
