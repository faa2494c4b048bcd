// The WebAssembly module that verifies, relays and remuxes. `../verifier/src/lib.rs` has the same numbers.

import { Backoff, retryAfterMs } from "../player-backoff.js";

/** As in `overlay/tabs/src/message.rs`. */
export const VERSION = 5;

export const Input = {
  connected: 0,
  fromNode: 1,
  fromPeer: 2,
  signal: 3,
  opened: 4,
  closed: 5,
  congested: 6,
  server: 7,
  receive: 8,
  relay: 9,
  wake: 10,
  replay: 11,
  quality: 12,
  chat: 13,
  phone: 14,
  unsent: 15,
};

const OUTPUTS = /** @type {const} */ ([
  "toNode",
  "toPeer",
  "openAsRelay",
  "openAsReceiver",
  "signal",
  "close",
  "invalidNode",
  "codecs",
  "mp4",
  "unsupported",
  "segment",
  "about",
  "chat",
  "widen",
]);

/**
 * @typedef {{ kind: (typeof OUTPUTS)[number], pair: number, bytes: Uint8Array<ArrayBuffer> }} Output
 * @typedef {{ memory: WebAssembly.Memory } & Record<Export, (...numbers: number[]) => number>} Exports
 * @typedef {"buffer" | "length" | "start" | "handle" | "poll" | "pair" | "wake_at_ms" | "count"} Export
 */

/** Waits for an overloaded node, since the page would otherwise play unverified. */
async function compile() {
  const backoff = new Backoff();
  for (;;) {
    const answer = await fetch(new URL("verifier.wasm", import.meta.url));
    const leastMs = retryAfterMs(answer);
    if (leastMs === null) return WebAssembly.compile(await answer.arrayBuffer());
    backoff.fail(leastMs);
    await backoff.wait();
  }
}

/** It is compiled while the page still asks for its ticket. If that fails, `load` tries again. */
const compiling = compile().catch(() => null);

export class Verifier {
  #exports;

  /** @param {Exports} exports */
  constructor(exports) {
    this.#exports = exports;
  }

  /**
   * Loads the module, for the stream with this fingerprint.
   * @param {Uint8Array} fingerprint
   */
  static async load(fingerprint) {
    const instance = await WebAssembly.instantiate((await compiling) ?? (await compile()));
    const verifier = new Verifier(/** @type {Exports} */ (instance.exports));
    verifier.#buffer(fingerprint.length).set(fingerprint);
    verifier.#exports.start();
    return verifier;
  }

  /** @param {number} length */
  #buffer(length) {
    // The call may grow the memory, which replaces its buffer.
    const address = this.#exports.buffer(length);
    return new Uint8Array(this.#exports.memory.buffer, address, length);
  }

  /**
   * Hands the tab an input, and returns what it wants.
   * @param {number} input
   * @param {number} pair
   * @param {Uint8Array} bytes
   */
  handle(input, pair, bytes) {
    const exports = this.#exports;
    this.#buffer(bytes.length).set(bytes);
    exports.handle(performance.now(), input, pair);
    /** @type {Output[]} */
    const outputs = [];
    for (let kind = exports.poll(); kind > 0; kind = exports.poll()) {
      outputs.push({ kind: OUTPUTS[kind - 1], pair: exports.pair(), bytes: this.#buffer(exports.length()).slice() });
    }
    return outputs;
  }

  /** When it needs `Input.wake`, by `performance.now()`. */
  get wakeAt() {
    return this.#exports.wake_at_ms();
  }

  get counts() {
    const { count } = this.#exports;
    return {
      from_node_bytes: count(0),
      from_peers_bytes: count(1),
      given_bytes: count(2),
      relays: count(3),
      receivers: count(4),
      invalid_senders: count(5),
    };
  }
}
