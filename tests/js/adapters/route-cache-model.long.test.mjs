/**
 * A seeded model of `routeCache`, on a `TTLCache` and on two clients whose messages are delayed.
 *
 * lib/route-site.mjs checks every request: it ends in time, and gets no response that may not be
 * shared with it, that is incomplete or expired, or that is from before a finished invalidation.
 * This file draws the traffic, and checks that nobody waits in vain and that hits come back.
 *
 * What it allows is in docs/http/routes.md: requests wait "for at most ten seconds, and then each
 * runs its own". After a response that was not stored, "the next requests run their handlers
 * without waiting or storing". Between processes, docs/distributed/overview.md adds: "Several
 * loaders can run after a load that stores nothing".
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { amount, forSeeds, longer, Random } from '../../lib/random.mjs';
import { elapse, inVirtualTime, virtualTest } from '../../lib/time/virtual-time.mjs';
import {
  GRACE_MS,
  HANDLER_MS_MAX,
  MESSAGES_MS,
  VISITORS,
  WAIT_MS,
  withSite,
} from './lib/route-site.mjs';

const SEEDS = amount(3, longer(10, 500));

/** For how long a response that was too large keeps requests from loading. */
const TOO_LARGE_MS = 10_000;
/** For how long other processes can read that a load has stored nothing. */
const NOTE_MS = 2_000;

const allEnded = (requests) => Promise.all(requests.map(({ ended }) => ended));
const runsOf = (requests) => requests.filter(({ isCached }) => !isCached).length;

/** Sends `count` requests, each `pauseMs` after the one before. Resolves with them. */
async function sendEvery(pauseMs, count, send) {
  const requests = [];
  while (requests.length < count) {
    requests.push(send());
    await elapse(pauseMs);
  }
  return requests;
}

function drawRequest(random) {
  const handlerMs = random.happens(0.03) ? 12_000 : random.pick([1, 30, 30, 300, 2_000]);
  return {
    method: random.happens(0.05) ? 'HEAD' : 'GET',
    visitor: random.happens(0.5) ? 'anonymous' : random.pick(Object.keys(VISITORS)),
    language: random.pick(['en', 'en', 'de']),
    hasValidator: random.happens(0.2),
    response: random.happens(0.7)
      ? 'storable'
      : random.pick(['private', 'error', 'error', 'throws', 'too large']),
    lifetime: {
      maxAge: random.pick([0, 1, 60]),
      whileRevalidate: random.pick([0, 2, 60]),
      ifError: random.pick([0, 60]),
    },
    handlerMs,
    leavesAfterMs: random.happens(0.1) ? random.below(handlerMs) : Infinity,
  };
}

/** All kinds of visitors, responses, disconnects and writes on two URLs. */
async function mixedTraffic(site) {
  const { random } = site;
  const routes = [site.newRoute(), site.newRoute()];
  const pending = [];
  for (let steps = 10 + random.below(40); steps > 0; steps--) {
    const route = routes[random.happens(0.8) ? 0 : 1];
    const isWrite = random.happens(0.15);
    pending.push(isWrite ? site.write(route) : site.send(route, drawRequest(random)).ended);
    if (random.happens(0.7)) await elapse(random.pick([1, 20, 200, 1_500]));
  }
  await Promise.all(pending);
  if (random.happens(0.7)) await site.write(routes[0]);
  await hitsFollow(site, routes[0]);
}

/** The first request for a URL stores nothing. */
async function emptyLoad(site) {
  const route = site.newRoute();
  const cause = site.random.pick([
    { visitor: 'token' },
    { visitor: 'cookie' },
    { response: 'private' },
    { hasValidator: true },
    { leavesAfterMs: 25 },
  ]);
  await site.send(route, cause).ended;
  await hitsFollow(site, route);
}

/** Scenario: all requests are conditional, from browsers that already have the page. */
async function returningBrowsers(site) {
  await hitsFollow(site, site.newRoute(), true);
}

/**
 * The client that started a load disconnects. The waiting requests do not wait for another load.
 */
