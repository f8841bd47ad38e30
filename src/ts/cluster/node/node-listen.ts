/** Listens for connections with the server of the runtime. */

import { CacheError, describe, wrongType } from '../../base/errors.js';
import { checkNames, readString } from '../../base/options.js';
import { connectionError } from '../links/cluster-errors.js';
import { respond } from './node-fetch.js';
import type { NodeHost } from './node-host.js';
import { readInteger } from '../../base/inputs.js';
import {
  listenOnNode,
  type HttpModule,
  type RunningServer,
  type SocketModule,
} from './node-server.js';
import { bunHandlers } from './node-socket.js';
import { nodeBuiltin, optionalPackage } from '../../base/platform.js';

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
