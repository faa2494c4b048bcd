import assert from "node:assert/strict";
import { test } from "node:test";
import { LIVE, scene, step } from "../viewer/viewing.js";

/** @typedef {import("../viewer/viewing.js").Kept} Kept */

/** A channel that records, a connection, and a player that does what the machine says. Each tick is a second. */
class World {
  now = 1_000_000;
  /** @type {Kept[]} */
  shows = [];
  isLive = false;
  /** @type {"open" | "cut" | "revoked"} */
  connection = "open";
  /** What the node has last said. @type {import("../tab/timeline.js").About} */
  about = {};
  viewing = LIVE;
  /** The recording in the player, and the frame on the screen. @type {Kept | undefined} */
  replayed;
  /** @type {number | null} */
  frame = null;
  isPaused = false;

  get last() {
    return this.shows.at(-1);
  }

  /** @returns {import("../tab/timeline.js").State} */
  get state() {
    const { replayed, connection, isPaused, about, frame } = this;
    const hasEnded = replayed && frame === replayed.to_unix_ms;
    const ready = hasEnded ? "ended" : replayed || this.isLive ? "playing" : "silent";
    const state = isPaused && !hasEnded ? "paused" : { open: ready, cut: "connecting", revoked: "failed" }[connection];
    const constant = { message: "", url: "", verified: true, frames: 0 };
    return { ...constant, state, about, replay: Boolean(replayed), source_unix_ms: frame };
  }

  /** @param {import("../viewer/viewing.js").Input} input */
  tell(input) {
    const [viewing, action] = step(this.viewing, input, this.state);
    this.viewing = viewing;
    if (action === "live") this.replayed = undefined;
    else if (action && action !== "play") {
      [this.replayed, this.frame] = [this.shows[Number(action.show.number)], action.unixMs];
    }
    if (action) this.isPaused = viewing.isPaused;
  }

  pause() {
    this.isPaused = true;
    this.tell("paused");
  }

  /** @param {boolean} isLive */
  setLive(isLive) {
    const show = { number: this.shows.length, from_unix_ms: this.now, to_unix_ms: this.now };
    if (isLive && !this.isLive) this.shows.push(show);
    this.isLive = isLive;
  }

  run(seconds = 1) {
    for (let second = 0; second < seconds; second++) {
      const { last, isLive, replayed } = this;
      this.now += 1000;
      if (last && isLive) last.to_unix_ms = this.now;
      if (this.connection === "open") {
        const state = isLive ? "playing" : last ? "silent" : "waiting_for_stream";
        this.about = { title: "", state, kept: last && { ...last }, ended_unix_ms: isLive ? null : last?.to_unix_ms };
        if (!this.isPaused && replayed) this.frame = Math.min(Number(this.frame) + 1000, replayed.to_unix_ms);
        else if (!this.isPaused && isLive) this.frame = this.now;
      }
      this.tell("report");
    }
  }
}

/** @param {number} seed */
function dice(seed) {
  let state = seed;
  return (/** @type {number} */ sides) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * sides);
  };
}

test("in any sequence of events nothing plays against the viewer's wish, messages are true, and the next show comes", () => {
  for (let seed = 1; seed <= 300; seed++) {
    const [world, roll] = [new World(), dice(seed)];
    let wantsPause = false;
    const seek = () => {
      const show = world.shows[roll(world.shows.length)];
      if (show) world.tell({ show: { ...show }, unixMs: show.from_unix_ms + 1000 * roll(20) });
    };
    const wishes = [() => world.pause(), () => world.tell("resume"), () => world.tell("live"), seek];
    const connections = /** @type {const} */ (["open", "open", "open", "cut", "revoked"]);
    for (let count = 0; count < 60; count++) {
      const event = roll(8);
      if (event < wishes.length) {
        wishes[event]();
        // Only a seek to the live edge ends a pause.
        wantsPause = event === 0 || (event === 3 && wantsPause && (world.isPaused || world.viewing.isStored));
      } else if (event < 6) world.setLive(!world.isLive);
      else world.connection = connections[roll(5)];
      const before = world.frame;
      world.run(1 + roll(8));
      const [where, shown] = [`seed ${seed}, event ${count}`, scene(world.state)];
      assert.equal(world.isPaused, wantsPause, where);
      if (wantsPause) assert.equal(world.frame, before, where);
      if (world.connection === "revoked" && !wantsPause) assert.equal(shown, "player", where);
      if (world.connection !== "open" || wantsPause || world.replayed) continue;
      assert.equal(shown, world.isLive ? "video" : world.last ? "over" : "no show", where);
    }
    world.connection = "open";
    world.setLive(false);
    world.run();
    world.tell("resume");
    world.run(1 + roll(30));
    world.setLive(true);
    world.run(600);
    assert.deepEqual([world.replayed, world.frame], [undefined, world.now], `seed ${seed}`);
  }
});

test("a pause outlasts its show, and the next one plays when that has played out", () => {
  const world = new World();
  world.setLive(true);
  world.run(10);
  world.pause();
  const { frame } = world;
  for (const isLive of [true, false, true]) {
    world.setLive(isLive);
    world.run(20);
  }
  world.tell("resume");
  assert.deepEqual([world.replayed?.number, world.frame], [0, frame]);
  assert.equal(world.viewing.show?.to_unix_ms, world.shows[0].to_unix_ms);
  world.run(21);
  assert.equal(world.frame, world.now);
});

test("an earlier recording that was chosen during a show ends, and plays again", () => {
  const world = new World();
  for (const isLive of [true, false, true]) {
    world.setLive(isLive);
    world.run(10);
  }
  world.tell({ show: world.shows[0], unixMs: 0 });
  world.run(30);
  assert.equal(world.state.state, "ended");
  world.tell("resume");
  assert.equal(world.frame, world.shows[0].from_unix_ms);
});

test("a show that is over stays so while the node is away", () => {
  const world = new World();
  for (const isLive of [true, false]) {
    world.setLive(isLive);
    world.run();
  }
  world.connection = "cut";
  assert.equal(scene(world.state), "over");
});
