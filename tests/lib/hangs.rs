//! Makes a test that would hang fail with a message.

use std::panic::resume_unwind;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

/// Far longer than any passing test takes, even on a busy machine.
const LONG_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs `work` in its own thread. If that hangs, fails with `name`, and leaves the thread behind.
pub(crate) fn without_hanging(name: &str, work: impl FnOnce() + Send + 'static) {
    let (running, ended) = channel::<()>();
    let worker = thread::spawn(move || {
        let _running = running;
        work();
    });
    let hangs = ended.recv_timeout(LONG_TIMEOUT) == Err(RecvTimeoutError::Timeout);
    assert!(!hangs, "{name} hangs");
    if let Err(panic) = worker.join() {
        eprintln!("{name} fails");
        resume_unwind(panic);
    }
}
