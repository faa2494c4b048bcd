// The recordings, with a row of buttons for each, and the switches for recording and offering.

import { byId, dateAndTime, duration, field, fill, make, report, write } from "../channel/dom.js";
import { copyButton } from "./copying.js";
import { size } from "./health.js";
import { addressOf } from "./sharing.js";

/**
 * @typedef {import("./admin.js").Overview} Overview
 * @typedef {import("./admin.js").Change} Change
 * @typedef {import("../channel/channel.js").Recording} Recording
 */

/** For each step to older shows, the number of the last one that was listed before it. @type {number[]} */
const pages = [];
let oldest = 0;

/** The query that asks for the shows which the streamer has turned to. */
export const pageOfShows = () => (pages.length ? `?before=${pages.at(-1)}` : "");

/** @param {() => unknown} refresh */
export function mountRecordings(refresh) {
  byId("older").onclick = () => pages.at(-1) !== oldest && pages.push(oldest) && refresh();
  byId("newer").onclick = () => pages.pop() && refresh();
}

/**
 * What viewers get of a show.
 * @param {Recording} show
 */
function access(show) {
  if (show.public) return "viewers can replay it";
  return show.until_over ? "viewers can rewind it until it is over" : "hidden from viewers";
}

/** @param {Recording} show */
function describe(show) {
  const facts = [
    dateAndTime(show.from_unix_ms),
    duration(show.to_unix_ms - show.from_unix_ms),
    size(show.bytes),
    access(show),
    show.pinned && "pinned",
    show.sound_check && !show.looped && "sound check",
    show.looped && "looped file",
    show.trimmed && "without its beginning",
    show.missing_ms > 0 && `${Math.ceil(show.missing_ms / 1000)} s not recorded`,
  ];
  return facts.filter(Boolean).join(" · ");
}

/**
 * @param {string} action
 * @param {number} number
 * @param {Change} change
 */
async function act(action, number, change) {
  if (action === "download") {
    const { address } = await change({ download: number });
    make("a", { href: address, download: "" }).click();
  } else if (action !== "remove" || confirm(`Delete show ${number} for good?`)) {
    await change({ show: { number, action } });
  }
}

/**
 * @param {Overview} overview
 * @param {Change} change
 */
export function showRecordings(overview, change) {
  const { shows, recording, free_bytes: free } = overview;
  oldest = shows?.at(-1)?.number ?? 0;
  [byId("newer").hidden, byId("older").hidden] = [!pages.length, !overview.older_shows];
  field("recording").checked = recording;
  field("offer-shows").checked = overview.offer_shows;
  write(byId("free"), free === null ? "" : `${size(free)} free on the disk`);
  const finished = overview.offer_shows
    ? "Viewers can replay each new show that lasts a minute or more, until you hide it."
    : "A finished show is hidden until you offer it.";
  const hints = [recording && finished, shows?.length && "Pinning only keeps a show from being deleted."];
  write(byId("stored-hint"), hints.filter(Boolean).join(" "));
  const buttons = () => make("span", {}, ...[0, 1, 2, 3, 4].map(() => make("button", { type: "button" })));
  const create = (/** @type {{ number: number }} */ { number }) => {
    const [title, actions] = [make("a", { target: "_blank" }), buttons()];
    actions.append(copyButton(`link to show ${number}`, () => title.href));
    return make("li", {}, make("p", {}, title, make("small", {})), actions);
  };
  for (const [row, show] of fill(byId("stored"), shows ?? [], ({ number }) => number, create)) {
    const [title, facts] = /** @type {HTMLElement[]} */ ([...row.children[0].children]);
    const address = (show.public || show.until_over) && addressOf(overview, `?show=${show.number}`);
    write(title, `${show.number}. ${show.title || "Untitled"}`);
    write(facts, describe(show));
    if (address) title.setAttribute("href", address);
    else title.removeAttribute("href");
    const labels = ["Offer", "Hide", "Download", show.pinned ? "Unpin" : "Pin", "Remove"];
    const areHidden = [show.public, !show.public && !show.until_over];
    row.querySelector(".copy")?.toggleAttribute("hidden", !address);
    for (const [at, button] of [...row.querySelectorAll("button")].slice(0, labels.length).entries()) {
      write(button, labels[at]);
      button.hidden = areHidden[at] ?? false;
      button.ariaLabel = `${labels[at]} show ${show.number}`;
      button.onclick = () => report(byId("stored-says"), () => act(labels[at].toLowerCase(), show.number, change));
    }
  }
}
