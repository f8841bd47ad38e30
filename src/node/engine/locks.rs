//! Read-write locks on keys, which run the calls of one connection in order, as on a connection to
//! Redis.
//!
//! Without them a later write could overtake an earlier read, for example when a cluster's slot has
//! moved or a connection is reopened. Calls on different keys, and reads of the same key, run in
//! parallel.
//!
//! Locks are granted in the order of [`KeyLocks::lock`], so there is no deadlock, and each is
//! released by the call's timeout.
//!
//! Writes of one key take a round trip each, and every invalidation of a tag removes the same keys.
//! So a removal is *merged* into the previous call on its key, if that is a removal which is not
//! yet sent. It would have found nothing to remove, so it sends nothing and only awaits that call.
//! Its reply is 0, or the failure of that call.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;

use tokio::sync::SetOnce;

use crate::cluster::engine::EngineResult;

/// The keys that a call reads or writes.
pub(crate) enum KeyAccess<'a> {
    None,
    Reads(Vec<&'a [u8]>),
    /// These keys are written, and perhaps read.
    Writes(Vec<&'a [u8]>),
    /// This one key is removed.
    Removes(&'a [u8]),
    /// Any key may be written.
    WritesAll,
}

/// The locks of one connection. O(keys under way) memory.
#[derive(Default)]
pub(crate) struct KeyLocks(RefCell<LockTable>);

#[derive(Default)]
struct LockTable {
    by_key: HashMap<Vec<u8>, LockState>,
    /// The last call that wrote all keys.
    last_of_all: Option<Release>,
    /// The table size at which released keys are next removed.
    len_max: usize,
}

/// The last write of a key, and later reads.
#[derive(Default)]
struct LockState {
    write: Option<Release>,
    reads: Vec<Release>,
    /// Set while the last call on the key is a removal.
    removal: Option<Rc<Removal>>,
}

/// A removal, and those that are merged into it.
#[derive(Default)]
struct Removal {
    is_sent: Cell<bool>,
    outcome: SetOnce<EngineResult<()>>,
}

/// The lock of one call; dropping it releases it.
pub(crate) struct KeyLock {
    predecessors: Vec<Release>,
    release: Release,
    part: Part,
}

/// What a call has to do with merged removals.
enum Part {
    None,
    Sends(Rc<Removal>),
    MergedInto(Rc<Removal>),
}

/// Set when a lock is released.
type Release = Rc<SetOnce<()>>;

impl KeyLocks {
    /// Enqueues a lock. Amortised O(keys of the call).
    pub(crate) fn lock(&self, access: &KeyAccess<'_>) -> KeyLock {
        let mut keys = self.0.borrow_mut();
        let (release, mut predecessors) = (Release::default(), Vec::new());
        predecessors.extend(keys.last_of_all.clone().filter(|release| !release.initialized()));
        let mut part = Part::None;
        match access {
            KeyAccess::None => predecessors.clear(),
            KeyAccess::Reads(names) => {
                for name in names {
                    let key = keys.key(name);
                    predecessors.extend(key.write.clone());
                    key.add_read(&release);
                }
            }
            KeyAccess::Writes(names) => {
                for name in names {
                    keys.key(name).add_write(&release, &mut predecessors);
                }
            }
            KeyAccess::Removes(name) => {
                let key = keys.key(name);
                part = if let Some(first) = key.removal.clone().filter(|it| it.is_waiting()) {
                    Part::MergedInto(first)
                } else {
                    key.add_write(&release, &mut predecessors);
                    Part::Sends(Rc::clone(key.removal.insert(Rc::default())))
                };
            }
            KeyAccess::WritesAll => {
                for (_, key) in keys.by_key.drain() {
                    predecessors.extend(key.reads.into_iter().chain(key.write));
                }
                keys.last_of_all = Some(release.clone());
            }
        }
        // A key that is named twice must not wait for itself.
        predecessors
            .retain(|predecessor| !predecessor.initialized() && !Rc::ptr_eq(predecessor, &release));
        KeyLock { predecessors, release, part }
    }
}

impl LockTable {
    fn key(&mut self, name: &[u8]) -> &mut LockState {
        if self.by_key.len() >= self.len_max {
            self.by_key.retain(|_, key| !key.is_released());
            self.len_max = 2 * self.by_key.len() + KEYS;
        }
        self.by_key.entry(name.to_vec()).or_default()
    }
}

impl LockState {
    fn add_read(&mut self, release: &Release) {
        if self.reads.len().is_power_of_two() {
            self.reads.retain(|read| !read.initialized());
        }
        self.reads.push(release.clone());
        self.removal = None;
    }

    fn add_write(&mut self, release: &Release, predecessors: &mut Vec<Release>) {
        predecessors.append(&mut self.reads);
        predecessors.extend(self.write.replace(release.clone()));
        self.removal = None;
    }

    fn is_released(&self) -> bool {
        self.reads.iter().chain(&self.write).all(|release| release.initialized())
    }
}

impl Removal {
    /// Whether it is still going to be sent.
    fn is_waiting(&self) -> bool {
        !self.is_sent.get() && !self.outcome.initialized()
    }
}

impl KeyLock {
    /// Waits for the removal into which this call is merged; `None` if it has to run itself.
    pub(crate) async fn merged_outcome(&self) -> Option<EngineResult<()>> {
        let Part::MergedInto(first) = &self.part else { return None };
        Some(first.outcome.wait().await.clone())
    }

    /// Waits until the lock is acquired. From then on the call counts as sent.
    pub(crate) async fn acquired(&mut self) {
        for predecessor in std::mem::take(&mut self.predecessors) {
            predecessor.wait().await;
        }
        if let Part::Sends(removal) = &self.part {
            removal.is_sent.set(true);
        }
    }

    /// Releases the lock, and gives the call's outcome to the removals that are merged into it.
    pub(crate) fn finish(self, outcome: &EngineResult<()>) {
        if let Part::Sends(removal) = &self.part {
            // Nobody else sets it.
            let _ = removal.outcome.set(outcome.clone());
        }
    }
}

impl Drop for KeyLock {
    fn drop(&mut self) {
        // Nobody else sets it.
        let _ = self.release.set(());
    }
}

/// The minimum table size at which released keys are removed.
const KEYS: usize = 64;

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::cluster::engine::EngineError;

    fn reads(name: &[u8]) -> KeyAccess<'_> {
        KeyAccess::Reads(vec![name])
    }

    fn writes(name: &[u8]) -> KeyAccess<'_> {
        KeyAccess::Writes(vec![name])
    }

    /// Returns how many earlier locks this one waits for.
    fn waits(lock: &KeyLock) -> usize {
        lock.predecessors.iter().filter(|release| !release.initialized()).count()
    }

    #[test]
    fn a_write_waits_for_the_calls_before_it_and_a_read_for_writes() {
        let locks = KeyLocks::default();
        let (first, second) = (locks.lock(&reads(b"a")), locks.lock(&reads(b"a")));
        let write = locks.lock(&writes(b"a"));
        let (last, other) = (locks.lock(&reads(b"a")), locks.lock(&writes(b"b")));
        assert_eq!([&first, &second, &write, &last, &other].map(waits), [0, 0, 2, 1, 0]);
        drop(first);
        assert_eq!(waits(&write), 1);
        drop((second, write));
        assert_eq!(waits(&last), 0);
    }

    #[test]
    fn a_write_of_all_keys_waits_for_all_and_all_wait_for_it() {
        let locks = KeyLocks::default();
        let before = [locks.lock(&writes(b"a")), locks.lock(&reads(b"b"))];
        let all = locks.lock(&KeyAccess::WritesAll);
        let (after, keyless) = (locks.lock(&reads(b"c")), locks.lock(&KeyAccess::None));
        assert_eq!([&all, &after, &keyless].map(waits), [2, 1, 0]);
        drop(before);
        assert_eq!(waits(&all), 0);
        drop(all);
        assert_eq!(waits(&after), 0);
    }

    #[test]
    fn a_key_that_is_named_twice_does_not_wait_for_itself() {
        let locks = KeyLocks::default();
        let twice = locks.lock(&KeyAccess::Writes(vec![b"a", b"a"]));
        assert_eq!(waits(&twice), 0);
        assert_eq!(waits(&locks.lock(&KeyAccess::Reads(vec![b"a", b"a"]))), 2);
    }

    fn is_merged(lock: &KeyLock) -> bool {
        matches!(lock.part, Part::MergedInto(_))
    }

    #[test]
    fn a_removal_is_merged_only_into_an_unsent_removal_directly_before_it() {
        let removes = KeyAccess::Removes(b"a");
        let between = [reads(b"a"), writes(b"a"), KeyAccess::WritesAll, writes(b"b")];
        let merged = between.map(|access| {
            let locks = KeyLocks::default();
            let _before = [locks.lock(&removes), locks.lock(&access)];
            is_merged(&locks.lock(&removes))
        });
        assert_eq!(merged, [false, false, false, true]);

        let locks = KeyLocks::default();
        let mut sent = locks.lock(&removes);
        assert!(sent.acquired().now_or_never().is_some());
        let later = [locks.lock(&removes), locks.lock(&removes), locks.lock(&reads(b"a"))];
        assert_eq!(later.each_ref().map(is_merged), [false, true, false]);
        assert_eq!(later.each_ref().map(waits), [1, 0, 1]);
    }

    #[test]
    fn a_removal_that_fails_unsent_fails_those_merged_into_it_and_no_later_one() {
        let (locks, removes) = (KeyLocks::default(), KeyAccess::Removes(b"a"));
        let (first, second) = (locks.lock(&removes), locks.lock(&removes));
        assert!(second.merged_outcome().now_or_never().is_none());
        first.finish(&Err(EngineError::failure("no answer")));
        assert!(matches!(second.merged_outcome().now_or_never(), Some(Some(Err(_)))));
        assert!(!is_merged(&locks.lock(&removes)));
    }

    #[test]
    fn released_locks_are_removed() {
        let locks = KeyLocks::default();
        for number in 0_u32..10_000 {
            drop(locks.lock(&writes(&number.to_be_bytes())));
            drop(locks.lock(&reads(b"same")));
        }
        let keys = locks.0.borrow();
        assert!(keys.by_key.len() <= 2 * KEYS && keys.by_key[&b"same"[..]].reads.len() <= 2);
    }
}
