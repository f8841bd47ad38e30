//! Sorts pairs of a mark and a slot by mark, with less WebAssembly code than `sort_unstable`.

use alloc::vec;
use alloc::vec::Vec;

/// Sorts `mark << 32 | slot` by mark, ascending: a radix sort that skips bytes without differences.
pub(crate) fn sort_by_mark(pairs: &mut Vec<u64>) {
    let Some(&first) = pairs.first() else { return };
    let differing = pairs.iter().fold(0, |bits, pair| bits | (pair ^ first));
    let mut sorted = vec![0; pairs.len()];
    for shift in (32..u64::BITS).step_by(8) {
        if differing >> shift == 0 {
            return;
        }
        let mut starts = [0_usize; 256];
        for &pair in pairs.iter() {
            starts[(pair >> shift) as usize & 255] += 1;
        }
        let mut start = 0;
        for count in &mut starts {
            start += core::mem::replace(count, start);
        }
        for &pair in pairs.iter() {
            let to = &mut starts[(pair >> shift) as usize & 255];
            sorted[*to] = pair;
            *to += 1;
        }
        core::mem::swap(pairs, &mut sorted);
    }
}

#[cfg(test)]
mod tests {
    use crate::index::random;

    use super::*;

    #[test]
    fn radix_sorts_as_the_standard_sort_does() {
        let mut draw = random(1);
        for len in [0, 1, 2, 3, 15, 16, 100, 5_000] {
            for range in [1, 2, 1_000, 1 << 30] {
                let pair = |slot| u64::from(draw(range)) << 32 | slot;
                let mut pairs: Vec<u64> = (0..len).map(pair).collect();
                let mut expected = pairs.clone();
                expected.sort_unstable();
                sort_by_mark(&mut pairs);
                assert_eq!(pairs, expected, "{len} pairs with marks below {range}");
            }
        }
    }
}
