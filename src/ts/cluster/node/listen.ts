/** Listens with the server of Deno, of Bun, or of Node, where WebSockets need the package `ws`. */

import { unref } from '../../base/clock.js';
import { CacheError, describe, wrongType } from '../../base/errors.js';
import { readInteger } from '../../base/inputs.js';
import { checkNames, readString } from '../../base/options.js';
import { nodeBuiltin, optionalPackage } from '../../base/platform.js';
import { connectionError } from '../links/errors.js';
import { joinChunks } from '../links/wire.js';
import { FRAME_BYTES_MAX, type Exchange, type NodeHost } from './host.js';
import { admit, answer, PROTOCOL, respond, type HttpRequest, type HttpResponse } from './http.js';
import { acceptNodeSocket, bunHandlers, type NodeSocket } from './sockets.js';

/** Where and how to listen. */
export interface ListenOptions {
  /**
   * The address to listen at; `'0.0.0.0'` or `'::'` for all of the machine, which is nothing to do
   * without `tokens`. @defaultValue `'127.0.0.1'`
   */
  host?: string;
  /** The port, 0 for any that is free. @defaultValue `0` */
  port?: number;
  /**
   * On Node: the package `ws`, where it cannot be found from the program's first file, as in a
   * bundle. `import * as ws from 'ws'` gives it.
   */
  ws?: object;
}

/** Where a node listens. */
export interface NodeAddressInfo {
  /** What clients are told: `ws:` where it takes WebSockets, else `http:`. */
  readonly url: string;
  /** Whether it takes WebSockets; on Node that takes the package `ws`. HTTP works in any case. */
  readonly webSocket: boolean;
}

/** The part of Deno that is used here. */
interface DenoLike {
  serve(
    options: { hostname: string; port: number; onListen: () => void; onError: () => Response },
    handler: (request: Request) => Promise<Response>,
  ): {
    readonly addr: { readonly hostname: string; readonly port: number };
    readonly finished: Promise<void>;
    shutdown(): Promise<void>;
  };
}

/** The part of Bun that is used here. */
interface BunLike {
  serve(options: object): {
    readonly port: number;
    stop(closeActiveConnections: boolean): Promise<void>;
  };
}

const NAMES: readonly (keyof ListenOptions)[] = ['host', 'port', 'ws'];

/** Starts the server of this runtime. */
export async function listen(node: NodeHost, options: ListenOptions): Promise<RunningServer> {
  checkNames(options, NAMES);
  const where = {
    host: readString(options.host ?? '127.0.0.1', 'host'),
    port: readInteger(options.port ?? 0, 'port', 0, 65_535),
  };
  const ws = readSocketModule(options.ws);
  await node.start();
  const { Bun, Deno } = globalThis as { Bun?: BunLike; Deno?: DenoLike };
  if (typeof Deno?.serve === 'function') {
    return listenOnDeno(node, Deno, where);
  }
  if (typeof Bun?.serve === 'function') {
    return listenOnBun(node, Bun, where);
  }
  const http = nodeBuiltin('http') as HttpModule | undefined;
  if (http === undefined) {
    throw new CacheError(
      'ERR_CACHE_UNSUPPORTED',
      'this runtime has nothing to listen with: that takes Node 20.16 or newer, Deno or Bun; ' +
        'elsewhere hand requests to fetch(), and ports to attach()',
    );
  }
  return listenOnNode(node, http, ws ?? (optionalPackage('ws') as SocketModule | undefined), where);
}

/** Returns the address of a server as clients write it. */
export function infoOf({ host, port, hasSockets }: RunningServer): NodeAddressInfo {
  return { url: `${hasSockets ? 'ws' : 'http'}://${host}:${port}`, webSocket: hasSockets };
}

function listenOnDeno(
  node: NodeHost,
  { serve }: DenoLike,
  { host, port }: { host: string; port: number },
): RunningServer {
  const server = attempt(host, port, () =>
    serve(
      {
        hostname: host,
        port,
        // Deno would print the address.
        onListen: () => undefined,
        onError: () => new Response(null, { status: 500 }),
      },
      (request) => respond(node, request, undefined),
    ),
  );
  return {
    host: bracketed(host),
    port: server.addr.port,
    hasSockets: true,
    close: () => server.shutdown(),
  };
}

