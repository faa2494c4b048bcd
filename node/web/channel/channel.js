// What a channel's page has beyond that of a link: its ticket, its profile and its recordings. All come from the page's own node.

import { t, translate } from "../lang/language.js";
import { Backoff, retryAfterMs } from "../player-backoff.js";
import { Clock } from "../player-clock.js";
import { fetchWithTicket, setPlaylistTicket } from "../player-ticket.js";
import { byId, dateAndTime, duration, fill, make, request, write } from "./dom.js";
import { readLink } from "./link.js";

/** How often it asks, and how much later for each viewer. */
const ASK_EVERY_MS = 30_000;
const PER_VIEWER_MS = 100;
/** How often a private channel's page gets a new ticket for playlists. */
const RENEW_EVERY_MS = 3_600_000;
/** The time of the next show is shown until this long after it. */
const LATE_MS = 3_600_000;

/**
 * @typedef {import("../tab/timeline.js").State} State
 * @typedef {"live" | "interrupted" | "over" | null} Phase
 * @typedef {object} Recording
 * @property {number} number
 * @property {string} title
 * @property {number} from_unix_ms
 * @property {number} to_unix_ms
 * @property {number} bytes
 * @property {boolean} public Whether viewers get it after its end.
 * @property {boolean} until_over Whether viewers get it, but only until it is over.
 * @property {boolean} pinned
 * @property {boolean} sound_check
 * @property {boolean} looped
 * @property {boolean} trimmed
 * @property {number} missing_ms
 *
 * @typedef {object} About The content of `about.json`.
 * @property {string} title
 * @property {boolean} live
 * @property {Phase} phase
 * @property {number | null} ended_unix_ms
 * @property {{ name: string, description: string, links: string[], next_show_unix_ms: number | null }} profile
 * @property {string | null} picture
 * @property {boolean} chat
 * @property {boolean} private
 * @property {Recording[] | null} shows Null if the node neither records nor offers any.
 */

/**
 * The address of a file of the channel, with the ticket of the page's link if it has one. A private channel needs that.
 * @param {string} file
 */
function withTicket(file) {
  const [address, ticket] = [new URL(file, location.href), readLink(location.href).ticket];
  if (ticket) address.searchParams.set("ticket", ticket);
  return address.href;
}

/**
 * The fragment of a link to the channel, and its other nodes. It asks until the node answers, and never returns if that refuses the link.
 * @param {HTMLElement} says
 * @returns {Promise<{ fragment: string, other_nodes: string[], first_node: string | null, may_share: boolean }>}
 */
export async function enter(says) {
  const backoff = new Backoff();
  for (;;) {
    const answer = await fetchWithTicket(withTicket("channel.json"), { cache: "no-store" }).catch(() => null);
    const entry = await answer?.json().catch(() => null);
    if (entry?.playlist_ticket) setPlaylistTicket(entry.playlist_ticket);
    if (entry?.fragment) return entry;
    write(says, translate(entry?.error) || t("Connecting to the node."));
    if (answer?.status === 403 && entry?.error) await new Promise(() => {});
    const leastMs = answer && retryAfterMs(answer);
    if (leastMs !== null) backoff.fail(leastMs);
    await (backoff.isDue ? new Promise((resolve) => setTimeout(resolve, 2000)) : backoff.wait());
  }
}

/**
 * Whether an address is one of the page's own node.
 * @param {string | URL} url
 */
export const isOwn = (url) => new URL(".", url).href === new URL(".", location.href).href;

/** @param {{ number?: number, title?: string }} recording */
export const titleOf = ({ number, title }) => title || (number ? t("Show {number}", { number }) : "");

export class Channel {
  /** @type {About | null} */
  about = null;
  /** The address of its picture in this page; empty if it has none. */
  picture = "";
  #play;
  #renewedAt = Date.now();
  #clock = new Clock();
  #everyMs = ASK_EVERY_MS;
  /** @type {string | undefined} */
  #phase;

