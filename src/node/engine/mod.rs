//! Gateways: entries in Redis, Valkey or NATS, with this server's protocols, tokens, origins and
//! limits.
//!
//! The [`Session`](crate::cluster::session::Session) passes on commands on entries. Each runs in a
//! task of its own, and `replies.rs` puts the replies in order. The format of
//! entries is that of the npm package, so that servers with `tidecache/redis` or `tidecache/nats`
//! and clients of this gateway share one cache (docs/node.md).
//!
//! `commands.rs` runs the commands on any [`EntryStore`]. A gateway keeps no copies of entries, and
//! no writes that wait.

pub(crate) mod commands;
pub(crate) mod locks;
pub(crate) mod replies;
pub(crate) mod status;

use std::rc::Rc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::cluster::engine::address::Address;
use crate::cluster::engine::window::within;
use crate::cluster::engine::{EngineError, EntryStore};
use crate::cluster::wire::{Encoder, Protocol};
use crate::node::log::{Level, Log};
use locks::KeyLock;
pub(crate) use locks::KeyLocks;
pub(crate) use replies::ReplyQueue;
use status::EngineStatus;

/// An engine and its health.
pub(crate) struct Engine {
    pub(crate) status: EngineStatus,
    limit: Duration,
    store: EntryStore,
}

impl Engine {
    /// Returns an engine that connects when it is first used. `publish` receives the keys of
    /// changed entries, or `None` if any entry may have changed.
    pub(crate) fn new(
        address: Address,
        prefix: &str,
        limit: Duration,
        publish: impl Fn(Option<&[u8]>) + 'static,
    ) -> Self {
        let name = address.name();
        let store = EntryStore::new(address, prefix).expect("a server has all engines");
        Self { status: EngineStatus::new(name, prefix, Box::new(publish)), limit, store }
    }

    /// Runs the command in `frame` and returns its reply, within the longest timeout of operations.
    pub(crate) async fn run(&self, frame: &[u8], mut lock: KeyLock, protocol: Protocol) -> Vec<u8> {
        let status = &self.status;
        status.calls.set(status.calls.get() + 1);
        let mut answer = Vec::new();
        let work = async {
            lock.acquired().await;
            commands::run(status, &self.store, frame, protocol, &mut answer).await
        };
        let done = within(self.limit, work).await;
        let error = match done {
            Ok(Ok(())) => return answer,
            Ok(Err(error)) => error,
            Err(_) => {
                EngineError::failure(format!("no answer within {} ms", self.limit.as_millis()))
            }
        };
        status.failures.set(status.failures.get() + u64::from(error.is_failure));
        answer.clear();
        Encoder::new(&mut answer, protocol).error(error.text.as_bytes());
        answer
    }

    /// Watches changes from the first subscription on, forever.
    pub(crate) async fn watch(self: Rc<Self>) {
        let EngineStatus { changes, subscribed, .. } = &self.status;
        subscribed.notified().await;
        changes.run(self.store.watch(changes)).await;
    }

    /// Checks the engine's health forever, and logs changes.
    pub(crate) async fn poll_health(self: Rc<Self>, log: Log) {
        let mut last = None;
        loop {
            let is_up = self.store.is_reachable().await;
            self.status.is_up.set(is_up);
            if last.replace(is_up) != Some(is_up) {
                let level = if is_up { Level::Info } else { Level::Warn };
                log.line(level, "engine", &[("up", is_up.into())]);
            }
            sleep_until(Instant::now() + HEALTH_INTERVAL).await;
        }
    }
}

/// The interval of health checks.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);
