/** A cache of `tidecache/http` in virtual time, where each call passes the origin's response. */
import { Browser } from '../../lib/caches/fake-browser.mjs';
import { load } from '../../lib/package.mjs';
import { elapse } from '../../lib/time/virtual-time.mjs';

const { CacheOnly, createCache } = await load('tidecache/http');

export const URL_A = 'http://origin.test/a';
export const MINUTE = { 'cache-control': 'max-age=60' };
export const NO_STORE = { 'cache-control': 'no-store' };
/** Plugins that allow everything, and change nothing. */
export const PASSING = [{ cacheWillUpdate: ({ response }) => response }];

/** Returns an origin that sends this response. A function makes a new body each time. */
export function says(body, headers = MINUTE, status = 200) {
  return () => new Response(typeof body === 'function' ? body() : body, { headers, status });
}

/** Returns an origin that answers as `answer` does, but after `ms`. */
export const after = (ms, answer) => (request) => elapse(ms).then(() => answer(request));

/** Returns a body of these chunks. A number is a pause, and an error ends it. */
export function bodyOf(...steps) {
  return new ReadableStream({
    async pull(controller) {
      while (typeof steps[0] === 'number') await elapse(steps.shift());
      const step = steps.shift();
      if (step instanceof Error) throw step;
      if (step === undefined) controller.close();
      else controller.enqueue(Buffer.from(step));
    },
  });
}

/** Returns a cache with its `events`, its number of `requests` to the origin, and helpers. */
export function start(options) {
  const events = [];
  const cache = createCache({ storage: 'memory', on: (event) => events.push(event), ...options });
  const send = (answer, strategy, { url = URL_A, ...init } = {}) => {
    const network = async (request) => {
      site.requests++;
      return answer(request);
    };
    return cache.fetch(network, strategy)(url, init);
  };
  const read = async (...call) => (await send(...call)).text();
  const site = {
    cache,
    events,
    requests: 0,
    send,
    read,
    /** Like `read`, but also waits for the work in the background. */
    visit: (...call) => read(...call).finally(() => cache.settled()),
    /** Resolves with the stored body, or `undefined`. */
    async stored(init) {
      const response = await send(undefined, new CacheOnly(), init);
      return response.status === 504 ? undefined : response.text();
    },
    count: (type) => events.filter((event) => event.type === type).length,
  };
  return site;
}

/** Installs a browser whose caches need `delays[method]` milliseconds; they may change later. */
export function slowBrowser(delays) {
  const browser = new Browser().install();
  const { open } = globalThis.caches;
  globalThis.caches.open = async (name) => {
    const cache = await open(name);
    for (const [method, call] of Object.entries(cache)) {
      cache[method] = async (...words) => {
        if (delays[method]) await elapse(delays[method]);
        return call(...words);
      };
    }
    return cache;
  };
  return browser;
}
