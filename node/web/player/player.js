// Plays a node's live stream in a page: fragmented MP4 through Media Source Extensions.
//
//     import { mountPlayer } from "http://127.0.0.1:8420/player.js";
//     const player = mountPlayer(document.querySelector("video"), {
//       url: "http://127.0.0.1:8420/live.mp4",
//       onState: (state) => console.log(state.state, state.message),
//     });
//     player.close();
//
// 1. When the stream breaks off, or its format changes, it starts again.
// 2. It requests one part at a time, for half a second at most: browsers allow six connections to a host for all their tabs.
// 3. With a ticket that names several nodes, it goes on at the next one when its own fails, is full or falls behind.
// 4. When no node serves it, it backs off until one returns or a show begins.

import { Boxes, Session, Source, autoplay, detach, mediaType, now } from "./player-buffer.js";
import { Backoff } from "./player-backoff.js";
import { Clock } from "./player-clock.js";
import { Nodes } from "./player-nodes.js";
import { failure, fetchPart, lost, withIdleTimeout } from "./player-parts.js";
import { Playout } from "./player-playout.js";
import { forPlayers } from "./player-ticket.js";

// After this time without data the source is silent, not the network slow.
const SILENT_S = 3;
// How much to keep of what was played, and of the newest while paused.
const KEEP_PLAYED_S = 10;
const KEEP_PAUSED_S = 30;
const TICK_MS = 200;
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
// A frame's delay holds for this long. None is shown during a pause, in a hidden tab, or of audio alone.
const FRAME_S = 1;
// No live segment takes this long to reach a node. If one seems to, the node's clock is not the source's.
const TRANSIT_MAX_MS = 30_000;
const REMEDY = "Open /live.ts in VLC or mpv, or ask the publisher to use `hamlet publish --transcode`";
const RETRY_MS = [50, 250, 500, 1000];
// How long the cause of a stall or a gap stays on the screen.
const SHORTAGE_S = 6;
// The cause and the remedy for each bottleneck.
const BOTTLENECKS = new Map([
  ["uplink", ["The streamer's uplink is short.", "The video plays as soon as there is room."]],
  ["viewer", ["Your connection is slower than the stream.", "Pause other downloads, or try another network."]],
  ["unknown", ["The path from the streamer to you is slower than the stream.", "If other sites are fast, tell the streamer."]],
  ["device", ["This device is too busy for the stream.", "Close other tabs and programs."]],
]);

/// Plays `url` in `video` until `close` is called; with `hls`, by the browser's own player; with `paused`, only once the viewer starts it. Calls `onState` with the result of `state()` at every change and about five times a second:
///
/// | field | meaning |
/// | --- | --- |
/// | `state` | connecting, waiting, playing, stalled, silent, paused, unsupported, failed or closed |
/// | `message` | what it is waiting for, or what to do; empty while it plays |
/// | `forbidden` | whether the node refuses the ticket, as after it was revoked |
/// | `note` | what is wrong with the stream, and what to do; empty if nothing is |
/// | `shortage` | why it has just stalled or skipped, if a line or the processor is too slow; otherwise empty |
/// | `unheard` | the codec of its sound, if browsers cannot play it |
/// | `codecs` | the codecs as browsers know them |
/// | `muted` | whether the browser allowed it to play without sound only; unmute after a click |
/// | `live_delay_ms` | time from a picture's timestamp, by the source's clock, until it is shown, by the node's; null if that is not known |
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
/// | `now_unix_ms` | the node's clock; null until it has answered |
/// | `url` | the address of the stream at the node in use |
/// | `about` | the node's last answer to `live.json` |
/// | `verified`, `sharing` | with a `feed` (`tab/feed.js`): whether all that the video element is fed is verified, and what the tab has got and given |
/// | `unverified` | why it is not: the `link` names no source, the `browser` cannot check, or the `node` has no WebSocket; otherwise null |
export function mountPlayer(video, { url, delayMs = 1500, adaptive = true, onState = () => {}, feed = null, sites, hls = false, paused = false }) {
  const player = new Player(video, new Nodes(url, sites), delayMs / 1000, adaptive, onState, feed);
  player.isHeld = paused;
  if (hls || !Source) player.playNatively();
  else player.run();
  return {
    state: () => player.report(),
    goLive: () => player.playout.goLive(player.session),
    close: () => player.close(),
  };
}

