// The admin page. The key behind the # of its address is the streamer's, or that of the moderators.

import { ignoreSecondClicks } from "../channel/clicks.js";
import { byId, field, report, request, write } from "../channel/dom.js";
import { mountCopying } from "./copying.js";
import { showAudience, showDiagnoses, showHealth } from "./health.js";
import { mountChat, showChat } from "./moderation.js";
import { mountProfile, showProfile } from "./profile.js";
import { mountQrCode } from "./qr-code.js";
import { mountRecordings, pageOfShows, showRecordings } from "./recordings.js";
import { mountSetup, showSetup } from "./setup.js";
import { mountSharing, showSharing } from "./sharing.js";
import { showVideo } from "./video.js";

const ASK_EVERY_MS = 1500;
const ONCE = "once-";

/**
 * @typedef {object} Private
 * @property {string} site
 * @property {number} audience
 * @property {[unixMs: number, viewers: number][]} audiences
 * @property {import("./health.js").Health} health
 * @property {Record<string, string | null>} advice
 * @property {{ reason: string, says: string, remedy: string }[]} diagnoses
 * @property {boolean} recording
 * @property {boolean} offer_shows
 * @property {number} older_shows How many are older than those in `shows`.
 * @property {boolean | null} adaptive_rate
 * @property {number | null} free_bytes
 * @property {boolean} reached_from_outside
 * @property {string} outside Who can reach the channel, and what to do next.
 * @property {{ has_failed: boolean }} reach
 * @property {string | null} lan Its site in the LAN, if the LAN may not reach the other.
 * @property {[heading: string, text: string] | null} question Null once the streamer has answered.
 * @property {boolean} may_tunnel
 * @property {string | null} tunnel
 * @property {string | null} if_certified What follows if it gets a certificate for its IP address; null if it cannot.
 * @property {boolean | null} accepts_terms
 * @property {string | null} caution What limits a link without HTTPS.
 * @property {string | null} if_forwarded What follows if the router forwards the ports; null if there is none.
 * @property {boolean | null} forwards_ports Null until the streamer has answered.
 * @property {import("./sharing.js").Link[] | null} links Null unless the channel is private.
 * @property {string | null} own_fragment That of the streamer's own link to a private channel.
 * @property {string | null} page_fragment That under which the streamer opens its page.
 * @property {string | null} moderator_key
 *
 * @typedef {import("../channel/channel.js").About & import("./moderation.js").Chat & Private} Overview The content of `admin.json`.
 * @typedef {Partial<Record<"address" | "encoder_server" | "encoder_key" | "studio" | "not_stored", string> & { unconfirmed: string[], rows: string[] }>} Answer
 * @typedef {(wanted: object | Blob, onDone?: () => void) => Promise<Answer>} Change A blob is the picture.
 */

const headers = { "x-hamlet-key": location.hash.slice(1).replace(/[.,!)]+$/, "") };
let asked = 0;
/** Whether the last request for the node's state has failed. */
let isUnknown = false;

/** Trades the token with which `--open` has started the browser for the key, which a reload needs too. */
async function redeem() {
  headers["x-hamlet-key"] = headers["x-hamlet-key"].slice(ONCE.length);
  headers["x-hamlet-key"] = await (await request("admin.key", { headers })).text();
  history.replaceState(null, "", `#${headers["x-hamlet-key"]}`);
}

/** @type {Change} */
async function change(wanted, onDone) {
  const answer = await (wanted instanceof Blob
    ? request("picture", { method: "PUT", headers, body: wanted })
    : request("admin.json", { method: "POST", headers, body: JSON.stringify(wanted) }));
  onDone?.();
  await refresh(true);
  return answer.status === 204 ? {} : answer.json();
}

/** @param {Overview} overview */
function showAll(overview) {
  const state = overview.live ? "Live" : overview.phase === "interrupted" ? "Interrupted" : "Offline";
  write(byId("state"), overview.diagnoses.length ? `${state}, needs attention` : state);
  byId("state").classList.toggle("live", overview.live);
  showDiagnoses(overview);
  showHealth(overview);
  showSetup(overview);
  showAudience(overview);
  showSharing(overview, change);
  showRecordings(overview, change);
  showProfile(overview, headers);
}

/** What the page shows is out of date from now on, or is no longer. @param {boolean} is */
function setUnknown(is) {
  if (is) write(byId("state"), "Unknown");
  if (is) byId("state").classList.remove("live");
  else if (isUnknown) for (const stale of document.querySelectorAll("#state, output.warn")) stale.replaceChildren();
  byId("all").inert = isUnknown = is;
}

/** @param {boolean} hasActed */
function refresh(hasActed) {
  const number = ++asked;
  return report(byId("trouble"), async () => {
    /** @type {Overview} */
    const overview = await request(`admin.json${pageOfShows()}`, { headers })
      .then((answer) => answer.json())
      .catch((error) => {
        setUnknown(true);
        throw error;
      });
    setUnknown(false);
    if (number !== asked && !hasActed) return;
    const isStreamer = overview.role === "streamer";
    document.body.classList.toggle("moderator", !isStreamer);
    write(byId("heading"), isStreamer ? `Your ${overview.links ? "private " : ""}channel` : "Moderation");
    byId("all").hidden = false;
    showChat(overview, change, hasActed);
    if (isStreamer) showAll(overview);
    else await showVideo();
  });
}

addEventListener("hashchange", () => location.reload());
for (const mount of [mountSetup, mountSharing, mountQrCode, mountProfile, mountChat]) mount(change);
for (const [id, name, says] of [
  ["chat-on", "chat", "chat-says"],
  ["recording", "recording", "stored-says"],
  ["offer-shows", "offer_shows", "stored-says"],
  ["adaptive-rate", "adaptive_rate", "rate-says"],
]) {
  const switched = async () => {
    const on = field(id).checked;
    // Only the node's answer moves the switch.
    field(id).checked = !on;
    if (name === "chat" && !on && !confirm("Switch the chat off? That deletes its messages.")) return;
    await change({ switch: { name, on } });
  };
  byId(id).onchange = () => report(byId(says), switched);
}
mountCopying();
mountRecordings(() => refresh(true));
ignoreSecondClicks();
async function poll() {
  if (!document.hidden) await refresh(false);
  setTimeout(poll, ASK_EVERY_MS);
}
if (headers["x-hamlet-key"].startsWith(ONCE)) report(byId("trouble"), () => redeem().then(() => void setTimeout(poll)));
else setTimeout(poll);
