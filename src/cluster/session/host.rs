//! The state that all connections of a node share: its replica, tokens, clock and subscribers.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use super::access::{Token, Tokens, Trust};
use super::agreement::Agreement;
use super::outbox::{Invalidation, Outbox};
#[cfg(feature = "node")]
use super::shard::Shard;
use crate::cluster::clock::{HybridClock, Now};
use crate::cluster::replica::{Record, Replica, ReplicaConfig};
use crate::cluster::wire::{Encoder, KnownNodes, Reply, Request, Version};
use crate::index::Sequence;
use crate::time::Instant;

/// The configuration of a host. `Debug` prints no tokens.
#[derive(Debug, Clone)]
pub struct HostConfig {
    /// The configuration of its replica.
    pub replica: ReplicaConfig,
    /// The name that `INFO` shows.
    pub id: Vec<u8>,
    /// Makes the versions of standard commands unique: 64 random bits for each process.
    pub writer: u64,
    /// The tokens, which must not be empty. Without any, every client may do everything.
    pub tokens: Vec<Token>,
    /// The maximum number of connections.
    pub sessions_max: usize,
}

/// The state of a connection on its host.
#[derive(Debug, Default)]
pub(super) struct Peer {
    /// The name that it has set; may be empty.
    pub(super) name: Vec<u8>,
    pub(super) opened_ms: u64,
    /// Whether it has sent the same list of nodes as the other clients.
    pub(super) has_joined: bool,
    /// The error for its commands, if it has sent another list of nodes.
    pub(super) refusal: Vec<u8>,
    /// Its pushes, if it has subscribed.
    pub(super) outbox: Option<Outbox>,
    is_waiting: bool,
}

/// A node: a replica and the state that its connections share.
#[derive(Debug)]
pub struct Host {
    pub(super) config: HostConfig,
    pub(super) tokens: Tokens,
    pub(super) replica: Replica,
    clock: HybridClock,
    pub(super) peers: Sequence<Peer>,
    pub(super) subscribers: usize,
    /// Sessions with pushes that [`pop_waiting`](Self::pop_waiting) has not returned yet.
    waiting: VecDeque<u64>,
    pub(super) stats: HostStats,
    pub(super) started_ms: u64,
    agreement: Agreement,
    /// Tells clients whether two addresses lead to one node: below 2⁶³, random, and the same for
    /// all hosts of a node. 0 for none.
    pub(crate) identity: u64,
    #[cfg(feature = "node")]
    pub(super) shard: Shard,
}

impl Host {
    /// Returns a node that starts empty at `wall_ms`, in milliseconds since 1970.
    ///
    /// In its first millisecond the node rejects standard writes, since a version above the floors
    /// would be too far ahead of its clock. To avoid that, pass `wall_ms - 1` if no earlier process
    /// of this node can have answered in the current millisecond.
    ///
    /// # Panics
    ///
    /// Panics if one of the tokens is empty.
    pub fn new(mut config: HostConfig, wall_ms: u64) -> Self {
        Self {
            tokens: Tokens::new(mem::take(&mut config.tokens)),
            replica: Replica::new(config.replica.clone(), wall_ms),
            clock: HybridClock::new(config.writer),
            peers: Sequence::default(),
            subscribers: 0,
            waiting: VecDeque::new(),
            stats: HostStats::default(),
            started_ms: wall_ms,
            agreement: Agreement::default(),
            identity: config.writer >> 1,
            #[cfg(feature = "node")]
            shard: Shard::default(),
            config,
        }
    }

    /// Returns the number for a new connection; `None` if there are too many.
    pub(super) fn register(&mut self, wall_ms: u64) -> Option<u64> {
        if self.peers.len() >= self.config.sessions_max {
            self.stats.turned_away += 1;
            return None;
        }
        self.stats.opened += 1;
        let id = self.stats.opened;
        #[cfg(feature = "node")]
        let id = self.shard.number(id);
        self.peers.push(id, Peer { opened_ms: wall_ms, ..Peer::default() });
        Some(id)
    }

