// Plays a node's live stream in a page: fragmented MP4 through Media Source Extensions.
//
//     import { mountPlayer } from "http://127.0.0.1:8420/player.js";
//     const player = mountPlayer(document.querySelector("video"), {
//       url: "http://127.0.0.1:8420/live.mp4",
//       onState: (state) => console.log(state.state, state.message),
//     });
//     player.close();
//
// 1. It plays `delayMs` behind the live edge: the newest time of the stream here, which advances with this machine's clock. The fastest of
//    the last fragments set it.
// 2. It corrects drift by playing a few per cent faster or slower.
// 3. After a stall, or a long gap, it jumps to `delayMs` behind the edge. It skips gaps.
// 4. Each stall lengthens the delay a little, up to `DELAY_MAX_S`; quiet minutes shorten it again.
// 5. When the stream breaks off, or its format changes, it starts again.
// 6. It requests one part at a time, for half a second at most: browsers allow six connections to a host for all their tabs.
// 7. With a ticket that names several nodes, it goes on at the next one when its own fails, is full or falls behind.
// 8. When no node serves it, it backs off until one returns or a show begins.

import { Boxes, Session, Source, mediaType, now } from "./player-buffer.js";
import { Backoff, retryAfterMs } from "./player-backoff.js";
import { Nodes } from "./player-nodes.js";

// The longest delay after stalls.
const DELAY_MAX_S = 6;
const DELAY_STEP_S = 0.25;
// After this time without a stall the delay becomes a step shorter.
const QUIET_S = 60;
// How much faster or slower it plays when it is a little off, and when it is far off.
const RATE_GENTLE = 0.05;
const RATE_BRISK = 0.1;
const FAR_S = 0.5;
// How it stretches a low buffer until a lower quality arrives.
const LOW_BUFFER_S = 0.7;
const RATE_CONGESTED = 0.75;
// Smaller errors are not corrected.
const DEAD_BAND_S = 0.08;
// Larger errors are corrected by a jump: after a stall, and at any other time.
const JUMP_AFTER_STALL_S = 1;
const JUMP_S = 3;
// What a stall or a slow start has held up arrives within this time.
const RECOVERY_S = 10;
// A start that was later than this is made up for by a jump.
const START_LATE_S = 0.25;
// After this time without data the source is silent, not the network slow.
const SILENT_S = 3;
// How much to keep of what was played, and of the newest while paused.
const KEEP_PLAYED_S = 10;
const KEEP_PAUSED_S = 30;
const TICK_MS = 200;
// A picture that stands still for longer, even during a seek, is a stall.
const STILL_S = 0.6;
// A seek ends by itself if this much can be played from there.
const AHEAD_S = 0.2;
// How often it asks about the stream. A large audience asks less often, so that it makes this many requests a second in all.
const ABOUT_MS = 2000;
const ABOUTS_PER_S = 100;
const ABOUT_MAX_S = 30;
// After this time without an answer the connection is lost.
const ANSWER_MS = 10_000;
// The same if there is another node.
const HASTY_MS = 1200;
// After this time without data it asks whether another node has more.
const BEHIND_S = 0.5;
// Browsers open no buffer until a tab is shown. A part that has waited this long for one is dropped for the live edge.
const STALE_S = 2;
// A node that has served it for this long has admitted it; a refusal can follow the first answers.
const ADMITTED_S = 3;
const REMEDY = "Open /live.ts in VLC or mpv, or ask the publisher to use `hamlet publish --transcode`";
const RETRY_MS = [50, 250, 500, 1000];
// Safari stutters when the playback rate changes, so it only jumps.
const KEEPS_RATE = /^Apple/.test(navigator.vendor);
// What to say of the bottleneck that the node has found.
const BOTTLENECKS = new Map([
  ["uplink", "The streamer's uplink is short; the video plays as soon as there is room."],
  ["viewer", "Your connection is slower than the stream."],
  ["unknown", "The path from the streamer to you is slower than the stream."],
]);

