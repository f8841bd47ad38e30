/** SHA-256 (FIPS 180-4). The platform's is asynchronous, and missing in insecure contexts. */

/** The first 32 bits of the fractions of the square and cube roots of the first primes. */
let constants: readonly [start: Int32Array, rounds: Int32Array] | undefined;

/** The words of the current block. A new array would cost more than hashing a short text. */
const words = /* @__PURE__ */ new Int32Array(64);

/** Returns the SHA-256 of bytes in hexadecimal. */
export function sha256(bytes: Uint8Array): string {
  return hexOf(hashOf(bytes));
}

/** Returns the SHA-256 of bytes in Base64. */
export function sha256Base64(bytes: Uint8Array): string {
  let text = '';
  for (const word of hashOf(bytes)) {
    text += String.fromCharCode(word >>> 24, (word >> 16) & 255, (word >> 8) & 255, word & 255);
  }
  return btoa(text);
}

function hashOf(bytes: Uint8Array): Int32Array {
  constants ??= [rootsOfPrimes(8, 2n), rootsOfPrimes(64, 3n)];
  const [start, rounds] = constants;
  const { length } = bytes;
  const hash = start.slice();
  // The message is followed by the byte 0x80, by zeros, and by its length in bits as two words.
  const lastBlock = 64 * Math.floor((length + 8) / 64);
  for (let block = 0; block <= lastBlock; block += 64) {
    for (let at = 0, word = 0; at < 64; at++) {
      const from = block + at;
      word = (word << 8) | (from < length ? bytes[from]! : from === length ? 0x80 : 0);
      words[at >> 2] = word;
    }
    if (block === lastBlock) {
      words[14] = length / 2 ** 29;
      words[15] = length << 3;
    }
    compress(hash, rounds);
  }
  return hash;
}

/** `toString(16)` of the eight words would take longer than the hash. */
function hexOf(hash: Int32Array): string {
  const codes = new Array<number>(64);
  for (let at = 0; at < 64; at++) {
    codes[at] = '0123456789abcdef'.charCodeAt((hash[at >> 3]! >>> (28 - 4 * (at & 7))) & 15);
  }
  return String.fromCharCode(...codes);
}

function nextWord(at: number): number {
  const x = words[at - 15]!;
  const y = words[at - 2]!;
  const first = rotated(x, 7) ^ rotated(x, 18) ^ (x >>> 3);
  const second = rotated(y, 17) ^ rotated(y, 19) ^ (y >>> 10);
  return words[at - 16]! + first + words[at - 7]! + second;
}

function compress(hash: Int32Array, rounds: Int32Array): void {
  for (let at = 16; at < 64; at++) {
    words[at] = nextWord(at);
  }
  // By index, because destructuring as an array would run an iterator.
  let { 0: a = 0, 1: b = 0, 2: c = 0, 3: d = 0, 4: e = 0, 5: f = 0, 6: g = 0, 7: h = 0 } = hash;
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
  hash[0]! += a;
  hash[1]! += b;
  hash[2]! += c;
  hash[3]! += d;
  hash[4]! += e;
  hash[5]! += f;
  hash[6]! += g;
  hash[7]! += h;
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
