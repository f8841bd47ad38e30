/** A storage failure only causes a miss, whichever call fails, is late or never answers. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { amount, forSeeds, longer, told } from '../../lib/random.mjs';
import { loadSource } from '../../lib/source.mjs';
import { elapse, inVirtualTime, timeOf, virtualTest } from '../../lib/time/virtual-time.mjs';
import { FATES, onDevice } from '../lib/faults.mjs';

const http = await load('tidecache/http');
const { serveFiles } = await loadSource('http/worker/built-worker.ts');

// Routes warn of each response that is not stored.
test.mock.method(console, 'warn', () => undefined);

const ORIGIN = 'http://origin.test/';
/** The timeout from the manual, plus 10 ms: each further wait of a request takes a timer tick. */
const WAIT_MS = 3_000 + 10;
const STRATEGIES = ['CacheFirst', 'NetworkFirst', 'StaleWhileRevalidate', 'HttpSemantics'];
const LISTED = 'app.js';
const PATHS = [LISTED, ...STRATEGIES.flatMap((name) => [`${name}/a`, `${name}/b`])];

/** A site with a route for each strategy and a precached file. Each body is a higher number. */
class Site {
  version = 0;
  isDown = false;
  bytes = 0;

  constructor(device, options = {}) {
    this.device = device;
    this.options = options;
  }

  /** Kills the cache, if there is one, and starts another. */
  async start() {
    await this.device.kill();
    const fetch = async (request) => this.#answer(request);
    this.cache = http.createCache({ storage: this.device.storage, fetch, ...this.options });
    const routes = STRATEGIES.map((name, at) => {
      const offline = name === 'HttpSemantics' && { staleIfError: '1d' };
      const strategy = new http[name]({ cacheName: `cache${at % 2}`, ...offline });
      return http.route(`${ORIGIN}${name}/*`, strategy);
    });
    this.handler = this.cache.handler({ routes, fallback: fetch });
    void this.cache.precache([{ url: ORIGIN + LISTED, revision: '1' }]);
  }

  /** Starts, and stores these paths. */
  async fill(paths) {
    await this.start();
    await this.cache.settled();
    for (const path of paths) await this.get(path);
    await this.cache.settled();
    return this;
  }

  async get(path, init) {
    return Number(await (await this.handler(new Request(ORIGIN + path, init))).text());
  }

  /** Resolves with the version that is served without a network, if any. */
  async offline(path) {
    this.isDown = true;
    const version = await this.get(path).catch(({ message }) => assert.equal(message, 'offline'));
    this.isDown = false;
    return version;
  }

  #answer({ headers: asked, url }) {
    if (this.isDown) throw new TypeError('offline');
    const headers = { 'cache-control': 'max-age=1', etag: '"e"' };
    if (asked.has('if-none-match') && url.endsWith('/a')) {
      return new Response(null, { status: 304, headers });
    }
    const padding = Array.from({ length: this.bytes >> 16 }, () => Buffer.alloc(1 << 16, ' '));
    return new Response(ReadableStream.from([Buffer.from(`${++this.version}`), ...padding]), {
      headers,
    });
  }
}

/** Fails a random upcoming call: once, or from then on all calls of the same name or API. */
function injectFault(device, random, log) {
  const [fate, extent] = [random.pick(Object.keys(FATES)), random.pick(['once', 'name', 'API'])];
  let left = random.below(random.pick([3, 12, 40]));
  device.decide = (name) => {
    if (left-- > 0) return undefined;
    log.push(`${name} ${fate} (${extent})`);
    device.break(
      new RegExp({ once: '^$', name: `${name}$`, API: name.split('.')[0] }[extent]),
      fate,
    );
    return fate;
  };
}