    pub(super) fn unregister(&mut self, session: u64) {
        self.leave(session);
        let peer = self.peers.remove(session);
        self.subscribers -= usize::from(peer.is_some_and(|peer| peer.outbox.is_some()));
        self.waiting.retain(|&id| id != session);
    }

    /// Changes the epoch: the node starts empty, and all sessions end. Versions continue to rise.
    /// The [agreement](Self::agree) on nodes is reset.
    pub fn restart(&mut self, wall_ms: u64, epoch: u64) {
        self.agreement = Agreement::default();
        self.config.replica.epoch = epoch;
        self.replica = Replica::new(self.config.replica.clone(), wall_ms);
        self.peers.clear();
        self.waiting.clear();
        self.subscribers = 0;
        self.started_ms = wall_ms;
    }

    /// Whether `token` is valid, compared in constant time; always true if the node has no tokens.
    /// Wrong tokens are counted, unless they are empty.
    ///
    /// For tokens without an expiry. Otherwise use [`trust`](Self::trust).
    pub fn permits(&mut self, token: &[u8]) -> bool {
        self.trust(0, token).is_admitted()
    }

    /// Returns the trust for `token` at `wall_ms`, compared in constant time. Wrong tokens are
    /// counted, unless they are empty.
    pub fn trust(&mut self, wall_ms: u64, token: &[u8]) -> Trust {
        let trust = self.tokens.trust(wall_ms, token);
        self.stats.wrong_logins += u64::from(!trust.is_admitted() && !token.is_empty());
        trust
    }

    /// Returns the next session with new pushes, each once.
    pub fn pop_waiting(&mut self) -> Option<u64> {
        let id = self.waiting.pop_front()?;
        if let Some(peer) = self.peers.get_mut(id) {
            peer.is_waiting = false;
        }
        Some(id)
    }

    /// Sends all subscribers a change of `key`, or with `None` of all keys. For nodes that store
    /// entries elsewhere.
    pub fn announce(&mut self, wall_ms: u64, key: Option<&[u8]>) {
        let version = Version::ZERO;
        let change = match key {
            Some(key) => Invalidation::Write { key: key.to_vec(), version },
            None => Invalidation::Clear { namespace: Vec::new(), version },
        };
        self.publish(0, wall_ms, &change);
    }

    /// Returns the statistics.
    pub fn stats(&self) -> HostStats {
        HostStats { sessions: self.peers.len() as u64, ..self.stats }
    }

    /// Returns the statistics and the number of entries, at the cost of [`counts`](Self::counts).
    pub fn totals(&self) -> HostTotals {
        let (held, gone) = self.counts();
        let config = self.replica_config();
        HostTotals {
            stats: self.stats(),
            held: held as u64,
            gone: gone as u64,
            entries: u64::from(config.entries),
            weight: config.weight,
        }
    }

    /// Returns the number of entries, and the number of keys whose values are gone; see
    /// [`Replica::counts`].
    pub fn counts(&self) -> (usize, usize) {
        self.replica.counts()
    }

    /// Returns the configuration of the replica.
    pub const fn replica_config(&self) -> &ReplicaConfig {
        &self.config.replica
    }

    /// Sets how the clients' lists of nodes are checked from now on.
    pub fn agree(&mut self, agreement: Agreement) {
        self.agreement = agreement;
    }

    /// Answers a `TC.NODES`, which replaces an earlier one. Returns whether the list is accepted.
    pub(super) fn join(
        &mut self,
        session: u64,
        wall_ms: u64,
        known: &KnownNodes<'_>,
        out: &mut Encoder<'_>,
    ) -> bool {
        self.leave(session);
        let joined = self.with_agreement(|agreement| agreement.join(wall_ms, known));
        let agrees = joined.is_ok();
        if let Some(peer) = self.peers.get_mut(session) {
            peer.has_joined = joined == Ok(true);
            peer.refusal = joined.err().unwrap_or_default();
        }
        if agrees {
            out.ok();
        } else {
            self.subscribe(session, None);
            self.refuse(session, out);
        }
        agrees
    }

