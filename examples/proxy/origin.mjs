/**
 * Sends requests to an origin and returns each response unchanged, as a `Response`. The built-in
 * `fetch` would decode `Content-Encoding` and follow redirects, which a proxy must not do.
 */
import http from 'node:http';
import https from 'node:https';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

/** Hop-by-hop headers, which a proxy does not forward (RFC 9110, 7.6.1). */
const HOP_BY_HOP = [
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authentication-info',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
];

/** Status codes whose responses have no body. */
const WITHOUT_BODY = [204, 205, 304];

/** Returns the headers to forward: all but hop-by-hop headers and those listed in `Connection`. */
export function forwarded(pairs) {
  const dropped = new Set(HOP_BY_HOP);
  for (const [name, value] of pairs) {
    if (name.toLowerCase() !== 'connection') continue;
    for (const field of value.split(',')) dropped.add(field.trim().toLowerCase());
  }
  return pairs.filter(([name]) => !dropped.has(name.toLowerCase()));
}

/** Returns the raw headers of a Node message as `[name, value]` pairs. */
export function pairsOf({ rawHeaders }) {
  const pairs = [];
  for (let at = 0; at < rawHeaders.length; at += 2) {
    pairs.push([rawHeaders[at], rawHeaders[at + 1]]);
  }
  return pairs;
}

/**
 * Returns `ask`, a function like `fetch` that uses keep-alive connections, and `close`, which
 * closes them. `ask` rejects if the origin is unreachable, is unresponsive for `timeoutMs`, or
 * sends an invalid response. Its third argument, `onInterim`, is called with each 1xx response
 * before the final one.
 */
export function connectTo(protocol, { timeoutMs = 30_000 } = {}) {
  const { Agent, request: open } = protocol === 'https:' ? https : http;
  const agent = new Agent({ keepAlive: true, maxSockets: 256, timeout: timeoutMs });
  const ask = async (input, init, onInterim) => {
    const request = new Request(input, init);
    const headers = forwarded([...request.headers]).flat();
    const { host } = new URL(request.url);
    const options = { agent, method: request.method, headers: ['host', host, ...headers] };
    const outgoing = open(request.url, options);
    if (onInterim !== undefined) outgoing.on('information', onInterim);
    const answer = new Promise((resolve, reject) => {
      outgoing.once('response', resolve);
      outgoing.once('error', reject);
      outgoing.once('timeout', () => outgoing.destroy(new Error('the origin is silent')));
    });
    send(request, outgoing);
    return toResponse(request.method, await answer);
  };
  return { ask, close: () => agent.destroy() };
}

/** Sends the request with its body, if any. A failure rejects the promise of the response. */
function send(request, outgoing) {
  if (request.body === null) outgoing.end();
  else pipeline(Readable.fromWeb(request.body), outgoing).catch((error) => outgoing.destroy(error));
}

/** Converts a Node response to a `Response`. Throws if a `Response` cannot represent it. */
function toResponse(method, message) {
  const headers = new Headers(forwarded(pairsOf(message)));
  const init = { status: message.statusCode, statusText: message.statusMessage, headers };
  if (method === 'HEAD' || WITHOUT_BODY.includes(message.statusCode)) {
    message.resume();
    return new Response(null, init);
  }
  try {
    return new Response(Readable.toWeb(message), init);
  } catch (error) {
    message.destroy();
    throw error;
  }
}
