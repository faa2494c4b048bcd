// The status of one peer: figures, charts, and what it rejected.

import { html } from './svg.js';
import { Chart } from './chart.js';
import { count, rate, time } from './text.js';

const MEANINGS = {
  malformed: 'invalid', stranger: 'from an unexpected peer', unlisted_publisher: 'of a stream that nobody may publish',
  not_owed: 'neither due nor requested', mismatch: 'not matching the signed digest', duplicate: 'received twice',
  out_of_window: 'too old or too far ahead', over_rate: 'over the allowed rate', too_many_requests: 'over the limit of requests', stopped: 'of a stream that has ended',
};

export class PeerPanel {
  constructor({ facts, charts, refused }) {
    this.facts = facts;
    this.refused = refused;
    this.traffic = new Chart('Traffic');
    this.restore = new Chart('Time to decode');
    this.delay = new Chart('Delay from the source');
    charts.replaceChildren(this.traffic.element, this.restore.element, this.delay.element);
    this.cells = new Map();
  }

  #cell(name, title, number, unit = '', warn = false) {
    let cell = this.cells.get(name);
    if (!cell) {
      cell = html('div', { title }, html('dt', {}, name), html('dd'));
      this.cells.set(name, cell);
      this.facts.append(cell);
    }
    cell.classList.toggle('warn', warn);
    const value = html('span', {}, number);
    cell.lastChild.replaceChildren(value, ...(unit ? [html('small', {}, ` ${unit}`)] : []));
  }

  /** Shows a status with the stream of this number, and its history. */
  show(status, place, history) {
    const stream = status.streams[place];
    this.#cell('Delivered', 'Segments delivered in order, each checked against the digest that the source signed', count(stream.own ? stream.published : stream.delivered), stream.own ? 'published' : 'segments');
    this.#cell('Late', 'Decoded more than 1.5 s after this peer first heard of them', count(stream.late));
    this.#cell('Repaired', 'Decoded after missing shards were requested', count(stream.repaired));
    this.#cell('Missed', 'Did not arrive within 2 s', count(stream.skipped), '', stream.skipped > 0);
    this.#cell('Upload', 'All bytes sent, divided by the bytes of the stream', status.upload_ratio === null ? '–' : status.upload_ratio.toFixed(2), '× stream');
    this.#cell('Buffer', 'Segments decoded that wait for an earlier one', count(stream.buffered), stream.buffered === 1 ? 'segment' : 'segments');
    this.#cell('Links', 'Connected peers, of those that this peer wants', `${status.links_connected}`, `of ${status.links_wanted}`, status.links_connected < status.links_wanted / 2);
    const { watching, relaying, from_peers_ratio: share, saved_bytes: saved } = status.tabs;
    if (watching || saved || this.cells.has('Tabs')) {
      this.#cell('Tabs', 'Browser tabs that watch and verify by a link', count(watching), `${count(relaying)} relay`);
      this.#cell('From peers', 'The share of the stream that these tabs get from each other', share === null ? '–' : Math.round(100 * share), '%');
      this.#cell('Upload saved', 'What tabs got from each other instead of this node', (saved / 1e6).toFixed(1), 'MB');
    }

    const [received, sent] = [history.rates('received'), history.rates('sent')];
    const last = points => points.at(-1)?.[1] ?? 0;
    const figure = (kind, [number, unit], sign = '') => html('span', { class: kind }, sign, html('b', {}, number), ` ${unit}`);
    this.traffic.draw([{ points: received, kind: 'in', area: true }, { points: sent, kind: 'out' }], 20_000,
      [figure('in', rate(last(received)), '↓ '), ' ', figure('out', rate(last(sent)), '↑ ')]);
    this.restore.draw([{ points: history.values('restore'), kind: 'in', area: true }], 100, [figure('', time(stream.restore_ms))]);
    this.delay.draw([{ points: history.values('delay'), kind: 'plain', area: true }], 200, [figure('', time(stream.delay_ms))]);
    this.#showRefused(status);
  }

  #showRefused(status) {
    const kinds = Object.entries(status.refused).filter(([, number]) => number > 0);
    const rows = kinds.map(([kind, number]) => html('li', {}, html('b', {}, count(number)), ` ${MEANINGS[kind] ?? kind}`));
    const text = JSON.stringify(kinds);
    if (this.said === text) return;
    this.said = text;
    this.refused.replaceChildren(rows.length ? html('span', {}, 'Rejected messages: ') : 'No messages rejected.', ...(rows.length ? [html('ul', {}, ...rows)] : []));
  }

  clear() {
    this.facts.replaceChildren();
    this.cells.clear();
    this.refused.replaceChildren();
    this.said = null;
    for (const chart of [this.traffic, this.restore, this.delay]) chart.draw([], 1, []);
  }
}

/** A sample for the history of a peer, from its status. */
export function sample(status, place) {
  const stream = status.streams[place];
  return { t: status.running_ms, received: status.received_bytes, sent: status.sent_bytes, restore: stream.restore_ms, delay: stream.delay_ms };
}

