/** Nodes and gateways behind nginx, and gateways to servers that restrict their clients. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, test } from 'node:test';

import { WebSocket } from 'ws';

import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { of, PATIENCE, startGateway } from '../../lib/servers/gateway.mjs';
import { Native } from '../../lib/servers/native.mjs';
import { startNginx, startTwemproxy } from '../../lib/servers/proxies.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { newCache, untilReadsFail } from '../lib/caches.mjs';

const guide = await readFile(new URL('../../../docs/nodes/production.md', import.meta.url), 'utf8');
const [, GUIDE] = /```nginx\n([^`]+)```/.exec(guide);

const redis = await RedisServers.start(PROGRAMS.redis, ['user app on >pw ~* &* +@all -@dangerous']);
const token = 'the-token-behind-nginx';
const start = {
  node: (env) => Native.start({ env: { ...PATIENCE, ...env } }),
  gateway: (env) => startGateway(of('redis', redis.ports), { env }),
};
const gateway = await start.gateway({ TIDECACHE_TOKENS: token });
const node = await start.node({ TIDECACHE_TOKENS: token });
after(() => Promise.all([gateway.end(), node.end(), redis.stop()]));

/** Returns a cache on the node or a gateway at `url`, which ends with the test. */
function open(t, kind, url) {
  const cache = newCache(
    kind === 'node'
      ? { nodes: [{ id: 'a', address: url }], token, WebSocket }
      : { engine: redisEngine({ url, token, WebSocket }) },
  );
  t.after(() => cache.close());
  return cache;
}

const LARGEST = new Uint8Array(2 ** 20 - 32).fill(7);

for (const [kind, server] of Object.entries({ node, gateway })) {
  const behind = async (t, config, { at } = server) =>
    `127.0.0.1:${await startNginx(t, config.replace('127.0.0.1:7070', at['ws+http']))}`;

  test(`the guide's nginx does not expose a ${kind} without tokens`, async (t) => {
    const tokenless = await start[kind]({});
    t.after(() => tokenless.end());
    const host = await behind(t, GUIDE, tokenless);
    for (const way of ['ws', 'http']) {
      const cache = open(t, kind, `${way}://${host}/cache/`);
      await untilReadsFail(cache, 'status 403');
      await untilReadsFail(cache, 'tokens');
    }
  });

  test(`the guide's nginx passes the largest value to a ${kind}`, async (t) => {
    const host = await behind(t, GUIDE);
    for (const way of ['ws', 'http']) {
      const cache = open(t, kind, `${way}://${host}/cache/`);
      await cache.connect();
      await Promise.all([cache.set('small', 1), cache.set(way, LARGEST)]);
      assert.deepEqual(await cache.get(way), LARGEST);
    }
  });

  test(`a URL with a trailing slash reaches a ${kind} whose nginx location has none`, async (t) => {
    const host = await behind(t, GUIDE.replace('location /cache/', 'location = /cache'));
    const cache = open(t, kind, `ws://${host}/cache/`);
    await cache.connect();
    assert.equal(await cache.set('k', 1), true);
  });

  test(`batches for a ${kind} fit nginx's default limit for a body`, async (t) => {
    const host = await behind(t, GUIDE.replace('client_max_body_size 2m;', ''));
    const cache = open(t, kind, `http://${host}/cache/`);
    await cache.connect();
    // The small values fill a batch up to its limit.
    const sizes = [1_000_000, ...Array(100).fill(1000)];
    const sets = sizes.map((size, at) => cache.set(`${at}`, new Uint8Array(size)));
    assert.deepEqual(await Promise.all(sets), Array(101).fill(true));
    await assert.rejects(cache.set('k', LARGEST), /status 413.*client_max_body_size/);
  });

  test(`errors name the status of a proxy before a ${kind}`, async (t) => {
    const statuses = [301, 403, 404, 502, 503];
    const routes = statuses.map((status) => `location /${status}/ { return ${status}; }`);
    const host = await behind(t, `server { listen 80; ${routes.join(' ')} }`);
    const check = async (way, status) => {
      const cache = open(t, kind, `${way}://${host}/${status}/`);
      await untilReadsFail(cache, `status ${status}`);
    };
    await Promise.all(statuses.flatMap((status) => [check('ws', status), check('http', status)]));
  });
}

test('over HTTP, a lost connection to the only gateway retries a read, but no write', async (t) => {
  const line = await TcpProxy.forTest(t, Number(new URL(gateway.http).port));
  const cache = open(t, 'gateway', line.url('http'));
  const reset = async (call) => {
    const { bytes } = line.up;
    line.hold('up');
    const result = call();
    await until('it is sent', () => line.up.bytes > bytes);
    line.disconnect();
    line.release();
    return result;
  };
  await cache.set('once', 1);
  assert.equal(await reset(() => cache.get('once')), 1);
  await assert.rejects(
    reset(() => cache.set('once', 2)),
    { code: 'ERR_CACHE_CONNECTION' },
  );
});

test('a gateway works without the right to INFO', async (t) => {
  const limited = await startGateway(`redis://app:pw@127.0.0.1:${redis.port}`);
  t.after(() => limited.end());
  const cache = open(t, 'gateway', limited.ws);
  await cache.getOrSet('loaded', () => 1);
  assert.equal(await cache.get('loaded'), 1);
  await cache.clear();
  assert.equal(await cache.get('loaded'), undefined);
});

test('a gateway says that twemproxy cannot serve it, and does not connect for each call', async (t) => {
  const line = await TcpProxy.start(await startTwemproxy(t, redis.port));
  const refused = await startGateway(line.url('redis'));
  t.after(() => refused.end().then(() => line.close()));
  const cache = open(t, 'gateway', refused.http);
  for (let call = 0; call < 20; call++) await assert.rejects(cache.get('k'), /twemproxy/);
  // The first call and the health check may each have connected to detect twemproxy.
  assert.ok(line.connections.length < 20, `${line.connections.length} connections`);
});
