//! Worker threads: the state that a thread's connections share, and messages between threads.
//!
//! One thread is the default, because a `GET` costs a fifth more CPU time with two, and twice as
//! much with eight.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::io;
use std::mem::DropGuard;
use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Waker};
use std::thread::{Builder, JoinHandle, panicking};
use std::time::Duration;

use tokio::runtime;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{Notify, SetOnce, oneshot};
use tokio::task::LocalSet;
use tokio::time::{Instant, sleep_until};

use super::shared::SharedState;
use crate::cluster::engine::wall_ms;
use crate::cluster::session::{
    Host, HostConfig, Invalidations, RemoteSession, Replies, Session, ShardExecutor, ShardPlacement,
};
use crate::cluster::wire::limits::FRAME_BYTES_MAX;
use crate::cluster::{Replica, ReplicaConfig};
use crate::index::HashKey;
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
    pub(crate) shards: Option<Shards>,
    host: RefCell<Host>,
    notifiers: RefCell<HashMap<u64, Rc<Notifier>>>,
    /// Set when the server stops.
    draining: SetOnce<()>,
    /// Notified while the replica still has cleared records to free.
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
    /// Registers the current task, to be woken later.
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

    fn wake(&self) {
        if let Some(waker) = &*self.waker.borrow() {
            waker.wake_by_ref();
        }
    }
}

impl Worker {
    /// Returns a worker with a restored replica, or without entries.
    pub(crate) fn new(
        shared: Arc<SharedState>,
        shards: Option<Shards>,
        restored: Option<Replica>,
    ) -> Rc<Self> {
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
        if let Some(replica) = restored {
            *host.replica_mut() = replica;
        }
        Rc::new_cyclic(|this: &Weak<Self>| {
            let this = Weak::clone(this);
            let publish = move |key: Option<&[u8]>| {
                if let Some(worker) = this.upgrade() {
                    worker.with(|host| host.announce(wall_ms(), key));
                }
            };
            Self {
                log: Log::new(shared.config.log),
                engine: Engine::new(&shared.config, publish).map(Rc::new),
                shards,
                host: RefCell::new(host),
                notifiers: RefCell::default(),
                draining: SetOnce::new(),
                cleared: Notify::new(),
                shared,
            }
        })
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

    /// Runs forever and frees cleared records in small steps, so that clients are served meanwhile.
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

    /// Removes a session.
    pub(crate) fn close(&self, session: &Session) {
        self.notifiers.borrow_mut().remove(&session.id());
        self.host.borrow_mut().close(session);
    }

    /// Whether connections should end after replying to what they have received.
    pub(crate) fn is_draining(&self) -> bool {
        self.draining.initialized()
    }

    /// Makes all connections end after replying to what they have received.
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

    /// Runs a task on every thread, on this one at once.
    pub(crate) fn run_on_all(self: &Rc<Self>, task: impl Fn(&Rc<Self>) + Clone + Send + 'static) {
        task(self);
        if let Some(shards) = &self.shards {
            shards.other_threads().for_each(|to| shards.run(to, task.clone()));
        }
    }

    /// Runs a task on the thread that owns `key`; `None` if that thread has ended.
    pub(crate) async fn run_at_key<T: Send + 'static>(
        self: &Rc<Self>,
        key: &[u8],
        task: impl FnOnce(&Rc<Self>) -> T + Send + 'static,
    ) -> Option<T> {
        let other = self.shards.as_ref().map(|shards| (shards, shards.place.of_key(key)));
        match other.filter(|(shards, at)| *at != shards.place.at) {
            None => Some(task(self)),
            Some((shards, at)) => shards.call(at, task).await,
        }
    }

    /// Processes messages until [`ThreadMessage::Stop`].
    pub(crate) async fn process_messages(
        self: Rc<Self>,
        mut messages: UnboundedReceiver<ThreadMessage>,
    ) {
        let Some(shards) = &self.shards else { return };
        while let Some(message) = messages.recv().await {
            match message {
                ThreadMessage::Request(request) => self.execute(shards, request),
                ThreadMessage::Response(response) => self.deliver(response),
                ThreadMessage::Changes(changes) => self.receive_changes(shards, &changes),
                ThreadMessage::Task(task) => task(&self),
                ThreadMessage::Stop => return,
            }
        }
    }

