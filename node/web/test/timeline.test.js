import assert from "node:assert/strict";
import { test } from "node:test";
import { position } from "../tab/timeline.js";

const KEPT = { from_unix_ms: 1_000_000, to_unix_ms: 4_725_000 };
const LIVE = { state: "playing", source_unix_ms: 1_065_900, about: { state: "playing" } };

test("a live show stands at its end", () => {
  assert.deepEqual(position(LIVE, KEPT), { at: KEPT.to_unix_ms, isLive: true, text: "1:02:05" });
});

test("a replay or a pause shows the elapsed time, within the length", () => {
  assert.equal(position({ ...LIVE, replay: true }, KEPT).text, "1:05 / 1:02:05");
  assert.equal(position({ ...LIVE, state: "paused" }, KEPT).text, "1:05 / 1:02:05");
  assert.equal(position({ ...LIVE, replay: true, source_unix_ms: 1 }, KEPT).text, "0:00 / 1:02:05");
  assert.equal(position({ ...LIVE, replay: true, source_unix_ms: 9e6 }, KEPT).text, "1:02:05 / 1:02:05");
});

test("a show that has ended stands at its beginning", () => {
  const ended = { ...LIVE, state: "silent", about: { state: "playing", ended_unix_ms: KEPT.to_unix_ms } };
  assert.deepEqual(position(ended, KEPT), { at: KEPT.from_unix_ms, isLive: false, text: "0:00 / 1:02:05" });
});
