//! `adaptive`: measures what it is worth to keep each kind of key, and evicts what is worth least.
//!
//! No fixed rule is the best for every workload. This policy has none: it counts how often keys of
//! each class and age are used again (`uses.rs`), evicted ones too (`ghosts.rs`), and derives a
//! table of *ranks* from that (`ranks.rs`, `learner.rs`). Under a loop old keys get high ranks,
//! under a scan new keys get low ones, and where recency counts the ranks are those of LRU. The
//! idea is that of EVA [1] and LHD [2]; the ghosts, the ring and the margin let it learn from few
//! requests.
//!
//! **An eviction** compares two ranks. New entries wait in a short ring (`newcomers.rs`); all
//! others are *residents*. A hand samples those (`hand.rs`) and keeps the lowest as the
//! *candidate*. The oldest newcomer is evicted, unless its rank exceeds the candidate's by a
//! margin: then the candidate is, and the newcomer becomes a resident. If a newcomer would have
//! beaten recent candidates but loses to this one, the hand searches on, since neighbouring slots
//! are often alike.
//!
//! **A hit** counts a reuse and writes the mark, unless the key was used in the same tick. Time is
//! counted in calls, so the result is the same whether hits are reported one by one or in batches.
//!
//! **Weights.** While the weight limit decides, heavier entries have lower ranks. A new entry
//! heavier than an eighth of the limit enters only if its rank is well above the candidate's, and
//! if its key was used again once for each doubling of the entries that it displaces, up to seven.
//!
//! **Attacks.** Keys that are requested often and then never again lower the ranks of their class
//! at their age, and go. Who makes a key with the hash of another gets that key's ghost, no more.
//!
//! Cost: O(1), amortised where the table of ghosts is made and where most slots are free. 14 bytes
//! an entry for ghosts from the first eviction on, and 7 kB of tables.
//!
//! [1] N. Beckmann, D. Sanchez, "Maximizing Cache Performance Under Uncertainty", HPCA 2017.
//! [2] N. Beckmann, H. Chen, A. Cidon, "LHD: Improving Cache Hit Rate by Maximizing Hit Density",
//! NSDI 2018.

// The small modules inline nothing by themselves.
#![allow(clippy::inline_always)]

mod ghosts;
mod hand;
mod learner;
mod newcomers;
mod ranks;
mod uses;

use crate::index::{Moment, NO_SLOT, Slab};

use self::hand::Hand;
use self::learner::{Learner, less};
use self::newcomers::Newcomers;
use self::ranks::logarithm;
use self::uses::{COUNT_MAX, NEW, count};

use super::region::Share;
use super::segments::TESTED_FIRST;
use super::{NewEntry, Policy};

/// Evicts what has brought the fewest hits for its room lately.
#[derive(Debug, Clone)]
pub struct Adaptive {
    learner: Learner,
    newcomers: Newcomers,
    hand: Hand,
    room: Share,
    /// The entries at the last eviction; 0 before the first.
    full_at: u32,
    /// The entries of the full cache, as of the last tick or step.
    entries: u32,
    /// Whether weights count.
    is_weighed: bool,
    /// The resident with the lowest rank that the hand has seen, or [`NO_SLOT`].
    candidate: u32,
    /// Its rank when the hand last moved, or [`NO_RANK`].
    least: i32,
    /// About the lowest rank of recent candidates. It rises unless such ranks are found again.
    floor: i32,
    evictions: u32,
    /// The class of the new entry, between `admit` and `on_claim`.
    incoming: u32,
}

/// Higher than every rank.
const NO_RANK: i32 = 1 << 16;
/// The slots that the hand passes in search of a candidate.
const SEARCH: u32 = 16;
/// It also passes two slots every so many evictions.
const EVICTIONS_A_MOVE: u32 = 4;
/// A cache with a higher entry limit has none.
const NO_LIMIT: u32 = super::STAMP_LIMIT / 2;
/// Worth is divided by this root of the weight. By the weight itself there would be the most hits,
/// but fewer of the requested bytes would be hit.
const WEIGHT_ROOT: i32 = 4;

impl Adaptive {
    /// Returns the policy of a cache with the capacity `room`. Allocates nothing.
    pub(super) fn new(room: Share) -> Self {
        Self {
            learner: Learner::new(),
            newcomers: Newcomers::default(),
            hand: Hand::default(),
            room,
            full_at: 0,
            entries: 0,
            is_weighed: false,
            candidate: NO_SLOT,
            least: NO_RANK,
            floor: 0,
            evictions: 0,
            incoming: 0,
        }
    }

    /// Changes the entry limit. In a much smaller cache the old counts would outweigh the new ones
    /// for long, and the hand would pass free slots only, so both start again.
    pub(super) fn resize(&mut self, entries: u32) {
        if entries < self.entries / 4 {
            self.learner.forget();
            self.hand.start_again();
        }
        (self.room.entries, self.full_at) = (entries, 0);
    }

    /// Does what [`Policy::on_hit`] would for each of `used`, in one loop for each tick.
    #[inline(always)]
    pub(crate) fn on_hits<T: Moment>(&mut self, slots: &mut Slab<T>, mut used: &[u32]) {
        while !used.is_empty() {
            self.pass(slots);
            let (alike, rest) = used.split_at(used.len().min(self.learner.due as usize));
            self.learner.due -= alike.len() as u32 - 1;
            self.learner.ranks.count_hits(slots, alike, self.learner.now);
            used = rest;
        }
    }

    /// Counts a request.
    #[inline(always)]
    fn pass<T: Moment>(&mut self, slots: &Slab<T>) {
        self.learner.due -= 1;
        if self.learner.due == 0 {
            self.advance(slots);
        }
    }

