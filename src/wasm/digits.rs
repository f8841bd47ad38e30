//! Decodes a module from the text in which its entry contains it.
//!
//! JavaScript that runs once is interpreted and takes 0.1 µs for each character. This module is a
//! hundred times smaller than those that it decodes, is compiled, and takes a fifth of the time
//! (`src/ts/wasm/module-text.ts`).

#![expect(unsafe_code, reason = "a name for the linker; the glue of wasm-bindgen would be larger")]

use core::sync::atomic::{AtomicU8, Ordering::Relaxed};

/// The text, which is replaced by the decoded bytes. Atomics can be changed without unsafe code;
/// without threads they are plain bytes.
static BUFFER: [AtomicU8; BUFFER_LEN] = [const { AtomicU8::new(0) }; BUFFER_LEN];

/// A power of two: reducing an index to it takes less code than a bounds check.
const BUFFER_LEN: usize = 1 << 18;

/// The number of digits, and how many of them are a whole byte.
const DIGITS: u32 = 91;
const SINGLES: u32 = 89;

/// Decodes the first `length` characters of the buffer in place. Returns the address after the last
/// byte; for a length of 0, that of the buffer.
#[unsafe(no_mangle)]
pub extern "C" fn read(length: u32) -> u32 {
    let (mut from, mut to, mut high) = (0, 0, 0);
    while from < length {
        let character = u32::from(BUFFER[from as usize % BUFFER_LEN].load(Relaxed));
        let digit = character - if character > 0x5c { 0x24 } else { 0x23 };
        from += 1;
        if high == 0 && digit >= SINGLES {
            high = SINGLES + (digit - SINGLES) * DIGITS;
        } else {
            BUFFER[to as usize % BUFFER_LEN].store((high + digit) as u8, Relaxed);
            to += 1;
            high = 0;
        }
    }
    BUFFER.as_ptr() as u32 + to
}
