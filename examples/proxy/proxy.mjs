/**
 * A caching reverse proxy with a size limit in bytes. It follows the rules of RFC 9111 for shared
 * caches, and fetches a response only once for many clients.
 *
 *     node examples/proxy/proxy.mjs --origin http://localhost:3000 --listen 8080
 *         --max-bytes 100MB     the size limit of the in-memory cache
 *         --host 0.0.0.0        the address to listen on; 127.0.0.1 by default
 *         --stale-if-error 1h   how long stale responses are served if the origin fails
 *         --policy NAME         the eviction policy
 *         --permissive          also stores responses that set cookies and users' pages,
 *                               as the standard allows
 *
 * The `Cache-Status` header (RFC 9211) shows where each response came from. With
 * `CDN-Cache-Control` (RFC 9213), an origin can give this cache other rules than browsers. Interim
 * responses (102, 103) are forwarded. On SIGINT or SIGTERM, the proxy finishes the requests in
 * progress and exits. Needs pkg/.
 */
import { createServer } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { parseArgs } from 'node:util';

import { createCache, HttpSemantics } from 'tidecache/http';

import { connectTo, forwarded, pairsOf } from './origin.mjs';

/** How long requests in progress may take to finish after SIGINT or SIGTERM. */
const GRACE_MS = 10_000;

/** Methods that the `Request` constructor forbids. */
const REFUSED = ['CONNECT', 'TRACE', 'TRACK'];

function readArguments(args) {
  const text = { type: 'string' };
  const { values } = parseArgs({
    args,
    options: {
      origin: text,
      listen: { ...text, default: '8080' },
      host: { ...text, default: '127.0.0.1' },
      'max-bytes': { ...text, default: '100MB' },
      'stale-if-error': text,
      policy: text,
      permissive: { type: 'boolean', default: false },
    },
  });
  const port = Number(values.listen);
  if (!(Number.isInteger(port) && port >= 0 && port < 65_536)) {
    throw new Error(`--listen ${values.listen}: pass the number of a port`);
  }
  if (!URL.canParse(values.origin ?? '') || !/^https?:/.test(values.origin)) {
    throw new Error('--origin: give a URL that begins with http:// or https://');
  }
  return { ...values, port, origin: new URL(values.origin) };
}

/** Returns the cache (for its statistics), the request handler, and a function to disconnect. */
function makeCache({ origin, permissive, policy, ...options }) {
  const upstream = connectTo(origin.protocol);
  const cache = createCache({
    name: 'proxy',
    shared: true,
    permissive,
    storage: 'memory',
    maxBytes: options['max-bytes'],
    cacheStatus: 'tidecache',
    targets: ['CDN-Cache-Control'],
    ...(policy !== undefined && { evictionPolicy: policy }),
  });
  const staleIfError = options['stale-if-error'];
  const semantics = new HttpSemantics(staleIfError === undefined ? {} : { staleIfError });
  const answer = (request, onInterim) =>
    cache.fetch((input, init) => upstream.ask(input, init, onInterim), semantics)(request);
  return { cache, answer, close: upstream.close };
}

/** Converts an incoming Node request to a `Request` for the origin's URL. */
function toRequest(incoming, origin) {
  // Append the path instead of resolving it, so that `//other.example` cannot change the host.
  const url = `${origin.origin}${incoming.url}`;
  const headers = new Headers(forwarded(pairsOf(incoming)));
  headers.append('via', `${incoming.httpVersion} tidecache`);
  headers.append('x-forwarded-for', incoming.socket.remoteAddress ?? 'unknown');
  headers.set('x-forwarded-host', headers.get('host') ?? '');
  headers.set('x-forwarded-proto', 'http');
  headers.delete('host');
  const { 'content-length': length, 'transfer-encoding': coding } = incoming.headers;
  const announced = length !== undefined || coding !== undefined;
  const hasBody = announced && !['GET', 'HEAD'].includes(incoming.method);
  const body = hasBody ? { body: Readable.toWeb(incoming), duplex: 'half' } : {};
  return new Request(url, { method: incoming.method, headers, redirect: 'manual', ...body });
}

/** Handles one request. On failure, it sends a 502, or disconnects if the headers are sent. */
async function serve(incoming, outgoing, { origin, answer }) {
  if (REFUSED.includes(incoming.method)) return refuse(outgoing, 501, 'Not Implemented');
  if (!incoming.url.startsWith('/')) return refuse(outgoing, 400, 'Bad Request');
  try {
    const onInterim = (interim) => forwardInterim(interim, incoming, outgoing);
    const response = await answer(toRequest(incoming, origin), onInterim);
    outgoing.writeHead(response.status, response.statusText, [...response.headers].flat());
    if (response.body === null || incoming.method === 'HEAD') outgoing.end();
    else await pipeline(Readable.fromWeb(response.body), outgoing);
  } catch {
    if (outgoing.headersSent) outgoing.destroy();
    else refuse(outgoing, 502, 'Bad Gateway');
  }
}

/**
 * Forwards a 1xx response, such as 102 or 103, to the client whose request the origin is answering
 * (RFC 9110, 15.2). It is not stored.
 */
function forwardInterim(interim, incoming, outgoing) {
  const { statusCode, statusMessage } = interim;
  // Node has sent 100 already, and HTTP/1.0 has no 1xx.
  if (statusCode === 100 || incoming.httpVersion !== '1.1') return;
  // The client already has its response, so this is a background revalidation.
  if (outgoing.headersSent) return;
  // Node's `writeEarlyHints` throws for some valid links, and `writeProcessing` takes no fields.
  const fields = forwarded(pairsOf(interim)).map(([name, value]) => `${name}: ${value}\r\n`);
  const head = `HTTP/1.1 ${statusCode} ${statusMessage}\r\n${fields.join('')}\r\n`;
  const write = (socket) => socket.write(head, 'latin1');
  // A pipelined request gets the socket when the responses before it are sent.
  if (outgoing.socket === null) outgoing.once('socket', write);
  else write(outgoing.socket);
}

function refuse(outgoing, status, reason) {
  outgoing.writeHead(status, reason, { 'content-type': 'text/plain', 'cache-control': 'no-store' });
  outgoing.end(`${reason}\n`);
}

function main(args) {
  const options = readArguments(args);
  const { cache, answer, close } = makeCache(options);
  const server = createServer((incoming, outgoing) => {
    void serve(incoming, outgoing, { ...options, answer });
  });
  server.listen(options.port, options.host, () => {
    const { address, port } = server.address();
    console.log(`listening on http://${address}:${port}, origin ${options.origin.origin}`);
  });
  const stop = () => {
    server.close(() => {
      close();
      const { hits, misses, hitRate, entries, bytes } = cache.stats();
      const rate = `${(100 * hitRate).toFixed(1)} % hits`;
      console.log(`${hits + misses} requests, ${rate}; ${entries} entries, ${bytes} bytes held`);
    });
    server.closeIdleConnections();
    setTimeout(() => server.closeAllConnections(), GRACE_MS).unref();
  };
  process.once('SIGINT', stop);
  process.once('SIGTERM', stop);
}

try {
  main(process.argv.slice(2));
} catch (error) {
  console.error(`proxy: ${error.message}`);
  process.exitCode = 1;
}
