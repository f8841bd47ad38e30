/** Today's `routeCache` on the `TTLCache` of another copy of the package. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import '../lib/apps.mjs';
import { loadReleased } from '../../lib/releases/releases.mjs';
import { turn } from '../../lib/tools.mjs';
import { until } from '../../lib/wait.mjs';
import { HONO, need } from '../lib/route-apps.mjs';

test('routeCache: on 0.10.0, a request after invalidateTags gets no older page', async () => {
  const cache = new (await loadReleased('0.10.0', 'index')).TTLCache();
  const app = new (need(HONO).Hono)();
  let release;
  const gate = new Promise((resolve) => (release = resolve));
  let runs = 0;
  app.get('/', need('tidecache/hono').routeCache(cache), async (context) => {
    const page = `run ${++runs}`;
    await gate;
    return context.text(page, 200, { 'cache-control': 's-maxage=60', 'cache-tag': 'page' });
  });
  const early = app.request('/');
  await until('the handler runs', () => runs === 1);
  await cache.invalidateTags('page');
  const late = app.request('/');
  await turn();
  release();
  assert.deepEqual([await (await early).text(), await (await late).text()], ['run 1', 'run 2']);
});
