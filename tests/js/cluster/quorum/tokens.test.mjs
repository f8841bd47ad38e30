/** The option `tokenFor`. Tickets need the native server: tests/browser and tests/engines have them. */
import assert from 'node:assert/strict';

import * as ws from 'ws';

import { load, loadFresh } from '../../../lib/package.mjs';
import { virtualTest as test } from '../../../lib/time/virtual-time.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { CacheNode, DistributedCache } = await load('tidecache/cluster');
const { natsEngine } = await load('tidecache/nats');
const { redisEngine } = await loadFresh('redis.js');

const FAILING = [
  () => assert.fail('signed out'),
  () => Promise.reject(new Error('s3cr3t is no JSON')),
  () => new Promise(() => {}),
  async () => undefined,
  async () => 'a s3cr3t with spaces',
];

/** Runs `work` with the URLs of three nodes that each have a token, and a client factory. */
const withNodes = (work) => async () => {
  const parts = ['a', 'b', 'c'].map((id) => new CacheNode({ id, tokens: [`of-${id}`] }));
  const open = (options) => {
    parts.unshift(new DistributedCache({ WebSocket: ws.WebSocket, ...options }));
    return parts[0];
  };
  try {
    await work(await Promise.all(parts.map(async (one) => (await one.listen({ ws })).url)), open);
  } finally {
    for (const part of parts) await part[Symbol.asyncDispose]();
  }
};

test(
  'tokenFor gets the id and address of each node, also after reconfigure',
  withNodes(async ([a, b, c], open) => {
    const asked = {};
    const tokenFor = (target) => {
      asked[target.id] = target;
      return `of-${target.id}\n`;
    };
    const nodesAt = (addresses) => addresses.map((address, at) => ({ id: 'abc'[at], address }));
    const [http, { hostname, port }] = [b.replace('ws', 'http'), new URL(c)];
    const cache = open({ nodes: nodesAt([new URL(a), http, [hostname, Number(port)]]), tokenFor });
    await cache.set('k', 1);
    assert.equal(await cache.get('k', undefined, { consistency: 'all' }), 1);
    assert.deepEqual(Object.values(asked), nodesAt([new URL(a).href, http, c]));
    await cache.reconfigure(nodesAt([a, b, c]), 1);
    assert.equal(await cache.get('k', undefined, { consistency: 'all' }), 1);
    assert.deepEqual(asked.b, { id: 'b', address: b });
  }),
);

test(
  'a token function gets no argument',
  withNodes(async ([a], open) => {
    await open({ nodes: [a], token: async (token = 'of-a') => token }).set('k', 1);
    const token = (...given) => Promise.reject(new Error(`${given.length} arguments`));
    const cache = new DistributedCache({ engine: redisEngine({ url: a, token }) });
    await assert.rejects(cache.get('k'), /0 arguments/);
    await cache.close();
  }),
);

test(
  'a node for which tokenFor fails counts as down, and errors say why',
  withNodes(async (urls, open) => {
    const nodes = urls.map((address, at) => ({ id: 'abc'[at], address }));
    const cache = open({ nodes, tokenFor: ({ id }) => (id === 'c' ? undefined : `of-${id}`) });
    await cache.set('k', 1);
    assert.equal(await cache.get('k'), 1);
    await assert.rejects(cache.get('k', undefined, { consistency: 'all' }), {
      code: 'ERR_CACHE_QUORUM',
      message: /Node c cannot be reached: tokenFor gave no token/,
    });
    await assert.rejects(open({ nodes, tokenFor: FAILING[0] }).get('k'), (error) =>
      error.cause.errors.some(({ cause }) => cause?.message === 'signed out'),
    );
  }),
);

test('without a token from tokenFor nothing is opened, and the next gateway is tried', async () => {
  const url = ['ws://a.invalid', 'ws://b.invalid'];
  for (const fail of FAILING) {
    const seen = [];
    const WebSocket = function () {
      seen.push('a socket');
    };
    const tokenFor = ({ id }) => {
      seen.push(id);
      return fail();
    };
    const engine = redisEngine({ url, tokenFor, WebSocket });
    const cache = new DistributedCache({ engine, timeout: ENDLESS_TIMEOUT_MS });
    const message = /^tokenFor gave no token(?!.*s3cr3t)/;
    await assert.rejects(cache.get('k'), { code: 'ERR_CACHE_CONNECTION', message });
    await cache.close();
    assert.deepEqual(seen, ['a.invalid', 'b.invalid']);
  }
});

test('tokenFor must be a function, excludes token, and needs nodes or a gateway', async () => {
  const [url, tokenFor] = ['ws://a.invalid', () => 's3cr3t'];
  for (const make of [
    (options) => new DistributedCache({ nodes: [url], ...options }),
    (options) => new DistributedCache({ engine: redisEngine({ url }), ...options }),
    (options) => redisEngine({ url, ...options }),
  ]) {
    assert.throws(() => make({ tokenFor: 's3cr3t' }), /^TypeError.*tokenFor is a string; pass/);
    assert.throws(() => make({ tokenFor, token: 's3cr3t' }), /^TypeError.*are both set/);
  }
  const engine = natsEngine({ servers: url, bucket: 'b' });
  assert.throws(() => new DistributedCache({ engine, tokenFor }), {
    code: 'ERR_CACHE_UNSUPPORTED',
    message: /'tokenFor'/,
  });
});
