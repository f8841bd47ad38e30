//! Compares 16 hash bytes at once, without intrinsics.

/// The number of entries in a set that are searched at once.
pub(super) const WAYS: usize = 16;

/// Returns the indices of the `bytes` that equal `byte`, in order. Compares all at once, without
/// intrinsics.
#[inline]
pub(super) fn matches(bytes: &[u8; WAYS], byte: u8) -> impl Iterator<Item = usize> + use<> {
    // The compiler turns this into one vector comparison.
    let mut found = u128::from_le_bytes(bytes.map(|other| if other == byte { 0x80 } else { 0 }));
    core::iter::from_fn(move || {
        let way = core::num::NonZeroU128::new(found)?.trailing_zeros() as usize / 8;
        found &= found - 1;
        Some(way)
    })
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
                    assert!(matches(&bytes, byte).eq([way]));
                    assert!(matches(&bytes, other).eq((0..WAYS).filter(|&at| at != way)));
                }
            }
        }
    }
}
