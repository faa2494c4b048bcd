import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { mock, test } from "node:test";
import { setTimeout } from "node:timers/promises";

/** @type {Socket[]} */
const sockets = [];

class Socket {
  /** @type {(() => void) | null} */
  onopen = null;
  /** @type {((event: { data: string }) => void) | null} */
  onmessage = null;
  isClosed = false;

  /**
   * @param {URL} url
   * @param {string[]} protocols
   */
  constructor(url, protocols) {
    this.url = new URL(url);
    this.protocols = protocols;
    sockets.push(this);
    setImmediate(() => this.onopen?.());
  }

  send() {}

  close() {
    this.isClosed = true;
  }
}

const fetch = async () => new Response(await readFile(new URL("../tab/verifier.wasm", import.meta.url)));
Object.assign(globalThis, { fetch, WebSocket: Socket });
// A feed watches the processor for as long as its page lives.
mock.timers.enable({ apis: ["setInterval"] });
const { Feed } = await import("../tab/feed.js");

/** @param {() => boolean} condition */
async function until(condition) {
  while (!condition()) await setTimeout(10);
}

test("a relay helps while the node asks it to, and its viewer allows that", { timeout: 30_000 }, async () => {
  const address = new URL("https://node.example/live.mp4?ticket=abc&player=7");
  const feed = new Feed(new Uint8Array(16), "relay");
  assert.ok(await feed.verifiesAt(address, 1));
  await feed.part(address, "", new AbortController().signal);
  const ask = (/** @type {boolean} */ helps) => sockets[0].onmessage?.({ data: JSON.stringify({ helps }) });
  const ends = [() => ask(false), () => Object.assign(feed, { mode: "receive" })];
  for (const [at, end] of ends.entries()) {
    for (const helps of [true, true]) ask(helps);
    await until(() => sockets.length === at + 2);
    const { url, protocols } = sockets[at + 1];
    assert.deepEqual(
      ["helper", "ticket", "player"].map((name) => url.searchParams.get(name)),
      ["true", null, null],
    );
    assert.deepEqual(protocols, ["hamlet.ticket", "abc"]);
    end();
    await until(() => sockets[at + 1].isClosed);
  }
  ask(true);
  await setTimeout(100);
  assert.deepEqual(
    sockets.map((it) => it.isClosed),
    [false, true, true],
  );
});
