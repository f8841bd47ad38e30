//! Extends the deadline of the entry that a quorum holds.
//!
//! The version stays the same. Reading the value and writing it again would be simpler, but would
//! overwrite a newer value that is written in between.
//!
//! A touch succeeds when W replicas know the version and at least one of them has extended the
//! deadline. A replica that has evicted the value counts, as for a write that its policy refuses.
//! Otherwise an entry held by fewer than W replicas could be read but not touched.
//!
//! It returns false as soon as W replicas have answered and the others do not within a quarter of
//! the timeout, so a silent node causes no error. Some replicas may have extended the deadline
//! then.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::wire::{Reply, Request};
use crate::index::gather;
use crate::time::Instant;

use super::event::{
    Action, Cause, Consistency, Error, Hit, Missing, Outcome, Purpose, QuorumError,
};
use super::exchange::{Correlation, Event, Exchange};
use super::read::Read;
use super::write::{Subject, Write};
use crate::cluster::rules::Rule;

#[derive(Debug)]
pub(super) struct Touch {
    pub(super) read: Read,
    ttl: Duration,
    phase: TouchPhase,
}

#[derive(Debug)]
enum TouchPhase {
    Reading,
    Touching {
        begun: Instant,
        replicas: Vec<TouchReplica>,
    },
    /// The mutation test that writes the value again.
    Putting(Write),
    Done,
}

#[derive(Debug, Clone, Copy)]
struct TouchReplica {
    node: u32,
    state: TouchState,
    at: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TouchState {
    Waiting,
    Applied,
    /// It knows the version, but has no value.
    Gone,
    /// It knows another version, or none.
    Overtaken,
    Failed(Cause),
}

impl Touch {
    pub(super) fn new(
        exchange: &Exchange,
        replicas: Vec<u32>,
        key: Vec<u8>,
        ttl: Duration,
    ) -> Self {
        let read = Read::new(exchange, replicas, key, Consistency::Quorum);
        Self { read, ttl, phase: TouchPhase::Reading }
    }

    pub(super) fn into_action(self) -> Action {
        Action::Touch { key: self.read.key, ttl: self.ttl }
    }

    pub(super) fn handle(&mut self, exchange: &mut Exchange, event: Event) -> Option<Outcome> {
        match (&mut self.phase, event) {
            (TouchPhase::Putting(write), event) => write.handle(exchange, event),
            (phase, Event::Answer(Correlation { index, tag: TAG_TOUCH }, result)) => {
                let TouchPhase::Touching { replicas, .. } = phase else { return None };
                let replica = &mut replicas[index as usize];
                replica.at = exchange.now.instant;
                replica.state = match result {
                    Ok(Reply::Applied) => TouchState::Applied,
                    // Not a delete: that would have another version.
                    Ok(Reply::Gone { .. }) => TouchState::Gone,
                    Ok(_) => TouchState::Overtaken,
                    Err(cause) => TouchState::Failed(cause),
                };
                self.judge(exchange, false)
            }
            (TouchPhase::Touching { begun, .. }, Event::Wake) => {
                let is_late = exchange.now.instant >= *begun + exchange.replica_timeout();
                self.judge(exchange, is_late)
            }
            // Answers to the read may also arrive after its outcome.
            (_, event) => match self.read.handle(exchange, event)? {
                Outcome::Hit(hit) => self.extend(exchange, hit),
                Outcome::Miss => Some(Outcome::Touched(false)),
                failure => Some(failure),
            },
        }
    }

    /// Returns when to handle [`Event::Wake`].
    pub(super) fn next_wake(&self, exchange: &Exchange) -> Option<Instant> {
        match &self.phase {
            TouchPhase::Reading => self.read.next_wake(exchange),
            TouchPhase::Touching { begun, .. } => {
                let late = *begun + exchange.replica_timeout();
                (late > exchange.now.instant).then_some(late)
            }
            TouchPhase::Putting(write) => write.next_wake(exchange),
            TouchPhase::Done => None,
        }
    }

