/** Compares the caches of the Rust crate with other crates. */
import { buildNative, buildProgram, crateVersions } from '../lib/native-program.mjs';
import {
  figure,
  printComparison,
  printHead,
  printTable,
  printTotals,
  quotient,
  short,
} from '../lib/report.mjs';
import { runRounds } from '../lib/rounds.mjs';
import { geometricMean, median } from '../lib/statistics.mjs';

const SHARED = `sync::Cache and future::Cache, 100,000 entries, calls a second by the wall clock. A figure is the
median of the rounds; above 1 tidecache is faster. quick_cache has no TTL, also where the others have one.`;
const CALLS = `The hits and the misses of each call apart, with keys and values of 8 bytes and no TTL. Nanoseconds that a
thread takes for a call, by the wall clock. A figure is the median of the rounds.`;
const WEIGHER = `sync::Cache with a weigher and room for 100,000 entries of the mean weight: get, and insert after a
miss, by Zipf's law. Million calls a second; in brackets the requests that hit, counted on one thread.`;
const WEIGHTS = `Hit ratios of sync::Cache with a weigher, on generated requests; in brackets the part of the
requested weight that hit. The room is a part of the weight of all keys.`;
const ONE_THREAD = `tidecache::Cache, keys and values of 8 bytes, CPU time of the thread. hit and mix: by Zipf's law,
exponent 0.99; mix: get, and insert after a miss, over four times as many keys as fit. evict: insert
of new keys into a full cache. Every crate with its own hasher, as its documentation makes it. Ours
has a TTL unless its name says otherwise, and so have mini-moka and moka.
'ticking': ours with TickingClock, which is
a millisecond late, or as its thread is; without that word ours asks the system for each operation.`;

/** The caches, in the order in which benches/native prints their results. */
const CACHES = ['tidecache', 'quick_cache', 'moka'];
const WITH_TTL = ['mini-moka', 'moka'];
/** The row labels in the documentation, for the first two policies of both lists below. */
const SHOWN = ['`tidecache::Cache`', '`tidecache::Cache` without a TTL'];
/** The comparisons of the single-threaded cache: `FEW` by default, and `ALL` with `--full`. */
const FEW = { policies: ['lru', 'lru without TTL'], peers: ['lru', 'mini-moka'], sizes: [100_000] };
const ALL = {
  policies: [
    'lru',
    'lru without TTL',
    'lru ticking',
    'sieve ticking',
    'w-tinylfu ticking',
    'adaptive',
    'adaptive ticking',
  ],
  peers: ['lru', 'hashlink', 'schnellru', 'quick_cache', 'mini-moka', 'moka'],
  sizes: [1_000, 100_000, 1_000_000],
};

/** Runs the native benchmarks and returns their tables. */
export async function runNative(options) {
  const { rounds, extent, pattern, onProgress } = options;
  const program = await buildProgram(onProgress);
  const parts = [];
  if (pattern.test('shared')) parts.push(speeds(await program('shared', rounds)));
  if (pattern.test('calls')) printCalls(await program('calls', rounds));
  if (pattern.test('weigher')) parts.push(weigherSpeeds(await program('weigher', rounds)));
  if (pattern.test('weights')) parts.push(hitRatios(await program('weights')));
  const compared = extent === 'full' ? ALL : FEW;
  const measure = await buildNative(onProgress);
  parts.push(...(await runOneThread(options, compared, measure)));
  if (extent === 'full') await runSweep(options, measure);
  return {
    tables: parts.flatMap(({ table }) => table ?? []),
    details: parts.flatMap(({ detail }) => detail ?? []),
    cases: { heads: ['case', 'unit', ...CACHES], rows: parts.flatMap(({ cases }) => cases) },
    versions: await crateVersions([...new Set([...CACHES.slice(1), ...compared.peers])]),
  };
}

const millions = ({ rounds }) =>
  CACHES.map((_, who) => figure(median(rounds.map((round) => round[who])) / 1e6));
const ratio = (one, peer) => Number(quotient(millions(one)[0], millions(one)[peer]));
const percent = (share) => (100 * share).toFixed(1);

function speeds(measured) {
  const nameOf = ({ call, requests, key, threads, hasTtl }) =>
    `${call}, ${requests}, ${key}, threads ${threads}${hasTtl ? ', TTL' : ''}`;
  printHead('native: shared', SHARED);
  printTable(
    ['million calls a second', ...CACHES, 'to quick_cache', 'to moka'],
    measured.map((one) => [
      nameOf(one),
      ...millions(one),
      ...[1, 2].map((peer) => ratio(one, peer).toFixed(2)),
    ]),
  );
  const row = (name, some, sum) => {
    const of = (peer, hasTtl) =>
      sum(some.filter((one) => one.hasTtl === hasTtl).map((one) => ratio(one, peer)));
    return [name, of(1, false).toFixed(2), of(1, true).toFixed(2), of(2, true).toFixed(1)];
  };
  const rows = [...groups(measured, 'call')].map(([call, some]) => row(call, some, geometricMean));
  rows.push(row('all', measured, geometricMean));
  rows.push(row('slowest case', measured, (ratios) => Math.min(...ratios)));
  console.log();
  const heads = ['times as fast as', 'quick_cache', 'quick_cache, despite a TTL', 'moka, with TTL'];
  const cases = measured.map((one) => [nameOf(one), 'million calls a second', ...millions(one)]);
  return { table: printTable(heads, rows), cases };
}

