import assert from "node:assert/strict";
import { test } from "node:test";
import { Joiner, split } from "../tab/parts.js";

/** @param {number} length */
const message = (length) => Uint8Array.from({ length }, (_, at) => (at * 7 + length) % 251);

test("parts of several messages are joined in any order, and whole messages pass", () => {
  for (const count of [2, 3, 4]) {
    const messages = [2400, 2401, 65_003].map(message);
    const parts = messages.map((it, number) => split(it, 255 + number, count));
    const joiner = new Joiner();
    const last = parts.map((it) => it.splice(1, 1)[0]);
    for (const part of parts.flat().reverse()) assert.equal(joiner.take(part), null);
    assert.deepEqual(joiner.take(message(5)), message(5));
    assert.deepEqual(
      last.map((it) => joiner.take(it)),
      messages,
    );
  }
});

test("parts that do not fit are refused, and few messages wait", () => {
  const joiner = new Joiner();
  for (const head of [[255], [255, 0, 2, 2], [255, 0, 0, 5]]) assert.throws(() => joiner.take(Uint8Array.from(head)));
  assert.throws(() => joiner.take(split(message(2 << 20), 0, 4)[0]));
  const parts = Array.from({ length: 40 }, (_, number) => split(message(3000), number, 2));
  for (const [first] of parts) joiner.take(first);
  assert.throws(() => joiner.take(split(message(3000), 39, 4)[3]));
  assert.deepEqual([joiner.take(parts[39][1]), joiner.take(parts[0][1])], [message(3000), null]);
});
