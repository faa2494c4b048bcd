// The viewer's language. As with gettext, the English text is the key of its translation, and `{name}` stands for a value.

/** Each has a catalogue beside this file. */
export const LANGUAGES = ["ar", "de", "es", "fr", "pt", "uk", "zh"];
const RIGHT_TO_LEFT = ["ar"];
const ATTRIBUTES = ["aria-label", "placeholder", "title"];
const PLACEHOLDER = /\{(\w+)\}/g;

/** The tag by which numbers and spans of time are written. */
export let locale = "en";
/** For dates, of which English pages leave the form to the browser. */
export const dateLocales = () => (catalogue.size ? [locale] : []);
/** Empty for English. @type {Map<string, string>} */
let catalogue = new Map();

/** @param {string} tag */
const languageOf = (tag) => tag.split("-")[0].toLowerCase();

/**
 * Loads the first of these languages that there is. If that fails, English stays.
 * @param {readonly string[]} preferred
 */
export async function loadLanguage(preferred) {
  [locale, catalogue] = ["en", new Map()];
  const known = preferred.filter((it) => ["en", ...LANGUAGES].includes(languageOf(it)));
  // The catalogue has simplified Chinese, which is the last choice for a reader of traditional.
  const isTraditional = /^zh-(TW|HK|MO|Hant)/i.test(known[0]);
  const tag = known.find((it) => !isTraditional || languageOf(it) !== "zh") ?? known[0] ?? "en";
  if (languageOf(tag) === "en") return;
  const answer = await fetch(new URL(`${languageOf(tag)}.json`, import.meta.url)).catch(() => null);
  const entries = answer?.ok && (await answer.json().catch(() => null));
  if (entries) [locale, catalogue] = [tag, new Map(Object.entries(entries))];
}

/** Loads the browser's language, and translates what the page has so far. Call it before the page has any text of users. */
export async function translatePage() {
  await loadLanguage(navigator.languages);
  const language = languageOf(locale);
  Object.assign(document.documentElement, { lang: language, dir: RIGHT_TO_LEFT.includes(language) ? "rtl" : "ltr" });
  for (const element of document.querySelectorAll("body *")) {
    for (const node of [...element.childNodes, ...ATTRIBUTES.map((name) => element.getAttributeNode(name))]) {
      const english = node?.nodeValue?.trim();
      if (node?.nodeValue && english) node.nodeValue = node.nodeValue.replace(english, () => t(english));
    }
  }
}

/**
 * @param {string} english
 * @param {Record<string, string | number>} [values]
 */
export function t(english, values = {}) {
  return (catalogue.get(english) ?? english).replace(PLACEHOLDER, (whole, name) => String(values[name] ?? whole));
}

/**
 * What a node or the player has said in English, as a sentence in the viewer's language; empty if that has none for it.
 * @param {string | null | undefined} message
 */
export function translate(message) {
  if (!message) return "";
  const english = message.replace(/^./, (first) => first.toUpperCase()) + (/[.…]$/.test(message) ? "" : ".");
  if (!catalogue.size) return english;
  const whole = lookUp(english);
  if (whole) return whole;
  const sentences = english.split(". ").map((it) => lookUp(it.replace(/\.?$/, ".")));
  return sentences.every(Boolean) ? sentences.join(" ") : "";
}

/** @param {string} english A text whose values are filled in. */
function lookUp(english) {
  if (catalogue.has(english)) return t(english);
  for (const key of catalogue.keys()) {
    if (!key.includes("{")) continue;
    const pattern = key.replace(/[.()?]/g, "\\$&").replace(PLACEHOLDER, "(?<$1>\\S+)");
    const values = english.match(`^${pattern}$`)?.groups;
    if (values) return t(key, values);
  }
  return "";
}
