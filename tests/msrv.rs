//! Checks the minimum supported Rust version (MSRV) without running that compiler.
//!
//! Clippy's `incompatible_msrv` lint covers the standard library, so one test shows that the lint
//! is enabled with our settings and can fail. The lint does not cover the language, so another test
//! searches the sources for newer syntax.
#![cfg(not(target_arch = "wasm32"))]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// A crate that calls `Duration::from_mins`, which has been stable only since Rust 1.91.
const NEWER: &str = "//! A crate.

/// Returns a span.
pub fn span() -> std::time::Duration {
    std::time::Duration::from_mins(1)
}
";

/// Runs clippy with our lints on [`NEWER`], with `rust` as its `rust-version`. Returns whether it
/// passes, and its output.
fn clippy(name: &str, rust: &str) -> (bool, String) {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::create_dir_all(folder.join("src")).expect("a folder");
    let own = include_str!("../Cargo.toml");
    let start = own.find("[lints.rust]").expect("our lints");
    let lints = own[start..].split("[profile").next().expect("a first part");
    let head = format!(
        "[package]\nname = \"{name}\"\nversion = \"0.0.0\"\nedition = \"2024\"\n\
         rust-version = \"{rust}\"\n\n[workspace]\n\n{lints}"
    );
    fs::write(folder.join("Cargo.toml"), head).expect("a manifest");
    fs::write(folder.join("src/lib.rs"), NEWER).expect("a source");
    let out = Command::new(env::var_os("CARGO").expect("cargo runs the tests"))
        .args(["clippy", "--quiet", "--offline", "--", "-D", "warnings"])
        .current_dir(&folder)
        .env("CARGO_TARGET_DIR", folder.join("target"))
        .output()
        .expect("clippy runs");
    (out.status.success(), String::from_utf8_lossy(&out.stderr).into_owned())
}

#[test]
fn clippy_rejects_apis_that_are_newer_than_the_msrv() {
    let (is_taken, said) = clippy("too-new", env!("CARGO_PKG_RUST_VERSION"));
    assert!(!is_taken && said.contains("incompatible-msrv"), "{said}");
    let (is_taken, said) = clippy("new-enough", "1.91");
    assert!(is_taken, "{said}");
}

/// Returns the Rust files below `folder`.
fn sources(folder: &Path) -> Vec<PathBuf> {
    let entries =
        fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("a file").path());
    let files = |path: PathBuf| if path.is_dir() { sources(&path) } else { vec![path] };
    entries.flat_map(files).filter(|path| path.extension().is_some_and(|end| end == "rs")).collect()
}

/// Returns the condition of each `if let` guard of a match arm.
fn guards(text: &str) -> Vec<&str> {
    let conditions = text.split("if let ").skip(1).filter_map(|rest| rest.split(['{', ';']).next());
    conditions.filter_map(|condition| condition.split_once("=>")).map(|(guard, _)| guard).collect()
}

#[test]
fn no_match_uses_an_if_let_guard_which_the_msrv_lacks() {
    // `if let` guards have been stable only since Rust 1.95.
    assert_eq!(guards("match a { b if let Some(c) = b => c, _ => { if let d = e { } } }").len(), 1);
    for path in sources(Path::new("src")) {
        let text = fs::read_to_string(&path).expect("a text");
        assert_eq!(guards(&text), [""; 0], "{}", path.display());
    }
}
