/**
 * Provokes a stack overflow at each depth inside a call. It has no imports, so it runs anywhere.
 */

/** More words of stack than any call here needs. */
const ROOM_MAX = 24_000;
/** The stack size, in words, of one recursion level of {@link withRoom}. */
const LEVEL = 100;
/** The words of stack at the start and at the end of a sweep, which are tried in small steps. */
const FINE_ROOM = 3 * LEVEL;
const ZEROS = Array.from({ length: LEVEL }, () => 0);

/**
 * Calls `work` with about `room` words of stack left. Returns `{ result }`, `{ error }`, or
 * `undefined` if it could not be called. It goes down to the end of the stack and some levels up
 * again, and fills a part of one level with arguments.
 */
export function withRoom(room, work) {
  const padding = ZEROS.slice(room % LEVEL);
  let levelsUp = Math.floor(room / LEVEL);
  let outcome;
  const start = () => {
    try {
      outcome = { result: work() };
    } catch (error) {
      outcome = { error };
    }
  };
  const descend = () => {
    try {
      Reflect.apply(descend, undefined, ZEROS);
    } catch {
      // The stack has overflowed below.
    }
    if (levelsUp-- === 0) Reflect.apply(start, undefined, padding);
    // This keeps the last call from being a tail call.
    return levelsUp;
  };
  descend();
  return outcome;
}

/**
 * Runs `work` near the end of the stack, where {@link withRoom} is fast, and returns its result.
 */
export function nearTheEnd(work) {
  const { result, error } = withRoom(ROOM_MAX, work);
  if (error) throw error;
  return result;
}

/**
 * Repeats a call with more and more free stack until it returns. The first and the last `FINE_ROOM`
 * words are tried in steps of `stride` words. `prepare` returns the call as `work`, and `audit`,
 * which returns what is wrong after an overflow. Returns those findings.
 */
export function sweep(prepare, stride) {
  // V8 needs 40 kB of stack to compile a function.
  prepare().work();
  const wrong = new Set();
  const endsWith = (room) => {
    const { work, audit } = prepare();
    const outcome = withRoom(room, work);
    if (outcome && 'result' in outcome) return true;
    wrong.add(audit()).delete(undefined);
    return false;
  };
  return nearTheEnd(() => {
    let enough = 0;
    while (!endsWith(enough)) {
      enough += enough < FINE_ROOM ? stride : LEVEL;
      if (enough > ROOM_MAX) return [...wrong, 'it never ends'];
    }
    for (let room = Math.max(FINE_ROOM, enough - FINE_ROOM); room < enough; room += stride) {
      if (endsWith(room)) break;
    }
    return [...wrong];
  });
}

/** For each module, functions that prepare a call that allocates or frees. */
const EXPORTS = {
  core: [
    (wasm) => () => wasm.localcore_new(0, 5_000, Infinity),
    ...[0, 1, 2, 3, 4].map((policy) => (wasm) => {
      const core = filledCore(wasm, policy);
      return () => wasm.localcore_insert(core, 1, 99, 0, 1e6, 0);
    }),
    (wasm) => {
      const core = filledCore(wasm, 0);
      return () => wasm.__wbg_localcore_free(core, 0);
    },
  ],
  bytes: [
    (wasm) => {
      const core = wasm.bytecore_new(1, 2, 3, 4);
      return () => wasm.bytecore_resize(core, 5_000);
    },
  ],
  http: [(wasm) => () => wasm.httprules_new()],
  client: [(wasm) => () => wasm.__wbindgen_export(100, 1)],
  node: [(wasm) => () => wasm.__wbindgen_export(100, 1)],
};

/** The names of the modules that are files of the package. */
export const MODULES = Object.keys(EXPORTS);

function filledCore(wasm, policy) {
  const core = wasm.localcore_new(policy, 5_000, Infinity);
  for (let at = 0; at < 16; at++) wasm.localcore_insert(core, at * 7_919, at, 0, 1e6 + at, 0);
  return core;
}

/** A module's data and heap come after its stack. */
const STACK_BYTES = 2 ** 20;

function checksum(words) {
  let sum = 0;
  for (let at = 0; at < words.length; at++) sum = (Math.imul(sum, 31) + words[at]) | 0;
  return sum;
}

/**
 * Returns what is wrong after overflows in the exports of a compiled module. `rounds` calls come
 * first, so that the engine can optimize and inline what it wants to.
 */
