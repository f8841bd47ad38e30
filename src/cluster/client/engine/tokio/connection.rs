//! The connection to an engine: deadlines, errors, health checks and closing.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::{Either, join, select};
use tokio::runtime::Handle;
use tokio::sync::{Notify, SetOnce};
use tokio::time::{Instant, sleep_until, timeout};

use super::near::NearCopies;
use crate::cluster::NodeState;
use crate::cluster::client::error::ClientError;
use crate::cluster::client::status::NodeStatus;
use crate::cluster::engine::address::Address;
use crate::cluster::engine::any::AnyStore;
use crate::cluster::engine::shared::Shared;
use crate::cluster::engine::store::{EngineError, EngineResult, EntryStore, PING_TIMEOUT};
use crate::cluster::engine::window::within;

/// What the calls and the tasks of one client share.
pub(super) struct EngineConnection {
    /// The engine's name in errors.
    pub(super) name: &'static str,
    pub(super) near: Option<NearCopies>,
    /// `None` once the client is closed. The sockets close when the last call has ended.
    store: Shared<Option<Arc<AnyStore>>>,
    closed: SetOnce<()>,
    servers: Shared<Vec<NodeStatus>>,
    /// Notified when a call has failed or is slow.
    failed: Notify,
    /// Whether the task runs that checks the servers and watches changes.
    is_monitored: AtomicBool,
}

impl EngineConnection {
    pub(super) fn new(address: &Address, store: AnyStore, near: Option<NearCopies>) -> Self {
        let servers = address.hosts.iter().map(|(host, port)| NodeStatus {
            id: format!("{host}:{port}"),
            state: NodeState::Down,
            round_trip: Duration::ZERO,
        });
        Self {
            name: address.name(),
            near,
            store: Shared::new(Some(Arc::new(store))),
            closed: SetOnce::new(),
            servers: Shared::new(servers.collect()),
            failed: Notify::new(),
            is_monitored: AtomicBool::new(false),
        }
    }

    /// Returns the store for a call. The first call starts the monitor, and so does the first after
    /// the monitor's runtime has ended.
    pub(super) fn store(self: &Arc<Self>) -> Result<Arc<AnyStore>, ClientError> {
        let store = self.store.get().ok_or(ClientError::Closed)?;
        let runtime = Handle::try_current().map_err(|_| ClientError::NoRuntime)?;
        let is_monitored = &self.is_monitored;
        if !is_monitored.load(Ordering::Acquire) && !is_monitored.swap(true, Ordering::AcqRel) {
            runtime.spawn(Monitor(Arc::clone(self)).run(Arc::clone(&store)));
        }
        Ok(store)
    }

    /// Runs a call of the store until `limit` has passed or the client is closed. It is repeated
    /// once if the connection was lost, because a closed one is only noticed when it is used.
    pub(super) async fn call<T, F: Future<Output = EngineResult<T>>>(
        &self,
        limit: Duration,
        call: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        let mut attempts = pin!(within(limit, async {
            let mut is_first = true;
            loop {
                match call().await {
                    Err(error) if error.is_lost && is_first => is_first = false,
                    answer => return answer,
                }
            }
        }));
        let mut answer = self.unless_closed(pin!(timeout(SLOW, &mut attempts))).await?;
        if answer.is_err() {
            self.failed.notify_one();
            answer = Ok(self.unless_closed(attempts).await?);
        }
        match answer.and_then(|answer| answer) {
            Ok(answer) => answer.map_err(|error| self.error(&error)),
            Err(_) => Err(self.error(&no_answer(limit))),
        }
    }

    /// Waits until a server answers and changes are reported. Of the failures it waits out only
    /// those of the network.
    pub(super) async fn connect(self: &Arc<Self>, limit: Duration) -> Result<(), ClientError> {
        let (store, mut last) = (self.store()?, no_answer(limit));
        let attempts = async {
            loop {
                match self.find_servers(&store).await {
                    Err(error) if error.is_lost => last = error,
                    answer => break answer?,
                }
                sleep_until(Instant::now() + CONNECT_INTERVAL).await;
            }
            if let Some(near) = &self.near {
                last = EngineError::failure(NO_CHANGES);
                near.changes.completed().await;
            }
            Ok(())
        };
        let answer = self.unless_closed(pin!(timeout(limit, attempts))).await?;
        answer.unwrap_or(Err(last)).map_err(|error| self.error(&error))
    }

