//! The hit ratio that no policy can exceed: Belady's algorithm [1], which knows all requests.
//!
//! It evicts the entry that is requested last, and does not admit a key that is requested later
//! than all entries (*bypass*). With entries of one weight that is optimal. O(n log n).
//!
//! [1] L. A. Belady, "A Study of Replacement Algorithms for a Virtual-Storage Computer", IBM
//! Systems Journal 5(2), 1966.

use std::collections::BinaryHeap;

/// Returns how many of `requests` are hits at best, in a cache of `size` entries.
pub(crate) fn hits(requests: &[u32], size: u64) -> u64 {
    let next = next_uses(requests);
    let keys = requests.iter().max().map_or(0, |&key| key as usize + 1);
    // For each cached key, the index of its next request.
    let mut held: Vec<Option<usize>> = vec![None; keys];
    // The next requests again, latest first. An item is stale once its key has been requested.
    let mut queue: BinaryHeap<(usize, u32)> = BinaryHeap::new();
    let (mut count, mut hits) = (0, 0);
    for (&key, &coming) in requests.iter().zip(&next) {
        let is_hit = held[key as usize].take().is_some();
        hits += u64::from(is_hit);
        count -= u64::from(is_hit);
        if coming == NEVER {
            continue;
        }
        if count == size {
            while queue.peek().is_some_and(|&(at, other)| held[other as usize] != Some(at)) {
                queue.pop();
            }
            match queue.peek() {
                Some(&(at, other)) if at > coming => {
                    queue.pop();
                    held[other as usize] = None;
                    count -= 1;
                }
                _ => continue,
            }
        }
        held[key as usize] = Some(coming);
        queue.push((coming, key));
        count += 1;
    }
    hits
}

/// Returns for each request the index of the next request for the same key.
fn next_uses(requests: &[u32]) -> Vec<usize> {
    let keys = requests.iter().max().map_or(0, |&key| key as usize + 1);
    let (mut next, mut seen) = (vec![NEVER; requests.len()], vec![NEVER; keys]);
    for (at, &key) in requests.iter().enumerate().rev() {
        next[at] = seen[key as usize];
        seen[key as usize] = at;
    }
    next
}

const NEVER: usize = usize::MAX;

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::hits;

    /// Brute force: tries every choice at every miss. `held` is a bit set of the cached keys.
    fn best(requests: &[u32], size: u32, held: u32, known: &mut HashMap<(usize, u32), u64>) -> u64 {
        let Some((&key, rest)) = requests.split_first() else { return 0 };
        let memo = (requests.len(), held);
        if let Some(&best) = known.get(&memo) {
            return best;
        }
        let bit = 1 << key;
        let found = if held & bit != 0 {
            1 + best(rest, size, held, known)
        } else if held.count_ones() < size {
            best(rest, size, held | bit, known).max(best(rest, size, held, known))
        } else {
            let victims = (0..32).map(|other| 1 << other).filter(|other| held & other != 0);
            let evicting =
                victims.map(|victim| best(rest, size, held & !victim | bit, known)).max();
            evicting.unwrap_or(0).max(best(rest, size, held, known))
        };
        known.insert(memo, found);
        found
    }

    #[test]
    fn belady_equals_the_brute_force_optimum() {
        let mut state = 1_u32;
        for round in 0..400 {
            let keys = 2 + round % 7;
            let requests: Vec<u32> = (0..40)
                .map(|_| {
                    state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                    (state >> 16) % keys
                })
                .collect();
            for size in 1..=keys {
                let expected = best(&requests, size, 0, &mut HashMap::new());
                assert_eq!(hits(&requests, u64::from(size)), expected, "{size} of {requests:?}");
            }
        }
    }

    #[test]
    fn belady_hits_9_of_10_looping_keys_in_a_cache_of_9() {
        let requests: Vec<u32> = (0..1000).map(|at| at % 10).collect();
        assert_eq!(hits(&requests, 9), 99 * 9);
        assert_eq!(hits(&[], 3), 0);
    }
}
