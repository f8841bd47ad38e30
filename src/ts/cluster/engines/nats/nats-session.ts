/** One connection to a bucket, which is checked, and the server's clock measured. */

import { makeRoom, openBucket, type Bucket, type BucketOptions } from './nats-bucket.js';
import type { NatsConnection } from './nats-client.js';
import { DirectReads, needsDirectReads } from './nats-direct.js';
import { NatsInbox } from './nats-inbox.js';
import {
  NO_MESSAGE,
  NO_STREAM,
  NatsLink,
  refusal,
  WRONG_SEQUENCE,
  type ApiReply,
} from './nats-link.js';
import { readMessage, type HeldMessage, type MessageAnswer } from './nats-message.js';
import type { NatsSubjects } from './nats-subjects.js';
import { NatsWatch } from './nats-watch.js';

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
