//! Builds std for wasm32 with Debian's compiler, for machines where rustup cannot reach its server.
//!
//! Debian has a compiler with the wasm back end (rustc-web) and the source of std with its
//! dependencies, but no std built for wasm32-unknown-unknown. Building an empty crate with
//! `-Zbuild-std` leaves all of std's rlibs in `deps/`. Once they are copied into the compiler's
//! sysroot, they work like any other target, and later builds need no flag. `test` is included
//! because wasm-bindgen-test needs it. A commit hash is saved next to the rlibs, to detect when apt
//! has installed another compiler, which would reject them.
//!
//! A folder of links to Debian's programs is then registered with rustup as the toolchain `web`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::sysroot::{has_std, target_folder};
use super::{apt_install, link};
use crate::failure::Failure;
use crate::project::Project;
use crate::shell::{Tool, find};

/// The rustup toolchain name of Debian's compiler.
pub(super) const TOOLCHAIN: &str = "web";

/// Returns whether the toolchain is linked and its std was built by the installed compiler.
pub(super) fn is_current(project: &Project) -> bool {
    let linked = debian_tool(project, "rustc").env("RUSTUP_TOOLCHAIN", TOOLCHAIN);
    let Ok(version) = linked.arg("-vV").output() else { return false };
    // rust-lld is a symlink into another package, so it exists only if both are installed.
    has_std(Path::new(SYSROOT))
        && Path::new("/usr/bin/rust-lld").exists()
        && fs::read_to_string(commit_file()).ok().as_deref() == field(&version, "commit-hash")
}

/// Installs Debian's packages, builds std and links the toolchain. This takes about two minutes.
pub(super) fn install(project: &Project) -> Result<(), Failure> {
    if find(project, "rustup").is_none() {
        return Err(Failure::new("rustup is not here, and Debian's compiler is used through it"));
    }
    if missing(project, PACKAGES) {
        apt_install(project, PACKAGES)?;
    }
    let version = Tool::new(project, "/usr/bin/rustc").arg("-vV").output()?;
    // rust-web-llvm links rust-lld to the lld of its LLVM version, but does not install that lld.
    let llvm = field(&version, "LLVM version").unwrap_or_default();
    let linker = format!("lld-{}", llvm.split('.').next().unwrap_or_default());
    if missing(project, &[&linker]) {
        apt_install(project, &[&linker])?;
    }
    let libraries = build_std(project)?;
    let commit = field(&version, "commit-hash").unwrap_or_default();
    put_into_sysroot(&libraries, commit).map_err(|error| write_error("the sysroot", &error))?;
    let folder = project.work_dir("debian-toolchain");
    link_programs(&folder)?;
    Tool::new(project, "rustup")
        .args(["toolchain", "link", TOOLCHAIN])
        .arg(&folder)
        .output()
        .map(|_| ())
}

/// Returns whether Debian lacks any of `packages`.
fn missing(project: &Project, packages: &[&str]) -> bool {
    let query = Tool::new(project, "dpkg-query").args(["-W", "-f=${db:Status-Abbrev}\n"]);
    let Ok(states) = query.args(packages).output() else { return true };
    states.lines().any(|state| state.trim() != "ii")
}

/// Builds an empty crate and all of std with it, and returns the folder of the libraries.
fn build_std(project: &Project) -> Result<PathBuf, Failure> {
    let folder = project.work_dir("debian-std");
    let write = || -> io::Result<()> {
        // Remove the output of an older compiler, which would otherwise be copied too.
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(folder.join(".cargo"))?;
        fs::write(folder.join("Cargo.toml"), EMPTY_MANIFEST)?;
        fs::write(folder.join("lib.rs"), "#![no_std]\n")?;
        fs::write(folder.join(".cargo/config.toml"), VENDORED)
    };
    write().map_err(|error| write_error("the empty crate", &error))?;
    debian_tool(project, "/usr/bin/cargo")
        .args(["build", "--offline", "--release", "--target", "wasm32-unknown-unknown"])
        .arg("-Zbuild-std=std,panic_abort,panic_unwind,proc_macro,test")
        .env("RUSTC", "/usr/bin/rustc")
        .env("RUSTC_BOOTSTRAP", "1")
        .env("CARGO_ENCODED_RUSTFLAGS", "-Cembed-bitcode=yes")
        .env("CARGO_TARGET_DIR", folder.join("target"))
        .folder(&folder)
        .logged(project, "debian-std")?;
    Ok(folder.join("target/wasm32-unknown-unknown/release/deps"))
}

