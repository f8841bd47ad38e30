/** `tidecache/hono`: the response cache in front of a mock Hono app. */
import assert from 'node:assert/strict';

import { responseCache } from 'tidecache/hono';
import type { HonoApp, HonoContext, HonoMiddleware, ResponseCacheLike } from 'tidecache/hono';
import { createCache } from 'tidecache/http';

const http = createCache({ shared: true, storage: 'memory' });
const cache: ResponseCacheLike = { fetch: (network) => http.fetch(network) };
let calls = 0;
let middleware: HonoMiddleware | undefined;

/** An app with one route and the middleware, as Hono runs it. */
const app: HonoApp = {
  async fetch(request) {
    const context: HonoContext = {
      req: { raw: request },
      env: {},
      get executionCtx(): unknown {
        throw new Error('this context has no ExecutionContext');
      },
      res: new Response('not found', { status: 404 }),
    };
    const answer = await middleware?.(context, async () => {
      calls += 1;
      context.res = new Response(`call ${calls}`, { headers: { 'cache-control': 'max-age=60' } });
    });
    return answer ?? context.res;
  },
};
middleware = responseCache(app, cache);
const ask = async () => (await app.fetch(new Request('http://app.example/list'))).text();
assert.deepEqual([await ask(), await ask(), calls], ['call 1', 'call 1', 1]);
