//! What `adaptive` counts of each class and age, and the ranks that follow from it.
//!
//! Sums and products are in the order of the policy's, since another order rounds otherwise.

pub(super) const CLASSES: usize = 32;
const BINS: usize = 24;

/// The first age of each bin, in ticks, and the end of the last.
const BIN_STARTS: [u16; BINS + 1] = [
    0, 2, 3, 4, 7, 9, 12, 17, 22, 28, 37, 47, 60, 77, 98, 124, 158, 200, 252, 319, 403, 508, 642,
    809, 1_020,
];

/// What is known of a key.
#[derive(Clone, Copy)]
pub(super) struct Uses {
    /// How often it was used again, up to 7.
    pub(super) count: usize,
    /// How long it was unused before the last use, from 0 to 3.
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

    /// Counts a reuse, and returns what is known of the key then.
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
        // Of a key that enters a bin: the chance that it leaves it unused, and how long it stays.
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

/// Returns the hits of a key by the time that it is kept, if it is kept as long as is best.
fn hits_a_request(passages: &[(f32, f32)]) -> f32 {
    let (mut still_unused, mut time, mut best) = (1.0, 0.0, 0.0);
    for &(unused, stay) in passages {
        time += still_unused * stay;
        still_unused = still_unused * unused + 1e-9;
        best = f32::max(best, (1.0 - still_unused) / time);
    }
    best
}

/// Returns 16 for each doubling from 1, and sixteen even steps between two doublings.
pub(super) fn logarithm(number: f32) -> i32 {
    if number < f32::MIN_POSITIVE {
        return -127 * 16;
    }
    let doublings = f64::from(number).log2().floor();
    let rest = f64::from(number) / doublings.exp2() - 1.0;
    (16.0 * (doublings + rest)).floor() as i32
}
