/**
 * A sample shop keeps working through outages of its cache server. This is the short form of `cargo
 * xtask soak outages`: it waits for events, and measures no times.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, test } from 'node:test';

import { packageFile } from '../../lib/package.mjs';
import { TcpProxy } from '../../lib/proxy.mjs';
import { longer, seeds } from '../../lib/random.mjs';
import { Postgres } from '../../lib/servers/postgres.mjs';
import { OUTAGES, Shop } from '../../lib/shop/shop.mjs';
import { untilCached, visit } from '../lib/visits.mjs';

const folder = path.dirname(packageFile('index.js'));
const postgres = await Postgres.start();
after(() => postgres.stop());

for (const [who, library] of [
  ...longer([], [['Tidecache', 'redis']]),
  ['Tidecache, near', 'ioredis'],
]) {
  for (const seed of seeds(1)) {
    test(`${who}, ${library}, SEED=${seed}: outages fail no request and lose no write`, async (t) => {
      const shop = await Shop.start(postgres, { who, library, folder, seed, products: 20 });
      t.after(() => shop.stop());
      await untilCached(shop);
      for (const [name, { begin, end }] of Object.entries(OUTAGES)) {
        await t.test(`Redis is ${name}`, async () => {
          await Promise.all([visit(shop, 50), begin(shop.redis)]);
          await visit(shop, 200);
          assert.deepEqual(await shop.askAll('/health'), [false, false]);
          await Promise.all([visit(shop, 50), end(shop.redis)]);
          await untilCached(shop);
        });
      }
    });
  }
}

/** How each outage of the cache's own PostgreSQL begins and ends. */
const POSTGRES_OUTAGES = {
  'shut down': { begin: (server) => server.halt('SIGINT'), end: (server) => server.resume() },
  crashed: { begin: (server) => server.halt('SIGQUIT'), end: (server) => server.resume() },
  unresponsive: {
    begin: (_server, line) => line.silence('up', 'down'),
    end: (_server, line) => line.mend(),
  },
};

// Only in `soak seeds`. unavailable.test.mjs has the outages of PostgreSQL, too.
for (const seed of longer([], seeds(1))) {
  test(`postgresEngine, SEED=${seed}: outages fail no request and lose no write`, async (t) => {
    const server = await Postgres.start();
    const line = await TcpProxy.start(server.port);
    const stop = () => server.stop().then(() => line.close());
    const app = { who: 'Tidecache', library: 'postgres', folder, seed, products: 20 };
    const shop = await Shop.start(postgres, {
      ...app,
      servers: { servers: [], port: line.port, stop },
    });
    t.after(() => shop.stop());
    await untilCached(shop);
    for (const [name, { begin, end }] of Object.entries(POSTGRES_OUTAGES)) {
      await t.test(`PostgreSQL is ${name}`, async () => {
        await Promise.all([visit(shop, 50), begin(server, line)]);
        await visit(shop, 200);
        assert.deepEqual(await shop.askAll('/health'), [false, false]);
        await Promise.all([visit(shop, 50), end(server, line)]);
        await untilCached(shop);
      });
    }
  });
}