    /// Executes commands of another thread's session and sends the replies.
    fn execute(&self, shards: &Shards, request: ShardRequest) {
        let ShardRequest { origin, mut remote, commands } = request;
        let (mut input, room) = (commands.as_slice(), FRAME_BYTES_MAX / shards.place.hosts);
        let mut executor = shards.executor.borrow_mut();
        let replies =
            self.with(|host| executor.receive(host, &mut remote, wall_ms(), &mut input, room));
        let response =
            ShardResponse { shard: shards.place.at, remote, replies, rest: input.to_vec() };
        shards.send(origin, ThreadMessage::Response(response));
    }

    /// Passes changes of other shards to this thread's subscribers.
    fn receive_changes(&self, shards: &Shards, changes: &Invalidations) {
        self.with(|host| host.push_changes(wall_ms(), changes));
        if shards.finish_changes(changes.len()) {
            self.with(|host| host.push_gap(wall_ms()));
        }
    }

    fn deliver(&self, response: ShardResponse) {
        // The session may have ended meanwhile.
        if let Some(notifier) = self.notifiers.borrow().get(&response.remote.session)
            && notifier.responses.add(response)
        {
            notifier.wake();
        }
    }
}

/// The places per sweep step, which takes about a millisecond at most, and the pause after it.
const SWEEP_PLACES: usize = 4096;
const SWEEP_PAUSE: Duration = Duration::from_millis(1);

/// The largest number of changes that may wait for a thread.
const CHANGES_MAX: usize = 1 << 16;

/// The shard of one thread, and channels to all threads.
pub(crate) struct Shards {
    pub(crate) place: ShardPlacement,
    senders: Vec<UnboundedSender<ThreadMessage>>,
    subscriptions: Arc<Subscriptions>,
    has_subscribers: Cell<bool>,
    pub(crate) executor: RefCell<ShardExecutor>,
    /// The thread that gets the next connection.
    next: Cell<usize>,
}

/// Which threads have subscribers, and the state of each thread's queue of changes.
struct Subscriptions {
    /// One bit for each thread with a subscriber.
    subscribed: AtomicU64,
    each: Vec<ChangeQueue>,
}

#[derive(Default)]
struct ChangeQueue {
    /// Changes that were sent and not processed yet.
    queued: AtomicUsize,
    /// Whether changes were dropped because too many waited.
    has_dropped: AtomicBool,
}

/// A message to a thread.
pub(crate) enum ThreadMessage {
    /// Commands on its keys.
    Request(ShardRequest),
    /// Replies to such commands.
    Response(ShardResponse),
    /// Changes for its subscribers.
    Changes(Arc<Invalidations>),
    /// Anything else.
    Task(ThreadTask),
    Stop,
}

type ThreadTask = Box<dyn FnOnce(&Rc<Worker>) + Send>;

/// Commands that a session of thread `origin` has sent.
pub(crate) struct ShardRequest {
    pub(crate) origin: usize,
    pub(crate) remote: RemoteSession,
    pub(crate) commands: Vec<u8>,
}

/// A shard's replies in order, and the commands that it did not execute because the replies filled
/// the frame.
pub(crate) struct ShardResponse {
    pub(crate) shard: usize,
    pub(crate) remote: RemoteSession,
    pub(crate) replies: Replies,
    pub(crate) rest: Vec<u8>,
}

/// The responses of other threads to one session.
#[derive(Default)]
pub(crate) struct ShardResponses {
    pub(crate) missing: Cell<usize>,
    pub(crate) received: RefCell<Vec<ShardResponse>>,
}

impl ShardResponses {
    /// Adds a response; returns whether it was the last one missing.
    fn add(&self, response: ShardResponse) -> bool {
        self.received.borrow_mut().push(response);
        self.missing.set(self.missing.get() - 1);
        self.missing.get() == 0
    }

