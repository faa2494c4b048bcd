import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { LANGUAGES, loadLanguage, locale, t, translate } from "../lang/language.js";
import { explain } from "../viewer/status.js";
import { foreignSentences, ownTexts } from "./messages.js";

const FOLDER = new URL("../lang/", import.meta.url);
const placeholders = (/** @type {string} */ text) => (text.match(/\{\w+\}/g) ?? []).sort();
const shape = (/** @type {string} */ text) => text.replace(/\{\w+\}/g, "{}");

/**
 * Returns the files that were fetched.
 * @param {import("node:test").TestContext} context
 * @param {string[]} preferred
 */
async function speak({ mock }, ...preferred) {
  const fetched = mock.method(globalThis, "fetch", async (/** @type {URL} */ url) => new Response(readFileSync(url)));
  await loadLanguage(preferred);
  return fetched.mock.calls.map((call) => String(call.arguments[0]).split("/").at(-1));
}

test("each catalogue is listed, and served", () => {
  const files = readdirSync(FOLDER).filter((name) => name.endsWith(".json"));
  assert.deepEqual(
    files.sort(),
    LANGUAGES.map((language) => `${language}.json`),
  );
  const served = readFileSync(new URL("../src/lib.rs", FOLDER), "utf8");
  assert.deepEqual(
    files.filter((name) => !served.includes(`"/lang/${name}"`)),
    [],
  );
});

for (const language of LANGUAGES) {
  test(`${language} has all that a viewer's page says, and nothing else`, async (context) => {
    /** @type {Record<string, string>} */
    const entries = JSON.parse(readFileSync(new URL(`${language}.json`, FOLDER), "utf8"));
    await speak(context, language);
    const missing = [
      ...ownTexts().filter((text) => !entries[text]),
      ...foreignSentences().filter((sentence) => !translate(sentence.replace(/\{\w+\}/g, "7"))),
    ];
    assert.deepEqual(missing, []);
    const room = readFileSync(new URL("../../channel/src/chat/room.rs", FOLDER), "utf8");
    assert.ok(room.includes(`"${entries.Streamer}"`), "the badge is no name for a viewer");
    const said = new Set([...ownTexts(), ...foreignSentences()].map(shape));
    assert.deepEqual(
      Object.keys(entries).filter((key) => !said.has(shape(key))),
      [],
    );
    for (const [key, text] of Object.entries(entries)) assert.deepEqual(placeholders(text), placeholders(key), key);
  });
}

test("a viewer loads the first language that there is, and no file for English", async (context) => {
  assert.deepEqual(await speak(context, "ja", "pt-BR", "de"), ["pt.json"]);
  assert.deepEqual([locale, t("Show {number}", { number: 3 })], ["pt-BR", "Transmissão 3"]);
  assert.deepEqual(await speak(context, "zh-TW", "zh"), ["zh.json"]);
  assert.deepEqual(await speak(context, "zh-TW", "zh", "en"), []);
  assert.deepEqual(await speak(context, "en-GB", "de"), []);
  assert.equal(t("Show {number}", { number: "$& {x}" }), "Show $& {x}");
});

test("English stays if the catalogue does not come", async ({ mock }) => {
  mock.method(globalThis, "fetch", async () => Response.json({ error: "busy" }, { status: 429 }));
  await loadLanguage(["ar"]);
  assert.deepEqual([locale, translate("the link has ended")], ["en", "The link has ended."]);
});

test("a node's words are translated with their values, or give way to a sentence that is", async (context) => {
  await speak(context, "de");
  assert.equal(translate("You can write again in 12 s."), "Sie können in 12 s wieder schreiben.");
  const message = "This device is too busy for the stream. Close other tabs and programs.";
  assert.match(explain({ state: "stalled", message }), /^Dieses Gerät .* Programme\.$/);
  assert.equal(explain({ state: "waiting", message: "no peer is reachable" }), "Warten auf den Stream.");
  assert.equal(explain({ state: "failed", message: "Why." }), "Das Video kann nicht abgespielt werden. Why.");
});
