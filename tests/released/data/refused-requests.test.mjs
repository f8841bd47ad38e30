/** Versions up to 0.10.0 stored a 412 or 416 in place of a file. Such a store repairs itself. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { loadReleased, loadToday, scratch } from '../../lib/releases/releases.mjs';

const FILE = 'https://files.test/tides';
const headers = { 'cache-control': 'public, max-age=31536000' };

const released = await loadReleased('0.10.0', 'http');
const today = await loadToday('http');

/** Resolves with the statuses for two requests, and with the number of downloads. */
async function askTwice(http, directory, status, Strategy, init) {
  const cache = http.createCache({ storage: { directory } });
  let downloads = 0;
  const origin = async () => new Response(`${++downloads}`, { status, headers });
  const statuses = [];
  for (let round = 0; round < 2; round++) {
    const response = await cache.fetch(origin, new Strategy())(FILE, init);
    await response.text();
    await cache.settled();
    statuses.push(response.status);
  }
  await cache.close();
  return [...statuses, downloads];
}

for (const status of [412, 416]) {
  for (const [name, init] of [
    ['HttpSemantics', { cache: 'default' }],
    ['HttpSemantics', { cache: 'force-cache' }],
    ['CacheFirst', { cache: 'default' }],
  ]) {
    test(`${name}, ${init.cache}: a ${status} of 0.10.0 is replaced by the file`, async () => {
      const directory = scratch();
      const before = await askTwice(released, directory, status, released.HttpSemantics);
      assert.deepEqual(before, [status, status, 1]);
      assert.deepEqual(await askTwice(today, directory, 200, today[name], init), [200, 200, 1]);
    });
  }
}
