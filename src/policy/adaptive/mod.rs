//! `adaptive`: learns how many hits each kind of key yields, and evicts the kind with the fewest.
//!
//! No fixed rule is best for every workload. This policy counts how often keys of each class and
//! age are reused (`uses.rs`), including evicted keys (`ghosts.rs`), and derives a table of
//! priorities, the *ranks* (`ranks.rs`, `learner.rs`). Under a loop old keys get high ranks, under
//! a scan new keys get low ones, and where recency matters the ranks follow LRU. The idea comes
//! from EVA [1] and LHD [2]; the ghosts, the ring and the margin let it learn from few requests.
//!
//! **An eviction** compares two ranks. New entries, the *newcomers*, wait in a short ring
//! (`newcomers.rs`); all others are *residents*. A clock hand samples the residents (`hand.rs`) and
//! keeps the lowest-ranked as the *candidate*. The oldest newcomer is evicted, unless its rank
//! exceeds the candidate's by a margin: then the candidate is evicted and the newcomer becomes a
//! resident. If a newcomer would have beaten recent candidates but loses to this one, the hand
//! keeps searching, since neighbouring slots are often alike.
//!
//! **A hit** counts a reuse and writes the mark, unless the key was used in the same tick. Time is
//! counted in calls, so the result is the same whether hits are reported one by one or in batches.
//!
//! **A miss** does the same to the key's ghost, so the policy also learns from keys that nobody
//! inserts again, such as sessions. A miss and the insert that follows it are one use.
//!
//! **Weights.** When weight is the binding limit, heavier entries rank lower. A new entry heavier
//! than an eighth of the limit is admitted only if it ranks well above the candidate, and its key
//! was reused at least log₂ n times (seven is always enough), where n is the entries it displaces.
//!
//! **Attacks.** Keys that are requested often and then never again lower the ranks of their class
//! and age, and are evicted. A key with a colliding hash only inherits the other key's ghost.
//!
//! Cost: O(1), amortised when the ghost table is allocated or most slots are free. 14 bytes per
//! entry for ghosts from the first eviction on, and 7 kB of tables.
//!
//! [1] N. Beckmann, D. Sanchez, "Maximizing Cache Performance Under Uncertainty", HPCA 2017.
//! [2] N. Beckmann, H. Chen, A. Cidon, "LHD: Improving Cache Hit Rate by Maximizing Hit Density",
//! NSDI 2018.

// The size-optimised WebAssembly builds inline nothing unless told to.
#![allow(clippy::inline_always)]

mod ghosts;
mod hand;
mod learner;
mod newcomers;
mod ranks;
mod uses;

use crate::index::{Moment, NO_SLOT, Slab};

use self::hand::Hand;
use self::learner::{Learner, min};
use self::newcomers::Newcomers;
use self::ranks::logarithm;
use self::uses::{COUNT_MAX, NEW, count};

use super::region::HEAVY_DIVISOR;
use super::{Capacity, ENTRIES_MAX, Misses, NewEntry, Policy};

/// Evicts the kind of entry that has recently yielded the fewest hits for the space it takes.
#[derive(Debug, Clone)]
pub struct Adaptive {
    learner: Learner,
    newcomers: Newcomers,
    hand: Hand,
    capacity: Capacity,
    /// The number of entries at the last eviction; 0 before the first.
    len_when_full: u32,
    /// The estimated number of entries in the full cache, as of the last tick or step.
    entries: u32,
    /// Whether weights affect the ranks.
    is_weighed: bool,
    /// The resident with the lowest rank that the hand has seen, or [`NO_SLOT`].
    candidate: u32,
    /// Its rank when the hand last moved, or [`NO_RANK`].
    candidate_rank: i32,
    /// Roughly the lowest rank of recent candidates. It drifts up unless such ranks recur.
    floor: i32,
    evictions: u32,
    /// The class of the new entry, between `admit` and `on_claim`.
    incoming: u32,
    misses: Misses<u32>,
}

/// Higher than every rank.
const NO_RANK: i32 = 1 << 16;
/// How many slots the hand visits in one search for a candidate.
const SEARCH: u32 = 16;
/// The hand also visits two slots once in this many evictions.
const EVICTIONS_PER_MOVE: u32 = 4;
/// A key's worth is divided by this root of its weight. Dividing by the weight itself would
/// maximise the hit ratio, but lower the byte hit ratio.
const WEIGHT_ROOT: i32 = 4;

impl Adaptive {
    /// Returns the policy of a cache of this capacity. Allocates nothing.
    pub(super) fn new(capacity: Capacity) -> Self {
        Self {
            learner: Learner::new(),
            newcomers: Newcomers::default(),
            hand: Hand::default(),
            capacity,
            len_when_full: 0,
            entries: 0,
            is_weighed: false,
            candidate: NO_SLOT,
            candidate_rank: NO_RANK,
            floor: 0,
            evictions: 0,
            incoming: 0,
            misses: Misses::default(),
        }
    }

