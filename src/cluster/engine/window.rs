//! Limits the commands in flight on a connection, so that each can be answered in time.
//!
//! Socket buffers hold seconds of commands, so under overload every answer would come too late. If
//! the `n`th command in flight took `t`, the throughput is `n / t`. The *window* is the number of
//! commands that this throughput serves in [`TARGET`] of the timeout. Further commands queue here
//! in order, and are refused when too little of their timeout is left. The window is unlimited
//! until latency shows that commands queue on the connection.
//!
//! A gateway does not know the timeouts of its clients, so it plans for `max_timeout`. Only when
//! many clients overload it does it plan for their default timeout, the *budget*. Rising latency
//! looks like a growing queue, so it first measures which of them it is: see [`Load`].
//! That takes about 2 s at three times the load that fits, and over 10 s if the engine stalls
//! meanwhile. It finds no overload of an engine that is over 500 ms away.

use std::cell::Cell;
use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout};

use super::Shared;

tokio::task_local! {
    static CALL: Cell<Call>;
}

/// Runs a call for at most `limit`. Commands outside a call, such as checks, bypass the window.
pub(crate) fn within<F: Future>(
    limit: Duration,
    work: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    CALL.scope(Cell::new(Call::new(limit)), timeout(limit, work))
}

/// Like [`within`], for a call that a gateway makes for the connection numbered `client`.
pub(crate) fn for_client<F: Future>(
    client: u64,
    limit: Duration,
    work: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    let call = Call { budget: limit.min(BUDGET), client, ..Call::new(limit) };
    CALL.scope(Cell::new(call), timeout(limit, work))
}

/// Returns the running call, so that another task can work [`for_call`].
pub(crate) fn running_call() -> Option<Call> {
    CALL.try_with(Cell::get).ok()
}

/// Runs `work` as a part of `call`, so that its commands wait in windows.
pub(crate) async fn for_call<F: Future>(call: Option<Call>, work: F) -> F::Output {
    match call {
        Some(call) => CALL.scope(Cell::new(call), work).await,
        None => work.await,
    }
}

/// The time that a call has, or one step of it.
#[derive(Clone, Copy)]
pub(crate) struct Call {
    began: Instant,
    limit: Duration,
    budget: Duration,
    client: u64,
    /// How many steps of the same length come before it.
    step: u32,
    has_sent: bool,
}

impl Call {
    fn new(limit: Duration) -> Self {
        Self { began: Instant::now(), limit, budget: limit, client: 0, step: 0, has_sent: false }
    }

    fn id(self) -> (Instant, u64, u32) {
        (self.began, self.client, self.step)
    }

    /// Returns step 0 or 1 of a call whose two steps get half of its time each.
    pub(crate) fn half(self, step: u32) -> Self {
        let has_sent = self.has_sent || step > 0;
        Self { limit: self.limit / 2, budget: self.budget / 2, step, has_sent, ..self }
    }
}

/// The stages in which a gateway recognizes an overload. Other callers stay at the first.
#[derive(Clone, Copy, Default, PartialEq)]
enum Load {
    #[default]
    Normal,
    /// Answers to a [`CROWD`] were slow. Commands wait until none queues on the connection.
    Draining,
    /// The window is the smallest. Without a `fast` answer by `end`, the engine itself is slow.
    Probing { fast: Duration, end: Instant },
    /// The delay was a queue. Sizing the window by the budget moves that here, and delays nobody.
    Queueing,
    /// The queue outgrew the budget, and another probe was fast. Until then late calls are refused.
    Refusing(Instant),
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
    load: Load,
    /// Whether the queue has outgrown the budget, so that a fast probe begins [`Load::Refusing`].
    is_late: bool,
    /// The most commands in flight since the last probe.
    peak: u32,
    /// Each waiting command's call, and where its number goes. Dropping the sender refuses it.
    queue: VecDeque<(Call, oneshot::Sender<u32>)>,
    /// The round trip without a queue, and the last one.
    least: Option<Duration>,
    last: Duration,
    /// The part of the latency that arose while nothing was answered, and so is no queue.
    silence: Duration,
    /// When `least` and `silence` were last discarded.
    doubted_at: Option<Instant>,
    /// When the queue was last counted, a command found no room, and one ended.
    counted_at: Option<Instant>,
    full_at: Option<Instant>,
    ended_at: Option<Instant>,
    /// The call that sent the latest command.
    last_call: Option<(Instant, u64, u32)>,
    /// The clients of consecutive slow answers, of calls that came late, or of refused ones,
    /// and when each was last delayed.
    delayed: HashMap<u64, Instant>,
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
            Err(number) => Waiter { window: self, number }.admitted(call).await?,
        };
        let start = Instant::now();
        let mut permit = Permit { window: self, start, call, number, is_answered: false };
        CALL.with(|running| running.set(Call { has_sent: true, ..call }));
        let answer = send().await;
        permit.is_answered = true;
        Some(answer)
    }
}

