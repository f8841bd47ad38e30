/**
 * The drill of `cargo xtask soak outages`: the measurement of outages.mjs with `ROUNDS` seeds from
 * `SEED` on, and with node-redis too. It fails if Tidecache fails a request or gives a late outdated
 * answer. That is a limit of one second, so the machine has to be quiet.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

import { Postgres } from '../../tests/engines/lib/postgres.mjs';
import { CONTESTANTS, measureShop, printShops } from './outages.mjs';
import { installPeers } from './shared.mjs';

const { SEED = 1, ROUNDS = 1 } = process.env;
const folder = fileURLToPath(new URL('../../pkg', import.meta.url));
const { project: peers } = await installPeers();
const isOurs = (who) => who.startsWith('Tidecache');
const shops = [
  ...CONTESTANTS.map((who) => [who, { who }]),
  ...CONTESTANTS.filter(isOurs).map((who) => [`${who}, node-redis`, { who, library: 'redis' }]),
];

for (let seed = Number(SEED); seed < Number(SEED) + Number(ROUNDS); seed++) {
  test(`SEED=${seed}: no request fails, and no answer is outdated after an outage`, async (t) => {
    const postgres = await Postgres.start();
    t.after(() => postgres.stop());
    const results = {};
    for (const [name, shop] of shops) {
      results[name] = await measureShop(postgres, { ...shop, folder, peers, seed });
    }
    printShops(results);
    for (const name of Object.keys(results).filter(isOurs)) {
      for (const [phase, { failed, firstFailure, late }] of Object.entries(results[name])) {
        assert.equal(failed, 0, `${name}, ${phase}: ${failed} failed, first ${firstFailure}`);
        assert.equal(late, 0, `${name}, ${phase}: ${late} answers are outdated`);
      }
    }
  });
}
