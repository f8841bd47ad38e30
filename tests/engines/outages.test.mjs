/** The short form of `cargo xtask soak outages`, which waits for events and measures nothing. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, test } from 'node:test';

import { OUTAGES, Shop } from '../../benches/js/outages-shop.mjs';
import { packageFile } from '../js/lib/package.mjs';
import { seeds } from '../js/lib/random.mjs';
import { until } from '../lib/wait.mjs';
import { Postgres } from './lib/postgres.mjs';

const VISITORS = 10;

const folder = path.dirname(packageFile('index.js'));
const postgres = await Postgres.start();
after(() => postgres.stop());

/** Sends `count` requests, of which each hundredth is a write. */
function visit(shop, count) {
  const visitor = async () => {
    for (let sent = 0; sent < count / VISITORS; sent++) await shop.visit();
  };
  return Promise.all(Array.from({ length: VISITORS }, visitor));
}

/** Resolves when the cache alone gives all answers, and none is outdated. */
async function untilCached(shop) {
  await shop.untilAll('/health');
  await until('all answers are current hits', async () => {
    const before = await shop.counts();
    const answers = await shop.readAll();
    assert.ifError(shop.answers.find(({ error }) => error)?.error);
    const isCurrent = !answers.some((answer) => shop.isOutdated(answer, 0));
    return isCurrent && (await shop.counts()).queries === before.queries;
  });
}

for (const [who, library] of [
  ['Tidecache', 'redis'],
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
