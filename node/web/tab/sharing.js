// What the page of a link says of verifying and relaying, and the viewer's choice.

import { write } from "../channel/dom.js";
import { locale, t } from "../lang/language.js";
import { recall, remember } from "../viewer/storage.js";
import { Feed } from "./feed.js";

const CHOICE = "hamlet-sharing";
const ASKED = "hamlet-sharing-asked";
const FINGERPRINT_BYTES = 16;
/** Rates and shares are those of about this time. */
const RECENT_MS = 5000;

const UNVERIFIED = {
  link: () => t("Not verified: this link does not name the stream's source. You trust the server for what it shows."),
  browser: () => t("Not verified: this browser cannot run the check. You trust the server for what it shows."),
  node: () => t("Not verified: no WebSocket reaches this server. You trust it for what it shows."),
  remote: () => t("Not verified: a television set cannot run the check. You trust the server for what it shows."),
};

const EXPOSED = {
  server: () => "",
  receive: () => ` · ${t("Viewers see your IP address")}`,
  relay: () => ` · ${t("You may upload to viewers, who see your IP address")}`,
};

/**
 * @typedef {keyof typeof EXPOSED} Choice
 * @typedef {Partial<EventTarget> & { saveData?: boolean, type?: string }} Connection
 */

/**
 * Reads what follows the ticket in a link. Null if that is damaged.
 * @param {string} suffix
 */
function parse(suffix) {
  try {
    const text = atob(suffix.replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(text, (letter) => letter.charCodeAt(0));
    return bytes.length === 1 + FINGERPRINT_BYTES ? { relays: bytes[0] === 1, fingerprint: bytes.slice(1) } : null;
  } catch {
    return null;
  }
}

/** @returns {Connection} */
const connection = () =>
  /** @type {{ connection?: Connection }} */ (/** @type {unknown} */ (navigator)).connection ?? {};

function isPhone() {
  // An iPad calls itself a Mac.
  const isTablet = /Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1;
  return isTablet || /Mobi|Android|iPad/.test(navigator.userAgent);
}

/** Whether uploading costs the viewer nothing; null if a phone's browser does not say. */
function isUnmetered() {
  const { saveData, type } = connection();
  if (saveData || type === "cellular") return false;
  return !isPhone() || type === "wifi" || type === "ethernet" || null;
}

/** @returns {Choice | null} */
function storedChoice() {
  try {
    const chosen = localStorage.getItem(CHOICE);
    if (chosen === "server" || chosen === "receive" || chosen === "relay") return chosen;
  } catch {
    // Storage may be forbidden.
  }
  return null;
}

export class Sharing {
  /** The verified stream; null if the link names no source. @type {Feed | null} */
  feed = null;
  /** Whether the link was cut or changed. */
  isDamaged = false;
  #mark;
  #says;
  #choice;
  #offer;
  #chosen = storedChoice();
  /** Whether a phone's viewer may still be asked to relay. */
  #mayAsk = !recall(ASKED);
  /** @type {{ at: number, counts: NonNullable<Feed["counts"]> }[]} */
  #samples = [];

  /**
   * @param {string | undefined} suffix What follows the ticket in the link.
   * @param {HTMLElement} mark What is seen without opening anything.
   * @param {HTMLElement} says
   * @param {HTMLSelectElement} choice
   * @param {HTMLElement} offer A button with which a phone's viewer agrees to relay.
   */
  constructor(suffix, mark, says, choice, offer) {
    this.#offer = offer;
    this.#mark = mark;
    this.#says = says;
    this.#choice = choice;
    const link = suffix ? parse(suffix) : null;
    this.isDamaged = Boolean(suffix) && !link;
    if (!link) return;
    const mayPair = link.relays && typeof RTCPeerConnection === "function";
    const feed = new Feed(link.fingerprint, "server");
    this.feed = feed;
    choice.disabled = !mayPair;
    const apply = () => {
      const chosen = mayPair ? (this.#chosen ?? (isUnmetered() ? "relay" : "receive")) : "server";
      choice.value = chosen;
      feed.mode = chosen === "relay" && isPhone() ? "phone" : chosen;
    };
    apply();
    connection().addEventListener?.("change", apply);
    // It holds for this page only: the next time, the phone may be on a cellular line.
    offer.addEventListener("click", () => {
      this.#chosen = "relay";
      apply();
    });
    choice.addEventListener("change", () => {
      this.#chosen = /** @type {Choice} */ (choice.value);
      apply();
      try {
        localStorage.setItem(CHOICE, this.#chosen);
      } catch {
        // It is forgotten with the page.
      }
    });
  }

  /**
   * @param {import("./timeline.js").State} state
   * @param {boolean} hasMedia Whether the video element has been fed anything.
   */
  show({ replay: isReplay, unverified }, hasMedia) {
    const { feed } = this;
    const how = isReplay
      ? t("Stored video. It is verified against the source's signature, which covers the time shown.")
      : `${t("Verified against the source's signature.")} `;
    // Whoever is on the path of a page without HTTPS can replace the check.
    const plain = `${t("Not verified: this page came without HTTPS, so others may have changed it on the way.")} `;
    const verified = isSecureContext ? (hasMedia ? how : "") : plain;
    write(this.#says, unverified ? UNVERIFIED[unverified]() : verified + (isReplay ? "" : this.#figures()));
    const checked = isSecureContext ? (hasMedia ? `✓ ${t("Verified")}` : t("How it works")) : t("Not encrypted");
    const exposed = isReplay || !feed ? "" : EXPOSED[feed.mode === "phone" ? "relay" : feed.mode]();
    write(this.#mark, unverified ? t("Not verified") : checked + exposed);
    this.#mark.classList.toggle("warn", Boolean(unverified));
    this.#choice.hidden = Boolean(unverified) || this.#choice.disabled;
    this.#ask(!this.#choice.hidden && !isReplay && Boolean(feed?.isShort) && !this.#chosen && isUnmetered() === null);
  }

  /**
   * Offers to relay, for one spell in which that would help.
   * @param {boolean} wouldHelp
   */
  #ask(wouldHelp) {
    if (!wouldHelp) this.#offer.hidden = true;
    else if (this.#mayAsk) {
      [this.#offer.hidden, this.#mayAsk] = [false, false];
      remember(ASKED, true);
    }
  }

  #figures() {
    const counts = this.feed?.counts;
    if (!counts) return "";
    const at = performance.now();
    this.#samples = [...this.#samples.filter((sample) => at - sample.at < RECENT_MS), { at, counts }];
    const [first] = this.#samples;
    if (this.feed?.mode === "server") return t("It comes through the server only.");
    const fromPeers = counts.from_peers_bytes - first.counts.from_peers_bytes;
    const all = fromPeers + counts.from_node_bytes - first.counts.from_node_bytes;
    const share = Math.round((100 * fromPeers) / Math.max(all, 1));
    const kbits = (8 * (counts.given_bytes - first.counts.given_bytes)) / Math.max(at - first.at, 1);
    const rate =
      kbits < 1000
        ? `${Math.round(kbits / 10) * 10} kbit/s`
        : `${(Math.round(kbits / 100) / 10).toLocaleString(locale)} Mbit/s`;
    const flows =
      counts.receivers > 0
        ? t("{share} % comes from other viewers; you upload {rate}.", { share, rate })
        : t("{share} % comes from other viewers; you upload nothing.", { share });
    return `${flows} ${t("Other viewers can see your IP address.")}`;
  }
}
