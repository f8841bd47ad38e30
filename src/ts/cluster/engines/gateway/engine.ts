/**
 * `redisEngine({ url })`: Redis or NATS through a gateway, which is `tidecache-node --engine`. It
 * serves runtimes without a client of the engine, and has the same entries as such a client.
 */

import { CacheError, describe, kindOf, wrongType } from '../../../base/errors.js';
import { checkNames } from '../../../base/options.js';
import { findWebSocket, type WebSocketConstructor } from '../../../base/platform.js';
import type { Engine, FoundEntry } from '../../client/backend.js';
import { connectionError } from '../../links/errors.js';
import { makeEngine } from '../backend.js';
import { ErrorReply, HELLO, textOf, type Argument, type Reply } from '../resp.js';
import {
  lifeText,
  unwrapValue,
  ValueWrapper,
  versionBytes,
  type CallSignal,
  type EngineCapabilities,
  type EngineServer,
  type EngineStore,
  type PutOptions,
  type StoreGuard,
  type StoreLease,
} from '../store.js';
import { FetchLink } from './fetch-link.js';
import { GatewayLink } from './socket-link.js';
import {
  busy,
  errorOf,
  type GatewayAddress,
  type GatewayTransport,
  type Token,
} from './transport.js';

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

/** A gateway without guards is asked again after this time: it may have been upgraded. */
const UPGRADE_MS = 60_000;
/** How many calls may wait for room. */
const WAITING_MAX = 100_000;

/** The entries below a prefix, by a gateway. */
export class GatewayStore implements EngineStore {
  readonly isAtEdge = 'WebSocketPair' in globalThis || 'EdgeRuntime' in globalThis;
  readonly #link: GatewayTransport;
  readonly #prefix: string;
  readonly #values = new ValueWrapper();
  /** Whether the gateway has the commands that 0.1.0 lacks, and when it last said so. */
  #hasGuards = false;
  #askedAt = -Infinity;

  constructor(link: GatewayTransport, prefix: string) {
    this.#link = link;
    this.#prefix = prefix;
  }

  refuse(waiting: number): Error | undefined {
    return waiting < WAITING_MAX ? undefined : busy();
  }

  async connect(): Promise<void> {
    await this.#link.open();
  }

  async read(key: string, signal: CallSignal): Promise<FoundEntry | undefined> {
    const [found] = (await this.#ask('TC.FETCH', key, [], signal)) as readonly Reply[];
    if (found instanceof ErrorReply) {
      throw errorOf(found, key);
    }
    const [stored, leftMs] = (found ?? []) as readonly [Uint8Array?, number?];
    return stored && unwrapValue(stored, key, leftMs!);
  }

  async put(key: string, bytes: Uint8Array, how: PutOptions, signal: CallSignal): Promise<boolean> {
    const args: Argument[] = [this.#values.wrap(bytes, how.flags), lifeText(how.ttlMs, '-1')];
    if (how.ifVersion !== undefined) {
      const expected = versionBytes(how.ifVersion);
      if (expected === undefined) {
        return false;
      }
      args.push('IF', expected);
    } else if (how.ifAbsent === true) {
      args.push('NX');
    }
    return (await this.#ask('TC.STORE', key, args, signal)) === 1;
  }

  async delete(key: string, signal: CallSignal): Promise<boolean> {
    return (await this.#ask('DEL', key, [], signal)) === 1;
  }

  async touch(key: string, ttlMs: number, signal: CallSignal): Promise<boolean> {
    return (await this.#ask('TC.EXTEND', key, [lifeText(ttlMs, '-1')], signal)) === 1;
  }

  async clear(signal: CallSignal): Promise<void> {
    await this.#ask('TC.WIPE', undefined, this.#prefix === '' ? [] : [this.#prefix], signal);
  }

  async lease(key: string, ttlMs: number, signal: CallSignal): Promise<StoreLease | undefined> {
    const token = crypto.getRandomValues(new Uint8Array(16));
    const args = [token, lifeText(ttlMs)];
    const release = (next: CallSignal) => this.#ask('TC.YIELD', key, [token], next);
    const renew = async (next: CallSignal): Promise<boolean> => {
      const held = await this.#ask('TC.HOLD', key, args, next, true);
      // With an earlier gateway another client may take the lease between these two.
      const anew = () => Promise.all([release(next), this.#ask('TC.CLAIM', key, args, next)]);
      return (held ?? (await anew())[1]) === 1;
    };
    return (await this.#ask('TC.CLAIM', key, args, signal)) === 1 ? { renew, release } : undefined;
  }

  async guard(key: string, signal: CallSignal): Promise<StoreGuard | undefined> {
    const ticket = (await this.#ask('TC.GUARD', key, [], signal, true)) as
      Uint8Array | null | undefined;
    const fill: StoreGuard['fill'] = async (bytes, how, next) => {
      const args = [this.#values.wrap(bytes, how.flags), lifeText(how.ttlMs, '-1'), ticket!];
      const filled = ticket && (await this.#ask('TC.FILL', key, args, next, true));
      // An earlier gateway has no guards.
      return filled === undefined
        ? this.put(key, bytes, { ...how, ifAbsent: true }, next)
        : filled === 1;
    };
    const release = async (next: CallSignal): Promise<unknown> =>
      ticket && this.#ask('TC.UNGUARD', key, [ticket], next);
    return { fill, release };
  }

  async watch(listener: (key: string | undefined) => void): Promise<() => Promise<void>> {
    let heard = 0;
    const end = await this.#link.watch(
      ([name, key, , number]) => {
        // A gap in the numbers is news that had no room.
        const isNext = Number(number) === heard + 1;
        heard = Number(number);
        if (textOf(name) !== 'invalidate' || !isNext) {
          listener(undefined);
          return;
        }
        const text = textOf(key);
        if (text.startsWith(this.#prefix)) {
          listener(text.slice(this.#prefix.length));
        }
      },
      () => {
        heard = 0;
        listener(undefined);
      },
    );
    return () => {
      end();
      return Promise.resolve();
    };
  }

  servers(): readonly EngineServer[] {
    return [this.#link.server()];
  }

  close(): Promise<void> {
    this.#link.close();
    return Promise.resolve();
  }

  /** Resolves with the reply; with `undefined` if a command that `isNew` is unknown there. */
  async #ask(
    name: string,
    key: string | undefined,
    args: readonly Argument[],
    signal: CallSignal,
    isNew = false,
  ): Promise<Reply | undefined> {
    const keys = key === undefined ? [] : [this.#prefix + key];
    let reply: Reply;
    try {
      if (isNew && !this.#hasGuards && performance.now() - this.#askedAt > UPGRADE_MS) {
        const told = await this.#link.ask(HELLO, signal);
        this.#hasGuards = told instanceof Map && told.has('guards');
        this.#askedAt = told instanceof Map ? performance.now() : -Infinity;
      }
      if (isNew && !this.#hasGuards) {
        return undefined;
      }
      reply = await this.#link.ask([name, ...keys, ...args], signal);
    } catch (error) {
      throw error instanceof CacheError || signal.aborted
        ? error
        : connectionError('not done', error);
    }
    if (!(reply instanceof ErrorReply)) {
      return reply;
    }
    if (isNew && reply.text.startsWith('ERR unknown command')) {
      return undefined;
    }
    throw errorOf(reply, key);
  }
}
