//! The coordinator: a state machine that turns events into messages and outcomes.
//!
//! A driver reads both clocks once for each event, calls [`Coordinator::handle`], then
//! [`Coordinator::poll`] until it returns `None`, and sets its timer to [`Coordinator::deadline`].
//! The result depends only on the events and their times, on every platform.
//!
//! Every operation ends by its deadline, also repairs, hints and probes. So an idle coordinator
//! needs no timer, except to probe connected nodes that do not answer.

mod admission;
mod links;
mod maintenance;
mod stalls;

use alloc::vec::Vec;
use core::time::Duration;

use crate::index::Sequence;
use crate::time::Instant;
use crate::wire::{Reply, Version};

use super::clock::Now;
use super::config::{Config, ConfigError};
use super::event::{Action, Cause, ClientRequest, Error, Input, Outcome, Output};
use super::exchange::{Completion, Exchange, OperationTime};
use super::health::NodeHealth;
use super::lease::{LEASE_MS, Load, Release};
use super::operation::{Event, HintDelivery, Operation, Task};
use super::placement::Placement;
use super::read::Read;
use super::stats::Stats;
use super::timers::Timers;
use super::touch::Touch;
use super::write::{Subject, Write};
use admission::{AdmissionQueue, WAITING_MAX};

/// The client's side of the cluster.
#[derive(Debug)]
pub struct Coordinator {
    exchange: Exchange,
    placement: Placement,
    operations: Sequence<Operation>,
    /// When operations have to be woken.
    timers: Timers,
    /// Operations that wait for the time of the first node.
    parked: Vec<u64>,
    /// Operations that wait for room on the connections.
    admission: AdmissionQueue,
    /// The nodes that are receiving hints, one bit each.
    delivering: u32,
    next_operation: u64,
    /// The time of the last event that was no request, if stalls are excused.
    last_event: Option<Instant>,
}

impl Coordinator {
    /// Returns a coordinator without connections.
    ///
    /// # Errors
    /// [`ConfigError`] if the quorums do not overlap.
    pub fn new(config: Config) -> Result<Self, ConfigError> {
        config.check()?;
        Ok(Self {
            placement: Placement::new(config.hash_key, &config.nodes, config.quorum.replicas),
            exchange: Exchange::new(config),
            operations: Sequence::default(),
            timers: Timers::default(),
            parked: Vec::new(),
            admission: AdmissionQueue::default(),
            delivering: 0,
            next_operation: 1,
            last_event: None,
        })
    }

    /// Handles one event. O(log n), except for a lost connection, which is O(messages in flight).
    pub fn handle(&mut self, now: Now, input: Input) {
        self.handle_as(now, input, true);
    }

    /// The same; unless it `waits`, a load ends with a miss if another client has the lease.
    pub(crate) fn handle_as(&mut self, now: Now, input: Input, waits: bool) {
        self.exchange.now = now;
        let is_lost = matches!(input, Input::Lost { .. });
        // A program that blocks its event loop can still make requests.
        let may_stall = matches!(input, Input::Request(_)) && self.last_event.is_some();
        if !may_stall {
            self.notice_stall();
        }
        match input {
            Input::Request(request) => self.open(request, waits),
            Input::Reply { node, id, reply } => self.settle(node, id, Ok(reply)),
            Input::Failed { node, id } => self.settle(node, id, Err(Cause::Down)),
            Input::Push { node, push } => self.exchange.take_push(node, &push),
            Input::Up { node }
            | Input::Down { node }
            | Input::Lost { node }
            | Input::Stranger { node }
            | Input::Congested { node, .. }
                if !self.exchange.has_node(node) => {}
            Input::Up { node } => {
                self.exchange.link_up(node);
                self.greet(node);
            }
            Input::Down { node } | Input::Lost { node } => {
                for id in self.exchange.link_down(node, is_lost) {
                    let cause = if self.is_apart() { Cause::Nodes } else { Cause::Down };
                    self.settle(node, id, Err(cause));
                }
            }
            Input::Stranger { node } => self.exchange.link_refused(node, Cause::Auth),
            Input::Congested { node, is_full } => self.exchange.set_full(node, is_full),
            Input::Wake => {}
        }
        self.run_maintenance(!may_stall);
    }

