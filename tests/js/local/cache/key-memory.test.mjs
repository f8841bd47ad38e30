/** The memory that a cached function keeps for the property names of its arguments is bounded. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { heapBytes } from '../../../lib/garbage.mjs';
import { loadSource } from '../../../lib/source.mjs';

const { KeyWriter } = await loadSource('local/cache/key-writer.ts');

/** Returns an object whose names have two bytes for each character, and belong to `shape`. */
function objectOf({ shape, names, nameLength }) {
  const nameOf = (at) => `${shape}.${at}`.padEnd(nameLength, '語');
  return Object.fromEntries(Array.from({ length: names }, (_, at) => [nameOf(at), '']));
}

for (const [what, { shapes, lengths = 1, ...sizes }] of Object.entries({
  'the largest shapes that it keeps': { shapes: 32, names: 16, nameLength: 32, lengths: 100 },
  'many shapes': { shapes: 1_000, names: 16, nameLength: 32 },
  'many names': { shapes: 32, names: 500, nameLength: 32 },
  'long names': { shapes: 32, names: 16, nameLength: 4_000 },
})) {
  test(`KeyWriter holds less than 4 MB after ${what}`, () => {
    const writer = new KeyWriter('f', false);
    const before = heapBytes();
    for (let shape = 0; shape < shapes; shape++) {
      const object = objectOf({ shape, ...sizes });
      for (let length = 0; length < lengths; length++) {
        for (const name in object) object[name] = 'x'.repeat(length);
        writer.keyOf([object]);
      }
    }
    const bytes = heapBytes() - before;
    assert.ok(bytes < 4 * 2 ** 20, `${bytes} bytes`);
    assert.equal(writer.keyOf([{ id: 7 }]), 'f[{s2:idn7;}]');
  });
}
