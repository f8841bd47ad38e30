/**
 * A bucket of NATS JetStream as an {@link EngineStore}.
 *
 * Reads go to the stream's leader (`STREAM.MSG.GET`), since another replica might be behind. Writes
 * with a condition compare the sequence of the key's last message, and are repeated if another
 * write came first. A deletion leaves a marker for a minute, which is how watchers learn of it.
 *
 * The guard of a load is a marker too, and the loaded value has to follow it. So whatever writes or
 * purges the key in between keeps that value out.
 */

import { outOfRange } from '../../../base/errors.js';
import type { FoundEntry } from '../../client/backend.js';
import { toHex } from '../../links/bytes.js';
import { startTimeout } from '../../links/timeout.js';
import {
  GUARD_MS,
  type EngineServer,
  type EngineStore,
  type PutOptions,
  type StoreGuard,
  type StoreLease,
} from '../engine-store.js';
import { Opening, SILENT_MS } from '../opening.js';
import { unwrapValue, ValueWrapper } from '../stored-value.js';
import { refusal } from './nats-link.js';
import {
  guardHeaders,
  lifeHeaders,
  MIN_TTL_MS,
  removalHeaders,
  type HeldMessage,
} from './nats-message.js';
import type { NatsSession } from './nats-session.js';

/** How long a marker stays: longer than any connected watcher is behind. */
const MARKER_TTL = '60s';
/** What replaces a lease or guard: the buckets of standard tools deny the deletion of messages. */
const RELEASED = /* @__PURE__ */ removalHeaders('1s');
const NOTHING = new Uint8Array();

/** Opens the session of a store. */
export interface SessionSource {
  open(): Promise<NatsSession>;
  /** The ids of the servers before one is connected. */
  readonly names: readonly string[];
  /** Gives up a connection that is silent, or an attempt to open one that hangs. */
  reconnect(isOpen: boolean): void;
  /** Closes the connection if it is this engine's own. */
  close(): Promise<void>;
}

/** The commands of a bucket. */
export class NatsStore implements EngineStore {
  readonly #source: SessionSource;
  readonly #values = new ValueWrapper();
  readonly #opening = new Opening(() => this.#source.open());
  #isChecking = false;
  #server = 'nats';

  constructor(source: SessionSource) {
    this.#source = source;
  }

  async connect(): Promise<void> {
    await this.#opening.get();
  }

