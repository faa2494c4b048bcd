import assert from "node:assert/strict";
import { test } from "node:test";
import { Session } from "../player-buffer.js";
import { Playout } from "../player-playout.js";
import { mockClock } from "./clock.js";

test("each minute without a stall halves the delay that stalls have added", (context) => {
  const advance = mockClock(context);
  const video = /** @type {HTMLVideoElement} */ ({ currentTime: 0, paused: true });
  const [playout, session] = [new Playout(video, 2, true, null), new Session()];
  playout.delay = 6;
  const delays = [59, 2, 61, 61, 61, 61, 61].map((seconds) => {
    advance(1000 * seconds);
    playout.tick(session, false);
    return playout.delay;
  });
  assert.deepEqual(delays, [6, 4, 3, 2.5, 2.25, 2, 2]);
});
