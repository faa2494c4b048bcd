import assert from "node:assert/strict";
import { test } from "node:test";
import { Load } from "../tab/load.js";
import { AUDIO, Qualities } from "../tab/qualities.js";

const SEGMENT_MS = 250;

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
    this.qualities.begins(playing);
    assert.equal(this.receive(12, SEGMENT_MS), null);
  }

  /**
   * Receives segments until it wants another quality, which it returns.
   * @param {number} segments
   * @param {number} everyMs
   */
  receive(segments, everyMs) {
    for (let count = 0; count < segments; count++) {
      for (const end = this.#now + everyMs; this.#now < end; this.#now += 50) this.#tick();
      this.#sent += SEGMENT_MS;
      this.qualities.arrives(this.#sent);
      const change = this.qualities.change();
      if (change) return change;
    }
    return null;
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

test("a busy processor changes no quality, and is reported", (context) => {
  const tab = new Tab(context, 720);
  for (const ms of [1000, 3000, 12_000]) {
    assert.equal(tab.freeze(ms), null);
    assert.equal(tab.receive(2, SEGMENT_MS), null);
  }
  assert.equal(tab.reports, 3);
});

test("a slow line lowers the video, also in a busy tab", (context) => {
  const tab = new Tab(context, 720);
  tab.freeze(2000);
  assert.equal(tab.receive(3, 500), 360);
});

test("a tab falls to audio only once it is no longer busy", (context) => {
  const tab = new Tab(context, 360);
  tab.freeze(1000);
  assert.equal(tab.receive(16, 500), null);
  assert.equal(tab.receive(16, 500), AUDIO);
});

test("a muted tab keeps the lowest video, at full speed", (context) => {
  const tab = new Tab(context, 360);
  tab.qualities.isMuted = true;
  assert.equal(tab.receive(40, 500), null);
  assert.deepEqual([tab.qualities.isSlow, tab.qualities.isCongested], [true, false]);
});

test("muting ends audio only, unless the viewer chose it", (context) => {
  const { qualities } = new Tab(context, AUDIO);
  qualities.isMuted = true;
  assert.equal(qualities.change(), 360);
  qualities.chosen = AUDIO;
  assert.equal(qualities.change(), null);
});
