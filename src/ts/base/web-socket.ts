/** Finds the constructor with which a client opens WebSockets. */

import { kindOf, wrongType } from './errors.js';
import { optionalPackage } from './platform.js';

/** The constructor of a WebSocket, as in browsers or in the package `ws`. */
export type WebSocketConstructor = new (url: string, protocols?: string | string[]) => object;

/**
 * Returns `given`, else the platform's constructor, else that of the package `ws`. Returns
 * `undefined` if there is none, as in Node 20 without `ws`, and in Cloudflare's workers, where a
 * socket closes with the request that opened it.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `given` is not a function.
 */
export function findWebSocket(given?: WebSocketConstructor): WebSocketConstructor | undefined {
  if (given !== undefined && typeof given !== 'function') {
    throw wrongType(`WebSocket is ${kindOf(given)}; give the constructor, such as that of 'ws'`);
  }
  return given ?? platformSocket() ?? packageSocket();
}

function platformSocket(): WebSocketConstructor | undefined {
  const { navigator, WebSocket } = globalThis as {
    navigator?: { readonly userAgent?: string };
    WebSocket?: WebSocketConstructor;
  };
  return navigator?.userAgent === 'Cloudflare-Workers' ? undefined : WebSocket;
}

function packageSocket(): WebSocketConstructor | undefined {
  const found = optionalPackage('ws') as { WebSocket?: WebSocketConstructor } | undefined;
  return found?.WebSocket;
}