    /// Changes to another configuration with a higher epoch. Close all connections before, and
    /// afterwards open those to the nodes of `config`, in its order.
    ///
    /// A new epoch is an empty cluster. Requests without an outcome start again with the rest of
    /// their timeout, so a write may take effect in both epochs. Hints, repairs in progress and
    /// near copies are dropped. The clock and the counters stay.
    ///
    /// # Errors
    /// [`ConfigError`] if `config` is invalid or its epoch is not higher; then nothing has changed.
    pub fn reconfigure(&mut self, now: Now, config: Config) -> Result<(), ConfigError> {
        let mut new = Self::new(config)?;
        if new.exchange.config.epoch <= self.exchange.config.epoch {
            return Err(ConfigError::Epoch);
        }
        new.exchange.now = now;
        new.exchange.take_over(&mut self.exchange);
        (new.next_operation, new.last_event) = (self.next_operation, self.last_event);
        let operations = self.operations.drain();
        *self = new;
        for (_, operation) in operations {
            let Operation { request: Some(request), current, task, has_outcome: false, .. } =
                operation
            else {
                continue;
            };
            let waits = !matches!(&task, Task::Load(load) if !load.waits);
            let Some(action) = task.into_action() else { continue };
            let left = current.timeout.saturating_sub(now.since(current.started));
            self.spawn(Some(request), left, self.task(action, waits));
        }
        self.run_maintenance(true);
        Ok(())
    }

    /// Returns the version of the near copy of `key`, if it is valid at `now`. O(1).
    pub fn near_version(&self, now: Now, key: &[u8]) -> Option<Version> {
        self.exchange.near_version(now, key)
    }

    /// Whether the near copy of `key` is valid at `now`. O(1).
    pub fn near_has(&self, now: Now, key: &[u8]) -> bool {
        self.near_version(now, key).is_some()
    }

    /// Returns the state of each node, in the order of the configuration.
    pub fn nodes(&self) -> Vec<NodeHealth> {
        self.exchange.health()
    }

    /// Returns why a node has not answered.
    pub fn why_silent(&self, node: u32) -> Cause {
        self.exchange.why_silent(node)
    }

    /// Returns when all connected nodes will accept every write, if one of them may still refuse
    /// some because it has just started.
    pub fn warm_at(&self, now: Now) -> Option<Instant> {
        self.exchange.warm_at(now)
    }

    /// Whether this client has other nodes configured than the other clients, and therefore may not
    /// send requests. The driver then has to close its connections and retry later, since each of
    /// them would lock the other clients out.
    pub const fn is_apart(&self) -> bool {
        self.exchange.is_apart()
    }

    /// Returns the longest timeout of any operation.
    pub fn longest(&self) -> Duration {
        self.exchange.limits.read.max(self.exchange.limits.write)
    }

    /// Returns the next output; `None` if there is none.
    pub fn poll(&mut self) -> Option<Output> {
        self.exchange.pop()
    }

    /// Returns the nodes to reconnect to after [`Input::Lost`], one bit each, and clears the list.
    pub fn take_dials(&mut self) -> u32 {
        self.exchange.take_dials()
    }

    /// Returns when to send [`Input::Wake`] if there is no other event before.
    pub fn deadline(&self) -> Option<Instant> {
        let timer = self.timers.first().map(|(at, _)| at);
        timer.into_iter().chain(self.exchange.next_probe()).min()
    }

    /// Returns the statistics.
    pub const fn stats(&self) -> Stats {
        self.exchange.stats
    }

    /// Returns the corrected time of the last event.
    pub fn wall_ms(&self) -> u64 {
        self.exchange.wall_ms()
    }

