// The streamer's page. Its key stands behind the # of its address.

import { byId, field, onSubmit, report, request, write } from "../channel/dom.js";
import { showAudience, showDiagnoses, showHealth } from "./health.js";
import { showChat, showRecordings } from "./lists.js";
import { mountProfile, showProfile } from "./profile.js";

const ASK_EVERY_MS = 1500;

/**
 * @typedef {object} Private
 * @property {string} site
 * @property {number} audience
 * @property {[unixMs: number, viewers: number][]} audiences
 * @property {import("./health.js").Health} health
 * @property {Record<string, string | null>} advice
 * @property {{ reason: string, says: string, remedy: string }[]} diagnoses
 * @property {boolean} recording
 * @property {import("../chat/connection.js").Update} history
 * @property {{ id: number, name: string, until_unix_ms: number | null }[]} bans
 *
 * @typedef {import("../channel/channel.js").About & Private} Overview The content of `admin.json`.
 * @typedef {(wanted: object | Blob) => Promise<string>} Change A blob is the picture. It resolves to no text.
 */

const headers = { "x-hamlet-key": location.hash.slice(1).replace(/[.,!)]+$/, "") };
let asked = 0;

/** @type {Change} */
async function change(wanted) {
  if (wanted instanceof Blob) await request("picture", { method: "PUT", headers, body: wanted });
  else await request("admin.json", { method: "POST", headers, body: JSON.stringify(wanted) });
  await refresh(true);
  return "";
}

/** @param {boolean} hasActed */
function refresh(hasActed) {
  const number = ++asked;
  return report(byId("trouble"), async () => {
    /** @type {Overview} */
    const overview = await (await request("admin.json", { headers })).json();
    if (number !== asked && !hasActed) return "";
    byId("all").hidden = false;
    const state = overview.live ? "Live" : overview.phase === "interrupted" ? "Interrupted" : "Offline";
    write(byId("state"), overview.diagnoses.length ? `${state}, needs attention` : state);
    byId("state").classList.toggle("live", overview.live);
    showDiagnoses(overview);
    showHealth(overview);
    showAudience(overview);
    showRecordings(overview, change);
    showChat(overview, change, hasActed);
    showProfile(overview);
    return "";
  });
}

addEventListener("hashchange", () => location.reload());
mountProfile(change);
onSubmit("say-form", async () => {
  await change({ chat: { say: field("say").value } });
  field("say").value = "";
  return "";
});
byId("slow").onchange = () =>
  report(byId("chat-says"), () => change({ chat: { slow_s: Number(field("slow").value) } }));
setTimeout(async function poll() {
  if (!document.hidden) await refresh(false);
  setTimeout(poll, ASK_EVERY_MS);
});