export function sweepModule(name, module, { stride, rounds = 0 }) {
  const imports = {};
  for (const one of WebAssembly.Module.imports(module)) {
    imports[one.module] = { ...imports[one.module], [one.name]: () => undefined };
  }
  const wasm = new WebAssembly.Instance(module, imports).exports;
  if (name === 'core') {
    for (let at = 0; at < rounds; at++) wasm.__wbg_localcore_free(filledCore(wasm, at % 5), 0);
  }
  const sumOfHeap = () => checksum(new Int32Array(wasm.memory.buffer, STACK_BYTES));
  return EXPORTS[name].flatMap((callOf) => {
    // Reuse a prepared call if it has overflowed without writing. A finished one cannot be reused.
    let next;
    const prepare = () => {
      const [call, before] = next ?? [callOf(wasm), sumOfHeap()];
      next = undefined;
      const audit = () => {
        if (sumOfHeap() !== before) return `${name}: the call has written`;
        next = [call, before];
        return undefined;
      };
      return { work: call, audit };
    };
    return sweep(prepare, stride);
  });
}

const SIZE = 16;
const KINDS = {
  lru: {},
  adaptive: { evictionPolicy: 'adaptive' },
  lfu: { evictionPolicy: 'lfu' },
  weights: { maxWeight: 10 * SIZE, weigh: () => 10 },
};
const TAGGED = { tags: ['tag'] };
const keysOf = (prefix, length) => Array.from({ length }, (_, at) => prefix + at);
const [OLD_KEYS, NEW_KEYS] = [keysOf('old', SIZE), keysOf('new', 3 * SIZE)];

/** Calls on a cache, each with the number of entries that it starts with. */
const CALLS = {
  'a set that evicts': [SIZE, (sync) => sync.set('extra', 'extra', TAGGED)],
  'a set that allocates': [2, (sync) => sync.set('extra', 'extra', TAGGED)],
  'a set that replaces': [SIZE, (sync) => sync.set('old1', 'old1', TAGGED)],
  delete: [SIZE, (sync) => sync.delete('old1')],
  clear: [SIZE, (sync) => sync.clear()],
  'more hits than the log holds': [
    SIZE,
    (sync) => {
      for (let at = 0; at < 70; at++) sync.get('old1');
    },
  ],
};

/** Returns what is wrong with a cache, whose values equal their keys, and closes it. */
function auditCache(cache) {
  const { sync } = cache;
  const keys = [...OLD_KEYS, 'extra'];
  const held = (all) => all.filter((key) => sync.has(key)).length;
  const isForeign = (key) => ![undefined, key].includes(sync.get(key));
  if (keys.some(isForeign)) return 'a value is wrong';
  if (sync.size !== held(keys)) return 'the size is wrong';
  void cache.invalidateTags('tag');
  if (held(keys) !== 0) return 'an entry survives its tag';
  for (const key of NEW_KEYS) sync.set(key, key);
  if (NEW_KEYS.some(isForeign)) return 'a later value is wrong';
  if (held(NEW_KEYS) !== SIZE || sync.size !== SIZE) return 'a later size is wrong';
  void cache.close();
  return undefined;
}

/** Returns what is wrong after overflows in the calls of caches of this class. */
export function sweepCaches(TTLCache, { stride }) {
  return Object.entries(KINDS).flatMap(([kind, options]) =>
    Object.entries(CALLS).flatMap(([name, [count, call]]) => {
      const prepare = () => {
        const cache = new TTLCache({ maxSize: SIZE, cleanupInterval: Infinity, ...options });
        const { sync } = cache;
        for (const key of OLD_KEYS.slice(0, count)) sync.set(key, key, TAGGED);
        return { work: () => void call(sync), audit: () => auditCache(cache) };
      };
      return sweep(prepare, stride).map((wrong) => `${kind}, ${name}: ${wrong}`);
    }),
  );
}

/** Returns what is wrong after all sweeps: of cold code, and then of optimized code. */
export function sweepAll(TTLCache, modules) {
  return [0, 5_000].flatMap((rounds) => [
    ...MODULES.flatMap((name) => sweepModule(name, modules[name], { stride: 2, rounds })),
    ...sweepCaches(TTLCache, { stride: 2 }),
  ]);
}
