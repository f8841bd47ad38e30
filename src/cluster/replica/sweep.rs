//! Removes the records that a clear has hidden.
//!
//! A clear only raises a floor, however many records it covers. The sweep then scans the table in
//! steps: one with the clear, one before each write, so that new entries reuse the space of cleared
//! ones, and more whenever the caller runs [`Replica::sweep`].

use super::Replica;
use super::floors::NAMESPACES_MAX;
use super::key_table::{ENTRY_BYTES, Usage};
use crate::cluster::wire::Version;

/// The progress of the sweep.
#[derive(Debug, Default)]
pub(super) struct Sweep {
    /// The number of complete passes.
    passes: u64,
    /// The number of passes after which no hidden record is left.
    passes_due: u64,
    /// The next place of this pass.
    next: usize,
}

impl Replica {
    /// Whether records of a clear may be left.
    pub(crate) const fn is_sweeping(&self) -> bool {
        self.sweep.passes < self.sweep.passes_due
    }

    /// Removes the hidden records among the next `count` places. O(count).
    pub(crate) fn sweep(&mut self, count: usize) {
        if !self.is_sweeping() {
            return;
        }
        let Self { table, floors, sweep, .. } = self;
        let end = table.places().min(sweep.next + count);
        for place in sweep.next..end {
            table.forget_if(place, |key, version| version <= floors.cleared_of(key));
        }
        sweep.next = end;
        if end == table.places() {
            (sweep.passes, sweep.next) = (sweep.passes + 1, 0);
        }
    }

    /// Returns the usage of the records that are not hidden. O(1); O(keys) during a sweep.
    pub(crate) fn usage(&self) -> Usage {
        if self.is_sweeping() {
            self.table.usage_of(|key, version| version > self.floors.cleared_of(key))
        } else {
            self.table.usage()
        }
    }

    /// Hides the records of `namespace` up to `version`, and begins to remove them.
    pub(super) fn hide(&mut self, namespace: &[u8], version: Version) {
        // A pass in progress has already skipped some of the records, so another is needed.
        self.sweep.passes_due = self.sweep.passes + 1 + u64::from(self.sweep.next > 0);
        self.floors.raise(namespace, version, self.sweep.passes_due);
        self.sweep(CLEAR_PLACES + self.table.places() / CLEARS_A_PASS);
        self.floors.bound(self.sweep.passes);
    }

    /// Sweeps before a write, far enough to free space for `value` if all keys were cleared.
    #[inline]
    pub(super) fn sweep_for(&mut self, value: Option<&[u8]>) {
        if self.is_sweeping() {
            self.sweep(WRITE_PLACES + value.map_or(0, <[u8]>::len) / ENTRY_BYTES as usize);
        }
    }
}

/// The minimum number of places that a clear and a write sweep.
const CLEAR_PLACES: usize = 1024;
const WRITE_PLACES: usize = 32;

/// This many clears complete a pass by themselves.
const CLEARS_A_PASS: usize = 500;

const _: () = assert!(2 * CLEARS_A_PASS < NAMESPACES_MAX, "a full list has a swept namespace");
