/**
 * The format of the journal beside a file: a magic number, the version (four bytes), and records.
 * Each record has the format of a snapshot. The first holds only the mark of the snapshot that the
 * journal continues; each other holds the entries and tombstones of one write.
 *
 * A mark is a tombstone with a random key, and the first entry of its snapshot. Older versions of
 * the package skip it and do not write it again. So a journal never fits a snapshot that has
 * replaced its own, even one with the same entries, and still fits when both files are copied.
 */

import { Reader, Writer } from '../../../base/bytes-io.js';
import { textOf, type SavedEntry } from '../../../base/extension.js';
import { checkFormat, FORMAT } from '../../../base/format.js';
import { isTombstone, tombstone } from './entries.js';
import { readSnapshot, snapshotLength, writeSnapshot } from './snapshot.js';

/** That of a snapshot, with `TDJ` for `TDC`. */
const MAGIC = Uint8Array.of(0x89, 0x54, 0x44, 0x4a, 0x0d, 0x0a, 0x1a, 0x0a);
const HEAD_BYTES = 8 + 4;
/** Fixed, so that equal entries make files of equal size. */
const MARK_LENGTH = 20;

/** Returns the mark for a new snapshot. */
export function newMark(): SavedEntry {
  const key = Date.now().toString(36) + Math.random().toString(36).slice(2);
  return tombstone([key.padEnd(MARK_LENGTH).slice(0, MARK_LENGTH)]);
}

/** Returns the mark among the entries of a snapshot, if it has one. */
export function markOf([first]: readonly SavedEntry[]): SavedEntry | undefined {
  return first && isTombstone(first) ? first : undefined;
}

/** Returns the bytes of a journal for the snapshot with `mark`, up to its first write. */
export function beginJournal(mark: SavedEntry, record: Uint8Array): Uint8Array {
  const writer = new Writer();
  writer.raw(MAGIC);
  writer.u32(FORMAT);
  writer.raw(writeSnapshot([mark]));
  writer.raw(record);
  return writer.done();
}

/** Throws `ERR_CACHE_FORMAT` if a journal is of a newer version. */
export function checkJournal(journal: Uint8Array): void {
  if (journal.length >= HEAD_BYTES && MAGIC.every((byte, at) => byte === journal[at])) {
    checkFormat(new Reader(journal.subarray(MAGIC.length)).u32());
  }
}

/**
 * Returns the entries of a snapshot after the writes in a journal, and whether the journal may be
 * continued. It may not if it belongs to another snapshot, or if its last record is incomplete.
 * @throws {CacheSerializationError} `ERR_CACHE_SNAPSHOT`: a record before the last is damaged. It
 * may have held removals, so no entry can be trusted.
 */
export function replay(
  entries: SavedEntry[],
  journal: Uint8Array,
): { entries: SavedEntry[]; isIntact: boolean } {
  const mark = markOf(entries)?.path[0];
  const last = new Map<string, SavedEntry>();
  let rest = journal.subarray(HEAD_BYTES);
  let record = mark === undefined ? undefined : readRecord(rest);
  if (record?.[0]?.path[0] !== mark) {
    record = undefined;
  }
  for (; record !== undefined; record = readRecord(rest)) {
    for (const entry of record) {
      const text = textOf(entry.path);
      last.delete(text);
      last.set(text, entry);
    }
    rest = rest.subarray(snapshotLength(rest));
  }
  const kept = entries.filter(({ path }) => !last.has(textOf(path)));
  const isIntact = last.size !== 0 && rest.length === 0;
  return { entries: kept.concat([...last.values()]), isIntact };
}

/** Returns the entries of the record at the start of `bytes`; `undefined` if it is incomplete. */
function readRecord(bytes: Uint8Array): SavedEntry[] | undefined {
  const length = snapshotLength(bytes);
  try {
    return readSnapshot(bytes.subarray(0, length));
  } catch (error) {
    // Nothing is appended after a write that did not end, so bytes after it mean damage. If its
    // head is damaged, a later record that reaches to the end tells of them.
    const isLast = (byte: number, at: number): boolean =>
      at > 0 && byte === MAGIC[0] && at + snapshotLength(bytes.subarray(at)) === bytes.length;
    if (length < bytes.length || bytes.some(isLast)) {
      throw error;
    }
    return undefined;
  }
}
