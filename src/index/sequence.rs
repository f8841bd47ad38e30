//! An ordered map from sequence numbers to items.
//!
//! It replaces `BTreeMap<u64, T>` for mostly consecutive numbers, with a fifth of the WebAssembly
//! code. The numbers are kept in a sorted queue and found by binary search. A removal leaves a
//! hole, and the queue is compacted when most of it is holes.
//!
//! The queue holds only the items' indices, so its code is not generic and sorting moves no items.
//!
//! Cost: O(log n) to find, amortised O(1) to append and to remove, O(n) to insert in the middle.
//! Memory is proportional to the peak number of items.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Range;

/// Items ordered by their numbers.
#[derive(Debug, Clone)]
pub struct Sequence<T> {
    order: Order,
    /// The items, at the indices that `order` holds.
    items: Vec<Option<T>>,
}

/// Maps numbers to the indices of their items.
#[derive(Debug, Clone, Default)]
struct Order {
    places: VecDeque<(u64, u32)>,
    free: Vec<u32>,
    held: usize,
}

impl<T> Default for Sequence<T> {
    fn default() -> Self {
        Self { order: Order::default(), items: Vec::new() }
    }
}

impl<T> Sequence<T> {
    /// Returns the number of items. O(1).
    pub const fn len(&self) -> usize {
        self.order.held
    }

    /// Whether there are no items. O(1).
    pub const fn is_empty(&self) -> bool {
        self.order.held == 0
    }

    /// Adds an item. Amortised O(1) if its number is the highest, otherwise O(n).
    ///
    /// # Panics
    /// If the number is already in use.
    pub fn push(&mut self, number: u64, item: T) {
        let place = self.order.add(number, self.items.len());
        match self.items.get_mut(place as usize) {
            Some(free) => *free = Some(item),
            None => self.items.push(Some(item)),
        }
    }

    /// Returns the item with `number`. O(log n).
    pub fn get(&self, number: u64) -> Option<&T> {
        self.items[self.order.place(number)?].as_ref()
    }

    /// Returns the item with `number` mutably. O(log n).
    pub fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        self.items[self.order.place(number)?].as_mut()
    }

    /// Removes the item with `number`. Amortised O(log n).
    pub fn remove(&mut self, number: u64) -> Option<T> {
        let place = self.order.remove(number)?;
        self.items[place].take()
    }

    /// Returns the item with the lowest number. O(1).
    pub fn first(&self) -> Option<(u64, &T)> {
        self.iter().next()
    }

    /// Removes the item with the lowest number. Amortised O(1).
    pub fn pop_first(&mut self) -> Option<(u64, T)> {
        let (number, _) = self.first()?;
        Some((number, self.remove(number)?))
    }

    /// Iterates in the order of the numbers. O(n).
    pub fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        self.numbers(0..u64::MAX).filter_map(|number| Some((number, self.get(number)?)))
    }

    /// Returns the numbers in use within `range`, in order. O(log n), plus O(1) for each.
    pub fn numbers(&self, range: Range<u64>) -> impl Iterator<Item = u64> {
        let places = self.order.places.iter().skip(self.order.first_at(range.start));
        let inside = places.take_while(move |(number, _)| *number < range.end);
        inside.filter(|(_, place)| *place != HOLE).map(|(number, _)| *number)
    }

    /// Calls `visit` on each item, in the order of the numbers. O(n).
    pub fn for_each_mut(&mut self, mut visit: impl FnMut(u64, &mut T)) {
        for &(number, place) in &self.order.places {
            if let Some(Some(item)) = self.items.get_mut(place as usize) {
                visit(number, item);
            }
        }
    }

    /// Removes everything. O(n).
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Removes everything and returns it, in the order of the numbers. O(n).
    pub fn drain(&mut self) -> impl Iterator<Item = (u64, T)> + use<T> {
        let Self { order, mut items } = core::mem::take(self);
        order.places.into_iter().filter_map(move |(number, place)| {
            Some((number, items.get_mut(place as usize)?.take()?))
        })
    }
}

