/** Random programs of requests to a response cache, and their runs. */
import { Browser } from '../../../lib/caches/fake-browser.mjs';
import { scratch, since } from '../../../lib/releases/releases.mjs';
import { inVirtualTime } from '../../../lib/time/virtual-time.mjs';
import { manualClock } from '../../../lib/tools.mjs';
import { RELEASE, someOf } from './compare.mjs';

const ORIGIN = 'http://origin.test';
const PATHS = ['/a', '/a', '/a', '/b'];
const NAMED = ['CacheFirst', 'CacheOnly', 'NetworkFirst', 'NetworkOnly', 'StaleWhileRevalidate'];
const MODES = ['reload', 'reload', 'no-cache', 'no-store', 'force-cache', 'only-if-cached'];
const ASKED = {
  'cache-control': ['no-cache', 'max-age=0', 'max-age=0', 'no-store', 'max-stale', 'min-fresh=30'],
  'accept-language': ['de', 'en'],
};
const RARELY_ASKED = {
  pragma: ['no-cache'],
  range: ['bytes=0-3'],
  'if-none-match': ['"1"', '*'],
  authorization: ['ada'],
};
const CONTROLS = [
  ...['max-age=60', 'max-age=60', 'max-age=60', 'max-age=60, immutable', 'no-cache', 'no-store'],
  ...[
    'max-age=1, stale-while-revalidate=60',
    'max-age=1, stale-if-error=60',
    'private, max-age=60',
  ],
];
/**
 * The statistics to compare. `stored` and `refused` are left out, because a purge or a write may
 * come before the last response is stored.
 */
const COUNTERS = ['hits', 'staleHits', 'misses', 'revalidations', 'bytesServed'];

/** Returns a program for an entry of the package, `http` or `http-lite`, and a storage. */
export function responseProgram(random, entry, storage) {
  const isLite = entry === 'http-lite';
  const isSemantic = !isLite && random.happens(0.7);
  const strategyOf = () =>
    isSemantic && random.happens(0.85) ? 'HttpSemantics' : random.pick(NAMED);
  // With `HttpSemantics`, a 404 removes a stale response since 0.8.0. A 414 is stored like a 404.
  const errorStatus = isSemantic && !since('0.8.0').includes(RELEASE) ? 414 : 404;
  const steps = Array.from({ length: 20 }, (_, id) => {
    const step = { id, ms: random.pick([1, 1, 1, 1, 2_000, 70_000]), path: random.pick(PATHS) };
    if (random.happens(0.06)) return { ...step, call: random.pick(['purge', 'clear', 'reopen']) };
    const method = random.happens(0.88) ? 'GET' : random.pick(['HEAD', 'POST', 'PUT', 'DELETE']);
    const headers = { ...someOf(random, 0.25, ASKED), ...someOf(random, 0.04, RARELY_ASKED) };
    const init = { method, headers, ...someOf(random, 0.25, { cache: MODES }) };
    const change = random.happens(0.6) ? { change: resourceOf(random, id, errorStatus) } : {};
    const failure = someOf(random, 0.1, { failure: ['offline', 503, 'cut'] });
    return { ...step, strategy: strategyOf(), init, ...change, ...failure };
  });
  return { entry, storage, options: isLite ? {} : someOf(random, 0.3, { shared: [true] }), steps };
}

/** A new state of a resource at the origin. */
function resourceOf(random, version, errorStatus) {
  const status = random.happens(0.9) ? 200 : random.pick([204, 301, errorStatus]);
  const fields = {
    'cache-control': random.pick(CONTROLS),
    ...someOf(random, 0.5, { etag: [`"${version}"`] }),
    ...someOf(random, 0.15, { vary: ['Accept-Language'] }),
  };
  return {
    version,
    status,
    fields,
    chunks: random.pick([1, 1, 3]),
    hasLength: random.happens(0.5),
  };
}

const FIRST = {
  version: 'first',
  status: 200,
  fields: { 'cache-control': 'max-age=60' },
  chunks: 1,
};

/**
 * Up to 0.11.0, a 200 to HEAD renews a stored response even if they share no validator. Unless both
 * have an `ETag`, such a HEAD gets a 203 here, which renews nothing in any version.
 */
