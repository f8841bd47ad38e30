//! Runs a random program on moka.

use std::cell::Cell;
use std::mem;
use std::sync::Arc;

use futures::executor::block_on;
use moka::ops::compute::{CompResult, Op};
use moka::{Entry, future, sync};

use crate::program::{
    Answer, Call, Compute, ComputeMethod, Computed, Flavour, Key, Load, LoadMethod, Log, Removal,
    Settings, Value, Write, weight,
};
use crate::timeline::{Timeline, let_clock_advance};

pub(crate) struct Original {
    cache: Cache,
    timeline: Timeline,
    log: Log,
}

enum Cache {
    Sync(sync::Cache<Key, Value>),
    Future(future::Cache<Key, Value>),
}

/// Builds either cache; their builders have the same methods.
macro_rules! build {
    ($module:ident, $settings:ident, $timeline:ident, $listener:ident) => {{
        let mut builder = $module::Cache::builder()
            .weigher(|_, value| weight(*value))
            .support_invalidation_closures()
            .expire_after($timeline.clone())
            .eviction_listener($listener);
        if let Some(ttl) = $settings.time_to_live {
            builder = builder.time_to_live(ttl);
        }
        if let Some(idle) = $settings.time_to_idle {
            builder = builder.time_to_idle(idle);
        }
        builder.build()
    }};
}

/// Calls a method that both caches have. With `await`, it blocks on the future that `future::Cache`
/// returns.
macro_rules! either {
    ($original:ident, $cache:ident => await $call:expr) => {
        match &$original.cache {
            Cache::Sync($cache) => $call,
            Cache::Future($cache) => block_on($call),
        }
    };
    ($original:ident, $cache:ident => $call:expr) => {
        match &$original.cache {
            Cache::Sync($cache) => $call,
            Cache::Future($cache) => $call,
        }
    };
}

impl Original {
    pub(crate) fn new(flavour: Flavour, settings: Settings) -> Self {
        let (timeline, log) = (Timeline::new(settings), Log::default());
        let sink = Arc::clone(&log);
        let listener =
            move |key: Arc<Key>, value, cause| sink.lock().unwrap().push((*key, value, cause));
        let cache = match flavour {
            Flavour::Sync => Cache::Sync(build!(sync, settings, timeline, listener)),
            Flavour::Future => Cache::Future(build!(future, settings, timeline, listener)),
        };
        Self { cache, timeline, log }
    }

    pub(crate) fn run(&self, call: Call) -> Answer {
        self.timeline.begin_step();
        let answer = match call {
            Call::Get(key) => match either!(self, cache => await cache.get(&key)) {
                Some(value) => Answer::Found(value, self.timeline.last_deadline()),
                None => Answer::Nothing,
            },
            Call::ContainsKey(key) => {
                Answer::Contains(either!(self, cache => cache.contains_key(&key)))
            }
            Call::Write(write) => {
                self.write(write);
                Answer::Nothing
            }
            Call::Remove(key) => Answer::Removed(either!(self, cache => await cache.remove(&key))),
            Call::InvalidateEntriesIf(divisor) => {
                let selects = move |_: &Key, value: &Value| value.is_multiple_of(divisor);
                either!(self, cache => cache.invalidate_entries_if(selects)).unwrap();
                Answer::Nothing
            }
            Call::Iter => {
                either!(self, cache => Answer::entries(cache.iter().map(|it| (*it.0, it.1))))
            }
            Call::Count => Answer::Counts {
                entries: either!(self, cache => cache.entry_count()),
                weight: either!(self, cache => cache.weighted_size()),
            },
            Call::Load(load) => match &self.cache {
                Cache::Sync(cache) => self.load_sync(cache, load),
                Cache::Future(cache) => block_on(load_future(cache, load)),
            },
            Call::Compute(compute) => Answer::Computed(match &self.cache {
                Cache::Sync(cache) => self.compute_sync(cache, compute),
                Cache::Future(cache) => block_on(compute_future(cache, compute)),
            }),
        };
        self.run_pending_tasks();
        answer
    }

