/**
 * Reads from a bucket that may be on the other side of a leaf node's link.
 *
 * `STREAM.MSG.GET` replies in base64, so a value of 770 KiB exceeds the default `max_payload`. The
 * server then closes the leaf link for all its clients. A direct read returns the raw value, but
 * from any replica or mirror, which may lag. So the leader is asked for its last sequence first,
 * and a direct read is accepted only if its server has reached that sequence.
 *
 * With a key above 400 bytes or a bucket name above 50, the headers of that reply leave room only
 * for values that are 2 KiB below the limit.
 */

import { outsideRequest } from '../../../base/platform.js';
import { abortable } from '../../../base/waiting.js';
import { streamInfo, type Bucket } from './bucket.js';
import type { NatsConnection, NatsHeaders } from './client.js';
import { storedMessage, type StoredMessage } from './format.js';
import { pauseAtRandom, REPLY_MS, type ApiReply, type NatsLink } from './link.js';

/** A reply to a direct read: a message, or a status that ends the replies. */
interface DirectReply {
  readonly data: Uint8Array;
  readonly headers: NatsHeaders & { toString(): string };
}

/** The client's members that {@link NatsConnection} does not declare. */
interface FullConnection {
  readonly info?: { readonly cluster?: string };
  requestMany(to: string, payload: string, options: object): Promise<AsyncIterable<DirectReply>>;
}

/** The `max_payload` at which the largest value fits in base64. */
const BASE64_PAYLOAD_BYTES = 1.5 * 1024 * 1024;
/** The timeout for updating the bucket. A denial by a remote server produces no reply. */
const UPDATE_MS = 10_000;

/** Returns whether a reply in base64 might close a link between the bucket and this server. */
export function needsDirectReads(connection: NatsConnection, { cluster }: Bucket): boolean {
  const { info } = connection as NatsConnection & FullConnection;
  const isLocal =
    cluster === undefined ||
    cluster.leader === info?.server_name ||
    (cluster.name !== undefined && cluster.name === info?.cluster);
  return !isLocal && (info?.max_payload ?? 0) < BASE64_PAYLOAD_BYTES;
}

/** The direct reads of one bucket. */
export class DirectReads {
  readonly #link: NatsLink;
  /** The one attempt to set `allow_direct`, and whether it has ended. */
  #enablingDirect: Promise<unknown> | undefined;
  #wasTried = false;
  readonly #endAllowing = new AbortController();
  /** Aborts when the server has denied the permission for direct reads. */
  readonly #denial = new AbortController();

  constructor(link: NatsLink) {
    this.#link = link;
  }

  /**
   * Returns the newest message of a subject, if there is one, or the error of the server;
   * `undefined` if the bucket or the user's permissions allow no direct reads.
   */
  async last(
    subject: string,
    signal: AbortSignal,
  ): Promise<(ApiReply & { held?: StoredMessage }) | undefined> {
    for (let isFirst = true; !this.#denial.signal.aborted; isFirst = false) {
      if (!isFirst) {
        await pauseAtRandom();
      }
      const wasTried = this.#wasTried;
      const filter = { subjects_filter: subject };
      const info = await streamInfo(this.#link, filter, signal);
      if (info.error !== undefined) {
        return info;
      }
      // While there is no leader, replicas answer.
      if (info.cluster?.leader === undefined) {
        continue;
      }
      if (info.state.subjects?.[subject] === undefined) {
        return {};
      }
      if (info.config.allow_direct !== true) {
        if (wasTried) {
          return undefined;
        }
        await (this.#enablingDirect ??= this.#allow(info.config));
        continue;
      }
      const [message, end] = await this.#read(subject, signal);
      if (Number(end?.headers.get('Nats-UpTo-Sequence')) >= info.state.last_seq) {
        const { headers, data } = message!;
        const sequence = headers.get('Nats-Sequence');
        const time = headers.get('Nats-Time-Stamp');
        const isMirror = headers.get('Nats-Stream') !== this.#link.subjects.stream;
        if (isMirror && Date.parse(time) <= Date.parse(info.created)) {
          // It still has the messages of an earlier bucket of this name.
          continue;
        }
        const maxAgeMs = info.config.max_age / 1e6;
        // A copy: the client's bytes are part of a larger buffer.
        const payload = new Uint8Array(data);
        return {
          held: storedMessage(Number(sequence), time, headers.toString(), payload, maxAgeMs),
        };
      }
    }
    return undefined;
  }

  /** Handles an asynchronous error from the server. A denied request may get no reply. */
  onError(error: unknown): void {
    if (String(error).includes('.STREAM.UPDATE.')) {
      this.#endAllowing.abort();
    }
    if (/permission.*\.DIRECT\.GET\./i.test(String(error))) {
      this.#denial.abort();
    }
  }

  /** Returns a message and its trailing status, only a status, or nothing if access is denied. */
  async #read(subject: string, signal: AbortSignal): Promise<DirectReply[]> {
    const connection = this.#link.connection as NatsConnection & FullConnection;
    const to = `$JS.API.DIRECT.GET.${this.#link.subjects.stream}`;
    const payload = JSON.stringify({ multi_last: [subject] });
    const denied = this.#denial.signal;
    const reading = this.#link.exchange(to, true, signal, async () => {
      const replies: DirectReply[] = [];
      if (denied.aborted) {
        return replies;
      }
      const options = { strategy: 'count', maxMessages: 2, maxWait: REPLY_MS };
      for await (const reply of await connection.requestMany(to, payload, options)) {
        replies.push(reply);
        if (reply.headers.code !== 0) {
          break;
        }
      }
      return replies;
    });
    return abortable(reading, denied).catch((error: unknown) => {
      this.onError((error as Error).cause);
      if (!denied.aborted) {
        throw error;
      }
      return [];
    });
  }

  async #allow(config: object): Promise<void> {
    const name = `STREAM.UPDATE.${this.#link.subjects.stream}`;
    const allowed = { ...config, allow_direct: true };
    const timer = outsideRequest(() =>
      setTimeout(() => {
        this.#endAllowing.abort();
      }, UPDATE_MS),
    );
    // A user without this permission reads as if the bucket were local.
    await this.#link.api(name, allowed, this.#endAllowing.signal).catch(() => undefined);
    clearTimeout(timer);
    this.#wasTried = true;
  }
}
