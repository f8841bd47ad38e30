//! Time in which the client did not run is not held against the nodes.
//!
//! While an event loop is blocked nothing is sent or received, and afterwards timers run before
//! connections are read. A stall shows as a timer that is overdue. It began at some time after the
//! last event, and is taken to be twice as long as the timer is late. Operations get that time
//! back, and their timers pause, so that no replica counts as late whose answer only has to be
//! read.

use core::mem;
use core::time::Duration;

use crate::cluster::clock::Now;

use super::Coordinator;

impl Coordinator {
    /// Has an overdue timer count as a stall of the client, which extends the timeouts. For drivers
    /// that send [`Input::Wake`](crate::cluster::Input::Wake) on time whenever they can run.
    pub const fn excuse_stalls(&mut self) {
        self.last_event = Some(self.exchange.now.instant);
    }

    /// Extends the timeouts if there was a stall. O(operations) then, otherwise O(1).
    pub(super) fn notice_stall(&mut self) {
        let now = self.exchange.now.instant;
        let Some(last_event) = &mut self.last_event else { return };
        let before = mem::replace(last_event, now);
        let Some((due, _)) = self.timers.first().filter(|&(due, _)| due < now) else { return };
        let late = now.saturating_since(due);
        if late <= LATE_MAX {
            return;
        }
        let stall = now.saturating_since(before).min(late + late);
        self.exchange.stall = (now, stall);
        self.operations.for_each_mut(|id, operation| {
            let matters = stall >= operation.current.timeout / 8 || operation.deadline() <= now;
            let time = &mut operation.current;
            if matters && time.extensions < EXTENSIONS_MAX {
                let Now { instant, wall_ms } = time.started;
                let lost = stall.min(now.saturating_since(instant));
                let wall_ms = wall_ms.saturating_add(lost.as_millis() as u64);
                time.started = Now { instant: instant + lost, wall_ms };
                time.extensions += 1;
                operation.paused_until = now + lost.min(time.timeout / 4);
                operation.wake_at = operation.paused_until.min(operation.deadline());
                self.timers.push(operation.wake_at, id);
            }
        });
    }
}

/// Timers are this late without a stall.
const LATE_MAX: Duration = Duration::from_millis(10);

/// How often an operation is extended, so that it ends although the client stalls all the time.
const EXTENSIONS_MAX: u8 = 3;
