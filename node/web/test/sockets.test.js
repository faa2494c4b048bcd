import assert from "node:assert/strict";
import { test } from "node:test";
import { unbundle } from "../tab/sockets.js";

/** @param {number[]} bytes */
const messagesIn = (bytes) => unbundle(Uint8Array.from(bytes).buffer).map((message) => [...message]);

test("a bundle gives its messages only if it ends where one of them does", () => {
  const messages = [[1, 2, 3], Array(300).fill(0xff), [7]];
  const bundle = [0xff, ...messages.flatMap((it) => [0, 0, it.length >> 8, it.length & 0xff, ...it])];
  for (let length = 0; length <= bundle.length; length++) {
    const [bytes, whole] = [bundle.slice(0, length), [8, 312, 317].indexOf(length) + 1];
    assert.deepEqual(messagesIn(bytes), whole ? messages.slice(0, whole) : [bytes], `${length} bytes`);
  }
});

test("other messages, and bundles of too many, are not split", () => {
  assert.deepEqual(messagesIn([2, 0, 0, 0, 1, 9]), [[2, 0, 0, 0, 1, 9]]);
  assert.equal(messagesIn([0xff, ...Array(4 * 5000).fill(0)]).length, 1);
});
