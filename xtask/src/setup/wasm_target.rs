//! Provides the wasm32-unknown-unknown target, in the first of three ways that works:
//!
//! 1. The pinned toolchain already has its std.
//! 2. rustup adds it, which is the usual way.
//! 3. Debian's compiler is used, if rustup's server is unreachable (`debian.rs`).
//!
//! `TIDECACHE_WASM_TARGET=debian` goes straight to the third way. Once that is set up, it is
//! preferred to the second, so that later calls do not wait for rustup's timeout.

use std::env;
use std::path::Path;

use super::debian;
use super::sysroot::has_std;
use crate::failure::Failure;
use crate::progress::say;
use crate::project::Project;
use crate::shell::Tool;

/// The compiler that builds for wasm32. Native builds always use the pinned toolchain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WasmCompiler {
    /// The toolchain that rust-toolchain.toml pins.
    Pinned,
    /// Debian's compiler, linked into rustup as `web`.
    Debian,
}

impl WasmCompiler {
    /// Returns the value of `RUSTUP_TOOLCHAIN` for commands that compile for wasm32, if it must be
    /// set. The variable also reaches the cargo that wasm-pack starts, which `+web` would not.
    pub(crate) fn rustup_toolchain(self) -> Option<&'static str> {
        match self {
            Self::Pinned => None,
            Self::Debian => Some(debian::TOOLCHAIN),
        }
    }

    /// Returns cargo, set to compile for wasm32.
    pub(crate) fn cargo(self, project: &Project) -> Tool {
        let cargo = without_host_flags(Tool::new(project, "cargo"));
        match self.rustup_toolchain() {
            Some(toolchain) => cargo.env("RUSTUP_TOOLCHAIN", toolchain),
            None => cargo,
        }
    }
}

/// Removes the user's compiler flags from a program that compiles for wasm32, since they are meant
/// for the host's CPU and linker. Even when empty, this variable overrides `RUSTFLAGS`,
/// `CARGO_BUILD_RUSTFLAGS` and cargo's configuration.
pub(crate) fn without_host_flags(tool: Tool) -> Tool {
    tool.env("CARGO_ENCODED_RUSTFLAGS", "")
}

/// Returns the compiler to use, and a description of how it got the target. Debian's compiler is
/// installed only if `may_install`, which is false for an install of the package from git.
pub(super) fn ensure(
    project: &Project,
    may_install: bool,
) -> Result<(WasmCompiler, String), Failure> {
    let forced = match env::var("TIDECACHE_WASM_TARGET").as_deref() {
        Ok("debian") => true,
        Ok(other) if !other.is_empty() => {
            let message = format!("TIDECACHE_WASM_TARGET={other}: only `debian` is known");
            return Err(Failure::new(message));
        }
        _ => false,
    };
    if !forced && pinned_has_target(project)? {
        return Ok((WasmCompiler::Pinned, "the pinned toolchain has it".into()));
    }
    if debian::is_current(project) {
        return Ok((
            WasmCompiler::Debian,
            format!("Debian's compiler, cargo +{}", debian::TOOLCHAIN),
        ));
    }
    let refusal = if forced {
        "TIDECACHE_WASM_TARGET asks for Debian's compiler".to_string()
    } else {
        match rustup_add(project) {
            Ok(()) => return Ok((WasmCompiler::Pinned, "added by rustup".into())),
            Err(refusal) => refusal.to_string(),
        }
    };
    if !(forced || may_install && cfg!(target_os = "linux")) {
        return Err(Failure::new(format!("{refusal}\n{ADVICE}")));
    }
    say(refusal.lines().next().unwrap_or_default());
    debian::install(project).map_err(|failure| Failure::new(format!("{failure}\n{ADVICE}")))?;
    Ok((WasmCompiler::Debian, format!("built for Debian's compiler, cargo +{}", debian::TOOLCHAIN)))
}

/// Returns whether the toolchain that plain cargo uses has std for wasm32.
fn pinned_has_target(project: &Project) -> Result<bool, Failure> {
    let sysroot = Tool::new(project, "rustc").args(["--print", "sysroot"]).output()?;
    Ok(has_std(Path::new(&sysroot)))
}

/// Adds the target with rustup, which times out by itself if its server is unreachable.
fn rustup_add(project: &Project) -> Result<(), Failure> {
    let rustup = Tool::new(project, "rustup").args(["target", "add", "wasm32-unknown-unknown"]);
    rustup.logged(project, "rustup-target-add").map(drop)
}

/// The advice for the user when the target cannot be installed on this machine.
const ADVICE: &str = "elsewhere, with a network: rustup target add wasm32-unknown-unknown";
