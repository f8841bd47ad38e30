//! Small caches without values, one for each setting, that see a sample of the keys.
//!
//! At the rate R one in R keys is sampled, by its hash, and each shadow holds one in R of the
//! cache's entries. All shadows share one table of keys with their uses. A key that no shadow holds
//! is a ghost for all of them; there are three times as many ghosts as a shadow has entries.
//! Weights are ignored.
//!
//! A key takes 40 bytes. The table has at most nine keys for each entry of a shadow: at a rate of
//! 128, three bytes for each entry of the cache.

use alloc::vec;
use alloc::vec::Vec;

use crate::index::{Link, Links, NO_SLOT};
use crate::policy::region::{Region, Share};
use crate::policy::segments::SlotRegions;

use super::regions::Regions;
use super::setting::SETTINGS;
use super::uses::{SlotUses, Uses};

#[derive(Debug, Clone)]
pub(super) struct Shadows {
    keys: Vec<ShadowKey>,
    /// The first key of each bucket of the hash table.
    heads: Vec<u16>,
    /// The first unused place in `keys`.
    free: u32,
    /// Keys that no shadow holds; the one that was dropped last is in front.
    ghosts: Region,
    ghost_links: Links<u16>,
    caches: Vec<Regions<u16>>,
    entries: u32,
}

/// A key, identified by its hash.
#[derive(Debug, Clone, Copy)]
struct ShadowKey {
    hash: u32,
    /// Its uses, in the format of a slot's mark.
    mark: u32,
    /// The next key of the bucket, or the next unused place.
    next: u16,
    /// Its region in each shadow, two bits each.
    regions: u16,
}

/// The region of a key that a shadow does not hold.
const ABSENT: u32 = 3;
/// The regions of a key that no shadow holds.
const NOWHERE: u16 = u16::MAX;
/// Ghosts for each entry of a shadow.
const GHOSTS: u32 = 3;

/// The table of keys with the regions of one shadow.
struct View<'a> {
    keys: &'a mut [ShadowKey],
    shift: u32,
}

impl View<'_> {
    fn is_absent(&self, slot: u32) -> bool {
        self.region(slot) == ABSENT
    }
}

impl SlotRegions for View<'_> {
    #[allow(clippy::inline_always)]
    #[inline(always)]
    fn region(&self, slot: u32) -> u32 {
        u32::from(self.keys[slot as usize].regions >> self.shift) & ABSENT
    }

    #[allow(clippy::inline_always)]
    #[inline(always)]
    fn set_region(&mut self, slot: u32, region: u32) {
        let regions = &mut self.keys[slot as usize].regions;
        *regions = *regions & !((ABSENT as u16) << self.shift) | (region as u16) << self.shift;
    }

    fn weight(&self, _: u32) -> u64 {
        0
    }
}

impl SlotUses for View<'_> {
    #[allow(clippy::inline_always)]
    #[inline(always)]
    fn uses(&self, slot: u32) -> Uses {
        Uses::of(self.keys[slot as usize].mark)
    }
}

impl Shadows {
    pub(super) fn new(entries: u32) -> Self {
        let room = Share { entries, weight: u64::MAX };
        Self {
            keys: Vec::new(),
            heads: vec![u16::to(NO_SLOT); (entries as usize * 2).next_power_of_two()],
            free: NO_SLOT,
            ghosts: Region::default(),
            ghost_links: Links::new(),
            caches: SETTINGS.iter().map(|&setting| Regions::new(room, setting)).collect(),
            entries,
        }
    }

    pub(super) const fn entries(&self) -> u32 {
        self.entries
    }

    pub(super) fn bytes(&self) -> usize {
        self.keys.capacity() * size_of::<ShadowKey>()
            + self.heads.capacity() * size_of::<u16>()
            + self.ghost_links.bytes()
            + self.caches.iter().map(Regions::bytes).sum::<usize>()
    }

