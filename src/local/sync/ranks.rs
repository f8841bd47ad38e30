//! Eviction in a set: the victim is the entry with the fewest expected hits per unit of time, and
//! per unit of weight when the weight limit is reached.
//!
//! Each entry has a *mark* of one byte. The high half is its class: how often it was used, and how
//! long the last gap between two uses was. The low half is its age since the last use, in 16 steps
//! of growing width. A set counts time in its inserts of new keys, so a hit ages no other entry.
//! A *ghost* is the fingerprint of an evicted key with its last mark. A miss is a use of the key's
//! ghost, whether an insert follows or not.
//!
//! One insert in 16 is sampled. For each mark, [`Ranks`] counts how many entries and ghosts had it,
//! and how many of those were used next; the ratio is the probability of a use. After each *epoch*,
//! [`Ranks::learn`] turns the probabilities into *ranks*: the best hit rate that keeping such an
//! entry can yield. A full cache also checks once per epoch whether its table should shrink, which
//! limits how often a size that swings splits and merges sets.
//!
//! Over the 18 published traces the mean hit ratio is 45.8 %, and that of `quick_cache` 43.8 %
//! (`cargo run --release --example hit_ratio FILE SIZE...`).

use core::ops::RangeInclusive;
use core::sync::atomic::Ordering::Relaxed;
use core::sync::atomic::{AtomicBool, AtomicU8, AtomicU16, AtomicU32};

/// The number of entries in a set that have a mark, and are searched at once.
pub(super) const WAYS: usize = 16;
/// The average number of entries in a set of a full cache.
pub(super) const SET_ENTRIES: usize = 14;
/// The ghosts per set: a multiple of eight, which vector instructions compare at once.
const GHOSTS: usize = 24;

/// Steps of age, and the first age of each in inserts of the set.
const AGES: usize = 16;
const FIRST_AGE: [u16; AGES + 1] = [0, 1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64, 96, 128, 192, 256];
/// Classes: 4 counts of uses (0 to 3 and more) with 4 lengths of the last gap each.
const CLASSES: usize = 16;
const MARKS: usize = CLASSES * AGES;
/// The steps of age at which the next longer gap begins.
const GAPS: [u8; 3] = [4, 7, 10];
/// A use at this step of age or later halves the count of earlier uses.
const LONG_AGO: u8 = 11;

/// The prior probability that an entry without hits is used within [`SET_ENTRIES`] inserts of its
/// set. For entries with hits it is 1 or more.
const FIRST_CHANCE: f32 = 0.05;
/// The weight of the prior, as a number of observed uses.
const PRIOR: f32 = 2.0;
/// The factor by which counts decay in each epoch.
const DECAY: f32 = 0.95;
/// The inserts in the first epoch, and the range of the length that epochs grow to.
const FIRST_EPOCH: u32 = 32;
const EPOCH: RangeInclusive<u32> = 2_048..=1 << 20;
/// All inserts are sampled until there were this many plus one per entry; after that one in 16.
const WARMUP_INSERTS: u32 = 20_000;
/// The penalty of the newest entry halves once this fraction of the entries was evicted, missed and
/// never reinserted: such keys get no second chance.
const PENALTY_HALVED_BY_LOST: f32 = 0.002;
/// A victim with at least this rank is compared with that of a second set.
pub(super) const VALUABLE_RANK: u16 = 120 << 8;

/// The marks of a set's entries.
#[derive(Debug, Clone, Copy)]
#[repr(C)]
pub(super) struct Marks {
    by_way: [u8; WAYS],
    /// Hits since the last insert, and the mark that the last one found.
    hits: u8,
    hit_mark: u8,
    /// The way that was filled last.
    newest: u8,
    /// Counts inserts.
    clock: u8,
}

/// The most recently evicted keys of a set.
#[derive(Debug, Clone, Copy, Default)]
#[repr(C)]
pub(super) struct Ghosts {
    fingerprints: [u16; GHOSTS],
    marks: [u8; GHOSTS],
}

/// The bit of a ghost's fingerprint that is set if its last use was a miss. An insert belongs to
/// that use.
const MISSED: u16 = 1;

/// Returns the fingerprint of a key's ghost: never 0, which stands for no ghost.
#[inline]
fn ghost_of(fingerprint: u16) -> u16 {
    (fingerprint & !MISSED).max(2)
}

/// An entry that may be evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Victim {
    pub(super) way: usize,
    /// The rank in the high byte, and a tie-breaker in the next four bits.
    pub(super) rank: u16,
}

/// The mark of an empty way: an unused class at the final age. It ranks above all others.
const EMPTY: u8 = 0x3f;

