//! Writes the result of a call as little-endian bytes, which
//! `src/ts/cluster/client/quorum/coordinator.ts` reads.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::wire::Version;
use crate::cluster::{Error, Hit, Outcome, QuorumError};

/// The bytes of a result.
#[derive(Debug)]
pub(super) struct TurnWriter(Vec<u8>);

/// A near copy to drop; the key follows.
pub(super) const DROP: u8 = 1;
/// The end of the outcomes.
pub(super) const END: u8 = 0;

/// There is no value, or a lease was returned.
const MISS: u8 = 2;
/// Nothing was stored or touched.
const FALSE: u8 = 3;
/// The entry was touched.
const TRUE: u8 = 4;
/// A value.
const HIT: u8 = 5;
/// The lease to load a key.
const LEASE: u8 = 6;
/// The version of a write.
const STORED: u8 = 7;
/// Too few replicas answered. The tags from here on are errors.
const QUORUM: u8 = 8;
/// The TTL is longer than the nodes allow.
const TTL: u8 = 9;
/// The timeout is longer than the nodes allow.
const TIMEOUT: u8 = 10;
/// Too many requests are waiting.
const TOO_MANY: u8 = 11;

impl TurnWriter {
    /// Returns a writer with the capacity for a result without outcomes.
    pub(super) fn new() -> Self {
        Self(Vec::with_capacity(64))
    }

    /// Returns what was written.
    pub(super) fn finish(self) -> Vec<u8> {
        self.0
    }

    /// Writes a byte.
    pub(super) fn byte(&mut self, byte: u8) {
        self.raw(&[byte]);
    }

    /// Writes four bytes.
    pub(super) fn word(&mut self, word: u32) {
        self.raw(&word.to_le_bytes());
    }

    /// Writes a double.
    pub(super) fn number(&mut self, number: f64) {
        self.raw(&number.to_le_bytes());
    }

    /// Writes a duration in milliseconds.
    pub(super) fn span(&mut self, span: Duration) {
        self.number(span.as_nanos() as u64 as f64 / NANOS_PER_MS);
    }

    /// Writes the length and the bytes.
    pub(super) fn bytes(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u32);
        self.raw(bytes);
    }

    /// Writes the outcome of the request `id`.
    pub(super) fn outcome(
        &mut self,
        id: u64,
        outcome: &Outcome,
        is_pushed_to: impl Fn(u32) -> bool,
    ) {
        let mut begin = |tag| {
            self.byte(tag);
            self.number(id as f64);
        };
        match outcome {
            Outcome::Miss | Outcome::Released => begin(MISS),
            Outcome::NotStored | Outcome::Touched(false) => begin(FALSE),
            Outcome::Touched(true) => begin(TRUE),
            Outcome::Hit(hit) => {
                begin(HIT);
                self.hit(hit, is_pushed_to(hit.node));
            }
            Outcome::Load(lease) => {
                begin(LEASE);
                self.version(lease.version);
                self.bytes(&lease.key);
            }
            Outcome::Stored { version, removed, .. } => {
                begin(STORED);
                self.version(*version);
                self.byte(u8::from(*removed));
            }
            Outcome::Failed(Error::Quorum(error)) => {
                begin(QUORUM);
                self.quorum(error);
            }
            Outcome::Failed(Error::TtlTooLong { longest }) => {
                begin(TTL);
                self.span(*longest);
            }
            Outcome::Failed(Error::TimeoutTooLong { longest }) => {
                begin(TIMEOUT);
                self.span(*longest);
            }
            Outcome::Failed(Error::TooMany { most }) => {
                begin(TOO_MANY);
                self.number(f64::from(*most));
            }
        }
    }

    fn hit(&mut self, hit: &Hit, is_pushed_to: bool) {
        self.version(hit.version);
        self.number(hit.expires_at_ms as f64);
        self.number(hit.version.ms() as f64);
        self.word(hit.flags);
        // Without pushes from the node, a copy would stay after the value has changed.
        self.byte(u8::from(hit.may_keep && is_pushed_to));
        self.bytes(&hit.value);
    }

    fn quorum(&mut self, error: &QuorumError) {
        self.byte(u8::from(error.is_write));
        self.byte(error.required as u8);
        self.byte(error.received as u8);
        self.byte(error.causes.len() as u8);
        for missing in &error.causes {
            self.byte(missing.node as u8);
            self.byte(missing.cause as u8);
            self.span(missing.elapsed);
        }
    }

    fn version(&mut self, version: Version) {
        self.raw(&version.to_bytes());
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }
}

/// Nanoseconds in a millisecond.
pub(super) const NANOS_PER_MS: f64 = 1_000_000.0;
