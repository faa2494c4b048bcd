import assert from "node:assert/strict";
import { test } from "node:test";
import { Ladder } from "../tab/ladder.js";
import { AUDIO } from "../tab/qualities.js";
import { mockClock } from "./clock.js";

const OFFERED = [AUDIO, 144, 360, 720].map((quality) => ({ quality, bits_per_s: quality * 3000 }));
const SLOW = { videoS: 1, loadingS: 2, bufferedS: 1, offered: OFFERED };
const FAST = { videoS: 4, loadingS: 0.5, bufferedS: 8, offered: OFFERED };

/**
 * The limit after one more answer.
 * @param {Ladder} ladder
 * @param {typeof SLOW} answer
 */
function after(ladder, { videoS, loadingS, bufferedS, offered }) {
  const before = ladder.limit;
  ladder.measure(videoS, loadingS);
  assert.equal(ladder.adapt(offered, bufferedS), ladder.limit !== before);
  return ladder.limit;
}

test("a replay goes down to the lowest video, and up to the best", (context) => {
  const [advance, ladder] = [mockClock(context), new Ladder()];
  for (const limit of [360, 144, 144]) assert.equal(after(ladder, SLOW), limit);
  advance(5000);
  for (const limit of [360, null, null]) assert.equal(after(ladder, FAST), limit);
});

test("a full buffer outlasts a slow answer", () => {
  assert.equal(after(new Ladder(), { ...SLOW, bufferedS: 6 }), null);
});

test("each quality is measured anew, over more than a short answer", () => {
  const ladder = new Ladder();
  after(ladder, SLOW);
  for (const limit of [360, 360, 144]) assert.equal(after(ladder, { ...SLOW, videoS: 0.25, loadingS: 0.5 }), limit);
});

test("each failed change up doubles the time until the next", (context) => {
  const [advance, ladder] = [mockClock(context), new Ladder()];
  for (const holdMs of [5000, 10_000, 20_000]) {
    after(ladder, SLOW);
    advance(holdMs - 1);
    assert.equal(after(ladder, FAST), 360);
    advance(1);
    assert.equal(after(ladder, FAST), null);
  }
});

test("a replay adapts although its node names no qualities", () => {
  assert.equal(after(new Ladder(), { ...SLOW, offered: [] }), AUDIO + 1);
});
