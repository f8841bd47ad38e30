/**
 * `cargo xtask soak outages`: a shop under load goes through each outage of its Redis, with
 * `ROUNDS` seeds from `SEED` on. It fails if Tidecache, on ioredis or node-redis, fails a request
 * or still gives an outdated answer after a grace period. That period is one second, so the machine
 * has to be quiet. It also tests a failover behind one address.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

import { installPeers } from '../lib/bentocache/install.mjs';
import { ManagedRedis } from '../lib/servers/managed-redis.mjs';
import { Postgres } from '../lib/servers/postgres.mjs';
import {
  CALM,
  CONTESTANTS,
  GRACE_MS,
  measureOutages,
  measurePhase,
  PRODUCTS,
  underLoad,
  warmUp,
} from '../lib/shop/load.mjs';
import { Shop } from '../lib/shop/shop.mjs';
import { letTimePass } from '../lib/wait.mjs';

/** The load before a failover, the time in which answers may be outdated, and the load after it. */
const [BEFORE_MS, RECOVERY_MS, AFTER_MS] = [3_000, 10_000, 5_000];
const WARM_REQUESTS = 1_600;

const { SEED = 1, ROUNDS = 1 } = process.env;
const folder = fileURLToPath(new URL('../../pkg', import.meta.url));
const { project: peers } = await installPeers();
const isOurs = (who) => who.startsWith('Tidecache');
const shops = [
  ...CONTESTANTS.map((who) => [who, { who }]),
  ...CONTESTANTS.filter(isOurs).map((who) => [`${who}, node-redis`, { who, library: 'redis' }]),
];

/** Runs one contestant once; resolves with the figures of each phase, by its name. */
async function measureShop(postgres, parameters) {
  const shop = await Shop.start(postgres, { products: PRODUCTS, ...parameters });
  try {
    await warmUp(shop, WARM_REQUESTS);
    const calm = await measurePhase(shop, postgres);
    return { [CALM]: calm, ...(await measureOutages(shop, postgres, parameters.who)) };
  } finally {
    await shop.stop();
  }
}

/** Prints what a contestant's visitors saw in each phase. */
function printPhases(t, name, phases) {
  for (const [phase, { requests, failed, outdated, late, p99Ms }] of Object.entries(phases)) {
    const counts = `${requests} requests, ${failed} failed, ${outdated} outdated, ${late} late`;
    t.diagnostic(`${name}, ${phase}: ${counts}, p99 ${Math.round(p99Ms)} ms`);
  }
}

/** Moves the address of a shop's Redis to the replica, under load, and checks the answers. */
async function drillFailover(t, parameters) {
  const [postgres, servers] = await Promise.all([Postgres.start(), ManagedRedis.start()]);
  t.after(() => postgres.stop());
  const shop = await Shop.start(postgres, { ...parameters, products: PRODUCTS, servers });
  try {
    await shop.readAll();
    let movedAt;
    await underLoad(shop, async () => {
      await letTimePass(BEFORE_MS);
      await servers.failOver();
      movedAt = performance.now();
      await letTimePass(RECOVERY_MS + AFTER_MS);
    });
    // A lost delete may concern a row that no visitor has asked for since.
    await shop.readAll();
    assert.ifError(shop.answers.find(({ error }) => error)?.error);
    const outdated = shop.answers.filter((answer) => shop.isOutdated(answer, GRACE_MS));
    const lastMs = Math.round(Math.max(0, ...outdated.map(({ endedAt }) => endedAt - movedAt)));
    const result = `${outdated.length} of ${shop.answers.length} answers are outdated`;
    t.diagnostic(`${result}, none later than ${lastMs} ms after the failover`);
    assert.ok(lastMs < RECOVERY_MS, `an answer is outdated ${lastMs} ms after the failover`);
  } finally {
    await shop.stop();
  }
}

for (let seed = Number(SEED); seed < Number(SEED) + Number(ROUNDS); seed++) {
  test(`SEED=${seed}: no request fails, and no answer is outdated after an outage`, async (t) => {
    const postgres = await Postgres.start();
    t.after(() => postgres.stop());
    const results = {};
    for (const [name, shop] of shops) {
      results[name] = await measureShop(postgres, { ...shop, folder, peers, seed });
      printPhases(t, name, results[name]);
    }
    for (const name of Object.keys(results).filter(isOurs)) {
      for (const [phase, { failed, firstFailure, late }] of Object.entries(results[name])) {
        assert.equal(failed, 0, `${name}, ${phase}: ${failed} failed, first ${firstFailure}`);
        assert.equal(late, 0, `${name}, ${phase}: ${late} answers are outdated`);
      }
    }
  });

  for (const [name, shop] of shops.filter(([name]) => isOurs(name))) {
    test(`SEED=${seed}, ${name}: a failover behind one address fails no request`, (t) =>
      drillFailover(t, { ...shop, folder, peers, seed }));
  }
}
