//! Runs a random program on Tidecache, translated as docs/from-moka.md describes.

use std::cell::Cell;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use futures::FutureExt;
use futures::executor::block_on;
use moka::notification::RemovalCause;
use tidecache::future::{CompResult, Entry, Op};
use tidecache::{Clock, ManualClock, RemovalReason, future, sync};

use crate::program::{
    Answer, Call, Compute, ComputeMethod, Computed, Expiry, Flavour, Key, Load, LoadMethod, Log,
    Removal, Settings, Value, Write, weight,
};
use crate::{Difference, Known};

#[derive(Clone)]
pub(crate) struct Port {
    /// The cache for all synchronous calls. With `Flavour::Future`, it is a handle to `future`.
    cache: sync::Cache<Key, Value>,
    future: Option<future::Cache<Key, Value>>,
    settings: Settings,
    known: Known,
    clock: ManualClock,
    log: Log,
}

/// Builds either cache; their builders have the same methods.
macro_rules! build {
    ($module:ident, $settings:ident, $clock:ident, $listener:ident) => {{
        let mut builder = $module::Cache::builder()
            .weigher(|_, value| weight(*value).into())
            .clock($clock.clone())
            .on_removal($listener);
        if let Some(ttl) = $settings.time_to_live {
            builder = builder.default_ttl(ttl);
        }
        if let Some(idle) = $settings.time_to_idle {
            builder = builder.time_to_idle(idle);
        }
        builder = match $settings.expiry {
            Expiry::None => builder,
            Expiry::AllConstant => builder.time_to_idle($settings.lifetime(0)),
            _ => builder.expire_after(move |_, value| $settings.lifetime(*value)),
        };
        builder.build().unwrap()
    }};
}

impl Port {
    pub(crate) fn new(flavour: Flavour, settings: Settings, known: Known) -> Self {
        let (clock, log) = (ManualClock::new(), Log::default());
        let sink = Arc::clone(&log);
        let listener =
            move |key, value, reason| sink.lock().unwrap().push((key, value, cause(reason)));
        let (cache, future) = match flavour {
            Flavour::Sync => (build!(sync, settings, clock, listener), None),
            Flavour::Future => {
                let cache = build!(future, settings, clock, listener);
                (sync::Cache::clone(&cache), Some(cache))
            }
        };
        Self { cache, future, settings, known, clock, log }
    }

    pub(crate) fn run(&self, call: Call) -> Answer {
        let cache = &self.cache;
        let answer = match call {
            Call::Get(key) => self.get(key),
            Call::ContainsKey(key) => Answer::Contains(cache.contains(&key)),
            Call::Write(write) => {
                self.write(write);
                Answer::Nothing
            }
            Call::Remove(key) => Answer::Removed(self.remove(key)),
            Call::InvalidateEntriesIf(divisor) => {
                cache.retain(|_, value| !value.is_multiple_of(divisor));
                Answer::Nothing
            }
            Call::Iter => Answer::entries(cache.iter()),
            Call::Count => {
                Answer::Counts { entries: cache.entry_count() as u64, weight: cache.weight() }
            }
            Call::Load(load) => self.load(load),
            Call::Compute(compute) => Answer::Computed(self.compute(compute)),
        };
        cache.sweep();
        self.clock.advance(Duration::from_secs(1));
        answer
    }

    /// Returns the listener's calls since this method was last called.
    pub(crate) fn take_removals(&self) -> Vec<Removal> {
        mem::take(&mut self.log.lock().unwrap())
    }

    fn now(&self) -> Duration {
        Duration::from_nanos(self.clock.now().as_nanos())
    }

    fn get(&self, key: Key) -> Answer {
        let left = self.cache.time_to_live(&key).filter(|left| *left != Duration::MAX);
        let deadline = left.map(|left| (self.now() + left).as_secs_f64().round() as u64);
        let Some(value) = self.cache.get(&key) else { return Answer::Nothing };
        self.after_read(key, value);
        Answer::Found(value, deadline)
    }