async function search(device, random, log) {
  const site = await new Site(device).fill(PATHS);
  const kept = new Set(PATHS);
  /** The last version of each path that a purge has removed, and that a write has outdated. */
  const [purged, outdated] = [new Map(), new Map()];
  const check = (path, version = Infinity) => {
    assert.ok(version > (purged.get(path) ?? 0), `${path} was purged`);
    assert.ok(version > (outdated.get(path) ?? 0), `${path} is outdated`);
  };
  const steps = {
    fault: () => injectFault(device, random, log),
    heal: () => device.heal(),
    pause: () => elapse(random.pick([1_500, 12_000])),
    kill: () => site.start().then(() => outdated.clear()),
    offline: async (path) => check(path, await site.offline(path)),
    async get(path) {
      const ms = await timeOf(async () => check(path, await site.get(path)));
      assert.ok(ms <= 2 * WAIT_MS, `the answer took ${ms} ms`);
    },
    async post(path) {
      assert.ok((await timeOf(() => site.get(path, { method: 'POST' }))) <= WAIT_MS);
      if (path !== LISTED && kept.delete(path)) outdated.set(path, site.version);
    },
    async purge(path) {
      const { version } = site;
      kept.delete(path);
      await site.cache.purge({ url: ORIGIN + path }).then(
        () => purged.set(path, version),
        ({ code }) => assert.equal(code, 'ERR_CACHE_STORAGE'),
      );
    },
  };
  const paths = Array.from({ length: 3 }, () => random.pick(PATHS));
  for (let at = 0; at < 16; at++) {
    const step = at === 0 ? 'fault' : random.pick([...Object.keys(steps), 'get', 'get', 'fault']);
    const path = random.pick(paths);
    log.push(`${step} ${path}`);
    await steps[step](path);
  }
  device.heal();
  await (random.happens(0.3) ? steps.kill() : elapse(40_000));
  for (const when of ['afterwards', 'after a restart']) {
    log.push(when);
    for (const path of PATHS) {
      const version = await site.offline(path);
      check(path, version);
      assert.ok(version !== undefined || !kept.has(path), `${path} is lost`);
    }
    await site.start();
  }
}

// After a kill, the journal may list both responses while only the second has a body.
test('of two responses of one millisecond, the second is the newer', async () => {
  const { isNewer, newId } = await loadSource('http/storage/record.ts');
  const records = Array.from({ length: 50 }, () => ({ receivedAt: 1, id: newId('key', 1) }));
  assert.ok(records.slice(1).every((record, at) => isNewer(record, records[at])));
});

const deviceTest = (kind, name, work) =>
  virtualTest(`${kind}: ${name}`, (t) => onDevice(kind, (device) => work(device, t)));

for (const [kind, count] of Object.entries({ worker: 60, files: 15 })) {
  test(`${kind}: requests are answered, stored responses stay, and purged ones do not`, () =>
    forSeeds(amount(count / 5, longer(count, 20 * count)), async (random) => {
      const log = [];
      await inVirtualTime(() => onDevice(kind, (device) => search(device, random, log))).catch(
        (error) => Promise.reject(told(error, log.join('; '))),
      );
    }));

  for (const fate of ['fails', 'hangs']) {
    deviceTest(
      kind,
      `while every call ${fate}, requests are answered and purges reject`,
      async (device) => {
        const site = await new Site(device).fill(PATHS);
        device.break(/./, fate);
        for (const path of PATHS) assert.ok((await timeOf(() => site.get(path))) <= WAIT_MS, path);
        await site.get('CacheFirst/a', { method: 'POST' });
        await site.cache.settled();
        await assert.rejects(site.cache.clear(), { code: 'ERR_CACHE_STORAGE' });
        await assert.rejects(site.cache.clearPartition('ann'), { code: 'ERR_CACHE_STORAGE' });
        device.heal();
        await site.cache.clear();
        for (const path of PATHS) assert.equal(await site.offline(path), undefined, path);
        await site.cache.close();
      },
    );

    deviceTest(kind, `a purge rejects while opening ${fate}`, async (device) => {
      const site = await new Site(device).fill(PATHS);
      device.break(/database|readFile/, fate);
      await site.start();
      const purge = () => site.cache.purge({ url: `${ORIGIN}CacheFirst/a` });
      await assert.rejects(purge, { code: 'ERR_CACHE_STORAGE' });
      await site.get('NetworkFirst/a', { method: 'POST' });
      device.heal();
      await purge();
      await site.start();
      assert.equal(await site.offline('CacheFirst/a'), undefined);
      assert.equal(await site.offline('CacheFirst/b'), 3);
    });

    deviceTest(
      kind,
      `a long body reaches its caller although its write ${fate}`,
      async (device) => {
        const site = await new Site(device).fill([]);
        site.bytes = 11 << 20;
        device.break(/\.(put|write)$/, fate);
        const ms = await timeOf(async () => assert.equal(await site.get('CacheFirst/a'), 2));
        assert.ok(ms <= (fate === 'fails' ? 0 : 10_000 + WAIT_MS), `it took ${ms} ms`);
      },
    );
  }

  deviceTest(kind, 'without a network, requests wait for slow storage', async (device) => {
    const site = await new Site(device).fill(PATHS);
    device.break(/./, 'slow');
    for (const [at, path] of PATHS.entries()) {
      await site.start();
      assert.equal(await site.offline(path), at + 1, path);
    }
  });

  deviceTest(
    kind,
    'a body that cannot be deleted blocks no other deletion or purge',
    async (device) => {
      const site = await new Site(device, { maxEntries: 1 }).fill([]);
      const asked = new Set();
      device.decide = (name, body) =>
        /rm|delete/.test(name) && [...asked.add(body)][0] === body && 'fails';
      for (let at = 0; at < 70; at++)
        await site.get(`CacheFirst/${at}`).then(() => site.cache.settled());
      assert.equal(await site.cache.purge({ url: `${ORIGIN}CacheFirst/69` }), 1);
      assert.equal(asked.size, 70);
    },
  );

  deviceTest(kind, 'slow storage answers for a network that is even slower', async (device) => {
    const site = await new Site(device).fill(['NetworkFirst/a']);
    await elapse(5_000);
    device.break(/match|open/, 'slow');
    for (const Strategy of [http.NetworkFirst, http.HttpSemantics]) {
      const get = site.cache.fetch(
        FATES.hangs,
        new Strategy({ cacheName: 'cache1', networkTimeoutSeconds: 1 }),
      );
      assert.equal(await (await get(`${ORIGIN}NetworkFirst/a`)).text(), '2');
    }
  });

  deviceTest(kind, 'a failed write evicts nothing', async (device) => {
    const site = await new Site(device, { maxEntries: 1 }).fill(['CacheFirst/a']);
    device.break(/readwrite|appendFile/, 'fails');
    await site.get('CacheFirst/b');
    await site.cache.settled();
    assert.equal(await site.offline('CacheFirst/a'), 2);
  });

  deviceTest(kind, 'storage that has failed at the start is used when it works', async (device) => {
    device.break(/./, 'fails');
    const site = await new Site(device).fill(['NetworkFirst/a']);
    await elapse(11_000);
    device.heal();
    await elapse(11_000);
    const version = await site.get('NetworkFirst/a');
    await site.cache.settled();
    await site.start();
    assert.equal(await site.offline('NetworkFirst/a'), version);
  });
}

