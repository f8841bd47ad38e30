//! Doubly linked lists of slots, linked by index: a slot is in at most one list at a time.
//!
//! The links of all lists are stored in one array indexed by slot (8 bytes per slot, or 4 with
//! `u16` links), so moving a slot between lists allocates nothing. Every operation is O(1).

use alloc::vec::Vec;

use super::NO_SLOT;

/// The links of every slot: `[towards the front, towards the back]`.
#[derive(Debug, Clone, Default)]
pub struct Links<L = u32> {
    links: Vec<[L; 2]>,
}

/// The integer type that stores a slot in a link.
pub trait Link: Copy {
    /// Returns `slot` or [`NO_SLOT`] as a link.
    fn to(slot: u32) -> Self;

    /// Returns the slot that the link leads to.
    fn slot(self) -> u32;
}

impl Link for u32 {
    fn to(slot: u32) -> Self {
        slot
    }

    fn slot(self) -> u32 {
        self
    }
}

/// For slots below 65,535.
impl Link for u16 {
    fn to(slot: u32) -> Self {
        slot as Self
    }

    fn slot(self) -> u32 {
        if self == Self::MAX { NO_SLOT } else { u32::from(self) }
    }
}

/// One list: its two ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct List {
    /// The slot that was pushed last, or [`NO_SLOT`].
    pub front: u32,
    /// The slot that was pushed first, or [`NO_SLOT`].
    pub back: u32,
}

impl List {
    /// Returns a list without slots.
    pub const fn new() -> Self {
        Self { front: NO_SLOT, back: NO_SLOT }
    }

    /// Whether the list has no slots. O(1).
    pub const fn is_empty(self) -> bool {
        self.front == NO_SLOT
    }
}

impl Default for List {
    fn default() -> Self {
        Self::new()
    }
}

impl<L: Link> Links<L> {
    /// Returns links for no slots; allocates nothing.
    pub const fn new() -> Self {
        Self { links: Vec::new() }
    }

    /// Returns the size of the links in bytes, including spare capacity. O(1).
    pub fn bytes(&self) -> usize {
        self.links.capacity() * size_of::<[L; 2]>()
    }

    /// Reserves capacity for exactly `slots` slots in total.
    pub fn reserve(&mut self, slots: usize) {
        self.links.reserve_exact(slots.saturating_sub(self.links.len()));
    }

    /// Returns the next slot towards the front, or [`NO_SLOT`]. O(1).
    pub fn towards_front(&self, slot: u32) -> u32 {
        self.links[slot as usize][0].slot()
    }

    /// Puts `slot`, which is in no list, at the front of `list`. O(1), amortised for new slots.
    pub fn push_front(&mut self, list: &mut List, slot: u32) {
        let link = [L::to(NO_SLOT), L::to(list.front)];
        match self.links.get_mut(slot as usize) {
            Some(place) => *place = link,
            None => self.grow(slot as usize, link),
        }
        if list.front == NO_SLOT {
            list.back = slot;
        } else {
            self.links[list.front as usize][0] = L::to(slot);
        }
        list.front = slot;
    }

    // Out of line, to keep the common path short.
    #[cold]
    fn grow(&mut self, slot: usize, link: [L; 2]) {
        while self.links.len() <= slot {
            self.links.push(link);
        }
    }

    /// Takes `slot` out of `list`, which holds it. O(1).
    pub fn unlink(&mut self, list: &mut List, slot: u32) {
        let [front, back] = self.links[slot as usize];
        let (front, back) = (front.slot(), back.slot());
        if front == NO_SLOT {
            debug_assert_eq!(list.front, slot, "the slot is in this list");
            list.front = back;
        } else {
            self.links[front as usize][1] = L::to(back);
        }
        if back == NO_SLOT {
            debug_assert_eq!(list.back, slot, "the slot is in this list");
            list.back = front;
        } else {
            self.links[back as usize][0] = L::to(front);
        }
    }

    /// Returns the slots of `list` from back to front.
    ///
    /// # Panics
    ///
    /// Panics if its links and its ends disagree.
    #[cfg(any(test, debug_assertions))]
    pub fn slots(&self, list: List) -> Vec<u32> {
        let mut slots = Vec::new();
        let (mut before, mut at) = (NO_SLOT, list.back);
        while at != NO_SLOT {
            let [front, back] = self.links[at as usize].map(L::slot);
            assert_eq!(back, before, "slot {at} links back to the one before it");
            assert!(slots.len() < self.links.len(), "the list has a loop");
            slots.push(at);
            (before, at) = (at, front);
        }
        assert_eq!(list.front, before, "the front is the end of the list");
        slots
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_leaves_from_either_end_and_from_the_middle() {
        let mut links = Links::<u32>::new();
        let mut list = List::new();
        for slot in 0..4 {
            links.push_front(&mut list, slot);
        }
        links.unlink(&mut list, 1);
        assert_eq!(links.slots(list), [0, 2, 3]);
        assert_eq!(links.towards_front(0), 2);
        links.unlink(&mut list, 0);
        links.unlink(&mut list, 3);
        assert_eq!(links.slots(list), [2]);
        links.unlink(&mut list, 2);
        assert!(list.is_empty());
    }

    #[test]
    fn short_links_know_the_ends() {
        let mut links = Links::<u16>::new();
        let mut list = List::new();
        links.push_front(&mut list, 65_534);
        links.push_front(&mut list, 0);
        assert_eq!(links.slots(list), [65_534, 0]);
        links.unlink(&mut list, 65_534);
        assert_eq!(links.slots(list), [0]);
        links.unlink(&mut list, 0);
        assert!(list.is_empty());
    }
}
