//! `getOrSet` across the cluster: which client loads a missing key.
//!
//! After a miss, the client asks the key's first reachable replica for a lease. With the lease, the
//! client generates the value's version *before* the loader runs, so any write made meanwhile is
//! newer and wins. Without it, the client repeats the read with backoff until there is a value or
//! the lease has expired; then it loads too. Duplicate loads are harmless.
//!
//! A suspect replica is not asked while another one is up, or each miss would wait for it. So
//! clients that disagree about a node may each load a key.
//!
//! The version is backdated by the maximum clock skew between two clients, because the next
//! writer's clock may be behind. It stays just above the replicas' versions of the key and their
//! startup floors. A later write must exceed those too, and so supersedes the loaded value.
//! It is backdated less after a node's start, a clear, or a write that is unfinished or forgotten,
//! and by at most a sixteenth of `max_ttl`. A writer whose clock is behind may then lose.
//!
//! A lease is short, and its holder renews it while it loads. So other clients wait as long as the
//! load takes, but only about two seconds for a crashed client. After the load the lease is
//! released, so that the next client can load at once if the load failed or the key is deleted.
//!
//! A client that gets the lease after a denial reads once more before the load: the value may have
//! been stored, and the lease released, since the last read.
//!
//! A *claim* is for a client that has just read a miss itself. It skips the first read and never
//! waits. It still reads once, to learn the versions that its own must exceed: after the lease, or
//! in the same round trip.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::wire::{Reply, Request, Version};
use crate::time::Instant;

use super::event::{Action, Cause, Consistency, LoadLease, Outcome, Purpose};
use super::exchange::{Correlation, Event, Exchange};
use super::health::NodeState;
use super::read::Read;

/// When a [`Load`] reads, and whether it waits while another client has the lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(
    not(any(feature = "client", feature = "js-client")),
    expect(dead_code, reason = "only clients claim")
)]
pub(super) enum LoadMode {
    /// Reads first, and waits.
    Wait,
    /// Reads after the lease.
    Claim,
    /// Reads beside the request for the lease, so it may overlook a load that ends just then.
    QuickClaim,
}

/// A read that ends with a value or with the lease to load it.
#[derive(Debug)]
pub(super) struct Load {
    pub(super) key: Vec<u8>,
    pub(super) mode: LoadMode,
    /// The replicas in the order of placement, so that all clients ask the same one first.
    replicas: Vec<u32>,
    phase: LoadPhase,
    /// Counts the requests for a lease, to distinguish their answers.
    asked: u8,
    beside: Option<LeaseRequest>,
    /// When the lease was first denied.
    denied: Option<Instant>,
    /// Whether this load holds the lease.
    is_granted: bool,
    /// The highest version or floor in the read replies, ignoring any ahead of the client's clock.
    known: Version,
}

/// A request for the lease that is under way beside a read: its replica, its time and its answer.
type LeaseRequest = (usize, Instant, Option<Result<Reply, Cause>>);

#[derive(Debug)]
enum LoadPhase {
    Reading(Read),
    /// A request to the replica of this index was sent at this time.
    Leasing(usize, Instant),
    /// Another client loads the key. The next read is at this time.
    Waiting(Instant),
    Done,
}

impl Load {
    pub(super) fn new(
        exchange: &Exchange,
        replicas: Vec<u32>,
        key: Vec<u8>,
        mode: LoadMode,
    ) -> Self {
        let read = Read::new(exchange, replicas.clone(), key.clone(), Consistency::Quorum);
        let phase = LoadPhase::Reading(read);
        let (beside, denied, known) = (None, None, Version::ZERO);
        Self { key, mode, replicas, phase, asked: 0, beside, denied, is_granted: false, known }
    }

    pub(super) fn handle(&mut self, exchange: &mut Exchange, event: Event) -> Option<Outcome> {
        let now = exchange.now.instant;
        if matches!(event, Event::Start) && self.asked == 0 {
            match self.mode {
                LoadMode::Wait => {}
                LoadMode::Claim => return self.ask(exchange, 0),
                LoadMode::QuickClaim => {
                    self.beside = self.send(exchange, 0).map(|replica| (replica, now, None));
                }
            }
        }
        match (&mut self.phase, event) {
            (LoadPhase::Reading(_), Event::Answer(to, result)) if to.tag >= TAG_LEASE => {
                self.beside.as_mut()?.2 = Some(result);
                None
            }
            (LoadPhase::Reading(read), event) => {
                let from = if let Event::Answer(to, _) = event { Some(to.index) } else { None };
                let outcome = read.handle(exchange, event);
                // A floor ahead of the clock is ignored: no version generated now could exceed it.
                let version = from.map_or(Version::ZERO, |from| read.version(from as usize));
                if version > self.known && version < exchange.tick() {
                    self.known = version;
                }
                self.handle_read(exchange, outcome?)
            }
            (&mut LoadPhase::Leasing(replica, _), Event::Answer(to, result))
                if to.tag == TAG_LEASE + self.asked % TAGS =>
            {
                self.handle_lease_reply(exchange, replica, &result)
            }
            (&mut LoadPhase::Leasing(replica, asked), Event::Wake)
                if now >= asked + exchange.replica_timeout() =>
            {
                self.ask(exchange, replica + 1)
            }
            (LoadPhase::Waiting(until), Event::Wake) if now >= *until => self.read_again(exchange),
            (LoadPhase::Leasing(..) | LoadPhase::Waiting(_) | LoadPhase::Done, _) => None,
        }
    }

