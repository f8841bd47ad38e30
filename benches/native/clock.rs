//! The CPU time of this thread, which excludes the time that other programs take.

use std::time::Duration;

/// Returns the CPU time of this thread.
#[cfg(unix)]
pub(crate) fn cpu() -> Duration {
    use rustix::time::{ClockId, clock_gettime};
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// Returns the wall-clock time, as a fallback for systems other than Unix.
#[cfg(not(unix))]
pub(crate) fn cpu() -> Duration {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
}
