//! Type-checks the targets of `fuzz/`. Their own package would compile libFuzzer and the server's
//! dependencies once more, so this program takes the place of `libfuzzer_sys`.
//!
//! The targets of private parsers only call a module of the crate, which its unit tests run.
#![allow(dead_code, unreachable_pub, unused_attributes, reason = "programs of another package")]
#![allow(clippy::pedantic, reason = "programs of another package")]

extern crate self as libfuzzer_sys;
extern crate self as tidecache_fuzz;

#[path = "../fuzz/src/lib.rs"]
mod shared;
use shared::{commands, encoded, write_seeds};

#[path = "../fuzz/targets"]
mod targets {
    mod command;
    #[cfg(fuzzing)]
    mod compact;
    mod config;
    #[cfg(fuzzing)]
    mod envelopes;
    mod http;
    #[cfg(fuzzing)]
    mod nats;
    mod policies;
    mod requests;
    mod resp;
    #[cfg(fuzzing)]
    mod state_file;
    #[cfg(fuzzing)]
    mod upstash;
    #[cfg(fuzzing)]
    mod values;
}

enum Corpus {
    Keep,
    Reject,
}

macro_rules! fuzz_target {
    (init: $init:expr, |$input:ident: $type:ty| $(-> $result:ty)? $body:block) => {
        fn init() {
            $init
        }
        fn run($input: $type) $(-> $result)? $body
    };
}
use fuzz_target;

/// The targets are checked here with the `std` feature, so their own package has to enable it too.
#[test]
fn the_fuzz_package_enables_the_std_feature() {
    let mut lines = include_str!("../fuzz/Cargo.toml").lines();
    assert!(lines.any(|line| line.starts_with("tidecache =") && line.contains("\"std\"")));
}

#[test]
fn every_target_is_checked() {
    for entry in std::fs::read_dir("fuzz/targets").expect("a folder") {
        let name = entry.expect("a file").file_name();
        let line = format!("mod {}", name.to_string_lossy().replace(".rs", ";"));
        assert!(include_str!("fuzz.rs").contains(&line), "tests/fuzz.rs lacks `{line}`");
    }
}
