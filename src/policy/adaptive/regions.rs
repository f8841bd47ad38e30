//! The three lists of `adaptive`, and how each setting moves entries between them.

use crate::index::{Link, NO_SLOT};
use crate::policy::region::Share;
use crate::policy::segments::{IncomingEntry, PROBATION, PROTECTED, Segments, WINDOW};

use super::setting::{Mode, Setting};
use super::uses::{SlotUses, Uses};

/// The window and the main region (probation and protected) of the cache or of one shadow.
#[derive(Debug, Clone)]
pub(super) struct Regions<L = u32> {
    segments: Segments<L>,
    pub(super) room: Share,
    window: Share,
    main: Share,
    protected: Share,
    mode: Mode,
    /// The state of a small random number generator.
    random: u32,
}

/// The most entries that move to another region during one operation.
const MOVES: u32 = 4;
/// A candidate with a higher count than this that loses by frequency is admitted anyway ..
const POPULAR: u32 = 5;
/// .. once in this many times, so that entries with high counts cannot fill the cache for ever.
const ADMIT_ONE_IN: u32 = 128;

impl<L: Link> Regions<L> {
    pub(super) fn new(room: Share, setting: Setting) -> Self {
        let [window, main, protected] = setting.shares(room);
        Self {
            segments: Segments::new(),
            room,
            window,
            main,
            protected,
            mode: setting.mode,
            random: 1,
        }
    }

    /// Changes the setting. O(1): entries move later, a few with each operation.
    pub(super) fn adopt(&mut self, setting: Setting) {
        [self.window, self.main, self.protected] = setting.shares(self.room);
        self.mode = setting.mode;
    }

    /// Allocates links for exactly this many slots.
    pub(super) fn reserve(&mut self, slots: usize) {
        self.segments.links.reserve(slots);
    }

    pub(super) fn bytes(&self) -> usize {
        self.segments.links.bytes()
    }

    pub(super) fn entries(&self) -> u32 {
        // Written out because the loop compiles to four times the code, in the path of every
        // request.
        let [window, probation, protected] = &self.segments.lists;
        window.entries + probation.entries + protected.entries
    }

    /// Whether the limits leave no room for another entry of `weight`.
    pub(super) fn is_full_for(&self, weight: u64) -> bool {
        self.entries() >= self.room.entries
            || self.room.is_outweighed_by(self.segments.weight().saturating_add(weight))
    }

    /// Decides which region an entry of `weight` will enter; `ghost` has the uses of its key if it
    /// is a ghost. Call this before room is made and before [`Regions::claim`]. O(1).
    pub(super) fn expect<S: SlotUses>(&mut self, slots: &S, weight: u64, ghost: Option<Uses>) {
        let is_hot = || {
            ghost.is_some_and(|ghost| {
                let back = self.segments.main_back(NO_SLOT);
                back != NO_SLOT && self.is_full_for(weight) && ghost.is_after(slots.uses(back))
            })
        };
        let region = match self.mode {
            Mode::Reuse if is_hot() => PROBATION,
            Mode::Lirs | Mode::Frd if self.has_main_room(weight) || is_hot() => PROTECTED,
            _ => WINDOW,
        };
        self.segments.coming = Some(IncomingEntry { weight, region });
    }

    /// Adds the new entry in `slot`. O(1).
    pub(super) fn claim<S: SlotUses>(&mut self, slots: &mut S, slot: u32) {
        let region = self.segments.coming.take().map_or(WINDOW, |coming| coming.region);
        self.segments.put(slots, slot, region);
        self.demote(slots, region);
        self.balance(slots);
    }

    /// Moves the entry in `slot` after a use; `before` has its uses without this one. O(1).
    pub(super) fn hit<S: SlotUses>(&mut self, slots: &mut S, slot: u32, before: Uses) {
        let region = slots.region(slot);
        let to = match self.mode {
            Mode::Lru => WINDOW,
            _ if region != WINDOW => PROTECTED,
            Mode::Lirs | Mode::Frd => {
                let back = self.segments.main_back(NO_SLOT);
                let is_hot = back != NO_SLOT && before.is_after(slots.uses(back));
                if is_hot || self.has_main_room(slots.weight(slot)) { PROTECTED } else { WINDOW }
            }
            _ => WINDOW,
        };
        if to == region {
            self.segments.renew(slots, slot);
        } else {
            self.segments.shift(slots, slot, to);
            if region == WINDOW {
                self.demote(slots, to);
            }
        }
        self.balance(slots);
    }

    /// Records that the weight of the entry in `slot` changes to `weight`. O(1).
    pub(super) fn reweigh<S: SlotUses>(&mut self, slots: &S, slot: u32, weight: u64) {
        self.segments.reweigh(slots, slot, weight);
    }