function printCalls(measured) {
  printHead('native: calls', CALLS);
  const rows = measured.map(({ call, kind, entries, threads, rounds }) => [
    `${call}, ${kind}, ${short(entries)}, threads ${threads}`,
    ...CACHES.map((_, who) => figure((threads * 1e9) / median(rounds.map((round) => round[who])))),
  ]);
  printTable(['nanoseconds', ...CACHES], rows);
}

function weigherSpeeds(measured) {
  const nameOf = ({ weights, threads }) => `${weights}, threads ${threads}`;
  printHead('native: weigher', WEIGHER);
  const heads = [
    'with a weigher: million calls a second (hits)',
    ...CACHES,
    'times as fast as quick_cache',
  ];
  const rows = measured.map((one) => [
    nameOf(one),
    ...millions(one).map((speed, who) => `${speed} (${percent(one.hitRatios[who])} %)`),
    ratio(one, 1).toFixed(2),
  ]);
  return { table: printTable(heads, rows), cases: [] };
}

function hitRatios(measured) {
  const nameOf = ({ requests, weights, percent }) => `${requests}, ${weights}, room ${percent} %`;
  const means = (some) =>
    CACHES.map((_, who) => {
      const mean = (at) => some.reduce((sum, { ratios }) => sum + ratios[who][at], 0) / some.length;
      return `${percent(mean(0))} (${percent(mean(1))})`;
    });
  printHead('native: weights', WEIGHTS);
  const heads = ['hits in % (by weight)', ...CACHES];
  printTable(
    heads,
    measured.map((one) => [nameOf(one), ...means([one])]),
  );
  console.log();
  const rows = [...groups(measured, 'weights')].map(([name, some]) => [name, ...means(some)]);
  const cases = measured.flatMap((one) =>
    ['hits in %', 'weight that hit in %'].map((unit, at) => [
      nameOf(one),
      unit,
      ...one.ratios.map((ratios) => percent(ratios[at])),
    ]),
  );
  return { detail: printTable(heads, rows), cases };
}

function groups(all, field) {
  const names = all.map((one) => one[field]);
  return new Map(names.map((name) => [name, all.filter((one) => one[field] === name)]));
}

/** Returns one result in an array, or none if there are no cases or too few rounds for a ratio. */
async function runOneThread(options, { policies, peers, sizes }, measure) {
  const ours = policies.map((name) => `tidecache:${name}`);
  const cells = sizes
    .flatMap((size) => ['hit', 'mix', 'evict'].map((op) => ({ op, size, ms: 150 })))
    .map((parameters) => {
      const name = `${parameters.op} ${short(parameters.size)}`;
      return { name, parameters, contestants: [...ours, ...peers] };
    })
    .filter(({ name }) => options.pattern.test(name));
  if (cells.length === 0) return [];
  const count = options.rounds;
  const results = await runRounds({ ...options, part: 'native', measure, cells, count });
  printHead('native: one thread', ONE_THREAD);
  const rows = cells.map(({ name }, at) => ({ name, rounds: results[at] }));
  const reports = ours.flatMap((own) =>
    peers.map((peer) => {
      const about = `${WITH_TTL.includes(peer) ? 'with' : 'without'} a TTL`;
      const title = `${own} and ${peer} ${about}`;
      return printComparison({ ours: own, peer, title, about, rows, isBrief: true });
    }),
  );
  printTotals(reports);
  if (reports.some(({ total }) => total === undefined)) return [];
  const means = reports.map(({ total }) => total.geometricMean.toFixed(2));
  const shown = SHOWN.map((name, at) => [
    name,
    ...means.slice(at * peers.length, (at + 1) * peers.length),
  ]);
  return [{ detail: { heads: ['times as fast as', ...peers], rows: shown }, cases: [] }];
}

/** Measures consecutive `advance` calls while a million entries expire. */
async function runSweep(options, measure) {
  const cell = { op: 'sweep', size: 1_000_000, ms: 1 };
  const cells = [{ name: 'sweep 1M', parameters: cell, contestants: ['tidecache:lru'] }];
  const run = { ...options, part: 'native', measure, cells, count: options.rounds };
  const [rounds] = await runRounds(run);
  console.log(
    '\nmicroseconds of CPU time of one `advance` at 1M entries that live from 1 s to 30 days\n',
  );
  const rows = rounds.map((round, at) => {
    const { p50, p99, p999, longest, left } = round['tidecache:lru'];
    return [`round ${at + 1}`, ...[p50, p99, p999, longest].map((us) => us.toFixed(1)), `${left}`];
  });
  return printTable(['sweep 1M', 'p50', 'p99', 'p99.9', 'longest', 'left'], rows);
}
