//! Doubly linked lists of slots, linked by index: a slot is in at most one list at a time.
//!
//! The links of all lists are stored in one array indexed by slot (8 bytes per slot), so moving a
//! slot between lists allocates nothing. Every operation is O(1).

use alloc::vec::Vec;

use super::NO_SLOT;

/// The links of every slot: `[towards the front, towards the back]`.
#[derive(Debug, Clone, Default)]
pub struct Links {
    links: Vec<[u32; 2]>,
}

/// One list: its two ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct List {
    /// The slot that was pushed last, or [`NO_SLOT`].
    pub front: u32,
    /// The slot that was pushed first, or [`NO_SLOT`].
    pub back: u32,
}

impl Default for List {
    fn default() -> Self {
        Self { front: NO_SLOT, back: NO_SLOT }
    }
}

impl List {
    /// Whether the list has no slots. O(1).
    pub const fn is_empty(self) -> bool {
        self.front == NO_SLOT
    }
}

// The hints let other crates inline these. In WebAssembly they would only enlarge the modules.
impl Links {
    /// Returns the size of the links in bytes, including spare capacity. O(1).
    pub fn bytes(&self) -> usize {
        self.links.capacity() * size_of::<[u32; 2]>()
    }

    /// Returns the next slot towards the front, or [`NO_SLOT`]. O(1).
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    pub fn towards_front(&self, slot: u32) -> u32 {
        self.links[slot as usize][0]
    }

    /// Puts `slot`, which is in no list, at the front of `list`. O(1), amortised for new slots.
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    pub fn push_front(&mut self, list: &mut List, slot: u32) {
        let link = [NO_SLOT, list.front];
        match self.links.get_mut(slot as usize) {
            Some(place) => *place = link,
            None => self.grow(slot as usize, link),
        }
        if list.front == NO_SLOT {
            list.back = slot;
        } else {
            self.links[list.front as usize][0] = slot;
        }
        list.front = slot;
    }

    // Out of line, to keep the common path short.
    #[cold]
    fn grow(&mut self, slot: usize, link: [u32; 2]) {
        while self.links.len() <= slot {
            self.links.push(link);
        }
    }

    /// Takes `slot` out of `list`, which holds it. O(1).
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    pub fn unlink(&mut self, list: &mut List, slot: u32) {
        let [front, back] = self.links[slot as usize];
        if front == NO_SLOT {
            debug_assert_eq!(list.front, slot, "the slot is in this list");
            list.front = back;
        } else {
            self.links[front as usize][1] = back;
        }
        if back == NO_SLOT {
            debug_assert_eq!(list.back, slot, "the slot is in this list");
            list.back = front;
        } else {
            self.links[back as usize][0] = front;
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
            let [front, back] = self.links[at as usize];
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
        let mut links = Links::default();
        let mut list = List::default();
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
}
