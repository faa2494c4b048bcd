import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { mock, test } from "node:test";

/** That of a link whose tabs relay. */
const SUFFIX = btoa(`\x01${"f".repeat(16)}`);
const LIVE = /** @type {import("../tab/timeline.js").State} */ ({});
/** @type {Map<string, string>} */
const stored = new Map();
const localStorage = { getItem: stored.get.bind(stored), setItem: stored.set.bind(stored) };
const fetch = async () => new Response(await readFile(new URL("../tab/verifier.wasm", import.meta.url)));
Object.assign(globalThis, { localStorage, RTCPeerConnection: class {}, fetch });
// A feed watches the processor for as long as its page lives.
mock.timers.enable({ apis: ["setInterval"] });
// It fetches the module as soon as it is imported.
const { Sharing } = await import("../tab/sharing.js");

/**
 * @param {string} userAgent
 * @param {object} [connection]
 */
function open(userAgent, connection) {
  Object.defineProperty(globalThis, "navigator", { value: { userAgent, connection }, configurable: true });
  const element = () => Object.assign(new EventTarget(), { hidden: true, classList: { toggle() {} } });
  const [mark, says, choice, offer] = /** @type {HTMLSelectElement[]} */ (
    /** @type {unknown} */ (Array.from({ length: 4 }, element))
  );
  const sharing = new Sharing(SUFFIX, mark, says, choice, offer);
  const { feed } = sharing;
  assert.ok(feed);
  /** @param {boolean} isShort */
  const asks = (isShort) => {
    feed.isShort = isShort;
    sharing.show(LIVE, true);
    return !offer.hidden;
  };
  return { feed, offer, asks };
}

test("a tab relays unless its line may cost money, and a phone only on Wi-Fi", () => {
  for (const [agent, connection, mode] of /** @type {const} */ ([
    ["Linux", undefined, "relay"],
    ["Linux", { saveData: true }, "receive"],
    ["Android", { type: "wifi" }, "phone"],
    ["Android", { type: "wifi", saveData: true }, "receive"],
    ["Android", { type: "cellular" }, "receive"],
  ])) {
    const { feed, asks } = open(agent, connection);
    assert.deepEqual([feed.mode, asks(true)], [mode, false], JSON.stringify([agent, connection]));
  }
});

test("a phone stops relaying when it leaves Wi-Fi", () => {
  const connection = Object.assign(new EventTarget(), { type: "wifi" });
  const { feed } = open("Android", connection);
  connection.type = "cellular";
  connection.dispatchEvent(new Event("change"));
  assert.equal(feed.mode, "receive");
});

test("a phone that names no line is asked once, while upload is short", () => {
  const { feed, offer, asks } = open("iPhone Mobile");
  assert.deepEqual([asks(false), asks(true), asks(true), feed.mode], [false, true, true, "receive"]);
  offer.dispatchEvent(new Event("click"));
  assert.deepEqual([asks(true), feed.mode], [false, "phone"]);
  const again = open("iPhone Mobile");
  assert.deepEqual([again.asks(true), again.feed.mode], [false, "receive"]);
});
