//! Keeps the writes of one client in their order, also if it does not wait for each.
//!
//! First rounds draw their versions in that order. A further round would break it:
//! 1. a set is sent, and then a delete of the same key;
//! 2. the set finds the newer version of another client, and the delete succeeds;
//! 3. the set draws a version above all that it has seen, and undoes the delete.
//!
//! So a write is *replaced* when a later write of its key or a clear begins, and then waits with
//! its further round. If all later writes have failed or need such a round too, they start their
//! rounds together, in their order. So each gets its own result.
//!
//! If a later write succeeds first, the replaced one succeeds with it, as if it had taken effect
//! just before. A delete that all replicas have refused then reports no removal: they do not tell
//! whether the later write has found an entry.
//!
//! A busy key may always have a later write, so that none gets its second round. So a replaced
//! write also succeeds when W replicas have reached a later write's version, if that is above the
//! version of its own second round. That round would have shown no more.

use alloc::vec::Vec;

use super::Coordinator;
use super::event::{Outcome, Output};
use super::operation::{Operation, Task};
use super::write::{Subject, Write};
use crate::cluster::replica::namespace_of;
use crate::cluster::wire::Version;
use crate::index::hash;

/// The sets and deletes that have begun and have no outcome.
#[derive(Debug, Default)]
pub(super) struct RunningWrites {
    /// Sorted by key and then by age.
    running: Vec<RunningWrite>,
    /// Those that have to start a further round before any other event, the oldest of a key last.
    due: Vec<u64>,
}

#[derive(Debug, Clone, Copy)]
struct RunningWrite {
    /// The hash of its key, under a hash key that only this client knows.
    key: u64,
    operation: u64,
    /// See [`Write::awaited`].
    awaited: Option<Version>,
}

/// What an event has done to a write, for the earlier ones.
#[derive(Debug, Clone, Copy)]
enum Progress {
    Began,
    /// W replicas have this version or a higher one.
    Reached(Version),
    Stored(Version),
    /// A clear that had begun has failed.
    ClearFailed,
}

impl RunningWrites {
    /// Records the state of a write. Returns the earlier writes of its key that `progress` affects.
    fn update(&mut self, write: RunningWrite, progress: Progress, has_ended: bool) -> Vec<u64> {
        let place = (write.key, write.operation);
        let found = self.running.binary_search_by(|it| (it.key, it.operation).cmp(&place));
        match found {
            Ok(at) if has_ended => _ = self.running.remove(at),
            Ok(at) => self.running[at] = write,
            Err(at) if !has_ended => self.running.insert(at, write),
            Err(_) => {}
        }
        let (Ok(at) | Err(at)) = found;
        let mut affected = Vec::new();
        for earlier in self.running[..at].iter().rev().take_while(|it| it.key == write.key) {
            let is_affected = match progress {
                // The writes before the last one are replaced already.
                Progress::Began => return alloc::vec![earlier.operation],
                Progress::Reached(version) => earlier.awaited.is_some_and(|it| it <= version),
                Progress::Stored(_) => true,
                Progress::ClearFailed => false,
            };
            // No write may outlast a later one that succeeds: its further round would undo that.
            if is_affected || !affected.is_empty() {
                affected.push(earlier.operation);
            }
        }
        affected.reverse();
        affected
    }

    /// Returns the next write whose turn has come.
    pub(super) fn take_due(&mut self) -> Option<u64> {
        self.due.pop()
    }

    #[cfg(any(test, debug_assertions))]
    pub(super) fn operations(&self) -> impl Iterator<Item = u64> {
        self.running.iter().map(|write| write.operation)
    }
}

