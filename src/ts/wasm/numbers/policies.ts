// Written by `cargo xtask numbers`.
// Change src/policy/mod.rs.

export const POLICIES = [
  'lru',
  'lfu',
  'fifo',
  'sieve',
  's3-fifo',
  'w-tinylfu',
  'adaptive',
] as const;
export const LRU = 0;
export const LFU = 1;
export const FIFO = 2;
export const SIEVE = 3;
export const S3_FIFO = 4;
export const W_TINYLFU = 5;
export const ADAPTIVE = 6;