  /** @param {(show: Recording) => void} play */
  constructor(play) {
    this.#play = play;
    this.#ask();
    const again = () => {
      if (!document.hidden) this.#ask();
      setTimeout(again, this.#everyMs);
    };
    setTimeout(again, this.#everyMs);
  }

  /** The newest recording that is more than a sound check. */
  get lastShow() {
    return this.about?.shows?.find((show) => !show.sound_check);
  }

  /** When the next show is, in the viewer's time zone; empty if none is planned. */
  get nextShow() {
    const at = this.about?.profile.next_show_unix_ms ?? 0;
    if (!at || this.#clock.now() > at + LATE_MS || (this.about?.ended_unix_ms ?? 0) > at) return "";
    return t("Next show: {time}.", { time: dateAndTime(at) });
  }

  /**
   * Adds to a player's state what another node does not know.
   * @param {State} state
   * @returns {State}
   */
  complete(state) {
    const [{ about }, own] = [state, this.about];
    const isLive = about.state === "playing" && !about.ended_unix_ms;
    const phase = about.state && `${isLive} ${about.kept?.number}`;
    // A show has begun or ended. A crowd does not ask all at once.
    if (phase && this.#phase && phase !== this.#phase)
      setTimeout(() => this.#ask(), 10 * Math.random() * (about.audience ?? 0));
    this.#everyMs = ASK_EVERY_MS + PER_VIEWER_MS * (about.audience ?? 0);
    this.#phase = phase ?? this.#phase;
    if (!own || isOwn(state.url)) return state;
    const [newest, now] = [own.shows?.[0], about.newest_unix_ms ?? 0];
    const running = newest && now - newest.to_unix_ms < 2 * this.#everyMs ? { ...newest, to_unix_ms: now } : null;
    const kept = own.shows ? (isLive ? running : newest) : about.kept;
    return { ...state, about: { ...about, kept, title: own.title, ended_unix_ms: isLive ? null : own.ended_unix_ms } };
  }

  async #ask() {
    const askedAt = performance.now();
    // The node lists an older show only on request.
    const { show } = readLink(location.href);
    const answer = await request(withTicket(show ? `about.json?show=${show}` : "about.json")).catch(() => null);
    if (answer) this.#clock.observe(askedAt, answer.headers);
    const before = this.about?.picture;
    this.about = (await answer?.json().catch(() => null)) ?? this.about;
    if (!this.about) return;
    this.#show(this.about);
    if (this.about.picture !== before || !this.picture) await this.#showPicture(this.about);
    if (!this.about.private || Date.now() < this.#renewedAt + RENEW_EVERY_MS) return;
    this.#renewedAt = Date.now();
    await enter(make("p", {}));
  }

  /**
   * A style sheet cannot show a ticket in a header, so the picture of a private channel is fetched here.
   * @param {About} about
   */
  async #showPicture({ picture, private: isPrivate }) {
    const answer = picture && isPrivate ? await request(withTicket(picture)).catch(() => null) : null;
    const blob = await answer?.blob().catch(() => null);
    URL.revokeObjectURL(this.picture);
    this.picture = blob ? URL.createObjectURL(blob) : picture && !isPrivate ? new URL(picture, location.href).href : "";
    document.body.style.setProperty("--picture", this.picture ? `url("${this.picture}")` : "none");
  }

  /** @param {About} about */
  #show({ title, profile: { name, description, links }, picture, shows }) {
    write(byId("name"), name);
    write(byId("description"), description);
    write(byId("next"), this.nextShow);
    const link = (/** @type {string} */ href) =>
      make(
        "li",
        {},
        make("a", { href, target: "_blank", rel: "me noopener", dir: "ltr" }, href.replace(/^https?:\/\/|\/$/g, "")),
      );
    fill(byId("links"), [...new Set(links)], String, link);
    byId("profile").hidden = !(description || links.length || this.nextShow);
    byId("avatar").hidden = !picture;
    write(byId("channel"), name);
    // They are shown before the video has loaded.
    byId("show").hidden = false;
    if (!byId("title").textContent) write(byId("title"), title || t("Live"));

    byId("recordings").hidden = !shows?.length;
    const row = () => make("li", {}, make("button", { type: "button" }));
    for (const [item, show] of fill(byId("shows"), shows ?? [], ({ number }) => number, row)) {
      const times = `${dateAndTime(show.from_unix_ms)} · ${duration(show.to_unix_ms - show.from_unix_ms)}`;
      item.children[0].replaceChildren(make("bdi", {}, titleOf(show)), make("small", {}, times));
      item.onclick = () => this.#play(show);
    }
  }
}
