//! `adaptive`: changes its eviction rules with the workload.
//!
//! No policy is the best for every workload: `TinyLFU` with a small window misses new entries that
//! are soon used again, LRU fails on scans and loops, and LIRS adapts slowly when the popular keys
//! change. This policy has six *settings* (`setting.rs`), from LRU through `TinyLFU` [1] with
//! windows of several sizes to LIRS [2] and FRD [3]. All of them work on the same three lists. Each
//! setting also runs in a *shadow*, a small cache without values that sees a sample of the keys, as
//! in SHARDS [4]. The *chooser* compares the hits of the shadows and changes the setting of the
//! cache when the lead is worth the cost. Entries then move to their new regions during the
//! operations that follow.
//!
//! The mark of a slot holds the entry's use count and the tick of its last use; a *ghost* holds the
//! same for an evicted key. So no frequency sketch is needed. LIRS needs no stack either: an entry
//! would be in the stack exactly if it was used after the last entry of the main region.
//!
//! **Weights.** Regions are percentages of both limits. When the weight limit is reached, a
//! candidate must have been used more often than all entries that it would displace together [5]. A
//! new entry heavier than an eighth of the limit is tested like this before it enters, in every
//! setting. The shadows ignore weights.
//!
//! **Time** is counted in requests, by their stamps, so the result is the same whether uses are
//! reported one by one or in batches. A use of an entry with a high count and a recent last use
//! changes nothing, and the owner need not report it (see [`Settled`]). That is every second hit or
//! more, and costs no hits on any measured trace.
//!
//! **Attacks.** The sample and the ghost table depend on the seed of the owner's hashes, which
//! attackers do not know. One in 128 popular entries that lose by frequency is kept anyway, so that
//! entries with high counts cannot fill the cache for ever.
//!
//! Cost: O(1), amortised where arrays grow. Bytes an entry: 8 for links, 10 for ghosts, and for the
//! shadows 1 to 2 in a cache of 16,384 entries or more, 7 in one of 4,096, and 26 in one of 1,000.
//!
//! [1] G. Einziger, R. Friedman, B. Manes, "`TinyLFU`: A Highly Efficient Cache Admission Policy",
//! ACM Transactions on Storage 13(4), 2017.
//! [2] S. Jiang, X. Zhang, "LIRS: An Efficient Low Inter-reference Recency Set Replacement Policy
//! to Improve Buffer Cache Performance", SIGMETRICS 2002.
//! [3] S. Park, C. Park, "FRD: A Filtering based Buffer Cache Algorithm that Considers both
//! Frequency and Reuse Distance", MSST 2017.
//! [4] C. Waldspurger, N. Park, A. Garthwaite, I. Ahmad, "Efficient MRC Construction with SHARDS",
//! FAST 2015.
//! [5] G. Einziger, O. Eytan, R. Friedman, B. Manes, "Lightweight Robust Size Aware Cache
//! Management", ACM Transactions on Storage 18(3), 2022.

mod chooser;
mod ghosts;
mod regions;
mod sampling;
mod setting;
mod shadows;
mod uses;

use crate::index::{Moment, NO_SLOT, Slab};

use self::chooser::Chooser;
use self::ghosts::GhostUses;
use self::regions::Regions;
use self::setting::SETTINGS;
use self::shadows::Shadows;
use self::uses::{PERIOD_SHIFT, SlotUses, TICK_MAX, Uses};

use super::region::Share;
use super::segments::{SlotRegions, TESTED_FIRST};
use super::sketch::mix;
use super::{NewEntry, Policy, Settled};

/// Evicts by the setting whose shadow has had the most hits lately.
#[derive(Debug, Clone)]
pub struct Adaptive {
    regions: Regions,
    ghosts: GhostUses,
    shadows: Option<Shadows>,
    chooser: Chooser,
    room: Share,
    /// One in this many keys is sampled; a power of two.
    rate: u32,
    /// The current tick. Ticks count requests.
    tick: u32,
    /// How many requests remain of this tick.
    left: u32,
    /// The stamp of the last request, or [`NO_STAMP`].
    seen: u32,
    /// The uses of the key of the new entry, between `admit` and `on_claim`.
    incoming: Uses,
}

/// Ticks in as many requests as there are entries. Counts are halved every ten such rounds.
const TICKS_PER_TURN: u32 = 205;
/// There was no request yet, or the stamps were renumbered.
const NO_STAMP: u32 = u32::MAX;
/// A cache with a higher entry limit than this counts as unlimited. Its shadows are sized by the
/// entries held at an eviction, and rebuilt when that number has changed by [`RESIZE_FACTOR`].
const NO_LIMIT: u32 = super::STAMP_LIMIT / 2;
/// See [`NO_LIMIT`].
const RESIZE_FACTOR: u32 = 4;

impl Adaptive {
    /// Returns the policy of a cache with the capacity `room`. Allocates nothing.
    pub(super) fn new(room: Share) -> Self {
        Self {
            regions: Regions::new(room, SETTINGS[0]),
            ghosts: GhostUses::default(),
            shadows: None,
            chooser: Chooser::new(0),
            room,
            rate: 1,
            tick: 0,
            left: 0,
            seen: NO_STAMP,
            incoming: Uses { count: 0, last: 0 },
        }
    }