    /// Writes why a session is refused: it has another list of nodes, or has not sent the epoch.
    pub(super) fn refuse(&mut self, session: u64, out: &mut Encoder<'_>) {
        let epoch = self.replica_config().epoch;
        match self.peers.get_mut(session) {
            Some(peer) if !peer.refusal.is_empty() => out.error(&peer.refusal),
            _ => Reply::Epoch { epoch }.encode(out),
        }
    }

    /// Removes a session from the agreement on nodes.
    fn leave(&mut self, session: u64) {
        let joined = self.peers.get_mut(session).map(|peer| &mut peer.has_joined);
        if joined.is_some_and(mem::take) {
            self.with_agreement(Agreement::leave);
        }
    }

    fn with_agreement<T>(&mut self, work: impl FnOnce(&mut Agreement) -> T) -> T {
        #[cfg(feature = "node")]
        if let Some(shared) = &self.shard.agreement {
            // A panic cannot have left it half changed.
            let mut shared = shared.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            return work(&mut shared);
        }
        work(&mut self.agreement)
    }

    /// Starts pushes to a session, limited by its trust, or stops them with `None`.
    pub(super) fn subscribe(&mut self, session: u64, trust: Option<Trust>) {
        let Some(peer) = self.peers.get_mut(session) else { return };
        if trust.is_some() == peer.outbox.is_some() {
            return;
        }
        self.subscribers -= usize::from(peer.outbox.is_some());
        peer.outbox = trust.map(|trust| {
            self.subscribers += 1;
            Outbox::of(self.tokens.scope(trust).clone())
        });
    }

    /// Answers a versioned request of the session `from`, and sends the change to the others.
    pub(super) fn handle(&mut self, from: u64, wall_ms: u64, request: Request) -> Reply {
        let change = if self.is_subscribed() { Invalidation::of(&request) } else { None };
        let is_get = matches!(request, Request::Get { .. });
        let reply = self.replica.handle(wall_ms, request);
        if is_get {
            self.stats.count_read(matches!(reply, Reply::Held(_)));
        }
        // A clear raises the floor even if the node has seen a higher version.
        let is_clear = matches!(change, Some(Invalidation::Clear { .. }));
        let is_applied = matches!(reply, Reply::Applied | Reply::Removed)
            || is_clear && matches!(reply, Reply::Superseded { .. });
        if let Some(change) = change.filter(|_| is_applied) {
            self.publish(from, wall_ms, &change);
        }
        reply
    }

    /// Returns the replica. Replace it only before the first session or after the last one.
    #[cfg(feature = "node")]
    pub(crate) const fn replica_mut(&mut self) -> &mut Replica {
        &mut self.replica
    }

