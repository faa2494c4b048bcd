// Sends a camera or a screen to the node, at a rate that the uplink carries, or at a lower one that the node asks for.
//
// A `MediaRecorder` keeps its rate, so each rate has a recording and a WebSocket of its own. The backlog of the last is dropped.

/** Only H.264 in Matroska is passed on without being encoded anew, and comes in slices of any length. */
const TYPES = ["video/x-matroska;codecs=avc1,opus", "video/webm;codecs=vp8,opus", "video/mp4"];
const SLICE_MS = 100;
const BITS_PER_S = { most: 2_500_000, least: 100_000 };
/** A browser's encoder exceeds a rate that leaves a frame of noisy video fewer bits than this, so it gets fewer frames. */
const FRAME_BITS = 40_000;
const FRAMES_PER_S = { most: 30, least: 10 };
const AUDIO_BITS_PER_S = 64_000;
/** What the node's packets and its audio leave of a rate. */
const VIDEO_SHARE = 0.85;
/** With a longer queue the uplink is too slow. The node takes a moment to start its converter, which does not count. */
const QUEUE_MS = 1500;
const STARTING_MS = 3000;
/** After this time without a queue it tries a higher rate; twice as late each time that fails. */
const CALM_MS = 60_000;
const RETRY_MS = 1000;

/** @typedef {{ state: "connecting" | "live" | "failed", bitsPerS: number, isReduced: boolean, message?: string }} State */

export class Recorder {
  #stream;
  #key;
  #onState;
  #bitsPerS = BITS_PER_S.most;
  #calmMs = CALM_MS;
  #hasRaised = false;
  #stop = () => {};

  /**
   * @param {MediaStream} stream
   * @param {string} key The ticket for publishing.
   * @param {(state: State) => void} onState
   */
  constructor(stream, key, onState) {
    this.#stream = stream;
    this.#key = key;
    this.#onState = onState;
    this.#start();
  }

  close() {
    this.#stop();
  }

  /**
   * @param {State["state"]} state
   * @param {string} [message]
   */
  #say(state, message) {
    this.#onState({ state, message, bitsPerS: this.#bitsPerS, isReduced: this.#bitsPerS < BITS_PER_S.most });
  }

  /** @param {number} bitsPerS */
  #changeRate(bitsPerS) {
    const raises = bitsPerS > this.#bitsPerS;
    if (this.#hasRaised && !raises) this.#calmMs *= 2;
    this.#hasRaised = raises;
    this.#bitsPerS = Math.min(Math.max(bitsPerS, BITS_PER_S.least), BITS_PER_S.most);
    const frameRate = Math.max(FRAMES_PER_S.least, Math.min(this.#bitsPerS / FRAME_BITS, FRAMES_PER_S.most));
    for (const track of this.#stream.getVideoTracks()) {
      track.applyConstraints({ ...track.getConstraints(), frameRate }).catch(() => {});
    }
    this.#stop();
    this.#start();
  }

  #start() {
    const types = TYPES.map((type) => (this.#stream.getAudioTracks().length ? type : type.replace(",opus", "")));
    const mimeType = types.find((type) => MediaRecorder.isTypeSupported(type));
    const options = { mimeType, audioBitsPerSecond: AUDIO_BITS_PER_S, videoKeyFrameIntervalDuration: 1000 };
    const recorder = new MediaRecorder(this.#stream, { ...options, videoBitsPerSecond: this.#bitsPerS });
    const url = new URL("../studio.ws", import.meta.url);
    url.protocol = url.protocol.replace("http", "ws");
    url.search = String(new URLSearchParams({ h264: String(mimeType === types[0]) }));
    // A mistyped key may have characters that a header cannot hold.
    const key = this.#key.replace(/\W/g, "-");
    const socket = new WebSocket(url, ["hamlet.studio", key]);
    /** The slices that the node has not taken yet, and those that it has taken lately. @type {{ at: number, bytes: number }[][]} */
    const [waiting, taken] = [[], []];
    let [begun, sentBytes] = [0, 0];
    this.#stop = () => {
      Object.assign(socket, { onopen: null, onmessage: null, onclose: null }).close();
      Object.assign(recorder, { ondataavailable: null }).stop();
    };
    socket.onopen = () => {
      begun = performance.now();
      recorder.start(SLICE_MS);
    };
    recorder.ondataavailable = ({ data }) => {
      const at = performance.now();
      socket.send(data);
      sentBytes += data.size;
      waiting.push({ at, bytes: data.size });
      const queueMs = at - waiting[0].at;
      while (taken[0]?.at < at - QUEUE_MS) taken.shift();
      if (queueMs > QUEUE_MS && at - begun > STARTING_MS) {
        const carried = (8000 * taken.reduce((sum, { bytes }) => sum + bytes, 0)) / QUEUE_MS;
        this.#changeRate(0.7 * Math.min(Math.max(carried - AUDIO_BITS_PER_S, this.#bitsPerS / 8), this.#bitsPerS));
      } else if (this.#bitsPerS < BITS_PER_S.most && at - begun > this.#calmMs && queueMs < QUEUE_MS / 5) {
        this.#changeRate(1.5 * this.#bitsPerS);
      }
    };
    socket.onmessage = ({ data }) => {
      const { error, most_bits_per_s: most } = JSON.parse(data);
      taken.push({ at: performance.now(), bytes: waiting.shift()?.bytes ?? 0 });
      if (error) this.#stop();
      this.#say(error ? "failed" : "live", error);
      const wanted = Math.max(VIDEO_SHARE * most - AUDIO_BITS_PER_S, BITS_PER_S.least);
      const tookMs = performance.now() - begun;
      const sent = tookMs > STARTING_MS ? (8000 * sentBytes) / tookMs : 0;
      const canDropFrames = this.#bitsPerS > FRAME_BITS * FRAMES_PER_S.least;
      if (most && wanted < this.#bitsPerS) this.#changeRate(wanted);
      else if (most && sent > most && canDropFrames) this.#changeRate((this.#bitsPerS * wanted) / sent);
    };
    socket.onclose = () => {
      this.#stop();
      this.#say("connecting");
      const asking = new AbortController();
      const retry = setTimeout(() => this.#start(), RETRY_MS);
      this.#stop = () => {
        clearTimeout(retry);
        asking.abort();
      };
      const explain = async () => {
        const headers = { "x-hamlet-key": key };
        const answer = await fetch(url.href.replace("ws", "http"), { headers, signal: asking.signal });
        if (answer.status === 403) this.#say("failed", (await answer.json()).error);
      };
      explain().catch(() => {});
    };
    this.#say("connecting");
  }
}
