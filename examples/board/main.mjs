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

import { NodeProcesses } from '../three-nodes/processes.mjs';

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
  // The playground may have the default port.
  if (error.code !== 'EADDRINUSE' || process.argv[2] !== undefined) throw error;
  return once(site.listen(0, '127.0.0.1'), 'listening');
});
const origin = `http://127.0.0.1:${site.address().port}`;

// A node refuses pages of other origins than those it is told.
const processes = new NodeProcesses({ origins: [origin] });
await Promise.all(['a', 'b', 'c'].map((id) => processes.start(id)));
const { addresses, token } = processes;
const nodes = Object.values(addresses);

const server = spawn(here('../../target/debug/tidecache-board'), {
  env: { ...process.env, CACHE_NODES: nodes.join(), CACHE_TOKEN: token },
  stdio: ['ignore', 'pipe', 'inherit'],
});
await once(server, 'spawn');
process.on('exit', () => server.kill());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit());
const [serverUrl] = await once(createInterface(server.stdout), 'line');

site.on('request', (request, response) => {
  answer(request, response).catch(() => response.writeHead(404).end('not found\n'));
});
console.log(`the board is at ${origin}/ (Ctrl-C ends it)`);
console.log(`the axum server answers curl ${serverUrl}/note`);

async function answer(request, response) {
  const { pathname } = new URL(request.url, origin);
  const [, id] = /^\/nodes\/([abc])$/.exec(pathname) ?? [];
  if (`http://${request.headers.host}` !== origin) {
    // The nodes know the page by one name only.
    response.writeHead(307, { location: origin + pathname }).end();
  } else if (pathname === '/note') {
    const forwarded = forward(`${serverUrl}/note`, { method: request.method }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode, reply.headers)),
    );
    request.pipe(forwarded.on('error', () => response.destroy()));
  } else if (pathname === '/cluster') {
    // A real site gives the token only to users who have logged in.
    response.end(JSON.stringify({ nodes, token, running: processes.running }));
  } else if (id !== undefined) {
    const isRunning = processes.running.includes(id);
    if (request.method === 'DELETE' && isRunning) await processes.kill(id);
    if (request.method === 'PUT' && !isRunning) await processes.start(id);
    response.end();
  } else {
    const file = fileOf(pathname);
    const content = await readFile(file);
    const headers = { 'content-type': TYPES[path.extname(file)], 'cache-control': 'no-store' };
    response.writeHead(200, headers).end(content);
  }
}

/** Returns the file at a path, which has no `..` once it is part of a URL. */
function fileOf(pathname) {
  if (pathname.startsWith('/pkg/')) return path.join(here('../..'), pathname);
  return path.join(here('public'), pathname === '/' ? 'index.html' : pathname);
}
