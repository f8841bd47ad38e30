//! Versions: timestamps of a hybrid logical clock [1], combined with the id of the writer.
//!
//! [1] S. Kulkarni et al., "Logical Physical Clocks", OPODIS 2014.

/// A version, which orders the writes of a key. It has 48 bits of milliseconds, a 16-bit counter
/// for writes in the same millisecond, and the writer's 64-bit id, which makes it unique.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Version {
    /// Milliseconds since 1970 in the upper 48 bits, the counter in the lower 16.
    clock: u64,
    writer: u64,
}

impl Version {
    /// The number of bits for milliseconds.
    pub const MS_BITS: u32 = 48;
    /// A version below all others.
    pub const ZERO: Self = Self { clock: 0, writer: 0 };

    /// Returns the version of `writer` at `ms` milliseconds and `counter`; the upper 16 bits of
    /// `ms` are dropped.
    pub const fn new(ms: u64, counter: u16, writer: u64) -> Self {
        Self { clock: ms << 16 | counter as u64, writer }
    }

    /// Returns the milliseconds since 1970.
    pub const fn ms(self) -> u64 {
        self.clock >> 16
    }

    /// Returns the counter within the millisecond.
    pub const fn counter(self) -> u16 {
        self.clock as u16
    }

    /// Returns the id of the writer.
    pub const fn writer(self) -> u64 {
        self.writer
    }

    /// Returns a slightly higher version, so that other versions rarely fall in between. It adds a
    /// 32-bit hash of `by` to the writer's id, so two results collide with probability 2⁻³².
    pub(crate) const fn nudged(self, by: Self) -> Self {
        const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
        let step = (by.writer.wrapping_mul(ODD) ^ by.clock).wrapping_mul(ODD) >> 32;
        self.plus(step + 1)
    }

    /// Returns the version that is `step` higher, as a number of 128 bits.
    pub(crate) const fn plus(self, step: u64) -> Self {
        let (writer, carries) = self.writer.overflowing_add(step);
        Self { clock: self.clock.saturating_add(carries as u64), writer }
    }

    /// Returns the version as 16 bytes in big-endian order, which sort like versions.
    pub const fn to_bytes(self) -> [u8; 16] {
        ((self.clock as u128) << 64 | self.writer as u128).to_be_bytes()
    }

    /// Returns the version from its 16 bytes.
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        let all = u128::from_be_bytes(bytes);
        Self { clock: (all >> 64) as u64, writer: all as u64 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_order_as_versions_do() {
        let versions = [
            Version::ZERO,
            Version::new(1, 0, 9),
            Version::new(1, 1, 0),
            Version::new(1, 1, 1),
            Version::new(2, 0, 0),
            Version::new((1 << 48) - 1, u16::MAX, u64::MAX),
        ];
        assert!(versions.is_sorted_by(|a, b| a < b));
        assert!(versions.is_sorted_by(|a, b| a.to_bytes() < b.to_bytes()));
        for version in versions {
            assert_eq!(Version::from_bytes(version.to_bytes()), version);
        }
    }
}