async function disconnect(site) {
  const route = site.newRoute();
  const leavesAfterMs = MESSAGES_MS + site.random.below(500);
  const first = site.send(route, { handlerMs: 6_000, leavesAfterMs });
  await first.found;
  const others = await sendEvery(100, 6, () => site.send(route, { handlerMs: 6_000 }));
  await allEnded([first, ...others]);
  const lastMs = Math.max(...others.map(({ foundAt }) => foundAt)) - first.foundAt - leavesAfterMs;
  assert.ok(lastMs <= MESSAGES_MS, `a request has waited for ${lastMs} ms after a disconnect`);
  await hitsFollow(site, route);
}

/** One handler is slow or stuck. Each process waits ten seconds for it, once. */
async function slowHandler(site) {
  const route = site.newRoute();
  const handlerMs = site.random.happens(0.15) ? 70_000 : 25_000;
  const first = site.send(route, { handlerMs });
  await first.found;
  const others = await sendEvery(2_000, 10, () => site.send(route));
  await allEnded([first, ...others]);
  for (const { process, sentAt, foundAt } of others) {
    const givenUpAt = others.find((other) => other.process === process).sentAt + WAIT_MS + GRACE_MS;
    const lateMs = foundAt - Math.max(sentAt, givenUpAt);
    assert.ok(lateMs <= MESSAGES_MS, `a request has waited ${lateMs} ms for an overdue load`);
  }
  if (handlerMs < HANDLER_MS_MAX) {
    const next = site.send(route);
    await next.ended;
    assert.ok(next.isCached, 'the response of a slow handler was not stored');
    await site.write(route);
  }
  // Without a hit, another process learns only from its messages that the load has ended.
  await elapse(MESSAGES_MS);
  await hitsFollow(site, route);
}

/**
 * Requests wait for a handler in another language, and then for one in theirs. The first of these
 * requests time out. Later ones keep waiting, since nothing invalidates that second handler's load.
 */
async function secondWait(site) {
  for (const handlerMs of [7_000, 25_000]) {
    const route = Object.assign(site.newRoute(), { hasVary: true });
    const process = site.random.pick(site.processes);
    const first = site.send(route, { process, handlerMs: 6_000 });
    await first.found;
    const send = () => site.send(route, { process, handlerMs, language: 'de' });
    const early = await sendEvery(100, 2, send);
    await Promise.all(early.map(({ found }) => found));
    const later = await sendEvery(500, 4, send);
    await allEnded([first, ...early, ...later]);
    if (handlerMs < WAIT_MS) {
      assert.equal(runsOf(later), 0, 'requests have not waited for a healthy handler');
    } else {
      later.forEach(checkFullWait);
    }
  }
}

function checkFullWait({ isCached, sentAt, foundAt }) {
  const waitedMs = foundAt - sentAt;
  assert.ok(isCached || waitedMs >= WAIT_MS, `a handler has run after a wait of ${waitedMs} ms`);
}

/** The database stalls. Handlers end together when it is back, or fail before. */
async function stall(site) {
  const { random } = site;
  const route = site.newRoute();
  const first = site.send(route, { handlerMs: 15_000 + random.below(15_000) });
  await first.found;
  const endsAt = first.foundAt + first.handlerMs;
  const others = await sendEvery(1_500, 10, () => {
    const handlerMs = Math.max(1, endsAt - Date.now() - WAIT_MS);
    return site.send(route, random.happens(0.3) ? { response: 'error' } : { handlerMs });
  });
  await allEnded([first, ...others]);
  // Over slow links, storing the response can take so long that the load becomes overdue.
  const overdueAt = site.processes.length > 1 ? endsAt + GRACE_MS : Infinity;
  others.filter(({ foundAt }) => foundAt < overdueAt).forEach(checkFullWait);
  await hitsFollow(site, route);
}

/**
 * The handler names the tag, and each of its runs is outdated before it ends. The requests after a
 * write share the next run, and wait for no third.
 */
async function steadyWrites(site) {
  const route = Object.assign(site.newRoute(), { hasLateTag: true });
  const handlerMs = 1_000;
  const send = () => site.send(route, { handlerMs });
  const requests = [send()];
  await elapse(handlerMs / 2);
  for (let writes = 0; writes < 4; writes++) {
    await site.write(route);
    requests.push(send(), send(), send());
    await elapse(handlerMs);
  }
  await allEnded(requests);
  assert.equal(runsOf(requests), 5);
  for (const { sentAt, foundAt } of requests) {
    assert.ok(foundAt - sentAt < 2 * handlerMs, 'a request has waited for three handlers');
  }
}

