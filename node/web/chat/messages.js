// Shows chat messages. The streamer's have a badge and a frame, which no text can draw.

import { dateAndTime, fill, make } from "../channel/dom.js";

/** @typedef {import("./connection.js").Message} Message */

/** @param {Message} message */
export function messageRow({ id, name, tag, text, signed }) {
  const author = make("bdi", { className: "author" }, name);
  if (!signed) author.style.color = `hsl(${tag % 360} 75% 78%)`;
  const badge = signed ? [make("span", { className: "badge" }, "Streamer"), " "] : [];
  const words = make("p", {}, ...badge, author, name ? ": " : "", make("bdi", {}, text));
  return make("li", { className: signed ? "streamer" : "", title: dateAndTime(id) }, words);
}

/**
 * Follows the newest message, unless the reader has scrolled up.
 * @param {HTMLElement} list
 * @param {Message[]} messages
 */
export function showMessages(list, messages) {
  const follows = list.scrollHeight - list.scrollTop - list.clientHeight < 48;
  fill(list, messages, ({ id }) => id, messageRow);
  if (follows) list.scrollTop = list.scrollHeight;
}
