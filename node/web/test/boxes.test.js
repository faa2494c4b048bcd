import assert from "node:assert/strict";
import { test } from "node:test";
import { Boxes, Session } from "../player-buffer.js";

/** @type {(...numbers: number[]) => number[]} */
const words = (...numbers) => numbers.flatMap((number) => [24, 16, 8, 0].map((shift) => (number >>> shift) & 255));
/** @type {(name: string, ...content: number[][]) => number[]} */
const box = (name, ...content) => [...words(8 + content.flat().length), ...Buffer.from(name), ...content.flat()];

const HEAD = box("moov", box("trak", box("tkhd", words(0, 0, 0, 1)), box("mdia", box("mdhd", words(0, 0, 0, 90_000)))));

function fragment({ track = 1, time = 0, isSync = true }) {
  const run = box("trun", words(0x4, 1, isSync ? 0 : 0x10000));
  const traf = box("traf", box("tfhd", words(0, track)), box("tfdt", words(0, time)), run);
  return [...box("moof", traf), ...box("mdat", words(time))];
}

/** @param {Boxes} boxes */
function* drain(boxes) {
  for (let part = boxes.next(); part; part = boxes.next()) yield part;
}

test("parts are the same wherever the bytes were cut", () => {
  const [first, second] = [fragment({ time: 7 }), fragment({ time: 8, isSync: false })];
  const stream = Uint8Array.from([...HEAD, ...first, ...second]);
  for (let cut = 0; cut <= stream.length; cut++) {
    const boxes = new Boxes();
    const parts = [stream.subarray(0, cut), stream.subarray(cut)].flatMap((chunk) => {
      boxes.push(chunk);
      return [...drain(boxes)];
    });
    const seen = parts.map(({ bytes, timescale, keyframe }) => [[...bytes], timescale, keyframe]);
    assert.deepEqual(seen, [
      [HEAD, 90_000, null],
      [first, null, 7],
      [second, null, null],
    ]);
  }
});

test("a backlog is copied once", ({ mock }) => {
  const [boxes, chunk] = [new Boxes(), Uint8Array.from(fragment({}))];
  const set = mock.method(Uint8Array.prototype, "set");
  for (let count = 0; count < 100; count++) boxes.push(chunk);
  const buffers = [...drain(boxes)].map(({ bytes }) => bytes.buffer);
  const copied = set.mock.calls.reduce((sum, call) => sum + call.arguments[0].length, 0);
  assert.deepEqual([buffers.length, new Set(buffers).size, copied], [100, 1, 100 * chunk.length]);
});

test("audio between two frames is no keyframe", () => {
  const boxes = new Boxes();
  boxes.push(Uint8Array.from([...HEAD, ...fragment({ track: 2 })]));
  assert.equal([...drain(boxes)][1].keyframe, null);
});

test("a backlog is appended once, without a repeated head", async ({ mock }) => {
  const [boxes, session] = [new Boxes(), new Session()];
  const append = mock.method(session, "append", async () => {});
  const [first, second] = [fragment({ time: 0 }), fragment({ time: 90_000 })];
  boxes.push(Uint8Array.from([...HEAD, ...first, ...HEAD, ...second]));
  await session.take(boxes);
  await session.take(boxes);
  const appended = append.mock.calls.map((call) => [...call.arguments[0]]);
  assert.deepEqual(appended, [[...HEAD, ...first, ...second]]);
  assert.deepEqual(session.keyframes, [0, 1]);
});
