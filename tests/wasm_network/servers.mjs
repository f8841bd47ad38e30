/**
 * Runs a command, and meanwhile a control server for tests/wasm_network.rs. The server starts and
 * kills nodes on request, and imitates faulty servers that are not nodes.
 *
 *     node tests/wasm_network/servers.mjs cargo test ... --test wasm_network
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import path from 'node:path';
import process from 'node:process';

import { WebSocketServer } from 'ws';

import { reservePorts } from '../lib/ports.mjs';
import { Native, root } from '../lib/servers/native.mjs';

const tokens = path.join(root, 'target/wasm-network-tokens.txt');
await writeFile(tokens, 'a-token-of-the-tests');

// The test browsers accept self-signed certificates: see webdriver.json.
const [cert, key] = ['pem', 'key'].map((end) => path.join(root, `target/wasm-network.${end}`));
const SELF_SIGNED =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=node ' +
  '-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE';
execFileSync('openssl', [...SELF_SIGNED.split(' '), '-keyout', key, '-out', cert], {
  stdio: 'pipe',
});

const nodes = new Map();
const counts = { followed: 0, endless: 0, silent: 0 };

/** Counts a response or a socket while it is open. */
function count(name, open) {
  counts[name]++;
  open.on('close', () => counts[name]--);
}

/** The request handlers, by the first segment of the path. */
const ROUTES = {
  async start(response, { host, origin, tls }) {
    const web = host ?? `127.0.0.1:${await reservePorts(1)}`;
    const flags = ['--tokens-file', tokens, '--origins', origin, '--max-timeout', '60s'];
    if (tls !== undefined) flags.push('--tls-cert', cert, '--tls-key', key);
    nodes.set(web, await Native.start({ flags, web, resp: 'off' }));
    response.end(web);
  },
  async kill(response, { host }) {
    await nodes.get(host).end();
    response.end();
  },
  count: (response, { of }) => response.end(String(counts[of])),
  // Serves the package, since the test runner's MIME type for modules is one that workers reject.
  async pkg(response, { pathname }) {
    const text = await readFile(path.join(root, pathname));
    response.writeHead(200, { 'content-type': 'text/javascript' }).end(text);
  },

  missing: (response) => response.writeHead(404).end('not found'),
  locked: (response) => response.writeHead(429).end(),
  redirect: (response) => response.writeHead(307, { location: '/followed' }).end(),
  followed: (response) => response.end(String(++counts.followed)),
  silent: (response) => count('silent', response),
  endless(response) {
    count('endless', response.writeHead(500, { 'content-type': 'application/octet-stream' }));
    const timer = setInterval(() => response.write(Buffer.alloc(2_000)), 5);
    response.on('close', () => clearInterval(timer));
  },
};

const server = createServer((request, response) => {
  const { pathname, searchParams } = new URL(request.url, 'http://127.0.0.1');
  response.setHeader('access-control-allow-origin', '*');
  response.setHeader('access-control-allow-headers', 'authorization, content-type');
  response.setHeader('cache-control', 'no-store');
  if (request.method === 'OPTIONS') return response.end();
  const query = { origin: request.headers.origin, ...Object.fromEntries(searchParams), pathname };
  return (ROUTES[pathname.split('/')[1]] ?? ROUTES.missing)(response, query);
});
new WebSocketServer({ server }).on('connection', (socket, { url }) => {
  socket.on('error', () => undefined);
  if (url.startsWith('/text')) socket.send('hello');
  else count('silent', socket);
});
await once(server.listen(0, '127.0.0.1'), 'listening');
await writeFile(path.join(root, 'target/wasm-network.txt'), `127.0.0.1:${server.address().port}`);

const [program, ...words] = process.argv.slice(2);
const [code] = await once(spawn(program, words, { stdio: 'inherit' }), 'exit');
process.exit(code ?? 1);
