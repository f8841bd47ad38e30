//! Installs prebuilt programs from conda-forge.

use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use crate::project::Project;
use crate::shell::{Tool, find};

/// Serializes installs, because concurrent ones would write to the same package cache.
static ALONE: Mutex<()> = Mutex::new(());

/// The package managers for conda-forge, the smallest first.
const MANAGERS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// Installs `packages` in `folder`, and returns whether that succeeded. On failure, the folder is
/// removed, and the log called `log` has the reason.
pub(super) fn install(project: &Project, folder: &Path, packages: &[&str], log: &str) -> bool {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let _ = fs::remove_dir_all(folder);
    let Some(manager) = MANAGERS.into_iter().find(|name| find(project, name).is_some()) else {
        return false;
    };
    let created = Tool::new(project, manager)
        .args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"])
        .arg("--prefix")
        .arg(folder)
        .args(packages)
        .logged(project, log);
    if created.is_err() {
        let _ = fs::remove_dir_all(folder);
    }
    created.is_ok()
}
