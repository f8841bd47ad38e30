/**
 * How a hold is stored (docs/internals/stored-formats.md). It takes the place of an entry or a
 * marker, so reads need no further request. It is an envelope with a void token, which a client
 * that knows no holds takes for an invalidated entry, or for a marker that confirms nothing.
 *
 * Its value has a *row* for each client that holds it, with the time that the row had left when the
 * hold was written. The hold expires with its longest row, so the backend's deadline tells how much
 * time has passed, and the clocks of two clients are never compared.
 *
 * A record beside the entry would survive a plain `delete`, but every miss would have to read it.
 */

import type { Encoded } from '../../../base/codec.js';
import { HOLD_MS } from '../../../base/writes.js';
import { ANY_TAG, ENVELOPE } from '../../../wasm/numbers/envelope.js';
import type { FoundEntry } from '../backend.js';
import { wrap } from './envelope.js';

/** An id, and for how many milliseconds its row lasts. */
export type HoldRow = readonly [id: string, ms: number];

/** The id of the row that no client ends. */
export const UNOWNED = '';

/** Returns a hold. Without rows it holds nothing, and is merely an invalidated entry. */
export function encodeHold(rows: readonly HoldRow[]): Encoded {
  const bytes = new TextEncoder().encode(rows.length === 0 ? '' : JSON.stringify(rows));
  const spans = { ttl: 0, whileRevalidate: 0, ifError: 0, tail: 0 };
  return wrap({ bytes, flags: 0 }, spans, new Map([[ANY_TAG, 0n]]));
}

/** The bytes in front of the rows. */
const HOLD_HEAD = /* @__PURE__ */ (() => encodeHold([]).bytes)();

/** Whether a hold stands in place of an entry. */
export function isHold(found: FoundEntry | undefined): boolean {
  return found?.flags === ENVELOPE && hasRows(found);
}

/** The same for a marker, whose hold loses its flags if it is extended, and may be outlived. */
export function isHeldMarker(found: FoundEntry | undefined): boolean {
  return found !== undefined && hasRows(found) && !isOutlived(found);
}

/**
 * Whether it is a hold whose rows have ended, but which a client of 0.13.0 has extended like a
 * marker. Only its version tells when that happened. A brief read has no deadline, so it goes by
 * the clocks alone, and a full read has to confirm it.
 */
export function isOutlived(found: FoundEntry): boolean {
  if (!hasRows(found)) {
    return false;
  }
  const ms = longestMs(storedRows(found));
  const now = Date.now();
  return found.expiresAtMs > now + ms + HOLD_MS && found.createdAtMs + ms < now;
}

/** Returns the rows of a hold with the time that each has left at `now`. An entry has none. */
export function rowsOf(found: FoundEntry | undefined, now: number): Map<string, number> {
  const rows = isHeldMarker(found) ? storedRows(found!) : [];
  const passedMs = Math.max(0, longestMs(rows) - ((found?.expiresAtMs ?? now) - now));
  return new Map(rows.map(([id, ms]) => [id, Math.ceil(ms - passedMs)]));
}

/** Returns the time of the longest row. */
export function longestMs(rows: readonly HoldRow[]): number {
  return rows.reduce((longest, [, ms]) => Math.max(longest, ms), 0);
}

function hasRows({ value }: FoundEntry): boolean {
  return value.length > HOLD_HEAD.length && HOLD_HEAD.every((byte, at) => value[at] === byte);
}

/** A damaged hold has no rows, so the next write replaces it. */
function storedRows({ value }: FoundEntry): HoldRow[] {
  try {
    const rows = JSON.parse(
      new TextDecoder().decode(value.subarray(HOLD_HEAD.length)),
    ) as HoldRow[];
    return rows.filter(([id, ms]) => typeof id === 'string' && Number.isFinite(ms));
  } catch {
    return [];
  }
}
