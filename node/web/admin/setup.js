// What it takes to go live: the stream key, a preview, the consent to forward ports and to get a certificate, a tunnel, and whether outsiders can connect.

import { byId, field, make, onSubmit, report, write } from "../channel/dom.js";
import { addressOf, ownAddressOf } from "./sharing.js";

/** Where the preview is loaded from. */
let embed = "";
let isPrivate = false;
/** @type {string | null} */
let tunnel = null;

const TRUST =
  "Trust this tunnel with your private channel? Unless its provider leaves TLS to this machine, it can read the video, the chat and the links.";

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
  const answer = (/** @type {string} */ says, /** @type {object} */ given, done = "") =>
    report(byId(says), () => change(given).then(() => done));
  byId("consent-yes").onclick = () => answer("consent-says", { open: true });
  byId("consent-no").onclick = () => answer("consent-says", { open: false });
  byId("forward-ports").onchange = () => answer("forward-says", { forward_ports: field("forward-ports").checked });
  byId("certificate").onchange = () => answer("forward-says", { certificate: field("certificate").checked });
  onSubmit("tunnel-form", async () => {
    const site = field("tunnel").value.trim();
    if (!site || !isPrivate || confirm(TRUST)) await change({ tunnel: site });
    return "";
  });
  byId("try-again").onclick = () =>
    answer("forward-says", { certificate: true }, "Asked again. That takes up to a minute.");
}

/** @param {import("./admin.js").Overview} overview */
export function showSetup(overview) {
  const { reached_from_outside: isReached, outside, reach } = overview;
  const { if_forwarded: ifForwarded, if_certified: ifCertified } = overview;
  const [heading, text] = overview.question ?? ["", ""];
  byId("consent").hidden = !heading;
  write(byId("question"), heading);
  write(byId("if-agreed"), text);
  isPrivate = Boolean(overview.links);
  byId("tunnel-form").hidden = !overview.may_tunnel;
  // What is being typed stays.
  if (tunnel !== overview.tunnel) field("tunnel").value = overview.tunnel ?? "";
  tunnel = overview.tunnel;
  byId("forwarding").hidden = !ifForwarded;
  field("forward-ports").checked = Boolean(overview.forwards_ports);
  byId("certifying").hidden = !ifCertified || Boolean(tunnel);
  field("certificate").checked = Boolean(overview.accepts_terms);
  write(byId("if-certified"), overview.accepts_terms ? "" : (ifCertified ?? ""));
  byId("try-again").hidden = !(reach.has_failed && ifCertified && overview.accepts_terms && !tunnel);
  const link = addressOf(overview, "./");
  const lan = overview.lan && link && `${overview.lan}/${new URL(link).hash}`;
  write(byId("lan"), lan ? `If the link does not open in your own network, use ${lan} there.` : "");
  write(byId("caution"), overview.caution?.replace(/^./, (it) => it.toUpperCase()) ?? "");
  const before = embed;
  embed = ownAddressOf(overview, "embed");
  if (embed !== before) byId("preview").querySelector("iframe")?.setAttribute("src", embed);
  const visits = isReached ? "Outsiders can connect." : "No outsider has connected yet.";
  write(byId("reach"), reach.has_failed ? "This needs attention." : visits);
  byId("reach").classList.toggle("warn", reach.has_failed || !isReached);
  const check = `${outside} To check, open your link on a phone with Wi-Fi turned off.`;
  write(
    byId("outside"),
    reach.has_failed ? outside : isReached ? "Somebody on the Internet has opened your page." : check,
  );
}
