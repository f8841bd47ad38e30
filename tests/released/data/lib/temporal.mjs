/** A snapshot with Temporal values, also as the arguments of a cached function. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';

import { loadToday } from '../../../lib/releases/releases.mjs';

const { Duration, Instant, PlainDate, ZonedDateTime } = globalThis.Temporal;

/** The first two have the same text, but not the same units. */
const VALUES = [
  Duration.from({ milliseconds: 1500 }),
  Duration.from({ seconds: 1, milliseconds: 500 }),
  Instant.from('2027-01-09T12:00:00.000000001Z'),
  PlainDate.from('2027-01-09[u-ca=hebrew]'),
  ZonedDateTime.from('2027-01-09T12:00[Europe/Berlin]'),
];

const describe = (value) => `${value[Symbol.toStringTag]} ${value} ${value.milliseconds}`;

async function open(compute) {
  const { TTLCache, withCache } = await loadToday('index');
  const cache = new TTLCache({ defaultTtl: Infinity });
  return { cache, cached: withCache(cache, compute, { keyPrefix: 'echo:' }) };
}

/** Writes the snapshot to a file. */
export async function fillTemporal(file) {
  const { cache, cached } = await open(async (value) => value);
  for (const value of VALUES) await cached(value);
  const { dump } = await loadToday('persist');
  writeFileSync(file, await dump(cache));
}

/** Verifies a file that {@link fillTemporal} has written. */
export async function compareTemporal(file) {
  const { cache, cached } = await open(async () => 'computed again');
  const { load } = await loadToday('persist');
  await load(cache, readFileSync(file));
  for (const value of VALUES) assert.equal(describe(await cached(value)), describe(value));
}
