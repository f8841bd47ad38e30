/**
 * The HTTP interface of a node, for all platforms.
 *
 * | request | answer |
 * |---|---|
 * | `POST …/v1/frames` | 200: the replies, in the order of the commands |
 * | `GET …/healthz` | 200: `{"status":"ok"}`, for everybody |
 *
 * 401: no token or a wrong one; 403: a page of an origin that is not allowed, or a request through
 * a proxy to a node without tokens; 404, 405: another path or method; 413: longer than a frame;
 * 415: another content type; 426: a GET without an upgrade; 503: too many connections. The dots
 * stand for the path below which the node is mounted.
 */

import { ANONYMOUS, AUTHENTICATED, REJECTED } from '../../wasm/numbers/node.js';
import { PROTOCOL, FRAMES_TYPE } from '../../wasm/numbers/links.js';
import { hasMethods } from '../links/addresses.js';
import {
  BEARER_PROTOCOL,
  FRAME_BYTES_MAX,
  fromBase64url,
  NOTHING,
  readBody,
} from '../links/wire.js';
import type { Exchange, NodeHost } from './host.js';
import { acceptSocket, type BunState, type SocketLike } from './sockets.js';

/** A request of any platform. */
export interface HttpRequest {
  readonly method: string;
  /** The path without query. */
  readonly path: string;
  /** Returns a header by its name in lower case. */
  header(name: string): string | undefined;
  /** Resolves with the body; `undefined` if it is longer than {@link FRAME_BYTES_MAX}. */
  body(): Promise<Uint8Array | undefined>;
}

/** A response. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | Exchange | undefined;
}

/** Returns the response to a request without upgrade; rejects if the module does not compile. */
export async function answer(node: NodeHost, request: HttpRequest): Promise<HttpResponse> {
  const { method, path } = request;
  if (path.endsWith('/healthz')) {
    const isKnown = method === 'GET' || method === 'HEAD';
    return isKnown
      ? textResponse(200, '{"status":"ok"}', 'application/json')
      : errorResponse(405, { allow: 'GET, HEAD' });
  }
  if (!path.endsWith('/v1/frames')) {
    return errorResponse(404);
  }
  const origin = request.header('origin');
  const isAllowedOrigin = isAllowed(node, origin);
  const { status, headers, body } = isAllowedOrigin
    ? await answerFrames(node, request)
    : errorResponse(403);
  const cors = isAllowedOrigin && origin !== undefined && { 'access-control-allow-origin': origin };
  return { status, headers: { ...headers, vary: 'origin', ...cors }, body };
}

/** Returns how a new WebSocket is authenticated, or the response that refuses it. */
export async function admit(
  node: NodeHost,
  header: HttpRequest['header'],
): Promise<{ readonly trust: number } | { readonly refusal: HttpResponse }> {
  if (!isAllowed(node, header('origin'))) {
    return { refusal: errorResponse(403) };
  }
  if (isExposedByProxy(node, header)) {
    return { refusal: needsTokens() };
  }
  // RFC 6455, 4.4. Requests between edge workers name no version, and `ws` also accepts 8.
  if (!['13', '8'].includes(header('sec-websocket-version') ?? '13')) {
    return { refusal: errorResponse(426, { ...UPGRADE, 'sec-websocket-version': '13' }) };
  }
  const offered = (header('sec-websocket-protocol') ?? '').split(',').map((text) => text.trim());
  if (!offered.includes(PROTOCOL)) {
    return { refusal: errorResponse(400) };
  }
  const core = await node.start();
  const token = bearerOf(header('authorization')) ?? offeredToken(offered);
  if (token === undefined) {
    // The first command may authenticate it.
    return { trust: ANONYMOUS };
  }
  // A page cannot see the status of a refused upgrade, so the first reply reports the error.
  return { trust: core.permits(token) ? AUTHENTICATED : REJECTED };
}

/** The response where there are too many connections. */
const tooMany = (): HttpResponse => errorResponse(503, { 'retry-after': '1' });

/** The response to a request through a proxy, where the node has no tokens. */
const needsTokens = (): HttpResponse => textResponse(403, NEEDS_TOKENS, PLAIN_TEXT);

