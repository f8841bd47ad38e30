//! `Capacity`, and the errors of `CacheBuilder::build`.

use core::fmt;

use crate::policy::Capacity;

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
