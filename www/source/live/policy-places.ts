/**
 * Describes where an eviction policy keeps an entry. Extensions can read an entry's mark, the
 * integer that the policy stores for it. Its bits are documented in `src/ts/base/extension.ts` and
 * tested in `tests/js/local/slots/policy-marks.test.mjs`.
 */

import type { EvictionPolicy, TTLCache } from 'tidecache';

/** The part of the cache's extension interface that is used here. */
export interface PolicyHost {
  /** Returns the policy's mark for a key's entry, or `undefined` if the key is not cached. */
  mark(path: readonly [string]): number | undefined;
}

/** The three places that a policy's entries are grouped into. Entries in the last stay longest. */
export interface Places {
  readonly names: readonly [string, string, string];
  /** An explanation of the places, shown above the map. */
  readonly note: string;
  /** Returns an entry's place. `order` has the two bounds that split all marks into thirds. */
  placeOf(mark: number, order: readonly [number, number]): number;
  /** Describes an entry's place, with more detail if its mark has any. */
  describe(mark: number, place: number): string;
}

const HOST = Symbol.for('tidecache.host');
const CREDIT = 3;
const MAIN = 4;
const REGION = 3;
const NEW = 64;

/** Resolves with the extension interface of a cache. */
export async function hostOf(cache: TTLCache): Promise<PolicyHost> {
  const open = (cache as unknown as Record<symbol, () => Promise<PolicyHost>>)[HOST]!;
  return open.call(cache);
}

const thirds: Places['placeOf'] = (mark, [second, third]) =>
  mark < second ? 0 : mark < third ? 1 : 2;

/** Returns how many reuses of a key `adaptive` has counted, up to 7. */
const reusesOf = (mark: number): number => (mark >> 2) & 7;

const REGIONS: Places = {
  names: ['window', 'probation', 'protected'],
  note: `New entries begin in the window. From there an entry moves to probation if it is used more
    often than the one it would replace, and at its next use to the protected region. The end of
    probation is evicted first.`,
  placeOf: (mark) => mark & REGION,
  describe: (_, place) => REGIONS.names[place]!,
};

/** The places of each policy. */
export const PLACES: Readonly<Record<EvictionPolicy, Places>> = {
  lru: {
    names: ['used longest ago', 'in between', 'used last'],
    note: 'The least recently used entry is evicted first. Each colour is a third of that order.',
    placeOf: thirds,
    describe: (_, place) => ['evicted early', 'in between', 'evicted late'][place]!,
  },
  fifo: {
    names: ['came first', 'in between', 'came last'],
    note: 'Entries are evicted in the order they were added. Each colour is a third of that order.',
    placeOf: thirds,
    describe: (_, place) => ['evicted early', 'in between', 'evicted late'][place]!,
  },
  lfu: {
    names: ['used once', 'up to 7 times', '8 times and more'],
    note: 'The least frequently used entry is evicted first.',
    placeOf: (mark) => (mark <= 1 ? 0 : mark < 8 ? 1 : 2),
    describe: (mark) => (mark <= 1 ? 'used once' : `used ${mark} times`),
  },
  sieve: {
    names: ['not used since', '', 'used since the hand passed'],
    note: `A hand moves over the entries. It keeps those that were used since it last passed, and
      evicts the first that was not.`,
    placeOf: (mark) => (mark === 0 ? 0 : 2),
    describe: (mark) => (mark === 0 ? 'no credit' : 'credit'),
  },
  's3-fifo': {
    names: ['small queue', 'main queue, no credit', 'main queue, credit'],
    note: `New entries begin in the small queue and are evicted at its end, unless they were used
      twice: then they move to the main queue, where each use is a credit for one more round.`,
    placeOf: (mark) => ((mark & MAIN) === 0 ? 0 : (mark & CREDIT) === 0 ? 1 : 2),
    describe: (mark) => `${(mark & MAIN) === 0 ? 'small' : 'main'}, credit ${mark & CREDIT}`,
  },
  'w-tinylfu': REGIONS,
  adaptive: {
    names: ['not used again', 'used again up to 3 times', '4 times and more'],
    note: `It measures how many hits entries bring, by how often and how long ago they were used,
      and evicts what brings the fewest. A new entry stays only if it is worth clearly more than
      the one it would replace.`,
    placeOf: (mark) => (reusesOf(mark) === 0 ? 0 : reusesOf(mark) < 4 ? 1 : 2),
    describe: (mark) => `${(mark & NEW) === 0 ? 'resident' : 'new'}, reuses ${reusesOf(mark)}`,
  },
};
