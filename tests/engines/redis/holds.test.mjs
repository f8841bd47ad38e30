/** The script with which `invalidating` holds keys and tags on a real Redis. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { DistributedCache } from '../../../pkg/cluster.js';
import { TTLCache } from '../../../pkg/index.js';
import { redisEngine } from '../../../pkg/redis.js';
import { aclCommandsOf } from '../../lib/manual/manual.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { interceptCommands } from '../../lib/servers/redis-commands.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { deferred } from '../../lib/tools.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

/** With this lag, no pause of the machine ends a hold. */
const HOUR = { replicaLag: '1h' };
const ROWS_AT = 68;

const servers = {};
before(async () => {
  [servers.redis, servers.valkey] = await Promise.all([
    RedisServers.start(PROGRAMS.redis),
    RedisServers.start(PROGRAMS.valkey),
  ]);
});
after(() => Promise.all(Object.values(servers).map((server) => server.stop())));

/** Resolves with a connected cache below the test's own prefix, and with its client. */
async function open(t, { server = 'redis', intercept, login, near } = {}) {
  const { client, end } = LIBRARIES.ioredis.single(servers[server].port, login);
  if (intercept) interceptCommands(client, intercept);
  const prefix = `${t.name}:`;
  const engine = redisEngine({ client, prefix });
  const cache = new DistributedCache({ engine, near, timeout: LONG_TIMEOUT_MS });
  t.after(() => cache.close().finally(end));
  await cache.connect();
  const rowsOf = async (key) => JSON.parse(await client.getrange(prefix + key, ROWS_AT, -1));
  return { cache, client, prefix, rowsOf };
}

/** Resolves when a write is running, with a function that ends it. */
async function begin(cache, changes) {
  const [begun, finished] = [deferred(), deferred()];
  const writing = cache.invalidating(changes, () => (begun.resolve(), finished.promise));
  await Promise.race([begun.promise, writing]);
  return () => (finished.resolve(), writing);
}

/** Returns an interceptor that notes each command for a key, and the round trip that has it. */
function recorder(sent) {
  let trips = 0;
  return (command, send) => {
    if (command.args.some((word) => String(word).includes('invalidating'))) {
      const trip = trips + 1;
      sent.push({ name: command.name.toLowerCase(), trip });
      const answered = () => (trips = Math.max(trips, trip));
      command.promise.then(answered, answered);
    }
    return send(command);
  };
}

test('invalidating: keys and tags take one round trip before the write, and one after', async (t) => {
  const sent = [];
  const { cache } = await open(t, { intercept: recorder(sent) });
  // No renewal, and no timeout, comes due in a pause of the machine.
  t.mock.timers.enable({ apis: ['setTimeout'] });
  await cache.invalidating({ keys: ['a', 'b'], tags: ['x'] }, () => undefined);
  t.mock.timers.reset();
  assert.ok(sent.every(({ name }) => name.startsWith('eval')));
  // The fourth is the marker `*`.
  assert.deepEqual(
    sent.map(({ trip }) => trip),
    [1, 1, 1, 1, 2, 2, 2, 2],
  );
});

test('invalidating: forty writers of one tag read nothing, and leave nothing', async (t) => {
  const sent = [];
  const { cache, client, prefix } = await open(t);
  // One by one, since `connect` has five seconds whatever the cache's timeout is.
  const writers = [];
  while (writers.length < 40) writers.push(await open(t, { intercept: recorder(sent) }));
  await Promise.all(writers.map((one) => one.cache.invalidating({ tags: ['x'] }, () => undefined)));
  assert.ok(sent.every(({ name }) => name.startsWith('eval')));
  assert.deepEqual(await client.keys(`${prefix}*`), []);
  await cache.getOrSet('k', () => 'row', { tags: ['x'] });
  assert.equal(await cache.get('k'), 'row');
});

