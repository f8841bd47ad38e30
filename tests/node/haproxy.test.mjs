/** Nodes that are reached by `fetch` through a real HAProxy. `soak matrix` runs it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { DistributedCache } from '../../pkg/cluster.js';
import { PATIENT } from '../lib/cluster/patient-caches.mjs';
import { reservePorts } from '../lib/ports.mjs';
import { Native } from '../lib/servers/native.mjs';
import { startHaproxy } from '../lib/servers/proxies.mjs';
import { LONG_TIMEOUT_MS, until } from '../lib/wait.mjs';

test('a dead node behind HAProxy is suspect until it answers again', async (t) => {
  const [a, b, c] = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const start = async (web) => {
    const native = await Native.start({ web, flags: PATIENT });
    t.after(() => native.end());
    return native;
  };
  const natives = await Promise.all([a, b, c].map(start));
  const url = `http://127.0.0.1:${await startHaproxy(t, { a, b, c })}`;
  const nodes = ['a', 'b', 'c'].map((id) => ({ id, address: `${url}/${id}/` }));
  const cache = new DistributedCache({ nodes, timeout: LONG_TIMEOUT_MS });
  t.after(() => cache.close());
  const states = () => cache.nodes.map(({ state }) => state).join();
  await cache.connect();
  await until('all nodes are up', () => states() === 'up,up,up');
  const events = [];
  cache.on('node', ({ id, state }) => events.push(`${id} ${state}`));

  await natives[2].end();
  await until('HAProxy answers for the node', async () => {
    const response = await fetch(`${url}/c/healthz`);
    await response.arrayBuffer();
    return response.status === 503;
  });
  const writeUntil = (expected) =>
    until(`the states are ${expected}`, async () => {
      assert.equal(await cache.set('tide', 1), true);
      return states() === expected;
    });
  await writeUntil('up,up,suspect');

  await start(c);
  await writeUntil('up,up,up');
  assert.deepEqual([events[0], events.at(-1)], ['c suspect', 'c up']);
});
