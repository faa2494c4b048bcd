// Reads a chat from a node's WebSocket, and connects again whenever that ends.

import { Backoff } from "../player-backoff.js";
import { socketWithTicket } from "../player-ticket.js";

/** A node says something every 25 s. */
const SILENCE_MS = 60_000;
const MOST_MESSAGES = 100;

/**
 * @typedef {{ id: number, name: string, tag: number, text: string, signed: string | null }} Message
 * @typedef {{ site: string, slow_s: number }} Rules
 * @typedef {{ rules: Rules | null, removed: number[], added: Message[] }} Update
 * @typedef {object} Source
 * @property {string} url Any address of the node with a ticket.
 * @property {(message: Message) => boolean} isGenuine Whether a message that claims to be the streamer's is.
 */

/**
 * Never returns.
 * @param {(failures: number) => Promise<Source>} find Where to read, after this many attempts in a row have failed.
 * @param {(messages: Message[], rules: Rules | null) => void} onChange
 * @param {() => void} onLost
 */
export async function follow(find, onChange, onLost) {
  const backoff = new Backoff();
  for (let failures = 0; ;) {
    failures = (await read(await find(failures), onChange)) ? 0 : failures + 1;
    onLost();
    if (!failures) backoff.reset();
    backoff.fail(0);
    await backoff.wait();
  }
}

/**
 * Resolves when the connection has ended, with whether anything came.
 * @param {Source} source
 * @param {Parameters<typeof follow>[1]} onChange
 * @returns {Promise<boolean>}
 */
function read({ url, isGenuine }, onChange) {
  const address = new URL(`chat.ws${new URL(url).search}`, url.replace(/^http/, "ws"));
  return new Promise((resolve) => {
    const socket = socketWithTicket(address);
    /** @type {Message[] | null} */
    let messages = null;
    const end = () => {
      removeEventListener("pagehide", end);
      clearTimeout(timer);
      socket.close();
      resolve(messages !== null);
    };
    let timer = setTimeout(end, SILENCE_MS);
    socket.onclose = end;
    // It would stay open in the back/forward cache. Timers rest there, so the next attempt waits for the page's return.
    addEventListener("pagehide", end);
    socket.onmessage = ({ data }) => {
      clearTimeout(timer);
      timer = setTimeout(end, SILENCE_MS);
      const { rules, removed, added } = /** @type {Update} */ (JSON.parse(data));
      const kept = (messages ?? []).filter(({ id }) => !removed.includes(id));
      const taken = added.slice(-MOST_MESSAGES).filter((message) => !message.signed || isGenuine(message));
      messages = [...kept, ...taken].sort((a, b) => a.id - b.id).slice(-MOST_MESSAGES);
      onChange(messages, rules);
    };
  });
}
