//! xtask still accepts the command lines of released versions, which scripts, notes and CI use.
//!
//! No command does any work, because it runs without a repository or programs to start. An accepted
//! command line fails for that reason. A rejected one prints the same as with an unknown argument.

use std::fs;
use std::path::Path;
use std::process::Command;

const STRANGE: &str = "--no-such-argument";

/// The commands that pass their arguments on to another program.
const OTHERS: [&str; 2] = ["bench", "hit-ratio"];

#[test]
fn command_lines_of_released_versions_are_accepted() {
    each_line(|words| {
        let with = |more: &[&str]| said(env!("CARGO_BIN_EXE_xtask"), &[words, more].concat());
        let verb = words[0];
        if OTHERS.contains(&verb) {
            let unknown = said(env!("CARGO_BIN_EXE_xtask"), &[STRANGE]).text;
            return said(env!("CARGO_BIN_EXE_xtask"), &[verb]).text
                != unknown.replace(STRANGE, verb);
        }
        let plain = with(&[]);
        let is_taken = plain.is_success || plain.text != with(&[STRANGE]).text;
        is_taken && !plain.text.contains("no test step")
    });
}

#[cfg(feature = "replay")]
#[test]
fn hit_ratio_arguments_of_released_versions_are_accepted() {
    each_line(|words| {
        // Arguments are parsed in order, so an error about the last one shows the others are valid.
        let said = || said(env!("CARGO_BIN_EXE_hit-ratio"), &[&words[1..], &[STRANGE]].concat());
        words[0] != "hit-ratio" || said().text.contains(STRANGE)
    });
}

/// Checks the command lines of every released version, and fails with the rejected ones.
fn each_line(is_taken: impl Fn(&[&str]) -> bool) {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released");
    let mut versions = 0;
    for entry in fs::read_dir(released).expect("the released versions are there") {
        let folder = entry.expect("a folder can be read").path();
        let Ok(list) = fs::read_to_string(folder.join("xtask.txt")) else { continue };
        versions += 1;
        let lines = list.lines().filter(|line| !line.starts_with('#'));
        let refused: Vec<&str> =
            lines.filter(|line| !is_taken(&line.split(' ').collect::<Vec<_>>())).collect();
        let version = folder.file_name().unwrap_or_default().to_string_lossy();
        assert!(
            refused.is_empty(),
            "scripts that call `cargo xtask` of {version} so no longer work:\n{}",
            refused.join("\n")
        );
    }
    assert!(versions > 0, "no list of a released version was found");
}

/// The exit status and the output of a program.
struct Said {
    is_success: bool,
    text: String,
}

/// Runs a program in an empty folder, with no other programs in its PATH.
fn said(program: &str, arguments: &[&str]) -> Said {
    let nowhere = Path::new(env!("CARGO_TARGET_TMPDIR")).join("nowhere");
    fs::create_dir_all(nowhere.join("xtask")).expect("a folder");
    let output = Command::new(program)
        .args(arguments)
        .current_dir(&nowhere)
        .env_clear()
        .env("PATH", nowhere.join("xtask"))
        .env("HOME", &nowhere)
        .env("CARGO_MANIFEST_DIR", nowhere.join("xtask"))
        .output()
        .expect("it can be started");
    let streams = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&streams).into_owned();
    Said { is_success: output.status.success(), text }
}
