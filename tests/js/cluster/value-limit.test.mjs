/** The sizes that the option `maxValueBytes` takes. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { loadSource } from '../../lib/source.mjs';

const { readValueLimit } = await loadSource('cluster/engines/value-limit.js');

test('maxValueBytes takes decimal units, and the binary ones in which its limits are stated', () => {
  const sizes = { '20MB': 20_000_000, '1KiB': 1024, '1.5MiB': 1_572_864, '128MiB': 134_217_728 };
  for (const [size, bytes] of Object.entries(sizes)) {
    assert.equal(readValueLimit(size).maxValueBytes, bytes);
  }
  assert.throws(() => readValueLimit('129MiB'), { name: 'RangeError', message: /"129MiB"/ });
});