class Player {
  constructor(video, nodes, delay, adaptive, onState, feed) {
    Object.assign(this, { video, nodes, onState, feed });
    this.backoff = new Backoff();
    this.clock = new Clock();
    this.playout = new Playout(video, delay, adaptive, feed);
    this.errors = 0;
    this.status = { state: "connecting", message: "", muted: false };
    this.number = Number(this.nodes.address().searchParams.get("player")) || Math.floor(Math.random() * Number.MAX_SAFE_INTEGER);
    this.about = {};
    // Why the last request failed, until one succeeds.
    this.trouble = null;
    // Whether the decoder failed, until playing starts again.
    this.undecodable = false;
    // Why the video element holds media that is not verified, if it does.
    this.unverified = null;
    this.mounted = now();
    this.firstPicture = null;
    this.closing = new AbortController();
    const on = (name, handler) =>
      video.addEventListener(name, handler, { signal: this.closing.signal });
    on("waiting", () => video.seeking || this.playout.onStill(this.session, now()));
    on("playing", () => {
      this.firstPicture ??= now();
      this.playout.onPlaying(this.session);
    });
    on("loadeddata", () => (this.firstPicture ??= now()));
    on("play", () => {
      this.isHeld = false;
      this.playout.goLive(this.session);
    });
    on("pause", () => {
      // The viewer's pause outlasts a new connection.
      this.isHeld = !video.ended;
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
    detach(this.video);
    this.say("closed");
  }

  get closed() {
    return this.closing.signal.aborted;
  }

  async run() {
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

  /// Without Media Source Extensions (older iPhones), or for a television set: the browser's own player follows the playlist.
  playNatively() {
    const { video } = this;
    if (!video.canPlayType("application/vnd.apple.mpegurl")) {
      return this.say("unsupported", "This browser cannot play live streams. Open /live.ts in VLC or mpv.");
    }
    this.native = true;
    this.unverified = "browser";
    this.progress = { at: 0, since: now() };
    const playlist = this.nodes.address("hls/live.m3u8");
    playlist.searchParams.set("player", this.number);
    video.src = forPlayers(playlist);
    this.begin();
  }

  /// Says how the browser's own player does. If it fails or stands still, it begins anew at the next node.
  async followNatively() {
    const { video } = this;
    // A playlist ends with its show, and the next show has its own.
    if (video.ended) return this.about.state === "playing" ? this.playNatively() : this.say("silent", this.about.says ?? "The show has ended.");
    if (!video.error && (video.currentTime !== this.progress.at || (video.paused && (video.readyState > 0 || this.blocked || this.isHeld)))) {
      this.progress = { at: video.currentTime, since: now() };
      return video.paused ? this.say("paused", "Paused.") : this.say("playing");
    }
    if ((now() - this.progress.since) * 1000 < (video.error ? ABOUT_MS : ANSWER_MS) || !this.backoff.isDue) {
      const isFirstAnswer = this.about.state && this.status.state === "connecting" && !this.status.message;
      return isFirstAnswer ? this.sayWaiting() : this.onState(this.report());
    }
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
        const timeoutMs = this.nodes.count > 1 && !this.slowLine ? HASTY_MS : ANSWER_MS;
        const part = await this.ask(place, abort.signal, timeoutMs).catch((error) => error);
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
          if (!session) this.sayWaiting(this.about.says ?? BOTTLENECKS.get(this.feed?.bottleneck)?.join(" "));
          if (await this.isBehind(session)) turn();
          continue;
        }
        place = part.place;
        const [arrived, wasHidden] = [now(), document.hidden];
        session ??= await this.begins(part.codecs, abort);
        if (wasHidden && now() - arrived > STALE_S) {
          place = "";
          continue;
        }
        // A lower bit rate has another profile or level, and a new connection would end the tab's pairs.
        const fits = session.codecs === part.codecs || (part.isVerified && session.changeCodecs(part.codecs));
        // Verified video gets a buffer of its own, since unverified media would stay in this one.
        if (!fits || (part.isVerified && this.unverified)) throw Object.assign(lost(), { ends: true });
        if (!part.isVerified) this.unverified = this.feed?.unverified ?? "link";
        for (const chunk of part.chunks) boxes.push(chunk);
        await session.take(boxes);
        await this.prune(session);
        if (!session.started) this.start(session);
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

  /// The part that begins at this place; null if it has not come yet. The node may be silent for `timeoutMs` at a time.
  ask(place, closing, timeoutMs) {
    const address = this.nodes.address();
    address.searchParams.set("delay_ms", Math.round(this.playout.delay * 1000));
    address.searchParams.set("after", place);
    address.searchParams.set("player", this.number);
    return withIdleTimeout(closing, timeoutMs, async (signal, heard) => {
      if (!this.native && (await this.feed?.verifiesAt(address, this.nodes.count))) return this.feed.part(address, place, signal);
      return fetchPart(address, signal, heard);
    });
  }

  async begins(codecs, abort) {
    if (!Source.isTypeSupported(mediaType(codecs))) {
      throw failure("unsupported", `This browser cannot decode ${codecs}. ${REMEDY}`);
    }
    const session = new Session(this.video, codecs, abort);
    this.session = session;
    this.sayWaiting();
    await session.open();
    this.unverified = null;
    return session;
  }

  /// Asks for the format and state of the stream.
  async look() {
    if (now() - this.lookedAt < Math.min(this.about.audience / ABOUTS_PER_S, ABOUT_MAX_S)) return;
    this.lookedAt = now();
    // If that fails the next part fails too, and its error is shown.
    const about = await this.nodes.about(this.clock);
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
      this.undecodable = false;
      this.playout.start(session);
      this.begin();
    }, 60);
  }

  async begin() {
    if (this.isHeld) return;
    const heldBack = await autoplay(this.video);
    this.blocked = heldBack === "blocked";
    this.status.muted ||= heldBack === "muted";
  }

  onError() {
    // Closing causes an error too.
    if (this.closed || this.native || !this.video.error) return;
    this.errors++;
    const why = `This browser cannot decode the stream (${this.video.error.message || "unknown reason"}). ${REMEDY}`;
    this.undecodable = true;
    this.say("failed", why);
    this.session?.abort.abort(failure("failed", why));
    this.session = null;
  }

  tick() {
    if (this.native) return this.followNatively();
    const { session, video } = this;
    if (session?.started) {
      const { jumps } = this.playout;
      this.playout.tick(session, this.isLineSlow(session));
      const { isStalled } = this.playout;
      const shortage = this.shortage(session);
      if (shortage && (isStalled || this.playout.jumps > jumps)) this.lastShortage = { cause: shortage[0], at: now() };
      const silent = session.silence() > SILENT_S;
      session.wasSilent ||= silent && isStalled;
      if (video.paused) this.say("paused", "Paused.");
      else if (silent && isStalled && this.trouble) {
        this.say(this.trouble.state ?? "connecting", this.trouble.message);
      } else if (silent && isStalled && !shortage) {
        this.say("silent", "The source is sending nothing; the stream goes on when it returns.");
      } else if (isStalled) this.say("stalled", shortage?.join(" ") ?? "Waiting for the stream.");
      else this.say("playing");
    } else {
      this.onState(this.report());
    }
  }

  /// Why less than the stream arrives, if it does. Only the node, which sees other viewers too, can tell whose line is slow.
  shortage(session) {
    if (this.feed?.load.isSaturated && this.feed.bottleneck !== "uplink") return BOTTLENECKS.get("device");
    return BOTTLENECKS.get(this.feed?.bottleneck ?? (this.isLineSlow(session) && "unknown"));
  }

  /// Whether the node has far newer video than has arrived.
  isLineSlow(session) {
    const lag = this.about.newest_unix_ms - session.references.at(-1)?.unixMs;
    return Boolean(this.feed?.qualities.isSlow) || lag > SILENT_S * 1000;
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
      this.frame = { shownAt: frame.expectedDisplayTime / 1000, unixMs: this.session?.wallClock(frame.mediaTime) };
      // Each callback makes the browser render the whole page.
      setTimeout(() => video.requestVideoFrameCallback(onFrame), 2 * TICK_MS);
    };
    video.requestVideoFrameCallback(onFrame);
  }