    /// Changes the entry limit. A much smaller limit resets the counts and the hand: the old counts
    /// would dominate for a long time, and the hand would mostly visit free slots.
    pub(super) fn resize(&mut self, entries: u32) {
        if entries < self.entries / 4 {
            self.learner.forget();
            self.hand.start_again();
        }
        (self.capacity.entries, self.len_when_full) = (entries, 0);
    }

    /// Equivalent to [`Policy::on_hit`] for each slot of `used`, batched by tick.
    #[inline(always)]
    pub(crate) fn on_hits<T: Moment>(&mut self, slots: &mut Slab<T>, mut used: &[u32]) {
        while !used.is_empty() {
            self.count_request(slots);
            let (alike, rest) = used.split_at(used.len().min(self.learner.due as usize));
            self.learner.due -= alike.len() as u32 - 1;
            self.learner.ranks.count_hits(slots, alike, self.learner.now);
            used = rest;
        }
    }

    /// Notes a miss of the key with `hash`.
    #[inline(always)]
    pub(crate) fn on_miss<T: Moment>(&mut self, slots: &Slab<T>, hash: u32) {
        if let Some(earlier) = self.misses.on_miss(hash) {
            self.count_miss(slots, earlier);
        }
    }

    /// Counts a miss as the hit that it could have been. Returns false if the key has no ghost.
    #[inline(never)]
    pub(crate) fn count_miss<T: Moment>(&mut self, slots: &Slab<T>, hash: u32) -> bool {
        let is_known = self.learner.ghosts.has(hash);
        if is_known {
            self.misses.on_found();
            self.learner.count_miss(hash);
            self.count_request(slots);
        }
        is_known
    }

    /// Counts a request.
    #[inline(always)]
    fn count_request<T: Moment>(&mut self, slots: &Slab<T>) {
        self.learner.due -= 1;
        if self.learner.due == 0 {
            self.advance(slots);
        }
    }

    /// Estimates the size of the full cache, and runs the learner's tick or step.
    #[inline(never)]
    fn advance<T: Moment>(&mut self, slots: &Slab<T>) {
        if slots.len() / 2 > self.len_when_full {
            // The cache was not full at the last eviction, or holds lighter entries now.
            self.len_when_full = 0;
        }
        let Capacity { entries: limit, weight } = self.capacity;
        let (len, held) = (slots.len() as f32, slots.weight_held() as u64 as f32);
        let fitting = if held > 0.0 { len * (weight as f32 / held) + 0.5 } else { f32::MAX };
        let entries = if self.len_when_full == 0 {
            min(fitting, limit as f32) as u32
        } else {
            self.len_when_full
        };
        self.entries = if entries < ENTRIES_MAX { entries } else { slots.len() }.max(1);
        self.is_weighed = weight != u64::MAX && self.entries < limit;
        self.learner.advance(slots, self.entries);
        if slots.len() >= entries / 2 {
            self.learner.start_ranking();
        }
    }

    /// Returns the rank of a key with this mark and weight.
    #[inline(always)]
    fn rank(&self, mark: u32, weight: impl FnOnce() -> u64) -> i32 {
        let rank = self.learner.ranks.of(self.learner.now.cell(mark));
        if self.is_weighed { rank - weight_penalty(weight()) } else { rank }
    }

    /// Moves the hand over `count` slots, and keeps the lowest-ranked resident other than `except`
    /// as the candidate. The previous candidate is ranked again, since it may have been used.
    #[inline(never)]
    fn search<T: Moment>(&mut self, slots: &Slab<T>, except: u32, count: u32) {
        let (mut slot, mut left) = (self.candidate, count);
        let (mut candidate, mut least) = (NO_SLOT, NO_RANK);
        loop {
            let mark = slots.records().get(slot as usize).map_or(NEW, |record| record.mark);
            if mark & NEW == 0 && slot != except {
                let rank = self.rank(mark, || slots.weight(slot));
                (candidate, least) = if rank < least { (slot, rank) } else { (candidate, least) };
            }
            if left == 0 {
                break;
            }
            (slot, left) = (self.hand.next(slots), left - 1);
        }
        (self.candidate, self.candidate_rank) = (candidate, least);
    }

    /// Returns the victim: either `newcomer`, whose rank is `rank`, or the candidate.
    #[inline(never)]
    fn choose_victim<T: Moment>(
        &mut self,
        slots: &Slab<T>,
        except: u32,
        newcomer: u32,
        rank: i32,
    ) -> u32 {
        let is_behind = rank < self.candidate_rank;
        self.floor += i32::from(is_behind);
        self.search(slots, except, if is_behind { SEARCH } else { 0 });
        while newcomer == NO_SLOT && self.candidate == NO_SLOT {
            self.search(slots, except, SEARCH);
        }
        let loser = self.candidate;
        if rank < self.candidate_rank {
            return newcomer;
        }
        (self.floor, self.candidate) = (self.floor.min(self.candidate_rank) + 1, NO_SLOT);
        self.search(slots, loser, SEARCH);
        loser
    }

