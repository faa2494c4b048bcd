// The chat with its buttons for moderators, and those who are muted or banned.

import { byId, dateAndTime, field, fill, make, onSubmit, report, write } from "../channel/dom.js";
import { messageRow } from "../chat/messages.js";

/**
 * @typedef {import("./admin.js").Change} Change
 * @typedef {object} Ban
 * @property {number} id
 * @property {string} name
 * @property {number | null} until_unix_ms
 * @property {boolean} holds_for_address
 * @property {number} others
 *
 * @typedef {object} Chat The part of `admin.json` that moderators get.
 * @property {"streamer" | "moderator"} role
 * @property {boolean} chat
 * @property {import("../chat/connection.js").Update} history
 * @property {Ban[]} bans
 * @property {Record<number, number>} neighbours By message, how many others share its author's address. A row may outlast its entry.
 */

/** The list stands still for this long after a finger has left it. */
const STILL_MS = 5000;
/** A press that comes sooner after the rows have moved was aimed at another row. */
const REACTION_MS = 600;

const pointer = { isDown: false, liftedAt: -STILL_MS, hasMissed: false };
let movedAt = -REACTION_MS;
/** What the menu was last set to. Setting it at each answer would disturb a choice. @type {number | null | undefined} */
let slowS = null;
/** @type {Chat["neighbours"]} */
let neighbours = {};

/** @param {number} count */
const others = (count) => (count === 1 ? "1 other viewer" : `${count} other viewers`);

/**
 * Asks whether a ban or a mute is to hold for a shared address.
 * @param {string} label
 * @param {string} name
 * @param {number | undefined} count
 * @returns {Promise<string>} "address" or "browser"; anything else cancels.
 */
function askScope(label, name, count) {
  const dialog = /** @type {HTMLDialogElement} */ (byId("scope"));
  write(byId("scope-title"), `${label} ${name}?`);
  const shared = count ? `is shared with ${others(count)}` : "may be shared with other viewers";
  write(byId("scope-says"), `This IP address ${shared}, as in an office or a school.`);
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.onclose = () => resolve(dialog.returnValue);
  });
}

/**
 * @param {string} label
 * @param {{ id: number, name: string }} message
 * @param {Change} change
 */
async function moderate(label, { id, name }, change) {
  const count = label === "Delete" ? 0 : neighbours[id];
  const scope = count === 0 ? "address" : await askScope(label, name, count);
  if (scope !== "address" && scope !== "browser") return;
  await change({ chat: { [label.toLowerCase() + (scope === "browser" ? "_browser" : "")]: id } });
}

/**
 * @param {string} label
 * @param {string} name
 * @param {() => Promise<unknown>} act
 */
function button(label, name, act) {
  const onclick = (/** @type {MouseEvent} */ event) =>
    report(byId("chat-says"), async () => {
      // A click by the keyboard has no detail.
      if (event.detail && pointer.hasMissed) throw new Error("The list had just moved. Please tap again.");
      await act();
    });
  return make("button", { type: "button", onclick, ariaLabel: `${label}: ${name || "the streamer"}` }, label);
}

/** @param {Change} change */
export function mountChat(change) {
  onSubmit("say-form", async () => {
    const say = field("say").value;
    await change({ chat: { say } }, () => {
      field("say").value = field("say").value.replace(say, "");
    });
  });
  byId("slow").onchange = () => {
    slowS = null;
    report(byId("chat-says"), async () => void (await change({ chat: { slow_s: Number(field("slow").value) } })));
  };
  byId("lists").addEventListener("pointerdown", () => {
    Object.assign(pointer, { isDown: true, hasMissed: performance.now() < movedAt + REACTION_MS });
  });
  const lift = () => pointer.isDown && Object.assign(pointer, { isDown: false, liftedAt: performance.now() });
  for (const name of ["pointerup", "pointercancel"]) addEventListener(name, lift);
}

/**
 * @param {Ban} ban
 * @param {Change} change
 */
function banRow({ id, name, until_unix_ms: until, holds_for_address: isWide, others: count }, change) {
  const state = until ? `muted until ${dateAndTime(until)}` : "banned";
  const scope = isWide ? (count ? `with ${others(count)} at this address` : "with their address") : "this browser only";
  const act = (/** @type {string} */ action) => () => change({ chat: { [action]: id } });
  const buttons = [button(until ? "Unmute" : "Unban", name, act("unban"))];
  if (isWide) buttons.unshift(button("Spare others", name, act("spare")));
  const words = make("p", {}, make("bdi", {}, name), make("small", {}, `${state}, ${scope}`));
  return make("li", {}, words, make("span", {}, ...buttons));
}

/**
 * @param {Chat} state
 * @param {Change} change
 * @param {boolean} hasActed
 */
export function showChat(state, change, hasActed) {
  const { chat, history, bans } = state;
  neighbours = state.neighbours;
  for (const part of document.querySelectorAll(".with-chat")) part.toggleAttribute("hidden", !chat);
  field("chat-on").checked = chat;
  if (slowS !== history.rules?.slow_s) field("slow").value = String(history.rules?.slow_s);
  slowS = history.rules?.slow_s;

  const isHovered = matchMedia("(hover: hover)").matches && byId("lists").matches(":hover");
  const isPaused = isHovered || pointer.isDown || performance.now() < pointer.liftedAt + STILL_MS;
  write(byId("chat-state"), chat ? (isPaused ? "paused while you choose" : "") : "is off");
  if (isPaused && !hasActed) return;
  const before = byId("lists").textContent;
  fill(byId("bans"), bans, JSON.stringify, (ban) => banRow(ban, change));
  const create = (/** @type {import("../chat/connection.js").Message} */ message) => {
    const [row, labels] = [messageRow(message), message.signed ? ["Delete"] : ["Delete", "Mute", "Ban"]];
    const buttons = labels.map((label) => button(label, message.name, () => moderate(label, message, change)));
    row.append(make("span", {}, ...buttons));
    return row;
  };
  fill(byId("messages"), [...history.added].reverse(), ({ id }) => id, create);
  if (byId("lists").textContent !== before) movedAt = performance.now();
}
