import assert from "node:assert/strict";
import { test } from "node:test";
import { Load } from "../tab/load.js";
import { AUDIO, Qualities } from "../tab/qualities.js";

const SEGMENT_MS = 250;
const FLUENT = { isCongested: false, isSlow: false };

/** A tab with a clock of its own, which has played a quality for three seconds. */
class Tab {
  #now = 0;
  #sent = 0;
  #tick = () => {};
  reports = 0;
  /** @type {Qualities} */
  qualities;

  /**
   * @param {import("node:test").TestContext} context
   * @param {number} playing
   */
  constructor({ mock }, playing) {
    mock.method(performance, "now", () => this.#now);
    mock.method(globalThis, "setInterval", (/** @type {() => void} */ tick) => {
      this.#tick = tick;
    });
    this.qualities = new Qualities(new Load(() => this.reports++));
    this.qualities.offered = [AUDIO, 360, 720].map((quality, at) => ({ quality, bits_per_s: [1e5, 8e5, 3e6][at] }));
    this.qualities.playing = playing;
    assert.deepEqual(this.receive(12, SEGMENT_MS), FLUENT);
  }

  /**
   * Receives segments, and returns what it then knows of its line.
   * @param {number} segments
   * @param {number} everyMs
   */
  receive(segments, everyMs) {
    for (let count = 0; count < segments; count++) {
      for (const end = this.#now + everyMs; this.#now < end; this.#now += 50) this.#tick();
      this.#sent += SEGMENT_MS;
      this.qualities.arrives(this.#sent);
    }
    const { isCongested, isSlow } = this.qualities;
    return { isCongested, isSlow };
  }

  /**
   * Runs no timer for a while, and then receives what has waited.
   * @param {number} ms
   */
  freeze(ms) {
    this.#now += ms;
    return this.receive(ms / SEGMENT_MS, 0);
  }
}

test("a busy processor is no queue, and is reported", (context) => {
  const tab = new Tab(context, 720);
  for (const ms of [1000, 3000, 12_000]) {
    assert.deepEqual(tab.freeze(ms), FLUENT);
    assert.deepEqual(tab.receive(2, SEGMENT_MS), FLUENT);
  }
  assert.equal(tab.reports, 3);
});

test("a slow line shows as a queue, also in a busy tab", (context) => {
  const tab = new Tab(context, 720);
  tab.freeze(2000);
  assert.deepEqual(tab.receive(3, 500), { isCongested: true, isSlow: false });
  assert.deepEqual(tab.receive(8, 500), { isCongested: true, isSlow: true });
});

test("the lowest video plays at full speed on any line", (context) => {
  assert.deepEqual(new Tab(context, 360).receive(40, 500), { isCongested: false, isSlow: true });
});