function forHead({ method, headers }, init, resource) {
  const tag = headers.get('if-none-match');
  const isStoredTag = tag !== null && tag !== init.headers['if-none-match'];
  const sharesTag = isStoredTag && resource.fields.etag !== undefined;
  const isUnsure = method === 'HEAD' && resource.status === 200 && !sharesTag;
  return isUnsure ? { ...resource, status: 203 } : resource;
}

/** Returns the origin's response, or throws as `fetch` does. */
function respond(request, { version, status, fields, chunks, hasLength }, failure) {
  const { method, headers: asked } = request;
  if (failure === 'offline') throw new TypeError('offline');
  if (failure === 503) return new Response('busy', { status: 503 });
  if (method !== 'GET' && method !== 'HEAD') return new Response(null, { status: 204 });
  // A server ignores validators unless it would answer with a 2xx (RFC 9110, 13.2.1).
  if (status < 300 && asked.get('if-none-match') === fields.etag) {
    return new Response(null, { status: 304, headers: fields });
  }
  const chunk = new TextEncoder().encode(`${version} ${asked.get('accept-language')};`);
  const headers = { ...fields, ...(hasLength && { 'content-length': chunk.length * chunks }) };
  let left = chunks;
  const pull = (controller) => {
    if (failure === 'cut' && left === 1) controller.error(new TypeError('cut'));
    else if (left-- > 0) controller.enqueue(chunk.slice());
    else controller.close();
  };
  const hasBody = method === 'GET' && status !== 204;
  return new Response(hasBody ? new ReadableStream({ pull }) : null, { status, headers });
}

/** Each returns the option `storage`. A browser's globals stay for the rest of the process. */
export const STORAGES = {
  memory: () => 'memory',
  directory: () => ({ directory: scratch() }),
  browser: () => void new Browser().install(),
};

/**
 * Resolves with the transcript of a program. Each request follows the last byte of the one before
 * it, unless that has started a refresh in the background. With `pauses`, it follows `settled()`.
 */
export async function runResponses(load, program, { pauses }) {
  const http = await load(program.entry);
  // In virtual time, a slow disk cannot make the cache's storage calls time out.
  return inVirtualTime(() => run(http, program, pauses));
}

async function run(http, { storage, options, steps }, pauses) {
  const clock = manualClock(Date.UTC(2026, 0, 1));
  const resources = {};
  const seen = { errors: [] };
  // Each opening reports that this browser has no IndexedDB.
  const on = ({ type, reason }) =>
    type === 'error' && !reason.includes('indexedDB') && seen.errors.push(reason);
  const all = { ...options, clock, on, storage: STORAGES[storage]() };
  let cache = http.createCache(all);
  const close = async (id) => {
    // A purge waits until the storage is open. `close` of 0.3.0 does not.
    if (pauses) await cache.purge({ tag: 'none' });
    await cache.close();
    for (const name of COUNTERS) seen[`count of ${name} before ${id}`] = cache.stats()[name];
  };
  for (const { id, ms, path, call, strategy, init, change, failure } of steps) {
    clock.advance(ms);
    resources[path] = change ?? resources[path] ?? FIRST;
    if (call === 'reopen') {
      await close(id);
      cache = http.createCache(all);
    } else if (call !== undefined) {
      await (call === 'purge' ? cache.purge({ url: ORIGIN + path }) : cache.clear());
    } else {
      const network = async (request) => {
        (seen[`origin ${id}`] ??= []).push([request.method, ...request.headers].join(' '));
        return respond(request, forHead(request, init, resources[path]), failure);
      };
      const send = cache.fetch(network, new http[strategy]());
      const got = await read(send(ORIGIN + path, { mode: 'same-origin', ...init }));
      seen[`step ${id}`] = got;
      if (pauses || isRefreshing(strategy, got)) await cache.settled();
    }
  }
  await close('the end');
  return seen;
}

async function read(responding) {
  try {
    const response = await responding;
    const { status, headers } = response;
    return { status, body: await response.text(), ...Object.fromEntries(headers) };
  } catch (error) {
    return { error: error.message };
  }
}

function isRefreshing(strategy, { 'cache-status': status = '' }) {
  return (strategy === 'StaleWhileRevalidate' ? /;hit/ : /;hit;ttl=(0|-\d+)$/).test(status);
}