    /// Makes it look as if `write` had won over the value that `call` has stored after it.
    pub(crate) fn restore(&self, call: Call, write: Write) {
        let (Call::Load(Load { key, value, .. }) | Call::Compute(Compute { key, value, .. })) =
            call
        else {
            unreachable!("only loads and computes have writes inside")
        };
        self.write(if let Write::Insert(..) = write { write } else { Write::Invalidate(key) });
        self.run_pending_tasks();
        let mut log = self.log.lock().unwrap();
        log.retain(|removal| removal.1 < value);
    }

    /// Returns the listener's calls since this method was last called.
    pub(crate) fn take_removals(&self) -> Vec<Removal> {
        mem::take(&mut self.log.lock().unwrap())
    }

    fn run_pending_tasks(&self) {
        either!(self, cache => await cache.run_pending_tasks());
    }

    fn write(&self, write: Write) {
        match (&self.cache, write) {
            (Cache::Sync(cache), Write::Insert(key, value)) => cache.insert(key, value),
            (Cache::Sync(cache), Write::Invalidate(key)) => cache.invalidate(&key),
            (Cache::Sync(cache), Write::InvalidateAll) => cache.invalidate_all(),
            (Cache::Future(cache), write) => block_on(write_future(cache, write)),
        }
        let_clock_advance();
    }

    fn load_sync(&self, cache: &sync::Cache<Key, Value>, load: Load) -> Answer {
        let (key, has_run) = (load.key, Cell::new(false));
        let option = || {
            has_run.set(true);
            if let Some(write) = load.meanwhile {
                self.write(write);
            }
            load.found()
        };
        let (value, result) = (|| option().unwrap_or(load.value), || option().ok_or(()));
        let (value, is_fresh) = match load.method {
            LoadMethod::GetWith => (Some(cache.get_with(key, value)), None),
            LoadMethod::GetWithByRef => (Some(cache.get_with_by_ref(&key, value)), None),
            LoadMethod::TryGetWith => (cache.try_get_with(key, result).ok(), None),
            LoadMethod::TryGetWithByRef => (cache.try_get_with_by_ref(&key, result).ok(), None),
            LoadMethod::OptionallyGetWith => (cache.optionally_get_with(key, option), None),
            LoadMethod::OrInsertWith => parts(Some(cache.entry(key).or_insert_with(value))),
            LoadMethod::OrTryInsertWith => parts(cache.entry(key).or_try_insert_with(result).ok()),
            LoadMethod::OrOptionallyInsertWith => {
                parts(cache.entry_by_ref(&key).or_optionally_insert_with(option))
            }
        };
        Answer::Loaded { value, has_run: has_run.get(), is_fresh }
    }

    fn compute_sync(&self, cache: &sync::Cache<Key, Value>, compute: Compute) -> Computed {
        let (entry, value) = (cache.entry(compute.key), compute.value);
        match compute.method {
            ComputeMethod::Put => computed(entry.and_compute_with(|_| {
                if let Some(write) = compute.meanwhile {
                    self.write(write);
                }
                Op::Put(value)
            })),
            ComputeMethod::Remove => computed(entry.and_compute_with(|_| Op::Remove)),
            ComputeMethod::Nop => computed(entry.and_compute_with(|_| Op::Nop)),
            ComputeMethod::TryPut | ComputeMethod::TryFail => {
                let result = entry.and_try_compute_with(|_| attempt(compute));
                result.map_or(Computed::Failed, computed)
            }
            ComputeMethod::AndUpsertWith => upserted(&entry.and_upsert_with(|_| value)),
            ComputeMethod::OrInsertWithIf => {
                let had_entry = cache.contains_key(&compute.key);
                replaced_if(&entry.or_insert_with_if(|| value, |old| old % 4 == 0), had_entry)
            }
        }
    }
}

