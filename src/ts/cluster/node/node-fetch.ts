/** Answers `Request` objects, and upgrades them to WebSockets in Deno, Bun and edge workers. */

import { readBody } from '../links/bytes.js';
import type { Exchange } from './node-exchange.js';
import {
  admit,
  answer,
  cannotUpgrade,
  isUpgrade,
  PROTOCOL,
  tooMany,
  type HttpResponse,
} from './node-http.js';
import type { NodeHost } from './node-host.js';
import { FRAME_BYTES_MAX } from './node-connection.js';
import { acceptSocket, bunState, type SocketLike } from './node-socket.js';

/** The part of Deno that is used here. */
interface DenoLike {
  upgradeWebSocket?(
    request: object,
    options: { protocol: string; idleTimeout: number },
  ): { socket: SocketLike; response: Response };
}

/** The second argument of a handler in Bun. */
interface BunServer {
  upgrade(
    request: object,
    options: { data: object; headers: Readonly<Record<string, string>> },
  ): boolean;
}

/** Seconds after which Deno sends a ping. */
const DENO_PING_S = 30;

/**
 * Answers a request.
 * @param server in Bun the second argument of the handler
 */
export async function respond(
  node: NodeHost,
  request: Request,
  server: unknown,
): Promise<Response> {
  const { headers, method } = request;
  const header = (name: string): string | undefined => headers.get(name) ?? undefined;
  if (isUpgrade(method, headers.get('upgrade'))) {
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
  if (isBunServer(server)) {
    const options = {
      data: bunState(node, trust),
      headers: { 'sec-websocket-protocol': PROTOCOL },
    };
    // After an upgrade Bun expects no response.
    return server.upgrade(request, options)
      ? (undefined as unknown as Response)
      : toResponse(tooMany());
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
    const headers = { 'sec-websocket-protocol': PROTOCOL };
    // An extension of Cloudflare: the response carries the client's end.
    return new Response(null, { status: 101, headers, webSocket: pair[0] } as ResponseInit);
  }
  return toResponse(cannotUpgrade());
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

function isBunServer(server: unknown): server is BunServer {
  return typeof (server as Partial<BunServer> | undefined)?.upgrade === 'function';
}

/** Returns a response as the platform has it. */
export function toResponse({ status, headers, body }: HttpResponse): Response {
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