impl WindowState {
    /// Returns the number of a command of the running call, or queues it if the window is limited.
    fn enter(&mut self, call: Call) -> Result<u32, oneshot::Receiver<u32>> {
        if self.size.is_none() && self.load == Load::Normal {
            (self.under_way, self.last_call) = (self.under_way + 1, Some(call.id()));
            return Ok(self.under_way);
        }
        let ((sender, number), now) = (oneshot::channel(), Instant::now());
        // A client's calls for one key run in turn, so their queue can stand before the window.
        if self.load == Load::Queueing && !call.has_sent && now - call.began + self.last > BUDGET {
            self.delayed.insert(call.client, now);
        }
        self.queue.push_back((call, sender));
        self.admit(now);
        Err(number)
    }

    /// Admits or refuses waiting commands until the window is full. If each woke the next, a busy
    /// runtime would pass only one for each round of its tasks.
    fn admit(&mut self, now: Instant) {
        self.advance(now);
        let size = if self.is_measuring() { Some(SIZE_MIN) } else { self.size };
        while let Some((call, sender)) = self.queue.pop_front() {
            // A call's later commands are not refused, since that would waste its earlier work.
            if self.last_call != Some(call.id()) && self.refuses(call, now) {
                continue;
            }
            if size.is_some_and(|size| self.under_way >= size) {
                self.full_at = Some(now);
                return self.queue.push_front((call, sender));
            }
            if sender.send(self.under_way + 1).is_ok() {
                (self.under_way, self.last_call) = (self.under_way + 1, Some(call.id()));
            }
        }
    }

    /// Ends a stage whose time is over.
    fn advance(&mut self, now: Instant) {
        match self.load {
            Load::Draining if self.under_way < SIZE_MIN => self.begin(self.probe(now)),
            Load::Draining if is_past(self.ended_at, BUDGET, now) => self.begin(Load::Normal),
            Load::Probing { end, .. } if now > end => self.begin(Load::Normal),
            Load::Queueing if is_past(self.full_at, BUDGET, now) => self.begin(Load::Normal),
            Load::Refusing(end) if now > end => self.begin(Load::Queueing),
            _ => {}
        }
    }

    fn probe(&self, now: Instant) -> Load {
        let least = self.least.unwrap_or_default();
        if self.is_late {
            // A latency that `is_crowded` took for a queue must not also pass as fast.
            let fast = (self.last * 3 / 4).clamp(least + SLOW / 2, least + SLOW);
            // The waiting calls have missed the budget anyway, so there is time to outlast a stall.
            return Load::Probing { fast, end: now + BUDGET };
        }
        // Calls wait for the probe too, and have less time to spare if the engine is far.
        let longest = if least < SLOW { BUDGET * 3 / 4 } else { BUDGET / 2 };
        let fast = (self.last * 3 / 4).min(longest).max(least + SLOW);
        Load::Probing { fast, end: now + fast }
    }

    fn is_measuring(&self) -> bool {
        matches!(self.load, Load::Draining | Load::Probing { .. })
    }

    fn begin(&mut self, load: Load) {
        (self.load, self.size) = (load, self.size.filter(|_| load != Load::Normal));
        self.is_late &= !matches!(load, Load::Normal | Load::Queueing);
        self.delayed.clear();
    }

    /// Records a delayed client, and begins `load` if that makes a crowd.
    fn count_towards(&mut self, load: Load, client: u64, now: Instant) {
        if self.delayed.insert(client, now).is_none() && self.delayed.len() >= CROWD {
            self.begin(load);
        }
    }

    /// Whether a call would time out, or is late in an overload.
    fn refuses(&mut self, call: Call, now: Instant) -> bool {
        let needed =
            (self.last * 5 / 4).min(if self.is_measuring() { call.budget } else { call.limit });
        let exceeds = |span: Duration| {
            let used = (now - call.began).saturating_sub(span * call.step);
            span.saturating_sub(used) < needed.min(span / 10 * 9)
        };
        if self.load == Load::Queueing && exceeds(call.budget) && self.is_crowded(now) {
            // The engine may have become slow since the last probe.
            self.is_late = true;
            self.begin(Load::Draining);
        }
        if matches!(self.load, Load::Refusing(_)) && !call.has_sent && exceeds(self.span(call)) {
            self.count_towards(Load::Refusing(now + BUDGET), call.client, now);
            return true;
        }
        // A pause can make an engine seem far. Once calls fail anyway, that is worth a new probe.
        let rest = (15 * self.least.unwrap_or_default()).max(BUDGET);
        let may_doubt = call.budget < call.limit && is_past(self.doubted_at, rest, now);
        if may_doubt && exceeds(call.limit) {
            (self.doubted_at, self.silence) = (Some(now), Duration::ZERO);
            self.least = self.least.min(Some(2 * SLOW));
        }
        exceeds(call.limit)
    }

