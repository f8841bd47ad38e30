//! Type-checks the targets of `fuzz/`. Their own package would compile libFuzzer and the server's
//! dependencies once more, so this program takes the place of `libfuzzer_sys`.
#![allow(dead_code, unused_attributes, clippy::pedantic, reason = "programs of another package")]

extern crate self as libfuzzer_sys;

#[path = "../fuzz/targets"]
mod targets {
    mod command;
    mod config;
    mod http;
    mod policies;
    mod requests;
    mod resp;
}

enum Corpus {
    Keep,
    Reject,
}

macro_rules! fuzz_target {
    (|$input:ident: $type:ty| $(-> $result:ty)? $body:block) => {
        fn run($input: $type) $(-> $result)? $body
    };
}
use fuzz_target;

/// The targets are checked here with `std`, which their own package has to ask for.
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
