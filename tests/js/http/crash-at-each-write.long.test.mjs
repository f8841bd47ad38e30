/**
 * Crash safety of the files of `tidecache/http`. The process dies before each disk call, and in the
 * middle of each write. The test is exhaustive: it covers every call of every step.
 */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { cp, mkdtemp, readdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { Disk } from '../lib/disk.mjs';

const { CacheOnly, createCache } = await load('tidecache/http');

const ORIGIN = 'http://origin.test/';
const WRITING = ['appendFile', 'handle.write', 'writeFile'];
/** Returns a body that is long enough to tell a half-written one from a complete one. */
const bodyOf = (name, version) => `${name}${version}`.padEnd(3_000, `${version}`);

/** The workload. After each step, `after` has the body and header versions of each stored URL. */
const STEPS = [
  { does: 'stores', run: (get) => get('a', 1), after: { a: 'a1 1' } },
  { does: 'stores another', run: (get) => get('b', 1), after: { a: 'a1 1', b: 'b1 1' } },
  {
    does: 'replaces',
    run: (get) => get('a', 2, { cache: 'reload' }),
    after: { a: 'a2 2', b: 'b1 1' },
  },
  {
    does: 'updates a head by a 304',
    run: (get) => get('b', 304, { cache: 'no-cache' }),
    after: { a: 'a2 2', b: 'b1 304' },
  },
  // Only two responses fit. The policy picks the victim, and may pick another after a crash.
  {
    does: 'evicts',
    run: (get) => get('c', 1),
    after: { b: 'b1 304', c: 'c1 1' },
    mayLack: ['a', 'b'],
  },
  { does: 'purges', run: (_, cache) => cache.purge({ tag: 'c' }), after: { b: 'b1 304' } },
  { does: 'clears', run: (_, cache) => cache.clear(), after: {} },
];

/**
 * Opens a cache in a folder. `get` requests a URL, and the origin answers with the given version.
 */
function open(directory) {
  const errors = [];
  const cache = createCache({
    storage: { directory },
    maxEntries: 2,
    evictionPolicy: 'lru',
    on: ({ type, reason }) => type === 'error' && errors.push(reason),
  });
  let version = 0;
  const headers = () => ({ 'cache-control': 'max-age=600', etag: '"e"', 'x-head': `${version}` });
  const fetched = cache.fetch(async ({ url }) => {
    const name = url.slice(ORIGIN.length);
    if (version === 304) return new Response(null, { status: 304, headers: headers() });
    const tagged = { ...headers(), 'cache-tag': name };
    return new Response(bodyOf(name, version), { headers: tagged });
  });
  const get = async (name, answered, init) => {
    version = answered;
    await (await fetched(ORIGIN + name, init)).text();
    await cache.settled();
  };
  return { cache, get, errors };
}

/** Resolves with the responses that a restarted cache serves, and checks for orphaned files. */
async function look(directory) {
  const { cache, errors } = open(directory);
  const get = cache.fetch(() => assert.fail('the network is not asked'), new CacheOnly());
  const held = {};
  for (const name of ['a', 'b', 'c']) {
    const response = await get(ORIGIN + name);
    if (response.status === 504) continue;
    const body = await response.text();
    assert.equal(body, bodyOf(name, Number(body[1])), 'the body is whole');
    held[name] = `${body.slice(0, 2)} ${response.headers.get('x-head')}`;
  }
  await cache.close();
  assert.deepEqual(errors, []);
  const bodies = path.join(directory, encodeURIComponent('tidecache/default'), 'bodies');
  assert.equal((await readdir(bodies)).length, Object.keys(held).length, 'no body is nobody’s');
  return held;
}

/** Asserts that each URL has its state from either before or after a step. */
function assertOldOrNew(held, before, { after, mayLack = [] }, where) {
  for (const name of ['a', 'b', 'c']) {
    const allowed = [before[name], after[name], ...(mayLack.includes(name) ? [undefined] : [])];
    assert.ok(allowed.includes(held[name]), `${name} is ${held[name]}: ${where}`);
  }
}

/** Runs the steps until the crash. Resolves with that step's index, or the number of steps. */
async function live(directory, disk) {
  const { cache, get } = open(directory);
  for (const [at, step] of STEPS.entries()) {
    const work = (async () => {
      await step.run(get, cache);
      await cache.settled();
    })();
    await Promise.race([work, disk.died]);
    if (disk.isDead) return at;
  }
  await cache.close();
  return STEPS.length;
}

for (const way of ['die', 'half']) {
  const when = way === 'die' ? 'before each call' : 'in the middle of each write';
  test(`a crash ${when} leaves the old or the new response`, async (t) => {
    const root = await mkdtemp(path.join(tmpdir(), 'tidecache-deaths-'));
    // The dead caches are never closed. None of them can start a write during a synchronous call.
    t.after(() => rmSync(root, { recursive: true, force: true }));
    const diedIn = new Set();
    let deaths = 0;
    for (let fatal = 1; ; fatal++) {
      const directory = path.join(root, `${fatal}`);
      let counted = 0;
      const disk = new Disk(directory, ({ name }) => {
        if (way === 'die' || WRITING.includes(name)) counted += 1;
        const effect = way === 'half' ? way : undefined;
        return counted === fatal ? { isKill: true, effect } : undefined;
      });
      let at;
      try {
        at = await live(directory, disk);
      } finally {
        await disk.restore();
      }
      if (at === STEPS.length) break;
      deaths += 1;
      diedIn.add(STEPS[at].does);
      const where = `call ${fatal}, ${disk.calls.at(-1).name}, while it ${STEPS[at].does}`;
      // The crashed cache may still hold the folder, so the restart uses a copy.
      const copy = `${directory}-copy`;
      await cp(directory, copy, { recursive: true, force: true }).catch(() => undefined);
      const held = await look(copy);
      assertOldOrNew(held, STEPS[at - 1]?.after ?? {}, STEPS[at], where);
      // A second restart finds the same, so the first one has changed nothing.
      assert.deepEqual(await look(copy), held, where);
      const next = open(copy);
      await next.get('a', 7, { cache: 'reload' });
      await next.cache.close();
      assert.equal((await look(copy)).a, 'a7 7', where);
    }
    assert.deepEqual(
      [...diedIn],
      STEPS.map(({ does }) => does),
      'it died in every step',
    );
    assert.ok(deaths >= (way === 'die' ? 25 : 10), `${deaths} deaths`);
    console.log(`# ${deaths} deaths ${when}`);
  });
}
