import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { mock, test } from "node:test";

/** What the node sends as soon as a socket is open. @type {(string | ArrayBuffer)[]} */
let answers = [];

class Socket {
  /** @type {(() => void) | null} */
  onopen = null;
  /** @type {((event: { data: string | ArrayBuffer }) => void) | null} */
  onmessage = null;

  constructor() {
    setImmediate(() => {
      this.onopen?.();
      for (const data of answers) this.onmessage?.({ data });
    });
  }

  close() {}
}

const fetch = async () => new Response(await readFile(new URL("../tab/verifier.wasm", import.meta.url)));
Object.assign(globalThis, { fetch, WebSocket: Socket });
// A feed watches the processor for as long as its page lives.
mock.timers.enable({ apis: ["setInterval"] });
const { Feed } = await import("../tab/feed.js");
const { VERSION } = await import("../tab/verifier.js");

test("the page and the node name the same version", async () => {
  const source = await readFile(new URL("../../../overlay/tabs/src/message.rs", import.meta.url), "utf8");
  assert.match(source, new RegExp(`const VERSION: u8 = ${VERSION};`));
});

test("a node of another version has the viewer reload, and is not called a forger", async () => {
  const address = new URL("https://edge.example/live.mp4");
  for (const [version, message] of /** @type {const} */ ([
    [VERSION - 1, /reload the page/],
    [VERSION + 1, /reload the page/],
    [undefined, /reload the page/],
    [VERSION, /has not signed/],
  ])) {
    answers = [JSON.stringify({ quality: null, version }), new Uint8Array([99]).buffer];
    const feed = new Feed(new Uint8Array(16), "server");
    assert.ok(await feed.verifiesAt(address, 1));
    for (const _ of ["first", "again"]) {
      await assert.rejects(feed.part(address, "", new AbortController().signal), { state: "failed", message });
    }
  }
});
