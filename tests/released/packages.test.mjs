/** The packages in packaging/releases, which users install. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import { root, tarballOf, VERSIONS } from '../lib/releases/packages.mjs';

test('a released package never changes', () => {
  const sums = VERSIONS.map(tarballOf).map((file) => {
    const sum = createHash('sha256').update(readFileSync(file)).digest('hex');
    return `${sum}  ${path.basename(file)}\n`;
  });
  const recorded = readFileSync(path.join(root, 'packaging/releases/SHA256SUMS'), 'utf8');
  assert.equal(sums.join(''), recorded);
});
