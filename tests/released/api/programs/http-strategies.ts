/** `tidecache/http`: strategies with all their options, plugins and routes. */
import assert from 'node:assert/strict';

import {
  CacheFirst,
  CacheOnly,
  createCache,
  HttpSemantics,
  NetworkFirst,
  NetworkOnly,
  registerRoute,
  route,
  StaleWhileRevalidate,
  Strategy,
} from 'tidecache/http';
import type {
  Duration,
  HandlerContext,
  HttpSemanticsOptions,
  OpaqueOptions,
  Plugin,
  PluginCall,
  Route,
  RouteCall,
  RouteMatch,
  StrategyOptions,
} from 'tidecache/http';

let isDown = false;
let calls = 0;
const origin = async (input: Request | string | URL): Promise<Response> => {
  if (isDown) {
    throw new TypeError('no network');
  }
  calls += 1;
  return new Response(`${new URL(new Request(input).url).pathname} ${calls}`);
};
const cache = createCache({ storage: 'memory', fetch: origin, name: 'strategies' });

// The plugin hooks of a strategy, and their arguments
const told: string[] = [];
const tell = (hook: string, { request, cacheName, event }: PluginCall) => {
  told.push(`${hook} ${new URL(request.url).pathname} ${cacheName} ${event !== undefined}`);
};
const plugin: Plugin = {
  async cacheWillUpdate(call) {
    tell('update', call);
    return call.response.status === 200 ? call.response : null;
  },
  cacheKeyWillBeUsed(call) {
    told.push(call.mode);
    return call.request;
  },
  cachedResponseWillBeUsed(call) {
    tell('used', call);
    return call.cachedResponse;
  },
  fetchDidFail(call) {
    tell(`failed ${String(call.error)}`, call);
  },
  handlerDidError: ({ error }) => new Response(`instead: ${String(error)}`),
};
const opaque: OpaqueOptions = { maxEntries: 10, bytes: '1MB' };
const options: StrategyOptions = {
  cacheName: 'files',
  plugins: [plugin],
  maxEntries: 10,
  maxBytes: '1MB',
  maxAgeSeconds: 3_600,
  networkTimeoutSeconds: 60,
  fetchOptions: { credentials: 'omit' },
  matchOptions: { ignoreSearch: true, ignoreVary: true },
  opaque,
  tags: ['files'],
};
const staleIfError: Duration = '1h';
const semantics: HttpSemanticsOptions = {
  staleIfError,
  staleWhileRevalidate: '1m',
  defaultTtl: '1m',
  heuristicFraction: 0.2,
};

// Routes match by a path or URL with `*`, a regular expression or a function. The first match wins.
const matches: RouteMatch[] = [
  'http://app.example/first/*',
  /^http:\/\/app\.example\/only/,
  ({ url, request, sameOrigin, event }: RouteCall) =>
    url.pathname === '/net' && request.method === 'GET' && !sameOrigin && event !== undefined,
];
const strategies: Strategy[] = [
  new CacheFirst(options),
  new CacheOnly({ cacheName: 'nothing' }),
  new NetworkOnly(),
];
const routes: Route[] = matches.map((match, index) => route(match, strategies[index] as Strategy));
routes.push(route('http://app.example/fresh', new NetworkFirst({ cacheName: 'fresh' })));
routes.push(route('http://app.example/stale', new StaleWhileRevalidate({ cacheName: 'stale' })));
routes.push(route('http://app.example/post', new NetworkOnly({ plugins: [] }), 'POST'));
const [firstRoute] = routes as [Route];
assert.equal(firstRoute.strategy, strategies[0]);
assert.equal(typeof firstRoute.matches, 'function');
assert.equal(strategies[0]?.cacheName, 'files');
registerRoute('http://registered.example/*', new HttpSemantics(semantics), 'GET');

const work: Promise<unknown>[] = [];
const context: HandlerContext = {
  waitUntil: (promise) => work.push(promise),
  preloadResponse: Promise.resolve(undefined),
};
const handler = cache.handler({ routes, fallback: new NetworkOnly() });
const ask = async (url: string, init?: RequestInit): Promise<string> => {
  const response = await handler(new Request(`http://app.example/${url}`, init), context);
  await cache.settled();
  return response.ok ? response.text() : `${response.status}`;
};

assert.deepEqual([await ask('first/a?b'), await ask('first/a?c')], ['/first/a 1', '/first/a 1']);
assert.equal(await ask('only'), '504');
assert.deepEqual([await ask('net'), await ask('net')], ['/net 2', '/net 3']);
assert.equal(await ask('fresh'), '/fresh 4');
assert.deepEqual(
  [await ask('stale'), await ask('stale'), await ask('stale')],
  ['/stale 5', '/stale 5', '/stale 6'],
);
assert.equal(await ask('post', { method: 'POST' }), '/post 8');
const registered = new Request('http://registered.example/a');
assert.equal(await (await handler(registered.clone())).text(), '/a 9');
assert.equal(await (await handler(registered)).text(), '/a 9');

isDown = true;
assert.equal(await ask('fresh'), '/fresh 4');
assert.equal(await ask('first/b'), 'instead: TypeError: no network');
assert.deepEqual(
  told.filter((line) => !/^(read|write)$/.test(line)),
  [
    'update /first/a files true',
    'used /first/a files true',
    'failed TypeError: no network /first/b files true',
  ],
);
assert.ok(told.includes('read') && told.includes('write') && work.length > 0);

assert.deepEqual([CacheFirst.name, CacheOnly.name], ['CacheFirst', 'CacheOnly']);
assert.deepEqual([HttpSemantics.name, NetworkFirst.name], ['HttpSemantics', 'NetworkFirst']);
assert.equal(NetworkOnly.name, 'NetworkOnly');
assert.equal(StaleWhileRevalidate.name, 'StaleWhileRevalidate');
assert.ok(new CacheFirst() instanceof Strategy);
await cache.close();
