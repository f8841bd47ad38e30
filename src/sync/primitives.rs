//! Locks, atomic words and threads: those of the standard library, or those of shuttle, with which
//! a test tries many schedules (`tests/sync_schedules.rs`).

#[cfg(feature = "shuttle")]
pub(super) use shuttle::{
    sync::{Condvar, Mutex, MutexGuard, atomic},
    thread,
};
#[cfg(not(feature = "shuttle"))]
pub(super) use std::{
    sync::{Condvar, Mutex, MutexGuard, atomic},
    thread,
};
