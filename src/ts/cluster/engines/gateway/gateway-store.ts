/**
 * What stands behind `tidecache-node --engine` as an {@link EngineStore}: the entries that
 * `redisEngine({ client })` or `natsEngine` has, reached from where no client of theirs runs.
 */

import { connectionError } from '../../links/cluster-errors.js';
import type { FoundEntry } from '../../client/backend.js';
import { CacheError } from '../../../base/errors.js';
import type {
  CallSignal,
  EngineServer,
  EngineStore,
  PutOptions,
  StoreGuard,
  StoreLease,
} from '../engine-store.js';
import { lifeText, unwrapValue, ValueWrapper, versionBytes } from '../stored-value.js';
import { busy, errorOf } from './refusal.js';
import { ErrorReply, HELLO, textOf, type Reply, type Argument } from './resp.js';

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
  ask(args: readonly Argument[], signal: CallSignal): Promise<Reply>;
  /** Reports pushes, and each time when some may be lost, until what it returns is called. */
  watch(tell: (parts: readonly Reply[]) => void, lost: () => void): Promise<() => void>;
  /** The gateway in use, as known. */
  server(): EngineServer;
  close(): void;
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