/// Plays `url` in `video` until `close` is called. Calls `onState` with the result of `state()` at every change and about five times a second:
///
/// | field | meaning |
/// | --- | --- |
/// | `state` | connecting, waiting, playing, stalled, silent, paused, unsupported, failed or closed |
/// | `message` | what it is waiting for, or what to do; empty while it plays |
/// | `note` | what is wrong with the stream, and what to do; empty if nothing is |
/// | `unheard` | the codec of its sound, if browsers cannot play it |
/// | `codecs` | the codecs as browsers know them |
/// | `muted` | whether the browser allowed it to play without sound only; unmute after a click |
/// | `live_delay_ms` | time from a picture's timestamp, by the source's clock, until it is shown |
/// | `behind_ms`, `target_ms` | how far behind the edge it plays, and should play |
/// | `buffer_ms` | how much is buffered |
/// | `rate` | playback rate |
/// | `stalls`, `stalled_ms` | number and total time of stalls |
/// | `jumps` | jumps to the live edge, or over a gap |
/// | `frames`, `dropped_frames` | pictures decoded, and how many of them were not shown |
/// | `errors` | errors of the decoder |
/// | `first_picture_ms` | from mounting to the first picture |
/// | `nodes` | the web addresses of the nodes that have the stream, the one in use first |
/// | `source_unix_ms` | the source's clock at the picture that is shown |
/// | `url` | the address of the stream at the node in use |
/// | `about` | the node's last answer to `live.json` |
/// | `verified`, `sharing` | with a `feed` (`tab/feed.js`): whether it plays verified bytes, and what the tab has got and given |
export function mountPlayer(video, { url, delayMs = 1500, adaptive = true, onState = () => {}, feed = null, sites }) {
  const player = new Player(video, new Nodes(url, sites), delayMs / 1000, adaptive, onState, feed);
  player.run();
  return {
    state: () => player.report(),
    goLive: () => player.goLive(),
    close: () => player.close(),
  };
}

class Player {
  constructor(video, nodes, delay, adaptive, onState, feed) {
    Object.assign(this, { video, nodes, adaptive, onState, feed });
    this.backoff = new Backoff();
    this.delay = { usual: delay, base: delay, now: delay, changed: now() };
    this.counts = { stalls: 0, stalled_s: 0, jumps: 0, errors: 0 };
    this.status = { state: "connecting", message: "", muted: false };
    this.number = Number(this.nodes.address().searchParams.get("player")) || Math.floor(Math.random() * Number.MAX_SAFE_INTEGER);
    this.about = {};
    // Why the last request failed, until one succeeds.
    this.trouble = null;
    // Whether the decoder failed, until playing starts again.
    this.undecodable = false;
    this.mounted = now();
    this.firstPicture = null;
    this.stalledSince = null;
    this.soughtAt = 0;
    this.resumedAt = 0;
    // The last playing position, and since when it has been there.
    this.progress = { at: 0, since: now() };
    this.closing = new AbortController();
    const on = (name, handler) =>
      video.addEventListener(name, handler, { signal: this.closing.signal });
    on("waiting", () => video.seeking || this.onStill(now()));
    on("playing", () => this.onPlaying());
    on("loadeddata", () => (this.firstPicture ??= now()));
    on("play", () => this.session?.started && this.goLive());
    on("pause", () => {
      this.pausedAt = this.session?.wallClock(video.currentTime);
      this.tick();
    });
    on("error", () => this.onError());
    this.timer = setInterval(() => this.tick(), TICK_MS);
    this.looking = setInterval(() => this.look(), ABOUT_MS);
    this.look();
    this.watchFrames();
  }

  close() {
    clearInterval(this.timer);
    clearInterval(this.looking);
    this.closing.abort();
    this.feed?.close();
    this.session = null;
    this.video.removeAttribute("src");
    this.video.load();
    this.say("closed");
  }

  get closed() {
    return this.closing.signal.aborted;
  }

  async run() {
    if (!Source) return this.playNatively();
    for (let attempt = 0; !this.closed; attempt++) {
      const began = now();
      try {
        await this.play();
      } catch (error) {
        if (this.closed) return;
        this.trouble = error;
        // The buffer ends soon; the message about the new format has to stay.
        if (error.ends) this.session = null;
        // The decoder reports its errors by an event.
        if (error.state || !this.video.error) this.say(error.state ?? "connecting", error.message);
      }
      if (now() - began > 10) attempt = 0;
      await (this.backoff.isDue ? sleep(RETRY_MS[Math.min(attempt, RETRY_MS.length - 1)]) : this.backoff.wait());
    }
  }

