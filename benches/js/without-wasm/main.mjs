/**
 * Measures how much slower `tidecache/js` is than `tidecache`. Both take turns in one process, and
 * each result is a ratio of medians.
 *
 *     node benches/js/without-wasm/main.mjs        after `cargo xtask build`
 */
const ENTRIES = 1_000;
const ROUNDS = 25;
const CALLS = 200_000;

const caches = await Promise.all(
  ['index.js', 'js.js'].map((file) => import(`../../../pkg/${file}`)),
);
const keys = Array.from({ length: 2 * ENTRIES }, (_, at) => `key:${at}`);

/** The timed operations, which run on a full cache. */
const WORK = {
  hit: (cache, at) => cache.get(keys[at % ENTRIES]),
  'set that evicts': (cache, at) => cache.set(keys[(at * 7) % keys.length], at),
};

const medianOf = (times) => times.toSorted((a, b) => a - b)[times.length >> 1];

for (const evictionPolicy of Object.values(caches[0].EvictionPolicy)) {
  for (const [name, work] of Object.entries(WORK)) {
    const times = caches.map(() => []);
    const full = caches.map(({ TTLCache }) => {
      const { sync } = new TTLCache({ maxSize: ENTRIES, evictionPolicy });
      for (let at = 0; at < ENTRIES; at++) sync.set(keys[at], at);
      return sync;
    });
    for (let round = 0; round < ROUNDS; round++) {
      for (const [which, cache] of full.entries()) {
        const start = performance.now();
        for (let at = 0; at < CALLS; at++) work(cache, at);
        times[which].push(performance.now() - start);
      }
    }
    const [wasm, script] = times.map(medianOf);
    console.log(`${evictionPolicy}, ${name}: ${(script / wasm).toFixed(2)}`);
  }
}
