// What it takes to go live: the stream key, a preview, the consent to forward ports, and whether outsiders can connect.

import { byId, field, make, report, write } from "../channel/dom.js";
import { ownAddressOf } from "./sharing.js";

/** Where the preview is loaded from. */
let embed = "";

/** @param {import("./admin.js").Change} change */
async function toggleKey(change) {
  const isShown = !byId("keys").hidden;
  const { encoder_server: server, encoder_key: key, studio } = isShown ? {} : await change({ stream_key: {} });
  [field("server").value, field("stream-key").value] = [server ?? "", key ?? ""];
  byId("camera").setAttribute("href", studio ?? "");
  byId("keys").hidden = isShown;
  write(byId("show-key"), isShown ? "Show server and stream key" : "Hide stream key");
}

function togglePreview() {
  const isShown = byId("preview").hasChildNodes();
  const frame = make("iframe", { src: embed, title: "Preview", allow: "autoplay; fullscreen" });
  byId("preview").replaceChildren(...(isShown ? [] : [frame]));
  write(byId("show-preview"), isShown ? "Show preview" : "Hide preview");
}

/** @param {import("./admin.js").Change} change */
export function mountSetup(change) {
  byId("show-key").onclick = () => report(byId("key-says"), () => toggleKey(change));
  byId("show-preview").onclick = togglePreview;
  const answer = (/** @type {string} */ says, /** @type {boolean} */ isAllowed) =>
    report(byId(says), async () => void (await change({ forward_ports: isAllowed })));
  byId("consent-yes").onclick = () => answer("consent-says", true);
  byId("consent-no").onclick = () => answer("consent-says", false);
  byId("forward-ports").onchange = () => answer("forward-says", field("forward-ports").checked);
}

/** @param {import("./admin.js").Overview} overview */
export function showSetup(overview) {
  const { reached_from_outside: isReached, outside } = overview;
  const { if_forwarded: ifForwarded, forwards_ports: forwards } = overview;
  byId("consent").hidden = !ifForwarded || forwards !== null;
  write(byId("if-forwarded"), ifForwarded ?? "");
  byId("forwarding").hidden = !ifForwarded;
  field("forward-ports").checked = Boolean(forwards);
  write(byId("caution"), overview.caution?.replace(/^./, (it) => it.toUpperCase()) ?? "");
  const before = embed;
  embed = ownAddressOf(overview, "embed");
  if (embed !== before) byId("preview").querySelector("iframe")?.setAttribute("src", embed);
  write(byId("reach"), isReached ? "Outsiders can connect." : "No outsider has connected yet.");
  byId("reach").classList.toggle("warn", !isReached);
  const check = "To check, open your link on a phone with Wi-Fi turned off.";
  write(byId("outside"), isReached ? "Somebody on the Internet has opened your page." : `${outside} ${check}`);
}
