/** Remembers the results of a function for short texts that each request repeats. */

type Result = string | boolean | object;

/** The results for recent texts. It is emptied when it is full. */
export class Memo<T extends Result> {
  readonly #results = new Map<string, T>();
  readonly #textsMax: number;
  readonly #lengthMax: number;

  /** Remembers at most `textsMax` texts, each of at most `lengthMax` characters. */
  constructor(textsMax: number, lengthMax: number) {
    this.#textsMax = textsMax;
    this.#lengthMax = lengthMax;
  }

  /** Returns the remembered result for `text`, or else `compute(text)`. */
  get(text: string, compute: (text: string) => T): T {
    let result = this.#results.get(text);
    if (result === undefined) {
      result = compute(text);
      if (this.#results.size === this.#textsMax) {
        this.#results.clear();
      }
      if (text.length <= this.#lengthMax) {
        this.#results.set(text, result);
      }
    }
    return result;
  }
}

/** The limits of {@link memoized}, which suit the names of headers. */
const TEXTS_MAX = 256;
const LENGTH_MAX = 64;

/**
 * Returns `compute` with a memory. Its texts stay in memory, so pass neither a secret nor a slice
 * of a text that has one.
 */
export function memoized<T extends Result>(compute: (text: string) => T): (text: string) => T {
  const memo = new Memo<T>(TEXTS_MAX, LENGTH_MAX);
  return (text) => memo.get(text, compute);
}
