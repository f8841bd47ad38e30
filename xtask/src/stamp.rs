//! Stamps: small files in `target/xtask/stamps/` that record the inputs of a build step.
//!
//! A step is skipped if its stamp matches its current inputs. Fingerprints hash contents instead of
//! modification times, because a fresh checkout gives every file a new time. The hash is std's
//! `SipHash` with fixed keys. It may change with a new compiler, which only causes a rebuild.

use std::collections::hash_map::DefaultHasher;
use std::fs;
use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};

use crate::failure::Failure;
use crate::project::Project;

/// The record of one build step's inputs.
pub(crate) struct Stamp {
    file: PathBuf,
}

impl Stamp {
    /// Returns the stamp called `name`, whether it exists or not.
    pub(crate) fn of(project: &Project, name: &str) -> Self {
        Self { file: project.work_dir("stamps").join(name) }
    }

    /// Returns what was last written, without the final line break.
    pub(crate) fn read(&self) -> Option<String> {
        fs::read_to_string(&self.file).ok().map(|text| text.trim_end().to_string())
    }

    /// Returns whether the stamp holds `content`.
    pub(crate) fn is(&self, content: &str) -> bool {
        self.read().as_deref() == Some(content)
    }

    /// Runs `work` unless the stamp is `wanted` and all of `outputs` exist. Returns the summary
    /// from `work`, or "unchanged".
    pub(crate) fn make(
        &self,
        wanted: &str,
        outputs: &[PathBuf],
        work: impl FnOnce() -> Result<String, Failure>,
    ) -> Result<String, Failure> {
        if self.is(wanted) && outputs.iter().all(|output| output.exists()) {
            return Ok("unchanged".into());
        }
        // Clear the stamp first, so that half-written outputs do not count as up to date.
        self.write("")?;
        let said = work()?;
        self.write(wanted)?;
        Ok(said)
    }

    /// Records `content`. Call it after the step has succeeded, so that a crashed step is repeated.
    pub(crate) fn write(&self, content: &str) -> Result<(), Failure> {
        let folder = self.file.parent().expect("a stamp lies in stamps/");
        fs::create_dir_all(folder)
            .and_then(|()| fs::write(&self.file, format!("{content}\n")))
            .map_err(|error| Failure::writing(&self.file, &error))
    }
}

/// Returns a fingerprint of `settings`, and of the names and contents of `inputs`, which are files
/// or folders under the root. Creating a missing input changes the fingerprint.
pub(crate) fn fingerprint(project: &Project, inputs: &[&str], settings: &[&str]) -> String {
    let mut hasher = DefaultHasher::new();
    settings.hash(&mut hasher);
    for input in inputs {
        for file in files_below(&project.path(input)) {
            file.trim_prefix(project.root()).hash(&mut hasher);
            fs::read(&file).ok().hash(&mut hasher);
        }
    }
    format!("{:016x}", hasher.finish())
}

/// Returns every file below `path` in a fixed order, or `path` itself when it is not a folder.
pub(crate) fn files_below(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else { return vec![path.to_path_buf()] };
    let mut children: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    children.sort();
    children.iter().flat_map(|child| files_below(child)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Stamp, fingerprint};
    use crate::project::Project;

    #[test]
    fn fingerprint_is_repeatable_and_depends_on_settings_and_files() {
        let project = Project::locate();
        let once = fingerprint(&project, &["xtask/src", "xtask/Cargo.toml"], &["-O3"]);
        assert_eq!(once, fingerprint(&project, &["xtask/src", "xtask/Cargo.toml"], &["-O3"]));
        assert_ne!(once, fingerprint(&project, &["xtask/src", "xtask/Cargo.toml"], &["-Oz"]));
        assert_ne!(once, fingerprint(&project, &["xtask/src"], &["-O3"]));
    }

    #[test]
    fn stamp_is_what_was_written_last() {
        let stamp = Stamp::of(&Project::locate(), "unit-test");
        stamp.write("one").expect("target/ is writable");
        stamp.write("two").expect("target/ is writable");
        assert!(stamp.is("two"));
        assert!(!stamp.is("one"));
        assert!(!Stamp::of(&Project::locate(), "never-written").is(""));
    }
}
