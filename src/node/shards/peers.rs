//! Messages between the worker threads of a node.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use crate::cluster::session::{
    Host, Invalidations, RemoteSession, Replies, ShardExecutor, ShardPlacement,
};
use crate::index::HashKey;

/// The largest number of changes that may wait for a thread.
const CHANGES_MAX: usize = 1 << 16;

/// The shard of one thread, and channels to all threads.
pub(crate) struct Shards<T> {
    pub(crate) place: ShardPlacement,
    pub(crate) senders: Vec<UnboundedSender<ThreadMessage<T>>>,
    subscriptions: Arc<Subscriptions>,
    has_subscribers: Cell<bool>,
    pub(crate) executor: RefCell<ShardExecutor>,
    /// The thread that gets the next connection.
    next: Cell<usize>,
}

/// Which threads have subscribers to changes, and what waits for them.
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

/// A reference to another thread.
pub(crate) struct OtherThread<'a, T> {
    shards: &'a Shards<T>,
    to: usize,
}

/// A message to a thread.
pub(crate) enum ThreadMessage<T> {
    /// Commands on its keys.
    Request(ShardRequest),
    /// Replies to such commands.
    Response(ShardResponse),
    /// Changes for its subscribers.
    Changes(Arc<Invalidations>),
    /// Anything else.
    Task(ThreadTask<T>),
    Stop,
}

pub(crate) type ThreadTask<T> = Box<dyn FnOnce(&Rc<T>) + Send>;

/// Commands that a session of thread `origin` has sent.
pub(crate) struct ShardRequest {
    pub(crate) origin: usize,
    pub(crate) remote: RemoteSession,
    pub(crate) commands: Vec<u8>,
}

/// Their replies in order, and the commands that were not executed because the replies filled the
/// frame.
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
    pub(crate) fn add(&self, response: ShardResponse) -> bool {
        self.received.borrow_mut().push(response);
        self.missing.set(self.missing.get() - 1);
        self.missing.get() == 0
    }

    pub(crate) fn are_missing(&self) -> bool {
        self.missing.get() > 0
    }
}

impl<T> Shards<T> {
    /// Returns one shard for each thread, with the receiver of its messages.
    pub(crate) fn of(
        threads: usize,
        hash_key: HashKey,
    ) -> Vec<(Self, UnboundedReceiver<ThreadMessage<T>>)> {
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

    pub(crate) fn send(&self, to: usize, message: ThreadMessage<T>) {
        // If a thread has ended, the server is about to end, too.
        let _ = self.senders[to].send(message);
    }

    /// Whether another thread has subscribers.
    pub(crate) fn has_remote_subscribers(&self) -> bool {
        self.subscriptions.subscribed.load(Ordering::SeqCst) & !(1 << self.place.at) != 0
    }

    /// Sends the changes in `host` to threads with subscribers, and publishes whether this thread
    /// has any.
    pub(crate) fn publish(&self, host: &mut Host) {
        if host.has_subscribers() != self.has_subscribers.get() {
            self.has_subscribers.set(host.has_subscribers());
            self.subscriptions.subscribed.fetch_xor(1 << self.place.at, Ordering::SeqCst);
        }
        if !host.has_changes() {
            return;
        }
        let changes = Arc::new(host.take_changes());
        let subscribed = self.subscriptions.subscribed.load(Ordering::SeqCst);
        for OtherThread { to, .. } in
            self.other_threads().filter(|thread| subscribed >> thread.to & 1 == 1)
        {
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
    pub(crate) fn finish_changes(&self, count: usize) -> bool {
        let ChangeQueue { queued, has_dropped } = &self.subscriptions.each[self.place.at];
        queued.fetch_sub(count, Ordering::SeqCst);
        has_dropped.swap(false, Ordering::SeqCst)
    }

    /// Returns the thread that gets the next connection; `None` if it is this one.
    pub(crate) fn next_thread(&self) -> Option<OtherThread<'_, T>> {
        let to = self.next.get();
        self.next.set((to + 1) % self.senders.len());
        (to != self.place.at).then(|| self.thread(to))
    }

    pub(crate) const fn thread(&self, to: usize) -> OtherThread<'_, T> {
        OtherThread { shards: self, to }
    }

    pub(crate) fn other_threads(&self) -> impl Iterator<Item = OtherThread<'_, T>> {
        (0..self.senders.len()).filter(|&to| to != self.place.at).map(|to| self.thread(to))
    }

    /// Runs a task on every other thread and returns the results.
    pub(crate) async fn call_others<A: Send + 'static>(
        &self,
        task: impl Fn(&Rc<T>) -> A + Clone + Send + 'static,
    ) -> Vec<A> {
        let results: Vec<_> =
            self.other_threads().map(|thread| thread.call(task.clone())).collect();
        let mut all = Vec::with_capacity(results.len());
        for result in results {
            all.extend(result.await.ok());
        }
        all
    }
}

impl<T> OtherThread<'_, T> {
    /// Runs a task on that thread.
    pub(crate) fn run(self, task: impl FnOnce(&Rc<T>) + Send + 'static) {
        self.shards.send(self.to, ThreadMessage::Task(Box::new(task)));
    }

    /// Runs a task on that thread and returns its result.
    pub(crate) fn call<A: Send + 'static>(
        self,
        task: impl FnOnce(&Rc<T>) -> A + Send + 'static,
    ) -> oneshot::Receiver<A> {
        let (sender, result) = oneshot::channel();
        self.run(move |worker| drop(sender.send(task(worker))));
        result
    }
}
