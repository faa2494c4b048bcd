// Collects from the sources all that a viewer's page can say in English.

import { readdirSync, readFileSync } from "node:fs";

const WEB = new URL("../", import.meta.url);
/** The scripts whose sentences the page translates when it shows them. */
const PLAYERS = [
  "player/player.js",
  "player/player-parts.js",
  "tab/feed.js",
  "tab/replay.js",
  "tab/hls-replay.js",
  "channel/dom.js",
];
/** What those say in states for which the page has words of its own, or none. */
const REPLACED = /^(This browser cannot|Paused|The show has ended|The source is sending nothing|The node answered)/;
/** The node's refusals that are errors of a type. */
const TYPES = [
  ["channel/src/tickets/mod.rs", "enum Refusal"],
  ["channel/src/tickets/access.rs", "enum Denial"],
  ["peer/src/storage/data/ticket.rs", "A text that is no ticket"],
  ["channel/src/chat/room.rs", "enum Refusal"],
];
/** Its other refusals, by their beginnings. */
const SENTENCES = [
  ["channel/src/routes/channel/gate.rs", "This channel is private"],
  ["channel/src/routes/chat.rs", "Open the channel's own page"],
  ["channel/src/routes/downloads.rs", "too many downloads"],
  ["http/src/people.rs", "There is no page"],
  ["http/src/plain.rs", "This channel is private"],
  ["channel/src/routes/recordings.rs", "this recording is hidden"],
  ["channel/src/routes/replay.rs", "the streamer's uplink is short"],
  ["channel/src/routes/tabs.rs", "This page and the node"],
];

const read = (/** @type {string} */ path) => readFileSync(new URL(path, WEB), "utf8");
/** @type {(text: string, pattern: RegExp) => string[]} */
const all = (text, pattern) => [...text.matchAll(pattern)].map((match) => match.slice(1).find(Boolean) ?? "");
const asSentence = (/** @type {string} */ text) => text.replace(/^./, (it) => it.toUpperCase()).replace(/\.?$/, ".");

/** The texts of the pages, and those that scripts pass to `t`. */
export function ownTexts() {
  const scripts = ["channel", "chat", "page", "tab", "viewer"].flatMap((folder) =>
    readdirSync(new URL(folder, WEB)).flatMap((name) => (name.endsWith(".js") ? read(`${folder}/${name}`) : [])),
  );
  const bodies = ["page/watch.html", "chat/overlay.html", "viewer/refusal.html"].map((path) =>
    read(path).replace(/^.*<body|<noscript>.*<\/noscript>|\{reason\}/gs, ""),
  );
  const marked = all(bodies.join(""), />([^<>]+)<|(?:aria-label|placeholder|title)="([^"]+)"/g);
  return [
    ...all(scripts.join(""), /\bt\(\s*(?:"([^"]+)"|'([^']+)')/g),
    ...marked.map((text) => text.trim()).filter((text) => /[a-z]/.test(text)),
  ];
}

/** The sentences of the players and the node's refusals, with `{…}` for their values. */
export function foreignSentences() {
  const code = PLAYERS.map(read)
    .join("")
    .replace(/^\s*(\/\/|\/?\*).*$/gm, "");
  const said = all(code, /"([A-Z][^"\n]* [^"\n]*\.)"|`([A-Z$][^`\n]* [^`\n]*\.)`/g).filter((it) => !REPLACED.test(it));
  const typed = TYPES.flatMap(([path, start]) =>
    all(
      read(`../${path}`)
        .split(start)[1]
        .split(/^(?:\}|impl)/m)[0],
      /#\[error\(\s*"([^"]+)"/g,
    ),
  );
  const others = SENTENCES.map(([path, start]) => start + read(`../${path}`).split(`"${start}`)[1].split('"')[0]);
  return [...said.map((it) => it.replaceAll("${", "{")), ...typed, ...others].map(asSentence);
}