    /// Returns the outcome at the deadline: false, or a failure.
    pub(super) fn expire(&mut self, exchange: &Exchange) -> Outcome {
        if let Some(outcome) = self.judge(exchange, true) {
            return outcome;
        }
        match &mut self.phase {
            TouchPhase::Putting(write) => write.expire(exchange),
            TouchPhase::Touching { begun, replicas } => failure(exchange, *begun, replicas),
            TouchPhase::Reading | TouchPhase::Done => self.read.expire(exchange),
        }
    }

    /// Sends the new deadline for the entry that the read found.
    fn extend(&mut self, exchange: &mut Exchange, hit: Hit) -> Option<Outcome> {
        let nodes = self.read.nodes();
        if !exchange.config.rules.holds(Rule::TouchKeepsVersion) {
            let (key, value, flags, ttl) = (self.read.key.clone(), hit.value, hit.flags, self.ttl);
            let subject = Subject::Record { key, value: Some(value), flags, ttl };
            let mut write = Write::new(exchange, nodes, subject);
            let outcome = write.handle(exchange, Event::Start);
            self.phase = TouchPhase::Putting(write);
            return outcome;
        }
        let ttl_ms = self.ttl.as_millis() as u64;
        let latest_ms = hit.version.ms().saturating_add(exchange.limits.ttl.as_millis() as u64);
        let expires_at_ms = (exchange.wall_ms() + ttl_ms).min(latest_ms);
        let mut replicas = Vec::new();
        // The write quorum can need more connections than the read only if W > R.
        let may_lack = exchange.config.quorum.write > exchange.config.quorum.read;
        for (index, node) in (0..).zip(nodes) {
            if may_lack {
                exchange.dial(node);
            }
            let (key, version) = (self.read.key.clone(), hit.version);
            let message = Request::Touch { key, version, expires_at_ms };
            let sent =
                exchange.send(node, Correlation { index, tag: TAG_TOUCH }, Purpose::Write, message);
            let state = sent.map_or_else(TouchState::Failed, |()| TouchState::Waiting);
            replicas.push(TouchReplica { node, state, at: exchange.now.instant });
        }
        self.phase = TouchPhase::Touching { begun: exchange.now.instant, replicas };
        self.judge(exchange, false)
    }

    /// Evaluates the answers. `is_late`: the missing answers are no longer waited for.
    fn judge(&mut self, exchange: &Exchange, is_late: bool) -> Option<Outcome> {
        let TouchPhase::Touching { begun, replicas } = &self.phase else { return None };
        let needed = exchange.config.quorum.write as usize;
        let count = |state| replicas.iter().filter(|replica| replica.state == state).count();
        let (applied, waiting) = (count(TouchState::Applied), count(TouchState::Waiting));
        let knowers = applied + count(TouchState::Gone);
        let answers = knowers + count(TouchState::Overtaken);
        let open = if is_late { 0 } else { waiting };
        let outcome = if applied > 0 && knowers >= needed {
            Outcome::Touched(true)
        } else if answers >= needed && (open == 0 || knowers + open < needed) {
            // Enough replicas have a newer version, or no replica has the value any more.
            Outcome::Touched(false)
        } else if answers + waiting < needed {
            failure(exchange, *begun, replicas)
        } else {
            return None;
        };
        self.phase = TouchPhase::Done;
        Some(outcome)
    }
}

fn failure(exchange: &Exchange, begun: Instant, replicas: &[TouchReplica]) -> Outcome {
    let now = exchange.now.instant;
    let missing = |replica: &TouchReplica| {
        let (cause, at) = match replica.state {
            TouchState::Failed(cause) => (cause, replica.at),
            TouchState::Overtaken => (Cause::Conflict, replica.at),
            TouchState::Waiting => (exchange.why_missing(replica.node), now),
            TouchState::Applied | TouchState::Gone => return None,
        };
        Some(Missing { node: replica.node, cause, elapsed: at.saturating_since(begun) })
    };
    let causes = gather(replicas.iter().filter_map(missing));
    let received = (replicas.len() - causes.len()) as u32;
    let required = exchange.config.quorum.write;
    Outcome::Failed(Error::Quorum(QuorumError { is_write: true, required, received, causes }))
}

/// The tag of a touch; the read uses lower ones.
const TAG_TOUCH: u8 = u8::MAX;
