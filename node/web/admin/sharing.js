// The addresses to give out: the channel's, those of a private channel's links, and the moderators'.

import { byId, dateAndTime, field, fill, make, onSubmit, report, write } from "../channel/dom.js";

/**
 * @typedef {import("./admin.js").Overview} Overview
 * @typedef {import("./admin.js").Change} Change
 * @typedef {{ name: string, link: string, until_unix_s: number, server_only: boolean, across_links: boolean }} Link
 */

/** The name of the link whose addresses are shown. */
let chosen = "";

/** @param {Overview} overview */
const longestLink = ({ links }) => [...(links ?? [])].sort((a, b) => b.until_unix_s - a.until_unix_s)[0];
/** @param {Overview} overview */
const chosenLink = (overview) => overview.links?.find(({ name }) => name === chosen) ?? longestLink(overview);

/**
 * The address of one of the channel's pages to give out, under the link that is shown; empty if a private channel has no link.
 * @param {Overview} overview
 * @param {string} page
 */
export function addressOf(overview, page) {
  const link = overview.links ? chosenLink(overview)?.link : `${overview.site}/`;
  return link ? new URL(page + new URL(link).hash, link).href : "";
}

/**
 * The same for the streamer's own use: at this page's site, and under the streamer's own link.
 * @param {Overview} overview
 * @param {string} page
 */
export function ownAddressOf({ own_fragment: fragment }, page) {
  return new URL(fragment ? `${page}#${fragment}` : page, location.href).href;
}

/** @param {Change} change */
export function mountSharing(change) {
  onSubmit("link-form", async () => {
    const name = field("link-name").value.trim().replace(/\s+/g, " ");
    const [seconds, server_only] = [Number(field("link-lasts").value), field("link-server-only").checked];
    await change({ link: { name, seconds, server_only, across_links: field("link-across").checked } }, () => {
      [chosen, field("link-name").value] = [name, ""];
    });
    return "Created. Its addresses are above.";
  });
  const moderators = (/** @type {boolean} */ exist) => () =>
    report(byId("moderators-says"), async () => void (await change({ moderators: exist })));
  byId("add-moderators").onclick = moderators(true);
  byId("revoke-moderators").onclick = () => confirm("Revoke the moderators' link?") && moderators(false)();
}

/**
 * @param {Link} link
 * @param {Change} change
 */
async function revoke({ name, link }, change) {
  if (!confirm(`Revoke "${name}"? Its viewers stop within seconds.`)) return "";
  const { unconfirmed, not_stored: notStored } = await change({ revoke: link });
  const revoked = notStored ? "Revoked, but not stored yet; see the top of this page." : "Revoked.";
  return unconfirmed?.length ? `${revoked} These nodes are told when they return: ${unconfirmed.join(", ")}` : revoked;
}

/**
 * @param {Overview} overview
 * @param {Change} change
 */
export function showSharing(overview, change) {
  const [{ links, site, moderator_key: key }, link] = [overview, chosenLink(overview)];
  const embed = addressOf(overview, "embed");
  const values = {
    link: addressOf(overview, "./"),
    playlist: embed && addressOf(overview, "hls/live.m3u8").replace(/#([^.]*).*/, "?ticket=$1"),
    embed:
      embed &&
      `<iframe src="${embed}" width="640" height="400" title="Live video" allow="autoplay; fullscreen" style="border:0;max-width:100%"></iframe>`,
    overlay: ownAddressOf(overview, "chat"),
    moderators: key ? `${site}/admin#${key}` : "",
  };
  for (const [id, value] of Object.entries(values)) if (field(id).value !== value) field(id).value = value;
  byId("page").setAttribute("href", overview.page_fragment ? `./#${overview.page_fragment}` : "./");
  write(byId("shared"), links ? (link?.name ?? "no link works") : "anybody can watch");
  write(byId("stored-link"), link ? `A title links to its recording, for those who have "${link.name}".` : "");
  byId("private").hidden = !links;
  byId("add-moderators").hidden = Boolean(key);
  byId("with-moderators").hidden = !key;

  const create = (/** @type {Link} */ listed) => {
    const { name, until_unix_s: until, server_only: isDirect, across_links: isAcross } = listed;
    const relays = isDirect ? " · server only" : isAcross ? " · relays across links" : "";
    const facts = make("small", {}, `expires ${dateAndTime(1000 * until)}${relays}`);
    const show = make("button", { type: "button", ariaLabel: `Show ${name}` }, "Show");
    const onclick = () => report(byId("links-says"), () => revoke(listed, change));
    const remove = make("button", { type: "button", ariaLabel: `Revoke ${name}`, onclick }, "Revoke");
    return make("li", {}, make("p", {}, make("bdi", {}, name), facts), make("span", {}, show, remove));
  };
  for (const [row, { name }] of fill(byId("link-list"), links ?? [], ({ link }) => link, create)) {
    row.classList.toggle("chosen", name === link?.name);
    /** @type {HTMLElement} */ (row.querySelector("button")).onclick = () => {
      chosen = name;
      showSharing(overview, change);
      field("link").focus();
    };
  }
}
