//! What a line of the table of test steps holds.

use super::count::Counting;
use super::sources::PACKAGE;

/// What a step wants of cargo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cargo {
    /// Nothing.
    Unused,
    /// It compiles much of the time.
    Compiles,
    /// The native programs and tests, which are built once for all who want them.
    Programs,
}

/// One line of the table.
pub(super) struct Step {
    /// What `--only` calls it.
    pub(super) name: &'static str,
    /// One line for `--list`.
    pub(super) about: &'static str,
    /// How its tests are counted.
    pub(super) counting: Counting,
    /// What it wants of cargo.
    pub(super) cargo: Cargo,
    /// Which files can break it, for `--changed`: groups of paths, of which the last that fits
    /// decides; `!` says no, `*` stands for any beginning.
    pub(super) from: &'static [&'static [&'static str]],
    /// Its commands, all of which run.
    pub(super) commands: &'static [&'static str],
}

impl Step {
    /// Returns whether it uses what the build made.
    pub(super) fn uses_package(&self) -> bool {
        self.from.contains(&PACKAGE)
    }
}
