/**
 * What stands behind `tidecache-node --engine` as an {@link EngineStore}: the entries that
 * `redisEngine({ client })` or `natsEngine` has, reached from where no client of theirs runs.
 */

import { connectionError } from '../../cluster/links/cluster-errors.js';
import { abortable } from '../../base/waiting.js';
import { CacheError } from '../../base/errors.js';
import type { PutOptions, EngineServer, EngineStore, StoredEntry } from '../engine-store.js';
import { unwrapValue, versionBytes, VersionSource, wrapValue } from '../stored-value.js';
import { errorOf } from './refusal.js';
import { ErrorReply, textOf, type Reply, type Argument } from './resp.js';

/** What opens a gateway. */
export type Token = undefined | string | (() => Promise<string>);

/** Where a gateway is, and its id. */
export interface GatewayAddress {
  readonly url: string;
  readonly id: string;
}

/** Sends commands to the gateways of one engine, one of which is in use at a time. */
export interface GatewayTransport {
  /** Uses another token from now on, if one is given. */
  takeToken(token: Token): void;
  /** Resolves once the gateway has said what engine it has; rejects if it does not. */
  open(): Promise<unknown>;
  /** Sends a command; an error is a reply too. */
  ask(args: readonly Argument[], signal: AbortSignal): Promise<Reply>;
  /** Reports pushes, and each time when some may be lost, until what it returns is called. */
  watch(tell: (parts: readonly Reply[]) => void, lost: () => void): Promise<() => void>;
  /** The gateway in use, as known. */
  server(): EngineServer;
  close(): void;
}

/** How many keys are asked for at once. */
const AT_ONCE = 128;
/** How long giving a lease back may take. */
const YIELD_MS = 5000;

/** The entries below a prefix, by a gateway. */
export class GatewayStore implements EngineStore {
  readonly #link: GatewayTransport;
  readonly #prefix: string;
  readonly #versions = new VersionSource();

  constructor(link: GatewayTransport, prefix: string) {
    this.#link = link;
    this.#prefix = prefix;
  }

  async connect(): Promise<void> {
    await this.#link.open();
  }

  async read(keys: readonly string[], signal: AbortSignal): Promise<(StoredEntry | undefined)[]> {
    const held: (StoredEntry | undefined)[] = [];
    for (let at = 0; at < keys.length; at += AT_ONCE) {
      const some = keys.slice(at, at + AT_ONCE);
      held.push(...(await Promise.all(some.map((key) => this.#readOne(key, signal)))));
    }
    return held;
  }

  async put(
    key: string,
    bytes: Uint8Array,
    how: PutOptions,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { stored, version } = wrapValue(bytes, how.flags, this.#versions);
    const args: Argument[] = ['TC.STORE', this.#prefix + key, stored, lifeText(how.ttlMs)];
    if (how.ifVersion !== undefined) {
      const expected = versionBytes(how.ifVersion);
      if (expected === undefined) {
        return undefined;
      }
      args.push('IF', expected);
    } else if (how.ifAbsent === true) {
      args.push('NX');
    }
    return (await this.#ask(args, signal, key)) === 1 ? version : undefined;
  }

  async delete(keys: readonly string[], signal: AbortSignal): Promise<number> {
    let removed = 0;
    for (let at = 0; at < keys.length; at += AT_ONCE) {
      const names = keys.slice(at, at + AT_ONCE).map((key) => this.#prefix + key);
      removed += Number(await this.#ask(['DEL', ...names], signal));
    }
    return removed;
  }

  async touch(key: string, ttlMs: number, signal: AbortSignal): Promise<boolean> {
    return (await this.#ask(['TC.EXTEND', this.#prefix + key, lifeText(ttlMs)], signal, key)) === 1;
  }

  async clear(signal: AbortSignal): Promise<void> {
    const prefix = this.#prefix === '' ? [] : [this.#prefix];
    await this.#ask(['TC.WIPE', ...prefix], signal);
  }

  async lease(
    key: string,
    ttlMs: number,
    signal: AbortSignal,
  ): Promise<(() => Promise<void>) | undefined> {
    const name = this.#prefix + key;
    const token = crypto.getRandomValues(new Uint8Array(16));
    const taken = await this.#ask(['TC.CLAIM', name, token, lifeText(ttlMs)], signal, key);
    return taken === 1
      ? async () => {
          await this.#ask(['TC.YIELD', name, token], AbortSignal.timeout(YIELD_MS), key);
        }
      : undefined;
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

  async #readOne(key: string, signal: AbortSignal): Promise<StoredEntry | undefined> {
    const reply = await this.#ask(['TC.FETCH', this.#prefix + key], signal, key);
    const [found] = reply as readonly Reply[];
    if (found instanceof ErrorReply) {
      throw errorOf(found, key);
    }
    if (found === null || found === undefined) {
      return undefined;
    }
    const [stored, left] = found as readonly [Uint8Array, number];
    return { ...unwrapValue(stored, key), remainingMs: left < 0 ? Infinity : left };
  }

  async #ask(args: readonly Argument[], signal: AbortSignal, key?: string): Promise<Reply> {
    let reply: Reply;
    try {
      reply = await abortable(this.#link.ask(args, signal), signal);
    } catch (error) {
      throw error instanceof CacheError || signal.aborted
        ? error
        : connectionError('not done', error);
    }
    if (reply instanceof ErrorReply) {
      throw errorOf(reply, key);
    }
    return reply;
  }
}

/** Returns a life as the gateway takes it: whole milliseconds, -1 without an end. */
function lifeText(ttlMs: number): string {
  return ttlMs === Infinity ? '-1' : String(Math.min(Math.ceil(ttlMs), Number.MAX_SAFE_INTEGER));
}
