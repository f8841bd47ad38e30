/** Imports the package in a new process, and prints the milliseconds until the first `get` ends. */
const { TTLCache } = await import(process.env.TIDECACHE_BENCH_ENTRY);
const imported = performance.now();
const cache = new TTLCache({ maxSize: 1_000 });
await cache.get('key');
console.log(JSON.stringify(performance.now() - imported));
process.exit();