/// The mark after a use, indexed by the mark before it.
const MARK_AFTER_HIT: &[u8; MARKS] = &{
    let mut used = [0; MARKS];
    let mut mark = 0;
    while mark < MARKS {
        let (class, age) = (mark as u8 >> 4, mark as u8 & 15);
        let count = (class >> 2 >> (age >= LONG_AGO) as u8) + 1;
        let gap = (age >= GAPS[0]) as u8 + (age >= GAPS[1]) as u8 + (age >= GAPS[2]) as u8;
        used[mark] = if count > 3 { 3 } else { count } << 6 | gap << 4;
        mark += 1;
    }
    used
};

impl Marks {
    /// Notes a use of the entry at `way`.
    #[inline]
    pub(super) fn hit(&mut self, way: usize) {
        self.hit_mark = self.by_way[way];
        self.hits = self.hits.saturating_add(1);
        self.by_way[way] = MARK_AFTER_HIT[usize::from(self.hit_mark)];
    }

    /// Returns the mark of the entry at `way`.
    #[inline]
    pub(super) const fn of(&self, way: usize) -> u8 {
        self.by_way[way]
    }

    /// Marks `way` as empty.
    #[inline]
    pub(super) fn leave(&mut self, way: usize) {
        self.by_way[way] = EMPTY;
    }

    /// Sets the mark of a new entry at `way`.
    #[inline]
    pub(super) fn enter(&mut self, way: usize, mark: u8) {
        self.by_way[way] = mark;
        self.newest = way as u8;
    }

    /// Returns the lowest [`score`], with its way in the lowest four bits; [`i32::MAX`] if the set
    /// is empty.
    #[inline]
    pub(super) fn least_weighted(&self, costs: &[u16; WAYS], ranks: &Ranks) -> i32 {
        let score = |way: usize| {
            let rank = ranks.by_mark[usize::from(self.by_way[way])].load(Relaxed);
            if rank == u16::MAX { i32::MAX } else { score(rank, costs[way]) | i32::from(way as u8) }
        };
        let newest_penalty = i32::from(ranks.newest_penalty.load(Relaxed));
        let newest = score(usize::from(self.newest) % WAYS);
        let newest = if newest == i32::MAX { newest } else { newest - newest_penalty };
        (0..WAYS).map(score).fold(newest, i32::min)
    }

    /// Returns the entry with the lowest rank; `None` if there is none.
    #[inline]
    pub(super) fn victim(&self, ranks: &Ranks) -> Option<Victim> {
        let rank = |way: usize| ranks.by_mark[usize::from(self.by_way[way])].load(Relaxed);
        // A tournament, so that the comparisons of each round are vectorised.
        let mut least: [u16; WAYS] = core::array::from_fn(|way| rank(way) | way as u16);
        let mut places = WAYS / 2;
        while places > 0 {
            for way in 0..places {
                least[way] = least[way].min(least[way + places]);
            }
            places /= 2;
        }
        let newest = usize::from(self.newest) % WAYS;
        let newest_penalty =
            if self.by_way[newest] == EMPTY { 0 } else { ranks.newest_penalty.load(Relaxed) };
        let least = least[0].min(rank(newest).saturating_sub(newest_penalty) | newest as u16);
        (least != u16::MAX).then_some(Victim { way: usize::from(least) % WAYS, rank: least & !15 })
    }
}

impl Default for Marks {
    fn default() -> Self {
        Self { by_way: [EMPTY; WAYS], hits: 0, hit_mark: 0, newest: 0, clock: 0 }
    }
}

impl Ghosts {
    /// Returns the ghost of the key with this `fingerprint`.
    #[inline]
    fn find(&self, fingerprint: u16) -> Option<usize> {
        let is_match = |&ghost: &u16| ghost & !MISSED == ghost_of(fingerprint);
        // Compares all at once, and searches for the index only if one matches.
        let any = self.fingerprints.iter().fold(0, |any, ghost| any | u16::from(is_match(ghost)));
        if any == 0 { None } else { self.fingerprints.iter().position(is_match) }
    }

    /// Counts a miss as the hit that it could have been. Returns false if the key has no ghost.
    #[inline(never)]
    pub(super) fn note_miss(&mut self, fingerprint: u16, marks: &Marks, ranks: &Ranks) -> bool {
        let Some(ghost) = self.find(fingerprint) else { return false };
        if ranks.is_sampled(fingerprint, marks.clock) {
            ranks.count_uses(self.marks[ghost], 1);
            ranks.count_lost(i32::from(self.fingerprints[ghost] & MISSED == 0));
        }
        self.fingerprints[ghost] |= MISSED;
        self.marks[ghost] = MARK_AFTER_HIT[usize::from(self.marks[ghost])];
        true
    }