impl Coordinator {
    /// Passes on what an event has done to a set, delete or clear, before its outcome is reported.
    /// O(running writes) at worst; for a clear O(operations).
    pub(super) fn order_writes(&mut self, id: u64, has_begun: bool, outcome: Option<&Outcome>) {
        let Some(write) = self.operations.get(id).and_then(Operation::open_write) else { return };
        let progress = match (outcome, write.reached(&self.exchange)) {
            (Some(&Outcome::Stored { version, .. }), _) => Progress::Stored(version),
            (None, _) if has_begun => Progress::Began,
            (_, Some(version)) => Progress::Reached(version),
            (None, None) if write.awaited().is_none() && !write.wants_round() => return,
            (_, None) => Progress::Reached(Version::ZERO),
        };
        match &write.subject {
            Subject::Record { key, .. } => {
                let running = self.running_write(id, key, write.awaited());
                for earlier in self.writes.update(running, progress, outcome.is_some()) {
                    self.pass_on(earlier, progress, false);
                }
                self.grant_rounds(running.key);
            }
            Subject::Floor { namespace } => {
                let has_replaced = write.has_begun() && !has_begun;
                let progress = match progress {
                    Progress::Reached(_) if outcome.is_some() && has_replaced => {
                        Progress::ClearFailed
                    }
                    Progress::Reached(_) => return,
                    _ => progress,
                };
                for earlier in self.writes_before_clear(id, namespace) {
                    self.pass_on(earlier, progress, true);
                }
            }
        }
    }

    /// Gives the newest writes of a key their turn, as far back as all wait for a further round.
    fn grant_rounds(&mut self, key: u64) {
        let RunningWrites { running, due } = &mut self.writes;
        let end = running.partition_point(|it| it.key <= key);
        let mut is_newest = true;
        for waiting in running[..end].iter_mut().rev().take_while(|it| it.key == key) {
            let task = self.operations.get_mut(waiting.operation).map(|it| &mut it.task);
            let Some(Task::Write(write)) = task else { return };
            if !write.wants_round() {
                return;
            }
            write.grant_round(is_newest);
            waiting.awaited = None;
            due.push(waiting.operation);
            is_newest = false;
        }
    }

    fn running_write(&self, operation: u64, key: &[u8], awaited: Option<Version>) -> RunningWrite {
        let config = &self.exchange.config;
        RunningWrite { key: hash([config.seed, config.writer], key), operation, awaited }
    }

    /// Returns the earlier writes of a namespace. A clear may overtake those that wait for room.
    fn writes_before_clear(&self, clear: u64, namespace: &[u8]) -> Vec<u64> {
        let is_cleared = |key: &[u8]| namespace.is_empty() || namespace_of(key) == namespace;
        let mut writes = Vec::new();
        for (id, operation) in self.operations.iter().take_while(|(id, _)| *id < clear) {
            if operation.open_write().is_some() && operation.task.key().is_some_and(is_cleared) {
                writes.push(id);
            }
        }
        writes
    }

    /// Marks a write as replaced, lets it succeed with a later one, or frees it from a clear.
    fn pass_on(&mut self, id: u64, progress: Progress, is_clear: bool) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        let Operation { task: Task::Write(write), request: Some(request), .. } = operation else {
            return;
        };
        let outcome = match progress {
            Progress::Began => {
                write.later_clears += u32::from(is_clear);
                return write.replace();
            }
            Progress::ClearFailed => {
                write.later_clears = write.later_clears.saturating_sub(1);
                return self.order_writes(id, false, None);
            }
            Progress::Reached(version) | Progress::Stored(version) => write.overwrite(version),
        };
        let Some(outcome) = outcome else { return };
        self.exchange.outputs.push_back(Output::Done { id: *request, outcome });
        operation.has_outcome = true;
        let key = operation.task.key().map_or_default(<[u8]>::to_vec);
        let running = self.running_write(id, &key, None);
        self.writes.update(running, Progress::Began, true);
        if !self.exchange.is_waiting(id) {
            self.close(id);
        }
    }
}

impl Operation {
    /// Returns its set, delete or clear, unless that has an outcome.
    fn open_write(&self) -> Option<&Write> {
        match &self.task {
            Task::Write(write) if !self.has_outcome && !write.is_fill() => Some(write),
            _ => None,
        }
    }
}