    pub(super) fn release<S: SlotUses>(&mut self, slots: &S, slot: u32) {
        self.segments.release(slots, slot);
    }

    /// Returns the next victim other than `except`, or [`NO_SLOT`]. O(1).
    pub(super) fn victim<S: SlotUses>(&mut self, slots: &mut S, except: u32, now: u32) -> u32 {
        let mut moves = 0;
        loop {
            let window = self.segments.lists[WINDOW as usize].back(&self.segments.links, except);
            let main = self.segments.main_back(except);
            if window == NO_SLOT || main == NO_SLOT {
                return if window == NO_SLOT { main } else { window };
            }
            let is_main = match self.mode {
                Mode::Lru => slots.uses(window).is_after(slots.uses(main)),
                Mode::Lirs => false,
                Mode::Frd => self.segments.coming.is_some_and(|coming| coming.region == PROTECTED),
                _ => !self.segments.is_window_over(self.window),
            };
            if !is_main && matches!(self.mode, Mode::Frequency | Mode::Reuse) {
                if moves < MOVES && self.has_main_room(slots.weight(window)) {
                    moves += 1;
                    self.segments.shift(slots, window, PROBATION);
                    continue;
                }
                if self.is_admitted(slots, window, except, now) {
                    self.segments.shift(slots, window, PROBATION);
                    return main;
                }
            }
            return if is_main { main } else { window };
        }
    }

    /// Whether `worth` uses are more than those of the entries that would be displaced, at the tick
    /// `now`; see [`Segments::is_worth`].
    pub(super) fn is_worth<S: SlotUses>(
        &self,
        slots: &S,
        worth: u32,
        displaced: u64,
        except: u32,
        now: u32,
    ) -> bool {
        let count_of = |slot| slots.uses(slot).count_at(now);
        self.segments.is_worth(slots, count_of, worth, displaced, except)
    }

    /// Whether the last entry of the window replaces the last one of the main region.
    fn is_admitted<S: SlotUses>(&mut self, slots: &S, window: u32, except: u32, now: u32) -> bool {
        let held = self.segments.weight().saturating_add(self.segments.coming_weight());
        let presses = self.room.is_outweighed_by(held);
        let displaced = if presses { slots.weight(window) } else { 0 };
        let worth = slots.uses(window).count_at(now);
        if self.is_worth(slots, worth, displaced, except, now) {
            return true;
        }
        self.random = self.random.wrapping_mul(0x915f_77f5).wrapping_add(1);
        worth > POPULAR && self.random >> 16 & (ADMIT_ONE_IN - 1) == 0
    }

    /// Moves the last entry of the main region to the window, if an entry that has just entered
    /// `region` made the main region too large.
    fn demote<S: SlotUses>(&mut self, slots: &mut S, region: u32) {
        let is_lirs = matches!(self.mode, Mode::Lirs | Mode::Frd);
        if is_lirs && region == PROTECTED && self.is_main_over(0, 0) {
            let back = self.segments.main_back(NO_SLOT);
            self.segments.shift(slots, back, WINDOW);
        }
    }

    /// Moves up to [`MOVES`] entries towards the sizes that the setting gives the regions.
    fn balance<S: SlotUses>(&mut self, slots: &mut S) {
        if self.mode == Mode::Lru {
            return;
        }
        for _ in 0..MOVES {
            let [window, _, protected] = &self.segments.lists;
            let (slot, region) = if protected.exceeds(self.protected) {
                (protected.list.back, PROBATION)
            } else if self.is_main_over(0, 0) {
                (self.segments.main_back(NO_SLOT), WINDOW)
            } else if window.entries > 1
                && window.exceeds(self.window)
                && self.has_main_room(slots.weight(window.list.back))
            {
                (window.list.back, PROBATION)
            } else {
                break;
            };
            self.segments.shift(slots, slot, region);
        }
    }

    /// Whether the main region has room for another entry of `weight`.
    fn has_main_room(&self, weight: u64) -> bool {
        !self.is_main_over(1, weight)
    }

    /// Whether the main region would be too large with this much more.
    fn is_main_over(&self, entries: u32, weight: u64) -> bool {
        let [_, probation, protected] = &self.segments.lists;
        probation.entries + protected.entries + entries > self.main.entries || {
            let held = probation.weight.wrapping_add(protected.weight);
            self.main.is_outweighed_by(held.saturating_add(weight))
        }
    }

    /// Checks that every slot is in the list of its region, and returns the number of slots.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate<S: SlotUses>(&self, slots: &S) -> u32 {
        let entries = self.segments.validate(slots);
        assert!(!self.room.is_exceeded_by(entries, self.segments.weight()), "all have room");
        entries
    }
}
