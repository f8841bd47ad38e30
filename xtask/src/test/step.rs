//! The definition of a test step.

use super::count::Counting;
use crate::setup::Prerequisite;

/// One row of the step table in `steps.rs`.
pub(super) struct Step {
    /// The name for `--only`.
    pub(super) name: &'static str,
    /// One line for `--list`.
    pub(super) about: &'static str,
    /// Which command runs it.
    pub(super) tier: Tier,
    /// How its tests are counted.
    pub(super) counting: Counting,
    /// Its prerequisites.
    pub(super) needs: &'static [Wait],
    /// The files that can break it, as groups of patterns. In each group, the last match decides. A
    /// leading `!` excludes a file, and a leading `*` matches any prefix.
    pub(super) affected_by: &'static [&'static [&'static str]],
    /// Its commands. All of them run, even after a failure.
    pub(super) commands: &'static [&'static str],
}

/// Which command runs a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    /// `cargo xtask test`. It needs Rust and Node only.
    Quick,
    /// `npm test`, with a few seeds on the development bundle. `--all` runs these steps with all
    /// seeds on the release, but skips tests that have just passed and would not differ.
    Npm,
    /// Only `cargo xtask test --all`.
    Wide,
    /// `cargo xtask soak matrix`: feature sets and profiles that each recompile the crate, and
    /// steps that repeat a test of `--all` with another runtime, client or thread count.
    Matrix,
}

impl Tier {
    /// Returns whether its steps always run on the release, with all seeds.
    pub(super) fn is_thorough(self) -> bool {
        matches!(self, Self::Wide | Self::Matrix)
    }
}

/// A prerequisite that a step waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// The package in `pkg/`; with a release also the playground.
    Package,
    /// The native server, tests and examples with all features, compiled once for all steps.
    Programs,
    /// A turn to use cargo, which runs only one compilation at a time.
    Cargo,
    /// A part of the set-up.
    Setup(Prerequisite),
}
