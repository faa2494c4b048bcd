// The recordings and the chat, with a row of buttons for each entry.

import { byId, dateAndTime, duration, field, fill, make, report, write } from "../channel/dom.js";
import { messageRow } from "../chat/messages.js";
import { size } from "./health.js";

/**
 * @typedef {import("./admin.js").Overview} Overview
 * @typedef {import("./admin.js").Change} Change
 */

/**
 * @param {Overview} overview
 * @param {Change} change
 */
export function showRecordings({ shows, recording }, change) {
  const hint = shows?.length
    ? `To save one: hamlet shows export ${shows[0].number} -o show.mp4 (with your --folder, if any)`
    : "None yet.";
  const off = "Recording is off. To record your shows, start with --keep-shows 5.";
  const offered = `${off} Until then, viewers get only public shows that you have pinned or unhidden. ${hint}`;
  write(byId("stored-hint"), recording ? hint : shows?.length ? offered : off);
  const create = () =>
    make(
      "li",
      {},
      make("p", {}),
      make("span", {}, make("button", {}), " ", make("button", {}), " ", make("button", {})),
    );
  for (const [row, show] of fill(byId("stored"), shows ?? [], ({ number }) => number, create)) {
    const { number, from_unix_ms: from, to_unix_ms: to } = show;
    const facts = [
      dateAndTime(from),
      duration(to - from),
      size(show.bytes),
      show.public ? "public" : "hidden",
      show.pinned && "pinned",
      show.sound_check && !show.looped && "sound check",
      show.looped && "looped file",
      show.trimmed && "without its beginning",
      show.missing_ms > 0 && `${Math.ceil(show.missing_ms / 1000)} s not recorded`,
    ];
    row.children[0].replaceChildren(
      `${number}. `,
      make("bdi", {}, show.title || "Untitled"),
      make("small", {}, facts.filter(Boolean).join(" · ")),
    );
    const actions = [show.pinned ? "Unpin" : "Pin", show.public ? "Hide" : "Unhide", "Remove"];
    for (const [at, button] of row.querySelectorAll("button").entries()) {
      const action = actions[at].toLowerCase();
      write(button, actions[at]);
      button.ariaLabel = `${actions[at]} show ${number}`;
      button.onclick = () => {
        if (action === "remove" && !confirm(`Delete show ${number} for good?`)) return;
        report(byId("stored-says"), () => change({ show: { number, action } }));
      };
    }
  }
}

/**
 * @param {Overview} overview
 * @param {Change} change
 * @param {boolean} hasActed
 */
export function showChat({ chat, history, bans }, change, hasActed) {
  /** @type {(label: string, action: string, of: { id: number, name: string }) => HTMLElement} */
  const button = (label, action, { id, name }) => {
    const onclick = () => report(byId("chat-says"), () => change({ chat: { [action]: id } }));
    return make("button", { onclick, ariaLabel: `${label}: ${name || "your message"}` }, label);
  };
  for (const part of document.querySelectorAll(".with-chat")) part.toggleAttribute("hidden", !chat);
  if (document.activeElement !== byId("slow")) field("slow").value = String(history.rules?.slow_s);
  fill(
    byId("bans"),
    bans,
    ({ id, until_unix_ms }) => [id, until_unix_ms],
    (ban) => {
      const state = make("small", {}, ban.until_unix_ms ? `muted until ${dateAndTime(ban.until_unix_ms)}` : "banned");
      return make(
        "li",
        {},
        make("p", {}, make("bdi", {}, ban.name), state),
        button(ban.until_unix_ms ? "Unmute" : "Unban", "unban", ban),
      );
    },
  );

  // Otherwise a click could ban the wrong viewer.
  const isPaused = matchMedia("(hover: hover)").matches && byId("messages").matches(":hover");
  write(byId("chat-state"), chat ? (isPaused ? "paused under the pointer" : "") : "is off; start with --chat");
  if (isPaused && !hasActed) return;
  fill(
    byId("messages"),
    [...history.added].reverse(),
    ({ id }) => id,
    (message) => {
      const [row, labels] = [messageRow(message), message.signed ? ["Delete"] : ["Delete", "Mute", "Ban"]];
      row.append(make("span", {}, ...labels.flatMap((label) => [" ", button(label, label.toLowerCase(), message)])));
      return row;
    },
  );
}
