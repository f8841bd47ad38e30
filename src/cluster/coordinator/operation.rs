//! An operation, from its request to the last answer.
//!
//! It reports its outcome as soon as possible and remains until all messages are answered or its
//! timeout has passed: repairs may still be in flight, and a write has to learn which replicas
//! missed it.

use alloc::vec::Vec;

use crate::cluster::near::ReadStamp;
use crate::cluster::wire::{Reply, Request};
use crate::time::Instant;

use super::config::Config;
use super::event::{Action, Cause, Outcome, Purpose};
use super::exchange::{Correlation, Event, Exchange, OperationTime};
use super::hint::Hint;
use super::lease::{Load, Release};
use super::read::Read;
use super::renewal::Renewal;
use super::touch::Touch;
use super::write::{Subject, Write};
use crate::cluster::clock::Now;

/// An operation of the application or of the coordinator itself.
#[derive(Debug)]
pub(super) struct Operation {
    /// The id of the application's request; `None` for the coordinator's own operations.
    pub(super) request: Option<u64>,
    pub(super) current: OperationTime,
    pub(super) task: Task,
    /// The stamp for the near cache.
    pub(super) stamp: ReadStamp,
    /// Whether it waits for a node to report its clock, or for room on the connections.
    pub(super) is_parked: bool,
    /// Whether its outcome was reported.
    pub(super) has_outcome: bool,
    /// Whether it was a write that succeeded.
    pub(super) is_written: bool,
    pub(super) wake_at: Instant,
    /// After a stall of the client, its task is not woken before this.
    pub(super) paused_until: Instant,
}

#[derive(Debug)]
pub(super) enum Task {
    Read(Read),
    Write(Write),
    Touch(Touch),
    Load(Load),
    /// Releases or renews a lease.
    Release(Release),
    /// Sends a greeting to a node.
    Hello(u32),
    /// Sends missed writes to a node.
    Hints(HintDelivery),
    /// Brings a marker to a node that has restarted.
    Renewal(Renewal),
}

#[derive(Debug)]
pub(super) struct HintDelivery {
    pub(super) node: u32,
    /// The hints; `None` for those that the node has answered.
    pub(super) hints: Vec<Option<Hint>>,
    /// Whether the node cannot accept one of them yet, because its clock is behind or it is
    /// overloaded. They are sent again later.
    pub(super) waits: bool,
}

impl Operation {
    pub(super) fn is_over(&self, now: Now) -> bool {
        now.since(self.current.started) >= self.current.timeout
    }

    pub(super) fn deadline(&self) -> Instant {
        self.current.started.instant + self.current.timeout
    }
}

impl Task {
    /// Handles an event. Returns the outcome once.
    pub(super) fn handle(&mut self, exchange: &mut Exchange, event: Event) -> Option<Outcome> {
        match (self, event) {
            (Self::Read(read), event) => return read.handle(exchange, event),
            (Self::Write(write), event) => return write.handle(exchange, event),
            (Self::Touch(touch), event) => return touch.handle(exchange, event),
            (Self::Load(load), event) => return load.handle(exchange, event),
            (Self::Renewal(renewal), event) => renewal.handle(exchange, event),
            (Self::Release(release), Event::Start) => return Some(release.start(exchange)),
            (Self::Hello(node), Event::Start) => {
                let Config { epoch, near, .. } = exchange.config;
                let message = Request::Hello { epoch, pushes: near > 0 };
                // If the connection was lost, the greeting is sent with the next one.
                _ = exchange.send(*node, Correlation { index: 0, tag: 0 }, Purpose::Hello, message);
            }
            (Self::Hints(delivery), Event::Start) => delivery.start(exchange),
            (Self::Hints(delivery), Event::Answer(to, result)) => {
                delivery.record_answer(to, &result);
            }
            (Self::Release(_) | Self::Hello(_) | Self::Hints(_), _) => {}
        }
        None
    }

    /// Returns the key, if a quorum of its replicas is needed.
    pub(super) fn key(&self) -> Option<&[u8]> {
        match self {
            Self::Read(read) => Some(&read.key),
            Self::Load(load) => Some(&load.key),
            Self::Touch(touch) => Some(&touch.read.key),
            Self::Write(Write { subject: Subject::Record { key, .. }, .. }) => Some(key),
            Self::Write(_)
            | Self::Release(_)
            | Self::Hello(_)
            | Self::Hints(_)
            | Self::Renewal(_) => None,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Write(Write { subject: Subject::Record { value: Some(value), .. }, .. }) => {
                value.len()
            }
            _ => 0,
        }
    }

    /// Returns the request of the application; `None` for the coordinator's own operations.
    pub(super) fn into_action(self) -> Option<Action> {
        match self {
            Self::Read(read) => Some(read.into_action()),
            Self::Write(write) => Some(write.into_action()),
            Self::Touch(touch) => Some(touch.into_action()),
            Self::Load(load) => Some(Action::Load { key: load.key }),
            Self::Release(release) => Some(release.into_action()),
            Self::Hello(_) | Self::Hints(_) | Self::Renewal(_) => None,
        }
    }

    /// Returns when to handle [`Event::Wake`], if before the deadline.
    pub(super) fn next_wake(&self, exchange: &Exchange) -> Option<Instant> {
        match self {
            Self::Read(read) => read.next_wake(exchange),
            Self::Write(write) => write.next_wake(exchange),
            Self::Touch(touch) => touch.next_wake(exchange),
            Self::Load(load) => load.next_wake(exchange),
            Self::Renewal(renewal) => renewal.next_wake(exchange),
            Self::Hints(delivery) if delivery.waits => Some(exchange.at_fraction((1, 1))),
            Self::Release(_) | Self::Hello(_) | Self::Hints(_) => None,
        }
    }

    /// Returns the outcome of an operation whose timeout has passed.
    pub(super) fn expire(&mut self, exchange: &mut Exchange) -> Option<Outcome> {
        match self {
            Self::Read(read) => Some(read.expire(exchange)),
            Self::Write(write) => Some(write.expire(exchange)),
            Self::Touch(touch) => Some(touch.expire(exchange)),
            Self::Load(load) => Some(load.expire(exchange)),
            Self::Release(_) => Some(Outcome::Released),
            Self::Hello(_) | Self::Hints(_) | Self::Renewal(_) => None,
        }
    }
}

impl HintDelivery {
    /// Sends the hints. Those that cannot be sent remain, and are stored again at the end.
    fn start(&mut self, exchange: &mut Exchange) {
        for index in 0..self.hints.len() as u32 {
            let Some(Hint { missed, .. }) = &self.hints[index as usize] else { continue };
            let to = Correlation { index, tag: 0 };
            match exchange.send(self.node, to, Purpose::Hint, Request::clone(missed)) {
                Err(Cause::Busy) => self.waits = true,
                Err(Cause::Refused) => self.hints[index as usize] = None,
                Ok(()) | Err(_) => {}
            }
        }
    }

    fn record_answer(&mut self, to: Correlation, result: &Result<Reply, Cause>) {
        match result {
            Ok(Reply::Clock { .. }) | Err(Cause::Busy | Cause::Auth) => self.waits = true,
            // The node has applied it, or would refuse it again.
            Ok(_) | Err(Cause::Refused) => self.hints[to.index as usize] = None,
            Err(_) => {}
        }
    }
}
