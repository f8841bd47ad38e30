//! Fuzzes the Rust client's parser of compact values. The check is in the crate, as for `values`.
#![no_main]

use libfuzzer_sys::fuzz_target;
use tidecache::cluster::fuzz_values::{check_compact, compact_seeds};
use tidecache_fuzz::write_seeds;

fuzz_target!(init: write_seeds(compact_seeds()), |input: &[u8]| {
    check_compact(input);
});
