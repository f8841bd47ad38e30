/**
 * Reads, writes and removals. Each function tells the model what its call should do, makes the
 * call, and compares the result. Its second argument is the result of `callOf` in `run.mjs`.
 */
import { inSpace, isAlive, isFresh, keyOf, named, spaceOf, tagged } from './model.mjs';
import { TAGS } from './plan.mjs';
import { time } from './platform.mjs';

export const READS = {
  async get(world, { api, name, key }) {
    const expected = world.model.read(name);
    world.expectValue('get', name, await api.get(key), expected);
  },

  async getOrThrow(world, { cache, name, key }) {
    const expected = world.model.read(name);
    const onMiss = (error) => world.allow(error, 'ERR_CACHE_KEY_NOT_FOUND');
    world.expectValue('getOrThrow', name, await cache.getOrThrow(key).catch(onMiss), expected);
  },

  /** Makes enough hits to use the coarse clock, and to fill the hit buffers of the policies. */
  async manyHits(world, call) {
    await Promise.all(Array.from({ length: 40 + call.variant }, () => READS.get(world, call)));
  },

  async getMany(world, { cache, space, keys }) {
    const expected = keys.map((key) => world.model.read(space + key));
    const found = await cache.getMany(keys);
    for (const [at, key] of keys.entries()) {
      world.expectValue('getMany', space + key, found.get(key), expected[at]);
    }
  },

  async has(world, { api, name, key }) {
    world.expect('has', await api.has(key), world.model.fresh(name) !== undefined);
  },

  async getEntry(world, { api, name, key, variant }) {
    const options = { touch: variant % 3 === 0, allowStale: variant % 5 < 3 };
    const held = world.model.held.get(name);
    const isVisible = options.allowStale ? isAlive(held) : isFresh(held);
    if (options.touch) world.model.read(name);
    const entry = await api.getEntry(key, options);
    world.check(options.allowStale || entry?.state !== 'stale', 'getEntry is stale', { name });
    if (isKeptByError(world, name, entry)) return;
    world.expectValue('getEntry', name, entry?.value, isVisible ? held.id : undefined);
  },

  async keys(world, { cache, space, key: prefix }) {
    const expected = freshKeys(world, space).filter((key) => key.startsWith(prefix));
    const keys = [];
    for await (const key of cache.keys({ prefix })) keys.push(key);
    world.expect('keys', keys.sort().join(), expected.sort().join());
  },

  /** One step of the namespace's open iterator. `due` has the keys that were fresh all the time. */
  async iterate(world, { cache, api, space, variant }) {
    world.interruption = undefined;
    world.iterations[space] ??= {
      entries: variant < 15 ? cache[Symbol.asyncIterator]() : api.entries(),
      due: new Set(freshKeys(world, space)),
      seen: new Set(),
    };
    const { entries, due, seen } = world.iterations[space];
    const { done, value: [key, value] = [] } = await entries.next();
    if (done) {
      world.iterations[space] = undefined;
      world.expect('iteration misses keys', [...due].filter((one) => !seen.has(one)).join(), '');
      return;
    }
    world.check(!(due.has(key) && seen.has(key)), 'iteration repeats a key', { key });
    seen.add(key);
    world.expectValue('iteration', space + key, value, world.model.fresh(space + key)?.id ?? null);
  },
};

export const WRITES = {
  async set(world, { api, space, name, key, id, value, options, given }) {
    const expected = write(world, space, key, id, withDefaultCondition(world, space, options));
    expectStored(world, 'set', { name, id }, await api.set(key, value, given), expected);
  },

  async setMany(world, { cache, space, pairs, keys, options, given }) {
    const { step } = world.model;
    const all = withDefaultCondition(world, space, options);
    // The conditions depend on what the batch itself evicts.
    step.isMixed ||= all.ifAbsent || all.ifVersion !== undefined;
    for (const [key, id] of pairs) write(world, space, key, id, all);
    if (!world.has.hooks) step.batch = keys.map((key) => space + key);
    const entries = pairs.map(([key, id]) => [key, world.values.encode(id)]);
    await cache.setMany(entries, given);
  },

  async update(world, { cache, space, name, key, id, value, options, given }) {
    const { model } = world;
    const held = model.fresh(name);
    const expected = held?.id;
    const keeping = (old) => ({
      ...options,
      tags: [...(old?.tags ?? []), ...(options.tags ?? [])],
    });
    model.step.updates.push({ name, entryAfter: (old) => world.entry(space, id, keeping(old)) });
    write(world, space, key, id, keeping(held));
    const updater = (old) => {
      world.expectValue('update', name, old, expected);
      return value;
    };
    await cache.update(key, updater, given);
  },

  async increment(world, { cache, space, name, key, id: by, options, given }) {
    const { model, has } = world;
    if (has.bytes || has.objects) return;
    const old = model.fresh(name);
    const isMet = model.meetsConditions(name, options);
    model.write(name, world.entry(space, by, options), isMet && old === undefined);
    model.step.increments.push({ name, by, old: isMet ? old : undefined });
    const sum = await cache.increment(key, by, given);
    // `increment` returns "the cached number, or 0" if the sum is not stored.
    const sums = [by, ...model.candidates(name).map(({ id }) => id + by)];
    if (sums.some((id) => world.mayRefuseValue(name, id))) return;
    world.expect('increment', sum, (old?.id ?? 0) + (isMet ? by : 0));
    world.check(sum > 0 || 'ifVersion' in options, 'increment is lost', { name });
  },

  async compareAndSet(world, { cache, space, name, key, id, value, options, given, variant }) {
    const ifVersion =
      options.ifVersion ?? versionOf(world, name, variant < 40 ? 'last' : 'earlier');
    const expected = write(world, space, key, id, { ...options, ifVersion });
    const isStored = await cache.compareAndSet(key, ifVersion, value, given);
    expectStored(world, 'compareAndSet', { name, id }, isStored, expected);
  },

  async touch(world, { cache, name, key, variant }) {
    const ttl = [10, 40, 500][variant % 3];
    const entry = world.model.fresh(name);
    world.model.amend(name, { until: time.now + ttl, slide: entry?.slide && ttl });
    const isTouched = await cache.touch(key, variant < 30 ? ttl : { ttl });
    world.expect('touch', isTouched, entry !== undefined);
  },
};