  /// Without Media Source Extensions (older iPhones): the browser's own player follows the playlist.
  playNatively() {
    const { video } = this;
    if (!video.canPlayType("application/vnd.apple.mpegurl")) {
      return this.say("unsupported", "This browser cannot play live streams. Open /live.ts in VLC or mpv.");
    }
    this.native = true;
    if (this.feed) this.feed.unverified = "browser";
    this.progress = { at: 0, since: now() };
    const playlist = this.nodes.address("hls/live.m3u8");
    playlist.searchParams.set("player", this.number);
    video.src = playlist;
    this.begin();
  }

  /// Says how the browser's own player does. If it fails or stands still, it begins anew at the next node.
  async followNatively() {
    const { video } = this;
    // A playlist ends with its show, and the next show has its own.
    if (video.ended) return this.about.state === "playing" ? this.playNatively() : this.say("silent", this.about.says ?? "The show has ended.");
    if (!video.error && (video.currentTime !== this.progress.at || (video.paused && video.readyState > 0))) {
      this.progress = { at: video.currentTime, since: now() };
      return video.paused ? this.say("paused", "Paused.") : this.say("playing");
    }
    if ((now() - this.progress.since) * 1000 < (video.error ? ABOUT_MS : ANSWER_MS) || !this.backoff.isDue) return;
    this.nodes.turn();
    this.playNatively();
    // That player does not tell why a node refuses.
    await this.ask("", this.closing.signal, ANSWER_MS).then(
      () => {
        this.backoff.reset();
        if (!this.closed) this.sayWaiting();
      },
      (error) => {
        this.backoff.fail(error.retryAfterMs);
        if (!this.closed) this.say(error.state, error.message);
      },
    );
  }

  /// Plays one part after the other until the format changes.
  async play() {
    const abort = new AbortController();
    this.closing.signal.addEventListener("abort", () => abort.abort(), { once: true });
    const boxes = new Boxes();
    let session = null;
    let place = "";
    let failures = [];
    const began = now();
    const turn = () => {
      this.nodes.turn();
      session?.changeNode();
      place = "";
    };
    try {
      for (;;) {
        // If no node is quick, the viewer's own line is slow.
        const patience = this.nodes.count > 1 && !this.slowLine ? HASTY_MS : ANSWER_MS;
        const part = await this.ask(place, abort.signal, patience).catch((error) => error);
        abort.signal.throwIfAborted();
        if (part instanceof Error) {
          if (part.ends) throw part;
          if (part.anew && place) {
            session?.changeNode();
            place = "";
            continue;
          }
          turn();
          if (failures.push(part) < this.nodes.count) continue;
          this.slowLine = failures.some(({ late }) => late);
          this.backOff(failures, session !== null);
          throw failures.find(({ state }) => state !== "connecting") ?? part;
        }
        failures = [];
        this.trouble = null;
        if (now() - began > ADMITTED_S) this.backoff.reset();
        if (!part) {
          if (!session) this.sayWaiting(this.about.says ?? BOTTLENECKS.get(this.feed?.bottleneck));
          if (await this.isBehind(session)) turn();
          continue;
        }
        place = part.place;
        const arrived = now();
        session ??= await this.begins(part.codecs, abort);
        if (now() - arrived > STALE_S) {
          place = "";
          continue;
        }
        if (session.codecs !== part.codecs) throw Object.assign(lost(), { ends: true });
        for (const chunk of part.chunks) boxes.push(chunk);
        for (let box; (box = boxes.next()); ) {
          if (!session.needs(box)) continue;
          session.note(box);
          await session.append(box.bytes);
          await this.prune(session);
          if (!session.started) this.start(session);
        }
      }
    } catch (error) {
      // The reason for the abort says more than the error that it caused.
      throw abort.signal.reason ?? error;
    } finally {
      abort.abort();
    }
  }

  /// Sets the time of the next attempt, after each node has failed.
  backOff(failures, hadVideo) {
    const refusals = failures.flatMap((error) => error.retryAfterMs ?? []);
    if (refusals.length) this.backoff.fail(Math.max(...refusals));
    // A request that timed out has waited already.
    else if (!hadVideo && !this.slowLine) this.backoff.fail();
  }

  /// Whether the next node has what the one in use lacks. If the source is silent, none has.
  async isBehind(session) {
    const waited = session ? session.silence() > BEHIND_S : now() - this.mounted > SILENT_S;
    const newest = Math.max(session?.references.at(-1)?.unixMs ?? 0, session ? 0 : this.about.newest_unix_ms);
    return waited && (await this.nodes.standby()) > newest + BEHIND_S * 1000;
  }

