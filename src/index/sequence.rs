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
    queue: VecDeque<(u64, u32)>,
    free: Vec<u32>,
    len: usize,
}

impl<T> Default for Sequence<T> {
    fn default() -> Self {
        Self { order: Order::default(), items: Vec::new() }
    }
}

impl<T> Sequence<T> {
    /// Returns the number of items. O(1).
    pub const fn len(&self) -> usize {
        self.order.len
    }

    /// Whether there are no items. O(1).
    pub const fn is_empty(&self) -> bool {
        self.order.len == 0
    }

    /// Adds an item. Amortised O(1) if its number is the highest, otherwise O(n).
    ///
    /// # Panics
    /// If the number is already in use.
    pub fn push(&mut self, number: u64, item: T) {
        let index = self.order.add(number, self.items.len());
        match self.items.get_mut(index as usize) {
            Some(free) => *free = Some(item),
            None => self.items.push(Some(item)),
        }
    }

    /// Returns the item with `number`. O(log n).
    pub fn get(&self, number: u64) -> Option<&T> {
        self.items[self.order.index(number)?].as_ref()
    }

    /// Returns the item with `number` mutably. O(log n).
    pub fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        self.items[self.order.index(number)?].as_mut()
    }

    /// Removes the item with `number`. Amortised O(log n).
    pub fn remove(&mut self, number: u64) -> Option<T> {
        let index = self.order.remove(number)?;
        self.items[index].take()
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
        let queue = self.order.queue.iter().skip(self.order.lower_bound(range.start));
        let inside = queue.take_while(move |(number, _)| *number < range.end);
        inside.filter(|(_, index)| *index != HOLE).map(|(number, _)| *number)
    }

    /// Calls `visit` on each item, in the order of the numbers. O(n).
    pub fn for_each_mut(&mut self, mut visit: impl FnMut(u64, &mut T)) {
        for &(number, index) in &self.order.queue {
            if let Some(Some(item)) = self.items.get_mut(index as usize) {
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
        order.queue.into_iter().filter_map(move |(number, index)| {
            Some((number, items.get_mut(index as usize)?.take()?))
        })
    }
}

impl Order {
    /// Returns the index for a new item: a free one, or else `end`, the length of the item array.
    ///
    /// # Panics
    /// If the number is already in use.
    fn add(&mut self, number: u64, end: usize) -> u32 {
        let index = self.free.pop().unwrap_or(end as u32);
        self.len += 1;
        if self.queue.back().is_none_or(|&(last, _)| last < number) {
            self.queue.push_back((number, index));
            return index;
        }
        let at = self.lower_bound(number);
        match self.queue.get_mut(at) {
            Some(hole) if hole.0 == number => {
                assert!(hole.1 == HOLE, "the number is already in use");
                hole.1 = index;
            }
            _ => self.queue.insert(at, (number, index)),
        }
        index
    }

    fn index(&self, number: u64) -> Option<usize> {
        let &(at, index) = self.queue.get(self.lower_bound(number))?;
        (at == number && index != HOLE).then_some(index as usize)
    }

    /// Returns how many numbers are below `number`.
    fn lower_bound(&self, number: u64) -> usize {
        // Consecutive numbers need no search.
        let guess = number.saturating_sub(self.queue.front().map_or(0, |first| first.0)) as usize;
        if self.queue.get(guess).is_some_and(|&(at, _)| at == number) {
            return guess;
        }
        self.queue.partition_point(|&(at, _)| at < number)
    }

    fn remove(&mut self, number: u64) -> Option<usize> {
        let at = self.lower_bound(number);
        let entry = self.queue.get_mut(at).filter(|entry| entry.0 == number)?;
        let index = core::mem::replace(&mut entry.1, HOLE);
        if index == HOLE {
            return None;
        }
        self.free.push(index);
        self.len -= 1;
        self.compact();
        Some(index as usize)
    }

    /// Removes the holes at the front, and all holes once they are the majority.
    fn compact(&mut self) {
        while self.queue.pop_front_if(|(_, index)| *index == HOLE).is_some() {}
        if self.queue.len() > 2 * self.len + HOLES_MIN {
            self.queue.retain(|(_, index)| *index != HOLE);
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
            assert!(ours.order.queue.len() <= 2 * ours.len() + HOLES_MIN);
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
        assert!(sequence.order.queue.len() <= 2 + HOLES_MIN);
    }
}
