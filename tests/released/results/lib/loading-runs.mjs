/** Runs a program of `loading-programs.mjs` in virtual time. */
import { warm } from '../../../lib/cluster/in-process.mjs';
import { elapse, inVirtualTime } from '../../../lib/time/virtual-time.mjs';

const KEYS = ['a', 'b', 'c', 'd', 'extra'];
const COUNTERS = ['hits', 'misses', 'staleHits', 'loads', 'loadErrors', 'coalesced'];

/** After this time, every load has ended unless it hangs forever. */
const END_MS = 1_000;

/** Each resolves with a cache of the package that `load` imports, and with what has to be closed. */
export const SUBJECTS = {
  async local(load, options) {
    const { TTLCache } = await load('index');
    return [new TTLCache(options)];
  },
  async namespace(load, options) {
    const [root] = await SUBJECTS.local(load, { ...options, clone: true });
    return [root.namespace('n'), root];
  },
  async hooks(load, options) {
    const { TTLCache } = await load('index');
    class Marking extends TTLCache {
      async preSet(key, value) {
        return typeof value === 'string' ? `${value}, set` : value;
      }

      async postGet(key, value) {
        return typeof value === 'string' ? `${value}, got` : value;
      }
    }
    return [new Marking(options)];
  },
  async cluster(load, options) {
    const { CacheNode, DistributedCache } = await load('cluster');
    const node = new CacheNode({ id: 'n' });
    const { port1, port2 } = new MessageChannel();
    node.attach(port2);
    const cache = new DistributedCache({ ...options, nodes: [{ id: 'n', address: port1 }] });
    await cache.connect();
    await warm(cache);
    // 0.3.0 always lost a client's first value whose loader adds a tag, and the stale one with it.
    // The changelog names that fault, so programs begin after such a load. 0.2.0 has no tags.
    if ('invalidateTags' in cache) {
      await cache.getOrSet('first', ({ setOptions }) => (setOptions({ tags: ['first'] }), 1));
      cache.resetStats();
    }
    return [cache, node, { [Symbol.asyncDispose]: () => port1.close() }];
  },
  async 'cluster namespace'(load, options) {
    const [root, ...rest] = await SUBJECTS.cluster(load, options);
    return [root.namespace('n'), root, ...rest];
  },
};

/** Resolves with the transcript of a program, which also lists `unhandled` rejections. */
export async function runLoading(load, { subject, isPlain, options, steps }) {
  const { withCache } = await load('index');
  // The test runner's listener would end the test before it can show the program.
  const listeners = process.listeners('unhandledRejection');
  const unhandled = [];
  process.removeAllListeners('unhandledRejection');
  process.on('unhandledRejection', (error) => unhandled.push(nameOf(error)));
  try {
    const transcript = await inVirtualTime(async () => {
      const parts = await SUBJECTS[subject](load, options);
      try {
        return await new Run(parts[0], withCache).all(steps, isPlain);
      } finally {
        for (const part of parts) await part[Symbol.asyncDispose]();
      }
    });
    return { ...transcript, unhandled };
  } finally {
    process.removeAllListeners('unhandledRejection');
    for (const listener of listeners) process.on('unhandledRejection', listener);
  }
}

/** The wording of the package's errors may change. */
const nameOf = (error) => error.code ?? error.message;

class Run {
  #cache;
  #withCache;
  #start = performance.now();
  #seen = {};

  constructor(cache, withCache) {
    this.#cache = cache;
    this.#withCache = withCache;
  }

  async all(steps, isPlain) {
    const cache = this.#cache;
    const before = cache.getStats();
    const onError = ({ key, error }) => this.#note(`error event of ${key}`, nameOf(error.cause));
    if (!isPlain) cache.on('error', onError);
    for (const step of steps) {
      await elapse(step.at - this.#now());
      const name = `step ${step.id}`;
      this.#call(step).then(
        (value) => this.#note(name, value),
        (error) => this.#note(name, `rejects: ${nameOf(error)}`),
      );
    }
    await elapse(END_MS);
    const after = cache.getStats();
    const counts = COUNTERS.map((name) => [`count of ${name}`, after[name] - before[name] || 0]);
    const seen = { ...this.#seen, ...Object.fromEntries(counts) };
    // What closing does to loads that hang is not compared.
    this.#seen = {};
    for (const key of KEYS) seen[`finally ${key}`] = await cache.get(key);
    return seen;
  }

  #now() {
    return performance.now() - this.#start;
  }