export const REMOVALS = {
  async delete(world, { api, name, key }) {
    const expected = world.model.hasEntryOrResult(name);
    world.model.delete(name);
    world.expect('delete', await api.delete(key), expected);
  },

  async deleteMany(world, { cache, space, keys }) {
    const expected = new Set(keys.filter((key) => world.model.hasEntryOrResult(space + key)));
    for (const key of keys) world.model.delete(space + key);
    world.expect('deleteMany', await cache.deleteMany(keys), expected.size);
  },

  async take(world, { cache, name, key }) {
    const expected = world.model.fresh(name)?.id;
    world.model.delete(name);
    world.expectValue('take', name, await cache.take(key), expected);
  },

  async expire(world, { cache, name, key }) {
    const { model } = world;
    const expected = model.hasEntryOrResult(name);
    model.amend(name, { until: time.now });
    model.step.removals.push(['expired', named(name)]);
    model.outdate(named(name));
    for (const result of model.resultsOf(name)) model.remove('invalidated', named(result));
    world.expect('expire', await cache.expire(key), expected);
  },

  async clear(world, { api, space }) {
    world.model.remove('cleared', inSpace(space));
    await api.clear();
  },

  async invalidateTags(world, { cache, variant }) {
    const tag = TAGS[variant % TAGS.length];
    const alive = [...world.model.held.values()].filter(isAlive);
    const expected = alive.filter(({ tags }) => tags.includes(tag)).length;
    world.model.remove('invalidated', tagged(tag));
    const count = await cache.invalidateTags(tag);
    // It also removes the values that cached errors have kept; see `isKeptByError`.
    const mayCountMore = world.has.cacheErrors && count > expected;
    if (!mayCountMore) world.expect('invalidateTags', count, expected);
  },

  /** A write that names a key or a tag, at its start or with its handle. Its `set` is refused. */
  async invalidating(world, { cache, name, key, value, variant }) {
    const { model } = world;
    const tag = TAGS[variant % TAGS.length];
    const isOfKey = variant % 2 === 0;
    const namesLate = variant % 5 === 0;
    if (!isOfKey) model.remove('invalidated', tagged(tag));
    // Its removals take several turns, in which listeners may call the cache.
    model.step.isMixed ||= world.interruption !== undefined;
    model.delete(name);
    model.delete(name, 'invalidated');
    // A listener's write with the held tag is refused too, and removes the value of its key.
    const isRefused = (other) =>
      model.step.possible.some(
        ([written, entry]) => written === other && tagged(tag)(other, entry),
      );
    if (!isOfKey) model.step.removals.push(['invalidated', isRefused]);
    const changes = isOfKey ? { keys: [key] } : { tags: [tag] };
    await cache.invalidating(namesLate ? { replicaLag: 0 } : changes, async (write) => {
      if (namesLate) await (isOfKey ? write.delete(key) : write.invalidateTags(tag));
      const isStored = await cache.set(key, value, { tags: [tag], ifAbsent: false });
      world.check(!isStored, 'a held value is stored', { name });
    });
  },
};

/** Returns the `last` or an `earlier` version of a name, or else a version that no entry has. */
export function versionOf(world, name, which) {
  return world.model.versions.get(name)?.[which] ?? -1;
}

/**
 * Whether `getEntry` has found an expired value that a cached error may keep. `allowStale`: such an
 * error "keeps the old value available here until that error expires".
 */
export function isKeptByError(world, name, entry) {
  if (!world.has.cacheErrors || entry?.state !== 'stale') return false;
  const held = world.model.held.get(name);
  return held?.version === entry.version && entry.expiresAt === held.until && !isAlive(held);
}

/** Adds the namespace's `ifAbsent`, which applies only to `set` and `setMany`. */
export function withDefaultCondition(world, space, options) {
  const { ifAbsent } = world.defaultsOf(space);
  return ifAbsent && options.ifVersion === undefined ? { ifAbsent, ...options } : options;
}

/** Notes a write, and returns whether its conditions are met. */
function write(world, space, key, id, options) {
  const isMet = world.model.meetsConditions(space + key, options);
  world.model.write(space + key, world.entry(space, id, options), isMet);
  return isMet;
}

function expectStored(world, kind, { name, id }, isStored, expected) {
  if (isStored || !world.mayRefuseValue(name, id)) world.expect(kind, isStored, expected);
}

function freshKeys({ model }, space) {
  const names = [...model.held.keys()];
  return names.filter((name) => spaceOf(name) === space && model.fresh(name)).map(keyOf);
}