    /// Counts an insert of the key with this `fingerprint`, and returns the mark for its entry.
    #[inline]
    pub(super) fn note_insert(&mut self, fingerprint: u16, marks: &mut Marks, ranks: &Ranks) -> u8 {
        let is_sampled = ranks.is_sampled(fingerprint, marks.clock);
        let mut mark = 0;
        if let Some(ghost) = self.find(fingerprint) {
            mark = self.marks[ghost];
            if core::mem::take(&mut self.fingerprints[ghost]) & MISSED == 0 {
                if is_sampled {
                    ranks.count_uses(mark, 1);
                }
                mark = MARK_AFTER_HIT[usize::from(mark)];
            } else if is_sampled {
                ranks.count_lost(-1);
            }
        }
        if is_sampled {
            self.sample(marks, ranks);
        }
        marks.hits = 0;
        self.age(marks);
        mark
    }

    /// Ages all marks by one insert. A step of age that is 2^n inserts wide ends when 2^n divides
    /// the clock.
    #[inline]
    fn age(&mut self, marks: &mut Marks) {
        marks.clock = marks.clock.wrapping_add(1);
        let end = (4 + 2 * marks.clock.trailing_zeros()).min(AGES as u32 - 1) as u8;
        for mark in &mut marks.by_way {
            *mark += u8::from(*mark & 15 < end);
        }
        for mark in &mut self.marks {
            *mark += u8::from(*mark & 15 < end);
        }
    }

    #[cold]
    fn sample(&self, marks: &Marks, ranks: &Ranks) {
        if marks.hits > 0 {
            ranks.count_uses(marks.hit_mark, marks.hits.into());
        }
        for &mark in &marks.by_way {
            ranks.count_entries(mark, 1);
        }
        for (&mark, &fingerprint) in self.marks.iter().zip(&self.fingerprints) {
            ranks.count_entries(mark, u32::from(fingerprint != 0));
        }
        add(&ranks.counts.inserts, ranks.sample_period.load(Relaxed).into());
    }

    /// Remembers the key of the set's eviction with this `number`, in place of the oldest.
    #[inline]
    pub(super) fn remember(&mut self, fingerprint: u16, mark: u8, number: u64) {
        let ghost = number as usize % GHOSTS;
        self.fingerprints[ghost] = ghost_of(fingerprint);
        self.marks[ghost] = mark;
    }
}

/// The ranks and counts that all sets share: 2.6 kB. Evictions read the ranks, and sampled inserts
/// write the counts. Threads may overwrite each other's counts, which only loses a sample.
#[derive(Debug)]
#[repr(C, align(128))]
pub(super) struct Ranks {
    by_mark: [AtomicU16; MARKS],
    /// Subtracted from the rank of a set's newest entry; largest while there is little data.
    newest_penalty: AtomicU16,
    /// One insert in `sample_period` is sampled: 1 or 16.
    sample_period: AtomicU8,
    is_learning: AtomicBool,
    /// The number of inserts after which this epoch ends.
    epoch_length: AtomicU32,
    /// Inserts in all epochs that have ended.
    total: AtomicU32,
    counts: Counts,
}

/// The counts, in other cache lines than the ranks.
#[derive(Debug)]
#[repr(C, align(128))]
struct Counts {
    uses: [AtomicU32; MARKS],
    entries: [AtomicU32; MARKS],
    /// Inserts since the epoch began.
    inserts: AtomicU32,
    /// Evicted keys that were missed and not inserted again.
    lost: AtomicU32,
}

/// Adds to a count without an atomic update, so concurrent additions may be lost.
#[inline]
fn add(count: &AtomicU32, more: u32) {
    count.store(count.load(Relaxed).saturating_add(more), Relaxed);
}

impl Ranks {
    pub(super) fn new() -> Self {
        let ranks = Self {
            by_mark: [const { AtomicU16::new(0) }; MARKS],
            newest_penalty: AtomicU16::new(0),
            sample_period: AtomicU8::new(1),
            is_learning: AtomicBool::new(false),
            epoch_length: AtomicU32::new(FIRST_EPOCH),
            total: AtomicU32::new(0),
            counts: Counts {
                uses: [const { AtomicU32::new(0) }; MARKS],
                entries: [const { AtomicU32::new(0) }; MARKS],
                inserts: AtomicU32::new(0),
                lost: AtomicU32::new(0),
            },
        };
        ranks.learn(0);
        ranks
    }

    #[inline]
    fn is_sampled(&self, hash: u16, clock: u8) -> bool {
        let drawn = (hash ^ u16::from(clock).wrapping_mul(0x9e37)).wrapping_mul(0x6a6d) >> 12;
        drawn & u16::from(self.sample_period.load(Relaxed) - 1) == 0
    }

    #[inline]
    fn count_uses(&self, mark: u8, uses: u32) {
        add(&self.counts.uses[mark as usize], uses * u32::from(self.sample_period.load(Relaxed)));
    }

