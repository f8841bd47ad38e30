//! A seeded model of tags, with stale windows, soft timeouts, failed loads and dropped loads.
//!
//! Each seed draws the options and the steps. The test polls a task only after it was woken, and
//! decides when each load ends. `sync_schedules/tags.rs` checks threads, also blocking ones.
//!
//! A failure prints its seed; `SEED=7 cargo test --test future_cache model` runs that one alone.

use std::hash::{BuildHasherDefault, DefaultHasher};
use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use tidecache::future::{BoxFuture, Cache, Loaded};
use tidecache::{Clock, Instant, ManualClock};

use crate::Background;
use crate::random::Dice;
use crate::search::{amount, longer, seeds};

/// The tags that the values of each key can have.
const TAGS: [&[&str]; 3] = [&["a"], &["a", "b"], &["b"]];

const TTL: Duration = Duration::from_millis(100);

/// A run is shorter than the minute after which a background load is no longer joined.
const STEPS: u64 = 100;

#[test]
fn calls_with_tags_match_the_model() {
    for seed in seeds(0..amount(200, longer(2_000, 200_000))) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| World::new(seed).run())) {
            eprintln!("SEED={seed} fails");
            resume_unwind(panic);
        }
    }
}

/// A load that has begun. Its index in [`Source::loads`] is its value.
struct Load {
    key: usize,
    tags: Vec<&'static str>,
    /// The moment of the call that it belongs to.
    called: u64,
    /// The moment at which it read the source.
    began: u64,
    /// Ends the load: `true` makes it return a value, and `false` an error.
    end: Option<oneshot::Sender<bool>>,
    /// The time at which it ended with a value.
    loaded_at: Option<Instant>,
}

impl Load {
    fn is_running(&self) -> bool {
        self.end.as_ref().is_some_and(|end| !end.is_canceled())
    }
}

/// The data source of the cache. A *moment* is a position in the order of all events.
#[derive(Default)]
struct Source {
    moments: AtomicU64,
    loads: Mutex<Vec<Load>>,
}

impl Source {
    fn moment(&self) -> u64 {
        self.moments.fetch_add(1, SeqCst)
    }

    async fn load(
        self: Arc<Self>,
        key: usize,
        tags: Vec<&'static str>,
        called: u64,
    ) -> Result<usize, ()> {
        let (end, ended) = oneshot::channel();
        let load =
            Load { key, tags, called, began: self.moment(), end: Some(end), loaded_at: None };
        let value = {
            let mut loads = self.loads.lock().unwrap();
            loads.push(load);
            loads.len() - 1
        };
        if ended.await == Ok(true) { Ok(value) } else { Err(()) }
    }
}

#[derive(Debug, Clone, Copy)]
enum Invalidation {
    Tag(&'static str),
    Key(usize),
}

/// A task runs either a call or, if `call` is `None`, a background future from the spawner.
struct Task {
    future: BoxFuture<Option<usize>>,
    is_woken: Arc<Flag>,
    call: Option<Call>,
}

#[derive(Debug, Clone, Copy)]
struct Call {
    key: usize,
    began: u64,
    began_at: Instant,
    /// The number of loads that it has waited for without returning.
    waits: u32,
    /// The last load whose end has woken it.
    woken_by: Option<usize>,
}

struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, SeqCst);
    }
}

struct World {
    dice: Dice,
    cache: Cache<usize, usize, BuildHasherDefault<DefaultHasher>>,
    clock: ManualClock,
    /// The longer one of the two stale windows.
    grace: Duration,
    source: Arc<Source>,
    background: Background,
    tasks: Vec<Task>,
    invalidations: Vec<(u64, Invalidation)>,
}

