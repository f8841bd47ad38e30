/**
 * Random programs of loading calls, with every kind of loader and result that
 * docs/caching/loading.md has.
 *
 * Calls begin at multiples of 100 ms, and each kind of duration has its own last two digits. So
 * events of different kinds never coincide, and no result depends on the order of microtasks.
 */
import { someOf } from './compare.mjs';

const KEYS = ['a', 'b', 'c', 'd'];
const TAGS = [['x'], ['y'], ['x', 'y']];

/**
 * The values to draw for each call option. A cluster of 0.2.0 supports only these `COMMON` ones.
 */
const COMMON = {
  ttl: [205, '605ms'],
  timeout: [170, 370],
  shouldCache: ['never', 'if truthy'],
  signal: [0, 90, 290],
};
const LATER = {
  ttl: [205, '605ms', 'of the value', 'date'],
  staleWhileRevalidate: [300, 2_000],
  staleIfError: [300, 2_000],
  softTimeout: [10, 110],
  refreshAhead: [0, 0.5],
  tags: TAGS,
};
const LOCAL = { cacheErrors: [215, 'of the error'], fresh: [true] };

const VALUES = ['text', 'text', 'text', 'object', 'object', 'undefined', 'null', 'zero'];
const DELIVERIES = ['plain', 'promise', 'promise', 'promise', 'thenable'];
const SHAPES = ['map', 'map', 'object', 'bare object', 'pairs', 'generator'];

/**
 * Returns a program for a `subject` of `loading-runs.mjs`. With `hasPromises`, values of batches may
 * be Promises and thenables. With `isPlain`, nothing needs stale windows, tags or events.
 */
export function loadingProgram(random, subject, { hasPromises, isPlain }) {
  const isLocal = !subject.startsWith('cluster');
  const choices = { ...COMMON, ...(!isPlain && LATER), ...(isLocal && LOCAL) };
  const windows = { staleWhileRevalidate: [400], staleIfError: [1_500] };
  const options = { defaultTtl: 405, ...(!isPlain && someOf(random, 0.5, windows)) };
  const loading = ['getOrSet', 'getOrSetMany', 'getOrSetMany'];
  const calls = [...loading, ...(isPlain ? [] : ['getOrSetEntry', 'withCache'])];
  const changes = ['set', 'delete', 'get', ...(isPlain ? [] : ['expire', 'invalidateTags'])];
  let at = 0;
  const steps = Array.from({ length: 14 }, (_, id) => {
    at += random.pick([100, 100, 100, 200, 500]);
    const key = random.pick(KEYS);
    if (random.happens(0.2)) return { id, at, call: random.pick(changes), key };
    const call = random.pick(calls);
    const step = { id, at, call, options: someOf(random, 0.15, choices) };
    const loader = outcome(random, 30);
    if (call !== 'getOrSetMany') {
      return { ...step, key, loader: { ...loader, ...use(random, isPlain) } };
    }
    const keys = Array.from({ length: random.below(5) }, () => random.pick(KEYS));
    return { ...step, keys, loader: { ...loader, ...batch(random, hasPromises, isPlain) } };
  });
  return { subject, isPlain, options, steps };
}

/** How and when a loader, or a Promise among its values, ends. */
function outcome(random, offsetMs) {
  const by = random.pick(DELIVERIES);
  const ms = by === 'plain' ? 0 : random.pick([0, offsetMs, 100 + offsetMs, 400 + offsetMs]);
  const end = random.happens(0.8) ? 'value' : random.pick(['error', 'error', 'never']);
  return { by, ms, end: by === 'plain' && end === 'never' ? 'error' : end };
}

/** Draws a loader's value for one key, and whether it calls `setOptions` or `skip` for it. */
function use(random, isPlain) {
  const storing = [{ ttl: 305 }, ...(isPlain ? [] : [{ tags: ['x'] }, { staleIfError: 900 }])];
  const uses = someOf(random, 0.1, { setOptions: storing, isSkipped: [true] });
  return { value: random.pick(VALUES), ...uses };
}

/** The result of a batch's loader. It may leave keys out, add others, and have a wrong form. */
function batch(random, hasPromises, isPlain) {
  const values = [...KEYS, 'extra']
    .filter(() => random.happens(0.85))
    .map((key) => {
      const later = hasPromises && random.happens(0.6) && outcome(random, 20);
      return { key, ...use(random, isPlain), ...(later.by !== 'plain' && later) };
    });
  const shape = random.pick(random.happens(0.93) ? SHAPES : ['no keys', 'numbers as keys']);
  return { shape, values: random.happens(0.5) ? values : values.reverse() };
}