    #[inline]
    fn count_entries(&self, mark: u8, entries: u32) {
        add(
            &self.counts.entries[mark as usize],
            entries * u32::from(self.sample_period.load(Relaxed)),
        );
    }

    fn count_lost(&self, keys: i32) {
        let keys = keys * i32::from(self.sample_period.load(Relaxed));
        self.counts.lost.store(self.counts.lost.load(Relaxed).saturating_add_signed(keys), Relaxed);
    }

    /// Whether it is time for [`Ranks::learn`].
    #[inline]
    pub(super) fn is_due(&self) -> bool {
        self.counts.inserts.load(Relaxed) >= self.epoch_length.load(Relaxed)
    }

    /// Ends an epoch and recomputes the ranks, unless another thread is doing so. `entries` is the
    /// size of the cache.
    #[cold]
    pub(super) fn learn(&self, entries: usize) {
        if self.is_learning.swap(true, Relaxed) {
            return;
        }
        for class in (0..CLASSES).filter(|class| !(1..4).contains(class)) {
            self.rank(class);
        }
        self.by_mark[usize::from(EMPTY)].store(u16::MAX, Relaxed);
        let entries = u32::try_from(entries).unwrap_or(u32::MAX);
        let total = self.total.load(Relaxed).saturating_add(self.counts.inserts.swap(0, Relaxed));
        self.total.store(total, Relaxed);
        let lost = self.counts.lost.load(Relaxed) as f32 / entries.max(1) as f32;
        let known = total as f32 / (3_000.0 + 0.1 * entries as f32) + lost / PENALTY_HALVED_BY_LOST;
        self.newest_penalty
            .store(u16::from(log_rate(1.0 + 8.0 / (1.0 + known)) - log_rate(1.0)) << 8, Relaxed);
        let is_warm = total > entries.saturating_add(WARMUP_INSERTS);
        self.sample_period.store(if is_warm { 16 } else { 1 }, Relaxed);
        let most = entries.clamp(*EPOCH.start(), *EPOCH.end());
        let epoch_length = self.epoch_length.load(Relaxed);
        self.epoch_length.store((epoch_length + epoch_length / 8).min(most), Relaxed);
        self.is_learning.store(false, Relaxed);
    }

    /// Computes the ranks of a class, and decays its counts.
    fn rank(&self, class: usize) {
        // By step of age: hits and time until then, for an entry that is kept until its next use.
        let (mut hits, mut time, mut unused) = ([0f32; AGES + 1], [0f32; AGES + 1], 1f32);
        for age in 0..AGES {
            let mark = class * AGES + age;
            let [uses, entries] =
                [&self.counts.uses[mark], &self.counts.entries[mark]].map(|count| {
                    let old = count.load(Relaxed) as f32;
                    count.store((old * DECAY) as u32, Relaxed);
                    old
                });
            let turns = f32::from(FIRST_AGE[age]) / SET_ENTRIES as f32;
            let prior = match class / 4 {
                0 => FIRST_CHANCE,
                count => (1.0 + (count - 1) as f32 / 6.0) / (1.0 + turns / 4.0),
            };
            let width = f32::from(FIRST_AGE[age + 1] - FIRST_AGE[age]);
            let chance = (uses + PRIOR) / (entries + PRIOR / prior * SET_ENTRIES as f32) * width;
            unused = (unused / (1.0 + chance)).max(1e-6);
            hits[age + 1] = hits[age] + unused * chance;
            time[age + 1] = time[age] + unused * width;
        }
        for age in 0..AGES {
            let rate = |to: usize| (hits[to] - hits[age]) / (time[to] - time[age] + 1e-6);
            let best = (age + 1..=AGES).map(rate).fold(0.0, f32::max);
            // Of equal ranks, the older entry goes first.
            let rank = u16::from(log_rate(best * SET_ENTRIES as f32)) << 8
                | ((AGES - 1 - age) << 4) as u16;
            self.by_mark[class * AGES + age].store(rank, Relaxed);
        }
    }
}

/// Returns the logarithm of a weight, on the scale of [`log_rate`].
#[inline]
pub(super) fn cost(weight: u64) -> u16 {
    ((weight as f32).to_bits() >> 19) as u16
}

/// Divides a rank by weight^(3/4), on the logarithmic scale. That gives the same hit ratio as
/// dividing by the weight, and a higher byte hit ratio. The lowest four bits are zero.
#[inline]
pub(super) fn score(rank: u16, cost: u16) -> i32 {
    i32::from(rank) - i32::from(cost) * (256 * 3 / 4)
}

/// Returns the logarithm of a rate: 16 steps per doubling, 0 for 1/512 and less. Never 255, which
/// is the rank of an empty way.
fn log_rate(rate: f32) -> u8 {
    let bits = rate.max(1e-9).to_bits() >> 19;
    bits.saturating_sub((127 - 9) << 4).min(254) as u8
}