  read(key: string, signal: AbortSignal): Promise<FoundEntry | undefined> {
    return this.#opening.within(signal, async (session) => {
      const message = await session.last(session.subjects.ofKey(key), signal);
      const remainingMs = session.remainingMs(message);
      return remainingMs > 0 ? unwrapValue(message!.payload, key, remainingMs) : undefined;
    });
  }

  async put(
    key: string,
    bytes: Uint8Array,
    how: PutOptions,
    signal: AbortSignal,
  ): Promise<boolean> {
    const life = checkedLife(how.ttlMs);
    const stored = this.#values.wrap(bytes, how.flags);
    const written = await this.#opening.within<unknown>(signal, (session) => {
      const subject = session.subjects.ofKey(key);
      if (how.ifAbsent === true) {
        return putIfAbsent(session, subject, stored, life, signal);
      }
      if (how.ifVersion === undefined) {
        return session.publish(subject, stored, life, signal);
      }
      return replace(session, subject, signal, ({ payload }, isLive) =>
        isLive && toHex(unwrapValue(payload, key, 0).version as Uint8Array) === how.ifVersion
          ? [stored, life]
          : undefined,
      );
    });
    return written !== undefined;
  }

  async delete(key: string, signal: AbortSignal): Promise<boolean> {
    const removed = await this.#opening.within(signal, (session) =>
      replace(session, session.subjects.ofKey(key), signal, ({ isGuard }, isLive) =>
        isLive || isGuard ? [NOTHING, removalHeaders(MARKER_TTL)] : undefined,
      ),
    );
    return removed?.isEntry === true;
  }

  async touch(key: string, ttlMs: number, signal: AbortSignal): Promise<boolean> {
    const life = checkedLife(ttlMs);
    const touched = await this.#opening.within(signal, (session) =>
      replace(session, session.subjects.ofKey(key), signal, ({ payload }, isLive) =>
        isLive ? [payload, life] : undefined,
      ),
    );
    return touched !== undefined;
  }

  async clear(signal: AbortSignal): Promise<void> {
    await this.#opening.within(signal, async (session) => {
      const { stream, keys, cleared } = session.subjects;
      const purged = await session.link.api(`STREAM.PURGE.${stream}`, { filter: keys }, signal);
      if (purged.error !== undefined) {
        throw refusal('to remove everything', purged);
      }
      // A purge is not reported to watchers.
      await session.publish(cleared, NOTHING, [['Nats-TTL', MARKER_TTL]], signal);
    });
  }

  lease(key: string, ttlMs: number, signal: AbortSignal): Promise<StoreLease | undefined> {
    const life = lifeHeaders(Math.max(ttlMs, MIN_TTL_MS));
    return this.#opening.within(signal, async (session) => {
      const subject = session.subjects.ofLease(key);
      // If the lease has ended, another's has another sequence.
      let sequence = await putIfAbsent(session, subject, NOTHING, life, signal);
      const lease: StoreLease = {
        renew: async (next) => {
          const renewed = await session.publish(subject, NOTHING, life, next, sequence);
          sequence = renewed ?? sequence;
          return renewed !== undefined;
        },
        release: (next) => session.publish(subject, NOTHING, RELEASED, next, sequence),
      };
      return sequence === undefined ? undefined : lease;
    });
  }

  guard(key: string, signal: AbortSignal): Promise<StoreGuard | undefined> {
    return this.#opening.within(signal, async (session) => {
      const subject = session.subjects.ofKey(key);
      const ticket = await putIfAbsent(session, subject, undefined, guardHeaders(GUARD_MS), signal);
      const guard: StoreGuard = {
        fill: async (bytes, { flags, ttlMs }, next) => {
          const [stored, life] = [this.#values.wrap(bytes, flags), checkedLife(ttlMs)];
          return (await session.publish(subject, stored, life, next, ticket)) !== undefined;
        },
        release: (next) => session.publish(subject, NOTHING, RELEASED, next, ticket),
      };
      return ticket === undefined ? undefined : guard;
    });
  }

  check(isSilent: boolean): void {
    const link = this.#opening.opened?.link;
    if (link?.isUp !== true) {
      this.#source.reconnect(false);
    } else if (isSilent && !this.#isChecking) {
      this.#isChecking = true;
      // The ping may wait behind messages for the program, which another connection would lose.
      const heard = () => (link.connection as { stats?(): { inMsgs: number } }).stats?.().inMsgs;
      const before = heard();
      const cancel = startTimeout(SILENT_MS, () => {
        this.#isChecking = false;
        if (heard() === before) {
          this.#source.reconnect(true);
        }
      });
      const answered = (): void => {
        cancel();
        this.#isChecking = false;
      };
      // The server answers a ping also while the stream has no leader.
      Promise.resolve(link.connection.flush?.()).then(answered, answered);
    }
  }

  async watch(listener: (key: string | undefined) => void): Promise<() => Promise<void>> {
    const session = await this.#opening.get();
    return session.watch(listener);
  }

  servers(): readonly EngineServer[] {
    const session = this.#opening.opened;
    if (session === undefined) {
      return this.#source.names.map((id) => ({ id, state: 'down', rttMs: 0 }));
    }
    const { connection, isUp, rttMs } = session.link;
    const state = isUp ? 'up' : connection.isClosed() ? 'down' : 'suspect';
    // Without a connection the last server is the one that is down.
    this.#server = connection.info?.server_name ?? this.#server;
    return [{ id: this.#server, state, rttMs }];
  }

  async close(): Promise<void> {
    this.#opening.close((session) => {
      session.end();
    });
    await this.#source.close();
  }
}

/** Replaces the last message unless `by` lets it be; resolves with the one that was replaced. */
async function replace(
  session: NatsSession,
  subject: string,
  signal: AbortSignal,
  by: (held: HeldMessage, isLive: boolean) => readonly [Uint8Array, [string, string][]] | undefined,
): Promise<HeldMessage | undefined> {
  for (;;) {
    const held = await session.last(subject, signal);
    const written = held && by(held, session.remainingMs(held) > 0);
    if (written === undefined) {
      return undefined;
    }
    if ((await session.publish(subject, ...written, signal, held!.sequence)) !== undefined) {
      return held;
    }
  }
}

/**
 * Writes where no live entry is; what has ended may still lie there, or a marker. Without a payload
 * it writes a guard, unless one is there. Resolves with the sequence.
 */
async function putIfAbsent(
  session: NatsSession,
  subject: string,
  payload: Uint8Array | undefined,
  life: [string, string][],
  signal: AbortSignal,
): Promise<number | undefined> {
  let after = 0;
  for (;;) {
    const sequence = await session.publish(subject, payload ?? NOTHING, life, signal, after);
    if (sequence !== undefined) {
      return sequence;
    }
    const held = await session.last(subject, signal);
    if (session.remainingMs(held) > 0) {
      return undefined;
    }
    if (payload === undefined && held?.isGuard === true) {
      return held.sequence;
    }
    after = held?.sequence ?? 0;
  }
}

function checkedLife(ttlMs: number): [string, string][] {
  if (!(ttlMs >= MIN_TTL_MS)) {
    throw outOfRange(`the ttl is ${ttlMs} ms; NATS keeps entries ${MIN_TTL_MS} ms at least`);
  }
  return lifeHeaders(ttlMs);
}
