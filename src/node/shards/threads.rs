//! Starting worker threads, and processing the messages that they send each other.

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle, panicking};

use tokio::runtime;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::task::LocalSet;

use super::peers::{ShardRequest, ShardResponse, Shards, ThreadMessage};
use super::shared::SharedState;
use super::worker::Worker;
use crate::cluster::Replica;
use crate::cluster::engine::wall_ms;
use crate::cluster::session::Invalidations;
use crate::cluster::wire::limits::FRAME_BYTES_MAX;

/// All threads but the first; dropping this stops them.
#[derive(Default)]
pub(crate) struct WorkerThreads {
    threads: Vec<JoinHandle<Replica>>,
    senders: Vec<UnboundedSender<ThreadMessage<Worker>>>,
}

/// A thread's shard and the receiver of its messages.
type ShardAndReceiver = (Shards<Worker>, UnboundedReceiver<ThreadMessage<Worker>>);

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
        let mut shards_and_receivers =
            Shards::of(shared.config.threads, shared.shard_key()).into_iter();
        let own = shards_and_receivers.next();
        for (shards, messages) in shards_and_receivers {
            let (shared, at) = (Arc::clone(shared), shards.place.at);
            threads.senders.push(shards.senders[at].clone());
            let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
            let restored = restored.next();
            let task = move || {
                let _guard = StopOnPanic(Arc::clone(&shared));
                let worker = Worker::new(shared, Some(shards));
                worker.resume(restored);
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

impl Worker {
    /// Runs a task on every thread, on this one at once.
    pub(crate) fn run_on_all(self: &Rc<Self>, task: impl Fn(&Rc<Self>) + Clone + Send + 'static) {
        task(self);
        if let Some(shards) = &self.shards {
            shards.other_threads().for_each(|thread| thread.run(task.clone()));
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
            Some((shards, at)) => shards.thread(at).call(task).await.ok(),
        }
    }

    /// Processes messages until [`ThreadMessage::Stop`].
    pub(crate) async fn process_messages(
        self: Rc<Self>,
        mut messages: UnboundedReceiver<ThreadMessage<Worker>>,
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
    fn execute(&self, shards: &Shards<Self>, request: ShardRequest) {
        let ShardRequest { origin, mut remote, commands } = request;
        let (mut input, room) = (commands.as_slice(), FRAME_BYTES_MAX / shards.senders.len());
        let mut executor = shards.executor.borrow_mut();
        let replies =
            self.with(|host| executor.receive(host, &mut remote, wall_ms(), &mut input, room));
        let response =
            ShardResponse { shard: shards.place.at, remote, replies, rest: input.to_vec() };
        shards.send(origin, ThreadMessage::Response(response));
    }

    /// Passes changes of other shards to this thread's subscribers.
    fn receive_changes(&self, shards: &Shards<Self>, changes: &Invalidations) {
        self.with(|host| host.push_changes(wall_ms(), changes));
        if shards.finish_changes(changes.len()) {
            self.with(|host| host.push_gap(wall_ms()));
        }
    }

    fn deliver(&self, response: ShardResponse) {
        // The session may have ended meanwhile.
        if let Some(notifier) = self.notifier_of(response.remote.session)
            && notifier.responses.add(response)
        {
            notifier.wake();
        }
    }
}

/// Stops the server if its thread panics, since that shard's entries are lost.
struct StopOnPanic(Arc<SharedState>);

impl Drop for StopOnPanic {
    fn drop(&mut self) {
        if panicking() {
            self.0.thread_died.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::node::{CliAction, parse};

    #[test]
    fn a_thread_that_dies_ends_the_server() {
        let words = ["--listen", "127.0.0.1:0", "--threads", "2"].map(Into::into);
        let Ok(CliAction::Serve(config)) = parse(words) else { panic!("the flags are right") };
        let shared = SharedState::new(*config).expect("the system has random bytes");
        let started = WorkerThreads::start(&shared, std::iter::empty());
        let (mut threads, own) = started.expect("the system has threads");
        let (shards, _mail) = own.expect("there are two");
        assert!(shared.thread_died.notified().now_or_never().is_none());
        let thread = shards
            .next_thread()
            .or_else(|| shards.next_thread())
            .expect("one of two is another one");
        thread.run(|_| panic!("as a mistake of ours would"));
        assert!(threads.stop().is_empty());
        assert!(shared.thread_died.notified().now_or_never().is_some());
    }
}
