/** OpenAI's SDK on a server of the test, with `fetch` as the control. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { text } from 'node:stream/consumers';
import test from 'node:test';

import { runFinalizers } from '../lib/garbage.mjs';
import { load } from '../lib/package.mjs';
import { inRoot, run } from '../lib/projects/project.mjs';
import { reply, startOrigin } from '../lib/servers/origin.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../lib/wait.mjs';

const cwd = inRoot('target/soak-sdk');
await cp(new URL('sdk', import.meta.url), cwd, { recursive: true });
await run('npm', ['ci', '--silent', '--prefer-offline', '--no-audit'], { cwd });

const need = createRequire(inRoot('target/soak-sdk/package.json'));
const { OpenAI, toFile } = need('openai');
const { createCache } = await load('tidecache/http');

const JSON_TYPE = { 'content-type': 'application/json' };
const event = (content) => `data: ${JSON.stringify({ choices: [{ delta: { content } }] })}\n\n`;

/** Resolves with a client, and with the server's responses that stream. */
async function start(t, fetch) {
  const streams = [];
  const origin = await startOrigin(t, async (request, response, { pathname }) => {
    const sent = await text(request);
    if (pathname === '/files') return reply(response, JSON_TYPE, JSON.stringify({ sent }));
    if (pathname === '/models/small') {
      return reply(response, { ...JSON_TYPE, 'cache-control': 'max-age=600' }, '{"id":"small"}');
    }
    streams.push(response);
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(event('high'));
  });
  const options = { apiKey: 'made-up', maxRetries: 0, timeout: ENDLESS_TIMEOUT_MS };
  const client = new OpenAI({ ...options, baseURL: origin.url, fetch });
  const question = { model: 'small', messages: [{ role: 'user', content: 'Tide?' }], stream: true };
  const chat = (signal) => client.chat.completions.create(question, { signal });
  return { client, chat, streams, origin };
}

async function wordsOf(stream, onWord) {
  const words = [];
  for await (const { choices } of stream) {
    words.push(choices[0].delta.content);
    await onWord?.();
  }
  return words;
}

for (const [name, make] of Object.entries({
  fetch: () => fetch,
  'cache.fetch': () => createCache().fetch(fetch),
})) {
  test(`${name}: a stream that is read after a collection is whole`, async (t) => {
    const { chat, streams } = await start(t, make());
    const stream = await chat();
    await runFinalizers();
    streams[0].end(`${event('tide')}data: [DONE]\n\n`);
    assert.deepEqual(await wordsOf(stream), ['high', 'tide']);
  });

  test(`${name}: an abort after a collection ends the stream and its connection`, async (t) => {
    const { chat, streams } = await start(t, make());
    const user = new AbortController();
    const stop = () => runFinalizers().then(() => user.abort());
    const reading = wordsOf(await chat(user.signal), stop);
    await until('the connection is closed', () => streams[0].closed);
    assert.deepEqual(await reading, ['high']);
  });

  test(`${name}: a file is uploaded`, async (t) => {
    const { client } = await start(t, make());
    const file = await toFile(Buffer.from('high tide'), 'a.txt');
    assert.match((await client.files.create({ file, purpose: 'batch' })).sent, /high tide/);
  });

  test(`${name}: a fresh response is requested again only without the cache`, async (t) => {
    const { client, origin } = await start(t, make());
    for (let call = 0; call < 2; call++) {
      assert.equal((await client.models.retrieve('small')).id, 'small');
    }
    assert.equal(origin.asked.length, name === 'fetch' ? 2 : 1);
  });
}
