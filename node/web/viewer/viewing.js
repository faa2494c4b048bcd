// What a viewer's page plays and shows, as a state machine without a clock or a page.
//
// * pause: only the viewer ends it, whatever connection, show or player come and go.
// * following: whoever has paused or rewound the running show returns to the live stream once its stored video has played out.
// * waiting: the end of any other recording leads to the live stream only if a show has begun meanwhile.

/** What is this near to the end of a running show is watched live. */
const NEAR_LIVE_MS = 4000;

/**
 * @typedef {import("../tab/timeline.js").State} State
 * @typedef {NonNullable<State["about"]["kept"]>} Kept
 *
 * @typedef {object} Viewing
 * @property {boolean} isStored Whether a recording plays, and not the live stream.
 * @property {boolean} isPaused
 * @property {Kept | null} show The stored video of what is on the screen.
 * @property {number | null} unixMs The source's clock at that frame.
 * @property {boolean} follows
 * @property {boolean} waits
 *
 * @typedef {"report" | "paused" | "played" | "resume" | "live" | { unixMs: number, show: Kept }} Input
 * @typedef {"live" | "play" | { unixMs: number, show: Kept } | null} Action
 */

/** @type {Viewing} */
export const LIVE = { isStored: false, isPaused: false, show: null, unixMs: null, follows: false, waits: false };

/**
 * A channel knows of a show's end before its stream counts as silent.
 * @param {State["about"]} about
 */
export const isOnAir = (about) => about.state === "playing" && !about.ended_unix_ms;

/**
 * Whether this is the show that is live now.
 * @param {Kept | null} show
 * @param {State["about"]} about
 */
export const isRunning = (show, about) => isOnAir(about) && isSame(show, about.kept);

/** @type {(one?: Kept | null, other?: Kept | null) => boolean} */
const isSame = (one, other) => Boolean(one && other && one.number === other.number);

/**
 * Takes an input, and what the player reports of itself, the node and the connection.
 * @param {Viewing} viewing
 * @param {Input} input
 * @param {State} state
 * @returns {[Viewing, Action]}
 */
export function step(viewing, input, state) {
  const { isStored, isPaused, show, unixMs, follows } = viewing;
  const { about } = state;
  if (input === "live") return [LIVE, "live"];
  if (input === "paused" || input === "played") return [{ ...viewing, isPaused: input === "paused" }, null];
  if (input === "resume") {
    const playing = { ...viewing, isPaused: false };
    const at = isStored ? state.state === "ended" && !follows && show?.from_unix_ms : isPaused && unixMs;
    return show && at && at > show.from_unix_ms - NEAR_LIVE_MS
      ? step(playing, { unixMs: at, show }, state)
      : [playing, "play"];
  }
  if (input !== "report") {
    const { show: to } = input;
    if (isRunning(to, about) && input.unixMs > to.to_unix_ms - NEAR_LIVE_MS) return [LIVE, "live"];
    const at = Math.min(Math.max(input.unixMs, to.from_unix_ms), to.to_unix_ms);
    const goesOn = isRunning(to, about) || (follows && isSame(to, show));
    return [
      { isStored: true, isPaused, show: to, unixMs: at, follows: goesOn, waits: false },
      { unixMs: at, show: to },
    ];
  }
  const stays = (isStored || isPaused) && show !== null;
  const shown = stays && !isSame(show, about.kept) ? show : (about.kept ?? null);
  const next = {
    ...viewing,
    show: shown,
    unixMs: state.source_unix_ms ?? unixMs,
    follows: isRunning(shown, about) || (stays && follows),
    waits: isStored && (viewing.waits || (Boolean(about.state) && !isOnAir(about))),
  };
  const hasPlayedOut = isStored && !isPaused && (state.state === "ended" || state.isGone);
  // A playlist ends earlier than a show that runs.
  const returns = isRunning(shown, about) ? state.verified : next.follows || (next.waits && isOnAir(about));
  return hasPlayedOut && returns ? [LIVE, "live"] : [next, null];
}

/**
 * What the stage shows: `video`, why the `player` has none, or that a channel is `interrupted`, `over` or has had `no show`.
 * @param {State} state
 */
export function scene({ state, replay, about }) {
  if (state === "playing" || state === "paused") return "video";
  if (replay || typeof about.title !== "string") return "player";
  // A show that is over stays so while the node is away.
  const isOver = about.ended_unix_ms && about.phase !== "interrupted";
  if (!["waiting", "stalled", "silent"].includes(state) && !(isOver && state === "connecting")) return "player";
  if (about.phase === "interrupted") return "interrupted";
  return isOver ? "over" : about.state === "waiting_for_stream" ? "no show" : "player";
}
