// Written by `cargo xtask numbers`.
// Change src/index/slab.rs,
// src/local/bytes/chunks.rs,
// src/wasm/bytes.rs.

/** No slot: marks the end of a list or an absent result. */
export const NO_SLOT = 4294967295;

/** The length of a chunk's header in bytes. */
export const PIECE_HEADER = 8;

/** The initial size of the stage in bytes. */
export const STAGE_BYTES = 4096;
/** The result if memory runs out; no slot has this number. */
export const NO_MEMORY = 4294967294;
/** The tag of a slot without a value. */
export const NOTHING = 32;

/** The address of the stage. */
export const STAGE = 0;
/** The address of the part of a pair to read or write. */
export const PART = 1;
/** The length of that part in bytes. */
export const LENGTH = 2;
/** The length of the key in bytes. */
export const KEY_LENGTH = 3;
/** The length of the value in bytes. */
export const VALUE_LENGTH = 4;
/** The tag of the value: the type from which TypeScript made it. */
export const TAG = 5;
