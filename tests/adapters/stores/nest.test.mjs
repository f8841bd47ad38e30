/** NestJS's `CacheModule`, which passes no options to its store, over a distributed cache. */
import assert from 'node:assert/strict';

import { test, untilPaid } from '../../lib/cluster/outages.mjs';
import { timeOf } from '../../lib/time/virtual-time.mjs';
import { until } from '../../lib/wait.mjs';
import { load } from '../lib/apps.mjs';

const { TTLCache } = await load('tidecache');
const { keyvStore } = await load('tidecache/keyv');
const { Module } = await load('@nestjs/common');
const { NestFactory } = await load('@nestjs/core');
const { CACHE_MANAGER, CacheModule } = await load('@nestjs/cache-manager');

/** Starts an application whose prices are cached, and come from `database`. */
async function startShop(cache, database) {
  class Prices {
    constructor(manager) {
      this.manager = manager;
    }

    of(name) {
      return this.manager.wrap(name, () => database.get(name));
    }

    async change(name, price) {
      database.set(name, price);
      await this.manager.del(name);
    }
  }
  class Shop {}
  Module({
    imports: [CacheModule.register({ stores: [keyvStore(cache.namespace('nest'))], ttl: 600_000 })],
    providers: [{ provide: Prices, useFactory: (one) => new Prices(one), inject: [CACHE_MANAGER] }],
  })(Shop);
  const app = await NestFactory.createApplicationContext(Shop, { logger: false });
  return { app, prices: app.get(Prices) };
}

test('CacheModule uses the near cache, survives an outage', async ({ open, other, logged }) => {
  const network = await open({ near: new TTLCache({ maxSize: 100 }), consistency: 'one' });
  const { cache } = network;
  const database = new Map(Object.entries({ tea: 499, milk: 99, rice: 199, salt: 49 }));
  const [here, there] = [await startShop(cache, database), await startShop(other, database)];

  await until(
    'it has a copy',
    async () => (await here.prices.of('tea')) && cache.getStats().nearHits,
  );
  cache.resetStats();
  for (let call = 0; call < 100; call++) assert.equal(await here.prices.of('tea'), 499);
  assert.equal(cache.getStats().nearHits, 100);

  network.pause();
  assert.deepEqual(
    await Promise.all(['milk', 'rice', 'salt'].map((name) => here.prices.of(name))),
    [99, 199, 49],
  );
  const waitedMs = await timeOf(async () => {
    await here.prices.change('tea', 599);
    assert.equal(await here.prices.of('tea'), 599);
  });
  assert.deepEqual([waitedMs, logged.length], [0, 1]);
  assert.equal(await there.prices.of('tea'), 499);

  await network.reconnect();
  await untilPaid(cache);
  assert.deepEqual([await there.prices.of('tea'), await here.prices.of('tea')], [599, 599]);
  await Promise.all([here.app.close(), there.app.close()]);
});
