/** Defines the cases of the `peers` benchmark, and selects the cases and libraries of a run. */
import { short } from '../lib/report.mjs';

const OPERATIONS = ['hit', 'mix', 'set-evict'];
const KINDS = ['int', 'fresh'];
const SKEWS = [0.7, 0.99];

/** The cache sizes and Zipf exponents of a quick, default and full run. */
const GRIDS = {
  quick: { sizes: [1_000, 100_000], skews: [0.99] },
  default: { sizes: [1_000, 10_000, 100_000], skews: [0.99] },
  full: { sizes: [1_000, 10_000, 100_000, 1_000_000], skews: SKEWS },
};

/** The cases with a million entries in a default run. They are slow, so each operation has one. */
const MILLION = [
  { op: 'hit', size: 1_000_000, kind: 'int', skew: 0.99 },
  { op: 'mix', size: 1_000_000, kind: 'fresh', skew: 0.99 },
  { op: 'set-evict', size: 1_000_000, kind: 'fresh' },
];

/** The cases that include all competitors, not only lru-cache. In a full run, every case does. */
const FOR_ALL = {
  quick: ['hit 1k int zipf 0.99', 'mix 1k fresh zipf 0.99', 'mix 100k fresh zipf 0.99'],
  default: [
    'hit 1k int zipf 0.99',
    'mix 1k fresh zipf 0.99',
    'set-evict 1k fresh',
    'hit 100k fresh zipf 0.99',
    'mix 100k fresh zipf 0.99',
    'set-evict 100k fresh',
  ],
};
/** The competitors that are in every case. */
const EVERYWHERE = ['lru-cache', 'lru-cache-no-ttl'];

/** Returns the cases of a run, each with its name, parameters and selected contestants. */
export function syncCells({ extent, policies, against, ms, pattern, ...asked }) {
  const ours = policies.map((policy) => `tidecache:${policy}`);
  const { skews } = GRIDS[extent];
  const sizes = asked.sizes ?? GRIDS[extent].sizes;
  const all = sizes.flatMap((size) => OPERATIONS.flatMap((op) => cellsOf(op, size, skews)));
  if (extent === 'default' && asked.sizes === undefined) all.push(...MILLION);
  return all
    .map((parameters) => {
      const name = nameOf(parameters);
      const isForAll = FOR_ALL[extent]?.includes(name) ?? true;
      const peers = against.filter((who) => isForAll || EVERYWHERE.includes(who));
      return { name, parameters: { ...parameters, ms }, contestants: [...ours, ...peers] };
    })
    .filter(({ name, contestants }) => pattern.test(name) && contestants.length > ours.length);
}

function cellsOf(op, size, skews) {
  // `set-evict` never reads its keys, so it needs no Zipf exponent.
  const drawn = op === 'set-evict' ? [undefined] : skews;
  return KINDS.flatMap((kind) => drawn.map((skew) => ({ op, size, kind, skew })));
}

function nameOf({ op, size, kind, skew }) {
  return `${op} ${short(size)} ${kind}${skew === undefined ? '' : ` zipf ${skew}`}`;
}
