//! Compares 16 hash bytes at once in a `u128` (SWAR), without intrinsics.

/// How many entries a set finds by a byte of their hashes.
pub(super) const WAYS: usize = 16;

/// The lowest and the highest bit of each byte.
const LOW: u64 = 0x0101_0101_0101_0101;
const HIGH: u128 = (LOW << 7) as u128 | ((LOW << 7) as u128) << 64;

/// Returns which of the `bytes` are `byte`: the highest bit of each.
#[inline]
pub(super) fn matches(bytes: &[u8; WAYS], byte: u8) -> u128 {
    let all = u128::from(LOW * u64::from(byte));
    let differences = u128::from_le_bytes(*bytes) ^ (all | all << 64);
    // No byte carries into the next one: each is below 128 before 127 is added to it.
    !(((differences & !HIGH) + !HIGH) | differences) & HIGH
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_finds_each_byte_and_no_other() {
        for byte in [0, 1, 2, 127, 128, 129, 255] {
            for other in [0_u8, 1, 2, 127, 128, 254, 255].into_iter().filter(|&own| own != byte) {
                for way in 0..WAYS {
                    let mut bytes = [other; WAYS];
                    bytes[way] = byte;
                    assert_eq!(matches(&bytes, byte), 0x80 << (8 * way));
                }
            }
        }
    }
}
