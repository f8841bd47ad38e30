//! Limits the commands in flight on a connection, so that each can be answered in time.
//!
//! Socket buffers hold seconds of commands, so under overload every answer would come too late. If
//! the `n`th command in flight took `t`, the throughput is `n / t`. The *window* is the number of
//! commands that this throughput serves in [`TARGET`] of the timeout. Further commands queue here
//! in order, and are refused when too little of their timeout is left. The window is unlimited
//! until latency shows that commands queue on the connection.

use std::time::Duration;

use tokio::sync::{Mutex, Notify};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout};

use super::Shared;

tokio::task_local! {
    /// When the running call began, and its timeout.
    static CALL: (Instant, Duration);
}

/// Runs a call for at most `limit`. Commands outside a call, such as checks, bypass the window.
pub(crate) fn within<F: Future>(
    limit: Duration,
    call: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    CALL.scope((Instant::now(), limit), timeout(limit, call))
}

/// Returns the running call, so that another task can work [`for_call`].
pub(crate) fn running_call() -> Option<(Instant, Duration)> {
    CALL.try_with(|call| *call).ok()
}

/// Runs `work` as a part of `call`, so that its commands wait in windows.
pub(crate) async fn for_call<F: Future>(call: Option<(Instant, Duration)>, work: F) -> F::Output {
    match call {
        Some(call) => CALL.scope(call, work).await,
        None => work.await,
    }
}

/// The window of one connection.
#[derive(Default)]
pub(crate) struct Window {
    state: Shared<WindowState>,
    /// Held by the first command that waits.
    turn: Mutex<()>,
    room: Notify,
}

#[derive(Default)]
struct WindowState {
    under_way: u32,
    size: Option<u32>,
    /// The round trip without a queue, and the last one.
    least: Option<Duration>,
    last: Duration,
    /// When a command last found no room.
    full_at: Option<Instant>,
    /// The start time of the call that sent the latest command.
    last_call: Option<Instant>,
}

/// A command under way.
struct Permit<'a> {
    window: &'a Window,
    start: Instant,
    limit: Duration,
    /// The number of commands in flight when it started, including itself.
    number: u32,
    is_answered: bool,
}

impl Window {
    /// Runs `send` when there is room; `None` if it is refused.
    pub(crate) async fn run<F: Future>(&self, send: impl FnOnce() -> F) -> Option<F::Output> {
        let Ok((began, limit)) = CALL.try_with(|call| *call) else { return Some(send().await) };
        let is_limited = self.state.lock().size.is_some();
        let turn = if is_limited { Some(self.turn.lock().await) } else { None };
        let mut permit = loop {
            {
                let (start, mut state) = (Instant::now(), self.state.lock());
                let needed = (state.last * 5 / 4).min(limit / 10 * 9);
                // A call's later commands are not refused, since that would waste its earlier work.
                let may_refuse = is_limited && state.last_call != Some(began);
                if may_refuse && limit.saturating_sub(start - began) < needed {
                    return None;
                }
                if !is_limited || state.size.is_none_or(|size| state.under_way < size) {
                    (state.under_way, state.last_call) = (state.under_way + 1, Some(began));
                    let number = state.under_way;
                    break Permit { window: self, start, limit, number, is_answered: false };
                }
                state.full_at = Some(start);
            }
            self.room.notified().await;
        };
        drop(turn);
        let answer = send().await;
        permit.is_answered = true;
        Some(answer)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let (took, mut state) = (self.start.elapsed(), self.window.state.lock());
        // Up to `SIZE_MIN` commands do not queue, so their latency is the bare round trip.
        let is_alone = self.number <= SIZE_MIN;
        if self.is_answered && (is_alone || state.least.is_none_or(|least| took < least)) {
            state.least = Some(took);
        }
        let fits = (f64::from(self.number) * TARGET * self.limit.div_duration_f64(took)) as u32;
        state.size = if took > state.least.unwrap_or_default() + self.limit / 16 {
            // Commands that have timed out are still on the connection, and have to drain.
            let drained = state.size.unwrap_or(fits).min(fits / 2);
            Some(if self.is_answered { fits } else { drained }.max(SIZE_MIN))
        } else if self.is_answered {
            let is_wanted = state.full_at.is_some_and(|at| at.elapsed() / 2 < self.limit);
            is_wanted.then_some(fits.max(2 * self.number))
        } else {
            state.size
        };
        (state.under_way, state.last) = (state.under_way - 1, took);
        self.window.room.notify_one();
    }
}

/// The part of its timeout that a command should take in a full window.
const TARGET: f64 = 0.6;
const SIZE_MIN: u32 = 2;

/// Why a command was refused.
pub(crate) const OVERLOADED: &str =
    "it is overloaded, so this call was not sent; make fewer calls at once";

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::sleep_until;

    use super::*;

    /// Starts a call of `commands` commands every `gap_us`, on a link with 200 ms of latency and
    /// `work_us` of work per command. Returns how many calls of the second half succeed.
    async fn succeeding(calls: u64, commands: u64, gap_us: u64, work_us: u64) -> usize {
        let (window, free_at) = (&Window::default(), &Shared::new(Instant::now()));
        let (start, us) = (Instant::now(), Duration::from_micros);
        let send = || {
            free_at.set(free_at.get().max(Instant::now()) + us(work_us));
            sleep_until(free_at.get() + us(200_000))
        };
        let call = async |number: u64| {
            sleep_until(start + us(number * gap_us)).await;
            let all = join_all((0..commands).map(|_| window.run(send)));
            let answers = within(Duration::from_secs(1), all).await;
            number >= calls / 2 && answers.is_ok_and(|all| all.iter().all(Option::is_some))
        };
        join_all((0..calls).map(call)).await.into_iter().filter(|it| *it).count()
    }

    #[tokio::test(start_paused = true)]
    async fn what_fits_succeeds_and_overload_keeps_the_rate() {
        assert_eq!(succeeding(2000, 1, 0, 300).await, 1000, "a burst");
        assert_eq!(succeeding(1000, 1, 10_000, 10_000).await, 500, "what just fits");
        assert!(succeeding(10_000, 1, 1000, 10_000).await >= 450, "ten times as much");
        assert!(succeeding(3000, 2, 3300, 5000).await >= 400, "with two commands in each call");
    }
}
