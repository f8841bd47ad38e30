//! Servers: the tasks and timers of the tokio runtime that makes the first call.

mod socket;
mod tls;

use core::hash::BuildHasher;
use core::pin::Pin;
use core::task::{Context, Poll, ready};
use std::hash::RandomState;
use std::io::Write;
use std::sync::LazyLock;
use std::time::SystemTime;

use tokio::runtime::Handle;
use tokio::time::{Sleep, sleep_until};

use crate::cluster::Now;
use crate::cluster::client::error::ClientError;
use crate::time::{Instant, Timer};
pub(in crate::cluster::client) use socket::{Connector, connector};

/// Servers have no ports.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::cluster::client) enum Port {}

/// Runs a task on the present runtime.
pub(in crate::cluster::client) fn spawn(
    task: impl Future<Output = ()> + Send + 'static,
) -> Result<(), ClientError> {
    let runtime = Handle::try_current().map_err(|_| ClientError::NoRuntime)?;
    // If the runtime has no timers, tokio panics here, in the caller, and says how to enable them.
    drop(sleep_until(tokio::time::Instant::now()));
    runtime.spawn(task);
    Ok(())
}

/// Reads the system's clocks. Not tokio's: nodes go on while a test has paused that.
pub(in crate::cluster::client) fn now() -> Now {
    static ORIGIN: LazyLock<std::time::Instant> = LazyLock::new(std::time::Instant::now);
    let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Now { instant: Instant::ORIGIN + ORIGIN.elapsed(), wall_ms: wall.as_millis() as u64 }
}

/// Returns random bits of the system, which differ also after a fork.
pub(in crate::cluster::client) fn random() -> u64 {
    getrandom::u64().unwrap_or_else(|_| RandomState::new().hash_one(SystemTime::now()))
}

/// Writes a line to the standard error, if that is open.
pub(in crate::cluster::client) fn warn(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// A timer of tokio.
#[derive(Default)]
pub(in crate::cluster::client) struct Alarm {
    deadline: Option<Instant>,
    timer: Option<Pin<Box<Sleep>>>,
}

impl Timer for Alarm {
    fn arm(&mut self, deadline: Option<Instant>) {
        if core::mem::replace(&mut self.deadline, deadline) == deadline {
            return;
        }
        self.timer = deadline.map(|at| {
            Box::pin(sleep_until(tokio::time::Instant::now() + at.saturating_since(now().instant)))
        });
    }
}

impl Alarm {
    /// Is ready once when the deadline has come.
    pub(in crate::cluster::client) fn poll_due(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(timer) = &mut self.timer else { return Poll::Pending };
        ready!(timer.as_mut().poll(context));
        *self = Self::default();
        Poll::Ready(())
    }
}
