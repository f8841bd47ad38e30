/** Today's `withCache` and `cached` on the caches of earlier releases. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { ends, loadReleased, RELEASES, since } from '../../../lib/releases/releases.mjs';
import { LONG_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { cached, withCache } = await load();
const { CacheNode } = await load('tidecache/cluster');

const find = async (id) => `row ${id}`;
const WITHOUT_HOOK = RELEASES.filter((release) => Number(release.split('.')[1]) <= 11);

for (const release of ends(WITHOUT_HOOK)) {
  test(`withCache and cached name the cause and the remedy for a TTLCache of ${release}`, async () => {
    const older = await loadReleased(release, 'index');
    const cache = new older.TTLCache();
    const expected = {
      name: 'TypeError',
      code: 'ERR_CACHE_INVALID_ARGUMENT',
      message: /from an older version of tidecache; upgrade it, or import from that one$/,
    };
    assert.throws(() => withCache(cache, find, { keyPrefix: 'user' }), expected);
    assert.throws(() => cached(cache, { key: String })(find, { name: 'find' }), expected);
    assert.equal(await older.withCache(cache, find)(7), 'row 7');
  });
}

for (const release of ends(since('0.3.0'))) {
  test(`withCache accepts a DistributedCache of ${release}`, async (t) => {
    const { DistributedCache } = await loadReleased(release, 'cluster');
    const node = new CacheNode({ maxTimeout: LONG_TIMEOUT_MS });
    const { url } = await node.listen();
    const cache = new DistributedCache({ nodes: [url], timeout: LONG_TIMEOUT_MS });
    t.after(() => cache.close().then(() => node[Symbol.asyncDispose]()));
    assert.equal(await withCache(cache, find, { keyPrefix: 'user' })(7), 'row 7');
  });
}
