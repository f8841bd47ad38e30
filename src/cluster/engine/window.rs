//! Limits the commands in flight on a connection, so that each can be answered in time.
//!
//! Socket buffers hold seconds of commands, so under overload every answer would come too late. If
//! the `n`th command in flight took `t`, the throughput is `n / t`. The *window* is the number of
//! commands that this throughput serves in [`TARGET`] of the timeout. Further commands queue here
//! in order, and are refused when too little of their timeout is left. The window is unlimited
//! until latency shows that commands queue on the connection.
//!
//! A gateway does not know the timeouts of its clients. Its calls have a *budget*, the clients'
//! default timeout, and the window is sized by that. A call that will exceed its budget is *late*.
//! Its client may wait longer, so it is refused only in an overload: while calls of several clients
//! are late, and new ones arrive.

use std::cell::Cell;
use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout};

use super::Shared;

tokio::task_local! {
    /// The running call, and whether it has sent a command.
    static CALL: (Call, Cell<bool>);
}

/// Runs a call for at most `limit`. Commands outside a call, such as checks, bypass the window.
pub(crate) fn within<F: Future>(
    limit: Duration,
    work: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    let call = Call { began: Instant::now(), limit, budget: limit, client: 0, step: 0 };
    CALL.scope((call, Cell::new(false)), timeout(limit, work))
}

/// Like [`within`], for a call that a gateway makes for the connection numbered `client`.
pub(crate) fn for_client<F: Future>(
    client: u64,
    limit: Duration,
    work: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    let call = Call { began: Instant::now(), limit, budget: limit.min(BUDGET), client, step: 0 };
    CALL.scope((call, Cell::new(false)), timeout(limit, work))
}

/// Returns the running call, so that another task can work [`for_call`].
pub(crate) fn running_call() -> Option<Call> {
    CALL.try_with(|(call, _)| *call).ok()
}

/// Runs `work` as a part of `call`, so that its commands wait in windows.
pub(crate) async fn for_call<F: Future>(call: Option<Call>, work: F) -> F::Output {
    match call {
        Some(call) => CALL.scope((call, Cell::new(false)), work).await,
        None => work.await,
    }
}

/// The time that a call has, or one step of it.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Call {
    began: Instant,
    limit: Duration,
    budget: Duration,
    client: u64,
    /// How many steps of the same length come before it.
    step: u32,
}

impl Call {
    /// Returns step 0 or 1 of a call whose two steps get half of its time each.
    pub(crate) fn half(self, step: u32) -> Self {
        Self { limit: self.limit / 2, budget: self.budget / 2, step, ..self }
    }
}

/// The window of one connection.
#[derive(Default)]
pub(crate) struct Window {
    state: Shared<WindowState>,
}

#[derive(Default)]
struct WindowState {
    under_way: u32,
    size: Option<u32>,
    /// For each waiting command: its call, whether that has sent one before, and where its number
    /// goes. Dropping the sender refuses it.
    queue: VecDeque<(Call, bool, oneshot::Sender<u32>)>,
    /// The round trip without a queue, and the last one.
    least: Option<Duration>,
    last: Duration,
    /// The longest time without any answer, until a command is faster.
    silence: Duration,
    /// When a command last joined the queue, found no room, and ended.
    queued_at: Option<Instant>,
    full_at: Option<Instant>,
    ended_at: Option<Instant>,
    /// The call that sent the latest command.
    last_call: Option<Call>,
    /// The client of the last late call, when that was, and when another client's last was.
    late_client: u64,
    late_at: Option<Instant>,
    other_late_at: Option<Instant>,
}

/// A command in the queue.
struct Waiter<'a> {
    window: &'a Window,
    number: oneshot::Receiver<u32>,
}

/// A command under way.
struct Permit<'a> {
    window: &'a Window,
    start: Instant,
    call: Call,
    /// The number of commands in flight when it started, including itself.
    number: u32,
    is_answered: bool,
}

impl Window {
    /// Runs `send` when there is room; `None` if it is refused.
    pub(crate) async fn run<F: Future>(&self, send: impl FnOnce() -> F) -> Option<F::Output> {
        let Some(call) = running_call() else { return Some(send().await) };
        let entered = self.state.lock().enter(call);
        let number = match entered {
            Ok(number) => number,
            Err(number) => (&mut Waiter { window: self, number }.number).await.ok()?,
        };
        let start = Instant::now();
        let mut permit = Permit { window: self, start, call, number, is_answered: false };
        CALL.with(|(_, has_sent)| has_sent.set(true));
        let answer = send().await;
        permit.is_answered = true;
        Some(answer)
    }
}