    /// Whether a crowd just came late, or has most of the queue and over 1.5 windows without long
    /// pipelines. Counting takes time, so the answer is `false` shortly after a count.
    fn is_crowded(&mut self, now: Instant) -> bool {
        let has_room = self.last <= self.least.unwrap_or_default() + SLOW / 2;
        let is_paused = is_past(self.ended_at, 2 * SLOW, now);
        if has_room || is_paused || !is_past(self.counted_at, SLOW, now) {
            return false;
        }
        self.counted_at = Some(now);
        self.delayed.retain(|_, at| now - *at <= BUDGET);
        let mut counts = HashMap::<u64, usize>::new();
        for (call, _) in &self.queue {
            *counts.entry(call.client).or_default() += 1;
        }
        let short: usize = counts.values().filter(|it| *it * CROWD / 2 <= self.queue.len()).sum();
        let size = self.size.unwrap_or(0) as usize;
        self.delayed.len() >= CROWD.max(self.queue.len() / 2)
            || counts.len() >= CROWD && 2 * short > self.queue.len().max(3 * size)
    }

    /// Returns the time to plan for. Half the budget is better if the engine is near enough, since
    /// clients open another connection after half their timeout.
    fn span(&self, call: Call) -> Duration {
        match self.load {
            Load::Normal => call.limit,
            _ if self.least < Some(call.budget / 8) => call.budget / 2,
            _ => call.budget,
        }
    }

    /// Learns about the load of a gateway from a command that has ended.
    fn observe(&mut self, command: &Permit<'_>, now: Instant) {
        let (took, least) = (now - command.start, self.least.unwrap_or(BUDGET));
        let gap = self.ended_at.replace(now).map_or(took, |at| now - at);
        if gap > 2 * SLOW {
            // What has piled up in a pause gets a moment to leave before it is counted.
            (self.silence, self.counted_at) = (self.silence + gap, Some(now));
        }
        (self.silence, self.peak) = (self.silence.min(took), self.peak.max(command.number));
        // Draining delays calls by a round trip, so a far engine needs a stronger reason.
        let slow = least.max(self.silence * 5 / 4) + if least < SLOW { SLOW } else { BUDGET };
        match self.load {
            Load::Normal if took > slow && least < BUDGET / 2 => {
                self.count_towards(Load::Draining, command.call.client, now);
            }
            Load::Normal => self.delayed.clear(),
            Load::Probing { fast, .. } if command.is_answered && took <= fast => {
                self.peak = 0;
                self.begin(if self.is_late {
                    Load::Refusing(now + BUDGET)
                } else {
                    Load::Queueing
                });
            }
            Load::Draining | Load::Probing { .. } => {}
            // The window has halved without reaching its target, so the delay may be no queue.
            Load::Refusing(_)
                if 2 * command.number < self.peak
                    && took > self.span(command.call).mul_f64(TARGET) =>
            {
                self.begin(Load::Draining);
            }
            // The smallest window no longer lowers the latency.
            _ if command.number.max(self.under_way) <= SIZE_MIN && took > BUDGET / 2 => {
                self.begin(Load::Normal);
            }
            _ => {}
        }
    }
}

fn is_past(since: Option<Instant>, span: Duration, now: Instant) -> bool {
    since.is_none_or(|at| now - at > span)
}

