//! The pushes that wait for one subscriber.

use alloc::vec::Vec;
use core::mem;

use super::scope::Scope;
use crate::cluster::wire::{Encoder, Protocol, Push, Request, Version};

/// A change that invalidates near copies.
#[derive(Debug, Clone)]
pub(super) enum Invalidation {
    /// A key was written or deleted.
    Write { key: Vec<u8>, version: Version },
    /// A namespace was cleared.
    Clear { namespace: Vec<u8>, version: Version },
}

impl Invalidation {
    /// Returns a request's change. A touch is not pushed: at worst, copies expire too early.
    pub(super) fn of(request: &Request) -> Option<Self> {
        match request {
            Request::Put { key, version, .. } => {
                Some(Self::Write { key: key.clone(), version: *version })
            }
            Request::Clear { namespace, version } => {
                Some(Self::Clear { namespace: namespace.clone(), version: *version })
            }
            Request::Hello { .. }
            | Request::Get { .. }
            | Request::Touch { .. }
            | Request::Lease { .. } => None,
        }
    }
}

/// The pushes for one subscriber. They are numbered from 1; dropped pushes also use a number.
#[derive(Debug)]
pub(super) struct Outbox {
    scope: Scope,
    bytes: Vec<u8>,
    seq: u64,
    has_gap: bool,
    is_over: bool,
}

impl Outbox {
    pub(super) const fn of(scope: Scope) -> Self {
        Self { scope, bytes: Vec::new(), seq: 0, has_gap: false, is_over: false }
    }

    /// Whether the change concerns keys in the subscriber's scope.
    pub(super) fn wants(&self, change: &Invalidation) -> bool {
        !self.is_over
            && match change {
                Invalidation::Write { key, .. } => self.scope.has(key),
                Invalidation::Clear { namespace, .. } => self.scope.overlaps(namespace),
            }
    }

    /// Adds a push, or counts it as dropped if there is no room. Returns whether it was added.
    /// `None` is a change that was lost before.
    ///
    /// After the token has expired, the subscriber gets a gap in the numbers and then nothing more.
    /// So it drops its copies, which would no longer be invalidated. A token that may not read
    /// gets a gap for each change, without the key.
    pub(super) fn add(&mut self, wall_ms: u64, change: Option<&Invalidation>) -> bool {
        self.is_over = self.scope.is_over(wall_ms);
        let is_open = self.scope.reads && !self.is_over && self.bytes.len() < UNSENT_BYTES_MAX;
        match change.filter(|_| is_open) {
            Some(change) => self.push(change),
            None => self.seq += 1,
        }
        self.has_gap = !is_open || change.is_none();
        !self.has_gap
    }

    fn push(&mut self, change: &Invalidation) {
        self.seq += 1;
        let seq = self.seq;
        let push = match change.clone() {
            Invalidation::Write { key, version } => Push::Invalidate { key, version, seq },
            Invalidation::Clear { namespace, version } => Push::Clear { namespace, version, seq },
        };
        push.encode(&mut Encoder::new(&mut self.bytes, Protocol::Resp3));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the waiting pushes, as complete messages that fit one frame. If the last ones were
    /// dropped, an empty push follows, so that the subscriber notices the gap now and not at the
    /// next write.
    pub(super) fn take(&mut self) -> Vec<u8> {
        if mem::take(&mut self.has_gap) {
            self.push(&Invalidation::Write { key: Vec::new(), version: Version::ZERO });
        }
        mem::take(&mut self.bytes)
    }
}

/// No pushes are added while at least this many bytes wait.
const UNSENT_BYTES_MAX: usize = 1 << 20;
