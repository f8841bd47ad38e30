//! Finds links that carry nothing any more and that nobody closes, as behind a NAT that has
//! forgotten them.
//!
//! A link is *silent* when it has owed a reply for three seconds. Late replies count, so the
//! timeouts of calls do not matter. Pushes do not, since the other direction may be cut.
//!
//! No time limit can tell a dead link from a slow one. So the driver opens a second connection to
//! the same address, a *check*, and replaces the link only if the check is answered first. On a
//! slow network, at a node that hangs, and after a blocked event loop it is not. Meanwhile messages
//! wait in the coordinator, which drops them when their operations end.

use core::time::Duration;

use crate::cluster::wire::{ReplicaRecord, Reply};
use crate::time::Instant;

/// How long a link has owed a reply.
#[derive(Debug, Default)]
pub(super) struct Silence {
    /// Since when a reply is outstanding.
    pub(super) since: Option<Instant>,
    /// When to count the next second, or to ask for the next check.
    pub(super) due: Option<Instant>,
    /// The seconds that were counted. A timer that is late counts one, whatever the clock says.
    seconds: usize,
    /// When the last one was counted.
    counted: Option<Instant>,
    pub(super) is_silent: bool,
    /// How long the next reply may be: as long as the last one.
    reply_bytes: usize,
    /// The message that was sent last, until it is answered.
    pub(super) last_sent: Option<u64>,
}

impl Silence {
    /// Records that the link owes nothing for now: it has replied, or is another one.
    pub(super) fn end(&mut self, reply: Option<&Reply>) {
        let reply_bytes = match reply {
            None | Some(Reply::Hello { .. }) => self.reply_bytes,
            Some(Reply::Held(ReplicaRecord { value: Some(value), .. })) => value.len(),
            Some(_) => 0,
        };
        *self = Self { reply_bytes, ..Self::default() };
    }

    /// Records the end of message `id`. If a later one is unanswered, the link owes a reply from
    /// now on, also if no call waits for it any more.
    pub(super) fn settle(&mut self, now: Instant, id: u64, reply: Option<&Reply>) {
        let owed = self.last_sent.filter(|&last| last != id);
        self.end(reply);
        (self.last_sent, self.since) = (owed, owed.map(|_| now));
    }

    /// Records that a silent link is given up. It may have been busy with a long value, which must
    /// not be cut off on the next link too.
    pub(super) const fn give_up(&mut self) {
        self.reply_bytes = 32 * BYTES_A_SECOND;
    }

    /// Sets the timer if it has to run. A silent link that nobody waits for needs none.
    pub(super) fn arm(&mut self, now: Instant, is_awaited: bool) {
        if self.due.is_none() && (is_awaited || (self.since.is_some() && !self.is_silent)) {
            self.since = self.since.or(Some(now));
            let checked = self.counted.filter(|_| self.is_silent);
            self.due = Some(checked.map_or(now + SECOND, |at| now.max(at + CHECK_EVERY)));
        }
    }

    /// Handles the timer, and returns whether the link needs a check. `sent_bytes` is the length of
    /// the values that calls have waited for all the time, if there are such calls. A check would
    /// overtake long values, so they get the time that they take on a slow line.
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