    /// Returns the nodes that hold `key`, the preferred one first.
    pub fn replicas(&self, key: &[u8]) -> Vec<u32> {
        self.placement.replicas(key)
    }

    /// Checks the invariants.
    ///
    /// # Panics
    ///
    /// Panics if one is violated.
    #[cfg(any(test, debug_assertions))]
    pub fn validate(&self) {
        self.exchange.near.validate();
        for (id, operation) in self.operations.iter() {
            assert!(self.timers.holds(operation.wake_at, id));
            let waits = self.parked.contains(&id) || self.admission.contains(id);
            assert!(!operation.is_parked || waits);
        }
    }

    /// Whether `node` is connected and answers.
    pub fn is_up(&self, node: u32) -> bool {
        self.exchange.is_up(node)
    }

    /// Returns the number of operations, messages and hints, for tests against leaks.
    pub fn load(&self) -> [usize; 3] {
        let nodes = 0..self.exchange.config.nodes.len() as u32;
        let hints = nodes.map(|node| self.exchange.hints(node)).sum();
        [self.operations.len(), self.exchange.in_flight(), hints]
    }

    fn open(&mut self, request: ClientRequest, waits: bool) {
        let ClientRequest { id, timeout, action } = request;
        if let Some(error) = self.refusal(&action, timeout) {
            self.exchange.push(Output::Done { id, outcome: Outcome::Failed(error) });
            return;
        }
        if self.admission.is_full() {
            let error = Error::TooMany { most: WAITING_MAX as u32 };
            self.exchange.push(Output::Done { id, outcome: Outcome::Failed(error) });
            return;
        }
        self.exchange.look_at_clock();
        self.greet_refusing();
        let task = self.task(action, waits);
        self.spawn(Some(id), timeout, task);
    }

    /// Returns why the limits of the nodes forbid a request.
    fn refusal(&self, action: &Action, timeout: Duration) -> Option<Error> {
        let limits = self.exchange.limits;
        let longest = match action {
            Action::Get { .. } => limits.read,
            Action::Load { .. } | Action::Touch { .. } => limits.read.min(limits.write),
            _ => limits.write,
        };
        let ttl = match *action {
            Action::Put { ttl, .. } | Action::Touch { ttl, .. } | Action::Fill { ttl, .. } => ttl,
            _ => Duration::ZERO,
        };
        if timeout > longest {
            Some(Error::TimeoutTooLong { longest })
        } else {
            (ttl > limits.ttl).then_some(Error::TtlTooLong { longest: limits.ttl })
        }
    }

    fn task(&self, action: Action, waits: bool) -> Task {
        let exchange = &self.exchange;
        let replicas = |key: &[u8]| self.placement.replicas(key);
        let write = |key: Vec<u8>, value, flags, ttl| {
            let replicas = replicas(&key);
            Write::new(exchange, replicas, Subject::Record { key, value, flags, ttl })
        };
        match action {
            Action::Get { key, consistency } => {
                Task::Read(Read::new(exchange, replicas(&key), key, consistency))
            }
            Action::Put { key, value, flags, ttl } => {
                Task::Write(write(key, Some(value), flags, ttl))
            }
            Action::Delete { key } => Task::Write(write(key, None, 0, Duration::ZERO)),
            Action::Touch { key, ttl } => {
                Task::Touch(Touch::new(exchange, replicas(&key), key, ttl))
            }
            Action::Clear { namespace } => {
                let nodes = (0..exchange.config.nodes.len() as u32).collect();
                Task::Write(Write::new(exchange, nodes, Subject::Floor { namespace }))
            }
            Action::Load { key } => Task::Load(Load::new(exchange, replicas(&key), key, waits)),
            Action::Release { key } => Task::Release(Release::new(replicas(&key), key, 0)),
            Action::Renew { key } => Task::Release(Release::new(replicas(&key), key, LEASE_MS)),
            Action::Fill { ticket, value, flags, ttl } => {
                let write = write(ticket.key, Some(value), flags, ttl);
                Task::Write(write.into_fill(ticket.version))
            }
        }
    }

