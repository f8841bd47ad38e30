/** Released clients alongside a current client that has the option `types`. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { EXAMPLES, TYPES } from '../../lib/caches/value-types.mjs';
import { Cluster } from '../../lib/cluster/in-process.mjs';
import { loadReleased, RELEASES, since } from '../../lib/releases/releases.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

const cluster = new Cluster({ ids: ['a'], maxTimeout: LONG_TIMEOUT_MS });
const typed = cluster.client({ timeout: LONG_TIMEOUT_MS, types: TYPES });
await cluster.warm();
after(() => cluster.close());

for (const release of RELEASES) {
  test(`${release} refuses typed values, leaves them, and shares all others`, async (t) => {
    const { DistributedCache } = await loadReleased(release, 'cluster');
    const old = new DistributedCache({ nodes: [cluster.address('a')], timeout: LONG_TIMEOUT_MS });
    t.after(() => old.close());
    for (const { about, value } of EXAMPLES) {
      await typed.set(about, value);
      await assert.rejects(old.get(about), { code: 'ERR_CACHE_SERIALIZATION' });
      await assert.rejects(old.getOrSet(about, assert.fail), { code: 'ERR_CACHE_SERIALIZATION' });
      assert.deepEqual(await typed.get(about), value);
    }
    const row = { id: 1n, seen: new Date(0), bytes: Uint8Array.of(1) };
    await typed.setMany({ new: row, whole: Buffer.of(1) });
    await old.set('old', row);
    const values = [await old.get('new'), await typed.get('old'), await old.get('whole')];
    assert.deepEqual(values, [row, row, Uint8Array.of(1)]);
  });
}

for (const release of since('0.4.0')) {
  test(`${release} with the same types shares typed values`, async (t) => {
    const { DistributedCache } = await loadReleased(release, 'cluster');
    const nodes = [cluster.address('a')];
    const old = new DistributedCache({ nodes, timeout: LONG_TIMEOUT_MS, types: TYPES });
    t.after(() => old.close());
    for (const { about, value } of EXAMPLES) {
      await Promise.all([typed.set(`new ${about}`, value), old.set(`old ${about}`, value)]);
      const found = [await old.get(`new ${about}`), await typed.get(`old ${about}`)];
      assert.deepEqual(found, [value, value]);
    }
  });
}
