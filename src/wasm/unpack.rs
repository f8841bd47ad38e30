//! Decompresses a module that its entry contains in the LZMA format [1], which is a seventh shorter
//! than Deflate.
//!
//! No runtime supports LZMA, and JavaScript would take five times as long as the built-in
//! inflation. So this is a separate module, the smallest one, without an allocator and glue code.
//! The caller writes the input behind the space for the output, calls [`unpack`] and reads the
//! output (`src/ts/cluster/links/unpack.ts`). Afterwards the instance can be dropped.
//!
//! The build writes the input (`xtask/src/press.rs`): the length of the output in three bytes, then
//! LZMA with `lc=3 lp=0 pb=0`, without a header and an end marker. Invalid input gives an invalid
//! module, but never an index out of bounds.
//!
//! [1] I. Pavlov, "LZMA specification", 2015.

#![expect(
    unsafe_code,
    reason = "a name for the linker; the glue of wasm-bindgen would be half of it"
)]

use core::sync::atomic::{AtomicU8, Ordering::Relaxed};

/// The output, then the input. Atomics can be changed without unsafe code; without threads they are
/// plain bytes.
static BUFFER: [AtomicU8; BUFFER_LEN] = [const { AtomicU8::new(0) }; BUFFER_LEN];

/// The length of both. It is a power of two, like the number of probabilities: reducing an index to
/// it takes less code than a bounds check.
const BUFFER_LEN: usize = 1 << 18;
/// The start of the input, after the longest output.
const INPUT: u32 = 1 << 17;

/// Returns the address of the buffer.
#[unsafe(no_mangle)]
pub extern "C" fn room() -> u32 {
    BUFFER.as_ptr() as u32
}

/// Decompresses the input, which starts 2¹⁷ bytes after the address of the buffer. Returns the
/// length of the output, which starts at that address.
#[unsafe(no_mangle)]
pub extern "C" fn unpack() -> u32 {
    read_digits();
    let mut probabilities = [PROB_INIT; CONTEXTS];
    let mut decoder =
        RangeDecoder { probabilities: &mut probabilities, range: u32::MAX, code: 0, at: INPUT };
    for _ in 0..3 {
        decoder.take_byte();
    }
    let length = decoder.code;
    // The first byte is always zero.
    for _ in 0..5 {
        decoder.take_byte();
    }
    let mut reps = [1; 4];
    let (mut state, mut size) = (0, 0);
    while size < length {
        let is_after_match = state > LITERAL_STATE_MAX;
        if decoder.bit(IS_MATCH + state) == 0 {
            let mask = u32::from(is_after_match) << 8;
            let literal = decoder.literal(byte_before(size, 1), byte_before(size, reps[0]), mask);
            put(size, literal);
            size += 1;
            state = match state {
                ..4 => 0,
                4..10 => state - 3,
                _ => state - 6,
            };
        } else {
            let (matched, next) = decoder.matched(state, &mut reps);
            state = if is_after_match { (next + 3).min(11) } else { next };
            for _ in 0..matched {
                put(size, byte_before(size, reps[0]));
                size += 1;
            }
        }
    }
    length
}

/// Decodes the base-64 text of the input in place. Its digits are the characters from `#`, without
/// the backslash.
fn read_digits() {
    let (mut from, mut to, mut bits) = (INPUT, INPUT, 0);
    loop {
        let digit = byte_before(from, 0);
        if digit == 0 {
            return;
        }
        bits = bits << 6 | (digit - if digit > 0x5c { 0x24 } else { 0x23 });
        if from & 3 > 0 {
            put(to, bits >> (6 - (from & 3) * 2));
            to += 1;
        }
        from += 1;
    }
}

/// The state of the range decoder.
struct RangeDecoder<'a> {
    /// The probability of a 0 bit in each context, in 1/2,048.
    probabilities: &'a mut [u16; CONTEXTS],
    range: u32,
    code: u32,
    /// The position of the next input byte.
    at: u32,
}

