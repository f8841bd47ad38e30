//! Installs pinned tools in `target/xtask/tools/bin`, regardless of the versions that the machine
//! has: the wasm-bindgen programs, and for the tests wasm-pack, cargo-deny and Firefox's WebDriver.
//! Tools that must be compiled get a debug build, which takes a fraction of the time.

use std::env::{self, consts::EXE_EXTENSION};
use std::path::PathBuf;

use super::{conda, link};
use crate::failure::Failure;
use crate::project::Project;
use crate::shell::{Tool, find};
use crate::stamp::{Stamp, fingerprint};

/// Compiles `bind`, which generates a module's glue code. If `with_runner`, it compiles the
/// wasm-bindgen CLI and test runner instead.
pub(super) fn bindgen(project: &Project, with_runner: bool) -> Result<String, Failure> {
    let version = project.locked_version("Cargo.lock", "wasm-bindgen")?;
    if project.locked_version("xtask/bindgen/Cargo.lock", "wasm-bindgen-cli")? != version {
        return Err(Failure::new(format!(
            "Cargo.lock has wasm-bindgen {version}, and its programs work with no other version; \
             in xtask/bindgen run: cargo update wasm-bindgen-cli --precise {version}"
        )));
    }
    let programs: &[&str] = if with_runner { &RUNNER } else { &["bind"] };
    let installed: Vec<PathBuf> = programs.iter().map(|name| bin(project, name)).collect();
    let wanted = fingerprint(project, &["xtask/bindgen/Cargo.lock", "xtask/bindgen/src"], &[]);
    Stamp::of(project, programs[0]).make(&wanted, &installed, || {
        let compiled = project.work_dir("bindgen");
        Tool::new(project, "cargo")
            .args(["build", "--locked", "--manifest-path=xtask/bindgen/Cargo.toml"])
            .args(with_runner.then_some("--features=runner"))
            .args(programs.iter().flat_map(|name| ["--bin", name]))
            .env("CARGO_TARGET_DIR", &compiled)
            .logged(project, programs[0])?;
        for name in programs {
            link(
                &compiled.join("debug").join(name).with_extension(EXE_EXTENSION),
                &bin(project, name),
            )?;
        }
        Ok(format!("{version} compiled"))
    })
}

const RUNNER: [&str; 2] = ["wasm-bindgen", "wasm-bindgen-test-runner"];

/// The other programs and their versions.
const PROGRAMS: [(&str, &str); 3] =
    [("wasm-pack", "0.14.0"), ("cargo-deny", "0.19.0"), ("geckodriver", "0.37.1")];

/// Installs [`PROGRAMS`] from conda-forge. Without conda it compiles them, which takes a minute
/// each.
pub(super) fn ensure(project: &Project) -> Result<String, Failure> {
    let is_given = |name| name == "geckodriver" && env::var_os("GECKODRIVER").is_some();
    let needed: Vec<_> = PROGRAMS.into_iter().filter(|(name, _)| !is_given(*name)).collect();
    let packages = PROGRAMS.map(|(name, version)| format!("{name}={version}"));
    let installed: Vec<PathBuf> = needed.iter().map(|(name, _)| bin(project, name)).collect();
    Stamp::of(project, "tools").make(&packages.join(" "), &installed, || {
        let folder = project.work_dir("tools-built");
        if !conda::install(project, &folder, &packages.each_ref().map(String::as_str), "tools") {
            for (name, version) in &needed {
                Tool::new(project, "cargo")
                    .args(["install", name, "--version", version, "--locked", "--debug", "--root"])
                    .arg(&folder)
                    .logged(project, name)?;
            }
        }
        for (name, _) in &needed {
            link(&folder.join("bin").join(name), &bin(project, name))?;
        }
        Ok("installed".into())
    })
}

/// Installs a program from conda-forge, unless the machine already has it.
pub(super) fn prebuilt(project: &Project, name: &str, version: &str) -> Result<String, Failure> {
    if find(project, name).is_some() {
        return Ok("is there".into());
    }
    let folder = project.work_dir(name);
    if !conda::install(project, &folder, &[&format!("{name}={version}")], name) {
        return Err(Failure::new(format!(
            "{name} is missing: install micromamba, or {name} itself"
        )));
    }
    link(&folder.join("bin").join(name), &bin(project, name))?;
    Ok("installed".into())
}

/// Links the programs that `wasm-pack test` needs into cargo's `bin` folder, so that the command
/// works outside xtask. A program that the machine already has is left alone.
pub(super) fn put_in_path(project: &Project) -> Result<String, Failure> {
    let path = env::var_os("PATH").unwrap_or_default();
    let is_in_path = |name: &str| env::split_paths(&path).any(|one| one.join(name).is_file());
    let folder = super::cargo_home().join("bin");
    let wanted = ["wasm-pack", "geckodriver", RUNNER[0], RUNNER[1]].into_iter();
    let missing: Vec<&str> = wanted
        .filter(|name| !is_in_path(name) && !folder.join(name).exists())
        .filter(|name| bin(project, name).exists())
        .collect();
    if missing.is_empty() {
        return Ok("has wasm-pack and what it starts".into());
    }
    for name in &missing {
        link(&bin(project, name), &folder.join(name))?;
    }
    Ok(format!("{} linked into {}", missing.join(", "), folder.display()))
}

fn bin(project: &Project, name: &str) -> PathBuf {
    project.work_dir("tools/bin").join(name).with_extension(EXE_EXTENSION)
}
