/** The outage test of tests/engines/redis/outages.soak.test.mjs on `sqliteEngine`. */
import path from 'node:path';
import { after, test } from 'node:test';

import { packageFile } from '../../lib/package.mjs';
import { seeds } from '../../lib/random.mjs';
import { Postgres } from '../../lib/servers/postgres.mjs';
import { connectTo, newFile } from '../../lib/servers/sqlite.mjs';
import { Shop } from '../../lib/shop/shop.mjs';
import { untilCached, visit } from '../lib/visits.mjs';

const folder = path.dirname(packageFile('index.js'));
const postgres = await Postgres.start();
after(() => postgres.stop());

for (const seed of seeds(1)) {
  test(`SEED=${seed}: a locked file fails no request and loses no write`, async (t) => {
    const file = newFile();
    const app = { who: 'Tidecache', library: 'sqlite', file, folder, seed, products: 20 };
    const shop = await Shop.start(postgres, { ...app, servers: { servers: [], stop() {} } });
    t.after(() => shop.stop());
    await untilCached(shop);
    const lock = connectTo(t, file);
    lock.exec('PRAGMA busy_timeout = 60000; BEGIN IMMEDIATE');
    await visit(shop, 100);
    lock.exec('COMMIT');
    await visit(shop, 100);
    await untilCached(shop);
  });
}