  /** Notes an event with its time. The entries of a Map keep their order. */
  #note(name, value) {
    (this.#seen[name] ??= []).push([this.#now(), value instanceof Map ? [...value] : value]);
  }

  async #call(step) {
    const { id, call, key, keys, loader } = step;
    const cache = this.#cache;
    if (call === 'set') return cache.set(key, `set by ${id}`);
    if (call === 'invalidateTags') return cache.invalidateTags(key < 'c' ? 'x' : 'y');
    if (loader === undefined) return cache[call](key);
    const options = optionsOf(step);
    if (call === 'getOrSetMany') {
      return cache.getOrSetMany(keys, (...given) => this.#loadMany(step, ...given), options);
    }
    const load = (context) => {
      this.#note(`loader ${id}`, key);
      if (context !== undefined) this.#use(id, loader, context);
      return deliver(loader, `${id}`, () => valueOf(loader, `${key} of ${id}`));
    };
    return call === 'withCache'
      ? this.#withCache(cache, () => load(), { ...options, key: (given) => given })(key)
      : cache[call](key, load, options);
  }

  #loadMany({ id, loader }, keys, { signal, of }) {
    this.#note(`loader ${id}`, [...keys]);
    signal.addEventListener('abort', () => {
      // In a cluster, the abort reason is that of the key whose replies came first, which varies.
      const isOfAKey = () => keys.some((key) => of(key).signal.reason === signal.reason);
      this.#note(`signal ${id}`, 'connect' in this.#cache ? isOfAKey() : nameOf(signal.reason));
    });
    for (const key of keys) {
      this.#use(id, loader.values.find((one) => one.key === key) ?? {}, of(key));
    }
    const pairOf = (one) => {
      const name = `${one.key} of ${id}`;
      const value = () => valueOf(one, name);
      return [one.key, one.by === undefined ? value() : deliver(one, name, value)];
    };
    return deliver(loader, `${id}`, () => SHAPES[loader.shape](loader.values.map(pairOf)));
  }

  #use(id, { setOptions, isSkipped }, context) {
    const { key, signal, stale, background, skip } = context;
    this.#note(`context ${id} ${key}`, { stale: stale?.value, background });
    signal.addEventListener('abort', () =>
      this.#note(`signal ${id} ${key}`, nameOf(signal.reason)),
    );
    if (setOptions) context.setOptions(setOptions);
    if (isSkipped) skip();
  }
}

const SHAPES = {
  map: (pairs) => new Map(pairs),
  object: (pairs) => Object.fromEntries(pairs),
  'bare object': (pairs) => Object.assign(Object.create(null), Object.fromEntries(pairs)),
  pairs: (pairs) => pairs,
  generator: (pairs) => pairs.values(),
  'no keys': (pairs) => pairs.map(([, value]) => value),
  'numbers as keys': (pairs) => new Map(pairs.map(([, value], at) => [at, value])),
};

function valueOf({ value }, name) {
  return { text: name, object: { name }, undefined, null: null, zero: 0 }[value];
}

/** Returns or throws a result: as it is, in a Promise, or in a thenable that begins when awaited. */
function deliver({ by, ms, end }, name, make) {
  const result = () => {
    if (end === 'error') throw new Error(`failure ${name}`);
    return end === 'never' ? new Promise(() => {}) : make();
  };
  const later = async () => (ms === 0 ? result() : elapse(ms).then(result));
  if (by === 'thenable') return { then: (resolve, reject) => void later().then(resolve, reject) };
  return by === 'plain' ? result() : later();
}

/** Returns the options of a step, with functions, dates and signals in place of their names. */
function optionsOf({ id, options }) {
  const made = { ...options };
  const { ttl, shouldCache, cacheErrors, signal } = options;
  if (ttl === 'of the value') made.ttl = (value) => (value ? 305 : undefined);
  if (ttl === 'date') made.ttl = () => new Date(Date.now() + 505);
  if (shouldCache) made.shouldCache = (value) => shouldCache !== 'never' && Boolean(value);
  if (cacheErrors === 'of the error') made.cacheErrors = (error) => !error.code && 315;
  if (signal !== undefined) {
    const controller = new AbortController();
    const abort = () => controller.abort(new Error(`abort ${id}`));
    void (signal === 0 ? abort() : elapse(signal).then(abort));
    made.signal = controller.signal;
  }
  return made;
}