impl WindowState {
    /// Returns the number of a command of the running call, or queues it if the window is limited.
    fn enter(&mut self, call: Call) -> Result<u32, oneshot::Receiver<u32>> {
        if self.size.is_none() {
            (self.under_way, self.last_call) = (self.under_way + 1, Some(call));
            return Ok(self.under_way);
        }
        let (now, (sender, number)) = (Instant::now(), oneshot::channel());
        self.queue.push_back((call, CALL.with(|(_, has_sent)| has_sent.get()), sender));
        self.queued_at = Some(now);
        self.admit(now);
        Err(number)
    }

    /// Admits or refuses waiting commands until the window is full. If each woke the next, a busy
    /// runtime would pass only one for each round of its tasks.
    fn admit(&mut self, now: Instant) {
        while let Some((call, has_sent, sender)) = self.queue.pop_front() {
            // A call's later commands are not refused, since that would waste its earlier work.
            if self.last_call != Some(call) && self.refuses(call, has_sent, now) {
                continue;
            }
            if self.size.is_some_and(|size| self.under_way >= size) {
                self.full_at = Some(now);
                return self.queue.push_front((call, has_sent, sender));
            }
            if sender.send(self.under_way + 1).is_ok() {
                (self.under_way, self.last_call) = (self.under_way + 1, Some(call));
            }
        }
    }

    /// Whether a call would time out, or is late in an overload. Records a late call.
    fn refuses(&mut self, call: Call, has_sent: bool, now: Instant) -> bool {
        let exceeds = |span: Duration| {
            let used = (now - call.began).saturating_sub(span * call.step);
            span.saturating_sub(used) < (self.last * 5 / 4).min(span / 10 * 9)
        };
        if has_sent || !exceeds(self.budget_of(call, now)) {
            return exceeds(call.limit);
        }
        if self.late_client != call.client {
            self.other_late_at = self.late_at;
        }
        (self.late_client, self.late_at) = (call.client, Some(now));
        let delays_newer = self.queued_at.is_some_and(|at| at - call.began > call.budget / 10);
        (delays_newer && self.are_several_late(now)) || exceeds(call.limit)
    }

    /// Returns the budget, or half of it in an overload of a gateway with a near engine. Clients
    /// open another connection after half their timeout, and their own network needs time too.
    fn budget_of(&self, Call { budget, limit, .. }: Call, now: Instant) -> Duration {
        let is_near = self.least.is_some_and(|least| least < budget / 8);
        if budget < limit && is_near && self.are_several_late(now) { budget / 2 } else { budget }
    }

    fn are_several_late(&self, now: Instant) -> bool {
        self.other_late_at.is_some_and(|at| now - at < BUDGET)
    }
}

impl Drop for Waiter<'_> {
    /// Frees the room of a command that was admitted, but whose call has ended.
    fn drop(&mut self) {
        self.number.close();
        if self.number.try_recv().is_ok() {
            let mut state = self.window.state.lock();
            state.under_way -= 1;
            state.admit(Instant::now());
        }
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let (now, mut state) = (Instant::now(), self.window.state.lock());
        let (took, Call { limit, budget, .. }) = (now - self.start, self.call);
        // Up to `SIZE_MIN` commands do not queue, so their latency is the bare round trip.
        let is_alone = self.number <= SIZE_MIN;
        if self.is_answered && (is_alone || state.least.is_none_or(|least| took < least)) {
            state.least = Some(took);
        }
        // A queue is answered steadily. After a silence it is the engine that has become slower.
        let gap = state.ended_at.replace(now).map_or(took, |at| now - at);
        let may_be_slow = self.is_answered && budget < limit && !state.are_several_late(now);
        state.silence = if may_be_slow { state.silence.max(gap).min(took) } else { Duration::ZERO };
        let least = state.least.unwrap_or_default().max(state.silence);
        let span = state.budget_of(self.call, now);
        let fits = (f64::from(self.number) * TARGET * span.div_duration_f64(took)) as u32;
        state.size = if took > least + (least / 2).clamp(budget / 16, limit / 16) {
            // Commands beyond their budget are still on the connection, and have to drain.
            let drained = state.size.unwrap_or(fits).min(fits / 2);
            Some(if self.is_answered && took <= budget { fits } else { drained }.max(SIZE_MIN))
        } else if self.is_answered {
            let is_wanted = state.full_at.is_some_and(|at| (now - at) / 2 < budget);
            is_wanted.then_some(fits.max(2 * self.number))
        } else {
            state.size
        };
        (state.under_way, state.last) = (state.under_way - 1, took);
        state.admit(now);
    }
}

/// The default timeout of clients, in every release.
const BUDGET: Duration = Duration::from_secs(1);
/// The part of its budget that a command should take in a full window.
const TARGET: f64 = 0.6;
const SIZE_MIN: u32 = 2;

/// Why a command was refused.
pub(crate) const OVERLOADED: &str =
    "it is overloaded, so this call was not sent; make fewer calls at once";

#[cfg(test)]
mod tests {
    use futures::FutureExt;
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