  /// The part that begins at this place; null if it has not come yet. The node may be silent for `patienceMs` at a time.
  async ask(place, signal, patienceMs) {
    const request = new AbortController();
    const end = () => request.abort();
    let timer;
    const heard = () => {
      clearTimeout(timer);
      timer = setTimeout(end, patienceMs);
    };
    signal.addEventListener("abort", end);
    heard();
    try {
      return await this.fetchPart(place, request.signal, heard);
    } catch (error) {
      throw error.state ? error : Object.assign(lost(), { late: request.signal.aborted });
    } finally {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
    }
  }

  async fetchPart(place, signal, heard) {
    const address = this.nodes.address();
    address.searchParams.set("delay_ms", Math.round(this.delay.now * 1000));
    address.searchParams.set("after", place);
    address.searchParams.set("player", this.number);
    if (await this.feed?.verifiesAt(address, this.nodes.count)) return this.feed.part(address, place, signal);
    const response = await fetch(address, { cache: "no-store", signal });
    if (response.status === 204) return null;
    if (!response.ok) {
      const { error } = await response.json().catch(() => ({}));
      // The node was restarted, or the format has changed.
      if (response.status === 410) throw Object.assign(lost(), { anew: true });
      const states = { 415: "unsupported", 429: "waiting", 503: "waiting" };
      const why = failure(states[response.status] ?? "failed", error ?? `The node answered ${response.status}.`);
      throw Object.assign(why, { ends: response.status === 415, retryAfterMs: retryAfterMs(response) });
    }
    const chunks = [];
    for (let reader = response.body.getReader(), read; !(read = await reader.read()).done; heard()) chunks.push(read.value);
    return {
      codecs: response.headers.get("x-hamlet-codecs"),
      place: response.headers.get("x-hamlet-place"),
      chunks,
    };
  }

  async begins(codecs, abort) {
    if (!Source.isTypeSupported(mediaType(codecs))) {
      throw failure("unsupported", `This browser cannot decode ${codecs}. ${REMEDY}`);
    }
    const session = new Session(this.video, codecs, abort);
    this.session = session;
    this.sayWaiting();
    await session.open();
    return session;
  }

  /// Asks for the format and state of the stream.
  async look() {
    if (now() - this.lookedAt < Math.min(this.about.audience / ABOUTS_PER_S, ABOUT_MAX_S)) return;
    this.lookedAt = now();
    // If that fails the next part fails too, and its error is shown.
    const about = await this.nodes.about();
    this.about = about ?? this.about;
    this.backoff.observe(about);
    await this.nodes.standby();
  }

  start(session) {
    // The first fragments come in a burst, of which the newest is at the edge.
    if (!session.ranges().length || session.starting) return;
    session.starting = setTimeout(() => {
      if (this.session !== session || this.closed) return;
      session.started = true;
      this.progress.since = now();
      this.followFeed();
      this.undecodable = false;
      this.seek(this.place(session));
      this.begin();
    }, 60);
  }

  async begin() {
    const { video } = this;
    try {
      await video.play();
    } catch (error) {
      if (error.name !== "NotAllowedError" || this.closed) return;
      video.muted = true;
      this.status.muted = true;
      await video.play().catch(() => {});
    }
  }

  /// The position to play now: the delay behind the edge, within the buffer.
  place(session) {
    const ranges = session.ranges();
    const [start, end] = ranges[ranges.length - 1];
    return Math.max(start, Math.min(session.edge() - this.delay.now, end - 0.05)) + 0.001;
  }

  seek(time) {
    this.soughtAt = now();
    this.video.currentTime = time;
  }

  /// Whether it is seeking. A seek to the end of the buffer may never end, and does not count.
  get seeking() {
    const { session, video } = this;
    return video.seeking && (now() - this.soughtAt < STILL_S || session.ahead(video.currentTime) > AHEAD_S);
  }

  goLive() {
    const { session } = this;
    if (!session?.started || !session.ranges().length) return;
    this.jump(this.place(session));
  }

  jump(time) {
    if (Math.abs(time - this.video.currentTime) < 0.05) return;
    this.counts.jumps++;
    this.seek(time);
  }

  onStill(since) {
    if (!this.session?.started || this.video.paused || this.stalledSince !== null) return;
    this.stalledSince = since;
  }