function listenOnBun(
  node: NodeHost,
  { serve }: BunLike,
  { host, port }: { host: string; port: number },
): RunningServer {
  const server = attempt(host, port, () =>
    serve({
      hostname: host,
      port,
      // In development Bun answers errors with a page that shows the source.
      development: false,
      maxRequestBodySize: 2 << 20,
      fetch: (request: Request, own: unknown) => respond(node, request, own),
      error: () => new Response(null, { status: 500 }),
      websocket: bunHandlers,
    }),
  );
  return {
    host: bracketed(host),
    port: server.port,
    hasSockets: true,
    close: () => server.stop(true),
  };
}

function attempt<T>(host: string, port: number, start: () => T): T {
  try {
    return start();
  } catch (cause) {
    throw connectionError(`cannot listen on ${host}:${port}`, cause);
  }
}

const bracketed = (host: string): string => (host.includes(':') ? `[${host}]` : host);

function readSocketModule(ws: object | undefined): SocketModule | undefined {
  if (ws === undefined) {
    return undefined;
  }
  if (typeof (ws as Partial<SocketModule> | null)?.WebSocketServer !== 'function') {
    throw wrongType(`ws is ${describe(ws)}; give all that the package 'ws' exports`);
  }
  return ws as SocketModule;
}

/** A server that runs. */
export interface RunningServer {
  readonly host: string;
  readonly port: number;
  readonly hasSockets: boolean;
  close(): Promise<void>;
}

/** The part of `node:http` that is used here. */
export interface HttpModule {
  createServer(options: object, listener: (request: Incoming, response: Outgoing) => void): Server;
}

interface Emitter {
  on(name: string, listener: (...values: never[]) => void): unknown;
  once(name: string, listener: (...values: never[]) => void): unknown;
  off(name: string, listener: (...values: never[]) => void): unknown;
}

interface Server extends Emitter {
  maxConnections: number;
  listen(options: { host: string; port: number }): unknown;
  address(): { readonly address: string; readonly port: number; readonly family: unknown };
  setTimeout(ms: number): unknown;
  close(done: () => void): unknown;
  closeAllConnections(): void;
}

interface Incoming extends Emitter, AsyncIterable<Uint8Array> {
  readonly method?: string;
  readonly url?: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

interface Outgoing extends Emitter {
  readonly destroyed: boolean;
  writeHead(status: number, headers: Readonly<Record<string, string | number>>): unknown;
  write(chunk: Uint8Array): boolean;
  end(chunk?: Uint8Array): unknown;
  destroy(): unknown;
}

interface Duplex extends Emitter {
  readonly destroyed: boolean;
  end(text: string): unknown;
  destroy(): unknown;
}

/** The part of `ws` that is used here. */
export interface SocketModule {
  readonly WebSocketServer: new (options: object) => {
    handleUpgrade(
      request: Incoming,
      socket: Duplex,
      head: Uint8Array,
      done: (socket: NodeSocket) => void,
    ): void;
  };
}

/** A connection is closed if the client neither sends nor reads for so long. */
const SILENCE_MS = 60_000;
const SERVER_OPTIONS = {
  headersTimeout: 5_000,
  requestTimeout: 15_000,
  keepAliveTimeout: SILENCE_MS,
  connectionsCheckingInterval: 1_000,
  maxHeaderSize: 16_384,
};

/** Starts to listen. */
export async function listenOnNode(
  node: NodeHost,
  http: HttpModule,
  ws: SocketModule | undefined,
  where: { host: string; port: number },
): Promise<RunningServer> {
  const server = http.createServer(SERVER_OPTIONS, (request, response) => {
    serve(node, request, response).catch(() => response.destroy());
  });
  server.maxConnections = node.config.settings.maxConnections;
  server.setTimeout(SILENCE_MS);
  // Requests that are not HTTP.
  server.on('clientError', (_error: unknown, socket: Duplex) => {
    socket.destroy();
  });
  if (ws !== undefined) {
    serveSockets(node, server, ws);
  }
  await opened(server, where);
  const { address, port, family } = server.address();
  const host = String(family).endsWith('6') ? `[${address}]` : address;
  return {
    host,
    port,
    hasSockets: ws !== undefined,
    close: () =>
      new Promise((resolve) => {
        server.close(resolve);
        server.closeAllConnections();
      }),
  };
}

async function opened(server: Server, where: { host: string; port: number }): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const onError = (cause: Error): void => {
      reject(connectionError(`cannot listen on ${where.host}:${where.port}`, cause));
    };
    server.once('error', onError);
    server.once('listening', () => {
      server.off('error', onError);
      // Later errors mean that a connection could not be accepted.
      server.on('error', () => undefined);
      resolve();
    });
    server.listen(where);
  });
}

