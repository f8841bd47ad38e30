//! A reference implementation of `adaptive`'s statistics for each class and age, and of the ranks
//! derived from them.
//!
//! The floating-point operations are in the same order as in the policy, since another order would
//! round differently.

pub(super) const CLASSES: usize = 32;
const BINS: usize = 24;

/// The age in ticks at which each bin starts, followed by the end of the last bin.
const BIN_STARTS: [u16; BINS + 1] = [
    0, 2, 3, 4, 7, 9, 12, 17, 22, 28, 37, 47, 60, 77, 98, 124, 158, 200, 252, 319, 403, 508, 642,
    809, 1_020,
];

/// The usage history of a key.
#[derive(Clone, Copy)]
pub(super) struct Uses {
    /// The number of reuses, up to 7.
    pub(super) count: usize,
    /// How long the key was unused before its last use, on a scale from 0 to 3.
    pub(super) gap: usize,
    /// The tick of the last use.
    pub(super) last: u64,
}

impl Uses {
    fn bin(self, now: u64) -> usize {
        let has_begun = |start: &u16| u64::from(*start) <= now - self.last;
        BIN_STARTS[..BINS].iter().rposition(has_begun).expect("the first begins at 0")
    }
}

#[derive(Clone, Copy, Default)]
struct Cell {
    reuses: f32,
    exposure: f32,
    rank: i32,
}

#[derive(Default)]
pub(super) struct Worth {
    cells: [[Cell; BINS]; CLASSES],
}

impl Worth {
    pub(super) fn rank(&self, uses: Uses, now: u64) -> i32 {
        self.cells[4 * uses.count + uses.gap][uses.bin(now)].rank
    }

    /// Counts a reuse, and returns the key's updated history.
    pub(super) fn reuse(&mut self, uses: Uses, now: u64) -> Uses {
        self.cell(uses, now).reuses += 1.0;
        let age = now - uses.last;
        let count = if age >= 200 { uses.count / 2 } else { uses.count };
        let gap = [7, 37, 158].into_iter().filter(|&end| age >= end).count();
        Uses { count: (count + 1).min(7), gap, last: now }
    }

    pub(super) fn expose(&mut self, uses: Uses, now: u64, requests: f32) {
        self.cell(uses, now).exposure += requests;
    }

    /// Ranks the cells of a class, for a cache of `entries` and ticks of `span` requests.
    pub(super) fn learn(&mut self, class: usize, (entries, span): (f32, f32)) {
        let (cells, count) = (&mut self.cells[class], class / 4);
        // For each bin: the probability that a key passes through it unused, and its expected stay.
        let mut passages = Vec::new();
        for (bin, cell) in cells.iter().enumerate() {
            let [start, end] = [bin, bin + 1].map(|bin| f32::from(BIN_STARTS[bin]) * span);
            let assumed = match count {
                0 => 0.05 / entries,
                _ => (1.0 + (count - 1) as f32 * 0.17) / (entries + end / 2.0),
            };
            let chance = (cell.reuses + 2.5) / (cell.exposure + 2.5 / assumed);
            let unused = 1.0 / (1.0 + chance * (end - start));
            passages.push((unused, unused * (end - start)));
        }
        for (bin, cell) in cells.iter_mut().enumerate() {
            let worth = hits_a_request(&passages[bin..]) * entries;
            cell.rank = (logarithm(worth) - logarithm(1.0 / 512.0)).clamp(0, 255);
        }
    }

    pub(super) fn decay(&mut self, class: usize, factor: f32) {
        for cell in &mut self.cells[class] {
            cell.reuses = cell.reuses * factor + 1e-9;
            cell.exposure = cell.exposure * factor + 1e-9;
        }
    }

    fn cell(&mut self, uses: Uses, now: u64) -> &mut Cell {
        &mut self.cells[4 * uses.count + uses.gap][uses.bin(now)]
    }
}

/// Returns a key's expected hits per request of cache time, if it is kept for the optimal time.
fn hits_a_request(passages: &[(f32, f32)]) -> f32 {
    let (mut still_unused, mut time, mut best) = (1.0, 0.0, 0.0);
    for &(unused, stay) in passages {
        time += still_unused * stay;
        still_unused = still_unused * unused + 1e-9;
        best = f32::max(best, (1.0 - still_unused) / time);
    }
    best
}

/// Approximates 16 × log₂(`number`), with sixteen linear steps between two powers of two.
pub(super) fn logarithm(number: f32) -> i32 {
    if number < f32::MIN_POSITIVE {
        return -127 * 16;
    }
    let doublings = f64::from(number).log2().floor();
    let rest = f64::from(number) / doublings.exp2() - 1.0;
    (16.0 * (doublings + rest)).floor() as i32
}
