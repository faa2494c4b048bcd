// The page from which a browser publishes. The ticket for that stands behind the # of its address.

import { ignoreSecondClicks } from "../channel/clicks.js";
import { write } from "../channel/dom.js";
import { Recorder } from "./recorder.js";
import { Sound } from "./sound.js";

const byId = (/** @type {string} */ id) => /** @type {HTMLButtonElement} */ (document.getElementById(id));
const [says, badge, camera, screen, live] = ["says", "time", "camera", "screen", "live"].map(byId);
const video = /** @type {HTMLVideoElement} */ (document.getElementById("video"));
const level = /** @type {HTMLMeterElement} */ (document.getElementById("level"));
const TITLE = document.title;
const key = location.hash.slice(1).replace(/[.,!)]+$/, "");
const SIZE = { width: { ideal: 1280 }, height: { ideal: 720 }, frameRate: { ideal: 30 } };
/** @type {Record<string, string>} */
const REFUSALS = {
  NotAllowedError: "The browser was not allowed to capture this. Allow it in the address bar, and try again.",
  NotFoundError: "There is no camera.",
  NotReadableError: "The camera cannot be opened. Close other programs that use it, and try again.",
};

/** @type {MediaStream | null} */
let stream = null;
/** @type {Sound | null} */
let sound = null;
/** @type {Recorder | null} */
let recorder = null;

/** @param {import("./recorder.js").State} state */
function show({ state, message, bitsPerS, isReduced }) {
  if (state === "failed") return stop(message);
  const rate = `up to ${(bitsPerS / 1e6).toFixed(1)} Mbit/s${isReduced ? ", since the upload is short" : ""}`;
  badge.textContent = state === "live" ? `Live, ${rate}` : "";
  says.textContent = state === "live" ? "" : "Connecting to the node.";
}

/** @param {import("./sound.js").State} state */
function showSound({ db, warning }) {
  level.value = Math.max(db, level.min);
  write(byId("silence"), warning);
  // Whoever shares a screen sees only the tab of this page.
  const title = warning ? `⚠ No voice · ${TITLE}` : TITLE;
  if (document.title !== title) document.title = title;
}

function start() {
  recorder?.close();
  recorder = stream && new Recorder(stream, key, show);
  live.textContent = "Stop";
}

function stop(message = "You are not live.") {
  recorder?.close();
  recorder = null;
  [live.textContent, badge.textContent, says.textContent] = ["Go live", "", message];
}

function release() {
  for (const track of stream?.getTracks() ?? []) track.stop();
  sound?.close();
  stream = video.srcObject = sound = null;
  live.disabled = byId("sound").hidden = true;
  showSound({ db: level.min, warning: "" });
}

function endCapture() {
  release();
  stop("The capture has ended. Choose what to show.");
}

/**
 * @param {MediaStream} captured A camera, or a screen with or without its sound.
 * @param {MediaStream | null} microphone
 */
function preview(captured, microphone) {
  release();
  const [track] = captured.getVideoTracks();
  track.addEventListener("ended", endCapture);
  sound = new Sound(microphone?.getAudioTracks()[0], captured.getAudioTracks()[0], showSound);
  stream = video.srcObject = new MediaStream([track, ...sound.tracks]);
  live.disabled = byId("sound").hidden = false;
  says.textContent = "This is a preview. You are not live.";
  if (recorder) start();
}

/** @param {() => Promise<MediaStream>} capture */
async function choose(capture) {
  try {
    const captured = await capture();
    preview(captured, await navigator.mediaDevices.getUserMedia({ audio: true }).catch(() => null));
  } catch (error) {
    const { name, message } = /** @type {Error} */ (error);
    says.textContent = REFUSALS[name] ?? message;
  }
}

/** Why this page cannot publish, if it cannot. */
function obstacle() {
  if (!isSecureContext) {
    return "Browsers give the camera only to HTTPS pages. Open this page as localhost on the machine that runs `hamlet live`, or serve it by HTTPS: with --tls-cert and --tls-key, or through a reverse proxy.";
  }
  if (!key) return "This address is incomplete: open the whole one that `hamlet live` prints.";
  return navigator.mediaDevices && globalThis.MediaRecorder ? null : "This browser cannot record video.";
}

/** A private channel's page opens only with a link. */
async function linkToChannel() {
  const answer = await fetch("studio.ws", { headers: { "x-hamlet-key": key } });
  const fragment = answer.headers.get("x-hamlet-fragment");
  if (fragment) byId("page").setAttribute("href", `./#${fragment}`);
}

camera.addEventListener("click", () => choose(() => navigator.mediaDevices.getUserMedia({ video: SIZE })));
screen.addEventListener("click", () =>
  choose(() => navigator.mediaDevices.getDisplayMedia({ video: SIZE, audio: true })),
);
live.addEventListener("click", () => (recorder ? stop() : start()));
ignoreSecondClicks();
addEventListener("beforeunload", (event) => recorder && event.preventDefault());
addEventListener("pagehide", () => stream && endCapture());
addEventListener("hashchange", () => location.reload());
screen.hidden = !navigator.mediaDevices?.getDisplayMedia;
if (key && isSecureContext) linkToChannel().catch(() => {});
const why = obstacle();
camera.disabled = screen.disabled = Boolean(why);
if (why) says.textContent = why;
