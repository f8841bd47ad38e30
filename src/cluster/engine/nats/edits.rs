//! Read-modify-write operations on a key.
//!
//! NATS offers only "publish if this is still the last message", so concurrent edits would make
//! each other fail. Instead, one task per key reads once, applies all queued edits in order, and
//! publishes the result. It retries if another process wrote first.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::{Either, join_all, select};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use super::Nats;
use super::bucket::OpenBucket;
use super::message::{DEADLINE, removal_headers, ttl_headers};
use crate::cluster::engine::window::{Call, for_call, running_call};
use crate::cluster::engine::{EngineError, EngineResult, Shared};

/// The entry of a key, with the changes of the edits so far.
pub(crate) struct Draft {
    /// The server's clock.
    pub(crate) now_ms: u64,
    /// The stored value and its deadline.
    pub(crate) entry: Option<(Bytes, Option<u64>)>,
    /// Whether the last message is a removal. Any other is replaced by one, and so is none at all:
    /// a full bucket drops entries without telling watchers, which may have copies.
    is_removed: bool,
    is_changed: bool,
}

impl Draft {
    /// Replaces or removes the entry; returns whether there was one.
    pub(crate) fn set(&mut self, entry: Option<(Bytes, Option<u64>)>) -> bool {
        self.is_changed |= entry.is_some() || !self.is_removed;
        std::mem::replace(&mut self.entry, entry).is_some()
    }

    /// Returns the end of a lifetime that begins now.
    pub(crate) fn deadline_ms(&self, ttl_ms: Option<u64>) -> Option<u64> {
        ttl_ms.map(|ttl_ms| self.now_ms.saturating_add(ttl_ms))
    }
}

/// The queues of the subjects that are being edited.
pub(crate) type EditQueues = Arc<Shared<HashMap<String, mpsc::UnboundedSender<Edit>>>>;

/// An edit that waits in the queue of its subject.
pub(crate) struct Edit {
    bucket: Arc<OpenBucket>,
    call: Option<Call>,
    apply: Box<dyn Fn(&mut Draft) + Send>,
    done: oneshot::Sender<EngineResult<()>>,
}

impl Nats {
    /// Applies `change` to a key atomically. It may run several times; the last result counts.
    pub(crate) async fn edit<T: Send + 'static>(
        &self,
        key: &[u8],
        change: impl Fn(&mut Draft) -> EngineResult<T> + Send + 'static,
    ) -> EngineResult<T> {
        let (bucket, subject) = (self.bucket().await?, self.subjects.of_key(key));
        let ended = || EngineError::failure("the runtime has ended; a write may have taken effect");
        let (result, (done, outcome)) = (Arc::new(Shared::new(None)), oneshot::channel());
        let slot = Arc::clone(&result);
        let apply = Box::new(move |draft: &mut Draft| slot.set(Some(change(draft))));
        let edit = Edit { bucket, call: running_call(), apply, done };
        {
            let mut queues = self.edits.lock();
            if queues.get(&subject).is_none_or(mpsc::UnboundedSender::is_closed) {
                let (queue, edits) = mpsc::unbounded_channel();
                queues.insert(subject.clone(), queue);
                tokio::spawn(run(Arc::clone(&self.edits), subject.clone(), edits));
            }
            queues[&subject].send(edit).map_err(|_| ended())?;
        }
        outcome.await.map_err(|_| ended())??;
        result.lock().take().ok_or_else(ended)?
    }
}

/// Carries out the edits of a subject until none is left.
async fn run(all: EditQueues, subject: String, mut edits: mpsc::UnboundedReceiver<Edit>) {
    let mut batch = Vec::new();
    loop {
        let (bucket, call) = {
            let mut queues = all.lock();
            batch.extend(std::iter::from_fn(|| edits.try_recv().ok()));
            let Some(newest) = batch.last() else { return drop(queues.remove(&subject)) };
            (Arc::clone(&newest.bucket), newest.call)
        };
        let start = Instant::now();
        match attempt(&bucket, &subject, &mut batch, call).await {
            // The random pause stops one of two competing processes from losing every time.
            Ok(false) => {
                let part = f64::from(getrandom::u32().unwrap_or(0)) / f64::from(u32::MAX);
                sleep_until(Instant::now() + start.elapsed().mul_f64(part)).await;
            }
            outcome => {
                for edit in batch.drain(..) {
                    let _ = edit.done.send(outcome.clone().map(drop));
                }
            }
        }
    }
}

/// Reads, applies and publishes; returns `false` if another write came between.
async fn attempt(
    bucket: &OpenBucket,
    subject: &str,
    batch: &mut Vec<Edit>,
    call: Option<Call>,
) -> EngineResult<bool> {
    // Each request gets half the timeout, so that queueing leaves time for the second.
    let [first, second] = [0, 1].map(|step| call.map(|call| call.half(step)));
    let message = while_awaited(batch, for_call(first, bucket.last_message(subject))).await?;
    let (now_ms, after) = (bucket.now_ms(), message.as_ref().map_or(0, |it| it.sequence));
    let is_guard = message.as_ref().is_some_and(|it| it.is_guard);
    let is_removed = message.as_ref().is_some_and(|it| !it.is_entry && !is_guard);
    let live = message.filter(|it| it.is_live(now_ms));
    let former_deadline_ms = live.as_ref().and_then(|it| it.deadline_ms);
    let entry = live.map(|it| (it.stored.into(), it.deadline_ms));
    let was_empty = entry.is_none() && !is_guard;
    let mut draft = Draft { now_ms, entry, is_removed, is_changed: false };
    batch.retain(|edit| !edit.done.is_closed());
    for edit in &*batch {
        (edit.apply)(&mut draft);
    }
    let stays_empty = was_empty && draft.entry.is_none();
    let (payload, headers) = match draft.entry {
        _ if !draft.is_changed => return Ok(true),
        None => (Bytes::new(), removal_headers()),
        Some((stored, deadline_ms)) => {
            let mut headers = ttl_headers(deadline_ms.map(|end_ms| end_ms - now_ms));
            if let Some(kept_ms) = deadline_ms.filter(|_| deadline_ms == former_deadline_ms) {
                headers.insert(DEADLINE, kept_ms.to_string());
            }
            (stored, headers)
        }
    };
    let publish = for_call(second, bucket.publish(subject, payload, headers, Some(after)));
    match while_awaited(batch, publish).await {
        // A full account refuses every message, but there is nothing to remove.
        Err(error) if stays_empty && error.text.contains("refused to store") => Ok(true),
        published => Ok(published?.is_some()),
    }
}

/// Runs a request until all callers have given up.
async fn while_awaited<T>(
    batch: &mut [Edit],
    request: impl Future<Output = EngineResult<T>>,
) -> EngineResult<T> {
    match select(join_all(batch.iter_mut().map(|edit| edit.done.closed())), pin!(request)).await {
        Either::Left(_) => Err(EngineError::failure("all callers of the write have given up")),
        Either::Right((result, _)) => result,
    }
}
