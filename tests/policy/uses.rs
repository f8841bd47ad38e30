//! Usage patterns that request traces do not cover, because in a trace each miss is followed by an
//! insert and nothing else is written. `cargo xtask hit-ratio --uses` prints their hit ratios.

use std::collections::VecDeque;
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use tidecache::{CacheBuilder, ManualClock, PolicyKind, store, sync};

/// The name of a usage pattern, and a function that runs it on a cache of the given capacity.
pub(crate) type Use = (&'static str, fn(&mut Program, u64));

pub(crate) const USES: [Use; 19] = [
    ("sessions: set once, read later", |program, size| sessions(program, size * 6 / 10, 2, 0)),
    ("sessions, read often", |program, size| sessions(program, size / 2, 12, 0)),
    ("sessions beside pages", |program, size| sessions(program, size * 3 / 10, 2, 2)),
    ("sessions that end at a miss", sessions_that_end),
    ("sessions that each read sets again", rolling_sessions),
    ("sessions after pages", sessions_after_pages),
    ("sessions among unknown keys", |program, size| unknown_keys(program, size, 1)),
    ("sessions among many unknown keys", |program, size| unknown_keys(program, size, 20)),
    ("one-time codes", codes),
    ("results of jobs, polled", jobs),
    ("batches, written and then read", batches),
    ("write-through", write_through),
    ("counters, written more than read", counters),
    ("slow loads", slow_loads),
    ("a version in the keys", versions),
    ("the minute in the keys", minutes),
    ("a tenth of the calls delete", deletes),
    ("a short TTL", |program, size| expiring(program, [4 * size; 2])),
    ("mixed TTLs", |program, size| expiring(program, [size / 2, 100 * size])),
];

/// Keys of different kinds are this far apart.
const KIND: u64 = 1 << 32;

/// For each new session, reads `reads` of the `active` newest sessions, and loads `pages` pages.
fn sessions(program: &mut Program, active: u64, reads: u32, pages: u32) {
    for newest in active..program.size * 40 {
        program.set(newest);
        for _ in 0..reads {
            program.get_recent(newest, active);
        }
        (0..pages).for_each(|_| program.page());
    }
}

/// A user whose session is missing signs in again, so no key is missed twice.
fn sessions_that_end(program: &mut Program, size: u64) {
    let mut users = vec![None; size as usize / 4 + 1];
    for next in 0..200 * size {
        let user = &mut users[program.below(size / 4 + 1) as usize];
        if program.below(4) == 0 || !user.is_some_and(|session| program.get(session)) {
            program.set(*user.insert(next));
        }
    }
}

fn rolling_sessions(program: &mut Program, size: u64) {
    for newest in size..60 * size {
        program.set(newest);
        for _ in 0..2 {
            let key = newest - program.below(size / 2);
            if program.get(key) {
                program.set(key);
            }
        }
    }
}

fn sessions_after_pages(program: &mut Program, size: u64) {
    (0..100 * size).for_each(|_| program.page());
    sessions(program, size / 2, 3, 0);
}

fn unknown_keys(program: &mut Program, size: u64, unknown: u64) {
    for newest in size..60 * size {
        program.set(newest);
        (1..=unknown).for_each(|kind| _ = program.get(kind * KIND + newest));
        (0..2).for_each(|_| program.get_recent(newest, size / 2));
    }
}

/// Half of the codes are read once and deleted.
fn codes(program: &mut Program, size: u64) {
    for newest in size..100 * size {
        program.set(newest);
        if program.below(2) == 0 && program.get(newest - size / 2) {
            program.delete(newest - size / 2);
        }
    }
}

/// Each job's result is polled once too early, and once after it has been stored.
fn jobs(program: &mut Program, size: u64) {
    for newest in size..60 * size {
        program.get(newest + size / 10 + 1);
        program.set(newest);
        program.get(newest - size / 3);
    }
}

fn batches(program: &mut Program, size: u64) {
    for batch in 0..120 {
        let keys = batch * KIND..batch * KIND + size / 2;
        keys.clone().for_each(|key| program.set(key));
        keys.for_each(|key| _ = program.get(key));
    }
}

/// The newest rows are read most.
fn write_through(program: &mut Program, size: u64) {
    for newest in 10 * size..60 * size {
        program.set(newest);
        for _ in 0..3 {
            let key = newest - program.zipf(10 * size);
            program.load(key);
        }
    }
}

fn counters(program: &mut Program, size: u64) {
    for _ in 0..150 * size {
        let key = program.zipf(10 * size);
        if program.below(10) == 0 { _ = program.get(key) } else { program.set(key) }
    }
}

/// Many other requests come between a miss and its insert.
fn slow_loads(program: &mut Program, size: u64) {
    let mut loads = VecDeque::from(vec![None; size as usize / 10]);
    for _ in 0..150 * size {
        let key = program.zipf(10 * size);
        loads.push_back((!program.get(key)).then_some(key));
        if let Some(Some(loaded)) = loads.pop_front() {
            program.set(loaded);
        }
    }
}

fn versions(program: &mut Program, size: u64) {
    for request in 0..200 * size {
        let key = request / (20 * size) * KIND + program.zipf(3 * size);
        program.load(key);
    }
}

fn minutes(program: &mut Program, size: u64) {
    for request in 0..240 * size {
        let key = request / (3 * size) * KIND + program.below(size * 7 / 10);
        program.load(key);
    }
}

fn deletes(program: &mut Program, size: u64) {
    for _ in 0..150 * size {
        let key = program.zipf(10 * size);
        if program.below(10) == 0 { program.delete(key) } else { program.load(key) }
    }
}

/// Each request takes a millisecond. `ttls_ms` has one TTL for even keys and one for odd keys.
fn expiring(program: &mut Program, ttls_ms: [u64; 2]) {
    for _ in 0..150 * program.size {
        program.clock.advance(Duration::from_millis(1));
        let key = program.zipf(10 * program.size);
        program.ttl = Duration::from_millis(ttls_ms[key as usize % 2]);
        program.load(key);
    }
}

/// Returns the hit ratio of a usage pattern in percent, with `policy`, or in a [`sync::Cache`] if
/// that is `None`.
pub(crate) fn hit_ratio((_, run): Use, policy: Option<PolicyKind>, size: u64, seed: u64) -> f64 {
    let (clock, entries) = (ManualClock::new(), size as usize);
    let cache = if let Some(policy) = policy {
        let builder = CacheBuilder::new().policy(policy).max_entries(entries).hasher(Hashes::new());
        builder.build_with_clock(clock.clone()).map(|cache| Cache::Own(Box::new(cache)))
    } else {
        let builder = sync::Cache::builder().max_entries(entries).hasher(Hashes::new());
        builder.clock(clock.clone()).build().map(Cache::Shared)
    };
    let (cache, ttl) = (cache.expect("the size is not 0"), Duration::MAX);
    let mut program = Program { cache, clock, size, ttl, seed, random: seed };
    run(&mut program, size);
    100.0 * either!(&program.cache, cache => cache.stats().hit_rate())
}

/// The same hashes in every run; the seed is part of each key.
type Hashes = BuildHasherDefault<DefaultHasher>;

enum Cache {
    Own(Box<store::Cache<(u64, u64), (), ManualClock, Hashes>>),
    Shared(sync::Cache<(u64, u64), (), Hashes>),
}

macro_rules! either {
    ($any:expr, $cache:ident => $call:expr) => {
        match $any {
            Cache::Own($cache) => $call,
            Cache::Shared($cache) => $call,
        }
    };
}
use either;

/// A cache, and the random numbers of the program that uses it.
pub(crate) struct Program {
    cache: Cache,
    clock: ManualClock,
    size: u64,
    ttl: Duration,
    seed: u64,
    random: u64,
}

impl Program {
    fn get(&mut self, key: u64) -> bool {
        either!(&mut self.cache, cache => cache.get(&(self.seed, key)).is_some())
    }

    fn set(&mut self, key: u64) {
        let key = (self.seed, key);
        either!(&mut self.cache, cache => _ = cache.insert_with_ttl(key, (), self.ttl));
    }

    fn delete(&mut self, key: u64) {
        either!(&mut self.cache, cache => _ = cache.remove(&(self.seed, key)));
    }

    fn load(&mut self, key: u64) {
        if !self.get(key) {
            self.set(key);
        }
    }

    fn get_recent(&mut self, newest: u64, among: u64) {
        let key = newest - self.below(among);
        self.get(key);
    }

    fn page(&mut self) {
        let key = KIND + self.zipf(10 * self.size);
        self.load(key);
    }

    fn below(&mut self, limit: u64) -> u64 {
        (self.fraction() * limit as f64) as u64
    }

    /// Returns a rank from 1 to `keys`, by Zipf's law with the exponent 0.9.
    fn zipf(&mut self, keys: u64) -> u64 {
        (self.fraction() * ((keys as f64).powf(0.1) - 1.0) + 1.0).powi(10) as u64
    }

    fn fraction(&mut self) -> f64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 11) as f64 / (1_u64 << 53) as f64
    }
}
