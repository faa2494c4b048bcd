import assert from "node:assert/strict";
import { test } from "node:test";
import { linesOf, relationsOf, rowsOf } from "../forest/relations.js";

test("a peer's relations are listed by their numbers on the map", () => {
  const known = [
    { peer: "cc11", partner: null, parent_shards: 0, child_shards: 1 },
    { peer: "bb11", partner: "cycle", parent_shards: 2, child_shards: 3 },
    { peer: "aa11", partner: "cluster", parent_shards: 0, child_shards: 0 },
    { peer: "ff11", partner: "guest", parent_shards: 1, child_shards: 0 },
  ];
  const relations = relationsOf(known, ["aa", "bb", "cc"]);
  assert.deepEqual(relations.map(linesOf), [["partner"], ["parent", "child"], ["child"]]);
  assert.deepEqual(rowsOf(relations), [
    ["Partners", "peer 0 in its cluster; peer 1 drawn along the cycles"],
    ["Parents", "peer 1 (2 shards)"],
    ["Children", "peers 1 (3 shards), 2 (1 shard, not drawn)"],
  ]);
});
