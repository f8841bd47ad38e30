/** Seeded random numbers, and the environment variables that select seeds and search lengths. */

const platformRandom = Math.random;

/** Returns `all` with `ALL_SEEDS=1`, and otherwise `few`. */
export function amount(few, all) {
  return process.env.ALL_SEEDS === '1' ? all : few;
}

/** Wraps `test` for a large case, which `cargo xtask test --all` runs and `npm test` does not. */
export function atScale(test) {
  return amount(() => undefined, test);
}

/** Returns `long` with `LONG_SEARCHES=1`, which `cargo xtask soak seeds` sets, else `usual`. */
export function longer(usual, long) {
  return process.env.LONG_SEARCHES === '1' ? long : usual;
}

/** Returns the seeds to run: 1 to `count`, only `SEED`, or `SEEDS` seeds that start at `SEED`. */
export function seeds(count) {
  const { SEED, SEEDS = SEED === undefined ? count : 1 } = process.env;
  return Array.from({ length: Number(SEEDS) }, (_, at) => at + Number(SEED ?? 1));
}

/**
 * Runs `body` for each seed, and adds the failing seed to an error. The seed also decides
 * `Math.random`, from which the package takes its pauses and jitter, unless another search runs at
 * the same time.
 */
export async function forSeeds(count, body) {
  for (const seed of seeds(count)) {
    const jitter = new Random(-seed);
    Math.random = () => jitter.next();
    try {
      await body(new Random(seed), seed);
    } catch (error) {
      throw told(error, `SEED=${seed}`);
    } finally {
      Math.random = platformRandom;
    }
  }
}

/** Prefixes an error's message with `where`, and its stack too, since the runner prints that. */
export function told(error, where) {
  error.message = `${where}: ${error.message}`;
  error.stack = `${where}: ${error.stack}`;
  return error;
}

/** The Mulberry32 generator: small, fast, and good enough to pick random operations. */
export class Random {
  #state;

  constructor(seed) {
    this.#state = Math.imul(seed, 0x9e3779b1) >>> 0;
  }

  /** Returns a number, at least 0 and less than 1. */
  next() {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = this.#state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  /** Returns a whole number below `limit`. */
  below(limit) {
    return Math.floor(this.next() * limit);
  }

  /** Returns true with the probability `share`. */
  happens(share) {
    return this.next() < share;
  }

  /** Returns one of `choices`. */
  pick(choices) {
    return choices[this.below(choices.length)];
  }
}
