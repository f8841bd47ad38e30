/**
 * A bucket of NATS JetStream as an {@link EngineStore}.
 *
 * Reads go to the stream's leader (`STREAM.MSG.GET`), since another replica might be behind. Writes
 * with a condition compare the sequence of the key's last message, and are repeated if another
 * write came first. A deletion leaves a marker for a minute, which is how watchers learn of it.
 */

import { outOfRange } from '../../base/errors.js';
import type { PutOptions, EngineServer, EngineStore, StoredEntry } from '../engine-store.js';
import { Opening } from '../opening.js';
import { unwrapValue, VersionSource, wrapValue } from '../stored-value.js';
import { refusal } from './nats-link.js';
import { lifeHeaders, MIN_TTL_MS, removalHeaders, type HeldMessage } from './nats-message.js';
import type { NatsSession } from './nats-session.js';

/** How long a marker stays: longer than any connected watcher is behind. */
const MARKER_TTL = '60s';
/** How long releasing a lease may take; it also expires by itself. */
const RELEASE_MS = 5000;
const NOTHING = new Uint8Array();

/** Opens the session of a store. */
export interface SessionSource {
  open(): Promise<NatsSession>;
  /** The ids of the servers before one is connected. */
  readonly names: readonly string[];
  /** Closes the connection if it is this engine's own. */
  close(): Promise<void>;
}

/** The commands of a bucket. */
export class NatsStore implements EngineStore {
  readonly #source: SessionSource;
  readonly #versions = new VersionSource();
  readonly #opening = new Opening(async () => (this.#session = await this.#source.open()));
  #session: NatsSession | undefined;
  #server = 'nats';

  constructor(source: SessionSource) {
    this.#source = source;
  }

  async connect(): Promise<void> {
    await this.#opening.get();
  }

  async read(keys: readonly string[], signal: AbortSignal): Promise<(StoredEntry | undefined)[]> {
    return this.#opening.within(signal, (session) =>
      Promise.all(
        keys.map(async (key) => {
          const message = await session.last(session.subjects.ofKey(key), signal);
          const remainingMs = session.remainingMs(message);
          return remainingMs > 0 ? heldValue(message!, key, remainingMs) : undefined;
        }),
      ),
    );
  }

  async put(
    key: string,
    bytes: Uint8Array,
    how: PutOptions,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const life = checkedLife(how.ttlMs);
    const { stored, version } = wrapValue(bytes, how.flags, this.#versions);
    const sequence = await this.#opening.within(signal, (session) => {
      const subject = session.subjects.ofKey(key);
      if (how.ifAbsent === true) {
        return putIfAbsent(session, subject, stored, life, signal);
      }
      if (how.ifVersion === undefined) {
        return session.publish(subject, stored, life, signal);
      }
      return replace(session, subject, signal, ({ payload }) =>
        unwrapValue(payload, key).version === how.ifVersion ? [stored, life] : undefined,
      );
    });
    return sequence === undefined ? undefined : version;
  }

  async delete(keys: readonly string[], signal: AbortSignal): Promise<number> {
    const marker = removalHeaders(MARKER_TTL);
    const removed = await this.#opening.within(signal, (session) =>
      Promise.all(
        keys.map((key) =>
          replace(session, session.subjects.ofKey(key), signal, () => [NOTHING, marker]),
        ),
      ),
    );
    return removed.filter((sequence) => sequence !== undefined).length;
  }

  async touch(key: string, ttlMs: number, signal: AbortSignal): Promise<boolean> {
    const life = checkedLife(ttlMs);
    const touched = await this.#opening.within(signal, (session) =>
      replace(session, session.subjects.ofKey(key), signal, ({ payload }) => [payload, life]),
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

  async lease(
    key: string,
    ttlMs: number,
    signal: AbortSignal,
  ): Promise<(() => Promise<void>) | undefined> {
    const life = lifeHeaders(Math.max(ttlMs, MIN_TTL_MS));
    return this.#opening.within(signal, async (session) => {
      const subject = session.subjects.ofLease(key);
      const sequence = await putIfAbsent(session, subject, NOTHING, life, signal);
      return sequence === undefined ? undefined : () => release(session, subject, sequence);
    });
  }

  async watch(listener: (key: string | undefined) => void): Promise<() => Promise<void>> {
    const session = await this.#opening.get();
    return session.watch(listener);
  }

  servers(): readonly EngineServer[] {
    if (this.#session === undefined) {
      return this.#source.names.map((id) => ({ id, state: 'down', rttMs: 0 }));
    }
    const { connection, isUp, rttMs } = this.#session.link;
    const state = isUp ? 'up' : connection.isClosed() ? 'down' : 'suspect';
    // Without a connection the last server is the one that is down.
    this.#server = connection.info?.server_name ?? this.#server;
    return [{ id: this.#server, state, rttMs }];
  }

  async close(): Promise<void> {
    this.#opening.close();
    this.#session?.end();
    await this.#source.close();
  }
}

/** Writes what stands for a live entry, unless it is let be; its sequence, if it was written. */
async function replace(
  session: NatsSession,
  subject: string,
  signal: AbortSignal,
  by: (held: HeldMessage) => readonly [Uint8Array, [string, string][]] | undefined,
): Promise<number | undefined> {
  for (;;) {
    const held = await session.last(subject, signal);
    const written = session.remainingMs(held) > 0 ? by(held!) : undefined;
    if (written === undefined) {
      return undefined;
    }
    const sequence = await session.publish(subject, ...written, signal, held!.sequence);
    if (sequence !== undefined) {
      return sequence;
    }
  }
}

/** Writes where no live entry is; what has ended may still lie there, or a marker. */
async function putIfAbsent(
  session: NatsSession,
  subject: string,
  payload: Uint8Array,
  life: [string, string][],
  signal: AbortSignal,
): Promise<number | undefined> {
  let after = 0;
  for (;;) {
    const sequence = await session.publish(subject, payload, life, signal, after);
    if (sequence !== undefined) {
      return sequence;
    }
    const held = await session.last(subject, signal);
    if (session.remainingMs(held) > 0) {
      return undefined;
    }
    after = held?.sequence ?? 0;
  }
}

/**
 * Gives a lease back; if it has ended, another's has another sequence. A marker replaces it, since
 * the buckets of standard tools deny the deletion of messages.
 */
async function release(session: NatsSession, subject: string, sequence: number): Promise<void> {
  const signal = AbortSignal.timeout(RELEASE_MS);
  await session.publish(subject, NOTHING, removalHeaders('1s'), signal, sequence);
}

function heldValue(message: HeldMessage, key: string, remainingMs: number): StoredEntry {
  return { ...unwrapValue(message.payload, key), remainingMs };
}

function checkedLife(ttlMs: number): [string, string][] {
  if (!(ttlMs >= MIN_TTL_MS)) {
    throw outOfRange(`the ttl is ${ttlMs} ms; NATS keeps entries ${MIN_TTL_MS} ms at least`);
  }
  return lifeHeaders(ttlMs);
}
