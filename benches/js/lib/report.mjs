/** Formats and prints the tables of results. */
import { compare, geometricMean, median, ROUNDS_MIN, spread } from './statistics.mjs';

/** Prints a table with aligned columns, and returns its headings and rows. */
export function printTable(heads, rows) {
  const widths = heads.map((head, at) =>
    Math.max(...[head, ...rows.map((row) => row[at])].map(({ length }) => length)),
  );
  for (const row of [heads, ...rows]) {
    const cells = row.map((cell, at) =>
      at === 0 ? cell.padEnd(widths[0]) : cell.padStart(widths[at]),
    );
    console.log(cells.join('  '));
  }
  return { heads, rows };
}

/** Returns a number as tables show it: with three significant digits. */
export const figure = (value) => value.toLocaleString('en', { maximumSignificantDigits: 3 });

/** Returns `1k` for 1,000 and `4M` for 4,000,000. */
export function short(size) {
  return size >= 1_000_000 ? `${size / 1_000_000}M` : `${size / 1_000}k`;
}

/** Returns the number that a printed figure begins with. */
export const numberIn = (text) => parseFloat(text.replaceAll(',', ''));

/**
 * Returns the quotient of two numbers as they are printed, so that a reader who divides them gets
 * the same result. Its column heading is `A / B`, where A and B are the headings of their columns.
 */
export function quotient(dividend, divisor) {
  const ratio = numberIn(dividend) / numberIn(divisor);
  return ratio < 0.1 ? ratio.toPrecision(2) : ratio.toFixed(2);
}

/** Returns the median of a contestant's `field` over the rounds of a case, divided by `unit`. */
export const figureOf = (rounds, who, field, unit = 1) =>
  figure(median(rounds.map((round) => round[who][field])) / unit);

/** Returns CSV rows with the median, minimum and maximum of every measured number in each case. */
export function casesOf(cells, results) {
  const rows = cells.flatMap(({ name, contestants }, at) =>
    contestants.flatMap((who) =>
      Object.keys(results[at][0][who]).flatMap((field) => {
        const values = results[at].map((round) => round[who][field]);
        if (!values.every(Number.isFinite)) return [];
        const numbers = [median(values), ...Object.values(spread(values))];
        return [[name, who, field, ...numbers.map((value) => Number(value.toPrecision(4)))]];
      }),
    ),
  );
  return { heads: ['case', 'subject', 'measure', 'median', 'least', 'greatest'], rows };
}

/** Prints a summary line for each comparison that has a total. */
export function printTotals(reports) {
  const rows = reports.filter(({ total }) => total !== undefined).map(totalRow);
  if (rows.length === 0) return;
  console.log(
    '\nall of it: the geometric mean of the ratios, and the range of it over the rounds\n',
  );
  printTable(TOTAL_HEADS, rows);
}

export const TOTAL_HEADS = [
  'ours and peer',
  'mean',
  'rounds',
  'cells',
  '>= 1',
  'above',
  'below',
  'least',
];

/** Returns the columns of one line of {@link printTotals}. */
export function totalRow({ title, total }) {
  const {
    geometricMean: mean,
    ofRounds,
    cells,
    atLeastOne,
    whollyAbove,
    whollyBelow,
    least,
  } = total;
  const counts = [cells, atLeastOne, whollyAbove, whollyBelow].map(String);
  return [
    title,
    mean.toFixed(2),
    interval(ofRounds),
    ...counts,
    `${least.ratio.toFixed(2)} ${least.name}`,
  ];
}

/** Prints the name and the description of a part. */
export function printHead(part, about) {
  console.log(`\n=== ${part} ===\n${about}`);
}

export const nanoseconds = (value) => (value < 100 ? value.toFixed(1) : value.toFixed(0));
const percent = (ratio) => `${(100 * ratio).toFixed(1)}%`;
export const interval = ({ least, greatest }) => `${least.toFixed(2)}-${greatest.toFixed(2)}`;

/**
 * Prints a comparison with a row for each case and a total, and returns both as data. The times of
 * a case are medians over the rounds.
 */
