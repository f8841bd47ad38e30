/**
 * Random requests of several users through `createCache`. Each seed draws its own options and
 * calls (plans.mjs), and model.mjs checks each response. Above all, nobody gets a body or a cookie
 * that the rules keep for another user.
 */
import '../../../lib/untracked.mjs';

import assert from 'node:assert/strict';
import { mock, test } from 'node:test';

import { amount, atScale, longer, Random } from '../../../lib/random.mjs';
import { loadReleased, loadToday } from '../../../lib/releases/releases.mjs';
import { assertDrawnOrExcluded, publicNames, runSwarm } from '../../../lib/swarm.mjs';
import { HTTP } from '../../options/http-table.mjs';
import { planOf, simpler } from './plans.mjs';
import { runPlan } from './run.mjs';

const buildsOf = async (load) => ({ full: await load('http'), lite: await load('http-lite') });
const builds = await buildsOf(loadToday);
const plansOf = (count) =>
  Array.from({ length: count }, (_, at) => planOf(new Random(at + 1), at + 1));

// Several API keys without `partition` cause a warning.
mock.method(console, 'warn', () => undefined);

test('each response is for its user, whole and current, with any options', () => {
  const run = (plan) => runPlan(builds, plan);
  return runSwarm(longer(amount(10, 50), 1_000), { planOf, run, simpler, maxRuns: 400 });
});

atScale(test)('a plan with files and overlapping calls takes the same course twice', async () => {
  const plan = plansOf(100).find(
    ({ config, steps }) => config.hasDirectory && config.maxEntries && steps.flat().length > 100,
  );
  assert.deepEqual(await runPlan(builds, plan), await runPlan(builds, plan));
});

const isSemantic = ({ strategies }) => strategies.every(({ kind }) => kind === 'HttpSemantics');

/** The rules that 0.9.0 breaks. To save time, only the plans that can show it are run. */
const BROKEN_IN_RELEASE = {
  'overlapping requests share a download': (config, calls) =>
    isSemantic(config) && calls.some((call) => call.removal),
  'a cookie stays with its user': (config, calls) =>
    config.shared && calls.some((call) => call.getsCookie),
  'a body stays with its user': (config, calls) =>
    !config.shared && calls.some((call) => call.apiKey),
  'a 206 removes older versions': (config, calls) =>
    isSemantic(config) && calls.every((call) => call.range || call.op !== 'read'),
  'purge finds the tags of a 304': (config, calls) =>
    isSemantic(config) && calls.filter((call) => call.filter?.tag).length > 5,
};

for (const [rule, canShow] of Object.entries(BROKEN_IN_RELEASE)) {
  atScale(test)(`the swarm finds that 0.9.0 breaks the rule "${rule}"`, async () => {
    const released = await buildsOf((entry) => loadReleased('0.9.0', entry));
    for (let seed = 1; seed <= 1_000; seed++) {
      const plan = planOf(new Random(seed), seed);
      if (!canShow(plan.config, plan.steps.flat())) continue;
      const result = await runPlan(released, plan).catch((error) => error);
      if (result.kind === rule) return;
    }
    assert.fail('no seed breaks it');
  });
}

/** The methods and options that run.mjs uses itself, or for a feature with another name. */
const USED_BY_RUNS = [
  ...['fetch', 'handler', 'handler: fallback', 'clear', 'stats', 'settled', 'close'],
  ...['fetch', 'clock', 'storage', 'partition', 'on'].map((name) => `new: ${name}`),
];

test('each method and option of the cache is drawn, or excluded with a reason', () => {
  const names = publicNames(builds.full.HttpCache, 'HttpCache', HTTP.http);
  const drawn = plansOf(100).flatMap(({ config, steps }) => [
    ...Object.keys(config).map((name) => `new: ${name}`),
    ...steps
      .flat()
      .flatMap(({ op, filter = {} }) => [
        op,
        ...Object.keys(filter).map((name) => `${op}: ${name}`),
      ]),
  ]);
  const excluding = (pattern, reason) =>
    Object.fromEntries(names.filter((name) => pattern.test(name)).map((name) => [name, reason]));
  assertDrawnOrExcluded(names, [...drawn, ...USED_BY_RUNS], {
    ...excluding(/^listen|precache|offlinePage|appShell/i, 'it is for service workers'),
    ...excluding(/asyncDispose/, 'it calls close'),
    'Symbol.toStringTag': 'it is a constant',
    'new: name': 'it only names the storage',
    'new: cacheStatus': 'the model reads that header',
    'new: targets': 'it only selects the header with the directives',
    'handler: routes': 'a call selects its strategy by itself',
    'handler: networkTimeoutSeconds': 'the same option of the strategies is drawn',
  });
});
