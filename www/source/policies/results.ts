/** The results of the policy comparison, and the recommendation based on them. */

/** The names and colours of the lines, in the order of the table. */
export const LINES = [
  { policy: 'opt', label: 'Belady', color: 'ink', dash: '2 4' },
  { policy: 'adaptive', label: 'Adaptive', color: 'sea', dash: '' },
  { policy: 'w-tinylfu', label: 'W-TinyLFU', color: 'violet', dash: '' },
  { policy: 's3-fifo', label: 'S3-FIFO', color: 'sky', dash: '' },
  { policy: 'sieve', label: 'SIEVE', color: 'lime', dash: '' },
  { policy: 'lru', label: 'LRU', color: 'coral', dash: '' },
  { policy: 'lfu', label: 'LFU', color: 'sand', dash: '6 3' },
  { policy: 'fifo', label: 'FIFO', color: 'rose', dash: '6 3' },
] as const;

/** The miss ratio of each policy at each size, from 0 to 1. */
export class Results {
  readonly requests: number;
  readonly sizes: readonly number[];
  readonly #ratios = new Map<string, number>();

  constructor(requests: number, sizes: readonly number[]) {
    this.requests = requests;
    this.sizes = sizes;
  }

  /** Records the misses of one run. */
  add(policy: string, size: number, misses: number): void {
    this.#ratios.set(`${policy} ${size}`, misses / this.requests);
  }

  /** Returns the miss ratio, or `undefined` if that run has not finished. */
  at(policy: string, size: number): number | undefined {
    return this.#ratios.get(`${policy} ${size}`);
  }

  /** The number of finished runs. */
  get done(): number {
    return this.#ratios.size;
  }

  /** The total number of runs. */
  get total(): number {
    return LINES.length * this.sizes.length;
  }

  /** Returns a policy's mean miss ratio over all sizes. */
  mean(policy: string): number {
    const ratios = this.sizes.map((size) => this.at(policy, size) ?? 1);
    return ratios.reduce((sum, ratio) => sum + ratio, 0) / ratios.length;
  }

  /** Returns the results as CSV. */
  toCsv(): string {
    const rows = this.sizes.map((size) =>
      [size, ...LINES.map(({ policy }) => this.at(policy, size) ?? '')].join(','),
    );
    return [`size,${LINES.map(({ policy }) => policy).join(',')}`, ...rows, ''].join('\n');
  }
}

const CLOSE = 0.005;

/** Returns the recommended policy for this trace, and an explanation. */
export function verdict(results: Results): { policy: string; words: string } {
  const online = LINES.filter(({ policy }) => policy !== 'opt')
    .map((line) => ({ ...line, mean: results.mean(line.policy) }))
    .sort((left, right) => left.mean - right.mean);
  const best = online[0]!;
  const lru = results.mean('lru');
  const adaptive = results.mean('adaptive');
  const limit = `The theoretical minimum (Belady) is ${percent(results.mean('opt'))}.`;
  if (lru - best.mean <= CLOSE) {
    const words = `Stay with LRU. It misses ${percent(lru)} over these capacities, within half a
      point of the best of the others, and costs least. ${limit}`;
    return { policy: 'lru', words };
  }
  const share = ((100 * (lru - best.mean)) / lru).toFixed(0);
  const gain = `It misses ${percent(best.mean)} over these capacities where LRU misses
    ${percent(lru)}: ${share} % fewer misses.`;
  const other =
    best.policy !== 'adaptive' && adaptive - best.mean <= CLOSE
      ? ' Adaptive is within half a point of it, and follows when the load changes.'
      : '';
  return { policy: best.policy, words: `Take ${best.label}. ${gain}${other} ${limit}` };
}

/** Formats a fraction as a percentage. */
export function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