impl Waiter<'_> {
    /// Waits for the number of the command; `None` if it is refused.
    async fn admitted(mut self, call: Call) -> Option<u32> {
        // The stages of a gateway end by time, also while no command begins or ends.
        let period = if call.budget < call.limit { SLOW } else { Duration::MAX };
        loop {
            match timeout(period, &mut self.number).await {
                Ok(number) => return number.ok(),
                Err(_) => self.window.state.lock().admit(Instant::now()),
            }
        }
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
        if budget < limit {
            state.observe(self, now);
        }
        // Up to `SIZE_MIN` commands do not queue, so their latency is the bare round trip.
        let is_alone = self.number <= SIZE_MIN;
        if self.is_answered && (is_alone || state.least.is_none_or(|least| took < least)) {
            state.least = Some(took);
        }
        let span = state.span(self.call);
        let fits = (f64::from(self.number) * TARGET * span.div_duration_f64(took)) as u32;
        state.size = if took > state.least.unwrap_or_default() + span.max(budget) / 16 {
            // Commands that have timed out are still on the connection, and have to drain.
            let drained = state.size.unwrap_or(fits).min(fits / 2);
            Some(if self.is_answered { fits } else { drained }.max(SIZE_MIN))
        } else if self.is_answered && state.load != Load::Normal {
            // One fast command must not let the whole queue onto the connection.
            state.size.max(Some(2 * self.number))
        } else if self.is_answered {
            let is_wanted = state.full_at.is_some_and(|at| (now - at) / 2 < limit);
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
/// The delay beyond the round trip from which a gateway suspects a queue.
const SLOW: Duration = Duration::from_millis(125);
/// The fewest clients that count as an overload of a gateway.
const CROWD: usize = 16;
/// The part of its time that a command should take in a full window.
const TARGET: f64 = 0.6;
const SIZE_MIN: u32 = 2;

/// Why a command was refused.
pub(crate) const OVERLOADED: &str =
    "it is overloaded, so this call was not sent; make fewer calls at once";

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use futures::future::{OptionFuture, join_all};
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
        /// The lock of each client that has only one key.
        keys: Vec<tokio::sync::Mutex<()>>,
    }

    impl Gateway {
        fn new(work: u64, latency: Latency) -> Self {
            let start = Instant::now();
            let (window, free_at) = (Window::default(), Cell::new(start));
            Self { window, start, free_at, work, latency, keys: Vec::new() }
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
                let key = self.keys.get(client as usize).map(tokio::sync::Mutex::lock);
                let _lock = OptionFuture::from(key).await;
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
        let cases: [(usize, Latency, usize); 6] = [
            (8, |_| 1, 6000),
            (3, |_| 1, 2000),
            (1, |_| 1, 4000),
            (3, |_| 100, 3000),
            // The engine pauses at the start of the overload, or during it.
            (3, |now| 1200_u64.saturating_sub(now), 13_000),
            (3, |now| if now < 2000 { 1 } else { 3500_u64.saturating_sub(now) }, 5000),
        ];
        for (case, (gap, latency, settled)) in cases.into_iter().enumerate() {
            let end = settled + 3000;
            let times = (0..end).step_by(gap).chain((end..end + 3000).step_by(20));
            let calls = Gateway::new(10, latency).calls(500, times.map(|at| at as u64)).await;
            let in_time =
                count_within(if case < 4 { 500 } else { 1000 }, &calls[settled / gap..end / gap]);
            assert!(in_time >= 270, "{in_time} of 300 in case {case}");
            assert_eq!(count_within(1000, &calls[calls.len() - 100..]), 100, "1 s after {case}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_queue_for_their_keys_count_towards_an_overload() {
        for clients in [20, 40, 80, 500] {
            let mut gateway = Gateway::new(10, |_| 1);
            gateway.keys.resize_with(clients, Default::default);
            let times = (0..6000).step_by(3).chain((6000..9000).step_by(20));
            let calls = gateway.calls(clients as u64, times).await;
            let in_time = count_within(1000, &calls[1000..2000]);
            assert!(in_time >= 270, "{in_time} of 300 with {clients} clients");
            assert_eq!(count_within(1000, &calls[2050..]), 100, "1 s after {clients} clients");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_gateway_refuses_no_call_because_its_engine_is_slow() {
        let latencies: [Latency; 11] = [
            |now| (5 + now / 5).min(800),
            |now| (5 + now / 20).min(800),
            |now| (5 + now / 3).min(1500),
            |now| (5 + now / 5).min(2500),
            |now| 5 + (now % 4000).min(4000 - now % 4000) / 2,
            |now| [5, 600, 600, 1200][(now as usize / 1000).min(3)],
            |_| 2000,
            |now| 1200 + now % 250,
            |now| if now < 2000 { 100 } else { 800 },
            |now| if now < 2000 { 100 } else { 2000 },
            |now| if now < 2000 { 50 } else { 5000_u64.saturating_sub(now) + 50 },
        ];
        for (link, latency) in latencies.into_iter().enumerate() {
            for (clients, gap) in [(9, 20), (50, 20), (500, 10)] {
                let times = (0..16_000).step_by(gap);
                let calls = Gateway::new(0, latency).calls(clients, times).await;
                let in_time = count_within(if link < 2 { 1000 } else { 5000 }, &calls);
                assert_eq!(in_time, calls.len(), "link {link}, {clients} clients");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_fast_probe_does_not_vouch_for_an_engine_that_becomes_slow() {
        // A short pause looks like a queue.
        let latencies: [Latency; 4] = [
            |now| if now < 1500 { paused(now, 1000..1230) } else { 290 },
            |now| if now < 1500 { paused(now, 1000..1230) } else { 400 },
            |now| paused(now, 1000..1230).max(paused(now, 1500..3500)),
            |now| match now {
                ..1240 => 40 + paused(now, 1000..1230),
                1240..2000 => 900,
                _ => 400,
            },
        ];
        for (link, latency) in latencies.into_iter().enumerate() {
            let calls = Gateway::new(0, latency).calls(500, (0..8000).step_by(4)).await;
            assert_eq!(count_within(5000, &calls), 2000, "link {link}");
        }

        let gateway = Gateway::new(3, |now| if now < 3000 { 1 } else { 400 });
        let calls = gateway.calls(500, (0..3000).chain((3000..10_000).step_by(5))).await;
        assert_eq!(count_within(5000, &calls[3400..]), 1000, "from 2 s after an overload");
    }

    /// Returns the latency of a near engine that pauses.
    fn paused(now: u64, pause: std::ops::Range<u64>) -> u64 {
        20 + if pause.contains(&now) { pause.end - now } else { 0 }
    }

    #[tokio::test(start_paused = true)]
    async fn commands_without_an_answer_do_not_hold_up_a_measurement() {
        for (lost, longest) in [(1, 50), (3, 1200)] {
            let gateway =
                Gateway::new(0, |now| if now < 20 { 9000 } else { paused(now, 100..300) });
            let times = [vec![0; lost], vec![90], vec![100; CROWD], vec![400]].concat();
            let calls = gateway.calls(500, times.into_iter()).await;
            assert_eq!(count_within(longest, &calls[calls.len() - 1..]), 1, "{lost} lost");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pipelines_beside_light_clients_are_no_overload() {
        for (pipelines, depth, rounds) in [(1, 256, 6), (2, 256, 3), (1, 400, 1)] {
            for clients in [9, 500] {
                let gateway = &Gateway::new(5, |_| 1);
                let bulk = (0..pipelines * depth).map(async |number| {
                    for _ in 0..rounds {
                        gateway.call(1000 + number % pipelines, 500, 1).await?;
                    }
                    Some(())
                });
                let light = gateway.calls(clients, (0..9000).step_by(50));
                let (bulk, light) = tokio::join!(join_all(bulk), light);
                assert!(bulk.iter().all(Option::is_some), "{pipelines} beside {clients}");
                assert_eq!(count_within(5000, &light), 180, "{clients} beside {pipelines}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn clients_that_were_late_one_after_another_are_no_crowd() {
        let mut gateway = Gateway::new(5, |_| 1);
        gateway.keys.resize_with(500, Default::default);
        let bulk = (0..256).map(async |_| {
            for _ in 0..12 {
                gateway.call(1000, 500, 1).await?;
            }
            Some(())
        });
        // Each client makes two calls for one key, so the second waits twice behind the pipeline.
        let pairs = (0..200).map(|number| gateway.call(number / 2, number / 2 * 200, 1));
        let (bulk, pairs) = tokio::join!(join_all(bulk), join_all(pairs));
        assert_eq!((bulk.iter().flatten().count(), count_within(5000, &pairs)), (256, 200));
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_wait_for_their_keys_on_a_slow_engine_are_no_overload() {
        let latencies: [Latency; 3] = [
            |now| if now < 400 { paused(now, 100..300) } else { 90 },
            |now| if now < 400 { paused(now, 100..300) } else { 120 },
            |now| if now < 400 { paused(now, 100..300) } else { 140 },
        ];
        for (link, latency) in latencies.into_iter().enumerate() {
            let mut gateway = Gateway::new(1, latency);
            gateway.keys.resize_with(20, Default::default);
            let calls = gateway.calls(20, std::iter::repeat_n(0, 500)).await;
            assert_eq!(count_within(5000, &calls), 500, "link {link}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_overload_refuses_no_call_that_another_task_continues() {
        let window = Window::default();
        window.state.lock().last = SLOW;
        window.state.lock().load = Load::Refusing(Instant::now() + 5 * BUDGET);
        let send = |step| for_call(running_call().map(|it| it.half(step)), window.run(async || 7));
        let late = async {
            sleep_until(Instant::now() + 2 * BUDGET).await;
            [send(0).await, send(1).await]
        };
        assert_eq!(for_client(1, 5 * BUDGET, late).await, Ok([None, Some(7)]));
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