  /// Notices stalls for which there is no event: during a seek, or while the sound goes on for a moment.
  watchProgress() {
    const { video, progress } = this;
    const at = video.currentTime;
    const ready = video.readyState >= HTMLMediaElement.HAVE_FUTURE_DATA && !video.seeking;
    const runs = at !== progress.at && ready;
    if (runs && this.stalledSince !== null) this.onPlaying();
    if (runs || video.paused) {
      this.progress = { at, since: now() };
    } else if (now() - progress.since > STILL_S) {
      this.onStill(progress.since);
    }
  }

  onPlaying() {
    this.firstPicture ??= now();
    this.resumedAt = now();
    const { session, video } = this;
    if (session?.started && !session.settled) {
      // It plays too late by the time that the start took.
      session.settled = true;
      const place = this.place(session);
      if (place - video.currentTime > START_LATE_S) this.seek(place);
    }
    if (this.stalledSince === null) return;
    const lasted = now() - this.stalledSince;
    this.stalledSince = null;
    // A silent source is no reason for a longer delay.
    const silent = this.session?.wasSilent ?? false;
    if (this.session) this.session.wasSilent = false;
    if (silent) return;
    this.counts.stalls++;
    this.feed?.noteStall();
    this.counts.stalled_s += lasted;
    // No buffer makes up for video that the node has not sent.
    if (this.adaptive && this.feed?.bottleneck !== "uplink") this.setDelay(Math.min(this.delay.now + DELAY_STEP_S, DELAY_MAX_S));
  }

  onError() {
    // Closing causes an error too.
    if (this.closed || this.native || !this.video.error) return;
    this.counts.errors++;
    const why = `This browser cannot decode the stream (${this.video.error.message || "unknown reason"}). ${REMEDY}`;
    this.undecodable = true;
    this.say("failed", why);
    this.session?.abort.abort(failure("failed", why));
    this.session = null;
  }

  setDelay(delay) {
    this.delay.now = delay;
    this.delay.changed = now();
  }

  /// Has no longer a delay than its feed needs.
  followFeed() {
    const { delay } = this;
    const base = Math.min(delay.usual, (this.feed?.enoughDelayMs ?? Infinity) / 1000);
    if (Math.abs(base - delay.base) < DEAD_BAND_S && base !== delay.usual) return;
    delay.now += base - delay.base;
    delay.base = base;
  }

  tick() {
    if (this.native) return this.followNatively();
    const { session, video } = this;
    if (session?.started) {
      this.followFeed();
      this.watchProgress();
      this.hop(session);
      this.keepPace(session);
      if (now() - this.delay.changed > QUIET_S && this.delay.now > this.delay.base) {
        this.setDelay(Math.max(this.delay.now - DELAY_STEP_S, this.delay.base));
      }
      const silent = session.silence() > SILENT_S;
      session.wasSilent ||= silent && this.stalledSince !== null;
      if (video.paused) this.say("paused", "Paused.");
      else if (silent && this.stalledSince !== null && this.trouble) {
        this.say(this.trouble.state ?? "connecting", this.trouble.message);
      } else if (silent && this.stalledSince !== null && !this.shortage(session)) {
        this.say("silent", "The source is sending nothing; the stream goes on when it returns.");
      } else if (this.stalledSince !== null) this.say("stalled", this.shortage(session) ?? "Waiting for the stream.");
      else this.say("playing");
    } else {
      this.onState(this.report());
    }
  }

  /// Why less than the stream arrives, if it does. Only the node, which sees other viewers too, can tell whose line is slow.
  shortage(session) {
    return BOTTLENECKS.get(this.feed?.bottleneck ?? (this.isLineSlow(session) && "unknown"));
  }

  /// Whether the node has far newer video than has arrived.
  isLineSlow(session) {
    const lag = this.about.newest_unix_ms - session.references.at(-1)?.unixMs;
    return Boolean(this.feed?.qualities.isSlow) || lag > SILENT_S * 1000;
  }

  /// Jumps over a gap in the buffer.
  hop(session) {
    const { video } = this;
    if (this.seeking) return;
    const at = video.currentTime;
    const ranges = session.ranges();
    const inside = ranges.some(([start, end]) => start <= at && at < end - 0.1);
    const next = ranges.find(([start]) => start > at);
    if (!inside && next) this.jump(next[0] + 0.001);
  }

