/** A purge while a handler is running causes one more handler run, not one for each visitor. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { until } from '../../lib/wait.mjs';
import { load } from '../lib/apps.mjs';
import { FRAMEWORKS } from '../lib/frameworks.mjs';
import { gate } from '../lib/route-client.mjs';

const { createCache } = await load('tidecache/http');

for (const [name, start] of Object.entries(FRAMEWORKS)) {
  test(`${name}: after a purge during a render, all visitors share one new render`, async () => {
    const cache = createCache({ shared: true, storage: 'memory' });
    const ends = [gate(), gate()];
    let runs = 0;
    const send = await start(cache, async () => {
      const run = ++runs;
      await ends[run - 1];
      return { body: `${run}`, fields: { 'cache-control': 's-maxage=60', 'cache-tag': 'front' } };
    });
    const visit = async () => (await send({})).body;
    const crowd = () => Array.from({ length: 20 }, visit);
    const first = visit();
    await until('the handler runs', () => runs === 1);
    await cache.purge({ tag: 'front' });
    const early = crowd();
    ends[0].open();
    await until('the handler runs again', () => runs > 1);
    const late = crowd();
    ends[1].open();
    assert.deepEqual(new Set(await Promise.all([...early, ...late])), new Set(['2']));
    assert.deepEqual([await first, runs], ['1', 2]);
  });
}
