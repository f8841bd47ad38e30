//! Fuzzes the Rust client's envelope parser. The parser is private, so the check is in the crate.
#![no_main]

use libfuzzer_sys::fuzz_target;
use tidecache::cluster::fuzz_envelopes::{check, seeds};
use tidecache_fuzz::write_seeds;

fuzz_target!(init: write_seeds(seeds()), |input: &[u8]| {
    check(input);
});
