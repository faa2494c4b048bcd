// The chat beside the video. It is read at the node that serves the video, and written at the source's.

import { isOwn } from "../channel/channel.js";
import { byId, field, onSubmit, request, write } from "../channel/dom.js";
import { t, translate } from "../lang/language.js";
import { Input, Verifier } from "../tab/verifier.js";
import { recall, remember } from "../viewer/storage.js";
import { follow } from "./connection.js";
import { showMessages } from "./messages.js";

const AUTHOR = "hamlet-chat";

/** @returns {{ token: string, name: string }} */
function rememberedAuthor() {
  const fresh = { token: crypto.getRandomValues(new Uint32Array(4)).join("-"), name: "" };
  return { ...fresh, ...Object(recall(AUTHOR)) };
}

/**
 * @param {Verifier} verifier
 * @param {import("./connection.js").Message} message
 */
function isSigned(verifier, { id, name, text, signed }) {
  try {
    const [{ bytes }] = verifier.handle(
      Input.chat,
      0,
      Uint8Array.from(atob(signed ?? ""), (it) => it.charCodeAt(0)),
    );
    return JSON.stringify(JSON.parse(new TextDecoder().decode(bytes))) === JSON.stringify([id, name, text]);
  } catch {
    return false;
  }
}

/**
 * Shows the chat from now on.
 * @param {object} options
 * @param {string} options.ownUrl The stream's address at the page's own node.
 * @param {() => string | null} options.servingUrl That at the node in use, if it has the chat.
 * @param {Uint8Array} [options.fingerprint]
 * @param {boolean} options.isChannel Whether the page's own node is the source's.
 */
export function mountChat({ ownUrl, servingUrl, fingerprint, isChannel }) {
  const [author, name, text] = [rememberedAuthor(), field("chat-name"), field("chat-text")];
  let [site, wasLost] = [".", false];
  name.value = author.name;
  // A phone is turned, or shows its keyboard.
  new ResizeObserver(([{ target }]) => target.scrollTo(0, target.scrollHeight)).observe(byId("messages"));
  onSubmit("chat-form", async () => {
    remember(AUTHOR, author);
    const [sent, sentAs] = [text.value, name.value];
    const ticket = new URL(ownUrl).searchParams.get("ticket");
    const body = JSON.stringify({ ...author, name: sentAs, text: sent });
    await request(`${site}/chat?ticket=${ticket}`, { method: "POST", body }).catch(({ message }) => {
      throw new Error(translate(message) || message);
    });
    remember(AUTHOR, Object.assign(author, { name: sentAs }));
    text.value = text.value.replace(sent, "");
    byId("messages").scrollTop = byId("messages").scrollHeight;
    return "";
  });

  /** @type {Parameters<typeof follow>[0]} */
  const find = async (failures) => {
    const url = failures % 2 ? null : servingUrl();
    const verifier = url && !isOwn(url) && fingerprint && (await Verifier.load(fingerprint).catch(() => null));
    // The node that sent this page is trusted anyway.
    return verifier
      ? { url, isGenuine: (message) => isSigned(verifier, message) }
      : { url: ownUrl, isGenuine: () => true };
  };
  /** @type {Parameters<typeof follow>[1]} */
  const show = (messages, rules) => {
    showMessages(byId("messages"), messages);
    if (wasLost) byId("chat-form").querySelector("output")?.replaceChildren();
    wasLost = false;
    write(
      byId("chat-state"),
      rules?.slow_s ? t("Slow mode: one message in {seconds} s", { seconds: rules.slow_s }) : "",
    );
    if (rules && !isChannel) site = rules.site;
  };
  follow(find, show, () => {
    wasLost = true;
    write(byId("chat-state"), t("Reconnecting …"));
  });
}
