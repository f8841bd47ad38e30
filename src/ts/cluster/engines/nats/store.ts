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
import { startTimeout } from '../../links/timeout.js';
import { toHex } from '../../links/wire.js';
import { Opening, SILENT_MS } from '../opening.js';
import {
  GUARD_MS,
  unwrapValue,
  ValueWrapper,
  type EngineServer,
  type EngineStore,
  type PutOptions,
  type StoreGuard,
  type StoreLease,
} from '../store.js';
import { makeRoom, openBucket, type Bucket, type BucketOptions } from './bucket.js';
import type { NatsConnection } from './client.js';
import { DirectReads, needsDirectReads } from './direct.js';
import {
  guardHeaders,
  lifeHeaders,
  MIN_TTL_MS,
  readMessage,
  removalHeaders,
  type HeldMessage,
  type MessageAnswer,
  type NatsSubjects,
} from './format.js';
import {
  NatsInbox,
  NatsLink,
  NO_MESSAGE,
  NO_STREAM,
  refusal,
  WRONG_SEQUENCE,
  type ApiReply,
} from './link.js';
import { NatsWatch } from './watch.js';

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

/** How often the server's clock is measured. */
const CLOCK_MS = 60_000;
/** How long opening and measuring may take. */
const OPEN_MS = 10_000;
/** More than the headers of a message and what the server stores with it. */
const OVERHEAD_BYTES = 256;

/** A bucket that is open. */
export class NatsSession {
  readonly link: NatsLink;
  readonly subjects: NatsSubjects;
  readonly #options: BucketOptions;
  readonly #direct: DirectReads;
  readonly #watches = new Set<NatsWatch>();
  #bucket: Bucket;
  #measuredAt = performance.now();

  private constructor(
    link: NatsLink,
    subjects: NatsSubjects,
    options: BucketOptions,
    bucket: Bucket,
  ) {
    this.link = link;
    this.subjects = subjects;
    this.#options = options;
    this.#direct = new DirectReads(link, subjects);
    this.#bucket = bucket;
    // A program's own wrapper of a connection may not pass the options of `publish` on.
    link.inbox = link.connection.publish.length > 2 ? new NatsInbox(link.connection) : undefined;
    void this.#follow();
  }

  /** Opens a bucket over a connection. */
  static async open(
    connection: NatsConnection,
    subjects: NatsSubjects,
    options: BucketOptions,
  ): Promise<NatsSession> {
    const link = new NatsLink(connection, subjects);
    const bucket = await openBucket(link, subjects, options, AbortSignal.timeout(OPEN_MS));
    return new NatsSession(link, subjects, options, bucket);
  }

  /** Returns the remaining TTL of a message in milliseconds; at most 0 if it is no live entry. */
  remainingMs(message: HeldMessage | undefined): number {
    const now = performance.now();
    if (now - this.#measuredAt > CLOCK_MS) {
      void this.#measure();
    }
    return message?.isEntry === true ? message.deadlineMs - (now + this.#bucket.clockMs) : 0;
  }

  /** Returns the newest message of a subject, a marker perhaps. */
  async last(subject: string, signal: AbortSignal): Promise<HeldMessage | undefined> {
    const isDirect = needsDirectReads(this.link.connection, this.#bucket);
    const direct = isDirect ? await this.#direct.last(subject, signal) : undefined;
    const answer = direct ?? (await this.#lastOfLeader(subject, signal));
    if (answer.error === undefined) {
      return answer.held;
    }
    if (answer.error.err_code !== NO_MESSAGE) {
      if (answer.error.err_code === NO_STREAM) {
        void this.#measure();
      }
      throw refusal('to read', answer);
    }
    return undefined;
  }

  /**
   * Publishes after the message whose sequence is `after`, 0 for none; `undefined` if there is
   * another by now. Without `after` there is no condition.
   */
  async publish(
    subject: string,
    payload: Uint8Array,
    headers: readonly [string, string][],
    signal: AbortSignal,
    after?: number,
  ): Promise<number | undefined> {
    const condition: [string, string][] =
      after === undefined ? [] : [['Nats-Expected-Last-Subject-Sequence', `${after}`]];
    const request = { payload, headers: [...headers, ...condition] };
    const bytes = payload.length + subject.length + OVERHEAD_BYTES;
    for (;;) {
      const answer = await this.link.ask<ApiReply & { seq: number }>(subject, request, signal);
      if (answer.error === undefined) {
        return answer.seq;
      }
      if (after !== undefined && WRONG_SEQUENCE.includes(answer.error.err_code)) {
        return undefined;
      }
      const isFull = answer.error.description.includes('maximum bytes exceeded');
      if (!(isFull && (await makeRoom(this.link, this.subjects, bytes, signal)))) {
        throw refusal('to store', answer);
      }
    }
  }

  /** Reports changes; resolves with a function that ends that. */
  async watch(listener: (key: string | undefined) => void): Promise<() => Promise<void>> {
    const watch = new NatsWatch(this.link, this.subjects, listener);
    await watch.begin();
    this.#watches.add(watch);
    return () => {
      this.#watches.delete(watch);
      watch.end();
      return Promise.resolve();
    };
  }

  /** Ends the subscriptions. */
  end(): void {
    this.link.inbox?.close();
    this.link.inbox = undefined;
    for (const watch of this.#watches) {
      watch.end();
    }
    this.#watches.clear();
  }

  async #lastOfLeader(
    subject: string,
    signal: AbortSignal,
  ): Promise<ApiReply & { held?: HeldMessage }> {
    const body = { last_by_subj: subject };
    const answer = await this.link.api<{ message: MessageAnswer }>(
      this.subjects.read,
      body,
      signal,
    );
    return answer.error ? answer : { held: readMessage(answer.message, this.#bucket.maxAgeMs) };
  }

  /** Follows the connection until it is closed. */
  async #follow(): Promise<void> {
    for await (const status of this.link.connection.status()) {
      const { type } = status;
      if (type === 'disconnect' || type === 'close') {
        this.link.isUp = false;
        for (const watch of this.#watches) {
          watch.doubt();
        }
      } else if (type === 'reconnect') {
        this.link.isUp = true;
        void this.#measure();
        for (const watch of this.#watches) {
          void watch.restart();
        }
      } else if ('error' in status) {
        this.#direct.takeError(status.error);
        this.link.inbox?.takeError(status.error as Error);
      }
    }
    this.link.isUp = false;
  }

  /** Measures the clock, and creates the bucket again if the server has lost it. */
  async #measure(): Promise<void> {
    this.#measuredAt = performance.now();
    const signal = AbortSignal.timeout(OPEN_MS);
    try {
      const bucket = await openBucket(this.link, this.subjects, this.#options, signal);
      // A reply that waited behind large values corrects only what it proves wrong.
      const [least, most] = [
        bucket.clockMs - bucket.clockErrorMs,
        bucket.clockMs + bucket.clockErrorMs,
      ];
      this.#bucket = { ...bucket, clockMs: Math.min(Math.max(this.#bucket.clockMs, least), most) };
    } catch {
      // The next read after a minute tries again; clocks do not drift far in that time.
    }
  }
}
