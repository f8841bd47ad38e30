//! Fuzzes the JSON parser of the Upstash route. It is private, so the check is in the crate.
#![no_main]

use libfuzzer_sys::fuzz_target;
use tidecache::node::fuzz_upstash::{check, seeds};
use tidecache_fuzz::write_seeds;

fuzz_target!(init: write_seeds(seeds()), |input: &[u8]| {
    check(input);
});
