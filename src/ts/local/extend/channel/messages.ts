/**
 * The messages between caches in binary form. Each is decoded completely before it is used, with
 * all lengths checked, because a sender may run another version or not be a cache at all.
 *
 * A receiver discards a whole message that has an unknown kind of change. An `expire` has no kind
 * of its own: it is written as the same `set` twice. No two changes of a cache have the same
 * version otherwise. Versions before 0.14.0 discard the messages `hold`, `join` and `held`.
 */

import { plainBytes, Reader, Writer } from '../../../base/bytes-io.js';
import { pathOf, textOf, type ChangeKind, type HoldNotice } from '../../../base/extension.js';
import { DELAY_MAX_MS } from '../../../base/waiting.js';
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

/** The state of a cache: its entries and their versions. */
export interface State {
  readonly snapshot: Uint8Array;
  readonly versions: readonly number[];
}

/** A message. `from` and `to` are random ids of caches. */
export type Message = { readonly from: number } & (
  | { readonly type: 'changes'; readonly changes: readonly Change[] }
  | { readonly type: 'hold'; readonly version: number; readonly notice: HoldNotice }
  // Every new cache says `join`. The others answer with a `held` for each hold that they know of.
  // Its `from` is the cache that has the write, whoever sends it.
  | { readonly type: 'join' }
  | { readonly type: 'held'; readonly to: number; readonly notice: HoldNotice }
  // A new cache says `hello`. The others answer with their recent removals and an `offer`.
  | { readonly type: 'hello' }
  | { readonly type: 'past'; readonly removals: Removals }
  // The new cache answers the first `offer` with `fetch`, and receives the `state`.
  | { readonly type: 'offer' | 'fetch'; readonly to: number }
  | ({ readonly type: 'state'; readonly to: number } & State)
);

const KINDS: readonly ChangeKind[] = ['set', 'delete', 'clear', 'tag'];
const TYPES = [
  'changes',
  'hello',
  'offer',
  'fetch',
  'state',
  'past',
  'hold',
  'join',
  'held',
] as const;

/** Encodes a message. */
export function writeMessage(message: Message): Uint8Array {
  const writer = new Writer();
  writer.u32(MARK);
  writer.u8(TYPES.indexOf(message.type));
  writer.f64(message.from);
  if (message.type === 'changes') {
    const changes = message.changes.flatMap((change) =>
      change.kind === 'expire' ? Array<Change>(2).fill({ ...change, kind: 'set' }) : change,
    );
    writer.u32(changes.length);
    for (const { kind, version, text } of changes) {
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
  } else if (message.type === 'hold') {
    writer.f64(message.version);
    writeNotice(writer, message.notice);
  } else if ('to' in message) {
    writer.f64(message.to);
    if (message.type === 'held') {
      writeNotice(writer, message.notice);
    } else if (message.type === 'state') {
      writer.bytes(message.snapshot);
      writer.u32(message.versions.length);
      message.versions.forEach((version) => {
        writer.f64(version);
      });
    }
  }
  return writer.done().slice();
}

function writeNotice(writer: Writer, { id, ms, isWriting, paths, tags }: HoldNotice): void {
  writer.f64(id);
  writer.u32(ms);
  writer.u8(isWriting ? 1 : 0);
  for (const texts of [paths.map(textOf), tags]) {
    writer.u32(texts.length);
    for (const text of texts) {
      writer.text(text);
    }
  }
}

/** Decodes a message; returns `undefined` if it is invalid. */
export function readMessage(data: unknown): Message | undefined {
  const bytes = plainBytes(data);
  if (bytes === undefined || bytes.length > BYTES_MAX) {
    return undefined;
  }
  try {
    const reader = new Reader(bytes);
    const type = reader.u32() === MARK ? TYPES[reader.u8()] : undefined;
    const message = type && readBody(reader, type, reader.f64());
    return reader.left === 0 ? message : undefined;
  } catch {
    return undefined;
  }
}

function readBody(reader: Reader, type: Message['type'], from: number): Message {
  switch (type) {
    case 'hello':
    case 'join':
      return { type, from };
    case 'changes':
      return { type, from, changes: withExpires(reader.list(() => readChange(reader))) };
    case 'past':
      return { type, from, removals: new Map(reader.list(() => [reader.text(), reader.f64()])) };
    case 'hold':
      return { type, from, version: readVersion(reader), notice: readNotice(reader) };
    case 'held':
      return { type, from, to: reader.f64(), notice: readNotice(reader) };
    case 'offer':
    case 'fetch':
      return { type, from, to: reader.f64() };
    case 'state': {
      const to = reader.f64();
      const snapshot = reader.bytes();
      return { type, from, to, snapshot, versions: reader.list(() => readVersion(reader)) };
    }
  }
}

function readNotice(reader: Reader): HoldNotice {
  return {
    id: reader.f64(),
    ms: Math.min(reader.u32(), DELAY_MAX_MS),
    isWriting: reader.u8() !== 0,
    paths: reader.list(() => pathOf(reader.text())),
    tags: reader.list(() => reader.text()),
  };
}

/** Replaces each `set` that is listed twice by an `expire`. */
function withExpires(listed: readonly Change[]): Change[] {
  const changes: Change[] = [];
  for (const change of listed) {
    const last = changes.at(-1);
    const isSame = last?.version === change.version && last.text === change.text;
    if (isSame && last.kind === 'set' && change.kind === 'set') {
      changes[changes.length - 1] = { ...change, kind: 'expire' };
    } else {
      changes.push(change);
    }
  }
  return changes;
}

function readChange(reader: Reader): Change {
  const kind = KINDS[reader.u8()];
  const version = readVersion(reader);
  const text = reader.text();
  if (kind === undefined) {
    throw new RangeError('the kind of a change is unknown');
  }
  if (kind !== 'tag') {
    // Throws if the text is not a path.
    pathOf(text);
  }
  return { kind, version, text };
}

function readVersion(reader: Reader): number {
  const version = reader.f64();
  if (!Number.isSafeInteger(version) || version < 0) {
    throw new RangeError('a version is not a whole number');
  }
  return version;
}
