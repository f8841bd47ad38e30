/** The swarm on other builds: without WebAssembly, and releases with known faults. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../../lib/untracked.mjs';
import { longer, Random } from '../../../../lib/random.mjs';
import { packageOf, releasedProject } from '../../../../lib/releases/packages.mjs';
import { runSwarm } from '../../../../lib/swarm.mjs';
import { SEEDS_IN_CI, swarmOf } from './run.mjs';

test('tidecache/js keeps the invariants with any subset of its features', () =>
  runSwarm(longer(20, 1_000), swarmOf({ entry: 'js' })));

/** Each fault with its release, the feature and the call that it needs, and how it shows. */
const KNOWN_FAULTS = [
  ['0.9.0', 'clear removes the entries of other namespaces', 'namespaces', 'clear', /as cleared/],
  ['0.9.0', 'an iterator reads freed memory', 'bytes', 'iterate', /RuntimeError.+entriesOf/s],
  ['0.10.0', 'a call misses the tags of a loader', 'context', 'getOrSet', /outdated load/],
];

for (const [release, fault, feature, call, symptom] of KNOWN_FAULTS) {
  test(`the seeds of CI find in ${release} that ${fault}`, async () => {
    const { planOf, run } = swarmOf({ folder: packageOf(releasedProject(release)) });
    let message = '';
    for (let seed = 1; seed <= SEEDS_IN_CI && !symptom.test(message); seed++) {
      const plan = planOf(new Random(seed), seed);
      if (plan.config[feature] && plan.steps.some((step) => step.call === call)) {
        await run(plan).catch((error) => (message = error.message));
      }
    }
    assert.match(message, symptom);
  });
}
