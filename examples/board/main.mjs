/**
 * Starts three nodes and the axum server, and serves the pages. `cargo xtask demo --board` compiles
 * the Rust and runs this.
 *
 *     node examples/board/main.mjs [PORT]    0 takes any free port; the default is 8080 if it is free
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request as forward } from 'node:http';
import path from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

import { isLoggedIn, logIn } from './login.mjs';
import { nodes, token } from './nodes.mjs';

const here = (file) => fileURLToPath(new URL(file, import.meta.url));

const TYPES = {
  '.css': 'text/css',
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.mjs': 'text/javascript',
  '.wasm': 'application/wasm',
};

const site = createServer().listen(Number(process.argv[2] ?? 8080), '127.0.0.1');
await once(site, 'listening').catch((error) => {
  // The playground may already be using the default port.
  if (error.code !== 'EADDRINUSE' || process.argv[2] !== undefined) throw error;
  return once(site.listen(0, '127.0.0.1'), 'listening');
});
const origin = `http://127.0.0.1:${site.address().port}`;

for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => process.exit());
await Promise.all(nodes.map((node) => node.start(origin)));

const list = nodes.map(({ id, address }) => `${id}=${address}`);
const server = spawn(here('../../target/debug/tidecache-board'), {
  env: { ...process.env, CACHE_NODES: list.join(), CACHE_TOKEN: token },
  stdio: ['ignore', 'pipe', 'inherit'],
});
await once(server, 'spawn');
process.on('exit', () => server.kill());
const [serverUrl] = await once(createInterface(server.stdout), 'line');

site.on('request', (request, response) => {
  answer(request, response).catch(() => response.writeHead(404).end('not found\n'));
});
console.log(`the board is at ${origin}/ (Ctrl-C ends it)`);
console.log(`the axum server answers curl ${serverUrl}/note`);

async function answer(request, response) {
  const { pathname } = new URL(request.url, origin);
  if (`http://${request.headers.host}` !== origin) {
    // The nodes allow only one origin, so redirect other host names to it.
    response.writeHead(307, { location: origin + pathname }).end();
  } else if (pathname === '/login' && request.method === 'POST') {
    response.writeHead(303, { location: '/', 'set-cookie': logIn() }).end();
  } else if (isLoggedIn(request)) {
    await answerUser(pathname, request, response);
  } else if (pathname === '/style.css') {
    await sendFile(pathname, response);
  } else if (pathname === '/' || pathname.endsWith('.html')) {
    await sendFile('/login.html', response);
  } else {
    response.writeHead(403).end('log in first\n');
  }
}

async function answerUser(pathname, request, response) {
  // Select the node by a known id. If the page could pass an address, the token would be sent
  // there.
  const [, kind, id] = pathname.split('/');
  const node = nodes.find((known) => known.id === id);
  if (kind === 'tickets' && node !== undefined && request.method === 'POST') {
    await node.ticket().then(
      (ticket) => response.end(JSON.stringify(ticket)),
      () => response.writeHead(503).end('the node gives no ticket\n'),
    );
  } else if (kind === 'nodes' && node !== undefined) {
    if (request.method === 'DELETE') await node.kill();
    if (request.method === 'PUT') await node.start(origin);
    response.end(JSON.stringify(node.isRunning));
  } else if (pathname === '/nodes') {
    response.end(JSON.stringify(nodes, ['id', 'address']));
  } else if (pathname === '/note') {
    const forwarded = forward(`${serverUrl}/note`, { method: request.method }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode, reply.headers)),
    );
    request.pipe(forwarded.on('error', () => response.destroy()));
  } else {
    await sendFile(pathname, response);
  }
}

async function sendFile(pathname, response) {
  const file = fileOf(pathname);
  const content = await readFile(file);
  const headers = { 'content-type': TYPES[path.extname(file)], 'cache-control': 'no-store' };
  response.writeHead(200, headers).end(content);
}

/** Maps a URL path to a file. URL parsing has already removed any `..` segments. */
function fileOf(pathname) {
  if (pathname.startsWith('/pkg/')) return path.join(here('../..'), pathname);
  return path.join(here('public'), pathname === '/' ? 'index.html' : pathname);
}