    /// Records a ghost for a key that was evicted or refused.
    #[inline(always)]
    fn add_ghost(&mut self, hash: u32, mark: u32, entries: u32) {
        self.learner.ghosts.fit(entries);
        self.learner.ghosts.put(hash, mark, self.learner.now);
    }

    /// Whether a heavy new entry is worth more than the entries that it would evict.
    #[cold]
    fn is_worth<T: Moment>(
        &mut self,
        slots: &Slab<T>,
        NewEntry { hash, weight, .. }: NewEntry,
    ) -> bool {
        let held = slots.weight_held() as u64;
        let excess = self.capacity.excess(held.saturating_add(weight));
        if excess == 0 {
            return true;
        }
        // The logarithm of how many entries it displaces.
        let displaced = logarithm(1.0 + excess as f32 / held as f32 * slots.len() as f32);
        let displaced = displaced - logarithm(2.0);
        let mark = self.learner.now.mark(self.incoming);
        self.is_weighed = true;
        self.learner.start_ranking();
        self.search(slots, NO_SLOT, SEARCH);
        let rank = self.rank(mark, || weight) - displaced / WEIGHT_ROOT;
        let is_proven = count(mark) == COUNT_MAX || count(mark).cast_signed() >= displaced / 16;
        let is_worth = is_proven && (self.candidate == NO_SLOT || rank > self.candidate_rank);
        if !is_worth {
            // Counts this request, so that the key has a better chance next time.
            self.add_ghost(hash, mark, slots.len());
        }
        is_worth
    }
}

/// Returns the rank penalty for a weight.
fn weight_penalty(weight: u64) -> i32 {
    (logarithm(weight as f32) - logarithm(1.0)) / WEIGHT_ROOT
}

impl<T: Moment> Policy<T> for Adaptive {
    #[inline(always)]
    fn admit(&mut self, slots: &Slab<T>, newcomer: NewEntry) -> bool {
        if let Some(other) = self.misses.on_insert(newcomer.hash) {
            self.count_miss(slots, other);
        }
        self.count_request(slots);
        self.incoming = self.learner.count_insert(newcomer.hash);
        newcomer.weight <= self.capacity.weight / HEAVY_DIVISOR || self.is_worth(slots, newcomer)
    }

    #[inline(always)]
    fn on_claim(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        self.newcomers.fit(slots, self.entries);
        slots.set_mark(slot, self.learner.now.mark(NEW | self.incoming));
        self.newcomers.push(slots, slot);
    }

    #[inline(always)]
    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        self.count_request(slots);
        self.learner.ranks.count_hits(slots, &[slot], self.learner.now);
    }

    #[inline(always)]
    fn on_release(&mut self, slots: &mut Slab<T>, slot: u32) {
        if slots.mark(slot) & NEW != 0 {
            self.newcomers.remove(slot);
        }
    }

    #[inline(always)]
    fn victim(&mut self, slots: &mut Slab<T>, except: u32, _: u32) -> Option<u32> {
        if slots.len() <= u32::from(except != NO_SLOT) {
            return None;
        }
        if self.len_when_full == 0 {
            self.learner.start_ranking();
        }
        self.len_when_full = slots.len();
        self.evictions = self.evictions.wrapping_add(1);
        if self.evictions.is_multiple_of(EVICTIONS_PER_MOVE) {
            self.search(slots, except, 2);
        }
        let newcomer = self.newcomers.pop(except);
        let mut rank = NO_RANK;
        if newcomer != NO_SLOT {
            rank = self.rank(slots.mark(newcomer), || slots.weight(newcomer)) - self.learner.margin;
        }
        let has_chance = rank >= self.floor.min(self.candidate_rank);
        let victim =
            if has_chance { self.choose_victim(slots, except, newcomer, rank) } else { newcomer };
        if newcomer != NO_SLOT {
            slots.set_mark(newcomer, slots.mark(newcomer) & !NEW);
        }
        self.add_ghost(slots.hash(victim), slots.mark(victim), self.len_when_full);
        Some(victim)
    }

    fn bytes(&self) -> usize {
        let ghosts = self.learner.ghosts.places() * size_of::<u32>();
        self.learner.ranks.bytes() + ghosts + self.newcomers.bytes() + self.hand.bytes()
    }

    #[cfg(any(test, debug_assertions))]
    fn validate(&self, slots: &Slab<T>) {
        self.newcomers.validate(slots);
    }

    #[cfg(feature = "std")]
    fn ghosts(&self) -> u32 {
        let Learner { ghosts, now, .. } = &self.learner;
        (0..ghosts.places()).filter_map(|place| ghosts.mark_at(place, *now)).count() as u32
    }
}
