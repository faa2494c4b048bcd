// What is wrong with a show, its figures, and the chart of its audience.

import { byId, fill, make, write } from "../channel/dom.js";

/**
 * @typedef {import("./admin.js").Overview} Overview
 * @typedef {"bits_per_s" | "lowered_bits_per_s" | "low_bits_per_s" | "keyframe_interval_ms" | "upload_bits_per_s" | "uplink_bits_per_s" | "for_nodes_bits_per_s" | "fitting_bits_per_s"} Measured
 * @typedef {Record<Measured, number | null> & Record<"tabs" | "low_tabs" | "low_players" | "rebuffering" | "sent_bytes" | "saved_bytes", number>} Health
 */

const UNKNOWN = "–";
/** @param {number | null} bits */
const rate = (bits) => (bits === null ? UNKNOWN : `${(bits / 1e6).toFixed(1)} Mbit/s`);
/** @param {number} share */
const percent = (share) => (Number.isFinite(share) ? `${Math.round(100 * Math.max(share, 0))} %` : UNKNOWN);
/** @param {number} bytes */
export const size = (bytes) => (bytes < 1e9 ? `${(bytes / 1e6).toFixed(1)} MB` : `${(bytes / 1e9).toFixed(1)} GB`);

/** @param {Health} health */
function bitrate(health) {
  const { bits_per_s: own, lowered_bits_per_s: lowered, for_nodes_bits_per_s: kept } = health;
  const { low_tabs: tabs, low_players: players } = health;
  const who = [
    tabs && `${tabs} of ${health.tabs} tabs`,
    players && `${players} HLS ${players === 1 ? "player" : "players"}`,
  ].filter(Boolean);
  const why = tabs ? "on slow lines or by choice" : "on slow lines";
  const slow = who.length ? `; ${rate(health.low_bits_per_s)} for ${who.join(" and ")}, ${why}` : "";
  if (lowered === null) return [rate(own), `as published${slow}`];
  const nodes = kept ? ` and ${rate(kept)} are kept for viewers who run a node` : "";
  return [rate(lowered), `lowered from ${rate(own)}, since the upload is short${nodes}${slow}`];
}

/** @param {Health} health */
function headroom(health) {
  const { upload_bits_per_s: used, uplink_bits_per_s: all, fitting_bits_per_s: fitting } = health;
  if (fitting !== null) return [percent(0), "too slow for this bitrate"];
  if (used === null) return [UNKNOWN, ""];
  return all
    ? [percent(1 - used / all), `${rate(used)} of ${rate(all)} in use`]
    : [health.lowered_bits_per_s === null ? "No limit seen" : "Not measured", `${rate(used)} in use`];
}

/** @param {Overview} overview */
export function showDiagnoses({ diagnoses }) {
  const sentence = (/** @type {string} */ text) => text.replace(/^./, (it) => it.toUpperCase()).replace(/\.?$/, ".");
  const create = () => make("li", {}, make("strong", {}), " ", make("span", {}));
  const key = (/** @type {Overview["diagnoses"][0]} */ it) => [it.reason, it.remedy];
  for (const [row, { says, remedy }] of fill(byId("diagnoses"), diagnoses, key, create)) {
    for (const [at, text] of [says, remedy].entries())
      write(/** @type {HTMLElement} */ (row.children[at]), sentence(text));
  }
}

/** @param {Overview} overview */
export function showHealth({ health, advice, audience, live, adaptive_rate: adapts }) {
  Object.assign(byId("adaptive-rate"), { checked: adapts === true, disabled: adapts === null });
  const { keyframe_interval_ms: interval, tabs, rebuffering, sent_bytes: sent, saved_bytes: saved } = health;
  const figures = [
    ["rate", "Bitrate", ...bitrate(health)],
    ["keyframes", "Keyframe interval", interval ? `${(interval / 1000).toFixed(1)} s` : UNKNOWN, ""],
    ["uplink", "Uplink headroom", ...headroom(health)],
    ["audience", "Audience", audience.toLocaleString("en"), live ? "watching" : "waiting"],
    ["rebuffering", "Rebuffering", percent(rebuffering / tabs), `${rebuffering} of ${tabs} tabs in the last minute`],
    ["saved", "Upload saved", percent(saved / (saved + sent)), `${size(saved)} relayed by viewers`],
  ];
  const card = () => make("div", {}, make("dt", {}), make("dd", {}), make("dd", {}), make("dd", { className: "warn" }));
  for (const [row, [key, ...texts]] of fill(byId("figures"), figures, ([key]) => key, card)) {
    row.classList.toggle("bad", Boolean(advice[key]));
    for (const [at, text] of [...texts, advice[key] ?? ""].entries())
      write(/** @type {HTMLElement} */ (row.children[at]), text);
  }
}

/** @param {Overview} overview */
export function showAudience({ audiences, audience }) {
  const counts = [...audiences.map(([, viewers]) => viewers), audience];
  const peak = Math.max(...counts);
  const points = counts.map((viewers, at) => `${at / (audiences.length || 1)},${1 - viewers / (peak || 1)}`);
  byId("curve").setAttribute("points", `0,1 ${points.join(" ")} 1,1`);
  write(byId("peak"), `peak ${peak.toLocaleString("en")}`);
  write(byId("since"), new Date(audiences[0]?.[0] ?? Date.now()).toLocaleTimeString([], { timeStyle: "short" }));
}