/// Replaces the target's libraries with the ones in `built`. Fails if xtask did not install the
/// existing ones. The commit hash is written last, so the work is repeated after a crash.
fn put_into_sysroot(built: &Path, commit: &str) -> io::Result<()> {
    let target = target_folder(Path::new(SYSROOT)).join("lib");
    if target.exists() {
        if !commit_file().exists() {
            let wrong = format!("{} is not of this script; remove it first", target.display());
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, wrong));
        }
        fs::remove_dir_all(&target)?;
    }
    fs::create_dir_all(&target)?;
    fs::write(commit_file(), "unfinished")?;
    for entry in fs::read_dir(built)? {
        let name = entry?.file_name();
        let text = name.to_string_lossy();
        if text.ends_with(".rlib") && !text.starts_with("libempty") {
            fs::copy(built.join(&name), target.join(&name))?;
        }
    }
    fs::write(commit_file(), commit)
}

/// Makes a folder that looks like a toolchain to rustup.
fn link_programs(folder: &Path) -> Result<(), Failure> {
    for program in PROGRAMS {
        link(&Path::new("/usr/bin").join(program), &folder.join("bin").join(program))?;
    }
    link(Path::new("/usr/lib/rustlib"), &folder.join("lib/rustlib"))
}

/// Returns a tool without the environment variables through which rustup selects its compiler.
fn debian_tool(project: &Project, program: &str) -> Tool {
    Tool::new(project, program).without_env("RUSTUP_TOOLCHAIN").without_env("LD_LIBRARY_PATH")
}

/// Returns the value of a line `name: value` of `rustc -vV`.
fn field<'a>(version: &'a str, name: &str) -> Option<&'a str> {
    version.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

fn commit_file() -> PathBuf {
    target_folder(Path::new(SYSROOT)).join("tidecache-commit-hash")
}

fn write_error(what: &str, error: &io::Error) -> Failure {
    Failure::new(format!("cannot write {what}: {error}"))
}

/// Where Debian's rustc finds its libraries (`/usr/bin/rustc --print sysroot`).
const SYSROOT: &str = "/usr";

const PACKAGES: &[&str] =
    &["rustc-web", "cargo-web", "rust-web-src", "rust-web-clippy", "rustfmt-web", "rust-web-llvm"];

const PROGRAMS: &[&str] =
    &["rustc", "rustdoc", "cargo", "clippy-driver", "cargo-clippy", "rustfmt", "cargo-fmt"];

const EMPTY_MANIFEST: &str = "\
[package]
name = \"empty\"
version = \"0.0.0\"
edition = \"2021\"

[workspace]

[lib]
path = \"lib.rs\"

[profile.release]
panic = \"abort\"
";

/// Cargo configuration that uses the vendored dependencies in Debian's source of std.
const VENDORED: &str = "\
[source.crates-io]
replace-with = \"debian\"

[source.debian]
directory = \"/usr/lib/rustlib/src/rust/library/vendor\"
";

#[cfg(test)]
mod tests {
    use super::field;

    #[test]
    fn field_is_found_by_its_whole_name() {
        let version = "rustc 1.96.0\ncommit-hash: ac68\nhost: x86_64\nLLVM version: 22.1.8\n";
        assert_eq!(field(version, "commit-hash"), Some("ac68"));
        assert_eq!(field(version, "LLVM version"), Some("22.1.8"));
        assert_eq!(field(version, "LLVM"), None);
    }
}
