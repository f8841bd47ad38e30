/** Damages valid input at random, for the tests of parsers. */
import { amount, forSeeds, longer, told } from './random.mjs';

/** Byte sequences that parsers treat specially: extreme lengths, delimiters and JSON values. */
const PIECES = [
  ...['\0', '\x7f', '\x80', '\xff', '\xff\xff\xff\x7f', '\xff\xff\xff\xff', '\0\0\0\0'],
  ...['\0\0\0\0\0\0\xf0\x7f', '\0\0\0\0\0\0\xf8\xff', '\r\n', '\n', '"', '\\', ',', ':', '../'],
  ...['[', ']', '{', '}', '*', '$', '%', '_', '0', '1', '-1', '-7', '4294967296', '1e999'],
].map((text) => Buffer.from(text, 'latin1'));

const VALUES = [
  ...[null, true, 0, -1, 0.5, 99, 206, 304, 2 ** 53, 1e300, '', 'a', '\0', '\n', '€', '../a'],
  ...[[], [null], [[]], ['a'], [[7, 7]], {}, { length: 2 ** 32 }, { toString: 7 }],
];

/** Returns a copy of `bytes` with one to three changes. */
export function mutateBytes(random, bytes) {
  let changed = Buffer.from(bytes);
  for (let left = 1 + random.below(3); left > 0; left--) {
    const at = random.below(changed.length + 1);
    const splice = (count, piece) =>
      Buffer.concat([changed.subarray(0, at), piece, changed.subarray(at + count)]);
    const [piece, from] = [random.pick(PIECES), random.below(changed.length)];
    changed = random.pick([
      () => splice(1, Buffer.of(changed[at] ^ (1 << random.below(8)))),
      () => splice(1, Buffer.of(random.below(256))),
      () => splice(piece.length, piece),
      () => splice(random.below(3), piece),
      () => splice(0, changed.subarray(from, from + random.below(40))),
      () => splice(random.happens(0.2) ? changed.length : random.below(8), Buffer.of()),
    ])();
  }
  return changed;
}

/** Returns a copy of a value of JSON in which one part is replaced, added or missing. */
export function mutateJson(random, value) {
  if (typeof value !== 'object' || value === null || random.happens(0.1)) {
    return random.happens(0.1) ? undefined : random.pick(VALUES);
  }
  const copy = structuredClone(value);
  const name = random.pick(Object.keys(copy)) ?? 0;
  copy[name] = mutateJson(random, copy[name]);
  return copy;
}

/**
 * Calls `check` with inputs from `make`: `count` of them, four times as many with `ALL_SEEDS=1`,
 * and 200 times as many with `LONG_SEARCHES=1`. An error names the seed and the input.
 */
export function forMutations(count, make, check) {
  return forSeeds(longer(amount(1, 4), 200), async (random) => {
    for (let round = 0; round < count; round++) {
      const input = make(random);
      try {
        await check(input, random);
      } catch (error) {
        throw told(error, JSON.stringify(Buffer.from(input).toString('latin1').slice(0, 2000)));
      }
    }
  });
}
