//! `cargo xtask soak fuzz`: runs the targets of `fuzz/`, one after the other.
//!
//! Each target first writes valid inputs to `fuzz/corpus`, where later runs continue. An input that
//! fails is saved in `fuzz/artifacts`. Git ignores both folders.

use std::fs;
use std::path::Path;
use std::time::Instant;

use crate::failure::Failure;
use crate::project::Project;
use crate::shell::{Printed, Tool, find, last_lines, require_unix};

/// The maximum run time of a target. xtask kills a program as hanging after 20 minutes of CPU.
const SECONDS_MAX: u32 = 1_000;

/// Runs each target for `seconds`. `only` names targets, separated by commas; empty for all.
pub(crate) fn run(project: &Project, seconds: &str, only: &str) -> Result<(), Failure> {
    require_unix()?;
    let Some(seconds) = seconds.parse().ok().filter(|it| (1..=SECONDS_MAX).contains(it)) else {
        let remedy = "to fuzz for longer, repeat the command, which continues the last run";
        return Err(Failure::new(format!("--seconds must be from 1 to {SECONDS_MAX}; {remedy}")));
    };
    let manifest = project.read("fuzz/Cargo.toml")?;
    let targets = select(&manifest, only)?;
    if find(project, "cargo-fuzz").is_none() {
        return Err(Failure::new("cargo-fuzz is missing; run: cargo install cargo-fuzz --locked"));
    }
    let host = Tool::new(project, "rustc").args(["--print", "host-tuple"]).output()?;
    let built = project.path("fuzz/target");
    // The parsers are safe Rust, so they need no sanitizer, and therefore no nightly compiler.
    Tool::new(project, "cargo")
        .args(["fuzz", "build", "--sanitizer", "none", "--codegen-units", "16", "--target", &host])
        .arg("--target-dir")
        .arg(&built)
        .inherited()?;
    let programs = built.join(host).join("release");
    let mut failed = Vec::new();
    for target in targets {
        if !passes(project, target, &programs.join(target), seconds)? {
            failed.push(target);
        }
    }
    if failed.is_empty() {
        return Ok(());
    }
    let remedy = format!("repeat one with: {}/TARGET fuzz/artifacts/FILE", programs.display());
    Err(Failure::new(format!("inputs have failed in {}; {remedy}", failed.join(", "))))
}

/// Runs one target, prints its result, and returns whether no input has failed.
fn passes(project: &Project, target: &str, program: &Path, seconds: u32) -> Result<bool, Failure> {
    let corpus = project.path("fuzz/corpus").join(target);
    for folder in [&corpus, &project.path("fuzz/artifacts")] {
        fs::create_dir_all(folder).map_err(|error| Failure::writing(folder, &error))?;
    }
    let (log, started) = (project.log(&format!("fuzz-{target}")), Instant::now());
    let Printed { text, success, cpu_seconds } = Tool::new(project, &program.to_string_lossy())
        .arg(format!("-max_total_time={seconds}"))
        .arg(format!("-artifact_prefix=fuzz/artifacts/{target}-"))
        .args(["-timeout=240", "-print_final_stats=1", "-entropic_scale_per_exec_time=1"])
        .arg(&corpus)
        .env("FUZZ_SEEDS", &corpus)
        // A backtrace would push the message out of the last lines.
        .env("RUST_BACKTRACE", "0")
        .printing_to(&log)?;
    let executions = text.lines().find_map(|line| line.strip_prefix(EXECUTIONS));
    let cpu = cpu_seconds.map_or(String::new(), |seconds| format!(", {seconds:.0} s of CPU"));
    println!(
        "{target}: {}, {} executions in {} s{cpu}",
        if success { "ok" } else { "FAILED" },
        executions.map_or("?", str::trim),
        started.elapsed().as_secs(),
    );
    if !success {
        println!("{}:\n{}", log.display(), last_lines(&text, 20));
    }
    Ok(success)
}

const EXECUTIONS: &str = "stat::number_of_executed_units:";

/// Returns the targets that `only` names, or all those of the manifest.
fn select<'a>(manifest: &'a str, only: &'a str) -> Result<Vec<&'a str>, Failure> {
    let name_in = |line: &'a str| line.strip_circumfix("path = \"targets/", ".rs\"");
    let all: Vec<&str> = manifest.lines().filter_map(name_in).collect();
    if only.is_empty() {
        return Ok(all);
    }
    match only.split(',').find(|name| !all.contains(name)) {
        Some(name) => Err(Failure::new(format!("no target `{name}`; use {}", all.join(", ")))),
        None => Ok(only.split(',').collect()),
    }
}

#[test]
fn every_file_of_the_folder_is_a_target_and_other_names_are_rejected() {
    let project = Project::locate();
    let manifest = project.read("fuzz/Cargo.toml").expect("it exists");
    let files = fs::read_dir(project.path("fuzz/targets")).expect("it exists").count();
    assert_eq!(select(&manifest, "").expect("all").len(), files);
    assert_eq!(select(&manifest, "values,resp").expect("both exist"), ["values", "resp"]);
    assert!(select(&manifest, "resp,rest").is_err());
}