impl World {
    fn new(seed: u64) -> Self {
        let (mut dice, clock, background) =
            (Dice::new(seed), ManualClock::new(), Background::default());
        let [while_revalidate, if_error] = [(); 2].map(|()| TTL * dice.below(3) as u32);
        let (spawned, timer) = (background.clone(), clock.clone());
        let mut builder = Cache::builder()
            .max_entries(dice.between(1, 3) as usize)
            .default_ttl(TTL)
            .stale_while_revalidate(while_revalidate)
            .stale_if_error(if_error)
            .refresh_ahead(if dice.below(3) == 0 { 0.5 } else { 1.0 })
            .spawner(move |load| spawned.0.lock().unwrap().push(load))
            .clock(clock.clone());
        if dice.below(2) == 0 {
            builder = builder.soft_timeout(TTL / 4, move |span| timer.after(span));
        }
        Self {
            dice,
            cache: builder.hasher(BuildHasherDefault::default()).build().unwrap(),
            clock,
            grace: while_revalidate.max(if_error),
            source: Arc::default(),
            background,
            tasks: Vec::new(),
            invalidations: Vec::new(),
        }
    }

    fn run(mut self) {
        for _ in 0..STEPS {
            self.step();
            if self.dice.below(4) > 0 {
                self.poll_woken(None);
            }
            self.check_entries();
            self.check_loads_are_shared();
        }
        while self.end_a_load() {}
        assert!(self.tasks.is_empty(), "a task waits although no load is running");
    }

    fn step(&mut self) {
        let key = self.dice.below(TAGS.len() as u64) as usize;
        match self.dice.below(20) {
            0..=7 => self.call(key),
            8..=11 => _ = self.end_a_load(),
            12..=14 => {
                let tag = ["a", "b", "unrelated"][self.dice.below(3) as usize];
                self.cache.invalidate_tag(tag);
                self.invalidations.push((self.source.moment(), Invalidation::Tag(tag)));
            }
            15 => {
                self.cache.remove(&key);
                self.invalidations.push((self.source.moment(), Invalidation::Key(key)));
            }
            16 | 17 if !self.tasks.is_empty() => {
                self.tasks.remove(self.dice.below(self.tasks.len() as u64) as usize);
            }
            _ => self.clock.advance(TTL * self.dice.between(1, 6) as u32 / 4),
        }
    }

    /// Begins a call, by its first poll.
    fn call(&mut self, key: usize) {
        let (cache, source, began) =
            (self.cache.clone(), self.source.clone(), self.source.moment());
        let future = if self.dice.below(4) == 0 {
            let load = source.load(key, Vec::new(), began);
            async move { Some(cache.entry(key).or_try_insert_with(load).await.ok()?.into_value()) }
                .boxed()
        } else {
            let tags: Vec<_> =
                TAGS[key].iter().copied().filter(|_| self.dice.below(4) > 0).collect();
            let load = source.load(key, tags.clone(), began);
            let load = async move { Ok::<_, ()>(Loaded::new(load.await?).tags(tags)) };
            async move { cache.try_get_or_load_entry(&key, load).await.ok() }.boxed()
        };
        let call = Call { key, began, began_at: self.clock.now(), waits: 0, woken_by: None };
        self.add_task(future, Some(call));
        self.poll(self.tasks.len() - 1, None);
    }

    fn add_task(&mut self, future: BoxFuture<Option<usize>>, call: Option<Call>) {
        self.tasks.push(Task { future, is_woken: Arc::new(Flag(AtomicBool::new(true))), call });
    }

    /// Ends one of the running loads; false if there is none.
    fn end_a_load(&mut self) -> bool {
        self.poll_woken(None);
        let mut loads = self.source.loads.lock().unwrap();
        let running: Vec<_> = (0..loads.len()).filter(|&at| loads[at].is_running()).collect();
        let Some(&value) = running.get(self.dice.below(running.len() as u64) as usize) else {
            return false;
        };
        let (load, succeeds) = (&mut loads[value], self.dice.below(5) > 0);
        load.end.take().unwrap().send(succeeds).unwrap();
        load.loaded_at = succeeds.then(|| self.clock.now());
        let (key, is_disturbed) = (load.key, self.is_disturbed(load));
        drop(loads);
        self.poll_woken(Some(value));
        if succeeds && !is_disturbed {
            assert_eq!(self.cache.peek(&key), Some(value), "a valid value is not stored");
        }
        // `invalidate_tag`: later calls "wait for the load, and then share one more. So do earlier
        // calls, if another tag was invalidated between the start of that load and their own."
        let may_wait_again = succeeds && is_disturbed;
        for call in self.tasks.iter_mut().filter_map(|task| task.call.as_mut()) {
            if call.woken_by == Some(value) {
                call.waits += 1;
                assert!(may_wait_again, "{call:?} does not accept load {value}");
                assert!(call.waits < 2, "{call:?} waits for a third load");
            }
        }
        true
    }