    pub(crate) fn are_missing(&self) -> bool {
        self.missing.get() > 0
    }
}

impl Shards {
    /// Returns one shard for each thread, with the receiver of its messages.
    fn of(threads: usize, hash_key: HashKey) -> Vec<ShardAndReceiver> {
        let (senders, receivers): (Vec<_>, Vec<_>) =
            (0..threads).map(|_| unbounded_channel()).unzip();
        let each = (0..threads).map(|_| ChangeQueue::default()).collect();
        let subscriptions = Arc::new(Subscriptions { subscribed: AtomicU64::new(0), each });
        let shards = receivers.into_iter().enumerate().map(|(at, messages)| {
            let shard = Self {
                place: ShardPlacement { at, hosts: threads, hash_key },
                senders: senders.clone(),
                subscriptions: Arc::clone(&subscriptions),
                has_subscribers: Cell::default(),
                executor: RefCell::default(),
                next: Cell::new(0),
            };
            (shard, messages)
        });
        shards.collect()
    }

    pub(crate) fn send(&self, to: usize, message: ThreadMessage) {
        // If a thread has ended, the server is about to end, too.
        let _ = self.senders[to].send(message);
    }

    /// Whether another thread has subscribers.
    fn has_remote_subscribers(&self) -> bool {
        self.subscriptions.subscribed.load(Ordering::SeqCst) & !(1 << self.place.at) != 0
    }

    /// Sends the changes in `host` to threads with subscribers, and publishes whether this thread
    /// has any.
    fn publish(&self, host: &mut Host) {
        if host.has_subscribers() != self.has_subscribers.get() {
            self.has_subscribers.set(host.has_subscribers());
            self.subscriptions.subscribed.fetch_xor(1 << self.place.at, Ordering::SeqCst);
        }
        if !host.has_changes() {
            return;
        }
        let changes = Arc::new(host.take_changes());
        let subscribed = self.subscriptions.subscribed.load(Ordering::SeqCst);
        for to in self.other_threads().filter(|to| subscribed >> to & 1 == 1) {
            let ChangeQueue { queued, has_dropped } = &self.subscriptions.each[to];
            if queued.load(Ordering::SeqCst) < CHANGES_MAX {
                queued.fetch_add(changes.len(), Ordering::SeqCst);
                self.send(to, ThreadMessage::Changes(Arc::clone(&changes)));
                continue;
            }
            has_dropped.store(true, Ordering::SeqCst);
            // The thread reports dropped changes when it processes a message. If none is left, send
            // an empty one.
            if queued.load(Ordering::SeqCst) == 0 {
                self.send(to, ThreadMessage::Changes(Arc::default()));
            }
        }
    }

    /// Counts changes as processed; returns whether others were dropped.
    fn finish_changes(&self, count: usize) -> bool {
        let ChangeQueue { queued, has_dropped } = &self.subscriptions.each[self.place.at];
        queued.fetch_sub(count, Ordering::SeqCst);
        has_dropped.swap(false, Ordering::SeqCst)
    }

    /// Returns the thread that gets the next connection.
    pub(crate) fn next_thread(&self) -> usize {
        self.next.replace((self.next.get() + 1) % self.place.hosts)
    }

    pub(crate) fn other_threads(&self) -> impl Iterator<Item = usize> {
        (0..self.place.hosts).filter(|&to| to != self.place.at)
    }

    /// Runs a task on another thread.
    pub(crate) fn run(&self, to: usize, task: impl FnOnce(&Rc<Worker>) + Send + 'static) {
        self.send(to, ThreadMessage::Task(Box::new(task)));
    }

    /// Runs a task on another thread and returns its result; `None` if that thread has ended.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        to: usize,
        task: impl FnOnce(&Rc<Worker>) -> T + Send + 'static,
    ) -> Option<T> {
        let (sender, result) = oneshot::channel();
        self.run(to, move |worker| drop(sender.send(task(worker))));
        result.await.ok()
    }
}

