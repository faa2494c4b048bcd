// The conformance suite of Durable Streams against the node at HAMLET_URL, whose token is HAMLET_TOKEN.

import { DurableStream, stream } from '@durable-streams/client';
import { runConformanceTests } from '@durable-streams/server-conformance-tests';
import { afterEach, beforeEach, expect, test } from 'vitest';

const { HAMLET_URL: baseUrl, HAMLET_TOKEN: token } = process.env;

const LEFT_OUT = [
  [/^Fork - /, 'a topic has one history'],
  [/extend TTL on (read|GET)/, 'reads are not in the log, so members would not agree on when a topic ends'],
  [/CORS preflight/, 'only the routes of watching answer other origins'],
];

// The suite knows no tokens.
const plain = globalThis.fetch;
globalThis.fetch = (url, options = {}) => {
  const headers = new Headers(options.headers);
  headers.set('authorization', `Bearer ${token}`);
  return plain(url, { ...options, headers });
};

beforeEach(({ task, skip }) => {
  const [, why] = LEFT_OUT.find(([name]) => name.test(`${task.suite?.name} ${task.name}`)) ?? [];
  if (why) skip(why);
});

// It makes more topics than a cluster has room for. Tests that run side by side are left alone.
afterEach(async ({ task }) => {
  if (task.concurrent) return;
  const { topics } = await (await fetch(`${baseUrl}/api/v1/topics`)).json();
  await Promise.all(topics.map(({ name }) => fetch(`${baseUrl}/v1/stream/${name}`, { method: 'DELETE' })));
});

runConformanceTests({ baseUrl, longPollTimeoutMs: 59_000 });

test('the client reads back text that takes many records', async () => {
  const [url, text] = [`${baseUrl}/v1/stream/long`, 'grüß €\n'.repeat(20_000)];
  await (await DurableStream.create({ url, contentType: 'text/plain' })).append(text);
  expect(await (await stream({ url, live: false })).text()).toBe(text);
});