  /// The source's clock at what is shown.
  get sourceUnixMs() {
    const { session, video } = this;
    return (session?.started && (video.paused ? this.pausedAt : session.wallClock(video.currentTime))) || null;
  }

  get liveDelayMs() {
    const age = now() - this.frame?.shownAt;
    const shown = age < FRAME_S ? this.frame.unixMs + age * 1000 : this.sourceUnixMs;
    const delay = Math.round(this.clock.now() - shown);
    return shown && delay >= 0 && !(this.about.delay_ms > TRANSIT_MAX_MS) ? delay : null;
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
    const { video, session, playout } = this;
    const quality = video.getVideoPlaybackQuality?.();
    const ms = (seconds) => (Number.isFinite(seconds) ? Math.round(seconds * 1000) : null);
    const unverified = this.feed ? (this.unverified ?? this.feed.unverified) : "link";
    return {
      ...this.status,
      forbidden: this.native ? this.nodes.isForbidden : Boolean(this.trouble?.forbidden),
      // While it plays, the reason why others cannot start does not matter.
      note: (this.about.state === "playing" || this.status.state !== "playing" ? this.about.says : null) ?? "",
      shortage: now() - this.lastShortage?.at < SHORTAGE_S ? this.lastShortage.cause : "",
      unheard: (this.about.state === "playing" && this.about.unsupported) || null,
      codecs: session?.codecs ?? null,
      live_delay_ms: this.liveDelayMs,
      behind_ms: session?.started ? ms(session.edge() - video.currentTime) : null,
      target_ms: ms(playout.delay),
      buffer_ms: ms(session?.ahead(video.currentTime)),
      rate: video.playbackRate,
      stalls: playout.stalls,
      stalled_ms: ms(playout.stalledS),
      jumps: playout.jumps,
      frames: quality?.totalVideoFrames ?? null,
      dropped_frames: quality?.droppedVideoFrames ?? null,
      errors: this.errors,
      nodes: this.nodes.sites,
      url: this.nodes.address().href,
      source_unix_ms: this.sourceUnixMs,
      now_unix_ms: Math.round(this.clock.now()) || null,
      about: this.about,
      verified: !unverified,
      unverified,
      sharing: this.feed?.counts ?? null,
      first_picture_ms: this.firstPicture === null ? null : ms(this.firstPicture - this.mounted),
    };
  }
}

function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
