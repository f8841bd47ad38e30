//! What a line of the table of test steps holds.

use super::count::Counting;
use crate::setup::Prerequisite;

/// One line of the table.
pub(super) struct Step {
    /// What `--only` calls it.
    pub(super) name: &'static str,
    /// One line for `--list`.
    pub(super) about: &'static str,
    /// Which command runs it.
    pub(super) tier: Tier,
    /// How its tests are counted.
    pub(super) counting: Counting,
    /// What it waits for.
    pub(super) needs: &'static [Wait],
    /// Which files can break it: groups of paths, of which the last that fits decides; `!` says no,
    /// `*` stands for any beginning.
    pub(super) affected_by: &'static [&'static [&'static str]],
    /// Its commands, all of which run.
    pub(super) commands: &'static [&'static str],
}

/// Which command runs a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    /// `cargo xtask test`. It needs Rust and Node only.
    Quick,
    /// `npm test`, with a few seeds on the development bundle; `--all` runs it with all seeds on
    /// the release, but leaves out what has just passed and would be the same.
    Npm,
    /// `cargo xtask test --all` alone.
    Wide,
    /// `cargo xtask soak matrix`: sets of features and profiles that compile the crate once more
    /// each, and what repeats a test of `--all` with another runtime, client or thread count.
    Matrix,
}

impl Tier {
    /// Returns whether its steps always run on the release, with all seeds.
    pub(super) fn is_thorough(self) -> bool {
        matches!(self, Self::Wide | Self::Matrix)
    }
}

/// What a step waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// The package in `pkg/`; with a release also the playground.
    Package,
    /// The native server, tests and examples with all features, which are compiled once for all.
    Programs,
    /// Its turn with cargo, which compiles one thing at a time.
    Cargo,
    /// A part of the set-up.
    Setup(Prerequisite),
}
