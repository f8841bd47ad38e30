/**
 * Random programs of requests get from a response cache what they got from a release.
 *
 * Only the release gets time to store each response. Without that, 0.3.0 may answer with the one
 * before it, by chance. With it, its answers are those that today's build owes without a pause.
 */
import test, { mock } from 'node:test';

import '../../lib/untracked.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { loadReleased } from '../../lib/releases/releases.mjs';
import { assertSame, differences, loadTested, RELEASE } from './lib/compare.mjs';
import { responseProgram, runResponses, STORAGES } from './lib/response-programs.mjs';

mock.method(console, 'warn', () => undefined);

async function compare(program) {
  const load = (entry) => loadReleased(RELEASE, entry);
  const expected = await runResponses(load, program, { pauses: true });
  return differences(expected, await runResponses(loadTested, program, { pauses: false }));
}

for (const storage of Object.keys(STORAGES)) {
  for (const entry of storage === 'directory' ? ['http'] : ['http', 'http-lite']) {
    test(`${entry}, ${storage}: requests without a pause are answered as in ${RELEASE}`, () =>
      forSeeds(longer(entry === 'http' ? 10 : 4, 500), (random) =>
        assertSame(RELEASE, responseProgram(random, entry, storage), compare),
      ));
  }
}
