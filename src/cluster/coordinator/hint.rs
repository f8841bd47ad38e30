//! Hints: writes and clears that a node missed, stored by the coordinator that made them.
//!
//! A hint never counts as an acknowledgement. The number of hints is limited, and each expires with
//! its record or after an hour. Nodes apply it like any other write.

use alloc::collections::VecDeque;
use alloc::sync::Arc;

use crate::cluster::wire::Request;

#[derive(Debug, Default)]
pub(super) struct Hints {
    queue: VecDeque<Hint>,
    bytes: usize,
}

/// A missed [`Request::Put`] or [`Request::Clear`], and the time at which the hint expires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Hint {
    pub(super) missed: Arc<Request>,
    until_ms: u64,
}

impl Hint {
    fn bytes(&self) -> usize {
        RECORD_BYTES + self.missed.key().len() + self.missed.value().len()
    }
}

impl Hints {
    /// Stores a write that was missed at `wall_ms`, and drops the oldest ones if there are too
    /// many. Amortised O(1).
    pub(super) fn push(&mut self, wall_ms: u64, missed: Arc<Request>) {
        let mut until_ms = wall_ms + AGE_MS_MAX;
        // Deletes and clears stay useful after their deadline.
        if let Request::Put { value: Some(_), expires_at_ms, .. } = *missed {
            until_ms = until_ms.min(expires_at_ms);
        }
        self.keep(Hint { missed, until_ms });
    }

    /// Stores a hint that could not be delivered, with the same expiry.
    pub(super) fn keep(&mut self, hint: Hint) {
        self.bytes += hint.bytes();
        self.queue.push_back(hint);
        while self.queue.len() > HINTS_MAX || self.bytes > HINT_BYTES_MAX {
            self.pop();
        }
    }

    /// Removes and returns the oldest hint that has not expired at `wall_ms`.
    pub(super) fn take(&mut self, wall_ms: u64) -> Option<Hint> {
        while let Some(hint) = self.pop() {
            if hint.until_ms > wall_ms {
                return Some(hint);
            }
        }
        None
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    fn pop(&mut self) -> Option<Hint> {
        let hint = self.queue.pop_front()?;
        self.bytes -= hint.bytes();
        Some(hint)
    }
}

const HINTS_MAX: usize = 1_000;
const HINT_BYTES_MAX: usize = 1 << 20;
const AGE_MS_MAX: u64 = 3_600_000;

/// The overhead of a record, the same on every platform.
const RECORD_BYTES: usize = 96;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::cluster::wire::Version;

    fn record(expires_at_ms: u64, bytes: usize) -> Arc<Request> {
        let (key, version, value) = (vec![], Version::new(1, 0, 1), Some(vec![0; bytes]));
        Arc::new(Request::Put { key, version, expires_at_ms, flags: 0, value })
    }

    #[test]
    fn hints_are_bounded_by_number_bytes_and_age() {
        let mut hints = Hints::default();
        for _ in 0..2_000 {
            hints.push(0, record(5, 10));
        }
        assert_eq!(hints.len(), HINTS_MAX);
        assert_eq!(hints.take(5), None, "they expire with their records");
        for _ in 0..4 {
            hints.push(0, record(u64::MAX, HINT_BYTES_MAX / 3));
        }
        assert_eq!(hints.len(), 2);
        assert_eq!(hints.take(AGE_MS_MAX), None, "and after an hour");
    }
}