    #[tokio::test(start_paused = true)]
    async fn the_room_of_a_cancelled_command_goes_to_the_next() {
        let window = Window::default();
        window.state.lock().size = Some(1);
        let call = || Box::pin(within(BUDGET, window.run(std::future::pending::<()>)));
        let mut calls = [call(), call(), call()];
        assert!(calls.iter_mut().all(|call| call.now_or_never().is_none()));
        let [sent, admitted, waiting] = calls;
        drop((waiting, sent, admitted));
        assert_eq!(within(BUDGET, window.run(async || 7)).await, Ok(Some(7)));
    }

    /// Returns the latency of a link at a time.
    type Latency = fn(u64) -> u64;

    /// A gateway with the default `max_timeout`. Times are in milliseconds.
    struct Gateway {
        window: Window,
        start: Instant,
        free_at: Cell<Instant>,
        /// The work of one command.
        work: u64,
        latency: Latency,
    }

    impl Gateway {
        fn new(work: u64, latency: Latency) -> Self {
            let start = Instant::now();
            Self { window: Window::default(), start, free_at: Cell::new(start), work, latency }
        }

        /// Makes a call of `steps` commands in turn. Returns how long it took, unless it failed.
        async fn call(&self, client: u64, at: u64, steps: u32) -> Option<u128> {
            let ms = Duration::from_millis;
            let send = || {
                self.free_at.set(self.free_at.get().max(Instant::now()) + ms(self.work));
                let latency = (self.latency)(self.start.elapsed().as_millis() as u64);
                sleep_until(self.free_at.get() + ms(latency))
            };
            sleep_until(self.start + ms(at)).await;
            let work = async {
                for _ in 0..steps {
                    self.window.run(send).await?;
                }
                Some((self.start + ms(at)).elapsed().as_millis())
            };
            for_client(client, ms(5000), work).await.ok()?
        }

        /// Makes a call at each time, by clients in turn.
        async fn calls(&self, clients: u64, times: impl Iterator<Item = u64>) -> Vec<Option<u128>> {
            let calls = (0..).zip(times).map(|(number, at)| self.call(number % clients, at, 1));
            tokio::task::unconstrained(join_all(calls)).await
        }
    }

    fn count_within(ms: u128, calls: &[Option<u128>]) -> usize {
        calls.iter().flatten().filter(|took| **took <= ms).count()
    }

    #[tokio::test(start_paused = true)]
    async fn an_overloaded_gateway_answers_what_fits_within_a_second_and_recovers() {
        // A call every 10 ms fits.
        let cases: [(usize, Latency); 6] = [
            (8, |_| 1),
            (3, |_| 1),
            (1, |_| 1),
            (3, |_| 100),
            // The engine pauses at the start of the overload, or during it.
            (3, |now| 1200_u64.saturating_sub(now)),
            (3, |now| if now < 2000 { 1 } else { 3500_u64.saturating_sub(now) }),
        ];
        for (case, (gap, latency)) in cases.into_iter().enumerate() {
            let times = (0..12_000).step_by(gap).chain((12_000..15_000).step_by(20));
            let calls = Gateway::new(10, latency).calls(500, times).await;
            let in_time =
                count_within(if case < 4 { 500 } else { 1000 }, &calls[9000 / gap..12_000 / gap]);
            assert!(in_time >= 270, "{in_time} of 300 in case {case}");
            assert_eq!(count_within(1000, &calls[calls.len() - 100..]), 100, "1 s after {case}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_gateway_refuses_no_call_because_its_engine_is_slow() {
        let latencies: [Latency; 5] = [
            |_| 2000,
            |now| 1200 + now % 250,
            |now| if now < 2000 { 100 } else { 800 },
            |now| if now < 2000 { 100 } else { 2000 },
            |now| if now < 2000 { 50 } else { 5000_u64.saturating_sub(now) + 50 },
        ];
        for (link, latency) in latencies.into_iter().enumerate() {
            let calls = Gateway::new(0, latency).calls(50, (0..10_000).step_by(10)).await;
            assert_eq!(count_within(5000, &calls), 1000, "link {link}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_a_single_client_and_a_call_of_many_steps_have_all_of_max_timeout() {
        let bursts = (0..60).map(|number| number / 20 * 3000);
        let calls = Gateway::new(100, |_| 1).calls(20, bursts).await;
        assert_eq!(count_within(5000, &calls), 60, "bursts of 2 s");

        let calls = Gateway::new(100, |_| 1).calls(1, (0..3000).step_by(50)).await;
        assert_eq!(count_within(5000, &calls), 60, "one client that is 3 s ahead");

        let gateway = Gateway::new(10, |_| 1);
        let overload = gateway.calls(500, (0..6000).step_by(3));
        let (took, _) = tokio::join!(gateway.call(500, 0, 8), overload);
        assert!(took > Some(1000), "{took:?} for many steps in an overload");
    }
}