/** From now on all requests are anonymous, and their responses storable. */
async function hitsFollow(site, route, hasValidator = site.random.happens(0.3)) {
  if (route.hadTooLarge) await elapse(TOO_LARGE_MS);
  // For five minutes after a response that was not stored, a 304 leads to no refill.
  const send = () => site.send(route, { hasValidator: hasValidator && !route.hadUncacheable });
  if (site.random.happens(0.7)) {
    await checkInTurn(site, send);
  } else {
    await checkOverlapping(send);
  }
}

/** Each process may need one run to learn that the response is storable. One more stores it. */
async function checkInTurn(site, send) {
  const requests = [];
  while (requests.length < 8) {
    // By then the lease of the last load is free.
    await elapse(300);
    requests.push(send());
    await requests.at(-1).ended;
  }
  const runs = runsOf(requests);
  assert.ok(runs <= site.processes.length + 1, `${runs} runs for 8 requests in turn`);
}

/** With overlapping requests, handlers may run for `NOTE_MS` after a load that stored nothing. */
async function checkOverlapping(send) {
  const pauseMs = 250;
  const runsMax = (NOTE_MS + MESSAGES_MS) / pauseMs;
  const requests = await sendEvery(pauseMs, runsMax + 8, send);
  await allEnded(requests);
  assert.ok(runsOf(requests) <= runsMax, `${runsOf(requests)} runs for overlapping requests`);
  assert.ok(
    requests.slice(runsMax).some(({ isCached }) => isCached),
    'no hit has followed',
  );
}

const EPISODES = {
  'mixed traffic gets only what it may, and hits follow': mixedTraffic,
  'hits follow a load that stored nothing': emptyLoad,
  'requests with If-None-Match alone fill the cache': returningBrowsers,
  'after a disconnect nobody waits for a second handler': disconnect,
  'a process waits only once for a slow handler': slowHandler,
  'a wait that runs out during a second load ends no other wait': secondWait,
  'requests keep waiting while the database stalls': stall,
};

for (const kind of ['one process', 'two processes']) {
  for (const [rule, episode] of Object.entries(EPISODES)) {
    test(`routeCache in ${kind}: ${rule}`, async (t) => {
      const { mock } = t.mock.method(console, 'error', () => {});
      await forSeeds(SEEDS, async (random) => {
        await inVirtualTime(() => withSite(kind, random, episode));
        assert.deepEqual(mock.calls[0]?.arguments, undefined, 'a failure was logged');
      });
    });
  }
}

virtualTest('routeCache: on a TTLCache, requests after each write share one more handler', () =>
  withSite('one process', new Random(1), steadyWrites),
);

virtualTest('routeCache: a hit on a TTLCache sets no timer', () =>
  withSite('one process', new Random(1), async (site) => {
    const route = site.newRoute();
    await site.send(route).ended;
    const timers = [];
    const setVirtualTimeout = setTimeout;
    globalThis.setTimeout = (callback, ms) => {
      timers.push(ms);
      return setVirtualTimeout(callback, ms);
    };
    const hit = site.send(route);
    await hit.ended;
    assert.deepEqual([hit.isCached, timers], [true, []]);
  }),
);

for (const kind of ['one process', 'two processes']) {
  virtualTest(`a refresh that is stuck for over a minute is not stored, in ${kind}`, () =>
    withSite(kind, new Random(1), async (site) => {
      const route = Object.assign(site.newRoute(), { isPublic: true, hasLateTag: false });
      const lifetime = { maxAge: 15, whileRevalidate: 20, ifError: 600 };
      await site.send(route, { lifetime }).ended;
      await elapse(16_000);
      const stuck = site.send(route, { lifetime, handlerMs: 68_000 });
      await stuck.ended;
      await elapse(MESSAGES_MS);
      const next = site.send(route, { lifetime });
      await next.ended;
      assert.deepEqual([stuck.isCached, next.isCached], [false, false]);
    }),
  );
}
