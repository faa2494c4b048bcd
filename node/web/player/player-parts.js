// Requests one part of a stream. Each error has the state that the player is to show.

import { retryAfterMs } from "./player-backoff.js";
import { fetchWithTicket } from "./player-ticket.js";

/** @type {Record<number, string>} */
const STATES = { 415: "unsupported", 429: "waiting", 503: "waiting" };

/** @type {(state: string, message: string) => Error & { state: string }} */
export const failure = (state, message) => Object.assign(new Error(message), { state });

export const lost = () => failure("connecting", "Reconnecting to the node.");

/**
 * Aborts a request that has not called `heard` for this long.
 * @template Result
 * @param {AbortSignal} closing
 * @param {number} timeoutMs
 * @param {(signal: AbortSignal, heard: () => void) => Promise<Result>} run
 */
export async function withIdleTimeout(closing, timeoutMs, run) {
  const request = new AbortController();
  const end = () => request.abort();
  let timer = setTimeout(end, timeoutMs);
  const heard = () => {
    clearTimeout(timer);
    timer = setTimeout(end, timeoutMs);
  };
  closing.addEventListener("abort", end);
  try {
    return await run(request.signal, heard);
  } catch (error) {
    throw Object(error).state ? error : Object.assign(lost(), { late: request.signal.aborted });
  } finally {
    clearTimeout(timer);
    closing.removeEventListener("abort", end);
  }
}

/**
 * Null if the part has not come yet.
 * @param {URL} address
 * @param {AbortSignal} signal
 * @param {() => void} heard
 */
export async function fetchPart(address, signal, heard) {
  const response = await fetchWithTicket(address, { cache: "no-store", signal });
  if (response.status === 204) return null;
  if (!response.ok || !response.body) {
    const { error } = await response.json().catch(() => ({}));
    // The node was restarted, or the format has changed.
    if (response.status === 410) throw Object.assign(lost(), { anew: true });
    const why = failure(STATES[response.status] ?? "failed", error ?? `The node answered ${response.status}.`);
    throw Object.assign(why, {
      ends: response.status === 415,
      forbidden: response.status === 403,
      retryAfterMs: retryAfterMs(response),
    });
  }
  const reader = response.body.getReader();
  const chunks = [];
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    chunks.push(read.value);
    heard();
  }
  return { codecs: response.headers.get("x-hamlet-codecs"), place: response.headers.get("x-hamlet-place"), chunks };
}
