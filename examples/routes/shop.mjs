/** One process of the shop, on plain `node:http`. Its database has a file for each price. */
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import path from 'node:path';

import { DistributedCache } from 'tidecache/cluster';
import { analyticsCookies, routeCache } from 'tidecache/express';

const [node, database] = process.argv.slice(2);
const cache = new DistributedCache({ nodes: [node], timeout: '1m' });
const rows = cache.namespace('rows');
await cache.connect();

const idOf = (request) => /^\/products\/(\d+)/.exec(request.url)?.[1];
const tags = (request) => [`product:${idOf(request)}`];
const cached = routeCache(cache.namespace('products'), {
  tags,
  ttl: '5m',
  ignoreCookies: analyticsCookies, // the pages never read these cookies
});

async function show(request, response) {
  const id = idOf(request);
  const query = () => readFile(path.join(database, id), 'utf8');
  const price = await rows.getOrSet(id, query, { tags: tags(request) });
  response.setHeader('Content-Type', 'text/html').end(`<h1>Product ${id} costs ${price}</h1>`);
}

async function change(request, response) {
  const price = Number(new URL(request.url, 'http://shop').searchParams.get('price'));
  await writeFile(path.join(database, idOf(request)), price.toFixed(2));
  await cache.invalidateTags(...tags(request)); // the row and the page, in every process
  response.end();
}

function route(request, response) {
  const fail = (error) => {
    console.error(error);
    response.writeHead(500).end();
  };
  if (idOf(request) === undefined) response.writeHead(404).end();
  else if (request.method === 'PUT') change(request, response).catch(fail);
  else cached(request, response, () => show(request, response).catch(fail));
}

const server = createServer(route);
server.listen(0, '127.0.0.1', () => process.send(server.address().port));
process.on('disconnect', () => process.exit());
