//! Replacing an entry that was read, without undoing a later write.
//!
//! Nodes have no compare-and-set. A replacement is written like a loaded value, in one round, and
//! its version alone makes it lose: that is the time of the read, backdated, but at least just
//! above the version that was read. A set, delete or clear that begins after the read exceeds both:
//! the first by its clock, and the second because it is not acknowledged otherwise.
//!
//! A version just above the old one would always be safe. But a deadline is at most `max_ttl` after
//! its version, so an entry that is replaced again and again needs versions that follow the time.

use super::Coordinator;
use crate::cluster::clock::Now;
use crate::cluster::wire::Version;

/// Why an entry is replaced. This decides which concurrent writes the replacement loses against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReplaceKind {
    /// Stores a refreshed value. It is backdated by twice the clock skew between clients, which
    /// leaves room for an expire between it and a later write.
    Load,
    /// Marks the entry as stale. It is backdated half as far, and takes a larger step above the
    /// entry, so that it supersedes the refreshes that are running. With a `max_ttl` below 64
    /// times the drift that is less than the skew, so it may undo a write just after it.
    Expire,
    /// Extends the marker of a tag. It is backdated as far as possible, so that it also loses
    /// against a slow delete that began before the read.
    Marker,
}

impl Coordinator {
    /// Returns the version with which [`Action::Fill`](crate::cluster::Action::Fill) replaces an
    /// entry. A quorum read that was requested at `read_at` has found it with the version `held`.
    ///
    /// Only the time since `read_at` is used, so the clock may have been corrected meanwhile.
    pub fn replacing_version(
        &mut self,
        now: Now,
        held: Version,
        read_at: Now,
        kind: ReplaceKind,
    ) -> Version {
        let exchange = &mut self.exchange;
        let load_ms = exchange.skew_ms().saturating_mul(2).min(exchange.backdating_ms_max());
        let (back_ms, step) = match kind {
            ReplaceKind::Load => (load_ms, 0),
            ReplaceKind::Expire => (load_ms / 2, EXPIRE_STEP),
            ReplaceKind::Marker => (exchange.backdating_ms_max(), 0),
        };
        let age_ms = now.since(read_at).as_millis() as u64;
        let read_ms = exchange.clock.wall_ms(now).saturating_sub(age_ms);
        let backdated = Version::new(read_ms.saturating_sub(back_ms), 0, 0);
        backdated.max(held).plus(step).nudged(exchange.clock.tick(now))
    }
}

/// As much as 256 refreshes in a row can add to a version, and still a tiny part of the distance
/// between the random ids of two writers.
const EXPIRE_STEP: u64 = 1 << 40;
