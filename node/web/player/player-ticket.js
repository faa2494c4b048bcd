// Shows a ticket to a node. The scripts keep it in the query of their addresses, but proxies log addresses, so it leaves in a header.

/** A ticket that expires within hours, for playlists. Empty unless the link's own lasts long. */
let playlistTicket = "";

/**
 * @param {string | URL} url
 * @returns {[URL, string | null]} The address without its ticket, and that.
 */
function split(url) {
  const address = new URL(url, document.baseURI);
  const ticket = address.searchParams.get("ticket");
  address.searchParams.delete("ticket");
  return [address, ticket];
}

/**
 * As `fetch`.
 * @param {string | URL} url
 * @param {RequestInit} [options]
 */
export function fetchWithTicket(url, options) {
  const [address, ticket] = split(url);
  if (!ticket) return fetch(url, options);
  const headers = new Headers(options?.headers);
  headers.set("x-hamlet-ticket", ticket);
  return fetch(address, { ...options, headers });
}

/**
 * A script can set only one header of a WebSocket: its list of subprotocols.
 * @param {URL} url
 */
export function socketWithTicket(url) {
  const [address, ticket] = split(url);
  return new WebSocket(address, ticket ? ["hamlet.ticket", ticket] : []);
}

/** @param {string} ticket */
export function setPlaylistTicket(ticket) {
  playlistTicket = ticket;
}

/**
 * The address of a playlist for the browser's own player or a television set, which send no header.
 * @param {URL} url
 */
export function forPlayers(url) {
  const address = new URL(url);
  if (playlistTicket) address.searchParams.set("ticket", playlistTicket);
  return address.href;
}