    /// Passes a request for the key with `hash` at the tick `now` to every shadow. Returns one bit
    /// for each shadow, set where it was a hit. O(1).
    pub(super) fn request(&mut self, hash: u32, now: u32) -> u32 {
        let (slot, before) = self.count_use(hash, now);
        let mut hits = 0;
        for (which, shadow) in (0..).zip(&mut self.caches) {
            let mut view = View { keys: &mut self.keys, shift: which * 2 };
            if let Some(before) = before.filter(|_| !view.is_absent(slot)) {
                shadow.hit(&mut view, slot, before);
                hits |= 1 << which;
                continue;
            }
            shadow.expect(&view, 0, before);
            if shadow.is_full_for(0) {
                let victim = shadow.victim(&mut view, NO_SLOT, now);
                shadow.release(&view, victim);
                view.set_region(victim, ABSENT);
                if view.keys[victim as usize].regions == NOWHERE {
                    self.ghosts.push(&mut self.ghost_links, victim, 0);
                }
            }
            shadow.claim(&mut view, slot);
        }
        while self.ghosts.entries > self.entries * GHOSTS {
            self.forget();
        }
        hits
    }

    /// Counts a use of the key with `hash`. Returns its place, and its uses before if it was in the
    /// table.
    fn count_use(&mut self, hash: u32, now: u32) -> (u32, Option<Uses>) {
        let bucket = hash as usize & (self.heads.len() - 1);
        let mut at = self.heads[bucket].slot();
        while at != NO_SLOT {
            let key = &mut self.keys[at as usize];
            if key.hash == hash {
                let before = Uses::of(key.mark);
                key.mark = before.and_one(now).mark();
                if key.regions == NOWHERE {
                    self.ghosts.take(&mut self.ghost_links, at, 0);
                }
                return (at, Some(before));
            }
            at = key.next.slot();
        }
        let mark = Uses { count: 1, last: now }.mark();
        let key = ShadowKey { hash, mark, next: self.heads[bucket], regions: NOWHERE };
        let slot = if self.free == NO_SLOT { self.grow(key) } else { self.free };
        let next = core::mem::replace(&mut self.keys[slot as usize], key).next;
        if slot == self.free {
            self.free = next.slot();
        }
        self.heads[bucket] = u16::to(slot);
        (slot, None)
    }

    /// Adds a key and returns its place. Amortised O(1), with little spare capacity.
    fn grow(&mut self, key: ShadowKey) -> u32 {
        if self.keys.len() == self.keys.capacity() {
            let more = self.entries as usize / 2 + 1;
            self.keys.reserve_exact(more);
            let slots = self.keys.len() + more;
            self.ghost_links.reserve(slots);
            self.caches.iter_mut().for_each(|shadow| shadow.reserve(slots));
        }
        self.keys.push(key);
        self.keys.len() as u32 - 1
    }

    /// Removes the ghost that was dropped the longest ago.
    fn forget(&mut self) {
        let ghost = self.ghosts.list.back;
        self.ghosts.take(&mut self.ghost_links, ghost, 0);
        let ShadowKey { hash, next, .. } = self.keys[ghost as usize];
        let bucket = hash as usize & (self.heads.len() - 1);
        let mut at = self.heads[bucket].slot();
        if at == ghost {
            self.heads[bucket] = next;
        } else {
            while self.keys[at as usize].next.slot() != ghost {
                at = self.keys[at as usize].next.slot();
            }
            self.keys[at as usize].next = next;
        }
        self.keys[ghost as usize].next = u16::to(core::mem::replace(&mut self.free, ghost));
    }

    /// Checks that every key is in the lists of the shadows that hold it, a ghost, or unused.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate(&self) {
        let held = self.keys.iter().filter(|key| key.regions != NOWHERE).count();
        let ghosts = self.ghosts.validate(&self.ghost_links, |_| 0).len();
        let (mut free, mut at) = (0, self.free);
        while at != NO_SLOT {
            (free, at) = (free + 1, self.keys[at as usize].next.slot());
        }
        assert_eq!(held + ghosts + free, self.keys.len(), "a key is held, a ghost or free");
        let mut keys = self.keys.clone();
        for (which, shadow) in (0..).zip(&self.caches) {
            let view = View { keys: &mut keys, shift: which * 2 };
            assert!(shadow.validate(&view) <= self.entries, "a shadow has its size");
        }
    }
}
