// What the page says over the video.

import { byId, write } from "../channel/dom.js";
import { locale, t, translate } from "../lang/language.js";
import { timeOfDay } from "../tab/timeline.js";

const NOTICE_MS = 4000;
/** States for which the node may know the reason. */
const STARVED = ["waiting", "stalled", "silent"];

/** @typedef {import("../tab/timeline.js").State} State */

let noticeUntil = 0;

/**
 * Says this for a moment, in place of the player's state.
 * @param {string} text
 */
export function notice(text) {
  write(byId("says"), text);
  noticeUntil = performance.now() + NOTICE_MS;
}

/**
 * Why no video plays. What has no translation is meant for those who run a node, and is left out unless it is all there is.
 * @param {Pick<State, "state" | "message" | "note">} state
 */
export function explain({ state, message, note }) {
  const reason = STARVED.includes(state) && translate(note);
  if (reason) return reason;
  if (state === "silent") return t("The stream is over, or has paused; it goes on here if it returns.");
  if (state === "unsupported")
    return t(
      "This browser cannot play the format of this stream; try another browser, or tell whoever gave you the link.",
    );
  const known = translate(message) || translate(note);
  return (
    known || (state === "failed" ? `${t("The video cannot be played.")} ${message}` : t("Waiting for the stream."))
  );
}

/**
 * @param {HTMLVideoElement} video
 * @param {State} state
 * @param {boolean} isRewound
 * @param {string} between What to say between shows.
 */
export function showStatus(video, state, isRewound, between) {
  const plays = state.state === "playing" || state.state === "paused";
  if (performance.now() > noticeUntil) {
    const isAudio = video.readyState > 1 && !video.videoWidth;
    const isAway = video.remote?.state === "connected" || Object(video).webkitCurrentPlaybackTargetIsWireless;
    const playing = isAway ? t("Playing on the television set.") : isAudio ? t("Audio only") : "";
    write(byId("says"), plays ? playing : between || explain(state));
  }
  const delayMs = plays && !video.paused ? state.live_delay_ms : null;
  const digits = { minimumFractionDigits: 1, maximumFractionDigits: 1 };
  const seconds = typeof delayMs === "number" && (delayMs / 1000).toLocaleString(locale, digits);
  write(byId("delay"), seconds ? t("{seconds} s behind live", { seconds }) : "");
  const replay = state.replay && [t("Replay of {time}", { time: timeOfDay(state.source_unix_ms ?? 0) })];
  if (replay && isRewound) replay.push(t("the show is live now"));
  write(byId("time"), replay ? replay.join(" · ") : plays ? translate(state.shortage) : "");
}