    /// Returns the live record of `key`. Counts as a use, and in the statistics.
    pub(super) fn read(&mut self, wall_ms: u64, key: &[u8]) -> Option<Record<'_>> {
        let record = self.replica.read(wall_ms, key);
        self.stats.count_read(record.is_some());
        record
    }

    /// Writes a record for the session `from`, with a version of the node above that of `key`, and
    /// sends the change to the others.
    pub(super) fn write(
        &mut self,
        from: u64,
        wall_ms: u64,
        key: &[u8],
        record: (u64, u32, Option<&[u8]>),
    ) -> Reply {
        let Self { replica, clock, .. } = self;
        let tick = |known| tick_above(clock, wall_ms, known);
        let (version, reply) = replica.write(wall_ms, key, record, tick);
        if self.is_subscribed() && matches!(reply, Reply::Applied | Reply::Removed) {
            self.publish(from, wall_ms, &Invalidation::Write { key: key.to_vec(), version });
        }
        reply
    }

    /// Returns a version of the node above all that were written here.
    pub(super) fn tick_above_all(&mut self, wall_ms: u64) -> Version {
        tick_above(&mut self.clock, wall_ms, self.replica.newest())
    }

    /// Whether any session has subscribed to changes.
    const fn is_subscribed(&self) -> bool {
        #[cfg(feature = "node")]
        if self.shard.has_remote_subscribers {
            return true;
        }
        self.subscribers > 0
    }

    /// Sends a change to every subscriber but the session that made it, on all hosts of the node.
    fn publish(&mut self, from: u64, wall_ms: u64, change: &Invalidation) {
        self.queue_pushes(from, wall_ms, Some(change));
        #[cfg(feature = "node")]
        if self.shard.has_remote_subscribers {
            self.shard.changes.0.push((from, change.clone()));
        }
    }

    /// Queues a push for every subscriber of this host but the session that made the change.
    /// `None`: the change was lost. O(connections).
    pub(super) fn queue_pushes(&mut self, from: u64, wall_ms: u64, change: Option<&Invalidation>) {
        let Self { peers, waiting, stats, .. } = self;
        peers.for_each_mut(|id, peer| {
            let is_wanted = |outbox: &&mut Outbox| change.is_none_or(|change| outbox.wants(change));
            let outbox = peer.outbox.as_mut().filter(|_| id != from).filter(is_wanted);
            let Some(outbox) = outbox else { return };
            if outbox.is_empty() && !peer.is_waiting {
                peer.is_waiting = true;
                waiting.push_back(id);
            }
            if outbox.add(wall_ms, change) {
                stats.pushes += 1;
            } else {
                stats.skipped += 1;
            }
        });
    }
}

fn tick_above(clock: &mut HybridClock, wall_ms: u64, known: Version) -> Version {
    clock.observe(known);
    clock.tick(Now { instant: Instant::from_nanos(0), wall_ms })
}

/// Counts since the start of the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HostStats {
    /// Open connections.
    pub sessions: u64,
    /// Connections since the start.
    pub opened: u64,
    /// Connections that were rejected because there were too many.
    pub turned_away: u64,
    /// Commands, including rejected ones.
    pub commands: u64,
    /// Logins with a wrong token.
    pub wrong_logins: u64,
    /// Reads that found an entry.
    pub hits: u64,
    /// Reads that found none.
    pub misses: u64,
    /// Pushes that were queued.
    pub pushes: u64,
    /// Pushes that were dropped because the subscriber did not read fast enough.
    pub skipped: u64,
}

impl HostStats {
    fn count_read(&mut self, is_hit: bool) {
        self.hits += u64::from(is_hit);
        self.misses += u64::from(!is_hit);
    }
}

/// The statistics and sizes of one or more hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HostTotals {
    /// The statistics.
    pub stats: HostStats,
    /// The number of entries.
    pub held: u64,
    /// The number of keys whose values are gone.
    pub gone: u64,
    /// The maximum number of entries.
    pub entries: u64,
    /// The maximum size in bytes.
    pub weight: u64,
}

#[cfg(feature = "node")]
impl HostTotals {
    const LEN: usize = 13;

    fn numbers(&mut self) -> [&mut u64; Self::LEN] {
        let Self { stats, held, gone, entries, weight } = self;
        let HostStats { sessions, opened, turned_away, commands, .. } = stats;
        let HostStats { wrong_logins, hits, misses, pushes, skipped, .. } = stats;
        [
            sessions,
            opened,
            turned_away,
            commands,
            wrong_logins,
            hits,
            misses,
            pushes,
            skipped,
            held,
            gone,
            entries,
            weight,
        ]
    }

    /// Adds the totals of another host.
    pub fn add(&mut self, mut other: Self) {
        for (sum, number) in self.numbers().into_iter().zip(other.numbers()) {
            *sum += *number;
        }
    }

    pub(super) fn to_bytes(mut self) -> Vec<u8> {
        self.numbers().into_iter().flat_map(|number| number.to_le_bytes()).collect()
    }

    /// Returns the totals from their bytes.
    pub fn from_bytes(bytes: &[u8]) -> Self {
        let mut totals = Self::default();
        for (number, bytes) in totals.numbers().into_iter().zip(bytes.as_chunks().0) {
            *number = u64::from_le_bytes(*bytes);
        }
        totals
    }
}