impl Order {
    /// Returns the index for a new item: a free one, or else `room`, the length of the item array.
    ///
    /// # Panics
    /// If the number is already in use.
    fn add(&mut self, number: u64, room: usize) -> u32 {
        let place = self.free.pop().unwrap_or(room as u32);
        self.held += 1;
        if self.places.back().is_none_or(|&(last, _)| last < number) {
            self.places.push_back((number, place));
            return place;
        }
        let at = self.first_at(number);
        match self.places.get_mut(at) {
            Some(hole) if hole.0 == number => {
                assert!(hole.1 == HOLE, "a number names one thing");
                hole.1 = place;
            }
            _ => self.places.insert(at, (number, place)),
        }
        place
    }

    fn place(&self, number: u64) -> Option<usize> {
        let &(at, place) = self.places.get(self.first_at(number))?;
        (at == number && place != HOLE).then_some(place as usize)
    }

    /// Returns how many numbers are below `number`.
    fn first_at(&self, number: u64) -> usize {
        // Consecutive numbers need no search.
        let guess = number.saturating_sub(self.places.front().map_or(0, |first| first.0)) as usize;
        if self.places.get(guess).is_some_and(|&(at, _)| at == number) {
            return guess;
        }
        self.places.partition_point(|&(at, _)| at < number)
    }

    fn remove(&mut self, number: u64) -> Option<usize> {
        let at = self.first_at(number);
        let entry = self.places.get_mut(at).filter(|entry| entry.0 == number)?;
        let place = core::mem::replace(&mut entry.1, HOLE);
        if place == HOLE {
            return None;
        }
        self.free.push(place);
        self.held -= 1;
        self.close_up();
        Some(place as usize)
    }

    /// Removes the holes at the front, and all holes once they are the majority.
    fn close_up(&mut self) {
        while self.places.front().is_some_and(|(_, place)| *place == HOLE) {
            self.places.pop_front();
        }
        if self.places.len() > 2 * self.held + HOLES_MIN {
            self.places.retain(|(_, place)| *place != HOLE);
        }
    }
}

/// The index that marks a removed item.
const HOLE: u32 = u32::MAX;

/// This many holes are not worth a compaction.
const HOLES_MIN: usize = 16;

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::collections::btree_map::Entry;

    use crate::index::random;

    use super::*;

    /// Any series of operations gives the same results as on a `BTreeMap`.
    #[test]
    fn it_is_a_map_in_the_order_of_its_numbers() {
        let mut random = random(1);
        let mut draw = |below: u64| u64::from(random(below as u32));
        let (mut ours, mut theirs) = (Sequence::default(), BTreeMap::new());
        for number in 0..20_000_u64 {
            match draw(9) {
                8 => {
                    let number = draw(number + 1);
                    if let Entry::Vacant(vacant) = theirs.entry(number) {
                        ours.push(number, number * 3);
                        vacant.insert(number * 3);
                    }
                }
                0..4 => {
                    let number = number + 1;
                    ours.push(number, number * 3);
                    theirs.insert(number, number * 3);
                }
                4 => assert_eq!(ours.pop_first(), theirs.pop_first()),
                5 => {
                    let number = draw(number + 1);
                    assert_eq!(ours.get(number), theirs.get(&number));
                    assert_eq!(ours.get_mut(number), theirs.get_mut(&number));
                }
                _ => {
                    let number = draw(number + 1);
                    assert_eq!(ours.remove(number), theirs.remove(&number));
                }
            }
            assert_eq!(ours.len(), theirs.len());
            assert_eq!(ours.first(), theirs.first_key_value().map(|(&key, item)| (key, item)));
            assert!(ours.order.places.len() <= 2 * ours.len() + HOLES_MIN);
        }
        assert!(ours.numbers(3_000..19_000).eq(theirs.range(3_000..19_000).map(|(&at, _)| at)));
        assert!(ours.drain().eq(theirs));
    }

    #[test]
    fn the_queue_does_not_grow_behind_a_long_lived_item() {
        let mut sequence = Sequence::default();
        sequence.push(0, ());
        for number in 1..10_000 {
            sequence.push(number, ());
            sequence.remove(number);
        }
        assert!(sequence.order.places.len() <= 2 + HOLES_MIN);
    }
}