    /// Changes the entry limit. The regions keep their sizes until the next change of the setting.
    pub(super) fn resize(&mut self, entries: u32) {
        self.room.entries = entries;
        self.regions.room.entries = entries;
    }

    /// Advances the time to the request with `stamp`, and counts the requests that the owner did
    /// not report.
    fn advance(&mut self, stamp: u32) {
        let passed = if self.seen == NO_STAMP { 1 } else { stamp - self.seen };
        self.seen = stamp;
        if passed <= self.left {
            self.left -= passed;
            return;
        }
        let (over, span) = (passed - self.left - 1, self.span());
        let ticks = over / span + 1;
        self.tick = self.tick.wrapping_add(ticks) & TICK_MAX;
        self.left = ticks * span - 1 - over;
    }

    fn span(&self) -> u32 {
        self.regions.entries() / TICKS_PER_TURN + 1
    }

    /// Passes a request to the shadows if its key is in the sample.
    fn observe(&mut self, hash: u32) {
        let Some(shadows) = &mut self.shadows else { return };
        if mix(hash ^ 0x2545_f491) & (self.rate - 1) != 0 {
            return;
        }
        let hits = shadows.request(hash, self.tick);
        if let Some(best) = self.chooser.count(hits, shadows.entries()) {
            self.regions.adopt(SETTINGS[best]);
        }
    }

    /// Makes shadows for a cache of `entries`, unless the present ones fit.
    fn fit_shadows(&mut self, entries: u32) {
        if let Some(shadows) = &self.shadows {
            let watched = shadows.entries().saturating_mul(self.rate);
            if entries / RESIZE_FACTOR <= watched && watched / RESIZE_FACTOR <= entries {
                return;
            }
        }
        self.rate = sampling::rate(entries);
        self.shadows = Some(Shadows::new(((entries + self.rate / 2) / self.rate).max(1)));
        self.chooser = Chooser::new(self.chooser.current());
    }
}

impl<T: Moment> Policy<T> for Adaptive {
    fn admit(&mut self, slots: &Slab<T>, newcomer: NewEntry) -> bool {
        let NewEntry { hash, weight, stamp } = newcomer;
        self.advance(stamp);
        if self.shadows.is_none() && self.room.entries < NO_LIMIT {
            self.fit_shadows(self.room.entries);
        }
        let ghost = self.ghosts.take(hash, self.tick);
        self.incoming = ghost.unwrap_or(Uses { count: 0, last: self.tick }).and_one(self.tick);
        self.observe(hash);
        if weight > self.room.weight / TESTED_FIRST {
            let displaced = self.room.excess((slots.weight_held() as u64).saturating_add(weight));
            let Uses { count, last } = self.incoming;
            if displaced > 0 && !self.regions.is_worth(slots, count, displaced, NO_SLOT, last) {
                // Counts this request, so that the key has a better chance next time.
                self.ghosts.put(hash, self.incoming, last, slots.len());
                return false;
            }
        }
        self.regions.expect(slots, weight, ghost);
        true
    }

    fn on_claim(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        slots.set_mark(slot, self.incoming.mark());
        self.regions.claim(slots, slot);
    }

    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, stamp: u32) {
        self.advance(stamp);
        let (before, region) = (slots.uses(slot), slots.region(slot));
        if before.are_settled(self.tick) {
            return;
        }
        slots.set_mark(slot, before.and_one(self.tick).mark() | region);
        self.regions.hit(slots, slot, before);
        self.observe(slots.hash(slot));
    }

    fn on_replace(&mut self, slots: &mut Slab<T>, slot: u32, stamp: u32, weight: u64) {
        self.on_hit(slots, slot, stamp);
        self.regions.reweigh(slots, slot, weight);
    }

    fn on_release(&mut self, slots: &mut Slab<T>, slot: u32) {
        self.regions.release(slots, slot);
    }

    fn victim(&mut self, slots: &mut Slab<T>, except: u32, _: u32) -> Option<u32> {
        if self.room.entries >= NO_LIMIT {
            self.fit_shadows(slots.len());
        }
        let victim = self.regions.victim(slots, except, self.tick);
        if victim == NO_SLOT {
            return None;
        }
        self.ghosts.put(slots.hash(victim), slots.uses(victim), self.tick, slots.len());
        Some(victim)
    }

    fn on_renumber(&mut self) {
        self.seen = NO_STAMP;
    }

    fn settled(&self) -> Settled {
        let left = (1 << PERIOD_SHIFT) - 1 - (self.tick & ((1 << PERIOD_SHIFT) - 1));
        let until = self.seen.wrapping_add(1 + self.left + left * self.span());
        Settled { period: self.tick >> PERIOD_SHIFT, until }
    }

    fn bytes(&self) -> usize {
        self.regions.bytes() + self.ghosts.bytes() + self.shadows.as_ref().map_or(0, Shadows::bytes)
    }

    #[cfg(any(test, debug_assertions))]
    fn validate(&self, slots: &Slab<T>) {
        assert_eq!(self.regions.validate(slots), slots.len(), "every slot is in one region");
        self.ghosts.validate();
        if let Some(shadows) = &self.shadows {
            shadows.validate();
        }
    }

    #[cfg(feature = "std")]
    fn ghosts(&self) -> u32 {
        self.ghosts.len()
    }
}
