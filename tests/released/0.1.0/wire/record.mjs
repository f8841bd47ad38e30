/**
 * Records what clients and nodes of 0.1.0 say to each other, into the files beside this one:
 *
 *     TIDECACHE_NODE=(the program of 0.1.0) node tests/released/0.1.0/wire/record.mjs
 *
 * It needs `redis-server`, behind the gateway.
 */
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';

import { PROGRAMS, RedisServers } from '../../../engines/lib/redis-servers.mjs';
import { command } from '../../../js/lib/resp.mjs';
import { letTimePass } from '../../../lib/wait.mjs';
import { Native } from '../../../node/lib/native.mjs';
import { released } from '../../wire/lib/packages.mjs';
import { Recorder } from '../../wire/lib/recorder.mjs';
import { Talker } from '../../wire/lib/talker.mjs';
import { ENGINE_CALLS, FETCH_CALLS, NEAR_CALLS, NODE_CALLS } from './calls.mjs';
import { COMMANDS, EVICTED, TOKENS } from './commands.mjs';

const { DistributedCache } = await released('cluster');
const { TTLCache } = await released('index');
const { redisEngine } = await released('redis');

const fileOf = (name) => fileURLToPath(new URL(`${name}.txt`, import.meta.url));

/**
 * Records calls of a client that `make` returns of a recorder and a near cache; `url` is where the
 * other program talks.
 */
async function recordCalls(name, calls, url, make) {
  const recorder = new Recorder({ token: TOKEN });
  const near = new TTLCache({ maxSize: 9 });
  const cache = make(recorder, near);
  const talker = await Talker.socket(url, PROTOCOLS);
  const other = async (...words) => {
    recorder.said(command(words).toString('latin1'), '~');
    await talker.ask(command(words).toString('latin1'));
  };
  for (const [call, run, expected] of calls) {
    recorder.call(call);
    assert.deepEqual(await run({ cache, near, other }), expected, call);
  }
  await recorder.settled();
  await cache.close();
  talker.close();
  recorder.save(fileOf(name));
}

/** Records commands that are said by themselves. */
async function recordCommands(name, { setup, flags = [], list }) {
  const env = setup.token === undefined ? {} : { TIDECACHE_TOKENS: setup.token };
  const native = await Native.start({ flags, env });
  // Beyond the time in which a new node takes no write.
  await letTimePass(600);
  const recorder = new Recorder(setup);
  const talker = await Talker.socket(native.ws);
  for (const [call, ...words] of list(Date.now())) {
    recorder.call(call);
    const said = command(words.map((word) => (typeof word === 'number' ? `${word}` : word)));
    recorder.said(said.toString('latin1'));
    recorder.heard(await talker.ask(said.toString('latin1')));
  }
  talker.close();
  await native.end();
  recorder.save(fileOf(name));
}

const TOKEN = 'secret';
const PROTOCOLS = ['tidecache.resp3.v1', 'bearer.c2VjcmV0'];
const env = { TIDECACHE_TOKENS: TOKEN };
const shared = { token: TOKEN, defaultTtl: '1m' };

const node = await Native.start({ env });
const nodes = [{ id: 'a', address: node.ws }];
await recordCalls('client', NODE_CALLS, node.ws, (recorder) => {
  return new DistributedCache({ nodes, WebSocket: recorder.socket(), ...shared });
});
await recordCalls('near', NEAR_CALLS, node.ws, (recorder, near) => {
  return new DistributedCache({ nodes, WebSocket: recorder.socket(), near, ...shared });
});
const { fetch } = globalThis;
await recordCalls('fetch', FETCH_CALLS, node.ws, (recorder) => {
  globalThis.fetch = recorder.fetch(fetch);
  return new DistributedCache({ nodes: [{ id: 'a', address: node.http }], ...shared });
});
globalThis.fetch = fetch;
await node.end();

const redis = await RedisServers.start(PROGRAMS.redis);
const flags = ['--engine', `redis://127.0.0.1:${redis.port}`];
const gateway = await Native.start({ flags, env });
await recordCalls('gateway', ENGINE_CALLS, gateway.ws, (recorder, near) => {
  const engine = redisEngine({ url: gateway.ws, WebSocket: recorder.socket() });
  return new DistributedCache({ engine, near, ...shared });
});
await gateway.end();
await redis.stop();

await recordCommands('commands', COMMANDS);
await recordCommands('evicted', EVICTED);
await recordCommands('tokens', TOKENS);
