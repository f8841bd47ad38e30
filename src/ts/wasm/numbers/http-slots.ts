// Written by `cargo xtask numbers`.
// Change src/index/slab.rs,
// src/wasm/http_slots.rs.

/** No slot: marks the end of a list or an absent result. */
export const NO_SLOT = 4294967295;

/** Counts a use of the entry in the slot. */
export const TOUCH = 0;
/** Removes the entry in the slot. */
export const REMOVE = 1;
/** Sets the maximum size in bytes. */
export const RESIZE = 2;
/** Returns the size of all entries in bytes. */
export const BYTES = 3;
/** Returns the slot that the last `put` or `RESIZE` evicted as number `slot`, or `NO_SLOT`. */
export const VICTIM = 4;
