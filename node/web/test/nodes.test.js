import assert from "node:assert/strict";
import { test } from "node:test";
import { Backoff, retryAfterMs } from "../player-backoff.js";
import { Nodes } from "../player-nodes.js";
import { mockClock } from "./clock.js";

test("nodes keep the paths of their sites", () => {
  for (const site of ["https://friend.example/tv", "https://friend.example/tv/"]) {
    const nodes = new Nodes("own/live.mp4?ticket=t");
    nodes.learn([site]);
    assert.equal(nodes.address("live.json").href, "https://tv.example/own/live.json?ticket=t");
    assert.equal(nodes.address("live.json", 1).href, "https://friend.example/tv/live.json?ticket=t");
  }
});

/**
 * Advances the clock until the next attempt is due, and returns how long that took.
 * @param {Backoff} backoff
 * @param {(ms: number) => void} advance
 */
function waited(backoff, advance) {
  const began = performance.now();
  while (!backoff.isDue) advance(50);
  return performance.now() - began;
}

for (const { name, leastMs, random, waits } of [
  {
    name: "refusals double the wait up to a cap",
    leastMs: 0,
    random: 1,
    waits: [1000, 2000, 4000, 8000, 15_000, 15_000],
  },
  { name: "jitter takes up to half of the wait", leastMs: 0, random: 0, waits: [500, 1000, 2000] },
  { name: "a lost connection is tried again sooner", leastMs: null, random: 1, waits: [100, 200, 400] },
  { name: "jitter comes on top of Retry-After", leastMs: 20_000, random: 1, waits: [20_500, 21_000] },
]) {
  test(name, (context) => {
    const [advance, backoff] = [mockClock(context), new Backoff()];
    context.mock.method(Math, "random", () => random);
    for (const wait of waits) {
      backoff.fail(leastMs);
      assert.equal(waited(backoff, advance), wait);
    }
  });
}

for (const { name, before, leastMs, wakes } of [
  { name: "a node that returns ends the wait", before: null, leastMs: null, wakes: true },
  { name: "a show that begins ends the wait", before: { state: "silent" }, leastMs: 0, wakes: true },
  { name: "a show that goes on does not end the wait", before: { state: "playing" }, leastMs: 0, wakes: false },
  { name: "nothing ends Retry-After", before: null, leastMs: 5000, wakes: false },
]) {
  test(name, async (context) => {
    mockClock(context);
    const backoff = new Backoff();
    backoff.observe(before);
    backoff.fail(leastMs);
    const woken = backoff.wait().then(() => true);
    backoff.observe({ state: "playing" });
    assert.equal(await Promise.race([woken, new Promise((resolve) => setImmediate(resolve, false))]), wakes);
  });
}

test("Retry-After is seconds or a date by the node's clock, within bounds", () => {
  const date = "Wed, 21 Oct 2015 07:28:00 GMT";
  const cases = {
    7: 7000,
    99999: 300_000,
    soon: 0,
    "Wed, 21 Oct 2015 07:28:09 GMT": 9000,
    "Wed, 21 Oct 2015 07:27:00 GMT": 0,
  };
  for (const [value, ms] of Object.entries(cases)) {
    assert.equal(retryAfterMs({ status: 429, headers: new Headers({ date, "retry-after": value }) }), ms, value);
  }
  assert.equal(retryAfterMs({ status: 503 }), 0);
  assert.equal(retryAfterMs({ status: 403 }), null);
});

test("a node that refuses to describe its stream is left alone", async (context) => {
  const [advance, nodes] = [mockClock(context), new Nodes("live.mp4")];
  const refuse = async () => new Response("", { status: 429, headers: { "retry-after": "9" } });
  const fetch = context.mock.method(globalThis, "fetch", refuse);
  for (const requests of [1, 1, 1, 1, 1, 2]) {
    assert.equal(await nodes.about(), null);
    assert.equal(fetch.mock.callCount(), requests);
    advance(2000);
  }
});

test("a tab begins at the node that its channel names, if it can use that", () => {
  const others = ["https://a.example", "https://b.example", "http://c.example"];
  const firsts = [...others, null].map((first) => new Nodes("live.mp4", { others, first }).sites[0]);
  assert.deepEqual(firsts, ["https://a.example", "https://b.example", "https://tv.example", "https://tv.example"]);
});
