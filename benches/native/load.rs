//! Generates the requested keys. They are seeded, so every contestant gets the same keys.

/// The number of keys between two clock readings.
pub(crate) const BATCH: usize = 1 << 16;

/// Makes batches of keys outside the timed parts.
pub(crate) struct Load {
    keys: Vec<u64>,
    draw: Draw,
    state: u64,
}

/// How the next number is chosen.
enum Draw {
    /// Sequential numbers, so every key is new.
    New(u64),
    /// A Zipf distribution, sampled by searching these cumulative weights.
    Zipf(Vec<f64>),
}

impl Load {
    /// Returns the workload for `operation` on a cache of `entries`.
    pub(crate) fn new(operation: &str, entries: u64) -> Self {
        let draw = match operation {
            "hit" => Draw::Zipf(sums(entries)),
            "mix" => Draw::Zipf(sums(4 * entries)),
            _ => Draw::New(entries),
        };
        Self { keys: vec![0; BATCH], draw, state: 0x2545_f491_4f6c_dd1d }
    }

    /// Returns the next batch.
    pub(crate) fn next(&mut self) -> &[u64] {
        for at in 0..BATCH {
            let uniform = self.uniform();
            let number = match &mut self.draw {
                Draw::New(next) => {
                    *next += 1;
                    *next
                }
                Draw::Zipf(sums) => {
                    let wanted = uniform * sums[sums.len() - 1];
                    sums.partition_point(|&sum| sum < wanted) as u64
                }
            };
            self.keys[at] = key(number);
        }
        &self.keys
    }

    /// Returns a random number from 0 to 1, using xorshift64.
    fn uniform(&mut self) -> f64 {
        self.state ^= self.state << 13;
        self.state ^= self.state >> 7;
        self.state ^= self.state << 17;
        (self.state >> 11) as f64 / (1_u64 << 53) as f64
    }
}

/// Scrambles a number into a key, so that popular keys are not adjacent.
pub(crate) fn key(number: u64) -> u64 {
    number.wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// Returns the cumulative weights of a Zipf distribution with exponent 0.99.
fn sums(count: u64) -> Vec<f64> {
    let mut sum = 0.0;
    let add = |rank| {
        sum += f64::powf(rank as f64, -0.99);
        sum
    };
    (1..=count).map(add).collect()
}

/// Scrambles a number: the finaliser of splitmix64.
pub(crate) fn mix(number: u64) -> u64 {
    let mixed = (number ^ number >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ mixed >> 31
}

/// Returns a number from 0 to 1 that is always the same for one `seed`.
pub(crate) fn fraction(seed: u64) -> f64 {
    (mix(seed) >> 11) as f64 / (1_u64 << 53) as f64
}

/// Maps a number from 0 to 1 to one of `keys` keys, in a Zipf distribution with exponent 0.9.
pub(crate) fn zipf(chance: f64, keys: f64) -> u64 {
    (1.0 + chance * (keys.powf(0.1) - 1.0)).powi(10) as u64
}
