/** A hash of all characters of a key. The platform has no synchronous one. */

/** Returns a seeded 32-bit hash of `key`. Two lanes are computed independently, which is faster. */
export function hashOf(key: string, seed: number): number {
  const length = key.length;
  let even = seed ^ length;
  let odd = ~seed;
  let at = 0;
  for (; at + 1 < length; at += 2) {
    even = Math.imul(even ^ key.charCodeAt(at), 0x9e3779b1);
    odd = Math.imul(odd ^ key.charCodeAt(at + 1), 0x85ebca6b);
  }
  if (at < length) {
    even = Math.imul(even ^ key.charCodeAt(at), 0x9e3779b1);
  }
  let hash = even ^ ((odd << 15) | (odd >>> 17));
  hash = Math.imul(hash ^ (hash >>> 16), 0x21f0aaad);
  hash = Math.imul(hash ^ (hash >>> 15), 0x735a2d97);
  return hash ^ (hash >>> 15);
}