/// All threads but the first; dropping this stops them.
#[derive(Default)]
pub(crate) struct WorkerThreads {
    threads: Vec<JoinHandle<Replica>>,
    senders: Vec<UnboundedSender<ThreadMessage>>,
}

/// A thread's shard and the receiver of its messages.
type ShardAndReceiver = (Shards, UnboundedReceiver<ThreadMessage>);

impl WorkerThreads {
    /// Starts all threads but the first, and returns the shard of the first; `None` if there is
    /// only one thread. If a thread cannot be started, the others are stopped. `restored` has a
    /// replica for each of these threads, or none.
    pub(crate) fn start(
        shared: &Arc<SharedState>,
        mut restored: impl Iterator<Item = Replica>,
    ) -> io::Result<(Self, Option<ShardAndReceiver>)> {
        let mut threads = Self::default();
        if shared.config.threads < 2 {
            return Ok((threads, None));
        }
        let mut all = Shards::of(shared.config.threads, shared.shard_key()).into_iter();
        let own = all.next();
        for (shards, messages) in all {
            let (shared, at) = (Arc::clone(shared), shards.place.at);
            threads.senders.push(shards.senders[at].clone());
            let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
            let restored = restored.next();
            let task = move || {
                // A panic stops the server, since this shard's entries are lost.
                let _guard = DropGuard::new(Arc::clone(&shared), |shared| {
                    if panicking() {
                        shared.thread_died.notify_one();
                    }
                });
                let worker = Worker::new(shared, Some(shards), restored);
                LocalSet::new().block_on(&runtime, Rc::clone(&worker).process_messages(messages));
                worker.take_replica()
            };
            threads.threads.push(Builder::new().name(format!("shard-{at}")).spawn(task)?);
        }
        Ok((threads, own))
    }

    /// Stops the threads, and returns the replicas of those that have not died.
    pub(crate) fn stop(&mut self) -> Vec<Replica> {
        for sender in &self.senders {
            let _ = sender.send(ThreadMessage::Stop);
        }
        // A panic was reported when it happened.
        self.threads.drain(..).filter_map(|thread| thread.join().ok()).collect()
    }
}

impl Drop for WorkerThreads {
    fn drop(&mut self) {
        self.stop();
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::node::config::sources::config_of;

    #[test]
    fn a_thread_that_dies_ends_the_server() {
        let shared =
            SharedState::new(config_of(&["--threads=2"])).expect("the system has random bytes");
        let started = WorkerThreads::start(&shared, std::iter::empty());
        let (mut threads, own) = started.expect("the system has threads");
        let (shards, _messages) = own.expect("there are two");
        assert!(shared.thread_died.notified().now_or_never().is_none());
        shards.run(1, |_| panic!("a bug"));
        assert!(threads.stop().is_empty());
        assert!(shared.thread_died.notified().now_or_never().is_some());
    }

    #[test]
    fn changes_beyond_the_limit_of_a_thread_are_dropped_and_it_is_told_once() {
        let shared =
            SharedState::new(config_of(&["--threads=2"])).expect("the system has random bytes");
        let mut all = Shards::of(2, shared.shard_key()).into_iter();
        let (own, _own_messages) = all.next().expect("there are two");
        let (other, mut messages) = all.next().expect("there are two");
        other.subscriptions.subscribed.store(1 << other.place.at, Ordering::SeqCst);
        let worker = Worker::new(shared, Some(own), None);
        let change =
            |count| worker.with(|host| (0..count).for_each(|_| host.announce(0, Some(b"k"))));
        change(CHANGES_MAX - 1);
        change(1);
        change(5);
        let mut process = || match messages.try_recv() {
            Ok(ThreadMessage::Changes(sent)) => {
                Some((sent.len(), other.finish_changes(sent.len())))
            }
            _ => None,
        };
        assert_eq!(process(), Some((CHANGES_MAX - 1, true)));
        assert_eq!((process(), process()), (Some((1, false)), None));
        change(2);
        assert_eq!(process(), Some((2, false)));
    }
}
