/**
 * Files at full size, for `cargo xtask soak persist`. It needs about 12 GB of memory.
 */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import test from 'node:test';

import { filesBeside, newFile } from '../../../lib/caches/persist-files.mjs';
import { load } from '../../../lib/package.mjs';

const { TTLCache } = await load();
const { file } = await load('tidecache/persist');

const PART = new Uint8Array(2 ** 26).fill(7);

/** Sets `count` values of 64 MiB, which share their memory. */
function setParts(cache, prefix, count) {
  return cache.setMany(Array.from({ length: count }, (_, at) => [`${prefix} ${at}`, PART]));
}

test('a file above 2 GiB opens, and a write of 4 GiB leaves it as it is', async () => {
  const name = newFile();
  const errors = [];
  const logger = { error: (error) => errors.push(error.message) };
  const open = () =>
    new TTLCache({ persist: file(name, { delay: '1h' }), defaultTtl: '1d', logger });

  const first = open();
  await setParts(first, 'part', 33);
  await first.set('last', { text: 'beyond 2 GiB' });
  await first.close();
  const before = statSync(name);
  assert.ok(before.size > 2 ** 31);

  const second = open();
  assert.deepEqual(await second.get('last'), { text: 'beyond 2 GiB' });
  assert.equal(Buffer.compare(await second.get('part 32'), PART), 0);
  assert.deepEqual([second.size, errors], [34, []]);

  await setParts(second, 'part', 64);
  await assert.rejects(second.flush(), /too large for one snapshot: the limit is 4294967295 bytes/);
  const after = statSync(name);
  assert.deepEqual(
    [after.ino, after.size, after.mtimeMs],
    [before.ino, before.size, before.mtimeMs],
  );
  assert.deepEqual(filesBeside(name), ['cache.bin']);

  await second.clear();
  await second.close();
  assert.equal(errors.length, 1);
});
