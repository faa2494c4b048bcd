// Builds pages from text. Nothing here parses HTML.

import { dateLocales } from "../lang/language.js";
import { fetchWithTicket } from "../player-ticket.js";

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
/** @param {string} id */
export const field = (id) => /** @type {HTMLInputElement} */ (byId(id));

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 * @param {(Node | string)[]} children
 */
export function make(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/**
 * Leaves equal text alone, which saves a layout.
 * @param {HTMLElement} element
 * @param {string} text
 */
export function write(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Gives a list one row for each item. Rows that stay are not touched, so they keep the focus.
 * @template Item
 * @param {HTMLElement} list
 * @param {Item[]} items
 * @param {(item: Item) => unknown} keyOf
 * @param {(item: Item) => HTMLElement} create
 * @returns {[HTMLElement, Item][]}
 */
export function fill(list, items, keyOf, create) {
  const keys = items.map((item) => String(keyOf(item)));
  const rows = new Map(/** @type {HTMLElement[]} */ ([...list.children]).map((row) => [row.dataset.key, row]));
  for (const [key, row] of rows) {
    if (keys.includes(key ?? "")) continue;
    // Not to the next row's button, where a second Enter would ban somebody else.
    if (row.contains(document.activeElement)) Object.assign(list, { tabIndex: 0 }).focus({ preventScroll: true });
    row.remove();
  }
  return items.map((item, at) => {
    const row = rows.get(keys[at]) ?? create(item);
    row.dataset.key = keys[at];
    if (list.children[at] !== row) list.insertBefore(row, list.children[at] ?? null);
    return [row, item];
  });
}

/**
 * Runs a form's action once at a time, and shows its result or its error in the form's `output`.
 * @param {string} id
 * @param {() => Promise<string | void>} act
 */
export function onSubmit(id, act) {
  const form = byId(id);
  const says = /** @type {HTMLElement} */ (form.querySelector("output"));
  form.addEventListener("input", () => write(says, ""));
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (form.ariaBusy) return;
    form.ariaBusy = "true";
    await report(says, act);
    form.ariaBusy = null;
  });
}

/**
 * @param {HTMLElement} says
 * @param {() => Promise<string | void>} act
 */
export async function report(says, act) {
  const result = await act().catch((error) => error);
  says.classList.toggle("warn", result instanceof Error);
  write(
    says,
    String(result?.message ?? result ?? "").replace(/^./, (first) => first.toUpperCase()),
  );
}

/**
 * Fetches from a node, and throws its reason if it refuses.
 * @param {string} url
 * @param {RequestInit} [options]
 */
export async function request(url, options) {
  const answer = await fetchWithTicket(url, { signal: AbortSignal.timeout?.(20_000), ...options }).catch(() => null);
  if (answer?.ok) return answer;
  throw new Error((await answer?.json().catch(() => null))?.error ?? "The channel's node does not answer.");
}

/** @param {number} unixMs */
export const dateAndTime = (unixMs) =>
  new Date(unixMs).toLocaleString(dateLocales(), { dateStyle: "medium", timeStyle: "short" });

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.floor(Math.max(ms, 0) / 1000);
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  const [first, ...rest] = hours ? [hours, minutes, seconds % 60] : [minutes, seconds % 60];
  return [first, ...rest.map((number) => String(number).padStart(2, "0"))].join(":");
}