async function answerFrames(node: NodeHost, request: HttpRequest): Promise<HttpResponse> {
  switch (request.method) {
    case 'POST':
      return answerPost(node, request);
    case 'OPTIONS':
      return { status: 204, headers: PREFLIGHT, body: undefined };
    case 'GET':
      return errorResponse(426, UPGRADE);
    default:
      return errorResponse(405, { allow: 'POST, GET, OPTIONS' });
  }
}

async function answerPost(node: NodeHost, request: HttpRequest): Promise<HttpResponse> {
  if (isExposedByProxy(node, (name) => request.header(name))) {
    return needsTokens();
  }
  const core = await node.start();
  const token = bearerOf(request.header('authorization'));
  if (!core.permits(token ?? NOTHING)) {
    return errorResponse(401, { 'www-authenticate': 'Bearer' });
  }
  const type = request.header('content-type') ?? '';
  if (type.split(';', 1)[0]!.trim().toLowerCase() !== FRAMES_TYPE) {
    return errorResponse(415, { 'accept-post': FRAMES_TYPE });
  }
  const isTooLong = Number(request.header('content-length') ?? 0) > FRAME_BYTES_MAX;
  const body = isTooLong ? undefined : await request.body();
  if (body === undefined) {
    return errorResponse(413);
  }
  // The node may have been closed while the body was read.
  const exchange = node.exchange(await node.start(), body);
  if (exchange === undefined) {
    return tooMany();
  }
  const headers = { 'content-type': FRAMES_TYPE, 'cache-control': 'no-store' };
  return { status: 200, headers, body: exchange.hasMore ? exchange : exchange.first };
}

/** Whether a request has no origin, or one that is allowed. */
function isAllowed(node: NodeHost, origin: string | undefined): boolean {
  return origin === undefined || node.config.origins.has(origin);
}

/**
 * Whether a proxy has forwarded a request to a node without tokens. Such a node is only for this
 * machine, and anybody may reach the proxy.
 */
function isExposedByProxy(node: NodeHost, header: HttpRequest['header']): boolean {
  const isOpen = node.config.settings.tokens.length === 0;
  return isOpen && PROXY_HEADERS.some((name) => header(name) !== undefined);
}

function bearerOf(authorization: string | undefined): Uint8Array | undefined {
  const found = /^bearer +([\x21-\x7e]+) *$/i.exec(authorization ?? '');
  return found === null ? undefined : new TextEncoder().encode(found[1]);
}

function offeredToken(offered: readonly string[]): Uint8Array | undefined {
  const bearer = offered.find((text) => text.startsWith(BEARER_PROTOCOL));
  if (bearer === undefined) {
    return undefined;
  }
  try {
    return fromBase64url(bearer.slice(BEARER_PROTOCOL.length));
  } catch {
    // An empty token is never valid.
    return NOTHING;
  }
}

/** The headers that proxies add, as in `src/node/http/request.rs`. */
const PROXY_HEADERS = [
  'forwarded',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-real-ip',
];
const NEEDS_TOKENS = 'a proxy has forwarded this request, so the node needs the option tokens\n';

const PLAIN_TEXT = 'text/plain; charset=utf-8';

const UPGRADE = { upgrade: 'websocket', connection: 'upgrade' };

const PREFLIGHT = {
  'access-control-allow-methods': 'POST',
  'access-control-allow-headers': 'authorization, content-type',
  'access-control-max-age': '600',
};

const REASONS: Readonly<Record<number, string>> = {
  400: `offer the WebSocket protocol ${PROTOCOL}`,
  401: 'a token is missing or wrong',
  403: "this origin is not allowed; add it to the node's option origins",
  404: 'unknown path; POST frames to /v1/frames',
  405: 'this method is not allowed',
  413: `a frame has at most ${FRAME_BYTES_MAX} bytes`,
  415: `the content type must be ${FRAMES_TYPE}`,
  426: 'open a WebSocket, or POST a frame',
  501: 'this runtime cannot upgrade requests to WebSockets; POST a frame',
  503: 'there are too many connections',
};

function errorResponse(
  status: number,
  headers: Readonly<Record<string, string>> = {},
): HttpResponse {
  return textResponse(status, `${REASONS[status]!}\n`, PLAIN_TEXT, headers);
}