async function serve(node: NodeHost, request: Incoming, response: Outgoing): Promise<void> {
  // Without listeners, a client that disconnects would end the process.
  request.on('error', () => undefined);
  response.on('error', () => undefined);
  let answered: HttpResponse;
  try {
    answered = await answer(node, requestOf(request));
  } catch {
    // The node is closed, its module does not start, or the client has gone.
    response.writeHead(500, { connection: 'close' });
    response.end();
    return;
  }
  const { status, headers, body } = answered;
  const isPlain = body === undefined || body instanceof Uint8Array;
  const more: Record<string, string | number> = {};
  if (isPlain && status !== 204) {
    more['content-length'] = body?.length ?? 0;
  }
  if (status >= 400) {
    // The body of a refused request may be unread, so the connection cannot be used again.
    more['connection'] = headers['connection'] ?? 'close';
  }
  response.writeHead(status, { ...headers, ...more });
  if (isPlain) {
    response.end(request.method === 'HEAD' ? undefined : body);
  } else {
    await stream(response, body);
  }
}

/** Sends the replies as fast as the client reads them. */
async function stream(response: Outgoing, exchange: Exchange): Promise<void> {
  // One listener for all frames: Node warns of more than ten.
  let goOn = (): void => undefined;
  response.on('close', () => {
    exchange.end();
    goOn();
  });
  response.on('drain', () => {
    goOn();
  });
  let frame: Uint8Array | undefined = exchange.first;
  while (frame !== undefined && !response.destroyed) {
    if (!response.write(frame)) {
      await new Promise<void>((resolve) => {
        goOn = resolve;
      });
    }
    frame = exchange.next();
  }
  response.end();
}

function requestOf(request: Incoming): HttpRequest {
  const { method = 'GET', url = '/' } = request;
  return {
    method,
    path: url.split('?', 1)[0]!,
    header: headerOf(request),
    async body() {
      const chunks = request[Symbol.asyncIterator]();
      return joinChunks(async () => {
        const step: IteratorResult<Uint8Array, unknown> = await chunks.next();
        return step.done === true ? undefined : step.value;
      }, FRAME_BYTES_MAX);
    },
  };
}

const headerOf =
  ({ headers }: Incoming): HttpRequest['header'] =>
  (name) => {
    const value = headers[name];
    return Array.isArray(value) ? value.join(', ') : value;
  };

function serveSockets(node: NodeHost, server: Server, { WebSocketServer }: SocketModule): void {
  const sockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: FRAME_BYTES_MAX,
    perMessageDeflate: false,
    // The token is among the offered protocols and must not be selected.
    handleProtocols: () => PROTOCOL,
  });
  server.on('upgrade', (request: Incoming, socket: Duplex, head: Uint8Array) => {
    socket.on('error', () => undefined);
    const timer = setTimeout(() => socket.destroy(), SERVER_OPTIONS.headersTimeout);
    unref(timer);
    admit(node, headerOf(request))
      .then((admitted) => {
        clearTimeout(timer);
        if ('refusal' in admitted) {
          refuse(socket, admitted.refusal);
        } else {
          sockets.handleUpgrade(request, socket, head, (accepted) => {
            acceptNodeSocket(node, accepted, admitted.trust);
          });
        }
      })
      .catch(() => socket.destroy());
  });
}

/** Sends a response over the raw socket of an upgrade. */
function refuse(socket: Duplex, { status, headers, body }: HttpResponse): void {
  const text = body instanceof Uint8Array ? new TextDecoder().decode(body) : '';
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.end(
    `HTTP/1.1 ${status} Refused\r\n${lines.join('')}` +
      `content-length: ${text.length}\r\nconnection: close\r\n\r\n${text}`,
  );
}
