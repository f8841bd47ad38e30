/**
 * Holds the sizes that users download against their limits.
 *
 *     node xtask/js/size.mjs                 prints the table; fails above a limit
 *     node xtask/js/size.mjs --gzip FILE     prints the gzip size of one file
 *
 * Two compilers give different bytes, and so do two versions of zlib: the limits leave slack.
 */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';

import { build } from 'esbuild';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..');

/** What the service worker of an app imports. */
const WORKER = 'createCache, registerRoute, route, CacheFirst, NetworkFirst, StaleWhileRevalidate';

/**
 * What is measured, in bytes after gzip: a file of pkg/, perhaps without the module inside it, or
 * what a bundler leaves of it for who `uses` one of its classes.
 */
const LIMITS = [
  { name: 'core.wasm', file: 'core.wasm', limit: 15_000 },
  // The goals are 30,000 and 10,000, and are missed since the cache loads, tags and tells.
  { name: 'default entry, all of it', file: 'index.js', limit: 37_700 },
  { name: 'default entry without the module', file: 'index.js', limit: 22_580, bare: true },
  { name: 'default entry for require', file: 'index.cjs', limit: 37_910 },
  { name: 'TTLCache alone, bundled', file: 'index.js', limit: 36_090, uses: 'TTLCache' },
  { name: 'slim entry', file: 'slim.js', limit: 22_130 },
  { name: 'entry without WebAssembly', file: 'js.js', limit: 47_430 },
  { name: 'workerd entry', file: 'workerd.js', limit: 22_050 },
  { name: 'metrics entry', file: 'metrics.js', limit: 1_790 },
  { name: 'register entry', file: 'register.js', limit: 660 },
  { name: 'persist entry', file: 'persist.js', limit: 10_120 },
  { name: 'channel entry', file: 'channel.js', limit: 9_920 },
  { name: 'bytes.wasm', file: 'bytes.wasm', limit: 9_500 },
  { name: 'bytes entry, all of it', file: 'bytes.js', limit: 12_760 },
  { name: 'lru entry, all of it', file: 'lru.js', limit: 28_330 },
  { name: 'lru entry without the module', file: 'lru.js', limit: 12_660, bare: true },
  { name: 'the largest adapter', file: 'fastify.js', limit: 1_950 },
  { name: 'cluster entry, all of it', file: 'cluster.js', limit: 115_120 },
  { name: 'cluster entry for require', file: 'cluster.cjs', limit: 115_330 },
  { name: 'cluster entry without its modules', file: 'cluster.js', limit: 29_570, bare: true },
  // What a page downloads that has nodes elsewhere.
  { name: 'a client alone, bundled', file: 'cluster.js', limit: 64_800, uses: 'DistributedCache' },
  { name: 'nats entry', file: 'nats.js', limit: 11_550 },
  // Half a kilobyte is the way by requests, which edge workers need; as much is for moving slots.
  { name: 'redis entry', file: 'redis.js', limit: 14_140 },
  { name: 'redis-node entry', file: 'redis-node.js', limit: 7_220 },
  { name: 'http.wasm', file: 'http.wasm', limit: 15_000 },
  // For servers: with files, and a module of policies.
  { name: 'http entry, all of it', file: 'http.js', limit: 60_500 },
  { name: 'http entry for require', file: 'http.cjs', limit: 60_800 },
  { name: 'http entry without its modules', file: 'http.js', limit: 31_200, bare: true },
  // Whoever only tells errors apart does not get the modules.
  { name: 'CacheError of http alone', file: 'http.js', limit: 850, uses: 'CacheError' },
  { name: 'http slim entry', file: 'http-slim.js', limit: 30_300 },
  // The goal is 30,000, and is missed.
  { name: 'a service worker, bundled', file: 'http-browser.js', limit: 42_350, uses: WORKER },
  // The goal is 17,500, and is missed.
  { name: 'the same by http/lite', file: 'http-lite.js', limit: 23_000, uses: WORKER },
  {
    name: 'only createCache, bundled',
    file: 'http-browser.js',
    limit: 42_150,
    uses: 'createCache',
  },
  {
    name: 'its JavaScript alone',
    file: 'http-browser.js',
    limit: 26_800,
    uses: 'createCache',
    bare: true,
  },
  {
    name: 'CachePolicy alone, bundled',
    file: 'http-browser.js',
    limit: 21_060,
    uses: 'CachePolicy',
  },
];

/** The module as text: no other string literal is remotely as long. */
const MODULE = /"[^"\\\s]{1000,}"/g;

/** Returns the size after gzip, at the level that servers use for files they keep. */
const gzipSize = (bytes) => gzipSync(bytes, { level: 9 }).length;

/** Returns a file, or what is left of it in a bundle of who `uses` one of its classes. */
async function read(file, uses) {
  if (uses === undefined) return readFile(file);
  const contents = `export { ${uses} } from ${JSON.stringify(file)};`;
  const { outputFiles } = await build({
    bundle: true,
    format: 'esm',
    minify: true,
    platform: 'neutral',
    stdin: { contents, resolveDir: root },
    target: 'es2022',
    write: false,
  });
  return Buffer.from(outputFiles[0].contents);
}

/** Measures one line of the table. */
async function measure({ name, file, limit, bare = false, uses }) {
  let content = await read(path.join(root, 'pkg', file), uses);
  if (bare) {
    const [whole, without] = [content.toString(), content.toString().replace(MODULE, "''")];
    if (whole === without) throw new Error(`pkg/${file} holds no module as text`);
    content = Buffer.from(without);
  }
  const size = gzipSize(content);
  console.log(`${name.padEnd(36)}${String(size).padStart(8)} of at most ${limit}`);
  return size <= limit;
}

/** Runs one of the two forms. */
async function main([option, file]) {
  if (option === '--gzip') {
    console.log(gzipSize(await readFile(file)));
    return;
  }
  let within = true;
  for (const line of LIMITS) within = (await measure(line)) && within;
  if (!within) throw new Error('a size is above its limit');
}

await main(process.argv.slice(2));
