//! Paths: the repository's root and the folders that xtask writes to.

use std::fs::{self, File};
use std::path::{MAIN_SEPARATOR, Path, PathBuf};
use std::{env, io};

use crate::failure::Failure;

/// The checkout this xtask works on.
pub(crate) struct Project {
    root: PathBuf,
}

impl Project {
    /// Returns the checkout, no matter in which of its folders cargo was called.
    ///
    /// `cargo run` passes the current location. The compiled-in path may be outdated, because a
    /// checkout that was renamed or copied with its target/ is not recompiled.
    pub(crate) fn locate() -> Self {
        let running = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
        let manifest_folder = running.unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
        let root = manifest_folder.parent().expect("xtask/ lies in the root");
        Self { root: root.to_path_buf() }
    }

    /// Treats the folder `root` as a checkout, for tests.
    #[cfg(test)]
    pub(crate) fn at(root: PathBuf) -> Self {
        Self { root }
    }

    /// Returns the root joined with `relative`, with the system's separators.
    pub(crate) fn path(&self, relative: &str) -> PathBuf {
        self.root.join(relative).components().collect()
    }

    /// Returns the path of `file` from the root, with `/` between its parts on every system.
    pub(crate) fn relative(&self, file: &Path) -> Option<String> {
        Some(file.strip_prefix(&self.root).ok()?.to_str()?.replace(MAIN_SEPARATOR, "/"))
    }

    /// Returns the repository's root.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Returns a path in xtask's working folder, which holds stamps, logs and tools.
    pub(crate) fn work_dir(&self, relative: &str) -> PathBuf {
        self.path(&format!("target/xtask/{relative}"))
    }

    /// Returns the path of the log called `name`.
    pub(crate) fn log(&self, name: &str) -> PathBuf {
        self.work_dir("logs").join(format!("{name}.log"))
    }

    /// Waits for the lock called `name`. It is held until the file is dropped or the process ends.
    pub(crate) fn lock(&self, name: &str) -> Result<File, Failure> {
        self.with_lock_file(name, |file| file.lock().map(|()| file))
    }

    /// Like [`Self::lock`], but takes a shared lock, which any number of processes can hold.
    pub(crate) fn lock_shared(&self, name: &str) -> Result<File, Failure> {
        self.with_lock_file(name, |file| file.lock_shared().map(|()| file))
    }

    /// Like [`Self::lock`], but returns `None` instead of waiting.
    pub(crate) fn try_lock(&self, name: &str) -> Result<Option<File>, Failure> {
        self.with_lock_file(name, |file| Ok(file.try_lock().is_ok().then_some(file)))
    }

    fn with_lock_file<T>(
        &self,
        name: &str,
        lock: impl FnOnce(File) -> io::Result<T>,
    ) -> Result<T, Failure> {
        let path = self.work_dir("locks").join(name.replace([':', ' '], "-"));
        let open =
            || File::options().read(true).write(true).create(true).truncate(false).open(&path);
        let file = fs::create_dir_all(self.work_dir("locks")).and_then(|()| open());
        file.and_then(lock).map_err(|error| Failure::writing(&path, &error))
    }

    /// Returns the text of a file of the repository.
    pub(crate) fn read(&self, relative: &str) -> Result<String, Failure> {
        fs::read_to_string(self.path(relative))
            .map_err(|error| Failure::new(format!("cannot read {relative}: {error}")))
    }

    /// Returns the version of `package` in the lock file `file`.
    pub(crate) fn locked_version(&self, file: &str, package: &str) -> Result<String, Failure> {
        locked_version(&self.read(file)?, package)
            .ok_or_else(|| Failure::new(format!("{file} has no package `{package}`")))
    }
}

/// Returns the version that follows the name of `package` in the text of a Cargo.lock.
fn locked_version(lock: &str, package: &str) -> Option<String> {
    let name = format!("name = \"{package}\"");
    let mut lines = lock.lines().skip_while(|line| *line != name);
    lines.next()?;
    let version = lines.next()?.strip_circumfix("version = \"", '"')?;
    Some(version.to_string())
}

#[cfg(test)]
mod tests {
    use super::locked_version;

    #[test]
    fn locked_version_is_the_one_of_that_package_and_not_of_a_longer_name() {
        let lock = "[[package]]\nname = \"wasm-bindgen-macro\"\nversion = \"0.1.0\"\n\n\
                    [[package]]\nname = \"wasm-bindgen\"\nversion = \"0.2.130\"\n";
        assert_eq!(locked_version(lock, "wasm-bindgen").as_deref(), Some("0.2.130"));
        assert_eq!(locked_version(lock, "wasm"), None);
    }
}