for (const fate of ['fails', 'hangs']) {
  deviceTest('worker', `responses are there offline while IndexedDB ${fate}`, async (device) => {
    const site = await new Site(device).fill(PATHS);
    device.break(/database/, fate);
    await site.start();
    for (const [at, path] of PATHS.entries()) assert.equal(await site.offline(path), at + 1, path);
  });
}

deviceTest(
  'worker',
  'a purge removes a body that a kill has left without a record',
  async (device) => {
    const site = await new Site(device).fill(['CacheFirst/a']);
    device.break(/readwrite/, 'hangs');
    await site.get('CacheFirst/b');
    await site.start();
    device.heal();
    assert.equal(device.browser.count('tidecache/tidecache/cache0'), 2);
    await site.cache.clear();
    assert.equal(device.browser.count('tidecache/tidecache/cache0'), 0);
  },
);

for (const fate of Object.keys(FATES)) {
  deviceTest(
    'worker',
    `a generated worker serves its files in the case '${fate}'`,
    async (device, t) => {
      const listeners = {};
      globalThis.addEventListener = (type, listener) => (listeners[type] = listener);
      serveFiles([{ url: LISTED }], { except: [] });
      delete globalThis.addEventListener;
      const request = new Request(ORIGIN + LISTED);
      const get = async () =>
        (await new Promise((respondWith) => listeners.fetch({ request, respondWith }))).text();
      const { mock } = t.mock.method(globalThis, 'fetch', async () => new Response('stored'));
      await new Promise((waitUntil) => listeners.install({ waitUntil }));
      device.break(/./, fate);
      mock.mockImplementation(async () => new Response('online'));
      assert.ok((await timeOf(async () => assert.equal(await get(), 'online'))) <= WAIT_MS);
      device.break(/./, 'slow');
      for (const host of [
        FATES.fails,
        FATES.hangs,
        async () => new Response('', { status: 404 }),
      ]) {
        mock.mockImplementation(host);
        assert.equal(await get(), 'stored');
      }
    },
  );
}

for (const name of ['CacheFirst', 'StaleWhileRevalidate']) {
  deviceTest('worker', `${name} gives up on an equal request whose write hangs`, async (device) => {
    const path = `${name}/a`;
    const site = await new Site(device).fill([path]);
    device.break(/put/, 'hangs');
    await site.get(path);
    device.break(/put|match/, 'hangs');
    const ms = await timeOf(() => Promise.all([site.get(path), site.get(path)]));
    assert.ok(ms <= 2 * WAIT_MS, `it took ${ms} ms`);
  });
}
