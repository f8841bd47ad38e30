/** A node's server on Node: `node:http`, and the package `ws` for WebSockets if it is installed. */

import { unref } from '../../base/clock.js';
import { joinChunks } from '../links/bytes.js';
import { connectionError } from '../links/cluster-errors.js';
import type { Exchange } from './node-exchange.js';
import { admit, answer, PROTOCOL, type HttpResponse, type HttpRequest } from './node-http.js';
import type { NodeHost } from './node-host.js';
import { FRAME_BYTES_MAX } from './node-connection.js';
import { acceptNodeSocket, type NodeSocket } from './node-socket.js';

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
