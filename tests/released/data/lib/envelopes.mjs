/**
 * Test data for every backend: entries with an envelope (the tags and stale windows that are stored
 * with a value), and the markers that hold the versions of their tags.
 */
import assert from 'node:assert/strict';

const VALUE = { at: new Date(0), seen: new Map([['ä', new Set([1n])]]) };
const ODD_TAG = 'ü \u{1f30a}';
const down = () => Promise.reject(new Error('the source is down'));

/** Stores the entries, with `life` as their TTL and as their stale windows. */
export async function fillEnvelopes(cache, life) {
  const set = (where, key, value, more) => where.set(key, value, { ttl: life, ...more });
  await set(cache, 'tagged', VALUE, { tags: ['kept'] });
  await set(cache, 'odd tag', Uint8Array.of(0, 255), { tags: ['kept', ODD_TAG] });
  await set(cache, 'if error', 'old', { staleIfError: life });
  await set(cache, 'while revalidate', 'old', { staleWhileRevalidate: life });
  await cache.getOrSet('ahead', () => 'loaded', { ttl: life, refreshAhead: 0.99 });
  await set(cache, 'made stale', 'old', { staleIfError: life });
  await cache.expire('made stale');
  await set(cache, 'invalidated', 'old', { tags: ['kept', 'gone'] });
  await set(cache, 'before', 'old', { tags: ['again'] });
  await cache.invalidateTags('gone', 'again');
  await set(cache, 'after', 'new', { tags: ['again'] });
  const [users, teams] = [cache.namespace('users'), cache.namespace('teams')];
  await set(users, '7', 'Ada', { tags: ['kept'] });
  await set(users.namespace('a:"b"'), '7', 'nested');
  await set(teams, '7', 'old');
  await teams.clear();
  await set(teams, '8', 'new');
}

/**
 * Verifies what {@link fillEnvelopes} has stored, and then modifies it. A backend keeps an entry
 * that `expire` has made stale for a year at most, so that entry is only expected with `isYoung`.
 */
export async function compareEnvelopes(cache, { isYoung = false } = {}) {
  const [users, teams] = [cache.namespace('users'), cache.namespace('teams')];
  const nested = users.namespace('a:"b"');
  const wanted = [
    [cache, 'tagged', VALUE],
    [cache, 'odd tag', Uint8Array.of(0, 255)],
    [cache, 'if error', 'old'],
    [cache, 'while revalidate', 'old'],
    [cache, 'ahead', 'loaded'],
    [cache, 'made stale', undefined],
    [cache, 'invalidated', undefined],
    [cache, 'before', undefined],
    [cache, 'after', 'new'],
    [users, '7', 'Ada'],
    [nested, '7', 'nested'],
    [teams, '7', undefined],
    [teams, '8', 'new'],
  ];
  for (const [where, key, value] of wanted) assert.deepEqual(await where.get(key), value, key);

  // Without a listener the failed loads would reach the console.
  cache.on('error', () => undefined);
  const windows = ['if error', 'while revalidate'];
  for (const key of windows) await cache.expire(key);
  for (const key of isYoung ? [...windows, 'made stale'] : windows) {
    const { value, status } = await cache.getOrSetEntry(key, down);
    assert.deepEqual([value, status], ['old', 'stale'], key);
  }

  // New writes and invalidations must use the tag versions that the release has stored.
  await cache.set('new', 1, { ttl: '1h', tags: ['kept'] });
  await cache.invalidateTags(ODD_TAG);
  assert.deepEqual([await cache.get('odd tag'), await cache.get('tagged')], [undefined, VALUE]);
  await cache.invalidateTags('kept');
  assert.deepEqual([await cache.get('tagged'), await users.get('7')], [undefined, undefined]);
  await teams.clear();
  assert.deepEqual([await teams.get('8'), await nested.get('7')], [undefined, 'nested']);
}