    /// Translates an `expire_after_read` that depends on the value.
    fn after_read(&self, key: Key, value: Value) {
        if self.settings.expiry != Expiry::All {
            return;
        }
        let mut ttl = self.settings.lifetime(value);
        if self.known.has(Difference::TouchIsNotCapped)
            && let Some(cap) = self.settings.time_to_live
        {
            let written_at = Duration::from_secs(value / 2);
            ttl = ttl.min((written_at + cap).saturating_sub(self.now()));
        }
        self.cache.touch(&key, ttl);
    }

    fn write(&self, write: Write) {
        match write {
            Write::Insert(key, value) => {
                if !self.overwrite_in_place(key, value) {
                    self.cache.insert(key, value);
                }
            }
            Write::Invalidate(key) => _ = self.cache.remove(&key),
            Write::InvalidateAll => self.cache.clear(),
        }
    }

    /// Translates an overwrite that keeps the deadline. Returns false if an insert is right.
    fn overwrite_in_place(&self, key: Key, value: Value) -> bool {
        let keeps_deadline = self.settings.expiry == Expiry::Create;
        if !keeps_deadline || !self.known.has(Difference::OverwriteRestartsTtl) {
            return false;
        }
        let Some(old) = self.cache.update(&key, |old| mem::replace(old, value)) else {
            return false;
        };
        if self.known.has(Difference::UpdateSkipsListener) {
            self.log.lock().unwrap().push((key, old, RemovalCause::Replaced));
        }
        true
    }

    fn remove(&self, key: Key) -> Option<Value> {
        let value = self.cache.take(&key)?;
        if self.known.has(Difference::TakeSkipsListener) {
            self.log.lock().unwrap().push((key, value, RemovalCause::Explicit));
        }
        Some(value)
    }

    fn load(&self, load: Load) -> Answer {
        let has_run = Arc::new(AtomicBool::new(false));
        let (port, flag) = (self.clone(), Arc::clone(&has_run));
        let loader = move || {
            flag.store(true, Relaxed);
            if let Some(write) = load.meanwhile {
                port.write(write);
            }
            load.found()
        };
        let (value, is_fresh) = match &self.future {
            None => load_sync(&self.cache, load, loader),
            Some(cache) => block_on(load_future(cache, load, loader)),
        };
        let has_run = has_run.load(Relaxed);
        if !has_run && let Some(value) = value {
            self.after_read(load.key, value);
        }
        Answer::Loaded { value, has_run, is_fresh }
    }

    fn compute(&self, compute: Compute) -> Computed {
        let Compute { method, key, value, meanwhile } = compute;
        // The closure's side result: it has failed, or it has written the value with `update`.
        let own_result = Cell::new(None);
        let decide = |old: Option<Value>| {
            if let Some(old) = old {
                self.after_read(key, old);
            }
            if let Some(write) = meanwhile {
                self.write(write);
            }
            match method {
                ComputeMethod::Remove => Op::Remove,
                ComputeMethod::Nop => Op::Nop,
                ComputeMethod::OrInsertWithIf if old.is_some_and(|old| old % 4 != 0) => Op::Nop,
                ComputeMethod::TryFail => {
                    own_result.set(Some(Computed::Failed));
                    Op::Nop
                }
                _ if self.overwrite_in_place(key, value) => {
                    own_result.set(Some(Computed::ReplacedWith(value)));
                    Op::Nop
                }
                _ => Op::Put(value),
            }
        };
        let result = match &self.future {
            None => compute_sync(&self.cache, key, decide),
            Some(cache) => {
                let decide =
                    async |old: Option<Entry<Key, Value>>| decide(old.map(Entry::into_value));
                computed(block_on(cache.entry(key).and_compute_with(decide)))
            }
        };
        own_result.get().unwrap_or(result)
    }
}

