//! State that all worker threads share.
//!
//! Commands do not lock any of it. They only check a flag that tells whether any login has failed
//! lately.

use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, Semaphore};

use crate::cluster::ReplicaConfig;
use crate::cluster::engine::wall_ms;
use crate::cluster::session::{Agreement, Trust};
use crate::index::{HashKey, hash};
use crate::node::access::{FAILED_LOGINS_MAX, FailedLogins, Tickets};
use crate::node::config::Config;

/// The state of one server.
pub(crate) struct SharedState {
    pub(crate) config: Config,
    /// Random bits: keys of the hash functions, and the base of version numbers.
    random: [u64; 5],
    /// The list of nodes that clients have agreed on.
    pub(crate) agreement: Arc<Mutex<Agreement>>,
    /// The start of the server, in milliseconds since the Unix epoch.
    pub(crate) started_ms: u64,
    /// The bytes that connections may still read ahead while their replies wait.
    pub(crate) backlog_room: Arc<Semaphore>,
    tickets: Mutex<Tickets>,
    failed_logins: Mutex<FailedLogins>,
    /// Whether there are failed logins to check.
    has_failed_logins: AtomicBool,
    /// Open connections, including those without a session.
    sockets: AtomicUsize,
    turned_away: AtomicU64,
    /// Notified when the last connection has closed.
    all_closed: Notify,
    /// Notified when a worker thread has panicked.
    pub(crate) thread_died: Notify,
}

/// Counts as an open connection until it is dropped.
pub(crate) struct OpenSocket(Arc<SharedState>);

impl Drop for OpenSocket {
    fn drop(&mut self) {
        if self.0.sockets.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.all_closed.notify_one();
        }
    }
}

impl SharedState {
    /// Returns the state of a new server. Fails if the system has no random bytes.
    pub(crate) fn new(config: Config) -> io::Result<Arc<Self>> {
        let mut random = [0; 5];
        for word in &mut random {
            let drawn = getrandom::u64();
            *word = drawn.map_err(|error| io::Error::other(error.to_string()))?;
        }
        let mut nodes: Vec<&[u8]> = config.nodes.iter().map(String::as_bytes).collect();
        let backlog_bytes = (config.max_weight / 2).clamp(64 << 20, 1 << 30) as usize;
        Ok(Arc::new(Self {
            backlog_room: Arc::new(Semaphore::new(backlog_bytes.min(Semaphore::MAX_PERMITS))),
            agreement: Arc::new(Mutex::new(Agreement::of(&mut nodes))),
            config,
            random,
            // Backdated, so that writes succeed at once; no earlier process can have just replied.
            started_ms: wall_ms() - 1,
            tickets: Mutex::default(),
            failed_logins: Mutex::default(),
            has_failed_logins: AtomicBool::new(false),
            sockets: AtomicUsize::new(0),
            turned_away: AtomicU64::new(0),
            all_closed: Notify::new(),
            thread_died: Notify::new(),
        }))
    }

    /// Returns the key for hash tables. It is random, so that nobody can choose colliding keys.
    pub(crate) const fn hash_key(&self) -> HashKey {
        [self.random[0], self.random[1]]
    }

    /// Returns the key of the hash that assigns keys to shards.
    pub(crate) const fn shard_key(&self) -> HashKey {
        [self.random[2], self.random[3]]
    }

    /// Returns the configuration of a thread's replica, with its share of the capacity.
    pub(crate) fn replica_config(&self, thread: usize) -> ReplicaConfig {
        let config = &self.config;
        let (at, threads) = (thread as u64, config.threads as u64);
        let share = |whole: u64| whole / threads + u64::from(at < whole % threads);
        ReplicaConfig {
            epoch: config.epoch,
            entries: share(config.max_entries.into()) as u32,
            weight: share(config.max_weight),
            policy: config.policy,
            max_ttl_ms: config.max_ttl_ms,
            max_op_ms: config.max_timeout_ms,
            max_drift_ms: config.max_drift_ms,
            hash_key: self.hash_key(),
            ..ReplicaConfig::default()
        }
    }

    /// Returns the part of version numbers that identifies a thread.
    pub(crate) const fn writer(&self, thread: usize) -> u64 {
        self.random[4].wrapping_add(thread as u64)
    }

    /// Counts a new connection; `None` if there are too many.
    pub(crate) fn admit(self: &Arc<Self>) -> Option<OpenSocket> {
        let socket = self.admit_upgrade();
        if self.sockets() > self.config.max_connections {
            self.turned_away.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        Some(socket)
    }

    /// Counts a connection without checking the limit, since it replaces another one.
    pub(crate) fn admit_upgrade(self: &Arc<Self>) -> OpenSocket {
        self.sockets.fetch_add(1, Ordering::SeqCst);
        OpenSocket(Arc::clone(self))
    }

    pub(crate) fn sockets(&self) -> usize {
        self.sockets.load(Ordering::SeqCst)
    }

    pub(crate) fn turned_away(&self) -> u64 {
        self.turned_away.load(Ordering::Relaxed)
    }

    /// Waits until no connection is open.
    pub(crate) async fn all_closed(&self) {
        while self.sockets() > 0 {
            self.all_closed.notified().await;
        }
    }

    pub(crate) fn issue_ticket(&self, trust: Trust) -> Option<String> {
        lock(&self.tickets).issue(wall_ms(), trust)
    }

    pub(crate) fn take_ticket(&self, given: &[u8]) -> Option<Trust> {
        lock(&self.tickets).take(wall_ms(), given)
    }

    /// Returns how many more logins of an address may fail. O(1) and without a lock while none has
    /// failed lately.
    pub(crate) fn logins_left(&self, from: IpAddr) -> u32 {
        if !self.has_failed_logins.load(Ordering::Acquire) {
            return FAILED_LOGINS_MAX;
        }
        let mut failed_logins = lock(&self.failed_logins);
        let left = failed_logins.left(wall_ms(), from);
        self.has_failed_logins.store(!failed_logins.is_empty(), Ordering::Release);
        left
    }

    /// Records a wrong token from an address, and returns whether it was counted. The same token is
    /// counted at most once in ten seconds.
    pub(crate) fn add_failed_login(&self, from: IpAddr, token: &[u8]) -> bool {
        let mut failed_logins = lock(&self.failed_logins);
        let is_new = failed_logins.add(wall_ms(), from, hash(self.hash_key(), token));
        self.has_failed_logins.store(true, Ordering::Release);
        is_new
    }
}

/// Locks a mutex. A panic leaves no state half changed here.
fn lock<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}
