import assert from "node:assert/strict";
import { test } from "node:test";
import { Nodes } from "../player-nodes.js";

test("nodes keep the paths of their sites", () => {
  for (const site of ["https://friend.example/tv", "https://friend.example/tv/"]) {
    const nodes = new Nodes("own/live.mp4?ticket=t");
    nodes.learn([site]);
    assert.equal(nodes.address("live.json").href, "https://tv.example/own/live.json?ticket=t");
    assert.equal(nodes.address("live.json", 1).href, "https://friend.example/tv/live.json?ticket=t");
  }
});
