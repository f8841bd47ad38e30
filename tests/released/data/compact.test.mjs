/** Released clients, mainly 0.11.0, share data with current clients with and without `compact`. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { BOX_TYPES, drawValue } from '../../lib/caches/drawn-values.mjs';
import { TYPES } from '../../lib/caches/value-types.mjs';
import { amount, forSeeds, longer } from '../../lib/random.mjs';
import { loadReleased, loadToday, RELEASES } from '../../lib/releases/releases.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS as timeout } from '../../lib/wait.mjs';
import { compareCompact, fillCompact } from './lib/compact.mjs';

const LAST_WITHOUT = '0.11.0';
const HEADER_BYTES = 20;
const REFUSED = { code: 'ERR_CACHE_SERIALIZATION', message: /it has the flags 3\b/ };
const ROWS = [1, 2].map((id) => ({ id, seen: new Date(id) }));

const server = await RedisServers.start(PROGRAMS.redis);
const { client, end } = LIBRARIES.ioredis.single(server.port);
// Each cache adds listeners to this client, so turn off Node's warning about too many.
client.setMaxListeners(0);
after(() => {
  end();
  return server.stop();
});

/** Resolves with a cache of a release, or of today's package. Those of a test share entries. */
async function open(t, release, options) {
  const load = (entry) => (release === 'today' ? loadToday(entry) : loadReleased(release, entry));
  const [{ DistributedCache }, { redisEngine }] = await Promise.all(['cluster', 'redis'].map(load));
  const engine = redisEngine({ client, prefix: `${t.name}/` });
  const cache = new DistributedCache({ engine, timeout, ...options });
  t.after(() => cache.close());
  return cache;
}

const storedAt = (t, key) => client.getBuffer(`${t.name}/${key}`);

test(`without compact, a cache stores the same bytes as ${LAST_WITHOUT}`, async (t) => {
  const pairOf = (options) =>
    Promise.all([LAST_WITHOUT, 'today'].map((it) => open(t, it, options)));
  const [plain, typed] = [await pairOf(), await pairOf({ types: BOX_TYPES })];
  const switchedOff = await open(t, 'today', { compact: false });
  let stored = 0;
  const outcomeOf = async (cache, value, options) => {
    try {
      await cache.set('k', value, options);
    } catch (error) {
      return error.message;
    }
    stored++;
    // The rest of the header is the entry's version.
    const bytes = await storedAt(t, 'k');
    return [bytes.subarray(0, 4), bytes.subarray(HEADER_BYTES)];
  };
  await forSeeds(longer(amount(1, 2), 50), async (random) => {
    for (let at = 0; at < 150; at++) {
      const { value: list, isTyped } = drawValue(random);
      const value = random.happens(0.3) ? (list[0] ?? null) : list;
      const options = random.pick([undefined, { staleIfError: '1h' }]);
      const [old, ...todays] = isTyped ? typed : [...plain, switchedOff];
      const wanted = await outcomeOf(old, value, options);
      for (const cache of todays) assert.deepEqual(await outcomeOf(cache, value, options), wanted);
    }
  });
  assert.ok(stored > 150);
});

for (const release of RELEASES.slice(0, RELEASES.indexOf(LAST_WITHOUT) + 1)) {
  test(`${release} rejects a compact entry and leaves it, until it deletes it`, async (t) => {
    const [old, compact] = [await open(t, release), await open(t, 'today', { compact: true })];
    await compact.setMany({ rows: ROWS, text: 'tea' });
    const before = await storedAt(t, 'rows');
    await assert.rejects(old.get('rows'), REFUSED);
    await assert.rejects(old.getOrSet('rows', assert.fail), REFUSED);
    assert.deepEqual([await storedAt(t, 'rows'), await old.get('text')], [before, 'tea']);
    assert.equal(await old.delete('rows'), true);
    assert.equal(await compact.get('rows'), undefined);
    await old.set('rows', ROWS);
    assert.deepEqual(await compact.get('rows'), ROWS);
  });
}

test(`every change of ${LAST_WITHOUT} reaches a compact entry`, async (t) => {
  const old = await open(t, LAST_WITHOUT);
  const compact = (await open(t, 'today', { compact: true })).namespace('users');
  const users = old.namespace('users');
  for (const [change, left] of [
    [() => users.delete('k')],
    [() => users.expire('k')],
    [() => users.invalidateTags('t')],
    [() => users.clear()],
    [() => old.clear()],
    [() => users.set('k', ['new']), ['new']],
  ]) {
    await compact.set('k', ROWS, { tags: ['t'], staleIfError: '1h' });
    await assert.rejects(users.get('k'), REFUSED);
    assert.deepEqual(await compact.get('k'), ROWS);
    await change();
    assert.deepEqual(await compact.get('k'), left, String(change));
  }
});

test(`${LAST_WITHOUT} with whenUnavailable: 'load' loads a compact entry at every call`, async (t) => {
  const old = await open(t, LAST_WITHOUT, { whenUnavailable: 'load' });
  const compact = await open(t, 'today', { compact: true });
  const errors = [];
  old.on('error', ({ error }) => errors.push(error.code));
  await compact.set('rows', ROWS);
  const before = await storedAt(t, 'rows');
  let loads = 0;
  const call = () => old.getOrSet('rows', () => ++loads);
  assert.deepEqual([await call(), await call(), await call()], [1, 2, 3]);
  assert.deepEqual([await storedAt(t, 'rows'), errors[0]], [before, REFUSED.code]);
  await old.delete('rows');
  assert.deepEqual([await call(), await call()], [4, 4]);
});

test('a cache without compact reads the compact values that a release keeps as its data', async (t) => {
  await fillCompact(await open(t, 'today', { types: TYPES, compact: true }));
  await compareCompact(await open(t, 'today', { types: TYPES }));
  const old = await open(t, LAST_WITHOUT, { types: TYPES });
  await assert.rejects(old.get('rows'), REFUSED);
});