for (const server of ['redis', 'valkey']) {
  test(`invalidating: each client ends only its own row, on ${server}`, async (t) => {
    const [one, other] = await Promise.all([open(t, { server }), open(t, { server })]);
    await one.cache.set('k', 'old');
    const endLong = await begin(one.cache, { keys: ['k'], ...HOUR });
    const [[id]] = await one.rowsOf('k');
    await other.cache.invalidating({ keys: ['k'] }, () => undefined);
    const rows = await one.rowsOf('k');
    assert.deepEqual(rows, [[id, rows[0][1]]]);
    assert.ok(rows[0][1] > 3_000_000 && rows[0][1] <= 3_610_000);
    await endLong();
    const [[lagId, lagMs], ...others] = await one.rowsOf('k');
    assert.deepEqual([lagId, others], ['', []]);
    assert.ok(lagMs > 3_000_000 && (await one.client.pttl(`${one.prefix}k`)) <= 3_600_000);
    await other.cache.getOrSet('k', () => 'from the replica');
    assert.equal(await other.cache.get('k'), undefined);
  });

  test(`invalidating: a full server takes holds, on ${server}`, async (t) => {
    const { cache, client, rowsOf } = await open(t, { server });
    await cache.set('k', 'old');
    await client.config('SET', 'maxmemory', '1');
    try {
      await assert.rejects(cache.set('other', 1), /OOM/);
      await cache.invalidating({ keys: ['k', 'missing'], tags: ['x'], ...HOUR }, () => undefined);
    } finally {
      await client.config('SET', 'maxmemory', '0');
    }
    assert.equal((await rowsOf('k')).length, 1);
    assert.equal((await rowsOf('missing')).length, 1);
  });
}

test("invalidating: the guide's ACL allows holds, and they end near copies", async (t) => {
  const { client } = await open(t);
  const rights = ['~*', '&__redis__:invalidate', ...(await aclCommandsOf('distributed/redis.md'))];
  await client.acl('SETUSER', 'shop', 'on', '>secret', ...rights);
  const login = { username: 'shop', password: 'secret', enableReadyCheck: false };
  const [writer, reader] = [
    await open(t, { login }),
    await open(t, { login, near: new TTLCache() }),
  ];
  const read = (key) => reader.cache.get(key, { consistency: 'one' });
  for (const [key, changes] of [
    ['k', { keys: ['k'] }],
    ['tagged', { tags: ['x'] }],
  ]) {
    await writer.cache.set(key, 'old', { tags: changes.tags ?? [] });
    reader.cache.resetStats();
    await until('it has a copy', () => read(key).then(() => reader.cache.getStats().nearHits > 0));
    await writer.cache.invalidating(changes, () =>
      until('the copy has ended', async () => (await read(key)) === undefined),
    );
  }
});

test("invalidating: a row's time passes by the server's clock", async (t) => {
  const [one, other] = await Promise.all([open(t), open(t)]);
  const head = await one.cache.invalidating({ keys: ['k'], ...HOUR }, () =>
    one.client.getrangeBuffer(`${one.prefix}k`, 0, ROWS_AT - 1),
  );
  const rows = Buffer.from('[["aa",1000000],["bb",3000000]]');
  await one.client.set(`${one.prefix}k`, Buffer.concat([head, rows]), 'PX', 1_500_000);
  await other.cache.invalidating({ keys: ['k'] }, () => undefined);
  const [[id, ms], ...others] = await one.rowsOf('k');
  assert.deepEqual([id, others], ['bb', []]);
  assert.ok(ms <= 1_500_000);
});

test('invalidating: a load that outlasts the whole write is not stored', async (t) => {
  const [reader, writer] = await Promise.all([open(t), open(t)]);
  await reader.cache.getOrSet('k', async () => {
    await writer.cache.invalidating({ keys: ['k'] }, () => undefined);
    return 'old';
  });
  assert.equal(await reader.cache.get('k'), undefined);
});

test("invalidating: another program's value is removed, as by delete", async (t) => {
  const { cache, client, prefix } = await open(t);
  await Promise.all([client.rpush(`${prefix}list`, 'a'), client.set(`${prefix}text`, 'a')]);
  await cache.invalidating({ keys: ['list', 'text'] }, () => undefined);
  assert.deepEqual(await client.keys(`${prefix}*`), []);
});

for (const [what, message] of [
  ['its slot moves', 'TRYAGAIN Multiple keys request during rehashing of slot'],
  ['its connection is lost', 'Connection is closed.'],
]) {
  test(`invalidating: a hold begins, and outdates a load, although ${what}`, async (t) => {
    let failures = 1;
    const intercept = (command, send) => {
      if (!command.name.toLowerCase().startsWith('eval') || command.args[1] !== '2')
        return send(command);
      if (failures-- <= 0) return send(command);
      command.reject(new Error(message));
      return command.promise;
    };
    const [reader, writer] = await Promise.all([open(t), open(t, { intercept })]);
    let end;
    await reader.cache.getOrSet('k', async () => {
      end = await begin(writer.cache, { keys: ['k'], ...HOUR });
      assert.equal((await reader.rowsOf('k')).length, 1);
      // The hold of a dead writer expires.
      await reader.client.del(`${reader.prefix}k`);
      return 'old';
    });
    assert.ok(failures <= 0);
    assert.equal(await reader.cache.get('k'), undefined);
    await end();
  });
}
