//! Keys and values as bytes, outside the garbage-collected heap.
//!
//! Each pair is stored in a *chunk*, or in several if it is large. Chunks of one size, a *class*,
//! fill *pages* without gaps: when a chunk is freed, the last one of its class moves to its place.
//! So each class has at most one page that is not full, and an empty page can be reused for any
//! class, which bounds the overhead at all times.
//!
//! This module handles neither deadlines nor policies. A pair is found by its key, or by the slot
//! that the caller assigned to it.

mod chunks;
mod classes;
mod pages;
mod pairs;

pub use chunks::PIECE_HEADER;
pub use classes::{CLASSES, PAGE, PIECE_MAX};
pub use pairs::{BytePairs, OutOfMemory};