    /// Returns the result of `work`, or an error as soon as the client is closed.
    pub(super) async fn unless_closed<T>(
        &self,
        work: impl Future<Output = T> + Unpin,
    ) -> Result<T, ClientError> {
        match select(work, pin!(self.closed.wait())).await {
            Either::Left((result, _)) => Ok(result),
            Either::Right(_) => Err(ClientError::Closed),
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.closed.initialized()
    }

    pub(super) fn close(&self) {
        self.store.set(None);
        // It may be closed already.
        let _ = self.closed.set(());
    }

    pub(super) fn servers(&self) -> Vec<NodeStatus> {
        self.servers.get()
    }

    fn error(&self, error: &EngineError) -> ClientError {
        // The first word is a code for clients of the gateway.
        let why = error.text.split_once(' ').map_or(&*error.text, |(_, why)| why);
        if !error.is_failure {
            return ClientError::Unsupported(why.into());
        }
        self.failed.notify_one();
        ClientError::Engine(format!("the engine '{}' failed: {why}", self.name))
    }

    /// Asks which servers there are, and notes which of them answer.
    async fn find_servers(&self, store: &AnyStore) -> EngineResult<()> {
        let mut found = store.info().await?.servers.to_vec();
        found.sort();
        let mut servers = self.servers.lock();
        let round_trip = servers.first().map_or(Duration::ZERO, |server| server.round_trip);
        let status = |(id, is_up)| {
            let state = if is_up { NodeState::Up } else { NodeState::Down };
            NodeStatus { id, state, round_trip }
        };
        *servers = found.into_iter().map(status).collect();
        Ok(())
    }
}

/// The task that checks the servers and watches changes, until the client is closed.
struct Monitor(Arc<EngineConnection>);

impl Monitor {
    async fn run(self, store: Arc<AnyStore>) {
        let watching = async {
            if let Some(near) = &self.0.near {
                near.changes.run(store.watch(&near.changes)).await;
            }
        };
        let _ = self.0.unless_closed(pin!(join(self.check(&store), watching))).await;
    }

    /// Checks often while something fails, and rarely otherwise. A check also replaces a connection
    /// that hangs, creates a lost bucket again, and measures the clock of NATS.
    async fn check(&self, store: &AnyStore) {
        let (connection, mut is_suspect) = (&self.0, true);
        loop {
            let finding = async {
                let find = || timeout(2 * PING_TIMEOUT, connection.find_servers(store));
                is_suspect && !matches!(find().await, Ok(Ok(())))
            };
            let (is_up, is_missing) = join(store.is_reachable(), finding).await;
            // The first request may have had to connect.
            let start = Instant::now();
            if is_up && store.is_reachable().await {
                let round_trip = start.elapsed();
                connection.servers.lock().iter_mut().for_each(|it| it.round_trip = round_trip);
            } else if is_missing {
                connection.servers.lock().iter_mut().for_each(|it| it.state = NodeState::Down);
            }
            sleep_until(Instant::now() + CHECK_INTERVAL_MIN).await;
            is_suspect = !is_up
                || connection.servers().iter().any(|server| server.state != NodeState::Up)
                || timeout(CHECK_INTERVAL_MAX, connection.failed.notified()).await.is_ok();
        }
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        if let Some(near) = &self.0.near {
            near.changes.set_incomplete();
        }
        self.0.is_monitored.store(false, Ordering::Release);
    }
}

fn no_answer(limit: Duration) -> EngineError {
    let ms = limit.as_millis();
    EngineError::failure(format!("no answer within {ms} ms; a write may have taken effect"))
}

/// A call that takes longer causes a check.
const SLOW: Duration = Duration::from_millis(500);
/// The pause between attempts of `connect`.
const CONNECT_INTERVAL: Duration = Duration::from_millis(100);
/// The time between checks while something fails, and otherwise.
const CHECK_INTERVAL_MIN: Duration = Duration::from_secs(1);
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(15);

const NO_CHANGES: &str = "it does not report changes, which the near cache needs; allow CLIENT \
    TRACKING in Redis, or the creation of consumers in NATS";
