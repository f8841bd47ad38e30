//! Threads that load a tagged value, blocking or async, while another one invalidates its tag.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use futures::FutureExt;
use shuttle::future::{block_on, yield_now};
use shuttle::rand::{Rng, thread_rng};
use shuttle::scheduler::RandomScheduler;
use shuttle::{Config, Runner, thread};
use tidecache::future::{Cache, Loaded};
use tidecache::sync;

use crate::search::{amount, chosen_seed};

/// A cache of one row, whose value is its version.
struct App {
    cache: Cache<u32, u32>,
    version: AtomicU32,
    /// The last version whose invalidation has returned.
    invalidated: AtomicU32,
}

impl App {
    fn change(&self) {
        let version = self.version.fetch_add(1, SeqCst) + 1;
        self.cache.invalidate_tag("rows");
        self.invalidated.store(version, SeqCst);
    }

    fn load(&self) -> Loaded<u32> {
        Loaded::new(self.version.load(SeqCst)).tags(["rows"])
    }

    /// Reads the row by a blocking or an async call. The latter may be dropped after one poll.
    fn read(self: &Arc<Self>, blocks: bool) {
        let least = self.invalidated.load(SeqCst);
        let value = if blocks {
            let load = || (self.load(), thread::yield_now()).0;
            Some(sync::Cache::get_or_load_entry(&self.cache, &7, load))
        } else {
            let app = self.clone();
            let load = async move { (app.load(), yield_now().await).0 };
            let call = self.cache.get_or_load_entry(&7, load);
            if thread_rng().gen_ratio(1, 4) { call.now_or_never() } else { Some(block_on(call)) }
        };
        assert!(value.is_none_or(|value| value >= least), "{value:?} after version {least}");
    }
}

fn check(blocks: bool) {
    let run = move || {
        let [version, invalidated] = [0, 0].map(AtomicU32::new);
        let app = Arc::new(App { cache: Cache::new(10), version, invalidated });
        let readers = [(); 3].map(|()| {
            let app = app.clone();
            thread::spawn(move || (0..2).for_each(|_| app.read(blocks)))
        });
        for _ in 0..2 {
            app.change();
            app.read(blocks);
        }
        for reader in readers {
            reader.join().unwrap();
        }
        app.read(blocks);
    };
    let seed = chosen_seed().unwrap_or(1);
    println!("SEED={seed}");
    let scheduler = RandomScheduler::new_from_seed(seed, amount(200, 1_000));
    Runner::new(scheduler, Config::default()).run(run);
}

#[test]
fn a_blocking_call_after_invalidate_tag_gets_no_older_value() {
    check(true);
}

#[test]
fn an_async_call_after_invalidate_tag_gets_no_older_value() {
    check(false);
}
