/** Generates and reads traces. A trace lists the requested keys in order, as dense integer ids. */

import type { Choice, Chosen } from '../requests/format.mjs';
import type { Operation } from '../requests/operations.mjs';
import { readRequests } from '../requests/read.mjs';
import { seeded, zipf } from '../work/random';

/** A named trace. */
export interface Trace {
  readonly name: string;
  /** The key of each request, numbered in the order of first appearance. */
  readonly ids: Uint32Array<ArrayBuffer>;
  readonly keys: number;
  /** Whether the file was truncated because it had too many requests. */
  readonly isCut: boolean;
}

/** The trace of a file. */
export interface FileTrace extends Trace {
  /** What was read and what was skipped, in sentences. */
  readonly summary: string;
  /** What of it was guessed, in sentences. */
  readonly warnings: readonly string[];
  /** The columns that the user can choose as the key. */
  readonly columns: readonly Choice[];
  /** The operations of its rows, among which the user can choose the reads. */
  readonly operations: readonly Operation[];
}

/** Thrown if the browser refuses to read a picked file, for example because it has changed. */
export class ChangedFile extends Error {}

/** Longer traces are truncated, so that all policies and sizes finish while the visitor waits. */
export const REQUESTS_MAX = 1_000_000;

/** The parameters of a generated trace. */
export interface Workload {
  readonly kind: 'zipf' | 'scan' | 'loop' | 'drift';
  readonly keys: number;
  readonly skew: number;
  readonly requests: number;
}

/** Generates the trace of a workload, using a fixed seed. */
export function generate({ kind, keys, skew, requests }: Workload): Trace {
  const random = seeded(2_026);
  const draw = zipf(keys, skew, random);
  const scanLength = Math.ceil(keys / 2);
  let [scanned, left] = [0, 0];
  const next = (at: number): number => {
    if (kind === 'loop') {
      return at % keys;
    }
    if (kind === 'drift') {
      // Over the whole trace, the popular keys shift by the size of the key range.
      return draw() + Math.floor((at / requests) * keys);
    }
    if (kind === 'scan' && left === 0 && random() < 1 / (4 * scanLength)) {
      left = scanLength;
    }
    if (left > 0) {
      left--;
      return keys + scanned++;
    }
    return draw();
  };
  const drawn = Array.from({ length: requests }, (_, at) => next(at));
  return { name: kind, ...numbered(drawn), isCut: false };
}

/** Reads the trace from a request log in any supported format. */
export async function read(file: File, chosen: Chosen): Promise<FileTrace> {
  const options = { name: file.name, most: REQUESTS_MAX, ...chosen };
  const { names, ...rest } = await readRequests(chunksOf(file.stream()), options);
  return { ...rest, name: file.name, keys: names.length };
}

async function* chunksOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = stream.getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      yield next.value;
    }
  } catch (cause) {
    const message = 'it has changed or moved since you chose it, or is a folder. Choose it again';
    throw new ChangedFile(message, { cause });
  } finally {
    // This rejects after a failed read, and would replace its error.
    await reader.cancel().catch(() => undefined);
  }
}

function numbered(keys: readonly number[]): Pick<Trace, 'ids' | 'keys'> {
  const numbers = new Map<number, number>();
  const ids = Uint32Array.from(keys, (key) => {
    let id = numbers.get(key);
    if (id === undefined) {
      id = numbers.size;
      numbers.set(key, id);
    }
    return id;
  });
  return { ids, keys: numbers.size };
}

/** Returns the cache sizes to test, in roughly geometric steps from 1% to 80% of the keys. */
export function sizesFor(keys: number): number[] {
  const sizes = [0.01, 0.02, 0.04, 0.08, 0.15, 0.3, 0.5, 0.8].map((part) =>
    Math.max(1, Math.round(part * keys)),
  );
  return [...new Set(sizes)];
}
