//! Prefetches the cache lines of a set.
//!
//! A hit reads the head of its set and only then knows its slot, so it would wait for memory twice.
//! With the prefetch the two waits overlap.

/// Bytes in a cache line.
const LINE: usize = 64;

/// Of a larger set only the head is prefetched, because a call reads little of the rest.
const SIZE_MAX: usize = 16 * LINE;

/// The part of a set before its slots, which every insert reads.
const HEAD: usize = 3 * LINE;

/// Hints that a set will be read. Does nothing except on x86-64.
#[inline(always)]
pub(super) fn prefetch<T>(set: &T) {
    let size = if size_of::<T>() <= SIZE_MAX { size_of::<T>() } else { HEAD };
    for line in 1..size / LINE {
        prefetch_line(core::ptr::from_ref(set).cast::<i8>().wrapping_add(line * LINE));
    }
}

#[cfg(all(target_arch = "x86_64", target_feature = "sse"))]
#[expect(unsafe_code, reason = "safe Rust has no prefetch")]
#[inline(always)]
fn prefetch_line(address: *const i8) {
    use core::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    // SAFETY: (1) The target has SSE. (2) A prefetch neither reads nor writes for the program, and
    // does not fault at any address, so it needs no lock.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(address) }
}

#[cfg(not(all(target_arch = "x86_64", target_feature = "sse")))]
const fn prefetch_line(_: *const i8) {}
