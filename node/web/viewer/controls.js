// The player's buttons, and what a tap, a click and a key do.

import { byId, field, write } from "../channel/dom.js";
import { t } from "../lang/language.js";
import { recall, remember } from "./storage.js";

const VOLUME = "hamlet-volume";
/** How long the controls stay without a sign of the viewer. */
const IDLE_MS = 3000;

/** @typedef {HTMLVideoElement & { webkitEnterFullscreen?: () => void }} Video */

export class Controls {
  #video;
  #timeline;
  #stage = byId("stage");
  /** @type {Parameters<typeof clearTimeout>[0]} */
  #idle;
  /** Until the sound was on once, a prompt asks for it. */
  #hadSound = false;
  /** Whether a pointer has moved the focus last, and not the Tab key. */
  #isPointed = false;

  /**
   * @param {Video} video
   * @param {import("../tab/timeline.js").Timeline} timeline
   */
  constructor(video, timeline) {
    this.#video = video;
    this.#timeline = timeline;
    for (const id of ["play", "start"]) byId(id).onclick = () => this.#togglePlay();
    for (const id of ["mute", "unmute"]) byId(id).onclick = () => this.#toggleSound();
    byId("full").onclick = () => this.#toggleFull();
    byId("small").onclick = () => this.#toggleSmall();
    byId("volume").oninput = () => this.#setVolume(Number(field("volume").value));
    byId("full").hidden = !(document.fullscreenEnabled || video.webkitEnterFullscreen);
    byId("small").hidden = !document.pictureInPictureEnabled;
    // iOS leaves the volume to the device's buttons.
    byId("volume").hidden = /iPhone|iPad|Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1;
    const volume = Number(recall(VOLUME));
    video.volume = volume > 0 && volume <= 1 ? volume : 1;

    video.addEventListener("volumechange", () => this.#showSound());
    for (const change of ["play", "pause"]) video.addEventListener(change, () => this.#wake());
    video.addEventListener("resize", () => {
      if (video.videoHeight) document.body.style.setProperty("--ratio", String(video.videoWidth / video.videoHeight));
    });
    addEventListener("keydown", (event) => this.#onKey(event));
    this.#followPointer();
    this.#wake();
  }

  /** @param {import("../tab/timeline.js").State} state */
  show({ state }) {
    const [paused, play] = [this.#isPaused, byId("play")];
    write(play, paused ? t("Play") : t("Pause"));
    play.dataset.icon = paused ? "play" : "pause";
    play.title = `${play.textContent} (k)`;
    byId("start").hidden = !(paused && state === "paused");
    this.#showSound();
  }

  #showSound() {
    const { muted, volume } = this.#video;
    write(byId("mute"), muted ? t("Unmute") : t("Mute"));
    byId("mute").dataset.icon = muted ? "muted" : "sound";
    field("volume").value = String(muted ? 0 : volume);
    this.#hadSound ||= !muted;
    byId("unmute").hidden = this.#hadSound;
  }

  #wake() {
    this.#stage.classList.remove("idle");
    clearTimeout(this.#idle);
    this.#idle = setTimeout(() => this.#rest(), IDLE_MS);
  }

  #rest() {
    if (!this.#video.paused) this.#stage.classList.add("idle");
  }

  #followPointer() {
    const stage = this.#stage;
    let isMouse = true;
    addEventListener("pointerdown", ({ pointerType }) => {
      [isMouse, this.#isPointed] = [pointerType === "mouse", true];
    });
    // A finger wakes hidden controls only with its click, which would otherwise land on one of them.
    for (const sign of /** @type {const} */ (["pointermove", "pointerdown"])) {
      stage.addEventListener(sign, (event) => (event.pointerType === "mouse" || isControl(event)) && this.#wake());
    }
    byId("controls").addEventListener("focusin", () => this.#wake());
    stage.addEventListener("click", (event) => {
      if (isControl(event) || stage.classList.contains("empty")) return;
      if (isMouse) this.#togglePlay();
      else if (stage.classList.contains("idle")) this.#wake();
      else this.#rest();
    });
    stage.addEventListener("dblclick", (event) => isMouse && !isControl(event) && this.#toggleFull());
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    if (event.key === "Tab") this.#isPointed = false;
    const [video, timeline, target] = [this.#video, this.#timeline, /** @type {Element} */ (event.target)];
    /** @type {Record<string, (() => void) | undefined>} */
    const keys = {
      " ": () => this.#togglePlay(),
      k: () => this.#togglePlay(),
      m: () => this.#toggleSound(),
      f: () => this.#toggleFull(),
      p: () => this.#toggleSmall(),
      l: () => timeline.goLive(),
      arrowleft: () => timeline.step(-1),
      arrowright: () => timeline.step(1),
      arrowup: () => this.#setVolume((video.muted ? 0 : video.volume) + 0.1),
      arrowdown: () => video.muted || this.#setVolume(video.volume - 0.1),
    };
    // On a keyboard without Latin letters, the key's position counts. Autofill names no key.
    const key = (/^[^ -~]$/.test(event.key) ? event.code.replace("Key", "") : (event.key ?? "")).toLowerCase();
    const act = keys[key];
    if (!act || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
    const isTyped = target.matches("input[type=text], textarea");
    const isTabbed = !this.#isPointed && target.matches("button, input, select, summary, a, ol");
    if (isTyped || (isTabbed && !/^[a-z]$/.test(key))) return;
    event.preventDefault();
    // What was clicked last must not take the release of this key.
    if (!isTabbed) this.#stage.focus({ preventScroll: true });
    act();
    this.#wake();
  }

  /** A media source that has run out does not pause its video. */
  get #isPaused() {
    return this.#video.paused || this.#timeline.state()?.state === "ended";
  }

  #togglePlay() {
    if (this.#isPaused) this.#timeline.resume();
    else this.#video.pause();
  }

  /** @param {number} volume */
  #setVolume(volume) {
    const video = this.#video;
    video.volume = Math.min(1, Math.max(0, Math.round(100 * volume) / 100));
    video.muted = video.volume === 0;
    remember(VOLUME, video.volume);
  }

  #toggleSound() {
    const video = this.#video;
    if (video.muted && video.volume === 0) this.#setVolume(0.5);
    else video.muted = !video.muted;
    // A click lets a video start that the browser has held back.
    if (video.paused && video.readyState > 0 && !video.ended && !this.#timeline.isPaused) this.#timeline.resume();
  }

  #toggleFull() {
    if (document.fullscreenElement) document.exitFullscreen();
    else if (document.fullscreenEnabled) this.#stage.requestFullscreen().catch(() => {});
    // iPhones know only the video's own full screen.
    else this.#video.webkitEnterFullscreen?.();
  }

  #toggleSmall() {
    if (document.pictureInPictureElement) document.exitPictureInPicture();
    else this.#video.requestPictureInPicture?.().catch(() => {});
  }
}

/** @param {Event} event */
const isControl = ({ target }) => Boolean(/** @type {Element} */ (target).closest("button, input"));
