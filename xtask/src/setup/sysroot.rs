//! The wasm32 target in a compiler's sysroot.

use std::path::Path;

/// Returns whether `sysroot` holds a std for wasm32.
pub(super) fn has_std(sysroot: &Path) -> bool {
    let is_std = |name: &str| name.starts_with("libstd-");
    std::fs::read_dir(target_folder(sysroot).join("lib")).is_ok_and(|mut entries| {
        entries.any(|entry| entry.is_ok_and(|file| is_std(&file.file_name().to_string_lossy())))
    })
}

/// Returns the folder of the wasm32 target in `sysroot`.
pub(super) fn target_folder(sysroot: &Path) -> std::path::PathBuf {
    sysroot.join("lib/rustlib/wasm32-unknown-unknown")
}
