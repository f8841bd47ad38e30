/** The current gateway answers the recorded commands of 0.1.0 clients as the 0.1.0 gateway did. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { WebSocket } from 'ws';

import { command } from '../../lib/cluster/resp.mjs';
import { since } from '../../lib/releases/releases.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { ENGINE_CALLS } from '../0.1.0/wire/calls.mjs';
import { startNative, WAYS } from './lib/nodes.mjs';
import { released } from './lib/packages.mjs';
import { Play } from './lib/play.mjs';
import { readTape } from './lib/tape.mjs';

test('a gateway answers clients of 0.1.0 as theirs did', async (t) => {
  const tape = readTape(new URL('../0.1.0/wire/gateway.txt', import.meta.url));
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  const engine = ['--engine', `redis://127.0.0.1:${redis.port}`, '--max-timeout', '1m'];
  const gateway = await startNative(tape.setup, engine);
  t.after(() => gateway.end());
  const open = () => WAYS['a WebSocket'](gateway, tape.setup);
  const [client, other] = [await open(), await open()];
  await new Play(tape).through(client, other);
  await t.test('a gateway rejects newer clients with both protocol versions', async () => {
    const refusal = await other.ask('*2\r\n$9\r\nTC.ENGINE\r\n$1\r\n2\r\n');
    assert.match(refusal, /^-UNSUPPORTED .* version 1 .* the client 2; upgrade the older\r\n$/);
  });
  for (const release of since('0.1.1')) {
    await t.test(`the package of ${release} works with a gateway`, async () => {
      const { DistributedCache } = await released('cluster', release);
      const { TTLCache } = await released('index', release);
      const { redisEngine } = await released('redis', release);
      const near = new TTLCache({ maxSize: 9 });
      const options = { near, token: tape.setup.token, defaultTtl: '1h', timeout: LONG_TIMEOUT_MS };
      const byGateway = redisEngine({ url: gateway.url, WebSocket });
      const cache = new DistributedCache({ engine: byGateway, ...options });
      t.after(() => cache.close());
      const say = async (...words) => void (await other.ask(command(words).toString('latin1')));
      await say('FLUSHDB');
      for (const [call, run, expected] of ENGINE_CALLS) {
        assert.deepEqual(await run({ cache, near, other: say }), expected, call);
      }
    });
  }
  client.close();
  other.close();
});
