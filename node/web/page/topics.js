// The topics of this peer's cluster, the newest records of one, and the pipes between them.

import { get } from './feed.js';
import { html } from './svg.js';
import { count } from './text.js';

/** How often to ask, in milliseconds. */
const EVERY = 1000;
/** How many records are shown, and how much of each. */
const [RECORDS, LETTERS] = [8, 120];

/** Shows the topics in `card` from now on, while there are any. */
export function followTopics(card) {
  let chosen = null;
  let drawn = '';
  const look = async () => {
    const { topics, writable } = await get('api/v1/topics');
    card.hidden = !topics.length;
    if (card.hidden) return;
    const { name, first, held } = topics.find(topic => topic.name === chosen) ?? topics[0];
    const [{ records }, pipes] = await Promise.all([
      get(`api/v1/topics/${name}/records?offset=${Math.max(first, held - RECORDS)}&count=${RECORDS}`),
      get('api/v1/pipes'),
    ]);
    const now = JSON.stringify([topics, writable, name, pipes]);
    if (now === drawn) return;
    drawn = now;
    const focused = card.querySelector(':focus')?.value;
    card.replaceChildren(
      html('div', { class: 'headline' }, html('h2', {}, 'Topics'), html('p', { class: 'role' }, writable ? 'kept by every member of this cluster' : 'too few members are up: nothing can be appended')),
      table(['topic', '#first', '#next', '#signed'], topics.map(topic => [pick(topic, name), topic.first, topic.end, topic.certified])),
      html('h3', {}, records.length ? `Newest records of ${name}` : `${name} has no records`),
      table(['#offset', 'time', 'key', 'value'], records.map(({ offset, unix_ms, key, value }) => [offset, new Date(unix_ms).toLocaleTimeString(), shown(key), shown(value)])),
      ...(pipes.length ? [html('h3', {}, 'Pipes at this node')] : []),
      table(['pipe', '#in/s', '#out/s', '#lag', '#restarts', 'state'], pipes.map(pipe => [`${pipe.from} → ${pipe.to}`, pipe.in_per_s, pipe.out_per_s, pipe.lag_records, pipe.restarts, pipe.standby ? 'stands by' : 'runs'])),
    );
    [...card.querySelectorAll('button')].find(button => button.value === focused)?.focus({ preventScroll: true });
  };
  card.onclick = ({ target }) => {
    chosen = target.closest('button')?.value ?? chosen;
    look().catch(() => {});
  };
  const again = async () => {
    const failure = document.hidden ? null : await look().catch(error => error);
    if (failure?.status === 401) {
      card.hidden = false;
      return card.replaceChildren(html('h2', {}, 'Topics'), html('p', {}, 'To see topics, open the link that `hamlet status` prints: it contains the token.'));
    }
    // Only closed networks have topics.
    if (failure?.status !== 404 || drawn) setTimeout(again, EVERY);
  };
  again();
}

function pick({ name, settings }, chosen) {
  const generation = settings.continues ? ` (generation ${settings.continues.generation})` : '';
  return html('button', { type: 'button', value: name, 'aria-pressed': name === chosen }, name + generation);
}

function shown(data) {
  if (typeof data !== 'string') return data ? '(bytes)' : '';
  return data.length > LETTERS ? `${data.slice(0, LETTERS)}…` : data;
}

/** Columns of numbers have a # before their heads. */
function table(heads, rows) {
  const cell = (name, content, column) => html(name, { class: heads[column][0] === '#' ? 'number' : null }, typeof content === 'number' ? count(content) : content);
  const row = (name, cells) => html('tr', {}, ...cells.map((content, column) => cell(name, content, column)));
  return rows.length ? html('div', { class: 'scroll' }, html('table', {}, row('th', heads.map(head => head.replace('#', ''))), ...rows.map(cells => row('td', cells)))) : '';
}
