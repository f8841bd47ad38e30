//! Decodes a module that is inlined in the bundle as text: see `src/ts/wasm/module-text.ts`.
//!
//! It reads eight characters at a time, in two functions, so that neither becomes hot while it
//! decodes `core.wasm`. Else V8 starts its optimising compiler, which costs a process 3 MB and more
//! time than the decoding.

#![expect(unsafe_code, reason = "a name for the linker, and buffers without an allocator")]

/// The maximum text length. It is a power of two, so that masking an index replaces a bounds check,
/// which takes more code.
const ROOM: usize = 1 << 18;

type Buffer = [u8; ROOM + 8];

/// The text, which is replaced by the decoded bytes; and its digits.
static mut BUFFERS: [Buffer; 2] = [[0; ROOM + 8]; 2];

/// The number of distinct digits. The first `SINGLES` of them each encode a whole byte.
const DIGITS: u8 = 91;
const SINGLES: u8 = 89;
/// A 1 in each byte.
const ONES: u64 = u64::MAX / 255;

/// Decodes the first `length` characters of the buffer in place. Returns the address after the last
/// byte; for a length of 0, the address of the buffer.
#[unsafe(no_mangle)]
pub extern "C" fn read(length: usize) -> usize {
    let buffers = &raw mut BUFFERS;
    // SAFETY: 1. This is the only use of the buffers. 2. The module has one thread and no imports,
    // so no other call runs.
    let [text, digits] = unsafe { &mut *buffers };
    to_digits(text, digits, length);
    to_bytes(digits, text, length) + text.as_ptr() as usize
}

/// Writes the digit of each character: they begin at `#` and leave out the backslash.
#[inline(never)]
fn to_digits(text: &Buffer, digits: &mut Buffer, length: usize) {
    let mut at = 0;
    while at < length {
        let characters = load(text, at);
        let is_late = (characters + ONES * u64::from(0x7f - b'\\')) >> 7 & ONES;
        store(digits, at, characters.wrapping_sub(ONES * u64::from(b'#') + is_late));
        at += 8;
    }
    digits[length.min(ROOM)..][..8].fill(0);
}

/// Decodes `length` digits, which must be followed by zeros. Returns the number of bytes.
#[inline(never)]
fn to_bytes(digits: &Buffer, bytes: &mut Buffer, length: usize) -> usize {
    let (mut from, mut pairs) = (0, 0);
    while from < length {
        let eight = load(digits, from);
        store(bytes, from - pairs, eight);
        let firsts = (eight + ONES * u64::from(0x80 - SINGLES)) & ONES << 7;
        from += firsts.trailing_zeros() as usize / 8;
        if firsts != 0 {
            let [high, low, ..] = load(digits, from).to_le_bytes();
            bytes[(from - pairs) % ROOM] = SINGLES + (high - SINGLES) * DIGITS + low;
            (from, pairs) = (from + 2, pairs + 1);
        }
    }
    length - pairs
}

#[expect(clippy::inline_always, reason = "a call is more code")]
#[inline(always)]
fn load(buffer: &Buffer, at: usize) -> u64 {
    buffer[at % ROOM..].first_chunk().map_or(0, |eight| u64::from_le_bytes(*eight))
}

#[expect(clippy::inline_always, reason = "a call is more code")]
#[inline(always)]
fn store(buffer: &mut Buffer, at: usize, eight: u64) {
    if let Some(place) = buffer[at % ROOM..].first_chunk_mut() {
        *place = eight.to_le_bytes();
    }
}
