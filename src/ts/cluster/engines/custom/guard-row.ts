/**
 * The row of a key that is being loaded. It is a stored format (docs/internals/stored-formats.md).
 *
 * It takes the place of the missing entry, so every write or removal of the key ends it. It is both
 * the guard, which allows the loaded value to be stored, and the lease, which keeps other clients
 * from loading. The lease is the first part of the row's life, so only the storage's clock counts.
 *
 * | Bytes | Content |
 * |---|---|
 * | 0–3 | 0xFF, the format, 0, 1; an entry has 0 in byte 3 |
 * | 4–19 | the id of the guard |
 * | 20–35 | the id of the lease's holder |
 * | 36–39 | the remaining TTL at which the lease ends, in milliseconds, big-endian |
 */

import { FORMAT } from '../../../base/format.js';
import { MARK } from '../../../wasm/numbers/engines.js';
import { toHex } from '../../links/wire.js';
import type { DriverRow } from './driver.js';
import type { Draft, Row } from './rows.js';

const HEAD = [MARK, FORMAT, 0, 1];
const GUARD_AT = 4;
const HOLDER_AT = 20;
const LEASE_END_AT = 36;
const ROW_BYTES = 40;

/** What tells a guard from an entry, for statements: its length, and its first four bytes. */
export const GUARD_SHAPE = {
  bytes: ROW_BYTES,
  headHex: /* @__PURE__ */ toHex(Uint8Array.from(HEAD)),
};

/**
 * Returns the row that ends a guard: it has a new id and no lease, and expires immediately. Writing
 * it removes the guard, so drivers need no conditional delete.
 */
export function endedGuard(newId: Uint8Array): Draft {
  return guardRow(newId, newId, 1, 0);
}

/** Returns a row that lives `ttl` milliseconds, and is leased for the first `leaseMs`. */
export function guardRow(id: Uint8Array, holder: Uint8Array, ttl: number, leaseMs: number): Draft {
  const value = new Uint8Array(ROW_BYTES);
  value.set(HEAD);
  value.set(id, GUARD_AT);
  value.set(holder, HOLDER_AT);
  new DataView(value.buffer).setUint32(LEASE_END_AT, ttl - leaseMs);
  return { value, ttl, isGuard: true };
}

/** Whether a row is a guard. */
export function isGuard(row: Row): boolean {
  return row?.value.length === ROW_BYTES && HEAD.every((byte, at) => row.value[at] === byte);
}

/** Whether there is a row, and it is not a guard. */
export function isEntry(row: Row): row is DriverRow {
  return row !== undefined && !isGuard(row);
}

/** Whether a row is a guard whose lease has not ended. */
export function isLeased(row: Row): boolean {
  if (row === undefined || !isGuard(row)) {
    return false;
  }
  const { buffer, byteOffset } = row.value;
  return row.ttl > new DataView(buffer, byteOffset).getUint32(LEASE_END_AT);
}

/** Returns the id of a guard; `undefined` for any other row. */
export function guardIdOf(row: Row): Uint8Array | undefined {
  return isGuard(row) ? row!.value.subarray(GUARD_AT, HOLDER_AT) : undefined;
}

/** Whether a row is the same guard as `first`, even if its lease has changed hands. */
export function isSameGuard(row: Row, first: DriverRow): boolean {
  return hasSameBytes(row, first, HOLDER_AT);
}

/** Whether a row is the same guard as `first`, and its lease has the same holder. */
export function isSameLease(row: Row, first: DriverRow): boolean {
  return hasSameBytes(row, first, LEASE_END_AT);
}

/** Whether a row is a guard that begins with the same `length` bytes as another. */
function hasSameBytes(row: Row, { value }: DriverRow, length: number): boolean {
  return isGuard(row) && row!.value.every((byte, at) => at >= length || byte === value[at]);
}

/** Returns the name of the client that last took the lease; `undefined` unless it is a guard. */
export function holderOf(row: Row): string | undefined {
  return isGuard(row) ? toHex(row!.value.subarray(HOLDER_AT, LEASE_END_AT)) : undefined;
}
