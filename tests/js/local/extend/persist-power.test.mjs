/** `file` and power losses: it syncs its files and their folder, wherever that is offered. */
import assert from 'node:assert/strict';
import { linkSync, promises, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import {
  copyOf,
  filesBeside,
  fillUp,
  listOf,
  newFile,
} from '../../../lib/caches/persist-files.mjs';
import { load } from '../../../lib/package.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';
import { Disk } from '../../lib/disk.mjs';

const { TTLCache } = await load();
const { file } = await load('tidecache/persist');

const NEVER = { delay: ENDLESS_TIMEOUT_MS, loadTimeout: ENDLESS_TIMEOUT_MS };
const open = (name) => new TTLCache({ defaultTtl: '7d', persist: file(name, NEVER) });
const countIn = async (name) => (await open(copyOf(name)).items()).length;

/** Resolves with a cache of `count` stored entries, and the codes of its later errors. */
async function filled(count) {
  const name = newFile();
  const cache = open(name);
  await fillUp(cache, count);
  const errors = [];
  cache.on('error', ({ error }) => errors.push(error.cause.code ?? error.cause.message));
  return { name, folder: path.dirname(name), cache, errors };
}

function mount(t, folder, decide) {
  const disk = new Disk(folder, decide);
  t.after(() => disk.restore());
  return disk;
}

/** Hard-links the file `name` and its synced siblings into a new folder, and returns the new path. */
function withSameNames(name) {
  const other = newFile();
  for (const one of filesBeside(name).filter((sibling) => !sibling.endsWith('replaced'))) {
    linkSync(path.join(path.dirname(name), one), path.join(path.dirname(other), one));
  }
  return other;
}

for (const [what, count, remove, left] of [
  ['clear', 100, (cache) => cache.clear(), 0],
  ['delete in a small file', 3, (cache) => cache.delete('fill 0'), 2],
  ['delete that starts a journal', 100, (cache) => cache.delete('fill 0'), 99],
]) {
  test(`a power loss does not undo an awaited ${what}`, async (t) => {
    const { name, folder, cache } = await filled(count);
    // As on ext4, a new name survives once its folder is synced.
    let survivor = withSameNames(name);
    mount(t, folder, (call) => {
      if (call.name === 'handle.sync' && call.file === folder) survivor = withSameNames(name);
    });
    await remove(cache);
    assert.equal(await countIn(survivor), left);
  });
}

test('the folder is synced before a journal is removed, and not for each record', async (t) => {
  const { folder, cache } = await filled(100);
  await cache.delete('fill 0');
  const { calls } = mount(t, folder, () => undefined);
  await cache.delete('fill 1');
  await cache.close();
  const kindOf = (one) => (one === folder ? 'folder' : /\w+$/.exec(one)[0]);
  const changes = calls.filter(({ name }) => ['handle.sync', 'rename', 'rm'].includes(name));
  assert.deepEqual(
    changes.slice(0, 5).map((call) => `${call.name} ${kindOf(call.file)}`),
    [
      'handle.sync journal',
      'handle.sync draft',
      'rename draft',
      'handle.sync folder',
      'rm journal',
    ],
  );
});

for (const [failing, code, isReported] of [
  ['open', 'EACCES', false],
  ['open', 'EISDIR', false],
  ['open', 'EMFILE', true],
  ['handle.sync', 'EPERM', false],
  ['handle.sync', 'EINVAL', false],
  ['handle.sync', 'EIO', true],
  ['handle.sync', 'ENOSPC', true],
]) {
  const outcome = isReported ? 'is reported' : 'means that it cannot be synced';
  test(`${code} from ${failing} of the folder ${outcome}`, async (t) => {
    const { name, folder, cache, errors } = await filled(100);
    let fails = true;
    const decide = (call) => fails && call.name === failing && call.file === folder && { code };
    const disk = mount(t, folder, decide);
    await cache.delete('fill 0');
    assert.deepEqual([errors, disk.handles.size], [isReported ? [code] : [], 0]);
    fails = false;
    await cache.flush();
    assert.equal(await countIn(name), 99);
  });
}

// The first case imitates Yarn's Plug'n'Play, whose `sync` throws an error without a code.
// tests/package/install-yarn.test.mjs tests with Yarn itself.
for (const [message, code] of [['Method not implemented.'], ['the disk has failed', 'EIO']]) {
  const isStored = code === undefined;
  const outcome = isStored ? 'is skipped' : 'fails the write';
  test(`a sync that throws "${message}" ${outcome}, and leaves no file open`, async (t) => {
    const { name, cache, errors } = await filled(3);
    const [real, handles] = [promises.open, []];
    const sync = () => {
      throw Object.assign(new Error(message), code && { code });
    };
    t.mock.method(promises, 'open', async (...words) => {
      handles.push(Object.assign(await real(...words), { sync }));
      return handles.at(-1);
    });
    await cache.delete('fill 0');
    assert.deepEqual(new Set(handles.map(({ fd }) => fd)), new Set([-1]));
    // The list of replaced keys is not synced, so a power loss may take it.
    rmSync(listOf(name), { force: true });
    assert.deepEqual([await countIn(name), errors], isStored ? [2, []] : [3, [code]]);
  });
}

for (const [call, code] of [
  ['rm', 'EBUSY'],
  ['readdir', 'EIO'],
]) {
  test(`a clear reports a draft that stays because ${call} fails, and removes it later`, async (t) => {
    const { name, folder, cache, errors } = await filled(3);
    writeFileSync(`${name}.abc.draft`, 'left by a killed process');
    let isBroken = true;
    const isHit = (one) => one.name === call && (call !== 'rm' || one.file.endsWith('abc.draft'));
    mount(t, folder, (one) => isBroken && isHit(one) && { code });
    await cache.clear();
    assert.deepEqual(errors, [code]);
    assert.equal(await countIn(name), 0, 'the snapshot is cleared nevertheless');
    await assert.rejects(cache.flush());
    isBroken = false;
    await cache.flush();
    assert.deepEqual(filesBeside(name), ['cache.bin']);
  });
}
