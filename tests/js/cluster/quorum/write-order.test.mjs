/** Writes of one key that a client does not await. tests/cluster/coordinator has each rule. */
import assert from 'node:assert/strict';

import { Cluster } from '../../../lib/cluster/in-process.mjs';
import { elapse, virtualTest as test } from '../../../lib/time/virtual-time.mjs';

/** Runs `work` with a client whose next versions are below that of the entry `k`. */
async function behindAnother(work) {
  const cluster = new Cluster();
  try {
    const [cache, other] = [cluster.client(), cluster.client()];
    await Promise.all([cache.connect(), other.connect()]);
    await elapse(10_000);
    // No time passes, so each write raises the counter of the version.
    for (let count = 0; count < 20; count++) await other.set('k', 'old');
    await work(cache);
  } finally {
    await cluster.close();
  }
}

test('delete: it reports the entry although a set follows, and does not undo that', () =>
  behindAnother(async (cache) => {
    assert.deepEqual(await Promise.all([cache.delete('k'), cache.set('k', 'new')]), [true, true]);
    assert.equal(await cache.get('k'), 'new');
  }));

test('delete: the first of two reports the entry', () =>
  behindAnother(async (cache) => {
    assert.deepEqual(await Promise.all([cache.delete('k'), cache.delete('k')]), [true, false]);
  }));

test('delete: it reports the entry of an earlier set, which does not come back', () =>
  behindAnother(async (cache) => {
    const calls = [cache.delete('k'), cache.set('k', 'new'), cache.delete('k')];
    assert.deepEqual(await Promise.all(calls), [true, true, true]);
    assert.equal(await cache.get('k'), undefined);
  }));