export function printComparison({
  ours,
  peer,
  title,
  about,
  rows,
  isControl = false,
  isBrief = false,
}) {
  const cells = rows.map(({ name, rounds }) => summarise(name, rounds, ours, peer));
  const total = cells[0].cpu === undefined || isControl ? undefined : sum(cells);
  const report = { title, about, ours, peer, cells, total };
  // `printTotals` prints its mean later, together with the others.
  if (isBrief && total !== undefined) return report;
  console.log(`\n${title}\n`);
  const heads = [
    'cell'.padEnd(26),
    'ours ns'.padStart(9),
    'peer ns'.padStart(9),
    'ratio'.padStart(8),
    'least-most'.padStart(13),
    'by wall'.padStart(9),
    'hits'.padStart(9),
  ];
  console.log(heads.join(''));
  for (const cell of cells) console.log(line(cell));
  if (cells[0].cpu === undefined) {
    console.log(`no ratio from fewer than ${ROUNDS_MIN} rounds`);
  }
  if (total !== undefined) printTotal(total);
  return report;
}

function summarise(name, rounds, ours, peer) {
  const of = (who, what) => median(rounds.map((round) => round[who][what]));
  const [oursNs, peerNs] = [ours, peer].map((who) => Number(nanoseconds(of(who, 'cpuNs'))));
  return {
    name,
    oursNs,
    peerNs,
    ratio: peerNs / oursNs,
    oursHitRatio: of(ours, 'hitRatio'),
    peerHitRatio: of(peer, 'hitRatio'),
    cpu: compare(rounds, ours, peer, 'cpuNs'),
    wall: compare(rounds, ours, peer, 'wallNs'),
  };
}

function line({ name, oursNs, peerNs, ratio, oursHitRatio, peerHitRatio, cpu, wall }) {
  const isTie = cpu !== undefined && cpu.least <= 1 && cpu.greatest >= 1;
  const hits = name.startsWith('set') ? '' : hitRatios(oursHitRatio, peerHitRatio);
  return [
    name.padEnd(26),
    nanoseconds(oursNs).padStart(9),
    nanoseconds(peerNs).padStart(9),
    (cpu === undefined ? '-' : `${isTie ? '~' : ''}${ratio.toFixed(2)}`).padStart(8),
    (cpu === undefined ? '' : interval(cpu)).padStart(13),
    (wall === undefined ? '' : wall.median.toFixed(2)).padStart(9),
    hits.padStart(hits.length > 8 ? hits.length + 1 : 9),
  ].join('');
}

/** Returns both hit ratios, or only one if the difference is noise from the time-limited runs. */
function hitRatios(ours, peer) {
  return Math.abs(ours - peer) < 0.005 ? percent(ours) : `${percent(ours)}/${percent(peer)}`;
}

/** Returns the totals of the cases. The spread of the per-round means shows the machine's noise. */
function sum(cells) {
  const medians = cells.map(({ ratio }) => ratio);
  const means = cells[0].cpu.ratios.map((_, round) =>
    geometricMean(cells.map(({ cpu }) => cpu.ratios[round])),
  );
  const least = cells.reduce((a, b) => (b.ratio < a.ratio ? b : a));
  return {
    geometricMean: geometricMean(medians),
    ofRounds: spread(means),
    least: { name: least.name, ratio: least.ratio },
    cells: cells.length,
    atLeastOne: medians.filter((ratio) => ratio >= 1).length,
    whollyAbove: cells.filter(({ cpu }) => cpu.least > 1).length,
    whollyBelow: cells.filter(({ cpu }) => cpu.greatest < 1).length,
  };
}

function printTotal(total) {
  const { geometricMean: mean, ofRounds, least, cells, atLeastOne } = total;
  console.log(
    `\ngeometric mean ${mean.toFixed(2)} (single rounds ${interval(ofRounds)}), ` +
      `least cell ${least.ratio.toFixed(2)} (${least.name})`,
  );
  console.log(
    `${atLeastOne} of ${cells} cells at 1.0 or above; ` +
      `whole interval above 1: ${total.whollyAbove}, below 1: ${total.whollyBelow}`,
  );
}
