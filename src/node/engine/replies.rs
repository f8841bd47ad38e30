//! Puts the replies to one connection into the order of its commands.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use crate::cluster::wire::limits::FRAME_BYTES_MAX;

/// Replies that have arrived, and slots for those that have not.
#[derive(Default)]
pub(crate) struct ReplyQueue(Rc<RefCell<ReplySlots>>);

#[derive(Default)]
struct ReplySlots {
    /// In order; `None` until the reply arrives.
    slots: VecDeque<Option<Vec<u8>>>,
    /// The number of the first slot.
    first: u64,
    /// How many replies have not arrived.
    waiting: usize,
    /// The size of all waiting replies and running calls.
    bytes: usize,
}

/// The place of a reply.
pub(crate) struct ReplySlot {
    queue: Rc<RefCell<ReplySlots>>,
    number: u64,
    /// The size of the call.
    bytes: usize,
}

impl ReplyQueue {
    /// Adds a reply.
    pub(crate) fn push(&self, answer: Vec<u8>) {
        if !answer.is_empty() {
            let mut queue = self.0.borrow_mut();
            queue.bytes += answer.len();
            queue.slots.push_back(Some(answer));
        }
    }

    /// Adds a slot for the reply to a call of this size.
    pub(crate) fn reserve(&self, bytes: usize) -> ReplySlot {
        let mut queue = self.0.borrow_mut();
        queue.waiting += 1;
        queue.bytes += bytes;
        queue.slots.push_back(None);
        let number = queue.first + queue.slots.len() as u64 - 1;
        ReplySlot { queue: Rc::clone(&self.0), number, bytes }
    }

    /// Appends replies up to the first that has not arrived, or until they fill a frame.
    pub(crate) fn take(&self, out: &mut Vec<u8>) {
        let mut queue = self.0.borrow_mut();
        while out.len() < FRAME_BYTES_MAX
            && let Some(Some(answer)) = queue.slots.pop_front_if(|slot| slot.is_some())
        {
            queue.first += 1;
            queue.bytes -= answer.len();
            out.extend_from_slice(&answer);
        }
    }

    /// Whether no reply is expected or waiting.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.borrow().slots.is_empty()
    }

    /// Whether the next reply has arrived.
    pub(crate) fn is_ready(&self) -> bool {
        matches!(self.0.borrow().slots.front(), Some(Some(_)))
    }

    /// Whether no further call may start.
    pub(crate) fn is_full(&self) -> bool {
        let queue = self.0.borrow();
        queue.waiting >= CALLS_MAX || queue.bytes >= BYTES_MAX
    }
}

impl ReplySlot {
    /// Fills the slot; returns whether the reply is next in order.
    pub(crate) fn fill(self, answer: Vec<u8>) -> bool {
        let mut queue = self.queue.borrow_mut();
        queue.waiting -= 1;
        queue.bytes = queue.bytes + answer.len() - self.bytes;
        let at = self.number - queue.first;
        if let Some(slot) = queue.slots.get_mut(at as usize) {
            *slot = Some(answer);
        }
        at == 0
    }
}

/// Calls of one connection that may run at the same time.
const CALLS_MAX: usize = 256;
/// The bytes that may wait for a connection before reading from it stops.
const BYTES_MAX: usize = 4 * FRAME_BYTES_MAX;

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(queue: &ReplyQueue) -> Vec<u8> {
        let mut out = Vec::new();
        queue.take(&mut out);
        out
    }

    #[test]
    fn replies_are_taken_in_the_order_of_their_commands() {
        let queue = ReplyQueue::default();
        let (first, second) = (queue.reserve(1), queue.reserve(2));
        queue.push(b"c".to_vec());
        assert!(!second.fill(b"b".to_vec()) && taken(&queue).is_empty());
        assert!(first.fill(b"a".to_vec()) && queue.is_ready());
        assert_eq!(taken(&queue), b"abc");
        assert!(queue.is_empty() && queue.0.borrow().bytes == 0);
        let next = queue.reserve(0);
        assert!(next.fill(b"d".to_vec()));
        assert_eq!(taken(&queue), b"d");
    }

    #[test]
    fn calls_and_bytes_are_limited() {
        let queue = ReplyQueue::default();
        let slots: Vec<ReplySlot> = (0..CALLS_MAX).map(|_| queue.reserve(0)).collect();
        assert!(queue.is_full());
        for slot in slots {
            slot.fill(Vec::new());
        }
        assert!(!queue.is_full());
        let large = queue.reserve(BYTES_MAX);
        assert!(queue.is_full());
        large.fill(Vec::new());
        assert!(!queue.is_full());
    }
}