    /// Handles the answer of `replica` to the request for a lease.
    fn handle_lease_reply(
        &mut self,
        exchange: &mut Exchange,
        replica: usize,
        result: &Result<Reply, Cause>,
    ) -> Option<Outcome> {
        match *result {
            Ok(Reply::Granted) => self.handle_grant(exchange),
            Ok(Reply::Denied { .. }) if self.mode != LoadMode::Wait => {
                self.phase = LoadPhase::Done;
                Some(Outcome::Miss)
            }
            Ok(Reply::Denied { until_ms }) => {
                // The timeout restarts: the other client is still loading.
                exchange.current.restart(exchange.now);
                let now = exchange.now.instant;
                let waited = now.saturating_since(*self.denied.get_or_insert(now));
                self.phase = LoadPhase::Waiting(now + draw_pause(exchange, waited, until_ms));
                None
            }
            Ok(_) | Err(_) => self.ask(exchange, replica + 1),
        }
    }

    /// Returns the lease, after another read if the key may have changed since the last one.
    fn handle_grant(&mut self, exchange: &mut Exchange) -> Option<Outcome> {
        let is_read = match self.mode {
            LoadMode::Wait => self.denied.is_none(),
            LoadMode::Claim => false,
            LoadMode::QuickClaim => true,
        };
        self.is_granted = true;
        if is_read { Some(self.grant(exchange)) } else { self.read_again(exchange) }
    }

    /// Returns when to handle [`Event::Wake`].
    pub(super) fn next_wake(&self, exchange: &Exchange) -> Option<Instant> {
        match &self.phase {
            LoadPhase::Reading(read) => read.next_wake(exchange),
            LoadPhase::Leasing(_, asked) => Some(*asked + exchange.replica_timeout()),
            LoadPhase::Waiting(until) => Some(*until),
            LoadPhase::Done => None,
        }
    }

    /// Returns the outcome at the deadline: the failure of the read, or the lease.
    pub(super) fn expire(&mut self, exchange: &mut Exchange) -> Outcome {
        match &mut self.phase {
            LoadPhase::Reading(read) if !self.is_granted => read.expire(exchange),
            _ => self.grant(exchange),
        }
    }

    fn read_again(&mut self, exchange: &mut Exchange) -> Option<Outcome> {
        // A late answer to the last read must not count for this one.
        exchange.forget(exchange.current.base);
        let (replicas, key) = (self.replicas.clone(), self.key.clone());
        let read = Read::new(exchange, replicas, key, Consistency::Quorum);
        self.phase = LoadPhase::Reading(read);
        self.handle(exchange, Event::Start)
    }

    fn handle_read(&mut self, exchange: &mut Exchange, read: Outcome) -> Option<Outcome> {
        match read {
            Outcome::Miss if self.is_granted => Some(self.grant(exchange)),
            Outcome::Miss => match self.beside.take() {
                Some((replica, _, Some(answer))) => {
                    self.handle_lease_reply(exchange, replica, &answer)
                }
                Some((replica, asked, None)) => {
                    self.phase = LoadPhase::Leasing(replica, asked);
                    None
                }
                None => self.ask(exchange, 0),
            },
            other => {
                if self.is_granted || self.beside.take().is_some() {
                    Release::new(self.replicas.clone(), self.key.clone(), 0).start(exchange);
                }
                Some(other)
            }
        }
    }

    /// Asks for the lease. If no replica can be asked, the client loads without one.
    fn ask(&mut self, exchange: &mut Exchange, replica: usize) -> Option<Outcome> {
        match self.send(exchange, replica) {
            Some(replica) => self.phase = LoadPhase::Leasing(replica, exchange.now.instant),
            None if self.mode == LoadMode::Claim => return self.handle_grant(exchange),
            None => return Some(self.grant(exchange)),
        }
        None
    }

    /// Sends the request for the lease to the first replica from `from` on that can be sent to.
    fn send(&mut self, exchange: &mut Exchange, from: usize) -> Option<usize> {
        (from..self.replicas.len()).find(|&replica| {
            if self.skips(exchange, replica) {
                return false;
            }
            self.asked = self.asked.wrapping_add(1);
            let (key, holder) = (self.key.clone(), exchange.config.writer);
            let message = Request::Lease { key, holder, ttl_ms: LEASE_MS };
            let to = Correlation { index: replica as u32, tag: TAG_LEASE + self.asked % TAGS };
            exchange.send(self.replicas[replica], to, Purpose::Lease, message).is_ok()
        })
    }

