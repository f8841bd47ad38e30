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
        let most = Capacity::UNLIMITED.entries;
        let message = match self {
            Self::MaxEntries(entries) => &alloc::format!(
                "max_entries must be between 1 and {most}, got {entries}; omit it for no limit"
            ),
            Self::MaxWeight => "max_weight must be at least 1; omit it for no limit",
            Self::NoWeigher => "max_weight requires a weigher; set one, or use max_entries instead",
            Self::DefaultTtl => "default_ttl must be greater than zero; omit it for no expiry",
            Self::NoSpawner => {
                "stale_while_revalidate, refresh_ahead and soft_timeout require a spawner; set one"
            }
        };
        out.write_str(message)
    }
}

impl core::error::Error for ConfigError {}
