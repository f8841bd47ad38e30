//! Provides the wasm32-unknown-unknown target: rustup adds it, unless the toolchain already has it.

use std::fs;
use std::path::Path;

use crate::failure::Failure;
use crate::project::Project;
use crate::shell::Tool;

const TARGET: &str = "wasm32-unknown-unknown";

/// Adds the target if it is missing, and describes the outcome.
pub(super) fn ensure(project: &Project) -> Result<String, Failure> {
    let sysroot = Tool::new(project, "rustc").args(["--print", "sysroot"]).output()?;
    if has_std(Path::new(&sysroot)) {
        return Ok("the pinned toolchain has it".into());
    }
    // rustup times out by itself if its server is unreachable.
    let rustup = Tool::new(project, "rustup").args(["target", "add", TARGET]);
    match rustup.logged(project, "rustup-target-add") {
        Ok(_) => Ok("added by rustup".into()),
        Err(failure) => Err(Failure::new(format!(
            "{failure}\nthe build needs Rust's target {TARGET}; \
             with rustup and a network, run: rustup target add {TARGET}"
        ))),
    }
}

/// Removes the user's compiler flags from a program that compiles for wasm32, since they are meant
/// for the host's CPU and linker. Even when empty, this variable overrides `RUSTFLAGS`,
/// `CARGO_BUILD_RUSTFLAGS` and cargo's configuration.
pub(crate) fn without_host_flags(tool: Tool) -> Tool {
    tool.env("CARGO_ENCODED_RUSTFLAGS", "")
}

/// Returns whether `sysroot` holds a std for wasm32.
fn has_std(sysroot: &Path) -> bool {
    let is_std = |file: fs::DirEntry| file.file_name().to_string_lossy().starts_with("libstd-");
    let folder = sysroot.join("lib/rustlib").join(TARGET).join("lib");
    fs::read_dir(folder).is_ok_and(|files| files.flatten().any(is_std))
}
