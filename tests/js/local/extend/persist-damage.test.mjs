/** Damaged snapshots and journals, also with a checksum that matches the damage. */
import assert from 'node:assert/strict';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import test from 'node:test';

import { copyOf, fillUp, journalOf, newFile } from '../../../lib/caches/persist-files.mjs';
import { forMutations, mutateBytes } from '../../../lib/mutate.mjs';
import { load as loadEntry } from '../../../lib/package.mjs';
import { loadSource } from '../../../lib/source.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { TTLCache } = await loadEntry();
const { dump, file, load } = await loadEntry('tidecache/persist');
const { crc32 } = await loadSource('local/extend/persist/snapshot.ts', ['crc32']);

const clock = { now: () => 1_800_000_000_000 };
const [LENGTH_AT, HEAD_BYTES, SUM_BYTES] = [16, 24, 4];

/** Returns a snapshot with damage after its header, and with the right length and checksum. */
function mutateEntries(random, snapshot) {
  const entries = mutateBytes(random, snapshot.subarray(HEAD_BYTES, -SUM_BYTES));
  const bytes = Buffer.concat([snapshot.subarray(0, HEAD_BYTES), entries, Buffer.alloc(SUM_BYTES)]);
  bytes.writeDoubleLE(entries.length, LENGTH_AT);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, -SUM_BYTES)), bytes.length - SUM_BYTES);
  return bytes;
}

/** Sets an entry of each kind. */
async function setAllKinds(cache) {
  const shared = { at: new Date(0), big: 7n };
  await cache.set('graph', [shared, new Map([[1, shared]]), new Set([Buffer.of(1)])], { ttl: 9e3 });
  await cache.set('\ud800', 'text', { tags: ['a', 'ü'], sliding: true, ttl: 9e3 });
  await cache.set('buffer', Buffer.of(1, 2), { staleIfError: 5e3, ttl: 9e3 });
  await cache.namespace('a').namespace('b').set('floats', Float64Array.of(0.5));
}

test('load reads a damaged snapshot whole, or rejects with its error and loads nothing', async () => {
  const from = new TTLCache({ clock });
  await setAllKinds(from);
  const snapshot = await dump(from);
  const outcomes = new Set();
  const make = (random) => (random.happens(0.9) ? mutateEntries : mutateBytes)(random, snapshot);
  await forMutations(500, make, async (bytes) => {
    const cache = new TTLCache({ clock });
    const error = await load(cache, bytes).then(
      () => undefined,
      (thrown) => thrown,
    );
    outcomes.add(error?.code);
    if (error === undefined) {
      assert.ok((await dump(cache)).length <= 2 * bytes.length);
    } else {
      assert.equal(error.code, 'ERR_CACHE_SNAPSHOT', error);
      assert.equal((await dump(cache)).length, HEAD_BYTES + SUM_BYTES);
    }
    await cache.close();
  });
  assert.equal(outcomes.size, 2);
});

test('a damaged journal is applied or reported, and undoes no earlier delete', async () => {
  const timing = { delay: ENDLESS_TIMEOUT_MS, loadTimeout: ENDLESS_TIMEOUT_MS };
  const open = (name) => new TTLCache({ clock, persist: file(name, timing) });
  const written = newFile();
  const from = open(written);
  await fillUp(from, 30);
  await from.delete('fill 0');
  const lastAt = statSync(journalOf(written)).size;
  await setAllKinds(from);
  await from.flush();
  const name = copyOf(written);
  await from.close();
  const [snapshot, journal] = [readFileSync(name), readFileSync(journalOf(name))];
  const [start, last] = [journal.subarray(0, lastAt), journal.subarray(lastAt)];
  const make = (random) =>
    random.happens(0.3)
      ? mutateBytes(random, journal)
      : Buffer.concat([start, random.pick([mutateEntries, mutateBytes])(random, last)]);
  await forMutations(60, make, async (bytes) => {
    writeFileSync(name, snapshot);
    writeFileSync(journalOf(name), bytes);
    const cache = open(name);
    const errors = [];
    cache.on('error', ({ error }) => errors.push(error));
    const [deleted, kept] = [await cache.get('fill 0'), await cache.get('fill 29')];
    if (bytes.subarray(0, lastAt).equals(start)) assert.equal(deleted, undefined);
    assert.equal(kept, errors.length === 0 ? 'x'.repeat(200) : undefined);
    await cache.close().catch((error) => errors.push(error));
    for (const error of errors) assert.match(`${error.code}`, /^ERR_CACHE_/, error);
  });
});
