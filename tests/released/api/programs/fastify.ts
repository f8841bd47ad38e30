/** `tidecache/fastify`: the response cache as a plugin of a mock Fastify app. */
import assert from 'node:assert/strict';

import { responseCache } from 'tidecache/fastify';
import type {
  FastifyCacheOptions,
  FastifyLike,
  FastifyReplyLike,
  FastifyRequestLike,
} from 'tidecache/fastify';
import { createCache } from 'tidecache/http';

type Hook = (request: FastifyRequestLike, reply: FastifyReplyLike, payload?: unknown) => unknown;
const hooks: Record<string, Hook[]> = { onRequest: [], onSend: [] };
const route: { preHandler?: unknown } = {};
let calls = 0;

/** Handles a request like Fastify: the hooks, the handler unless a hook has replied, `onSend`. */
async function answer(url: string, headers: Record<string, string> = {}): Promise<string> {
  const fields: Record<string, number | string | string[] | undefined> = {};
  let payload: unknown;
  const request: FastifyRequestLike = {
    method: 'GET',
    url,
    host: 'app.example',
    protocol: 'http',
    headers,
    raw: { headers, socket: { remoteAddress: '127.0.0.1', destroyed: false } },
  };
  const reply: FastifyReplyLike & { statusCode: number } = {
    statusCode: 200,
    raw: { once: (event, listener) => [event, listener] },
    code: (status) => (reply.statusCode = status),
    getHeaders: () => fields,
    header: (name, value) => (fields[name] = value as string),
    removeHeader: (name) => delete fields[name],
    send: (body) => (payload = body),
  };
  for (const hook of [...(hooks['onRequest'] ?? []), ...([route.preHandler].flat() as Hook[])]) {
    await hook(request, reply);
  }
  if (payload === undefined) {
    calls += 1;
    reply.header('cache-control', 'max-age=60');
    payload = `call ${calls}`;
  }
  for (const hook of hooks['onSend'] ?? []) {
    payload = await hook(request, reply, payload);
  }
  return String(payload);
}

const app: FastifyLike = {
  addHook(name: string, hook: unknown): unknown {
    return name === 'onRoute'
      ? (hook as (one: typeof route) => void)(route)
      : hooks[name]?.push(hook as Hook);
  },
  inject: async ({ method, url, headers, remoteAddress }) => {
    assert.deepEqual([method, remoteAddress], ['GET', '127.0.0.1']);
    return answer(url, headers);
  },
};
const options: FastifyCacheOptions = { cache: createCache({ shared: true, storage: 'memory' }) };
await responseCache(app, options);
app.addHook('onRoute', ({ preHandler }) => assert.equal([preHandler].flat().length, 1));
assert.deepEqual([await answer('/list'), await answer('/list'), calls], ['call 1', 'call 1', 1]);
