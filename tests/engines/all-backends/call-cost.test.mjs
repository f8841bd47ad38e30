/** Engine calls reuse timers and signals to be cheap. An application must not notice that. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { getEventListeners, once } from 'node:events';
import http from 'node:http';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { redisEngine } from '../../../pkg/redis.js';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { interceptCommands } from '../../lib/servers/redis-commands.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { loadSource } from '../../lib/source.mjs';
import { ENDLESS_TIMEOUT_MS, LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

let redis;
before(async () => (redis = await RedisServers.start(PROGRAMS.redis)));
after(() => redis.stop());

/** Runs `code` in a process that has a `client` and its `cache`; resolves with what it prints. */
async function printedBy(code) {
  const program = `
    import { Redis } from 'ioredis';
    import { DistributedCache } from './pkg/cluster.js';
    import { redisEngine } from './pkg/redis.js';
    const client = new Redis(${redis.port}, '127.0.0.1');
    const engine = redisEngine({ client, prefix: process.pid + ':' });
    const cache = new DistributedCache({ engine, timeout: ${ENDLESS_TIMEOUT_MS} });
    ${code}`;
  const cwd = fileURLToPath(new URL('../../..', import.meta.url));
  const words = ['--input-type=module', '--eval', program];
  const options = { cwd, timeout: LONG_TIMEOUT_MS };
  return (await promisify(execFile)(process.execPath, words, options)).stdout.trim();
}

test('getOrSet creates at most 24 Promises for a hit in a namespace', async () => {
  const count = await printedBy(`
    const { promiseHooks } = await import('node:v8');
    const rows = cache.namespace('rows');
    const hit = () => rows.getOrSet('k', () => ({ id: 1, changed: new Date() }));
    await hit();
    await hit();
    let count = 0;
    const stop = promiseHooks.onInit(() => count++);
    await hit();
    stop();
    console.log(count, cache.getStats().hits);
    client.disconnect();`);
  const [promises, hits] = count.split(' ').map(Number);
  assert.equal(hits, 2);
  assert.ok(promises <= 24, `${promises} Promises`);
});

test('a process ends without close(), although the timer of its last call is kept', async () => {
  const last = await printedBy(`
    await cache.getOrSet('stored', () => 1);
    await cache.getOrSet('not stored', () => undefined);
    await cache.get('stored');
    await client.quit();
    process.on('exit', () => console.log('ended'));`);
  assert.equal(last, 'ended');
});

for (const [name, write] of Object.entries({
  'a conditional set': "far.set('k', 1, ONCE)",
  'a burst of conditional sets': "Promise.any([...'abc'].map((key) => far.set(key, 1, ONCE)))",
})) {
  test(`a process ends although Redis is down, after ${name} has failed`, async () => {
    const last = await printedBy(`
      const { TcpProxy } = await import('./tests/lib/proxy.mjs');
      const { until } = await import('./tests/lib/wait.mjs');
      const ONCE = { ifAbsent: true };
      const line = await TcpProxy.start(${redis.port});
      const behind = new Redis(line.port, '127.0.0.1').on('error', () => {});
      const far = new DistributedCache({
        engine: redisEngine({ client: behind, prefix: process.pid + ':' }),
        timeout: ${ENDLESS_TIMEOUT_MS},
      });
      await far.connect();
      line.hold('down');
      const failed = ${write}.then(() => 'stored', () => 'failed');
      await until('it is written', async () => (await client.keys(process.pid + ':?')).length);
      await line.close();
      console.log(await failed);
      behind.disconnect();
      client.disconnect();`);
    assert.equal(last, 'failed');
  });
}

test('a call on a reused timer keeps the process alive', async () => {
  const counts = await printedBy(`
    const timers = () => process.getActiveResourcesInfo().filter((it) => it === 'Timeout').length;
    await cache.connect();
    await cache.get('k');
    const idle = timers();
    const reading = cache.get('k');
    console.log(idle, timers());
    await reading;
    client.disconnect();`);
  assert.equal(counts, '0 1');
});

/** Resolves with a `get` whose timeout is 1,000 ms, and a clock for the test to move. */
async function withClock(t) {
  const { client, end } = LIBRARIES.ioredis.single(redis.port);
  // While it is silent, commands are dropped, as if Redis did not answer.
  const line = { isSilent: false };
  interceptCommands(client, (command, send) => (line.isSilent ? command.promise : send(command)));
  const cache = newCache({ engine: redisEngine({ client }) });
  t.after(() => cache.close().finally(end));
  await cache.connect();
  let now = Math.ceil(performance.now());
  t.mock.method(performance, 'now', () => now);
  const fakeTimers = () => t.mock.timers.enable({ apis: ['setTimeout'] });
  const advance = async (ms) => {
    for (let left = ms; left > 0; left--) {
      now++;
      t.mock.timers.tick(1);
    }
    await new Promise(setImmediate);
  };
  return { line, get: () => cache.get('k', undefined, { timeout: 1000 }), fakeTimers, advance };
}

/** Asserts that a call which gets no answer fails after its whole timeout, and not before. */
async function assertTimesOut({ line, get, advance }) {
  line.isSilent = true;
  let code;
  get().catch((error) => (code = error.code));
  await advance(999);
  assert.equal(code, undefined);
  await advance(15);
  assert.equal(code, 'ERR_CACHE_CONNECTION');
}

test('timeout: a call on a reused timer gets its whole time, and then fails', async (t) => {
  const clock = await withClock(t);
  clock.fakeTimers();
  // The module is loaded after the fake timers are installed, so it treats them as real ones.
  const { EngineCalls } = await loadSource('cluster/engines/calls.ts');
  const calls = new EngineCalls('test', {}, () => {});
  const first = await calls.run(1000, async (signal) => signal);
  await clock.advance(200);
  let second;
  const get = () => calls.run(1000, (signal) => ((second = signal), new Promise(() => {})));
  await assertTimesOut({ ...clock, get });
  assert.equal(second, first);
});

test('timeout: a call neither uses nor clears a fake timer of an earlier test', async (t) => {
  const clock = await withClock(t);
  for (const ms of [0, 400]) {
    clock.fakeTimers();
    clock.line.isSilent = false;
    await clock.get();
    t.mock.timers.reset();
    clock.fakeTimers();
    await clock.advance(ms);
    const own = t.mock.fn();
    setTimeout(own, 10);
    await assertTimesOut(clock);
    assert.equal(own.mock.callCount(), 1);
    t.mock.timers.reset();
  }
});

test('timeout: a call under fake timers does not reuse a real timer', async (t) => {
  const clock = await withClock(t);
  await clock.get();
  clock.fakeTimers();
  await assertTimesOut(clock);
});

test('get over HTTP leaves no listener on the signal that calls share', async (t) => {
  const server = http.createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray());
    const names = body.toString().match(/TC\.\w+/g);
    response.end(names.map((name) => (name === 'TC.FETCH' ? '*1\r\n_\r\n' : '%0\r\n')).join(''));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const engine = redisEngine({ url: `http://127.0.0.1:${server.address().port}` });
  const cache = newCache({ engine, timeout: ENDLESS_TIMEOUT_MS });
  t.after(() => cache.close());
  const adding = t.mock.method(AbortSignal.prototype, 'addEventListener');
  for (let call = 0; call < 5; call++) assert.equal(await cache.get('k'), undefined);
  const shared = new Set(adding.mock.calls.map((call) => call.this).filter((it) => it.endsAt));
  assert.deepEqual(
    [...shared].map((signal) => getEventListeners(signal, 'abort').length),
    [0],
  );
});