impl RangeDecoder<'_> {
    /// Decodes a match. Returns its length and the next state, as if a literal had preceded it, and
    /// puts its distance first in `reps`.
    fn matched(&mut self, state: u32, reps: &mut [u32; 4]) -> (u32, u32) {
        let (length, distance, next);
        let mut which = 3;
        if self.bit(IS_REP + state) == 0 {
            length = self.length(LEN);
            distance = self.distance(length);
            next = 7;
        } else {
            which = if self.bit(IS_REP_G0 + state) == 0 {
                if self.bit(IS_REP0_LONG + state) == 0 {
                    return (1, 9);
                }
                0
            } else if self.bit(IS_REP_G1 + state) == 0 {
                1
            } else {
                2 + self.bit(IS_REP_G2 + state) as usize
            };
            distance = reps[which & 3];
            length = self.length(REP_LEN);
            next = 8;
        }
        while which > 0 {
            reps[which & 3] = reps[(which - 1) & 3];
            which -= 1;
        }
        reps[0] = distance;
        (length, next)
    }

    /// Decodes a literal after the byte `before`. While `mask` is 0x100, the context also depends
    /// on the bits of `like`, the byte at the last distance, up to the first difference.
    fn literal(&mut self, before: u32, mut like: u32, mut mask: u32) -> u32 {
        let place = LITERAL + (before >> 5) * 0x300;
        let mut number = 1;
        while number < 0x100 {
            like <<= 1;
            let wanted = like & mask;
            let bit = self.bit(place + mask + wanted + number);
            number = number << 1 | bit;
            mask &= if bit == 0 { !wanted } else { wanted };
        }
        number
    }

    /// Decodes a length from 2 to 273.
    fn length(&mut self, place: u32) -> u32 {
        if self.bit(place) == 0 {
            2 + self.bit_tree(place + 2, 3)
        } else if self.bit(place + 1) == 0 {
            10 + self.bit_tree(place + 10, 3)
        } else {
            18 + self.bit_tree(place + 18, 8)
        }
    }

    /// Decodes a new distance for a match of this length.
    fn distance(&mut self, length: u32) -> u32 {
        let slot = self.bit_tree(POS_SLOT + (length - 2).min(3) * 64, 6);
        if slot < 4 {
            return slot + 1;
        }
        let bits = (slot >> 1) - 1;
        let base = (2 | slot & 1) << (bits & 31);
        let low = if slot < 14 {
            self.reverse_bit_tree(POS_SPECIAL + base - slot, bits)
        } else {
            self.direct_bits(bits - 4) << 4 | self.reverse_bit_tree(POS_ALIGN, 4)
        };
        base + low + 1
    }

    /// Decodes a number with this many bits, the highest first.
    fn bit_tree(&mut self, place: u32, bits: u32) -> u32 {
        let mut number = 1;
        for _ in 0..bits {
            number = number << 1 | self.bit(place + number);
        }
        number - (1 << bits)
    }

    /// Decodes a number with this many bits, the lowest first.
    fn reverse_bit_tree(&mut self, place: u32, bits: u32) -> u32 {
        let (mut path, mut number) = (1, 0);
        for at in 0..bits {
            let bit = self.bit(place + path);
            path = path << 1 | bit;
            number |= bit << at;
        }
        number
    }

    /// Decodes a number with this many bits of equal probability.
    fn direct_bits(&mut self, bits: u32) -> u32 {
        let mut number = 0;
        for _ in 0..bits {
            self.normalize();
            self.range >>= 1;
            let bit = u32::from(self.code >= self.range);
            self.code -= self.range * bit;
            number = number << 1 | bit;
        }
        number
    }

    /// Decodes a bit in a context and adjusts its probability.
    #[inline(never)] // It has a dozen callers.
    fn bit(&mut self, place: u32) -> u32 {
        self.normalize();
        let probability = &mut self.probabilities[place as usize % CONTEXTS];
        let bound = (self.range >> 11) * u32::from(*probability);
        if self.code < bound {
            self.range = bound;
            *probability += (2 * PROB_INIT - *probability) >> 5;
            return 0;
        }
        self.range -= bound;
        self.code -= bound;
        *probability -= *probability >> 5;
        1
    }

    fn normalize(&mut self) {
        if self.range < 1 << 24 {
            self.range <<= 8;
            self.take_byte();
        }
    }

    fn take_byte(&mut self) {
        self.code = self.code << 8 | byte_before(self.at, 0);
        self.at += 1;
    }
}

fn byte_before(at: u32, distance: u32) -> u32 {
    u32::from(BUFFER[at.wrapping_sub(distance) as usize % BUFFER_LEN].load(Relaxed))
}

fn put(at: u32, byte: u32) {
    BUFFER[at as usize % BUFFER_LEN].store(byte as u8, Relaxed);
}

/// The probability 1/2.
const PROB_INIT: u16 = 1_024;
/// The last state in which the last symbol was a literal.
const LITERAL_STATE_MAX: u32 = 6;

/// Offsets of the contexts, named as in the specification. Each flag has one for each state.
const IS_MATCH: u32 = 0;
const IS_REP: u32 = 12;
const IS_REP_G0: u32 = 24;
const IS_REP_G1: u32 = 36;
const IS_REP_G2: u32 = 48;
const IS_REP0_LONG: u32 = 60;
const POS_SLOT: u32 = 72;
const POS_SPECIAL: u32 = POS_SLOT + 4 * 64;
const POS_ALIGN: u32 = POS_SPECIAL + 115;
const LEN: u32 = POS_ALIGN + 16;
const REP_LEN: u32 = LEN + 274;
const LITERAL: u32 = REP_LEN + 274;
const CONTEXTS: usize = 1 << 13;
