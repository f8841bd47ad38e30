/** Traces: which key was asked for, one request after the other, as dense numbers. */

import type { Choice } from '../requests/formats.mjs';
import { readRequests } from '../requests/read.mjs';
import { seeded, zipf } from '../work/random';

/** A trace and what it is called. */
export interface Trace {
  readonly name: string;
  /** The key of each request, numbered in the order of first appearance. */
  readonly ids: Uint32Array<ArrayBuffer>;
  readonly keys: number;
  /** Whether the file held more than was read. */
  readonly isCut: boolean;
}

/** The trace of a file. */
export interface FileTrace extends Trace {
  /** What was read and what was skipped, in sentences. */
  readonly summary: string;
  /** The columns that may be taken for the key. */
  readonly columns: readonly Choice[];
}

/** Longer traces are cut here: all policies at all sizes have to end while somebody waits. */
export const REQUESTS_MAX = 1_000_000;

/** What a generator is told. */
export interface Workload {
  readonly kind: 'zipf' | 'scan' | 'loop' | 'drift';
  readonly keys: number;
  readonly skew: number;
  readonly requests: number;
}

/** Returns the trace of a workload, the same each time. */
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
      // What is popular moves by the whole range over the trace.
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

/**
 * Returns the trace in a file, a request log in any of the forms that people have; `key` is a
 * column or its name, empty for the likely one.
 */
export async function read(file: File, key = ''): Promise<FileTrace> {
  const options = { name: file.name, key: key || undefined, most: REQUESTS_MAX };
  const { names, ...rest } = await readRequests(chunksOf(file.stream()), options);
  return { ...rest, name: file.name, keys: names.length };
}

async function* chunksOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = stream.getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      yield next.value;
    }
  } finally {
    await reader.cancel();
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

/** Returns sizes to try: equal ratios from a hundredth of the keys to all but a fifth of them. */
export function sizesFor(keys: number): number[] {
  const sizes = [0.01, 0.02, 0.04, 0.08, 0.15, 0.3, 0.5, 0.8].map((part) =>
    Math.max(1, Math.round(part * keys)),
  );
  return [...new Set(sizes)];
}
