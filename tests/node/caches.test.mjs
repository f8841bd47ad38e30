/** HTTP caches in front of `tidecache-node` must revalidate an entry before each use. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { Agent, fetch, interceptors } from 'undici';

import { load } from '../lib/package.mjs';
import { withNative } from '../lib/servers/native.mjs';

const { createCache } = await load('tidecache/http');

test('HTTP caches never serve a value that was replaced or removed', () =>
  withNative({}, async (native) => {
    const url = `${native.http}/v1/kv/price`;
    const others = (method, body) => native.fetch('/v1/kv/price', { method, body });
    const dispatcher = new Agent().compose(interceptors.cache({ type: 'private' }));
    const own = createCache({ storage: 'memory' });
    const ways = {
      undici: (at) => fetch(at, { dispatcher }),
      'tidecache/http': own.fetch(globalThis.fetch),
    };
    for (const [name, ask] of Object.entries(ways)) {
      await others('PUT', 'old');
      const before = (await native.metrics()).hits_total;
      assert.equal(await (await ask(url)).text(), 'old', name);
      assert.equal(await (await ask(url)).text(), 'old', name);
      assert.ok((await native.metrics()).hits_total >= before + 2, `${name} asks each time`);
      await others('PUT', 'new');
      assert.equal(await (await ask(url)).text(), 'new', name);
      await others('DELETE');
      assert.equal((await ask(url)).status, 404, name);
    }
    await own.close();
  }));

test('every response varies by origin, also without one', () =>
  withNative({ flags: ['--origins', 'https://app.example'] }, async (native) => {
    await native.fetch('/v1/kv/a', { method: 'PUT', body: 'v' });
    const etag = (await native.fetch('/v1/kv/a')).headers.get('etag');
    for (const [where, headers, status] of [
      ['/v1/kv/a', {}, 200],
      ['/v1/kv/a', { origin: 'https://app.example' }, 200],
      ['/v1/kv/a', { origin: 'https://other.example' }, 403],
      ['/v1/kv/a', { 'if-none-match': etag }, 304],
      ['/v1/kv/none', {}, 404],
      ['/metrics', {}, 200],
      ['/v1/frames', {}, 426],
    ]) {
      const answer = await native.fetch(where, { headers });
      const told = [answer.status, answer.headers.get('vary')];
      assert.deepEqual(told, [status, 'origin'], `${where} ${JSON.stringify(headers)}`);
      const origin = answer.headers.get('access-control-allow-origin');
      assert.equal(origin, status === 200 ? (headers.origin ?? null) : null);
    }
  }));
