//! The state of one worker thread, which its connections share.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use tokio::sync::{Notify, SetOnce};
use tokio::time::{Instant, sleep_until};

use super::peers::{ShardResponses, Shards};
use super::shared::SharedState;
use crate::cluster::engine::wall_ms;
use crate::cluster::session::{Host, HostConfig, Session};
use crate::cluster::{Replica, ReplicaConfig};
use crate::node::config::Config;
use crate::node::engine::Engine;
use crate::node::log::{Level, Log};

/// One thread of a server.
pub(crate) struct Worker {
    pub(crate) shared: Arc<SharedState>,
    pub(crate) log: Log,
    /// The engine, if this is a gateway.
    pub(crate) engine: Option<Rc<Engine>>,
    /// The thread's shard, if there are several threads.
    pub(crate) shards: Option<Shards<Self>>,
    host: RefCell<Host>,
    notifiers: RefCell<HashMap<u64, Rc<Notifier>>>,
    /// Set when the server stops.
    draining: SetOnce<()>,
    /// Notified while the replica has records of a clear.
    cleared: Notify,
}

/// Wakes the task of one connection for anything but its own socket.
#[derive(Default)]
pub(crate) struct Notifier {
    has_pushes: Cell<bool>,
    waker: RefCell<Option<Waker>>,
    /// Responses of other threads.
    pub(crate) responses: ShardResponses,
}

impl Notifier {
    /// Has later calls wake the current task.
    pub(crate) fn wait(&self, context: &Context<'_>) {
        let mut waker = self.waker.borrow_mut();
        match &mut *waker {
            Some(waker) if waker.will_wake(context.waker()) => {}
            waker => *waker = Some(context.waker().clone()),
        }
    }

    /// Returns whether there are pushes to send, and resets that.
    pub(crate) fn take_pushes(&self) -> bool {
        self.has_pushes.take()
    }

    /// Wakes the task to send pushes.
    pub(crate) fn notify_pushes(&self) {
        self.has_pushes.set(true);
        self.wake();
    }

    pub(crate) fn wake(&self) {
        if let Some(waker) = &*self.waker.borrow() {
            waker.wake_by_ref();
        }
    }
}

impl Worker {
    /// Returns a worker without entries.
    pub(crate) fn new(shared: Arc<SharedState>, shards: Option<Shards<Self>>) -> Rc<Self> {
        Rc::new_cyclic(|worker| Self::of(shared, shards, worker))
    }

    fn of(shared: Arc<SharedState>, shards: Option<Shards<Self>>, this: &Weak<Self>) -> Self {
        let config = &shared.config;
        let place = shards.as_ref().map(|shards| shards.place);
        let at = place.map_or(0, |place| place.at);
        let host = HostConfig {
            replica: shared.replica_config(at),
            id: config.id.clone().into_bytes(),
            writer: shared.writer(at),
            tokens: config.tokens.clone(),
            // The limit applies to connections; each HTTP request is a session, too.
            sessions_max: 2 * config.max_connections,
        };
        let mut host = Host::new(host, shared.started_ms);
        host.identity = shared.writer(0) >> 1;
        host.share_agreement(Arc::clone(&shared.agreement));
        if let Some(place) = place {
            host.set_shard(place);
        }
        let engine = config.engine.clone().map(|address| {
            let (limit, this) = (Duration::from_millis(config.max_timeout_ms), Weak::clone(this));
            let publish = move |key: Option<&[u8]>| {
                if let Some(worker) = this.upgrade() {
                    worker.with(|host| host.announce(wall_ms(), key));
                }
            };
            Rc::new(Engine::new(address, &config.prefix, limit, publish))
        });
        Self {
            log: Log::new(config.log),
            engine,
            shards,
            host: RefCell::new(host),
            notifiers: RefCell::default(),
            draining: SetOnce::new(),
            cleared: Notify::new(),
            shared,
        }
    }

    /// Continues with a replica that was restored, if there is one. Call it before any session.
    pub(crate) fn resume(&self, restored: Option<Replica>) {
        if let Some(replica) = restored {
            *self.host.borrow_mut().replica_mut() = replica;
        }
    }

    /// Takes the replica out. No task of this thread may run afterwards.
    pub(crate) fn take_replica(&self) -> Replica {
        let empty = ReplicaConfig { entries: 1, ..ReplicaConfig::default() };
        std::mem::replace(self.host.borrow_mut().replica_mut(), Replica::new(empty, wall_ms()))
    }

    pub(crate) fn config(&self) -> &Config {
        &self.shared.config
    }

    /// Runs `task` with the node's state, then notifies subscribers and other threads. Must not be
    /// nested.
    pub(crate) fn with<T>(&self, task: impl FnOnce(&mut Host) -> T) -> T {
        let mut host = self.host.borrow_mut();
        if let Some(shards) = &self.shards {
            host.set_remote_subscribers(shards.has_remote_subscribers());
        }
        let done = task(&mut host);
        if host.replica_mut().is_sweeping() {
            self.cleared.notify_one();
        }
        while let Some(id) = host.pop_waiting() {
            if let Some(notifier) = self.notifiers.borrow().get(&id) {
                notifier.notify_pushes();
            }
        }
        if let Some(shards) = &self.shards {
            shards.publish(&mut host);
        }
        done
    }

    /// Frees the records of clears forever, in steps between which clients are served.
    pub(crate) async fn sweep(self: Rc<Self>) {
        loop {
            self.cleared.notified().await;
            self.with(|host| host.replica_mut().sweep(SWEEP_PLACES));
            sleep_until(Instant::now() + SWEEP_PAUSE).await;
        }
    }

    /// Counts a wrong token of an address, and reports the first use of each in ten seconds.
    pub(crate) fn add_failed_login(&self, from: IpAddr, token: &[u8]) {
        if self.shared.add_failed_login(from, token) {
            self.log.line(Level::Warn, "wrong-token", &[("from", from.to_string().into())]);
        }
    }

    /// Creates the notifier of a new session. Call [`close`](Self::close) when it ends.
    pub(crate) fn notifier(&self, session: &Session) -> Rc<Notifier> {
        let notifier = Rc::new(Notifier::default());
        self.notifiers.borrow_mut().insert(session.id(), Rc::clone(&notifier));
        notifier
    }

    pub(crate) fn notifier_of(&self, session: u64) -> Option<Rc<Notifier>> {
        self.notifiers.borrow().get(&session).map(Rc::clone)
    }

    /// Removes a session.
    pub(crate) fn close(&self, session: &Session) {
        self.notifiers.borrow_mut().remove(&session.id());
        self.host.borrow_mut().close(session);
    }

    /// Whether connections should end after replying to what they have received.
    pub(crate) fn is_draining(&self) -> bool {
        self.draining.initialized()
    }

    /// Has all connections end after replying to what they have received.
    pub(crate) fn drain(&self) {
        // A drain begins once.
        let _ = self.draining.set(());
        for notifier in self.notifiers.borrow().values() {
            notifier.wake();
        }
    }

    /// Waits for [`drain`](Self::drain).
    pub(crate) async fn drained(&self) {
        self.draining.wait().await;
    }
}

/// A step of the sweep, which takes up to about a millisecond, and the pause after it.
const SWEEP_PLACES: usize = 4096;
const SWEEP_PAUSE: Duration = Duration::from_millis(1);
