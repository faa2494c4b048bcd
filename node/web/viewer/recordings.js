// Recordings on the page: the one that the address names, where the viewer left each, their speed, and links to a moment.

import { byId, duration, field, write } from "../channel/dom.js";
import { readLink } from "../channel/link.js";
import { t } from "../lang/language.js";
import { share } from "./share.js";
import { notice } from "./status.js";
import { recall, remember } from "./storage.js";

const POSITIONS = "hamlet-positions";
const MOST_POSITIONS = 100;
/** A recording that was left this near to either end begins anew. */
const MARGIN_MS = 5000;

/**
 * @typedef {import("../tab/timeline.js").State} State
 * @typedef {NonNullable<State["about"]["kept"]>} Kept
 */

/**
 * Where to begin, by the source's clock.
 * @param {Kept} kept
 * @param {number | null} second The moment that a link names.
 * @param {unknown} left Where the viewer left it.
 */
export function beginning({ from_unix_ms: from, to_unix_ms: to }, second, left) {
  if (second !== null) return from + 1000 * second;
  return typeof left === "number" && from + MARGIN_MS < left && left < to - MARGIN_MS ? left : from;
}

export class Recordings {
  #video;
  #timeline;
  #channel;
  #stream;
  /** What the address names, until it plays. @type {{ show: number, second: number | null } | null} */
  #wanted;
  /** The second of the recording that is shown. */
  #second = 0;

  /**
   * @param {HTMLVideoElement} video
   * @param {import("../tab/timeline.js").Timeline} timeline
   * @param {import("../channel/channel.js").Channel | null} channel
   * @param {ReturnType<typeof import("../channel/link.js").readLink>} link
   * @param {string} stream Tells its recordings from those of other streams at this site.
   */
  constructor(video, timeline, channel, link, stream) {
    this.#video = video;
    this.#timeline = timeline;
    this.#channel = channel;
    this.#stream = stream;
    this.#wanted = link.show ? link : null;
    addEventListener("popstate", () => {
      const named = readLink(location.href);
      if (named.show) this.#wanted = named;
      else timeline.goLive();
    });
    byId("replay").onclick = () => this.play(channel?.lastShow);
    byId("moment").onclick = () => share(`?show=${timeline.kept?.number}&t=${this.#second}`);
  }

  /**
   * Plays a recording, by default the newest.
   * @param {Kept | null} [kept]
   * @param {number | null} [second] By default, where the viewer left it.
   */
  play(kept = this.#timeline.kept, second = null) {
    if (!kept || !this.#timeline.canReplay) notice(t("This browser cannot play recordings."));
    else this.#timeline.playFrom(beginning(kept, second, Object(recall(POSITIONS))[this.#key(kept)]), kept);
    // The keys go to the player from now on.
    byId("stage").focus();
  }

  /** @param {State} state */
  show(state) {
    if (this.#wanted) return this.#playWanted(state, this.#wanted);
    const kept = state.replay ? this.#timeline.kept : null;
    const [search, speed] = [kept?.number ? `?show=${kept.number}` : "", Number(field("speed").value)];
    // A reload then resumes, and Back leads from a recording to the live stream.
    const wasLive = !/[?&]show=/.test(location.search);
    const change = wasLive && !this.#timeline.isRewound ? "pushState" : "replaceState";
    if (search !== location.search && (search || !wasLive))
      history[change](null, "", location.pathname + search + location.hash);
    if (!kept) field("speed").value = "1";
    byId("speed").hidden = !kept;
    byId("moment").hidden = !search;
    if (!kept || !state.source_unix_ms) return;
    if (this.#video.playbackRate !== speed) this.#video.playbackRate = speed;
    const second = Math.max(Math.floor((state.source_unix_ms - kept.from_unix_ms) / 1000), 0);
    write(byId("moment"), t("Share from {time}", { time: duration(1000 * second) }));
    if (second !== this.#second) this.#note(kept, state.source_unix_ms);
    this.#second = second;
  }

  /**
   * @param {State} state
   * @param {{ show: number, second: number | null }} wanted
   */
  #playWanted({ about }, { show, second }) {
    if (!about.state || (this.#channel && !this.#channel.about)) return;
    this.#wanted = null;
    const kept = (this.#channel?.about?.shows ?? [about.kept]).find((it) => it?.number === show);
    if (kept) setTimeout(() => this.play(kept, second));
    else notice(t("This recording is hidden or was removed."));
  }

  /** @param {Kept} kept */
  #key({ number }) {
    return `${this.#stream}/${number}`;
  }

  /**
   * @param {Kept} kept
   * @param {number} unixMs
   */
  #note(kept, unixMs) {
    const others = Object.entries(Object(recall(POSITIONS))).filter(([key]) => key !== this.#key(kept));
    remember(POSITIONS, Object.fromEntries([...others, [this.#key(kept), Math.round(unixMs)]].slice(-MOST_POSITIONS)));
  }
}