    /// Estimates how many entries the full cache has, and lets the learner do what is due.
    #[inline(never)]
    fn advance<T: Moment>(&mut self, slots: &Slab<T>) {
        if slots.len() / 2 > self.full_at {
            // The cache was not full then, or holds lighter entries now.
            self.full_at = 0;
        }
        let Share { entries: limit, weight } = self.room;
        let (len, held) = (slots.len() as f32, slots.weight_held() as u64 as f32);
        let fitting = if held > 0.0 { len * (weight as f32 / held) + 0.5 } else { f32::MAX };
        let entries =
            if self.full_at == 0 { less(fitting, limit as f32) as u32 } else { self.full_at };
        self.entries = if entries < NO_LIMIT { entries } else { slots.len() }.max(1);
        self.is_weighed = weight != u64::MAX && self.entries < limit;
        self.learner.advance(slots, self.entries);
    }

    /// Returns the rank of a key with this mark and weight.
    #[inline(always)]
    fn rank(&self, mark: u32, weight: impl FnOnce() -> u64) -> i32 {
        let rank = self.learner.ranks.of(self.learner.now.cell(mark));
        if self.is_weighed { rank - handicap(weight()) } else { rank }
    }

    /// Moves the hand over `count` slots, and keeps the resident with the lowest rank other than
    /// `except` as the candidate. The one before is ranked anew, since it may have been used.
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
        (self.candidate, self.least) = (candidate, least);
    }

    /// Returns which of the oldest newcomer, whose rank is `rank`, and the candidate is evicted.
    #[inline(never)]
    fn contest<T: Moment>(
        &mut self,
        slots: &Slab<T>,
        except: u32,
        newcomer: u32,
        rank: i32,
    ) -> u32 {
        let is_behind = rank < self.least;
        self.floor += i32::from(is_behind);
        self.search(slots, except, if is_behind { SEARCH } else { 0 });
        while newcomer == NO_SLOT && self.candidate == NO_SLOT {
            self.search(slots, except, SEARCH);
        }
        let loser = self.candidate;
        if rank < self.least {
            return newcomer;
        }
        (self.floor, self.candidate) = (self.floor.min(self.least) + 1, NO_SLOT);
        self.search(slots, loser, SEARCH);
        loser
    }

    /// Remembers a key that is not held.
    #[inline(always)]
    fn bury(&mut self, hash: u32, mark: u32, entries: u32) {
        self.learner.ghosts.fit(entries);
        self.learner.ghosts.put(hash, mark, self.learner.now);
    }

    /// Whether a heavy new entry is worth what it would displace.
    #[cold]
    fn is_worth<T: Moment>(
        &mut self,
        slots: &Slab<T>,
        NewEntry { hash, weight, .. }: NewEntry,
    ) -> bool {
        let held = slots.weight_held() as u64;
        let excess = self.room.excess(held.saturating_add(weight));
        if excess == 0 {
            return true;
        }
        // The logarithm of how many entries it displaces.
        let displaced = logarithm(1.0 + excess as f32 / held as f32 * slots.len() as f32);
        let displaced = displaced - logarithm(2.0);
        let mark = self.learner.now.mark(self.incoming);
        self.is_weighed = true;
        self.search(slots, NO_SLOT, SEARCH);
        let rank = self.rank(mark, || weight) - displaced / WEIGHT_ROOT;
        let is_proven = count(mark) == COUNT_MAX || count(mark).cast_signed() >= displaced / 16;
        let is_worth = is_proven && (self.candidate == NO_SLOT || rank > self.least);
        if !is_worth {
            // Counts this request, so that the key has a better chance next time.
            self.bury(hash, mark, slots.len());
        }
        is_worth
    }
}

/// Returns by how much a weight lowers a rank.
fn handicap(weight: u64) -> i32 {
    (logarithm(weight as f32) - logarithm(1.0)) / WEIGHT_ROOT
}

impl<T: Moment> Policy<T> for Adaptive {
    #[inline(always)]
    fn admit(&mut self, slots: &Slab<T>, newcomer: NewEntry) -> bool {
        self.pass(slots);
        self.incoming = match self.learner.ghosts.take(newcomer.hash, self.learner.now) {
            Some(mark) => self.learner.ranks.count_return(mark, self.learner.now),
            None => 0,
        };
        newcomer.weight <= self.room.weight / TESTED_FIRST || self.is_worth(slots, newcomer)
    }

    #[inline(always)]
    fn on_claim(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        self.newcomers.fit(slots, self.entries);
        slots.set_mark(slot, self.learner.now.mark(NEW | self.incoming));
        self.newcomers.push(slots, slot);
    }

    #[inline(always)]
    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        self.pass(slots);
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
        self.full_at = slots.len();
        self.evictions = self.evictions.wrapping_add(1);
        if self.evictions.is_multiple_of(EVICTIONS_A_MOVE) {
            self.search(slots, except, 2);
        }
        let newcomer = self.newcomers.pop(except);
        let mut rank = NO_RANK;
        if newcomer != NO_SLOT {
            rank = self.rank(slots.mark(newcomer), || slots.weight(newcomer)) - self.learner.margin;
        }
        let has_chance = rank >= self.floor.min(self.least);
        let victim =
            if has_chance { self.contest(slots, except, newcomer, rank) } else { newcomer };
        if newcomer != NO_SLOT {
            slots.set_mark(newcomer, slots.mark(newcomer) & !NEW);
        }
        self.bury(slots.hash(victim), slots.mark(victim), self.full_at);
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
