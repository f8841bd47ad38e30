/**
 * Tests the HTTP cache against real origin servers, in every combination of client, origin and
 * scenario. Tidecache must not give more wrong or outdated answers than the better of two control
 * caches. On a tie, it must not cause more downloads.
 *
 * A client is started with a test and the site, and stops with that test. It resolves with a
 * function that opens it for one scenario, with the options of the strategy. The opened client has
 * `ask(url, init)`, and may have `refreshed(url)`, `restart()` and `close()`.
 */
import assert from 'node:assert/strict';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';

import { makeProject } from '../lib/projects/project.mjs';
import { longer } from '../lib/random.mjs';
import { reasonToAccept } from './lib/accepted.mjs';
import { chromiumCache, chromiumWorker, firefoxWorker } from './lib/browser-clients.mjs';
import { cachedFetch, exampleProxy, makeFetchHappen } from './lib/node-clients.mjs';
import { ALL_ORIGINS, USUAL_ORIGINS } from './lib/origins.mjs';
import { play } from './lib/play.mjs';
import { Relay } from './lib/relay.mjs';
import { SCENARIOS } from './lib/scenarios.mjs';

const CONTROLS = { Chromium: chromiumCache, 'make-fetch-happen': makeFetchHappen };

/** `plays` selects a client's scenarios by their names. */
const USUAL_CLIENTS = {
  HttpSemantics: { start: cachedFetch('HttpSemantics') },
  // These two strategies ignore lifetimes, and the second is one change behind by design.
  NetworkFirst: { start: cachedFetch('NetworkFirst'), plays: /^(poll|change) with no-cache/ },
  StaleWhileRevalidate: {
    start: cachedFetch('StaleWhileRevalidate'),
    plays: /^poll with no-cache/,
  },
  // Only a browser sends preflights.
  'worker in Chromium': { start: chromiumWorker, plays: /another origin/ },
};

const ALL_CLIENTS = {
  ...USUAL_CLIENTS,
  'worker in Chromium': { start: chromiumWorker },
  'worker in Firefox': { start: firefoxWorker },
  // The proxy has no `defaultTtl` option, and does not see the requests to another origin.
  proxy: { start: exampleProxy, plays: /^(?!defaultTtl|move to another origin)/ },
};

const CLIENTS = longer(USUAL_CLIENTS, ALL_CLIENTS);
const ORIGINS = longer(USUAL_ORIGINS, ALL_ORIGINS);
const CHOSEN = new RegExp(process.env.CELLS ?? '');

/** The cases run concurrently, so that their waits for expiry overlap. */
const SIDE_BY_SIDE = { concurrency: 16 };

test('the response cache does as well as other caches in front of real origins', async (t) => {
  const site = await startSite(t);
  const playControls = await startControls(t, site);

  await t.test('both controls revalidate, and the relay sees it', async () => {
    for (const { name, wrong, log } of await playControls('nginx', 'poll with no-cache')) {
      assert.deepEqual({ wrong, log }, { wrong: [], log: ['200', '304', '304'] }, name);
    }
  });

  for (const [client, { start }] of Object.entries(CLIENTS)) {
    const cells = cellsOf(client);
    if (cells.length === 0) continue;
    await t.test(client, SIDE_BY_SIDE, async (t) => {
      const open = await start(t, site);
      const testCell = (cell) =>
        t.test(cell.name, async (t) => {
          const [ours, controls] = await Promise.all([
            site.play(open, cell.origin, cell.scenario),
            playControls(cell.origin, cell.scenario),
          ]);
          judge(t, cell, ours, controls);
        });
      await Promise.all(cells.map(testCell));
    });
  }
});

/** Starts the origins and the relay, and installs the package. */
async function startSite(t) {
  const root = await mkdtemp(path.join(tmpdir(), 'tidecache-origins-'));
  t.after(() => rm(root, { recursive: true }));
  // Apache reads the files as another user.
  await chmod(root, 0o755);
  const ports = {};
  for (const [name, start] of Object.entries(ORIGINS)) ports[name] = await start(t, root);
  const relay = await Relay.start(t);
  return {
    project: await makeProject('origins'),
    relay,
    play: (open, origin, scenario) => play(scenario, open, { relay, root, port: ports[origin] }),
  };
}

/**
 * Starts the control caches. Resolves with a function that returns their results for an origin and
 * a scenario, and runs each such pair only once.
 */
async function startControls(t, site) {
  const controls = [];
  for (const [name, start] of Object.entries(CONTROLS)) controls.push([name, await start(t, site)]);
  const rows = {};
  return (origin, scenario) => {
    const resultOf = async ([name, open]) => ({
      name,
      ...(await site.play(open, origin, scenario)),
    });
    return (rows[`${origin}: ${scenario}`] ??= Promise.all(controls.map(resultOf)));
  };
}

function cellsOf(client) {
  const { plays = /./ } = CLIENTS[client];
  return Object.entries(SCENARIOS)
    .filter(([scenario]) => plays.test(scenario))
    .flatMap(([scenario, { origins }]) =>
      Object.keys(ORIGINS)
        .filter((origin) => origins?.includes(origin) ?? true)
        .map((origin) => ({ name: `${client}, ${origin}: ${scenario}`, origin, scenario })),
    )
    .filter(({ name }) => CHOSEN.test(name));
}

function judge(t, cell, ours, controls) {
  const [best] = controls.toSorted(compare);
  const results = [{ name: 'Tidecache', ...ours }, ...controls].map(describe).join('; ');
  if (SCENARIOS[cell.scenario].beatsControls) {
    assert.ok(best.wrong.length > 0, `a control is right, too. ${results}`);
    assert.ok(ours.wrong.length === 0, `an outdated answer. ${results}`);
  }
  assert.ok(ours.wrong.length <= best.wrong.length, `more wrong answers. ${results}`);
  // This must hold whatever the controls do: make-fetch-happen gets it wrong after each 304.
  assert.deepEqual(ours.wrongLengths, [], `a wrong Content-Length. ${results}`);
  if (compare(ours, best) > 0) {
    const reason = reasonToAccept(cell.name);
    assert.ok(reason !== undefined, `more downloads. ${results}`);
    t.diagnostic(`more downloads are accepted: ${reason}`);
  }
}

/** Orders results, the better one first. */
function compare(one, other) {
  return one.wrong.length - other.wrong.length || one.downloads - other.downloads;
}

function describe({ name, log, wrong }) {
  return `${name}: ${log.join(' ')}${wrong.length > 0 ? `, wrong: ${wrong.join(' ')}` : ''}`;
}
