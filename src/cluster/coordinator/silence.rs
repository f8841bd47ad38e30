//! Detects half-open links: they deliver no data but are never closed, for example after a NAT has
//! dropped their mapping.
//!
//! A link is *silent* when a reply has been outstanding for three seconds. A late reply resets this
//! time, whatever the call's timeout. A push does not: the other direction may be broken.
//!
//! A timeout cannot distinguish a dead link from a slow link. So the driver opens a second
//! connection to the same address, a *check*, and replaces the link only if the check is answered
//! first. A slow network, a hung node or a blocked event loop delays the check too. Meanwhile
//! messages wait in the coordinator, which drops them when their operations end.

use core::time::Duration;

use crate::cluster::wire::{ReplicaRecord, Reply};
use crate::time::Instant;

/// Tracks how long a reply has been outstanding on a link.
#[derive(Debug, Default)]
pub(super) struct Silence {
    /// The start of the wait for a reply.
    pub(super) since: Option<Instant>,
    /// When to count the next second, or to ask for the next check.
    pub(super) due: Option<Instant>,
    /// The seconds of waiting, counted by timer firings. A late timer still adds only one second.
    seconds: usize,
    /// When the timer last fired.
    counted: Option<Instant>,
    pub(super) is_silent: bool,
    /// The expected size of the next reply in bytes: the size of the last reply's value.
    reply_bytes: usize,
    /// The id of the last message sent, until it is answered.
    pub(super) last_sent: Option<u64>,
}

impl Silence {
    /// Resets the wait, because the link has delivered a reply or was replaced.
    pub(super) fn end(&mut self, reply: Option<&Reply>) {
        let reply_bytes = match reply {
            None | Some(Reply::Hello { .. }) => self.reply_bytes,
            Some(Reply::Held(ReplicaRecord { value: Some(value), .. })) => value.len(),
            Some(_) => 0,
        };
        *self = Self { reply_bytes, ..Self::default() };
    }

    /// Records that message `id` was answered or has failed. If a later message is unanswered, the
    /// wait restarts now, even if no call waits for that message any more.
    pub(super) fn settle(&mut self, now: Instant, id: u64, reply: Option<&Reply>) {
        let owed = self.last_sent.filter(|&last| last != id);
        self.end(reply);
        (self.last_sent, self.since) = (owed, owed.map(|_| now));
    }

    /// Records that a silent link was closed. It may have been transferring a large value, so the
    /// next link gets more time.
    pub(super) const fn give_up(&mut self) {
        self.reply_bytes = 32 * BYTES_A_SECOND;
    }

    /// Sets the timer if needed. A silent link needs no timer while no call waits for it.
    pub(super) fn arm(&mut self, now: Instant, is_awaited: bool) {
        if self.due.is_none() && (is_awaited || (self.since.is_some() && !self.is_silent)) {
            self.since = self.since.or(Some(now));
            let checked = self.counted.filter(|_| self.is_silent);
            self.due = Some(checked.map_or(now + SECOND, |at| now.max(at + CHECK_EVERY)));
        }
    }

    /// Handles the timer, and returns whether the link needs a check. `sent_bytes` is the size of
    /// the values in flight since the wait began, if any messages are. A check would finish before
    /// a large value does, so the limit grows to the transfer time on a slow connection.
    pub(super) fn count(&mut self, now: Instant, sent_bytes: Option<usize>) -> bool {
        (self.due, self.counted) = (None, Some(now));
        let needed = sent_bytes.map_or(0, |bytes| (bytes + self.reply_bytes) / BYTES_A_SECOND);
        self.seconds += 1;
        self.is_silent |= self.seconds >= needed.max(SILENT_SECONDS);
        self.is_silent
    }
}

const SECOND: Duration = Duration::from_secs(1);
const SILENT_SECONDS: usize = 3;
const CHECK_EVERY: Duration = Duration::from_secs(2);

/// The throughput of a slow connection.
const BYTES_A_SECOND: usize = 128 << 10;
