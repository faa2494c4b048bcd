// Requests to the node. If it needs a token, the page's address has it after the #, which browsers do not send; it stays in this tab.

const STORE = 'hamlet-token';

/** The token of this tab, if it has one. */
export function token() {
  const given = new URLSearchParams(location.hash.slice(1)).get('token');
  if (given) {
    sessionStorage.setItem(STORE, given);
    history.replaceState(null, '', location.pathname + location.search);
  }
  return sessionStorage.getItem(STORE);
}

export function keepToken(text) {
  sessionStorage.setItem(STORE, text.trim());
}

function headers() {
  const own = token();
  return own ? { Authorization: `Bearer ${encodeURI(own)}` } : {};
}

/** The node refused a request with this HTTP status. */
export class Refused extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

async function accepted(response) {
  if (response.ok) return response;
  let message = `the node answered ${response.status}`;
  try {
    message = (await response.json()).error ?? message;
  } catch { /* Not JSON: the number has to do. */ }
  throw new Refused(response.status, message);
}

export async function get(path) {
  return (await accepted(await fetch(path, { headers: headers() }))).json();
}

export async function post(path) {
  return (await accepted(await fetch(path, { method: 'POST', headers: headers() }))).json();
}

/** Parses server-sent events. */
export class Parser {
  #rest = '';

  /** The events that are complete with this text. */
  push(text) {
    const parts = (this.#rest + text).split('\n\n');
    this.#rest = parts.pop();
    return parts.flatMap(part => {
      const event = { name: 'message', data: '' };
      for (const line of part.split('\n')) {
        if (line.startsWith('event:')) event.name = line.slice(6).trim();
        if (line.startsWith('data:')) event.data += line.slice(5).trimStart();
      }
      return event.data ? [event] : [];
    });
  }
}

/** Waits until the page is visible. */
async function seen() {
  while (document.hidden) await new Promise(resolve => document.addEventListener('visibilitychange', resolve, { once: true }));
}

/**
 * Follows events until the returned `close` is called, and reconnects if the node goes away. Calls `on(name, data)` for each event, and
 * `onLink(up, error)` when events begin or cease to come. Only a visible page keeps its connection, since browsers allow six connections to
 * a host for all their tabs.
 */
export function follow(path, on, onLink) {
  const closing = new AbortController();
  let request = new AbortController();
  document.addEventListener('visibilitychange', () => document.hidden && request.abort(), { signal: closing.signal });
  (async () => {
    let pause = 500;
    for (;;) {
      await seen();
      if (closing.signal.aborted) return;
      request = new AbortController();
      let why;
      try {
        const response = await accepted(await fetch(path, { headers: headers(), signal: request.signal }));
        onLink(true);
        pause = 500;
        const [parser, decoder, reader] = [new Parser(), new TextDecoder(), response.body.getReader()];
        for (;;) {
          const { value, done } = await reader.read();
          if (done) break;
          for (const event of parser.push(decoder.decode(value, { stream: true }))) on(event.name, JSON.parse(event.data));
        }
      } catch (error) {
        why = error;
      }
      if (closing.signal.aborted) return;
      if (request.signal.aborted) continue;
      onLink(false, why);
      await new Promise(resolve => setTimeout(resolve, pause));
      pause = Math.min(2 * pause, 8000);
    }
  })();
  return {
    close: () => {
      closing.abort();
      request.abort();
    },
  };
}