function textResponse(
  status: number,
  text: string,
  type: string,
  headers: Readonly<Record<string, string>> = {},
): HttpResponse {
  return {
    status,
    headers: { 'content-type': type, 'cache-control': 'no-store', ...headers },
    body: new TextEncoder().encode(text),
  };
}

/** The part of Deno that is used here. */
interface DenoLike {
  upgradeWebSocket?(
    request: object,
    options: { protocol: string; idleTimeout: number },
  ): { socket: SocketLike; response: Response };
}

/** The second argument of a handler in Bun. */
interface BunServer {
  upgrade(request: object, options: { data: BunState; headers: object }): boolean;
}

/** Seconds after which Deno sends a ping. */
const DENO_PING_S = 30;

/**
 * Answers a `Request`, or upgrades it to a WebSocket in Deno, Bun and edge workers.
 * @param server in Bun the second argument of the handler
 */
export async function respond(
  node: NodeHost,
  request: Request,
  server: unknown,
): Promise<Response> {
  const { headers, method } = request;
  const header = (name: string): string | undefined => headers.get(name) ?? undefined;
  if (method === 'GET' && header('upgrade')?.toLowerCase() === 'websocket') {
    return upgrade(node, request, header, server);
  }
  const { pathname: path } = new URL(request.url);
  const body = (): Promise<Uint8Array | undefined> => readBody(request, FRAME_BYTES_MAX);
  return toResponse(await answer(node, { method, path, header, body }));
}

async function upgrade(
  node: NodeHost,
  request: Request,
  header: (name: string) => string | undefined,
  server: unknown,
): Promise<Response> {
  const admitted = await admit(node, header);
  if ('refusal' in admitted) {
    return toResponse(admitted.refusal);
  }
  const { trust } = admitted;
  const headers = { 'sec-websocket-protocol': PROTOCOL };
  if (hasMethods(server, 'upgrade')) {
    const isUpgraded = (server as BunServer).upgrade(request, { data: { node, trust }, headers });
    // After an upgrade Bun expects no response.
    return isUpgraded ? (undefined as unknown as Response) : toResponse(tooMany());
  }
  const { Deno, WebSocketPair } = globalThis as {
    Deno?: DenoLike;
    WebSocketPair?: new () => Readonly<Record<0 | 1, SocketLike & { accept(): void }>>;
  };
  if (Deno?.upgradeWebSocket !== undefined) {
    const options = { protocol: PROTOCOL, idleTimeout: DENO_PING_S };
    const { socket, response } = Deno.upgradeWebSocket(spaced(request), options);
    acceptSocket(node, socket, trust, true);
    return response;
  }
  if (WebSocketPair !== undefined) {
    const pair = new WebSocketPair();
    pair[1].accept();
    acceptSocket(node, pair[1], trust, false);
    // An extension of Cloudflare: the response carries the client's end.
    return new Response(null, { status: 101, headers, webSocket: pair[0] } as ResponseInit);
  }
  return toResponse(errorResponse(501));
}

/**
 * Returns the request with a space behind each comma between the offered protocols: Deno needs it,
 * and not every client sends it.
 */
function spaced(request: Request): Request {
  const headers = new Headers(request.headers);
  const offered = headers.get('sec-websocket-protocol') ?? '';
  headers.set('sec-websocket-protocol', offered.split(/\s*,\s*/).join(', '));
  return Object.create(request, { headers: { value: headers } }) as Request;
}

/** Converts a response to the platform's `Response`. */
function toResponse({ status, headers, body }: HttpResponse): Response {
  const isPlain = body === undefined || body instanceof Uint8Array;
  const content = isPlain ? (body ?? null) : streamOf(body);
  return new Response(content as BodyInit | null, { status, headers });
}

/** Returns the replies as a stream: the next frame is answered when one has been taken. */
function streamOf(exchange: Exchange): ReadableStream<Uint8Array> {
  let frame: Uint8Array | undefined = exchange.first;
  return new ReadableStream<Uint8Array>(
    {
      pull(controller) {
        if (frame === undefined) {
          controller.close();
        } else {
          controller.enqueue(frame);
          frame = exchange.next();
        }
      },
      cancel() {
        exchange.end();
      },
    },
    { highWaterMark: 0 },
  );
}
