/** `getOrSet` on a cluster: all clients share one load, which may be stored, fail or be aborted. */
import assert from 'node:assert/strict';

import '../../../lib/untracked.mjs';
import { withCluster } from '../../../lib/cluster/in-process.mjs';
import { elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred, turn } from '../../../lib/tools.mjs';
import { until } from '../../../lib/wait.mjs';

/** Declares a test that has its own warm nodes. */
function test(name, work) {
  const warmed = async (cluster) => {
    await cluster.warm();
    await work(cluster);
  };
  virtualTest(name, withCluster({}, warmed));
}

test('twenty clients and their hundred callers load once', async (cluster) => {
  const clients = Array.from({ length: 20 }, () => cluster.client());
  let loads = 0;
  const loader = async () => {
    loads++;
    await elapse(50);
    return { made: loads };
  };
  const callers = clients.flatMap((client) =>
    Array.from({ length: 5 }, () => client.getOrSet('twenty', loader)),
  );
  const values = await Promise.all(callers);
  assert.equal(loads, 1);
  for (const value of values) assert.deepEqual(value, { made: 1 });
  const sum = (name) => clients.reduce((total, client) => total + client.getStats()[name], 0);
  assert.equal(sum('loads'), 1);
  assert.equal(sum('hits') + sum('misses'), 100);
  assert.equal(sum('coalesced'), 80);
});

test('a load that takes longer than every timeout is still the only one', async (cluster) => {
  const clients = Array.from({ length: 8 }, () => cluster.client({ timeout: '1s' }));
  let loads = 0;
  const loader = async () => {
    loads++;
    await elapse(2_500);
    return 'report';
  };
  const values = await Promise.all(clients.map((client) => client.getOrSet('long', loader)));
  assert.deepEqual([loads, new Set(values)], [1, new Set(['report'])]);
});

test('a loaded value that is too long for the nodes is returned', async (cluster) => {
  const cache = cluster.client();
  const text = 'x'.repeat(1_100_000);
  assert.equal(await cache.getOrSet('too long', () => text), text);
  assert.equal(cache.getStats().unstored, 1);
  await assert.rejects(cache.set('too long', text), { code: 'ERR_CACHE_TOO_LARGE' });
});

test("with whenUnavailable: 'load' one loader runs for a key while the nodes are away", async (cluster) => {
  const cache = cluster.client({ nodes: [cluster.silent('a').node], timeout: '300ms' });
  const slow = deferred();
  let loads = 0;
  const loader = () => {
    loads++;
    return slow.promise;
  };
  const load = () => cache.getOrSet('page', loader, { whenUnavailable: 'load' });
  const first = [load(), load()];
  await until('the loader runs', () => loads > 0);
  const all = [...first, load()];
  slow.resolve('from the database');
  assert.deepEqual(await Promise.all(all), Array(3).fill('from the database'));
  assert.equal(loads, 1);
  await assert.rejects(cache.getOrSet('page', loader), { code: 'ERR_CACHE_QUORUM' });
  assert.equal(loads, 1);
});

test('getOrSet does not call the loader for a cached null', async (cluster) => {
  const cache = cluster.client();
  await cache.set('held', null);
  assert.equal(await cache.getOrSet('held', () => assert.fail('loads')), null);
});

test('callers that come while a loader runs join it, and none that come after a write', async (cluster) => {
  const cache = cluster.client();
  const writes = {
    deleted: (key) => cache.delete(key),
    cleared: () => cache.clear(),
    set: (key) => cache.set(key, 'set').then(() => cache.delete(key)),
  };
  for (const [key, write] of Object.entries(writes)) {
    const slow = deferred();
    let isLoading = false;
    const first = cache.getOrSet(key, () => {
      isLoading = true;
      return slow.promise;
    });
    await until('the loader runs', () => isLoading);
    const joined = cache.getOrSet(key, () => assert.fail('joins'));
    await write(key);
    assert.equal(await cache.getOrSet(key, () => 'new'), 'new');
    slow.resolve('old');
    assert.deepEqual([await first, await joined], ['old', 'old']);
    assert.equal(await cache.get(key), 'new', key);
  }
});

