/**
 * The subjects and messages of a bucket.
 *
 * A user's key is one token of base64url without padding. That never contains `=`, so the cache's
 * own subjects begin with it.
 *
 * A message is an entry with a deadline, or the marker of a deletion. The server cuts a TTL to
 * whole seconds (a `Nats-TTL` of 1500 ms ends after 1 s) and refuses less than one. So `Nats-TTL`
 * is rounded up and only frees memory; readers use the exact value in `Tidecache-TTL`.
 */

import { base64url } from '../../../base/bytes-io.js';
import { EMPTY, EXACT_TTL, GUARD, SENT_SECONDS_MAX } from '../../../wasm/numbers/nats.js';
import { fromBase64, fromBase64url } from '../../links/wire.js';

/** The subjects of one bucket. */
export class NatsSubjects {
  /** The stream that is the bucket. */
  readonly stream: string;
  /** All subjects of the stream. */
  readonly all: string;
  /** Matches keys and the clear marker, which have one token. Leases have two. */
  readonly keys: string;
  /** The subject that announces a `clear`. */
  readonly cleared: string;
  /** A subject without messages. */
  readonly probe: string;
  /** The call of the API that reads from the leader. */
  readonly read: string;
  readonly #prefix: string;

  constructor(bucket: string) {
    this.stream = `KV_${bucket}`;
    this.#prefix = `$KV.${bucket}.`;
    this.all = `${this.#prefix}>`;
    this.keys = `${this.#prefix}*`;
    this.cleared = `${this.#prefix}=clear`;
    this.probe = `${this.#prefix}=probe`;
    this.read = `STREAM.MSG.GET.${this.stream}`;
  }

  /** Returns the subject of a key. */
  ofKey(key: string): string {
    return this.#prefix + tokenOf(key);
  }

  /** Returns the subject of a key's lease. */
  ofLease(key: string): string {
    return `${this.#prefix}=lease.${tokenOf(key)}`;
  }

  /** Returns the key of a subject; `undefined` if it is not the subject of a key. */
  keyOf(subject: string): string | undefined {
    const token = subject.slice(this.#prefix.length);
    try {
      return token === EMPTY ? '' : decoder.decode(fromBase64url(token));
    } catch {
      return undefined;
    }
  }
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function tokenOf(key: string): string {
  return base64url(key) || EMPTY;
}

/** The newest message of a subject, as the server holds it. */
export interface StoredMessage {
  readonly sequence: number;
  /** Whether it is an entry rather than a deletion marker. */
  readonly isEntry: boolean;
  /** Whether it is the marker that guards a load. */
  readonly isGuard: boolean;
  /** The header of 20 bytes and the value. */
  readonly payload: Uint8Array;
  /** When it was stored, on the server's clock. */
  readonly storedMs: number;
  /** Its deadline on the server's clock, in milliseconds; `Infinity` if it never expires. */
  readonly deadlineMs: number;
}

/** The headers of a message that is published. */
export type HeaderList = readonly (readonly [name: string, value: string])[];

/** A message in the reply to `STREAM.MSG.GET`. */
export interface MessageAnswer {
  readonly seq: number;
  readonly time: string;
  readonly hdrs?: string;
  readonly data?: string;
}

const EXACT_TTL_FIELD = /^Tidecache-TTL: *([^\r\n]*)/im;

const TTL_FIELD = /^Nats-TTL: *([^\r\n]*)/im;

const UNITS: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

/** Returns the headers with the TTL of a message. */
export function ttlHeaders(ttlMs: number): HeaderList {
  const seconds = Math.ceil(ttlMs / 1000);
  const text = seconds > SENT_SECONDS_MAX ? 'never' : `${seconds}s`;
  const isExact = ttlMs === Infinity || (text !== 'never' && ttlMs === seconds * 1000);
  return [['Nats-TTL', text], ...(isExact ? [] : [[EXACT_TTL, `${ttlMs}`] as const])];
}

/** Reads an answer; `maxAgeMs` is the bucket's own limit, 0 for none. */
export function readMessage(answer: MessageAnswer, maxAgeMs: number): StoredMessage {
  const headers = answer.hdrs === undefined ? '' : atob(answer.hdrs);
  return storedMessage(answer.seq, answer.time, headers, fromBase64(answer.data ?? ''), maxAgeMs);
}

/** Returns a message that was stored at `time`, with `headers` as the protocol writes them. */
export function storedMessage(
  sequence: number,
  time: string,
  headers: string,
  payload: Uint8Array,
  maxAgeMs: number,
): StoredMessage {
  // The bucket's limit applies unless the TTL is `never`.
  const isLimited = maxAgeMs > 0 && fieldOf(headers, TTL_FIELD) !== 'never';
  const storedMs = timeOf(time);
  return {
    sequence,
    storedMs,
    isEntry: !/^(?:KV-Operation|Nats-Marker-Reason):/im.test(headers),
    isGuard: headers.includes(`${GUARD}:`),
    payload,
    deadlineMs: storedMs + Math.min(ttlOf(headers), isLimited ? maxAgeMs : Infinity),
  };
}

/** Returns the headers of a marker that replaces a message and stays for `ttl`. */
export function removalHeaders(ttl: string): HeaderList {
  return [
    ['KV-Operation', 'PURGE'],
    ['Nats-Rollup', 'sub'],
    ['Nats-TTL', ttl],
  ];
}

/** Returns the headers of the marker that guards a load; to readers it is a deletion. */
export function guardHeaders(ttlMs: number): HeaderList {
  return [...removalHeaders(`${ttlMs / 1000}s`), [GUARD, '1']];
}

/** Returns a time of the server in milliseconds; not every runtime parses its nanoseconds. */
export function timeOf(text: string): number {
  return Date.parse(text.replace(/(\.\d{3})\d+/, '$1'));
}

/** Returns the TTL of a message, or `Infinity`. The NATS client parses no durations of Go. */
function ttlOf(headers: string): number {
  const own = Number(fieldOf(headers, EXACT_TTL_FIELD));
  if (own > 0) {
    return own;
  }
  const text = fieldOf(headers, TTL_FIELD);
  if (text === undefined || text === 'never') {
    return Infinity;
  }
  if (/^\d+s$/.test(text)) {
    return Number.parseInt(text) * 1000;
  }
  // Seconds, or a duration as Go writes it: `1h30m`; cut to whole seconds as the server does.
  const parts = [...text.matchAll(/([\d.]+)(h|ms|m|s|$)/g)];
  const ms = parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNITS[unit || 's']!, 0);
  return Math.floor(ms / 1000) * 1000;
}

function fieldOf(headers: string, field: RegExp): string | undefined {
  return field.exec(headers)?.[1]?.trim();
}
