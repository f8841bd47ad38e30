//! A future that several tasks drive.
//!
//! Whoever is polled first after the future was woken polls it, for all. It is always given the
//! same waker, which wakes all of them: if one is dropped or not polled for a while, another goes
//! on. While the future runs no lock is held.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::task::Wake;
use alloc::vec::Vec;
use core::any::Any;
use core::mem;
use core::task::{Context, Poll, Waker};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};

use super::platform::BoxFuture;

/// A future with one output for all its members.
pub(super) struct Shared<T> {
    stage: Mutex<Stage<T>>,
    wakers: Arc<Wakers>,
}

/// How far the future is.
enum Stage<T> {
    Paused(BoxFuture<T>),
    /// A member polls it on this thread.
    Polled(ThreadId),
    Ended(T),
    Panicked(Option<Panic>),
}

/// The payload of a panic.
pub(super) type Panic = Box<dyn Any + Send>;

/// What a member gets.
pub(super) enum End<T> {
    Output(T),
    /// The future panicked; the first member gets the payload.
    Panicked(Option<Panic>),
    /// The future waits for this very member.
    Circular,
}

impl<T: Clone> Shared<T> {
    /// Returns the future without members.
    pub(super) fn new(future: BoxFuture<T>) -> Self {
        let wakers =
            Wakers(Mutex::new(WakerList { is_due: true, members: 0, by_member: Vec::new() }));
        Self { stage: Mutex::new(Stage::Paused(future)), wakers: Arc::new(wakers) }
    }

    fn lock(&self) -> MutexGuard<'_, Stage<T>> {
        self.stage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Drives the future for `member`.
    pub(super) fn poll(&self, member: usize, waker: &Waker) -> Poll<End<T>> {
        let mut stage = self.lock();
        match &mut *stage {
            Stage::Ended(output) => return Poll::Ready(End::Output(output.clone())),
            Stage::Panicked(panic) => {
                let panic = if member == 0 { panic.take() } else { None };
                return Poll::Ready(End::Panicked(panic));
            }
            Stage::Polled(thread) if member != 0 && *thread == thread::current().id() => {
                return Poll::Ready(End::Circular);
            }
            Stage::Polled(_) => {
                self.wakers.lock().by_member[member] = Some(waker.clone());
                return Poll::Pending;
            }
            Stage::Paused(_) => {
                let mut list = self.wakers.lock();
                list.by_member[member] = Some(waker.clone());
                if !mem::take(&mut list.is_due) {
                    return Poll::Pending;
                }
            }
        }
        let polled = Stage::Polled(thread::current().id());
        let Stage::Paused(mut future) = mem::replace(&mut *stage, polled) else {
            unreachable!("the stage is locked")
        };
        drop(stage);

        let own = Waker::from(self.wakers.clone());
        let poll = || future.as_mut().poll(&mut Context::from_waker(&own));
        let (next, has_ended) = match catch_unwind(AssertUnwindSafe(poll)) {
            Ok(Poll::Pending) => (Stage::Paused(future), false),
            Ok(Poll::Ready(output)) => (Stage::Ended(output), true),
            Err(panic) => (Stage::Panicked(Some(panic)), true),
        };
        *self.lock() = next;
        // Who was woken while the future ran could not poll it.
        if has_ended || self.wakers.lock().is_due {
            self.wakers.wake_all();
        }
        if has_ended { self.poll(member, waker) } else { Poll::Pending }
    }
}

impl<T> Shared<T> {
    /// Adds a member and returns its number.
    pub(super) fn join(&self) -> usize {
        let mut list = self.wakers.lock();
        list.members += 1;
        list.by_member.push(None);
        list.by_member.len() - 1
    }

    /// Removes a member; true if it was the last.
    pub(super) fn leave(&self, member: usize) -> bool {
        let mut list = self.wakers.lock();
        list.by_member[member] = None;
        list.members -= 1;
        list.members == 0
    }
}

/// Wakes the members. The future's waker is this alone: it does not keep the future alive.
struct Wakers(Mutex<WakerList>);

struct WakerList {
    /// Whether the future was woken since it was last polled.
    is_due: bool,
    members: usize,
    by_member: Vec<Option<Waker>>,
}

impl Wakers {
    fn lock(&self) -> MutexGuard<'_, WakerList> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wake_all(&self) {
        let mut list = self.lock();
        list.is_due = true;
        let wakers: Vec<Waker> = list.by_member.iter_mut().filter_map(Option::take).collect();
        drop(list);
        wakers.into_iter().for_each(Waker::wake);
    }
}

impl Wake for Wakers {
    fn wake(self: Arc<Self>) {
        self.wake_all();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.wake_all();
    }
}
