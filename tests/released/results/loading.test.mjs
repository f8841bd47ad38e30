/** Random programs of loading calls give callers and loaders what they got from a release. */
import test from 'node:test';

import '../../lib/untracked.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { loadReleased } from '../../lib/releases/releases.mjs';
import { assertSame, differences, loadTested, RELEASE } from './lib/compare.mjs';
import { loadingProgram } from './lib/loading-programs.mjs';
import { runLoading, SUBJECTS } from './lib/loading-runs.mjs';

/** 0.3.0 does not await Promises among the values of a local batch. */
const WITH_PROMISES = RELEASE === '0.3.0' ? '0.2.0' : RELEASE;

async function search(subject, release, hasPromises) {
  const isCluster = subject.startsWith('cluster');
  const isPlain = isCluster && release === '0.2.0';
  const compare = async (program) => {
    const expected = await runLoading((entry) => loadReleased(release, entry), program);
    // Releases leave the Promises of keys that were not asked for unhandled.
    const all = differences({ ...expected, unhandled: [] }, await runLoading(loadTested, program));
    // In a cluster each key of a batch has a timer, and the first failure aborts the other keys.
    // Whether one of those has turned to its stale value by then is a race that no caller sees.
    const isLateBatch = ({ call, id }) =>
      call === 'getOrSetMany' && JSON.stringify(expected[`step ${id}`])?.includes('LOAD_TIMEOUT');
    const isRace = (line) => /^(count of staleHits|error event.*LOAD_TIMEOUT)/.test(line);
    return isCluster && program.steps.some(isLateBatch) ? all.filter((it) => !isRace(it)) : all;
  };
  await forSeeds(longer(isCluster ? 4 : 12, 500), (random) =>
    assertSame(release, loadingProgram(random, subject, { hasPromises, isPlain }), compare),
  );
}

for (const subject of Object.keys(SUBJECTS)) {
  if (!subject.startsWith('cluster')) {
    test(`${subject}: loads end as in ${RELEASE}`, () => search(subject, RELEASE, false));
    test(`${subject}: Promises in batches end as in ${WITH_PROMISES}`, () =>
      search(subject, WITH_PROMISES, true));
  } else if (subject === 'cluster' || RELEASE !== '0.2.0') {
    test(`${subject}: loads, also with Promises in batches, end as in ${RELEASE}`, () =>
      search(subject, RELEASE, true));
  }
}
