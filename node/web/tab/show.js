// What a page says of the show: its title and audience, its qualities, and when it ended.

import { write } from "../channel/dom.js";
import { locale, t } from "../lang/language.js";
import { scene } from "../viewer/viewing.js";
import { AUDIO } from "./qualities.js";

/**
 * @typedef {import("./timeline.js").State} State
 * @typedef {import("./feed.js").Feed} Feed
 */

/**
 * @param {number} unixMs
 * @param {State["now_unix_ms"]} nowUnixMs Without it, the date is given.
 */
function ending(unixMs, nowUnixMs) {
  const minutes = Math.floor(((nowUnixMs ?? Number.POSITIVE_INFINITY) - unixMs) / 60_000);
  if (minutes < 1) return t("The last show ended just now.");
  if (minutes >= 36 * 60)
    return t("The last show ended on {date}.", {
      date: new Date(unixMs).toLocaleDateString(locale, { dateStyle: "long" }),
    });
  const format = new Intl.RelativeTimeFormat(locale);
  const ago = minutes < 90 ? format.format(-minutes, "minute") : format.format(-Math.round(minutes / 60), "hour");
  return t("The last show ended {ago}.", { ago });
}

/**
 * What a channel's page says during a dropout and between shows; otherwise empty.
 * @param {State} state
 */
export function betweenShows(state) {
  const shown = scene(state);
  if (shown === "interrupted") return t("The show is interrupted. Please wait: it goes on here by itself.");
  if (shown === "no show") return t("Nobody is live yet. The video starts here by itself.");
  if (shown !== "over") return "";
  return `${ending(Number(state.about.ended_unix_ms), state.now_unix_ms)} ${t("The next one starts here by itself.")}`;
}

/** @typedef {import("./feed.js").Rendition} Rendition */
/** @type {Rendition[]} */
const RENDITIONS = ["top", "low"];

/** @param {number | Rendition} choice */
function name(choice) {
  if (choice === "top") return t("Best");
  if (choice === "low") return t("Data saver");
  return choice === AUDIO ? t("Audio only") : `${choice}p`;
}

export class Show {
  #feed;
  #elements;
  /** The last title from the source or the page's own node. @type {string | null | undefined} */
  #title;

  /**
   * @param {Feed | null} feed
   * @param {{ header: HTMLElement, title: HTMLElement, audience: HTMLElement, quality: HTMLSelectElement }} elements
   */
  constructor(feed, elements) {
    this.#feed = feed;
    this.#elements = elements;
    elements.quality.addEventListener("change", () => {
      if (!feed) return;
      const { value } = elements.quality;
      feed.pinned = Number(value) || (RENDITIONS.find((it) => it === value) ?? null);
    });
  }

  /**
   * @param {State} state
   * @param {import("../channel/channel.js").About | null} [channel]
   * @param {string} [replayed] The title of the recording that plays.
   */
  update({ about, replay, state, url, verified }, channel, replayed) {
    const { header, title, audience } = this.#elements;
    const isLive = about.state === "playing";
    // During a show, the source's signed word counts, not the node's.
    const signed = isLive && verified && !replay && state === "playing" ? this.#feed?.about : null;
    // Nor does that of another origin, unless its video is taken unverified anyway.
    const isTrusted = !verified || new URL(url).origin === location.origin;
    const show = signed ?? (isTrusted ? about : { title: channel?.title ?? this.#title, audience: 0 });
    this.#title = show.title;
    header.hidden = !channel && typeof show.title !== "string";
    write(title, replayed || (show.title ?? channel?.title) || t("Live"));
    const tab = `${replayed || show.title || t("Live")} · ${channel?.profile.name || "Hamlet"}`;
    if (document.title !== tab) document.title = tab;
    // The last count of a node that no longer answers is out of date.
    const count = state === "connecting" ? 0 : Number(show.audience);
    const viewers = count < 10 ? String(count) : t("About {count}", { count: count.toLocaleString(locale) });
    const words = isLive ? t("{viewers} watching", { viewers }) : t("{viewers} waiting", { viewers });
    write(audience, count > 0 ? words : "");
    this.#offer(verified ? (about.qualities ?? []) : [], Boolean(verified) && !replay);
  }

  /**
   * @param {import("./qualities.js").Offered[]} offered
   * @param {boolean} playsFeed
   */
  #offer(offered, playsFeed) {
    const [menu, feed] = [this.#elements.quality, this.#feed];
    const hasRenditions = playsFeed && feed?.adapts && feed.rendition !== null;
    const choices = hasRenditions ? RENDITIONS : offered.map(({ quality }) => Number(quality)).reverse();
    menu.hidden = choices.length < 2;
    if (!feed) return;
    feed.qualities.offered = offered;
    const [chosen, playing] = [feed.pinned, hasRenditions ? feed.rendition : feed.qualities.playing];
    if (menu.dataset.choices !== choices.join()) {
      menu.dataset.choices = choices.join();
      const options = choices.map((choice) => new Option(name(choice), String(choice), false, choice === chosen));
      menu.replaceChildren(menu.options[0], ...options);
    }
    const isAutomatic = playsFeed && chosen === null && playing !== null && playing !== "top";
    write(menu.options[0], isAutomatic ? `${t("Auto")} (${name(playing)})` : t("Auto"));
  }
}
