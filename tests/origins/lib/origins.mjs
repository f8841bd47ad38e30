/**
 * Real servers with their default settings and their usual compression. Each takes a test and a
 * folder, serves the files of the folder until the test ends, and resolves with its port.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';

import { inRoot } from '../../lib/projects/project.mjs';
import { serveHono } from '../../lib/servers/hono-server.mjs';
import { startOrigin } from '../../lib/servers/origin.mjs';
import { startApache, startNginx } from '../../lib/servers/proxies.mjs';

/** Loads a package of `tests/adapters/apps`. */
export const need = createRequire(inRoot('target/adapters/package.json'));

/** The origins that are tested in CI. */
export const USUAL_ORIGINS = {
  'Express JSON': (t, root) => listen(t, express().use(need('compression')(), expressApi(root))),
  'Express static': (t, root) =>
    listen(t, express().use(need('compression')(), need('express').static(root))),
  Hono: hono,
  nginx: (t, root) => nginx(t, `root "${root}";`),
};

/** The origins that `cargo xtask soak fetch` tests. */
export const ALL_ORIGINS = {
  ...USUAL_ORIGINS,
  'Express behind nginx': async (t, root) =>
    nginx(t, `proxy_pass http://127.0.0.1:${await listen(t, express().use(expressApi(root)))};`),
  Koa: koa,
  'Fastify JSON': (t, root) => fastify(t, (app) => app.get('/*', fastifyApi(root))),
  'Fastify static': (t, root) =>
    fastify(t, (app) => app.register(need('@fastify/static'), { root, redirect: true })),
  Apache: apache,
};

async function listen(t, handler) {
  const { url } = await startOrigin(t, (request, response) => handler(request, response));
  return Number(new URL(url).port);
}

/**
 * The handler of an API. It answers with a file's data, a redirect for a folder, or a 404. The 404
 * for a draft has the data too.
 */
function answer(root, pathname, { json, redirect, missing }) {
  const file = path.join(root, pathname.replace(/\/$/, '/index.html'));
  const read = (name) => JSON.parse(readFileSync(name, 'utf8'));
  if (existsSync(`${file}.draft`)) return json(read(`${file}.draft`), 404);
  if (!existsSync(file)) return missing();
  if (statSync(file).isDirectory()) return redirect(`${pathname}/`);
  return json(read(file), 200);
}

/** Outside the `test` environment, Express logs an error for each request that it rejects. */
const express = () => need('express')().set('env', 'test');

const expressApi = (root) => (request, response) =>
  answer(root, request.path, {
    json: (data, status) => response.status(status).json(data),
    redirect: (to) => response.redirect(301, to),
    missing: () => response.sendStatus(404),
  });

async function hono(t, root) {
  const app = new (need('hono').Hono)();
  app.use(need('hono/compress').compress(), need('hono/etag').etag());
  app.get('*', (context) =>
    answer(root, context.req.path, {
      json: (data, status) => context.json(data, status),
      redirect: (to) => context.redirect(to, 301),
      missing: () => context.notFound(),
    }),
  );
  // The default server would replace `Request` and `Response` for the clients in this process.
  const server = await serveHono(app, 'native-request');
  t.after(() => server.close());
  return server.address().port;
}

function koa(t, root) {
  const app = new (need('koa'))();
  app.use(need('koa-compress')()).use(need('koa-conditional-get')()).use(need('@koa/etag')());
  app.use((context) =>
    answer(root, context.path, {
      json: (body, status) => Object.assign(context, { status, body }),
      redirect: (to) => context.redirect(to),
      missing: () => (context.status = 404),
    }),
  );
  return listen(t, app.callback());
}

async function fastify(t, addRoutes) {
  const app = need('fastify')();
  await app.register(need('@fastify/etag')).register(need('@fastify/compress'));
  await addRoutes(app).ready();
  return listen(t, app.routing);
}

const fastifyApi = (root) => (request, reply) =>
  answer(root, request.url, {
    json: (data, status) => reply.code(status).send(data),
    redirect: (to) => reply.redirect(to, 301),
    missing: () => reply.code(404).send(),
  });

function nginx(t, location) {
  return startNginx(
    t,
    `types { text/html html; application/json json; }
    gzip on;
    gzip_types application/json;
    server { listen 80; location / { ${location} } }`,
  );
}

function apache(t, root) {
  return startApache(
    t,
    ['mime', 'dir', 'filter', 'deflate'],
    `DocumentRoot "${root}"
    TypesConfig /dev/null
    AddType text/html .html
    AddType application/json .json
    AddOutputFilterByType DEFLATE text/html application/json`,
  );
}
