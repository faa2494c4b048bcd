// The partners, parents and children of one peer in a forest.

/**
 * An entry of `api/v1/peers`.
 * @typedef {{peer: string, partner: string | null, parent_shards: number, child_shards: number}} Known
 */
/**
 * The same, with the peer's number on the map.
 * @typedef {Omit<Known, "peer"> & {peer: number}} Relation
 */

/** @type {Record<string, string>} */
const PARTNERS = {
  cluster: "in its cluster",
  cycle: "drawn along the cycles",
  guest: "drawn by a guest's hash",
  root: "as roots or source",
  substitute: "as a root outside the draw",
  last_term: "from the last term",
};

/**
 * Numbers the known peers by `keys`, the beginnings of their keys. Peers that the map does not know yet are left out.
 * @param {Known[]} known
 * @param {string[]} keys
 * @returns {Relation[]}
 */
export function relationsOf(known, keys) {
  return known
    .map((it) => ({ ...it, peer: keys.findIndex((key) => it.peer.startsWith(key)) }))
    .filter((it) => it.peer >= 0)
    .sort((a, b) => a.peer - b.peer);
}

/**
 * The classes of the lines that lead to a peer on the map.
 * @param {Relation} relation
 */
export function linesOf({ partner, parent_shards, child_shards }) {
  const lines = [parent_shards > 0 && "parent", child_shards > 0 && "child"].filter((it) => it !== false);
  return lines.length === 0 && partner ? ["partner"] : lines;
}

/**
 * The rows of the list, each as a title and a text.
 * @param {Relation[]} relations
 * @returns {[string, string][]}
 */
export function rowsOf(relations) {
  /** @param {(number | string)[]} peers A number alone would read as a count. */
  const named = (peers) => (peers.length ? `peer${peers.length > 1 ? "s" : ""} ${peers.join(", ")}` : "none");
  const partners = Object.entries(PARTNERS).flatMap(([why, words]) => {
    const peers = relations.filter((it) => it.partner === why).map((it) => it.peer);
    return peers.length > 0 ? [`${named(peers)} ${words}`] : [];
  });
  /** @param {"parent_shards" | "child_shards"} field */
  const exchanging = (field) =>
    relations
      .filter((it) => it[field] > 0)
      .map((it) => `${it.peer} (${it[field]} shard${it[field] === 1 ? "" : "s"}${it.partner ? "" : ", not drawn"})`);
  return [
    ["Partners", partners.join("; ") || "none"],
    ["Parents", named(exchanging("parent_shards"))],
    ["Children", named(exchanging("child_shards"))],
  ];
}
