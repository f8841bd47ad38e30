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
/** `PolicyKind::knows_hashes`, by the number of the policy. */
export const KNOWS_HASHES = [false, false, false, false, true, true, true];
/** `PolicyKind::logs_hits`, by the number of the policy. */
export const LOGS_HITS = [false, true, false, false, true, true, true];
/** `PolicyKind::lists_victims`, by the number of the policy. */
export const LISTS_VICTIMS = [true, false, true, true, false, false, false];