    /// Whether to ask the next replica instead of this one, which is unlikely to answer.
    fn skips(&self, exchange: &Exchange, replica: usize) -> bool {
        let node = &exchange.nodes[self.replicas[replica] as usize];
        if node.state() == NodeState::Up {
            return false;
        }
        // The handshakes of a new client end in any order. Until one is late, it is waited for, so
        // that clients which start together agree.
        let is_late = |since| exchange.now.instant >= since + exchange.replica_timeout();
        let others = self.replicas.iter().map(|&other| &exchange.nodes[other as usize]);
        let mut up = others.filter(|other| other.state() == NodeState::Up);
        up.any(|other| node.is_failing() || other.known_since.is_some_and(is_late))
    }

    /// Generates the version of the value, and returns the lease to the caller.
    fn grant(&mut self, exchange: &mut Exchange) -> Outcome {
        self.phase = LoadPhase::Done;
        let version = exchange.tick_back(self.known, &self.replicas);
        Outcome::Load(LoadLease { key: self.key.clone(), version })
    }
}

#[cfg(any(feature = "client", feature = "js-client"))]
impl super::Coordinator {
    /// Starts the request `id`: a claim, which ends with the lease, with the value, or with a miss
    /// if another client has the lease.
    pub(crate) fn claim(
        &mut self,
        now: super::Now,
        id: u64,
        timeout: Duration,
        key: Vec<u8>,
        is_quick: bool,
    ) {
        self.exchange.now = now;
        let mode = if is_quick { LoadMode::QuickClaim } else { LoadMode::Claim };
        self.open(super::ClientRequest { id, timeout, action: Action::Load { key } }, mode, None);
        self.run_maintenance(false);
    }

    /// Starts the request `id`: one quorum read that ends with `Outcome::Touched(true)` if no
    /// acknowledged set, delete or clear has superseded `lease`.
    #[cfg(feature = "js-client")]
    pub(crate) fn check_lease(
        &mut self,
        now: super::Now,
        id: u64,
        timeout: Duration,
        LoadLease { key, version }: LoadLease,
        granted_at: Instant,
    ) {
        self.exchange.now = now;
        let action = Action::Get { key, consistency: Consistency::Quorum };
        let request = super::ClientRequest { id, timeout, action };
        self.open(request, LoadMode::Wait, Some(super::LeaseCheck { version, granted_at }));
        self.run_maintenance(false);
    }
}

/// Releases a lease, so that it can be granted again, or renews it.
///
/// It is sent to all replicas, since the first one may not have granted it, or may be lost later.
/// The answers are ignored.
#[derive(Debug)]
pub(super) struct Release {
    key: Vec<u8>,
    replicas: Vec<u32>,
    /// The new TTL of the lease: 0 to release it, or [`LEASE_MS`].
    ttl_ms: u64,
}

impl Release {
    pub(super) const fn new(replicas: Vec<u32>, key: Vec<u8>, ttl_ms: u64) -> Self {
        Self { key, replicas, ttl_ms }
    }

    pub(super) fn into_action(self) -> Action {
        let Self { key, ttl_ms, .. } = self;
        if ttl_ms == 0 { Action::Release { key } } else { Action::Renew { key } }
    }

    pub(super) fn start(&self, exchange: &mut Exchange) -> Outcome {
        for (index, &node) in (0..).zip(&self.replicas) {
            let (key, holder) = (self.key.clone(), exchange.config.writer);
            let message = Request::Lease { key, holder, ttl_ms: self.ttl_ms };
            // If this fails, the lease ends by itself.
            _ = exchange.send(node, Correlation { index, tag: TAG_LEASE }, Purpose::Lease, message);
        }
        Outcome::Released
    }
}

/// Draws the pause before the next read while another client loads until `until_ms`: a quarter of
/// the time `waited` so far, so that a long load causes few reads, but no longer than the lease.
fn draw_pause(exchange: &mut Exchange, waited: Duration, until_ms: u64) -> Duration {
    let least = Duration::from_millis(10 + exchange.random.draw_below(20));
    let left = Duration::from_millis(until_ms.saturating_sub(exchange.wall_ms()) + 1);
    let longest = left.max(PAUSE_MIN).min(exchange.replica_timeout());
    (waited / 4).clamp(least, PAUSE_MAX).min(longest)
}

/// The limits of that pause.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// The TTL of a lease in milliseconds.
pub(super) const LEASE_MS: u64 = 2_000;

/// The first tag for lease requests.
const TAG_LEASE: u8 = 128;

const TAGS: u8 = 64;

/// Claims and checks of leases are not public, so `tests/cluster` cannot reach them.
#[cfg(all(test, feature = "client"))]
mod tests;
