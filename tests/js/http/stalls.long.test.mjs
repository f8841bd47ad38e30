/** Callers with a time limit recover from a stall of the origin, as they do without the cache. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../lib/random.mjs';
import { elapse, inVirtualTime } from '../../lib/time/virtual-time.mjs';

const PATIENCE_MS = 2000;
const STALL_MS = 2 * PATIENCE_MS;
const JUDGED_FROM_MS = STALL_MS + 3 * PATIENCE_MS;
const END_MS = JUDGED_FROM_MS + 2 * PATIENCE_MS;

/** Draws when the calls are made, regularly or not, and how long the origin takes for each. */
function drawPlan(random, gapMs = 150 + random.below(800)) {
  const isRegular = random.happens(0.5);
  const gaps = [];
  for (let at = 0; at < END_MS; at += gaps.at(-1)) {
    gaps.push(isRegular ? gapMs : 1 + random.below(gapMs));
  }
  return { gaps, originMs: 1000 + random.below(900), isBodySlow: random.happens(0.5) };
}

/** Resolves with a response whose headers or body take `ms`, unless `signal` aborts. */
async function respond(signal, ms, { isBodySlow = false, cacheControl = 'max-age=600' } = {}) {
  const work = new Promise((resolve, reject) => {
    signal.throwIfAborted();
    signal.addEventListener('abort', () => reject(signal.reason));
    setTimeout(resolve, ms);
  });
  if (!isBodySlow) await work;
  const body = new ReadableStream({
    async start(stream) {
      await work;
      stream.enqueue(new TextEncoder().encode('ebb'));
      stream.close();
    },
  });
  return new Response(body, { headers: { 'cache-control': cacheControl, etag: '"1"' } });
}

/** Counts the `calls` well after the stall, how many have `failed`, and how many were `sent`. */
async function makeCalls({ gaps, originMs, ...reply }, wrap) {
  const start = performance.now();
  const now = () => performance.now() - start;
  let sent = 0;
  const get = wrap(({ signal }) => {
    if (now() >= JUDGED_FROM_MS) sent++;
    return respond(signal, Math.max(0, STALL_MS - now()) + originMs, reply);
  });
  const judged = [];
  for (const gapMs of gaps) {
    const signal = AbortSignal.timeout(PATIENCE_MS);
    const reading = get('http://origin.test/', { signal }).then((response) => response.text());
    const outcome = reading.catch((error) => error.name);
    if (now() >= JUDGED_FROM_MS) judged.push(outcome);
    await elapse(gapMs);
  }
  const failed = (await Promise.all(judged)).filter((outcome) => outcome !== 'ebb').length;
  return { calls: judged.length, failed, sent };
}

const simulate = (plan, wrap) => inVirtualTime(() => makeCalls(plan, wrap));

const bare = (origin) => (_, init) => origin(init);

function cachedBy({ createCache, CacheFirst }, strategy = new CacheFirst()) {
  return (origin) => createCache({ storage: 'memory' }).fetch(origin, strategy);
}

const whole = await load('tidecache/http');

for (const [name, wrap] of Object.entries({
  HttpSemantics: cachedBy(whole, new whole.HttpSemantics()),
  'CacheFirst of http/lite': cachedBy(await load('tidecache/http/lite')),
})) {
  test(`${name}: after a stall, callers with a timeout get hits again`, () =>
    forSeeds(longer(amount(2, 6), 60), async (random) => {
      const plan = drawPlan(random);
      const { calls, ...withoutCache } = await simulate(plan, bare);
      assert.deepEqual(withoutCache, { failed: 0, sent: calls });
      assert.deepEqual(await simulate(plan, wrap), { calls, failed: 0, sent: 0 });
    }));
}

test('HttpSemantics: callers also recover if no response can answer another call', () =>
  forSeeds(longer(amount(2, 6), 60), async (random) => {
    // Such a call may wait for one request before it sends its own, so it needs time for both.
    const originMs = 800 + random.below(100);
    const plan = {
      ...drawPlan(random, 150),
      originMs,
      isBodySlow: false,
      cacheControl: 'no-cache',
    };
    const cached = cachedBy(whole, new whole.HttpSemantics());
    assert.equal((await simulate(plan, cached)).failed, 0);
  }));

test('callers that arrive every 300 ms stop timing out after a stall', async () => {
  const plan = { gaps: Array(45).fill(300), originMs: 1000, isBodySlow: false };
  const { calls, failed } = await simulate(plan, cachedBy(whole));
  assert.deepEqual({ calls, failed }, { calls: 11, failed: 0 });
});

for (const [aborts, expected] of [
  [1, { sent: ['left', 'first'], servedAt: [1100, 1100, 1100] }],
  [2, { sent: ['left', 'left', 'first', 'second'], servedAt: [1200, 1500, 1200] }],
]) {
  test(`after ${aborts} aborts in a row, ${aborts - 1} of the new calls skip the wait`, () =>
    inVirtualTime(async () => {
      const start = performance.now();
      const sent = [];
      const get = cachedBy(whole)(({ headers, signal }) => {
        sent.push(headers.get('x-request-id'));
        return respond(signal, 1000);
      });
      async function call(name, signal) {
        await (
          await get('http://origin.test/', { headers: { 'x-request-id': name }, signal })
        ).text();
        return Math.round(performance.now() - start);
      }
      const leaving = Array.from({ length: aborts }, (_, at) =>
        assert.rejects(call('left', AbortSignal.timeout(100 * (at + 1))), { name: 'TimeoutError' }),
      );
      const first = call('first');
      await Promise.all([...leaving, elapse(500)]);
      const servedAt = await Promise.all([first, call('second'), call('third')]);
      assert.deepEqual({ sent, servedAt }, expected);
    }));
}
