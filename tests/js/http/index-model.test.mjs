/** Compares the response indexes with a `Map`. They reuse the slots of evicted entries. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { amount, forSeeds } from '../../lib/random.mjs';
import { loadSource } from '../../lib/source.mjs';

const { openIndex, policyNames } = await loadSource('http/storage/records.ts');

for (const policy of policyNames()) {
  test(`a full index with ${policy} loses only the ids that it names as victims`, () =>
    forSeeds(amount(3, 50), (random) => {
      const limits = { maxBytes: 100, maxEntries: random.pick([1, 3, 8, Infinity]) };
      const index = openIndex(limits, policy);
      const weights = new Map();
      const evict = (victims) => victims.forEach((id) => assert.ok(weights.delete(id), id));
      const calls = {
        put(id) {
          const weight = 1 + random.below(random.pick([10, 40, 120]));
          const { stored, victims } = index.put(id, weight);
          weights.delete(id);
          evict(victims);
          if (stored) weights.set(id, weight);
        },
        touch: (id) => assert.equal(index.touch(id), weights.has(id)),
        delete(id) {
          index.delete(id);
          weights.delete(id);
        },
        resize() {
          limits.maxBytes = 1 + random.below(200);
          evict(index.resize(limits.maxBytes));
        },
      };
      for (let step = 0; step < 400; step++) {
        const call = random.pick(['put', 'put', 'put', 'touch', ...Object.keys(calls)]);
        calls[call](`/${random.below(12)}`);
        const total = [...weights.values()].reduce((sum, weight) => sum + weight, 0);
        assert.equal(index.bytes, total);
        assert.ok(total <= limits.maxBytes && weights.size <= limits.maxEntries);
      }
    }));
}
