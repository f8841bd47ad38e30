/** SHA-256 (FIPS 180-4). The platform's is asynchronous, and missing in insecure contexts. */

/** The first 32 bits of the fractions of the square and cube roots of the first primes. */
let constants: readonly [start: Int32Array, rounds: Int32Array] | undefined;

/** Returns the SHA-256 of bytes in hexadecimal. */
export function sha256(bytes: Uint8Array): string {
  constants ??= [rootsOfPrimes(8, 2n), rootsOfPrimes(64, 3n)];
  const [start, rounds] = constants;
  const padded = new Uint8Array(64 * Math.ceil((bytes.length + 9) / 64));
  const view = new DataView(padded.buffer);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  view.setBigUint64(padded.length - 8, BigInt(8 * bytes.length));
  const hash = start.slice();
  const words = new Int32Array(64);
  for (let block = 0; block < padded.length; block += 64) {
    for (let at = 0; at < 64; at++) {
      words[at] = at < 16 ? view.getInt32(block + 4 * at) : nextWord(words, at);
    }
    compress(hash, words, rounds);
  }
  return Array.from(hash, (word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}

function nextWord(words: Int32Array, at: number): number {
  const x = words[at - 15]!;
  const y = words[at - 2]!;
  const first = rotated(x, 7) ^ rotated(x, 18) ^ (x >>> 3);
  const second = rotated(y, 17) ^ rotated(y, 19) ^ (y >>> 10);
  return words[at - 16]! + first + words[at - 7]! + second;
}

function compress(hash: Int32Array, words: Int32Array, rounds: Int32Array): void {
  let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = hash;
  for (let at = 0; at < 64; at++) {
    const choice = (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + ((e & f) ^ (~e & g));
    const majority = (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + ((a & b) | (c & (a | b)));
    const sum = h + choice + rounds[at]! + words[at]!;
    h = g;
    g = f;
    f = e;
    e = (d + sum) | 0;
    d = c;
    c = b;
    b = a;
    a = (sum + majority) | 0;
  }
  hash.set([a, b, c, d, e, f, g, h].map((word, at) => word + hash[at]!));
}

function rotated(word: number, bits: number): number {
  return (word >>> bits) | (word << (32 - bits));
}

/** Computes in integers, because runtimes may round `Math.cbrt` differently. */
function rootsOfPrimes(count: number, degree: bigint): Int32Array {
  const primes: bigint[] = [];
  for (let number = 2n; primes.length < count; number++) {
    if (primes.every((prime) => number % prime !== 0n)) {
      primes.push(number);
    }
  }
  return Int32Array.from(primes, (prime) => {
    let root = 0n;
    for (let bit = 1n << 35n; bit > 0n; bit >>= 1n) {
      root |= (root | bit) ** degree <= prime << (32n * degree) ? bit : 0n;
    }
    return Number(root);
  });
}
