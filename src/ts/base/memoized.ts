/** Remembers the results of a function for short texts that each request repeats. */

/** How many texts are remembered, and of how many characters each at most. */
const TEXTS_MAX = 256;
const LENGTH_MAX = 64;

/**
 * Returns `compute` with a memory. Its texts stay in memory, so pass neither a secret nor a slice
 * of a text that has one.
 */
export function memoized<T extends string | boolean | object>(
  compute: (text: string) => T,
): (text: string) => T {
  const results = new Map<string, T>();
  return (text) => {
    let result = results.get(text);
    if (result === undefined) {
      result = compute(text);
      if (results.size === TEXTS_MAX) {
        results.clear();
      }
      if (text.length <= LENGTH_MAX) {
        results.set(text, result);
      }
    }
    return result;
  };
}
