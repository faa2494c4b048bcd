// The parts for demonstrations only: a table of all peers, and buttons to make them fail.

import { ignoreSecondClicks } from '../channel/clicks.js';
import { post, token } from './feed.js';
import { html } from './svg.js';
import { count, percent, plural } from './text.js';

/** The buttons for a peer in each state: request, text and explanation. */
const ACTS = {
  honest: [['silence', 'Silence it', 'It relays nothing, so its parents soon stop serving it, and it is evicted'], ['kill', 'Kill it', 'It stops at once, without telling anybody']],
  silent: [['speak', 'Let it relay', 'It relays its share again'], ['kill', 'Kill it', 'It stops at once, without telling anybody']],
  dead: [['revive', 'Restart it', 'It comes back with the same key']],
};

export class Demo {
  constructor({ acts, all, table, verdict, warn, onPick }) {
    Object.assign(this, { acts, table, verdict, warn, onPick });
    this.allowed = Boolean(token());
    acts.hidden = all.hidden = false;
    this.rows = [];
    this.lines = new Map();
    this.late = [];
    this.#head();
    ignoreSecondClicks();
  }

  #head() {
    const columns = ['Peer', 'Cluster', 'State', 'Plays', 'Delivered', 'Late', 'Missed', 'Repaired', 'Upload', 'Links'];
    const cell = (name, at) => html('th', { scope: 'col', class: at > 3 ? 'number' : null }, name);
    this.body = html('tbody');
    this.table.replaceChildren(html('thead', {}, html('tr', {}, ...columns.map(cell))), this.body);
  }

  /** Takes a row for every peer. `front` is the peer that answers players, if a term can replace the clusters. */
  take(rows, focus, front) {
    Object.assign(this, { rows, front });
    if (!rows.length) return this.stop();
    const honest = rows.filter(row => row.state === 'honest');
    const playing = honest.filter(row => row.plays).length;
    const number = state => rows.filter(row => row.state === state).length;
    const [silent, dead] = [number('silent'), number('dead')];
    const evicted = rows.filter(row => row.isEvicted).length;
    const parts = [
      playing === honest.length && playing > 0
        ? html('b', {}, `All ${count(honest.length)} honest peers are playing`)
        : html('span', { class: 'bad' }, `${count(playing)} of ${plural(honest.length, 'honest peer')} playing`),
      html('span', { class: 'count' }, `${silent} silent (${percent(silent / rows.length)})${evicted ? `, ${evicted} of them evicted` : ''} · ${dead} gone`),
    ];
    const said = parts.map(part => part.textContent).join(' ');
    if (this.said !== said) {
      this.said = said;
      this.verdict.replaceChildren(...parts);
    }
    this.#list(focus);
    this.#offer(focus);
  }

  /** Says that the demonstration has stopped, until rows come again. */
  stop() {
    this.said = this.offered = this.verdict.textContent = 'The demonstration has stopped';
    this.acts.replaceChildren();
  }

  #list(focus) {
    for (const [peer, line] of this.lines) {
      if (this.rows.some(row => row.peer === peer)) continue;
      line.element.remove();
      this.lines.delete(peer);
    }
    for (const row of this.rows) {
      let line = this.lines.get(row.peer);
      if (!line) {
        const pick = html('button', { type: 'button' }, String(row.peer));
        pick.addEventListener('click', () => this.onPick(row.peer));
        line = { element: html('tr', {}, html('td', {}, pick)), cells: [] };
        for (let at = 1; at < 10; at++) line.cells.push(line.element.appendChild(html('td', { class: at > 3 ? 'number' : null })));
        this.lines.set(row.peer, line);
        this.body.append(line.element);
      }
      const gone = row.state === 'dead';
      const texts = [row.cluster, gone ? 'gone' : row.isEvicted ? 'evicted' : row.state, gone ? '–' : row.state === 'source' ? 'sends' : row.plays ? 'yes' : 'no',
        ...(gone ? Array(6).fill('–') : [count(row.delivered), count(row.late), count(row.skipped), count(row.repaired),
          row.upload_ratio === null ? '–' : `${row.upload_ratio.toFixed(2)} ×`, `${row.links_connected} of ${row.links_wanted}`])];
      texts.forEach((text, at) => {
        if (line.cells[at].textContent !== String(text)) line.cells[at].textContent = text;
      });
      line.cells[1].className = `state ${row.state}`;
      line.element.classList.toggle('me', row.peer === focus);
    }
  }

  #offer(focus) {
    const row = this.rows.find(row => row.peer === focus);
    const state = `${focus} ${row?.state}`;
    if (!row || this.offered === state) return;
    this.offered = state;
    const had = document.activeElement?.dataset.act;
    const button = (act, text, title, does, main = false) => {
      const made = html('button', { type: 'button', title, class: main ? 'main' : null, 'data-act': act }, text);
      made.disabled = !this.allowed;
      made.addEventListener('click', does);
      return made;
    };
    const own = (ACTS[row.state] ?? []).map(([act, text, title], at) => button(act, text, title, () => this.#do(focus, act), at === 0));
    const apart = html('div', { class: 'apart' },
      button('most', 'Silence 30 %', 'Silences random peers until 30 % of all are silent', () => this.#silence(0.3)),
      ...(this.front === null ? [] : [button('home', 'Send 90 % home', 'Nine viewers in ten vanish without a goodbye; the rest play on, and get new clusters', () => this.#sendHome(focus))]),
      button('heal', 'Heal all', 'Lets silent peers relay again, and restarts dead ones', () => this.#heal()));
    const note = row.state === 'source' ? [html('span', { class: 'role' }, 'The source cannot be stopped: without it there is nothing to watch.')] : [];
    const hint = this.allowed ? [] : [html('p', { class: 'role' }, 'To control peers, open the link that `hamlet demo` printed: it contains the token.')];
    this.acts.replaceChildren(...own, ...note, apart, ...hint);
    // Keeps the keyboard focus.
    if (had) (this.acts.querySelector(`[data-act="${had}"]`) ?? this.acts.querySelector('button'))?.focus();
  }

  async #do(peer, act) {
    try {
      await post(`api/v1/peers/${peer}/${act}`);
      this.warn('');
    } catch (error) {
      this.warn(`Peer ${peer}: ${error.message}`);
    }
  }

  async #silence(share) {
    const honest = this.rows.filter(row => row.state === 'honest').map(row => row.peer);
    let missing = Math.round(share * this.rows.length) - this.rows.filter(row => row.state === 'silent').length;
    while (missing-- > 0 && honest.length) {
      const [peer] = honest.splice(Math.floor(Math.random() * honest.length), 1);
      await this.#do(peer, 'silence');
    }
  }

  /** Kills nine viewers in ten. The selected peer and the one that answers players stay first. */
  async #sendHome(focus) {
    const viewers = this.rows.filter(row => row.state === 'honest' || row.state === 'silent').map(row => row.peer);
    const others = viewers.filter(peer => peer !== focus && peer !== this.front);
    let leaving = Math.round(0.9 * viewers.length);
    while (leaving-- > 0 && others.length) {
      const [peer] = others.splice(Math.floor(Math.random() * others.length), 1);
      await this.#do(peer, 'kill');
    }
  }

  async #heal() {
    for (const row of this.rows) {
      if (row.state === 'silent') await this.#do(row.peer, 'speak');
      if (row.state === 'dead') await this.#do(row.peer, 'revive');
    }
  }
}
