//! The error of every command.

use std::path::Path;
use std::{fmt, io};

/// Why a command could not do its work, in words for the person who called it.
#[derive(Clone, Debug)]
pub(crate) struct Failure(String);

impl Failure {
    /// Returns a failure that says `message`.
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }

    /// Returns the failure to write `path`.
    pub(crate) fn writing(path: &Path, error: &io::Error) -> Self {
        Self(format!("cannot write {}: {error}", path.display()))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}
