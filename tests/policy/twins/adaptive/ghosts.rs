//! A reference implementation of `adaptive`'s ghost table, which remembers evicted keys in sets of
//! four with linear search.

use super::worth::Uses;

/// The number of ticks after which a ghost's age wraps around.
const AGES: u64 = 4_096;

#[derive(Clone, Copy)]
struct Ghost {
    fingerprint: u32,
    uses: Uses,
}

#[derive(Default)]
pub(super) struct Ghosts {
    sets: Vec<[Option<Ghost>; 4]>,
}

impl Ghosts {
    /// Remembers a key that is evicted from a cache with `entries` entries.
    pub(super) fn put(&mut self, hash: u32, uses: Uses, now: u64, entries: usize) {
        let wanted = entries - entries / if entries < 1_400 { 4 } else { 8 };
        if self.sets.len() * 3 / 2 < wanted || self.sets.len() / 4 > wanted {
            self.sets = vec![[None; 4]; wanted];
        }
        let (fingerprint, Some(set)) = self.set_of(hash) else { return };
        // Each use makes a ghost count as 256 ticks younger. On a tie, the last one is replaced.
        let age = |ghost: &Option<Ghost>| match ghost {
            Some(Ghost { uses, .. }) => (now - uses.last + 256 * (8 - uses.count as u64)) % AGES,
            None => u64::MAX,
        };
        let oldest = set.iter_mut().max_by_key(|ghost| age(ghost)).expect("four places");
        *oldest = Some(Ghost { fingerprint, uses });
    }

    /// Removes the ghost of a key, and returns its uses.
    pub(super) fn take(&mut self, hash: u32, now: u64) -> Option<Uses> {
        let (fingerprint, set) = self.set_of(hash);
        let is_it = |ghost: &mut Ghost| ghost.fingerprint == fingerprint;
        set?.iter_mut().find_map(|place| place.take_if(is_it)).map(|ghost| ghost.uses_at(now))
    }

    /// Returns the contents of every position in the table.
    pub(super) fn places(&self, now: u64) -> impl Iterator<Item = Option<Uses>> {
        self.sets.iter().flatten().map(move |place| place.map(|ghost| ghost.uses_at(now)))
    }

    fn set_of(&mut self, hash: u32) -> (u32, Option<&mut [Option<Ghost>; 4]>) {
        let spread = (hash ^ (hash >> 15)).wrapping_mul(0x85eb_ca6b);
        let set = u64::from(spread) * self.sets.len() as u64 / (1 << 32);
        (((spread ^ (hash >> 16)) % (1 << 14)).max(1), self.sets.get_mut(set as usize))
    }
}

impl Ghost {
    fn uses_at(self, now: u64) -> Uses {
        Uses { last: now - (now - self.uses.last) % AGES, ..self.uses }
    }
}
