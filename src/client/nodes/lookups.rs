//! The calls that wait for the value of a key or for its lease share one request.
//!
//! While another client loads the key, the request reads it again and again; a request for each
//! call would multiply that. But its outcome may be too old for a call that came later:
//! 1. the request's read is answered with version 1;
//! 2. another client writes version 2, which is acknowledged;
//! 3. a call begins, while the answer is still on its way.
//!
//! So the calls that came later share the next request. Only a failure is theirs, too.

use core::time::Duration;

use hashbrown::HashMap;

/// A key and the timeout of its calls.
pub(super) type Subject = (Vec<u8>, Duration);

/// The requests in progress.
#[derive(Default)]
pub(super) struct Lookups {
    /// By the id of the request: the calls that came before it.
    early: HashMap<u64, (Subject, Vec<u64>)>,
    late: HashMap<Subject, Vec<u64>>,
}

impl Lookups {
    /// Lets a call wait for the next request, if there is one in progress.
    pub(super) fn join(&mut self, subject: &Subject, call: u64) -> bool {
        self.late.get_mut(subject).map(|late| late.push(call)).is_some()
    }

    /// Records a request for these calls.
    pub(super) fn begin(&mut self, id: u64, subject: Subject, calls: Vec<u64>) {
        self.late.insert(subject.clone(), Vec::new());
        self.early.insert(id, (subject, calls));
    }

    /// Ends a request, if `id` is one. Returns the calls that came before it, and after.
    pub(super) fn end(&mut self, id: u64) -> Option<(Subject, Vec<u64>, Vec<u64>)> {
        let (subject, early) = self.early.remove(&id)?;
        let late = self.late.remove(&subject)?;
        Some((subject, early, late))
    }
}
