/** `redisEngine({ url })`: an engine by a gateway, which may also stand before NATS. */

import { findWebSocket, type WebSocketConstructor } from '../../../base/platform.js';
import { describe, kindOf, wrongType } from '../../../base/errors.js';
import { checkNames } from '../../../base/options.js';
import type { EngineCapabilities } from '../engine-store.js';
import type { Engine } from '../../client/engine.js';
import { makeEngine } from '../make-engine.js';
import { FetchLink } from './fetch-link.js';
import { GatewayLink } from './gateway-link.js';
import { GatewayStore, type GatewayAddress, type Token } from './gateway-store.js';

/** How one reaches Redis, Valkey or NATS through `tidecache-node --engine`. */
export interface GatewayOptions {
  /**
   * Where the gateway listens to WebSockets: `wss://HOST`, `ws://HOST:PORT`; it is asked by
   * requests for `https:`, `http:`, and where sockets do not last, as in Cloudflare's workers.
   * Several gateways to one engine stand in for one another: one is used until it fails.
   */
  readonly url: string | URL | readonly (string | URL)[];
  /** What opens it, or what gives that; the cache's option `token` does as well. */
  readonly token?: string | (() => Promise<string>);
  /** What stands before the keys, behind the gateway's own prefix. @defaultValue none */
  readonly prefix?: string;
  /** Opens WebSockets. @defaultValue the platform's, else that of `ws`, else it goes by requests */
  readonly WebSocket?: WebSocketConstructor;
}

/** Returns the engine. */
export function gatewayEngine(options: GatewayOptions, capabilities: EngineCapabilities): Engine {
  checkNames(options, ['url', 'token', 'prefix', 'WebSocket']);
  const { prefix = '', token } = options;
  if (typeof prefix !== 'string') {
    throw wrongType(`prefix is ${describe(prefix)}; give a text`);
  }
  if (token !== undefined && typeof token !== 'string' && typeof token !== 'function') {
    throw wrongType(`token is ${kindOf(token)}; give a text, or a function that resolves with one`);
  }
  const addresses = [options.url].flat().map(readAddress);
  const isOfSockets = addresses.every(({ url }) => url.startsWith('ws'));
  if (
    addresses.length === 0 ||
    (!isOfSockets && addresses.some(({ url }) => url.startsWith('ws')))
  ) {
    throw wrongType('url has no address, or both wss: and https:; give addresses of one kind');
  }
  const found = findWebSocket(options.WebSocket);
  const WebSocket = isOfSockets ? found : undefined;
  const byRequests = ({ url, id }: GatewayAddress): GatewayAddress => ({
    url: url.replace(/^ws/, 'http'),
    id,
  });
  const link =
    WebSocket === undefined
      ? new FetchLink(addresses.map(byRequests), token)
      : new GatewayLink(addresses, WebSocket, token);
  const store = new GatewayStore(link, prefix);
  const known = { ...capabilities, watch: WebSocket !== undefined };
  return makeEngine('redis', known, store, (given: Token) => {
    link.takeToken(given);
  });
}

/** Returns where a gateway is, by one of its two kinds of addresses. */
function readAddress(given: string | URL): GatewayAddress {
  let url: URL;
  try {
    url = new URL(String(given));
  } catch {
    // Not shown: there may be a secret in it.
    throw wrongType("url is no URL; give the gateway's, such as wss://cache.example.com");
  }
  if (!/^(?:ws|http)s?:$/.test(url.protocol)) {
    throw wrongType(
      `url begins with ${describe(url.protocol)}; it is that of tidecache-node --engine, such as ` +
        'wss://cache.example.com; for a server of Redis give a client',
    );
  }
  if (url.username !== '' || url.password !== '' || url.search !== '' || url.hash !== '') {
    throw wrongType('url holds a user, a query or a fragment; give a secret as token');
  }
  const { protocol, host, pathname } = url;
  return { url: `${protocol}//${host}${pathname.replace(/\/+$/, '')}`, id: host };
}
