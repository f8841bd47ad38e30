// Written by `cargo xtask numbers`.
// Change src/cluster/engine/redis/mod.rs,
// src/cluster/engine/redis/link.rs.

/** A write with a shorter lifetime may expire during a load, so it removes the guard of its key. */
export const SHORT_TTL_MS = 10000;

/** How long a proxy that cannot serve the cache is left alone. */
export const PROXY_RETRY_MS = 60000;
