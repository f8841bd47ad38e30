/**
 * The messages between caches in binary form. Each is decoded completely before it is used, with
 * all lengths checked, because others on the channel may have another version or not be caches.
 */

import { plainBytes, Reader, Writer } from '../../../base/bytes-io.js';
import { pathOf, type ChangeKind } from '../../../base/extension.js';
import type { Removals } from '../persist/removals.js';

/** `TDC` and the version of the format. */
const MARK = 0x54444301;
/** The longest message that is decoded. */
const BYTES_MAX = 64 << 20;

/** One change with its version. */
export interface Change {
  readonly kind: ChangeKind;
  readonly version: number;
  /** The key, prefix or tag. */
  readonly text: string;
}

/** The changes of one turn. `from` and `to` are random ids of caches. */
export interface ChangesMessage {
  readonly type: 'changes';
  readonly from: number;
  readonly changes: readonly Change[];
}

/** Sent by a new cache: asks for a state and for recent removals. */
export interface HelloMessage {
  readonly type: 'hello';
  readonly from: number;
}

/** Recent removals, in the format of `src/ts/local/extend/persist/removals.ts`. */
export interface PastMessage {
  readonly type: 'past';
  readonly from: number;
  readonly removals: Removals;
}

/** `offer`: the sender has a state. `fetch`: the new cache requests it. */
export interface OfferMessage {
  readonly type: 'offer' | 'fetch';
  readonly from: number;
  readonly to: number;
}

/** The state of a cache: its entries and their versions. */
export interface StateMessage {
  readonly type: 'state';
  readonly from: number;
  readonly to: number;
  readonly snapshot: Uint8Array;
  readonly versions: readonly number[];
}

/** Any message. */
export type Message = ChangesMessage | HelloMessage | PastMessage | OfferMessage | StateMessage;

const KINDS: readonly ChangeKind[] = ['set', 'delete', 'clear', 'tag'];
const TYPES = ['changes', 'hello', 'offer', 'fetch', 'state', 'past'] as const;

/** Encodes a message. */
export function writeMessage(message: Message): Uint8Array {
  const writer = new Writer();
  writer.u32(MARK);
  writer.u8(TYPES.indexOf(message.type));
  writer.f64(message.from);
  if (message.type === 'changes') {
    writer.u32(message.changes.length);
    for (const { kind, version, text } of message.changes) {
      writer.u8(KINDS.indexOf(kind));
      writer.f64(version);
      writer.text(text);
    }
  } else if (message.type === 'past') {
    writer.u32(message.removals.size);
    message.removals.forEach((at, name) => {
      writer.text(name);
      writer.f64(at);
    });
  } else if (message.type !== 'hello') {
    writer.f64(message.to);
    if (message.type === 'state') {
      writer.bytes(message.snapshot);
      writer.u32(message.versions.length);
      message.versions.forEach((version) => {
        writer.f64(version);
      });
    }
  }
  return writer.done().slice();
}

/** Decodes a message; returns `undefined` if it is invalid. */
export function readMessage(data: unknown): Message | undefined {
  const bytes = plainBytes(data);
  try {
    return bytes !== undefined && bytes.length <= BYTES_MAX ? read(bytes) : undefined;
  } catch {
    return undefined;
  }
}

function read(bytes: Uint8Array): Message | undefined {
  const reader = new Reader(bytes);
  const isOurs = reader.u32() === MARK;
  const type = TYPES[reader.u8()];
  const from = reader.f64();
  if (!isOurs || type === undefined) {
    return undefined;
  }
  const message = readRest(reader, type, from);
  return reader.left === 0 ? message : undefined;
}

function readRest(reader: Reader, type: Message['type'], from: number): Message {
  if (type === 'hello') {
    return { type, from };
  }
  if (type === 'changes') {
    const changes: Change[] = [];
    for (let left = reader.u32(); left > 0; left--) {
      const kind = KINDS[reader.u8()];
      const version = readVersion(reader);
      if (kind === undefined) {
        throw new RangeError('a change of a newer version');
      }
      const text = reader.text();
      if (kind !== 'tag') {
        // Throws if the text is not a path.
        pathOf(text);
      }
      changes.push({ kind, version, text });
    }
    return { type, from, changes };
  }
  if (type === 'past') {
    const removals = new Map<string, number>();
    for (let left = reader.u32(); left > 0; left--) {
      removals.set(reader.text(), reader.f64());
    }
    return { type, from, removals };
  }
  const to = reader.f64();
  if (type !== 'state') {
    return { type, from, to };
  }
  const snapshot = reader.bytes();
  const versions: number[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    versions.push(readVersion(reader));
  }
  return { type, from, to, snapshot, versions };
}

function readVersion(reader: Reader): number {
  const version = reader.f64();
  if (!Number.isSafeInteger(version) || version < 0) {
    throw new RangeError('a version is a whole number');
  }
  return version;
}
