import assert from "node:assert/strict";
import { test } from "node:test";
import { PartQueue } from "../tab/queue.js";
import { mockClock } from "./clock.js";

test("a part ends where the codecs change", () => {
  const queue = new PartQueue();
  for (const [at, codecs] of ["a", "a", "b", "a"].entries()) queue.push(codecs, Uint8Array.of(at));
  const parts = Array.from({ length: 4 }, () => queue.shift()).map((part) => part && `${part.codecs} ${part.chunks}`);
  assert.deepEqual(parts, ["a 0,1", "b 2", "a 3", null]);
  assert.ok(queue.isEmpty);
});

test("a queue overflows by age only if nobody reads it", (context) => {
  const advance = mockClock(context);
  const [read, unread] = [new PartQueue(), new PartQueue()];
  for (let second = 1; second < 60; second++) {
    for (const queue of [read, unread]) queue.push("a", new Uint8Array(1));
    advance(1000);
    assert.deepEqual([read.overflows, unread.overflows], [false, second > 10]);
    read.shift();
  }
});

test("a queue overflows by the size of all its parts", () => {
  const queue = new PartQueue();
  for (const codecs of ["a", "a", "b"]) queue.push(codecs, new Uint8Array(11 << 20));
  assert.ok(queue.overflows);
  queue.shift();
  assert.ok(!queue.overflows);
});
