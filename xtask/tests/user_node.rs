//! xtask uses the first Node in the user's PATH, and fails early if that version cannot work.
//!
//! The programs here are stub scripts. `tests/soak/machines.test.mjs` uses real ones.

#![cfg(unix)]

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

#[test]
fn a_node_beside_the_browser_drivers_does_not_replace_the_users() {
    let printed = xtask("v26.1.0", "test --only rust");
    assert!(printed.contains("cargo sees v26.1.0"), "{printed}");
    assert!(printed.contains(" minutes with Node v26.1.0"), "{printed}");
}

#[test]
fn node_25_is_rejected_before_any_work_by_the_commands_that_need_node() {
    let advice = "install Node 26 or later for this command; the first one in PATH is v25.9.0\n";
    for line in
        ["demo", "demo --engine nats", "build", "package", "node-packages", "test", "test --all"]
    {
        let printed = xtask("v25.9.0", line);
        assert_eq!(printed.split_once(": ").map(|(_, reason)| reason), Some(advice), "{line}");
    }
}

#[test]
fn a_failed_part_of_the_set_up_prints_its_reason_before_the_final_list_of_failures() {
    let printed = xtask("v24.21.0", "test --only fmt");
    let (early, _) = printed.split_once("FAILED").expect("the set-up fails");
    assert!(early.contains("the first one in PATH is v24.21.0"), "{printed}");
}

#[test]
fn a_missing_wasm32_target_that_rustup_cannot_add_is_an_error_with_the_command_to_run() {
    let printed = xtask("v26.1.0", "test --only no-std");
    assert!(printed.contains("the server is unreachable"), "{printed}");
    assert!(printed.contains("run: rustup target add wasm32-unknown-unknown"), "{printed}");
}

/// Returns what xtask prints in an empty folder, for a user whose Node has that `version`.
fn xtask(version: &str, line: &str) -> String {
    static FOLDER_LOCK: Mutex<()> = Mutex::new(());
    let _lock = FOLDER_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join("user-node");
    write_script(&root.join("user/node"), &format!("echo {version}"));
    write_script(&root.join("user/cargo"), "echo cargo sees $(node); exit 1");
    write_script(&root.join("user/rustc"), "echo sysroot-without-targets");
    write_script(&root.join("user/rustup"), "echo the server is unreachable; exit 1");
    write_script(&root.join("system/node"), "echo v26.0.0");
    let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
        .args(line.split(' '))
        .env_clear()
        .env("PATH", root.join("user"))
        .env("CHROMEDRIVER", root.join("system/chromedriver"))
        .env("GECKODRIVER", root.join("system/geckodriver"))
        .env("CARGO_MANIFEST_DIR", root.join("xtask"))
        .output()
        .expect("it can be started");
    String::from_utf8_lossy_owned([output.stdout, output.stderr].concat())
}

fn write_script(file: &Path, command: &str) {
    fs::create_dir_all(file.parent().expect("it lies in a folder"))
        .and_then(|()| fs::write(file, format!("#!/bin/sh\n{command}\n")))
        .and_then(|()| fs::set_permissions(file, Permissions::from_mode(0o755)))
        .expect("target/ is writable");
}
