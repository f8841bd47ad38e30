/** The same small app in Hono and in Fastify, for tests of what both adapters share. */
import { load } from './apps.mjs';

const { Hono } = await load('hono');
const { fastify } = await load('fastify');
const forHono = await load('tidecache/hono');
const forFastify = await load('tidecache/fastify');

/**
 * Each function takes a cache, a `handler` that turns the fields of a request into
 * `{ body, status, fields }`, and the fields that are set `before` the handler. It resolves with a
 * function that sends a request and resolves with `{ body, status, fields }`.
 */
export const FRAMEWORKS = {
  async Hono(cache, handler, before = {}) {
    const app = new Hono();
    app.use((context, next) => {
      for (const [name, value] of Object.entries(before)) context.header(name, value);
      return next();
    });
    app.use(forHono.responseCache(app, cache));
    app.all('*', async (context) => {
      const { body, status = 200, fields } = await handler(context.req.header());
      return context.body(body, status, fields);
    });
    return async (headers, { url = '/', method = 'GET' } = {}) => {
      const response = await app.request(url, { method, headers });
      const fields = Object.fromEntries(response.headers);
      return { body: await response.text(), status: response.status, fields };
    };
  },

  async Fastify(cache, handler, before = {}) {
    const app = fastify();
    app.addHook('onRequest', async (_, reply) => void reply.headers(before));
    await app.register(forFastify.responseCache, { cache });
    app.all('*', async (request, reply) => {
      const { body, status = 200, fields } = await handler(request.headers);
      return reply
        .code(status)
        .headers(fields)
        .send(body ?? undefined);
    });
    return async (headers, { url = '/', method = 'GET' } = {}) => {
      const response = await app.inject({ url, method, headers });
      return { body: response.body, status: response.statusCode, fields: { ...response.headers } };
    };
  },
};
