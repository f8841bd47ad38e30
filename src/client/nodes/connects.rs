//! The calls of `connect`, which wait until enough nodes are up.

use core::time::Duration;

use crate::cluster::{
    Cause, Coordinator, Error, Missing, NodeState, Now, Outcome, Quorum, QuorumError,
};
use crate::time::Instant;

/// The calls that wait.
#[derive(Default)]
pub(super) struct Connects(Vec<Connect>);

#[derive(Clone, Copy)]
struct Connect {
    id: u64,
    since: Instant,
    until: Instant,
}

impl Connects {
    pub(super) fn add(&mut self, id: u64, now: Instant, timeout: Duration) {
        self.0.push(Connect { id, since: now, until: now + timeout });
    }

    /// Returns when to call [`settle`](Self::settle) at the latest.
    pub(super) fn deadline(&self, now: Now, coordinator: &Coordinator) -> Instant {
        let Some(first) = self.0.iter().map(|call| call.until).min() else { return Instant::NEVER };
        coordinator.warm_at(now).map_or(first, |warm_at| warm_at.min(first))
    }

    /// Removes the calls for which enough nodes take every write, or will not in time, and returns
    /// their outcomes. After the timeout it is enough that the nodes are up.
    pub(super) fn settle(
        &mut self,
        now: Now,
        coordinator: &Coordinator,
        (quorum, timeout): (Quorum, Duration),
    ) -> Vec<(u64, Outcome)> {
        let mut outcomes = Vec::new();
        if self.0.is_empty() {
            return outcomes;
        }
        let (nodes, required) = (coordinator.nodes(), quorum.read.max(quorum.write));
        let missing = (0..).zip(&nodes).filter(|(_, health)| health.state != NodeState::Up);
        let missing: Vec<_> =
            missing.map(|(node, _)| (node, coordinator.why_silent(node))).collect();
        let received = (nodes.len() - missing.len()) as u32;
        let refusals = missing.iter().filter(|(_, cause)| *cause == Cause::Auth).count();
        let is_hopeless = nodes.len() - refusals < required as usize;
        let is_warm = coordinator.warm_at(now).is_none();
        self.0.retain(|&Connect { id, since, until }| {
            let is_late = now.instant >= until;
            let outcome = if received >= required && (is_warm || is_late) {
                // With this timeout all other calls would fail.
                let longest = coordinator.longest();
                let too_long = Outcome::Failed(Error::TimeoutTooLong { longest });
                if timeout > longest { too_long } else { Outcome::Released }
            } else if is_late || is_hopeless {
                let causes = missing.iter().map(|&(node, cause)| Missing {
                    node,
                    cause: if cause == Cause::Timeout && !is_late { Cause::Pending } else { cause },
                    elapsed: now.instant.saturating_since(since),
                });
                let error =
                    QuorumError { is_write: false, required, received, causes: causes.collect() };
                Outcome::Failed(Error::Quorum(error))
            } else {
                return true;
            };
            outcomes.push((id, outcome));
            false
        });
        outcomes
    }
}