    /// Starts an operation. A request first waits for the time of a node and for room on the
    /// connections.
    fn spawn(&mut self, request: Option<u64>, timeout: Duration, task: Task) {
        let id = self.next_operation;
        self.next_operation += 1;
        let started = self.exchange.now;
        let current = OperationTime::new(id, started, timeout);
        let is_parked =
            request.is_some() && !(self.exchange.clock.is_set() && self.has_room(&task));
        let operation = Operation {
            request,
            current,
            task,
            ticket: self.exchange.near.ticket(),
            is_parked,
            has_outcome: request.is_none(),
            is_written: false,
            wake_at: if is_parked { started.instant + timeout } else { Instant::NEVER },
            paused_until: Instant::ORIGIN,
        };
        if is_parked {
            self.timers.push(operation.wake_at, id);
            self.admission.enter(&operation.task);
        }
        self.operations.push(id, operation);
        if !is_parked {
            self.run(id, Event::Start);
        } else if self.exchange.clock.is_set() {
            self.enqueue(id);
            self.admit();
        } else {
            self.parked.push(id);
        }
    }

    fn settle(&mut self, node: u32, id: u64, result: Result<Reply, Cause>) {
        if let Some(Completion { operation, to, result }) = self.exchange.settle(node, id, result) {
            self.run(operation, Event::Answer(to, result));
        }
    }

    /// Passes an event to an operation. After its deadline, answers are ignored.
    fn run(&mut self, id: u64, event: Event) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.is_parked {
            self.admission.renew(&self.exchange, id, &mut operation.current);
        }
        self.exchange.current = operation.current;
        let has_no_quorum = operation.is_parked && self.exchange.has_no_quorum();
        let is_over = operation.is_over(self.exchange.now) || has_no_quorum;
        let outcome = if !is_over && !operation.is_parked {
            operation.task.handle(&mut self.exchange, event)
        } else if is_over && !operation.has_outcome {
            operation.task.expire(&mut self.exchange)
        } else {
            None
        };
        operation.current = self.exchange.current;
        if let (Some(mut outcome), Some(request)) = (outcome, operation.request) {
            if let (Outcome::Hit(hit), Some(key)) = (&mut outcome, operation.task.key()) {
                hit.may_keep = self.exchange.keep(operation.ticket, key, hit);
                self.exchange.output_drops();
            }
            operation.has_outcome = true;
            operation.is_written = matches!(outcome, Outcome::Stored { .. });
            self.exchange.push(Output::Done { id: request, outcome });
        }
        let next = operation.task.next_wake(&self.exchange).filter(|_| !operation.is_parked);
        // A write that has succeeded may still have to be sent to a node whose clock is behind.
        if is_over || (operation.has_outcome && next.is_none() && !self.exchange.is_waiting(id)) {
            self.close(id);
            return;
        }
        // The task has just handled its timers: waking it again at the same time could loop for
        // ever.
        let now = self.exchange.now.instant;
        let next = next.map(|next| if next > now { next } else { now + Duration::from_millis(1) });
        let deadline = operation.deadline();
        let wake_at = next.map_or(deadline, |next| next.max(operation.paused_until).min(deadline));
        if core::mem::replace(&mut operation.wake_at, wake_at) != wake_at {
            self.timers.push(wake_at, id);
        }
    }

    fn close(&mut self, id: u64) {
        let Some(operation) = self.operations.remove(id) else { return };
        if operation.is_parked {
            self.admission.leave(id, &operation.task);
        }
        self.exchange.abandon(id);
        match operation.task {
            Task::Hello(node) if self.exchange.wants_greeting(node) => self.greet(node),
            Task::Hints(HintDelivery { node, .. }) => {
                self.delivering &= !(1 << node);
            }
            _ => {}
        }
        operation.task.close(&mut self.exchange, operation.is_written);
    }
}