test('a set, delete or clear by another client wins over a running load', async (cluster) => {
  const [cache, other] = [cluster.client(), cluster.client()];
  for (const [write, left] of [
    [() => other.set('others', 'newer'), 'newer'],
    [() => other.delete('others'), undefined],
    [() => other.clear(), undefined],
  ]) {
    const value = await cache.getOrSet('others', async () => {
      // Waits longer than the clock skew of two clients, since their versions decide the order.
      await elapse(20);
      await write();
      return 'loaded';
    });
    assert.equal(value, 'loaded');
    assert.equal(await cache.get('others'), left);
    await other.delete('others');
  }
  assert.equal(cache.getStats().unstored, 3);
});

test('the loader gets its key, and can set the TTL with setOptions', async (cluster) => {
  const cache = cluster.client({ defaultTtl: '10m' });
  const life = async (key) => {
    const { createdAt, expiresAt } = await cache.getEntry(key);
    return expiresAt - createdAt;
  };
  await cache.getOrSet('a', ({ key, stale, background, signal }) => {
    assert.deepEqual([key, stale, background, signal.aborted], ['a', undefined, false, false]);
    return 1;
  });
  await cache.getOrSet('b', () => 1, { ttl: '20m' });
  await cache.getOrSet('c', ({ setOptions }) => (setOptions({ ttl: '30m' }), 1), { ttl: '20m' });
  const lives = [await life('a'), await life('b'), await life('c')];
  assert.ok(
    lives.every((one, at) => Math.abs(one - (at + 1) * 600_000) < 2000),
    String(lives),
  );
  const wrong = { code: 'ERR_CACHE_INVALID_ARGUMENT' };
  await assert.rejects(
    cache.getOrSet('d', ({ setOptions }) => setOptions({ ttl: 0 })),
    wrong,
  );
  await assert.rejects(
    cache.getOrSet('d', ({ setOptions }) => setOptions({ tll: 1 })),
    wrong,
  );
  const sliding = ({ setOptions }) => setOptions({ sliding: true });
  await assert.rejects(cache.getOrSet('d', sliding), { code: 'ERR_CACHE_UNSUPPORTED' });
});

test('getOrSet returns a value that skip or shouldCache keeps from the cache', async (cluster) => {
  const cache = cluster.client();
  const skipped = await cache.getOrSet('store:a', ({ skip }) => (skip(), 1));
  const refused = await cache.getOrSet('store:b', () => 2, { shouldCache: (value) => value > 2 });
  const stored = await cache.getOrSet('store:c', () => 3, { shouldCache: (value) => value > 2 });
  const none = await cache.getOrSet('store:d', () => undefined);
  assert.deepEqual([skipped, refused, stored, none], [1, 2, 3, undefined]);
  const held = await cache.getMany(['store:a', 'store:b', 'store:c', 'store:d']);
  assert.deepEqual([...held.values()], [undefined, undefined, 3, undefined]);
});

test("a loader's error reaches everybody as it is, nothing is stored, and the next call loads", async (cluster) => {
  const cache = cluster.client();
  const error = new Error('database');
  const failing = [1, 2, 3].map(() => cache.getOrSet('error', () => Promise.reject(error)));
  for (const one of failing) assert.equal(await one.catch((reason) => reason), error);
  const thrown = cache.getOrSet('error', () => {
    throw error;
  });
  assert.equal(await thrown.catch((reason) => reason), error);
  assert.equal(await cache.has('error'), false);
  assert.equal(await cache.getOrSet('error', () => 1), 1);
  const { loads, loadErrors } = cache.getStats();
  assert.deepEqual({ loads, loadErrors }, { loads: 3, loadErrors: 2 });
});