    /// Polls the woken tasks in a random order, until there are none. `ended` is the load whose end
    /// has woken them, if any.
    fn poll_woken(&mut self, ended: Option<usize>) {
        loop {
            let spawned = mem::take(&mut *self.background.0.lock().unwrap());
            for future in spawned {
                self.add_task(future.map(|()| None).boxed(), None);
            }
            let is_woken = |&at: &usize| self.tasks[at].is_woken.0.load(SeqCst);
            let woken: Vec<_> = (0..self.tasks.len()).filter(is_woken).collect();
            let Some(&at) = woken.get(self.dice.below(woken.len() as u64) as usize) else { return };
            self.poll(at, ended);
        }
    }

    fn poll(&mut self, at: usize, ended: Option<usize>) {
        let task = &mut self.tasks[at];
        task.is_woken.0.store(false, SeqCst);
        if let Some(call) = &mut task.call {
            call.woken_by = ended;
        }
        let waker = Waker::from(task.is_woken.clone());
        let Poll::Ready(result) = task.future.poll_unpin(&mut Context::from_waker(&waker)) else {
            return;
        };
        if let (Some(call), Some(value)) = (self.tasks.remove(at).call, result) {
            self.check_value(call.key, value, call.began);
            // `stale_while_revalidate` and `stale_if_error`: "For `window` after an entry expires,
            // calls that load return its stale value".
            let loaded_at = self.source.loads.lock().unwrap()[value].loaded_at.unwrap();
            assert!(call.began_at < loaded_at + TTL + self.grace, "{call:?}: {value} has expired");
        }
    }

    /// Checks that a read which began at this moment may get `value`. A call that began before an
    /// invalidation may, by docs/rust.md: "only calls that began earlier get it".
    fn check_value(&self, key: usize, value: usize, began: u64) {
        let load = &self.source.loads.lock().unwrap()[value];
        assert_eq!(load.key, key);
        let between = self.invalidations.iter().filter(|(at, _)| (load.began..began).contains(at));
        for (_, invalidation) in between {
            let is_hit = concerns(*invalidation, key, &load.tags);
            assert!(!is_hit, "a read of key {key} after {invalidation:?} gets the older {value}");
        }
    }

    fn check_entries(&self) {
        for key in 0..TAGS.len() {
            if let Some(value) = self.cache.peek_stale(&key) {
                self.check_value(key, value, u64::MAX);
            }
        }
    }

    fn check_loads_are_shared(&self) {
        let loads = self.source.loads.lock().unwrap();
        for key in 0..TAGS.len() {
            let is_valid = |load: &&Load| load.is_running() && !self.is_disturbed(load);
            let valid = loads.iter().filter(|load| load.key == key).filter(is_valid).count();
            assert!(valid <= 1, "{valid} loads of key {key} are running");
        }
    }

    /// Whether a load may go unstored, by docs/rust.md: "If the key is inserted, removed or
    /// invalidated during the load, the loaded value is not stored".
    fn is_disturbed(&self, load: &Load) -> bool {
        let mut later = self.invalidations.iter().filter(|(at, _)| *at > load.called);
        later.any(|(_, invalidation)| concerns(*invalidation, load.key, TAGS[load.key]))
    }
}

fn concerns(invalidation: Invalidation, key: usize, tags: &[&str]) -> bool {
    match invalidation {
        Invalidation::Tag(tag) => tags.contains(&tag),
        Invalidation::Key(removed) => removed == key,
    }
}
