/** Behind Hono and Fastify, the request after a refresh gets the new response. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';

import { virtualTest } from '../../lib/time/virtual-time.mjs';
import { load } from '../lib/apps.mjs';
import { FRAMEWORKS } from '../lib/frameworks.mjs';

const { createCache } = await load('tidecache/http');
const { responseCache } = await load('tidecache/fastify');
const { fastify } = await load('fastify');

const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-refreshed-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const STORAGES = {
  memory: () => 'memory',
  'a folder': () => ({ directory: mkdtempSync(path.join(folder, 'cache-')) }),
};
const STORED = { 'cache-control': 's-maxage=600' };
const REFRESH = { 'cache-control': 'no-cache' };

/** Returns a stream of `count` chunks of 64 kB that consist of `letter`. */
const streamOf = (letter, count) =>
  ReadableStream.from(Array.from({ length: count }, () => Buffer.alloc(65_536, letter)));

for (const [framework, appOf] of Object.entries(FRAMEWORKS)) {
  for (const [name, storage] of Object.entries(STORAGES)) {
    virtualTest(`${framework}, ${name}: no request gets what a refresh has replaced`, async () => {
      const cache = createCache({ shared: true, storage: storage() });
      let next;
      const send = await appOf(cache, () => next);
      const read = async (body, asked = {}, fields = STORED) => {
        next = { body, fields };
        return (await send(asked)).body[0];
      };
      await read('a');
      const bodies = { b: 'b', c: streamOf('c', 3), d: streamOf('d', 40) };
      for (const [letter, body] of Object.entries(bodies)) {
        assert.deepEqual([await read(body, REFRESH), await read('x')], [letter, letter]);
      }
      await read('e', { 'cache-control': 'max-age=0' });
      assert.equal(await read('x'), 'e');
      await read('f', REFRESH, { 'cache-control': 'no-store' });
      assert.equal(await read('g'), 'g');
      await cache.close();
    });
  }
}

test('a client that has all bytes does not get the old response before the stream ends', async () => {
  const app = fastify({ forceCloseConnections: true });
  await app.register(responseCache, { cache: createCache({ shared: true, storage: 'memory' }) });
  const texts = ['old', 'new'];
  let stream;
  // Each stream ends only after the next request has arrived.
  app.addHook('onRequest', async () => void setImmediate((last) => last?.end(), stream));
  app.get('/', (_, reply) => {
    stream = new PassThrough();
    stream.write(texts.shift());
    return reply.headers({ ...STORED, 'content-length': 3 }).send(stream);
  });
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const read = (headers) =>
    new Promise((resolve, reject) => {
      const options = { headers, agent: new Agent({ keepAlive: true }) };
      get(url, options, (response) => resolve(text(response))).on('error', reject);
    });
  try {
    assert.deepEqual([await read(), await read(REFRESH), await read()], ['old', 'new', 'new']);
  } finally {
    await app.close();
  }
});