test('getOrSet rejects if the loaded value cannot be serialized', async (cluster) => {
  const cache = cluster.client();
  await assert.rejects(
    cache.getOrSet('carry', () => () => 1),
    { code: 'ERR_CACHE_SERIALIZATION' },
  );
});

test('timeout rejects all callers and aborts the signal of the loader', async (cluster) => {
  const cache = cluster.client();
  let told;
  const loader = ({ signal }) => {
    told = signal;
    return new Promise(() => {});
  };
  const late = cache.getOrSet('late', loader, { timeout: '30ms' });
  const joined = cache.getOrSet('late', loader);
  for (const one of [late, joined]) {
    const code = 'ERR_CACHE_LOAD_TIMEOUT';
    await assert.rejects(one, { name: 'CacheLoadError', code, key: 'late' });
  }
  assert.equal(told.aborted, true);
  assert.equal(told.reason.code, 'ERR_CACHE_LOAD_TIMEOUT');
  assert.equal(await cache.getOrSet('late', () => 1, { timeout: Infinity }), 1);
});

test('the signal of a loader aborts only when all callers have aborted', async (cluster) => {
  const cache = cluster.client();
  const slow = deferred();
  let told;
  const loader = ({ signal }) => {
    told = signal;
    return slow.promise;
  };
  const controllers = [new AbortController(), new AbortController()];
  const [first, second] = controllers.map(({ signal }) =>
    cache.getOrSet('abort', loader, { signal }),
  );
  await until('the loader runs', () => told);
  controllers[0].abort(new Error('first'));
  await assert.rejects(first, { message: 'first' });
  assert.equal(told.aborted, false);
  controllers[1].abort(new Error('second'));
  await assert.rejects(second, { message: 'second' });
  assert.equal(told.aborted, true);
  assert.equal(told.reason.message, 'second');
  assert.equal(await cache.getOrSet('abort', () => 'anew'), 'anew');
  slow.resolve('late');
});

test('a caller without a signal keeps the loader going', async (cluster) => {
  const cache = cluster.client();
  const slow = deferred();
  const controller = new AbortController();
  const { signal } = controller;
  let told;
  const loader = (context) => {
    told = context.signal;
    return slow.promise;
  };
  const impatient = cache.getOrSet('patient', loader, { signal });
  const patient = cache.getOrSet('patient', loader);
  await until('the loader runs', () => told);
  controller.abort();
  await assert.rejects(impatient, { name: 'AbortError' });
  slow.resolve('v');
  assert.equal(await patient, 'v');
  assert.equal(told.aborted, false);
});

test('a key can be loaded at once when the load before has failed or was deleted', async (cluster) => {
  const [cache, other] = [cluster.client(), cluster.client()];
  const endings = {
    stored: () => 1,
    failed: () => Promise.reject(new Error('made nothing')),
    nothing: () => undefined,
    skipped: ({ skip }) => (skip(), 1),
  };
  for (const [name, loader] of Object.entries(endings)) {
    await cache.getOrSet(`lease:${name}`, loader).catch(() => undefined);
    await cache.delete(`lease:${name}`);
    const next = async () => assert.equal(await other.getOrSet(`lease:${name}`, () => 2), 2);
    // A lease that is not released would last two seconds.
    assert.ok((await timeOf(next)) < 1_000, name);
  }
});

test("close rejects the callers of a load and aborts the loader's signal", async (cluster) => {
  const cache = cluster.client();
  const signals = [];
  const never = ({ signal }) => (signals.push(signal), new Promise(() => undefined));
  const waits = [cache.getOrSet('closing', never)];
  await until('the loader runs', () => signals.length > 0);
  waits.push(cache.getOrSet('closing', never));
  const ends = Promise.all(waits.map((wait) => assert.rejects(wait, { code: 'ERR_CACHE_CLOSED' })));
  await turn();
  // After this write no call joins the load, but `close` must still abort its loader.
  await cache.set('closing', 1);
  await cache.close();
  await ends;
  assert.equal(signals[0].reason.code, 'ERR_CACHE_CLOSED');
});
