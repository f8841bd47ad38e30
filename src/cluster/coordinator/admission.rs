//! Queues requests while their replicas have too many messages in flight.
//!
//! Each node has a window of messages in flight. A request waits, in order of arrival and within
//! its timeout, until enough of its replicas for a quorum have room. So a node that does not answer
//! only delays the keys that need it. Lost nodes have no room, but if there is no quorum without
//! them, a request does not wait for them: it starts, and fails or restores a connection.
//!
//! Under overload, every request would start just before its deadline, and none would succeed. So a
//! request that reaches the front too late fails unsent ([`Coordinator::is_too_late`]). This does
//! not reorder requests, so the requests for a key stay in order.
//!
//! At most one megabyte of values is in flight to a node. While a write waits for this and its
//! replicas answer, its timeout does not run; otherwise the last of many large writes would fail.
//!
//! The queue is limited by number and by bytes. Further requests fail at once.

use core::time::Duration;

use super::Coordinator;
use super::exchange::{Event, Exchange, OperationTime};
use super::node::Node;
use super::operation::{Operation, Task};
use super::write::Write;
use crate::index::Sequence;
use crate::time::Instant;

#[derive(Debug, Default)]
pub(super) struct AdmissionQueue {
    /// By operation number, which is the order of arrival.
    queue: Sequence<QueuedRequest>,
    count: usize,
    bytes: usize,
    reads: usize,
    /// When a write last had to wait because of the limit on values in flight.
    held_at: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
struct QueuedRequest {
    /// Its replicas, one bit each.
    nodes: u32,
    /// How many of them must have room.
    needed: u32,
    is_read: bool,
    /// The length of its value.
    bytes: usize,
}

impl AdmissionQueue {
    pub(super) const fn is_full(&self) -> bool {
        self.count >= WAITING_MAX || self.bytes >= WAITING_BYTES_MAX
    }

    pub(super) fn enter(&mut self, task: &Task) {
        self.count += 1;
        self.bytes += task.bytes();
    }

    pub(super) fn leave(&mut self, id: u64, task: &Task) {
        self.count -= 1;
        self.bytes -= task.bytes();
        self.reads -= usize::from(self.queue.remove(id).is_some_and(|request| request.is_read));
    }

    /// Restarts the timeout of a write that waits because of other values, if its replicas have
    /// answered since.
    pub(super) fn renew(&self, exchange: &Exchange, id: u64, current: &mut OperationTime) {
        if let Some(&QueuedRequest { nodes, needed, is_read: false, .. }) = self.queue.get(id)
            && self.held_at >= Some(current.started.instant)
            && exchange.has_heard(nodes, needed, current.started.instant)
        {
            current.restart(exchange.now);
        }
    }

    #[cfg(any(test, debug_assertions))]
    pub(super) fn contains(&self, id: u64) -> bool {
        self.queue.get(id).is_some()
    }
}

impl Coordinator {
    /// Whether the queue is empty and every node has room, as for most requests.
    pub(super) fn has_room(&self, task: &Task) -> bool {
        let nodes = self.exchange.config.nodes.len() as u32;
        self.admission.count == 0 && self.exchange.with_room(task.bytes()).count_ones() == nodes
    }

    pub(super) fn enqueue(&mut self, id: u64) {
        let Some(operation) = self.operations.get(id) else { return };
        let task = &operation.task;
        let replicas = task.key().map_or_default(|key| self.placement.replicas(key));
        let quorum = self.exchange.config.quorum;
        let is_read = matches!(task, Task::Read(_) | Task::Load(_));
        let needed = match replicas.len() {
            0 => 0,
            _ if is_read => quorum.read,
            _ => quorum.write,
        };
        let nodes = replicas.iter().fold(0, |nodes, node| nodes | 1 << node);
        let bytes = task.bytes();
        self.admission.queue.push(id, QueuedRequest { nodes, needed, is_read, bytes });
        self.admission.reads += usize::from(is_read);
        // From now on, this client must not read its copy of the value that it overwrites.
        if let Task::Write(Write { subject, .. }) = task {
            let version = self.exchange.tick();
            subject.invalidate_copies(&mut self.exchange, version);
        }
    }

    /// Starts the requests for which there is room. O(queue) if some nodes have room, else
    /// O(nodes).
    pub(super) fn admit(&mut self) {
        if self.admission.queue.is_empty() {
            return;
        }
        let quorum = self.exchange.config.quorum;
        let least = quorum.read.min(quorum.write);
        let lost = self.exchange.select(Node::is_lost);
        // Whether enough of `nodes` have room: `needed`, or all connected nodes if fewer.
        let is_enough = |nodes: u32, room: u32, needed: u32| {
            let connected = nodes & !lost;
            (connected & room).count_ones() >= needed.min(connected.count_ones())
        };
        let mut next = 0;
        // The nodes for which a held write waits. Later writes must not overtake it.
        let mut taken = 0;
        loop {
            let with_room = self.exchange.with_room(0);
            let Some(id) = self.admission.queue.numbers(next..u64::MAX).next() else { return };
            let left = if self.admission.reads > 0 { with_room } else { with_room & !taken };
            if left.count_ones() < least {
                return;
            }
            next = id + 1;
            let Some(waiting) = self.admission.queue.get(id) else { continue };
            let QueuedRequest { nodes, needed, is_read, bytes } = *waiting;
            if !is_enough(nodes, with_room, needed) {
                continue;
            }
            if !is_read && !is_enough(nodes, !taken & self.exchange.with_room(bytes), needed) {
                self.admission.held_at = Some(self.exchange.now.instant);
                taken |= nodes;
                continue;
            }
            if let Some(operation) = self.operations.get_mut(id) {
                self.admission.renew(&self.exchange, id, &mut operation.current);
            }
            let is_too_late = self.is_too_late(id, nodes) == Some(true);
            let Some(operation) = self.operations.get_mut(id) else { continue };
            if is_too_late {
                operation.current.timeout = Duration::ZERO;
            } else {
                operation.is_parked = false;
                self.admission.leave(id, &operation.task);
            }
            self.run(id, Event::Start);
        }
    }

    /// Whether a request for `nodes` should fail unsent: it cannot finish in time, or is unlikely
    /// to while younger requests wait. The requests of a burst are equally old, so all are tried.
    fn is_too_late(&self, id: u64, nodes: u32) -> Option<bool> {
        let (shortest, usual) = self.exchange.pace(nodes)?;
        let now = self.exchange.now.instant;
        let waited =
            |operation: &Operation| now.saturating_since(operation.current.started.instant);
        let operation = self.operations.get(id)?;
        let (age, timeout) = (waited(operation), operation.current.timeout);
        // A few newer calls during a burst do not count as overload.
        let last = self.next_operation - self.admission.count.div_ceil(YOUNGER_PART) as u64;
        let younger = self.admission.queue.numbers(last..u64::MAX).next();
        let younger = younger.and_then(|id| self.operations.get(id));
        let is_overload = younger.is_some_and(|younger| waited(younger) < age / 2);
        let mut needed = if is_overload { usual + usual / 2 } else { shortest };
        if matches!(operation.task, Task::Touch(_)) {
            needed += needed;
        }
        Some(age > timeout / 8 && age + needed > timeout)
    }
}

/// Overload means that the newest 1/n of the queue has waited less than half as long as its head.
const YOUNGER_PART: usize = 8;

pub(super) const WAITING_MAX: usize = 10_000;

/// No request is queued while the values in the queue have at least this many bytes.
const WAITING_BYTES_MAX: usize = 64 << 20;