async fn write_future(cache: &future::Cache<Key, Value>, write: Write) {
    match write {
        Write::Insert(key, value) => cache.insert(key, value).await,
        Write::Invalidate(key) => cache.invalidate(&key).await,
        Write::InvalidateAll => cache.invalidate_all(),
    }
    let_clock_advance();
}

async fn load_future(cache: &future::Cache<Key, Value>, load: Load) -> Answer {
    let (key, has_run) = (load.key, Cell::new(false));
    let option = async || {
        has_run.set(true);
        if let Some(write) = load.meanwhile {
            write_future(cache, write).await;
        }
        load.found()
    };
    let value = async { option().await.unwrap_or(load.value) };
    let result = async { option().await.ok_or(()) };
    let (value, is_fresh) = match load.method {
        LoadMethod::GetWith => (Some(cache.get_with(key, value).await), None),
        LoadMethod::GetWithByRef => (Some(cache.get_with_by_ref(&key, value).await), None),
        LoadMethod::TryGetWith => (cache.try_get_with(key, result).await.ok(), None),
        LoadMethod::TryGetWithByRef => (cache.try_get_with_by_ref(&key, result).await.ok(), None),
        LoadMethod::OptionallyGetWith => (cache.optionally_get_with(key, option()).await, None),
        LoadMethod::OrInsertWith => parts(Some(cache.entry(key).or_insert_with(value).await)),
        LoadMethod::OrTryInsertWith => {
            parts(cache.entry(key).or_try_insert_with(result).await.ok())
        }
        LoadMethod::OrOptionallyInsertWith => {
            parts(cache.entry_by_ref(&key).or_optionally_insert_with(option()).await)
        }
    };
    Answer::Loaded { value, has_run: has_run.get(), is_fresh }
}

async fn compute_future(cache: &future::Cache<Key, Value>, compute: Compute) -> Computed {
    let (entry, value) = (cache.entry(compute.key), compute.value);
    match compute.method {
        ComputeMethod::Put => {
            let put = async |_| {
                if let Some(write) = compute.meanwhile {
                    write_future(cache, write).await;
                }
                Op::Put(value)
            };
            computed(entry.and_compute_with(put).await)
        }
        ComputeMethod::Remove => computed(entry.and_compute_with(async |_| Op::Remove).await),
        ComputeMethod::Nop => computed(entry.and_compute_with(async |_| Op::Nop).await),
        ComputeMethod::TryPut | ComputeMethod::TryFail => {
            let result = entry.and_try_compute_with(async |_| attempt(compute)).await;
            result.map_or(Computed::Failed, computed)
        }
        ComputeMethod::AndUpsertWith => upserted(&entry.and_upsert_with(async |_| value).await),
        ComputeMethod::OrInsertWithIf => {
            let had_entry = cache.contains_key(&compute.key);
            let entry = entry.or_insert_with_if(async { value }, |old| old % 4 == 0).await;
            replaced_if(&entry, had_entry)
        }
    }
}

fn attempt(compute: Compute) -> Result<Op<Value>, ()> {
    if compute.method == ComputeMethod::TryPut { Ok(Op::Put(compute.value)) } else { Err(()) }
}

/// Returns the value of an entry, and whether it is fresh.
fn parts(entry: Option<Entry<Key, Value>>) -> (Option<Value>, Option<bool>) {
    entry.map(|entry| (*entry.value(), entry.is_fresh())).unzip()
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

fn upserted(entry: &Entry<Key, Value>) -> Computed {
    replaced_if(entry, entry.is_old_value_replaced())
}

fn replaced_if(entry: &Entry<Key, Value>, had_entry: bool) -> Computed {
    match (entry.is_fresh(), had_entry) {
        (false, _) => Computed::Unchanged(*entry.value()),
        (true, false) => Computed::Inserted(*entry.value()),
        (true, true) => Computed::ReplacedWith(*entry.value()),
    }
}