  keepPace(session) {
    const { video } = this;
    if (video.paused || this.seeking) return;
    const wanted = session.edge() - this.delay.now;
    const error = wanted - video.currentTime;
    const stalled = this.stalledSince !== null || now() - this.resumedAt < RECOVERY_S;
    if (error > (stalled || KEEPS_RATE ? JUMP_AFTER_STALL_S : JUMP_S)) {
      const place = this.place(session);
      // On a slow line the buffer ends before the place, and all that has arrived is played.
      if (place > video.currentTime + 0.5 && !(place < wanted && this.isLineSlow(session))) return this.jump(place);
    }
    if (KEEPS_RATE) return;
    if (this.feed?.qualities.isCongested && session.ahead(video.currentTime) < LOW_BUFFER_S) {
      video.playbackRate = RATE_CONGESTED;
      return;
    }
    const away = Math.abs(error);
    const settled = video.playbackRate === 1 ? away < DEAD_BAND_S : away < DEAD_BAND_S / 4;
    const by = away > FAR_S ? RATE_BRISK : RATE_GENTLE;
    video.playbackRate = settled ? 1 : error > 0 ? 1 + by : 1 - by;
  }

  async prune(session) {
    const { video } = this;
    const ranges = session.ranges();
    if (!ranges.length) return;
    const start = ranges[0][0];
    const end = ranges[ranges.length - 1][1];
    const until = video.paused && session.started ? end - KEEP_PAUSED_S : video.currentTime - KEEP_PLAYED_S;
    // Removing a keyframe removes all frames up to the next.
    const keyframe = session.keyframes.findLast((time) => time <= until);
    if (keyframe - start > KEEP_PLAYED_S) await session.remove(keyframe - 0.01);
  }

  watchFrames() {
    const { video } = this;
    if (!video.requestVideoFrameCallback) return;
    const onFrame = (_, frame) => {
      if (this.closed) return;
      this.firstPicture ??= now();
      const shownAt = performance.timeOrigin + frame.expectedDisplayTime;
      const madeAt = this.session?.wallClock(frame.mediaTime);
      if (madeAt) this.liveDelay = shownAt - madeAt;
      video.requestVideoFrameCallback(onFrame);
    };
    video.requestVideoFrameCallback(onFrame);
  }

  sayWaiting(message) {
    // Keeps the decoder's error on the screen.
    if (!this.undecodable) this.say("waiting", message ?? "Waiting for the first frame.");
  }

  say(state, message = "") {
    this.status.state = state;
    this.status.message = message;
    this.onState(this.report());
  }

  report() {
    const { video, session, counts } = this;
    const quality = video.getVideoPlaybackQuality?.();
    const ms = (seconds) => (Number.isFinite(seconds) ? Math.round(seconds * 1000) : null);
    const stalledNow = this.stalledSince === null ? 0 : now() - this.stalledSince;
    return {
      ...this.status,
      // While it plays, the reason why others cannot start does not matter.
      note: (this.about.state === "playing" || this.status.state !== "playing" ? this.about.says : null) ?? "",
      unheard: (this.about.state === "playing" && this.about.unsupported) || null,
      codecs: session?.codecs ?? null,
      live_delay_ms: this.liveDelay === undefined ? null : Math.round(this.liveDelay),
      behind_ms: session?.started ? ms(session.edge() - video.currentTime) : null,
      target_ms: ms(this.delay.now),
      buffer_ms: ms(session?.ahead(video.currentTime)),
      rate: video.playbackRate,
      stalls: counts.stalls,
      stalled_ms: ms(counts.stalled_s + stalledNow),
      jumps: counts.jumps,
      frames: quality?.totalVideoFrames ?? null,
      dropped_frames: quality?.droppedVideoFrames ?? null,
      errors: counts.errors,
      nodes: this.nodes.sites,
      url: this.nodes.address().href,
      source_unix_ms: (session?.started && (video.paused ? this.pausedAt : session.wallClock(video.currentTime))) || null,
      about: this.about,
      verified: Boolean(this.feed && !this.feed.unverified),
      sharing: this.feed?.counts ?? null,
      first_picture_ms: this.firstPicture === null ? null : ms(this.firstPicture - this.mounted),
    };
  }
}

function failure(state, message) {
  return Object.assign(new Error(message), { state });
}

function lost() {
  return failure("connecting", "Reconnecting to the node.");
}

function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
