//! Fuzzes the parser of the server's state file. It is private, so the check is in the crate.
#![no_main]

use libfuzzer_sys::fuzz_target;
use tidecache::node::fuzz_state_file::{check, seeds};
use tidecache_fuzz::write_seeds;

fuzz_target!(init: write_seeds(seeds()), |input: &[u8]| {
    check(input);
});
