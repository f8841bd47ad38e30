/** Each file that has a writer and a check of its own opens: today's, and that of each release. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import { root } from '../../lib/releases/packages.mjs';
import { RELEASES, scratch, stored } from '../../lib/releases/releases.mjs';
import { FILES_WITH_CHECKS } from './lib/files.mjs';

for (const [name, { fill, compare }] of Object.entries(FILES_WITH_CHECKS)) {
  test(`today's ${name} is read whole`, async () => {
    const file = path.join(scratch(), name);
    await fill(file);
    await compare(file);
  });

  const hasFile = (release) => existsSync(path.join(root, 'tests/released', release, 'data', name));
  for (const release of RELEASES.filter(hasFile)) {
    test(`the ${name} of ${release} is read whole`, () => compare(stored(release, name)));
  }
}
