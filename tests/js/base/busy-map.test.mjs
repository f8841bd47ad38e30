/** Compares `BusyMap` and `BusySet`, which periodically move to a new `Map`, with the built-ins. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { forSeeds } from '../../lib/random.mjs';
import { loadSource } from '../../lib/source.mjs';

const { BusyMap, BusySet } = await loadSource('base/busy-map.ts');

test('BusyMap and BusySet answer random calls as Map and Set do, in the same order', async () => {
  await forSeeds(10, (random) => {
    const keys = Array.from({ length: random.pick([2, 20, 200]) }, (_, id) => ({ id }));
    const [map, set, plainMap, plainSet] = [new BusyMap(), new BusySet(), new Map(), new Set()];
    for (let step = 0; step < 1000; step++) {
      const key = random.pick(keys);
      if (random.happens(0.6)) {
        for (const one of [map, plainMap]) one.set(key, step);
        for (const one of [set, plainSet]) one.add(key);
      } else if (random.happens(0.99)) {
        assert.equal(map.delete(key), plainMap.delete(key));
        assert.equal(set.delete(key), plainSet.delete(key));
      } else {
        for (const one of [map, set, plainMap, plainSet]) one.clear();
      }
      const asked = random.pick(keys);
      assert.deepEqual(
        [map.size, map.get(asked), map.values(), set.size, set.has(asked)],
        [
          plainMap.size,
          plainMap.get(asked),
          [...plainMap.values()],
          plainSet.size,
          plainSet.has(asked),
        ],
      );
      assert.equal([...set].map(({ id }) => id).join(), [...plainSet].map(({ id }) => id).join());
    }
  });
});

test('a loop visits the members that were there when it began, whatever it changes', () => {
  const set = new BusySet();
  const members = Array.from({ length: 100 }, (_, id) => ({ id }));
  members.forEach((member) => set.add(member));
  const visited = [];
  for (const member of set) {
    visited.push(member);
    members.forEach((one) => set.delete(one));
    set.add({ id: -1 });
  }
  assert.deepEqual([visited, set.size], [members, 100]);
});
