/** A client that connects during a request leaves no timer that keeps the request in memory. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { TTLCache } from '../../../pkg/index.js';
import { timersLeftBy } from '../../lib/time/request-timers.mjs';
import { KINDS, startServers, stopServers } from '../lib/backends.mjs';
import { Clients } from '../lib/clients.mjs';

before(startServers);
after(stopServers);

for (const backend of KINDS) {
  test(`${backend.name}: no timer keeps a finished request in memory`, async (t) => {
    const clients = await Clients.of(t, backend);
    const left = await timersLeftBy(async () => {
      const cache = await clients.open(backend.hasNear ? { near: new TTLCache() } : {});
      await cache.getOrSet('k', () => 1, { consistency: 'one' });
      await clients.settled(cache);
    });
    assert.deepEqual(left, []);
  });
}
