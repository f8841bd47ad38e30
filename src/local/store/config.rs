//! `Capacity`, and the errors of `CacheBuilder::build`.

use core::fmt;

use crate::policy::STAMP_LIMIT;

/// The limits of a cache: at least one entry, at most [`Capacity::UNLIMITED`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    /// At most this many entries.
    pub entries: u32,
    /// The maximum total weight. An entry that exceeds it on its own is refused.
    pub weight: u64,
}

/// Half the range of stamps, so that renumbering all entries is rare enough to be negligible.
const ENTRIES_MAX: u32 = STAMP_LIMIT / 2;

impl Capacity {
    /// The largest supported capacity.
    pub const UNLIMITED: Self = Self { entries: ENTRIES_MAX, weight: u64::MAX };
}

impl Default for Capacity {
    fn default() -> Self {
        Self::UNLIMITED
    }
}

/// Why a cache could not be built. Nothing was allocated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConfigError {
    /// `max_entries` is zero or above the supported maximum.
    MaxEntries(usize),
    /// `max_weight` is zero.
    MaxWeight,
    /// `max_weight` is set without a weigher.
    NoWeigher,
    /// The default time to live is zero.
    DefaultTtl,
    /// An option needs background loads, but no spawner is set.
    NoSpawner,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MaxEntries(wish) => write!(
                out,
                "max_entries is {wish}; give 1 to {}, or leave it out for no limit",
                Capacity::UNLIMITED.entries
            ),
            Self::MaxWeight => {
                out.write_str("max_weight is 0; give at least 1, or leave it out for no limit")
            }
            Self::NoWeigher => {
                out.write_str("max_weight needs a weigher; give one, or max_entries")
            }
            Self::DefaultTtl => {
                out.write_str("default_ttl is zero; give more, or leave it out for no expiry")
            }
            Self::NoSpawner => out.write_str(
                "stale_while_revalidate, refresh_ahead and soft_timeout need a spawner; give one",
            ),
        }
    }
}

impl core::error::Error for ConfigError {}
