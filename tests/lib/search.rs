//! The length of randomized tests: short in `cargo test`, and full with `ALL_SEEDS=1`.
//!
//! A full run takes minutes unless the crate is optimised, as it is in `cargo xtask test --all`.
#![allow(dead_code, reason = "each program uses a part")]

use std::env;

/// Returns `all` with `ALL_SEEDS=1`, and otherwise `few`.
pub(crate) fn amount<T>(few: T, all: T) -> T {
    if env::var("ALL_SEEDS").is_ok_and(|value| value == "1") { all } else { few }
}

/// Returns `long` with `LONG_SEARCHES=1`, which `cargo xtask soak seeds` sets, and otherwise
/// `usual`.
pub(crate) fn longer<T>(usual: T, long: T) -> T {
    if env::var("LONG_SEARCHES").is_ok_and(|value| value == "1") { long } else { usual }
}

/// Returns the seed that `SEED=` names.
pub(crate) fn chosen_seed() -> Option<u64> {
    env::var("SEED").ok().map(|seed| seed.parse().expect("SEED is a number"))
}

/// Returns the seed that `SEED=` names, and without one the `usual` seeds.
pub(crate) fn seeds(usual: impl Iterator<Item = u64>) -> Vec<u64> {
    chosen_seed().map_or_else(|| usual.collect(), |seed| vec![seed])
}