/// Returns the value and, for a translated call of moka's entry API, whether it is fresh.
fn load_sync(
    cache: &sync::Cache<Key, Value>,
    load: Load,
    loader: impl Fn() -> Option<Value>,
) -> (Option<Value>, Option<bool>) {
    let (key, is_fresh) = (load.key, Cell::new(false));
    let result = || {
        is_fresh.set(true);
        loader().ok_or(())
    };
    let value = || result().unwrap_or(load.value);
    let entry = |value: Option<Value>| (value, value.map(|_| is_fresh.get()));
    match load.method {
        LoadMethod::GetWith => (Some(cache.get_or_insert_with(key, value)), None),
        LoadMethod::GetWithByRef => (Some(cache.get_or_load(&key, value)), None),
        LoadMethod::TryGetWith | LoadMethod::OptionallyGetWith => {
            (cache.try_get_or_insert_with(key, result).ok(), None)
        }
        LoadMethod::TryGetWithByRef => (cache.try_get_or_load(&key, result).ok(), None),
        LoadMethod::OrInsertWith => entry(Some(cache.get_or_insert_with(key, value))),
        LoadMethod::OrTryInsertWith | LoadMethod::OrOptionallyInsertWith => {
            entry(cache.try_get_or_insert_with(key, result).ok())
        }
    }
}

async fn load_future(
    cache: &future::Cache<Key, Value>,
    load: Load,
    loader: impl Fn() -> Option<Value> + Clone + Send + 'static,
) -> (Option<Value>, Option<bool>) {
    let key = load.key;
    let option = || {
        let loader = loader.clone();
        async move { loader() }
    };
    let value = option().map(move |found| found.unwrap_or(load.value));
    let result = option().map(|found| found.ok_or(()));
    let parts = |entry: Option<Entry<Key, Value>>| {
        entry.map(|entry| (*entry.value(), entry.is_fresh())).unzip()
    };
    match load.method {
        LoadMethod::GetWith => (Some(cache.get_with(key, value).await), None),
        LoadMethod::GetWithByRef => (Some(cache.get_or_load(&key, value).await), None),
        LoadMethod::TryGetWith => (cache.try_get_with(key, result).await.ok(), None),
        LoadMethod::TryGetWithByRef => (cache.try_get_or_load(&key, result).await.ok(), None),
        LoadMethod::OptionallyGetWith => {
            let entry = cache.entry(key).or_optionally_insert_with(option()).await;
            (entry.map(Entry::into_value), None)
        }
        LoadMethod::OrInsertWith => parts(Some(cache.entry(key).or_insert_with(value).await)),
        LoadMethod::OrTryInsertWith => {
            parts(cache.entry(key).or_try_insert_with(result).await.ok())
        }
        LoadMethod::OrOptionallyInsertWith => {
            parts(cache.entry_by_ref(&key).or_optionally_insert_with(option()).await)
        }
    }
}

fn compute_sync(
    cache: &sync::Cache<Key, Value>,
    key: Key,
    decide: impl Fn(Option<Value>) -> Op<Value>,
) -> Computed {
    let mut seen = None;
    let new = cache.compute(key, |old| {
        seen = old;
        decide(old)
    });
    match (seen, new) {
        (None, None) => Computed::StillNone,
        (None, Some(new)) => Computed::Inserted(new),
        (Some(old), None) => Computed::Removed(old),
        (Some(old), Some(new)) if old == new => Computed::Unchanged(old),
        (Some(_), Some(new)) => Computed::ReplacedWith(new),
    }
}

fn computed(result: CompResult<Key, Value>) -> Computed {
    match result {
        CompResult::StillNone(_) => Computed::StillNone,
        CompResult::Unchanged(entry) => Computed::Unchanged(entry.into_value()),
        CompResult::Inserted(entry) => Computed::Inserted(entry.into_value()),
        CompResult::ReplacedWith(entry) => Computed::ReplacedWith(entry.into_value()),
        CompResult::Removed(entry) => Computed::Removed(entry.into_value()),
    }
}

fn cause(reason: RemovalReason) -> RemovalCause {
    match reason {
        RemovalReason::Expired => RemovalCause::Expired,
        RemovalReason::Replaced => RemovalCause::Replaced,
        RemovalReason::Deleted | RemovalReason::Cleared => RemovalCause::Explicit,
        other => unreachable!("no program has limits or tags: {other:?}"),
    }
}
