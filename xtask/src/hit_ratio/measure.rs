//! Replays a trace at each size and under each policy, through the crate or the package.

use std::collections::BTreeSet;
use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::path::Path;
use std::process::{self, Command, Stdio};
use std::sync::{Mutex, OnceLock};
use std::{fs, thread};

use tidecache::{CacheBuilder, ManualClock, PolicyKind};

use crate::json::json_string;
use crate::options::{Options, Size};
use crate::reference::Reference;
use crate::trace::{Trace, root};

/// The default cache sizes in percent, for a trace that is not in reference.csv.
const USUAL: [f64; 5] = [1.0, 5.0, 10.0, 25.0, 50.0];

/// The cache sizes of a curve, in percent.
const CURVE: [f64; 14] =
    [0.1, 0.2, 0.5, 1.0, 2.0, 3.5, 5.0, 7.5, 10.0, 15.0, 25.0, 40.0, 60.0, 80.0];

/// The results of all chosen policies on a trace at one size.
pub(crate) struct Row<'a> {
    pub(crate) trace: &'a Trace,
    /// The cache size in entries, or in weight if the trace has weights.
    pub(crate) size: u64,
    /// False for a size that only the curve needs.
    pub(crate) is_in_table: bool,
    pub(crate) cells: Vec<Cell>,
}

/// The result of one policy, averaged over its seeds.
pub(crate) struct Cell {
    pub(crate) policy: PolicyKind,
    pub(crate) hit_ratio: f64,
    /// The fraction of the requests' weight that was hit, where there are weights.
    pub(crate) byte_hit_ratio: Option<f64>,
}

/// The parameters of one replay.
pub(crate) struct Job {
    pub(crate) size: u64,
    pub(crate) policy: PolicyKind,
    pub(crate) seed: u32,
}

/// The hits of a replay, and their weight.
type Hits = (u64, u64);

/// Replays `trace` according to `options`, and returns a row for each size, the smallest first.
pub(crate) fn rows<'a>(
    options: &Options,
    trace: &'a Trace,
    reference: &Reference,
) -> Result<Vec<Row<'a>>, String> {
    let (in_table, sizes) = sizes(options, trace, reference);
    let seeds = |policy: PolicyKind| if policy.knows_hashes() { options.seeds } else { 1 };
    let mut jobs = Vec::new();
    for &size in &sizes {
        if trace.weights.is_none() && u32::try_from(size).is_err() {
            return Err(format!("{size} entries are too many to count"));
        }
        for &policy in &options.policies {
            jobs.extend((0..seeds(policy)).map(|at| Job { size, policy, seed: spread(at) }));
        }
    }
    let hits = if options.through_npm {
        replay_in_node(trace, &jobs)?
    } else {
        in_parallel(&jobs, |job| replay(trace, job))
    };
    let mut hits = hits.into_iter();
    let (requests, all_weight) = (trace.requests.len() as u64, trace.weight().max(1));
    let mut cell = |&policy: &PolicyKind| {
        let own = hits.by_ref().take(seeds(policy) as usize);
        let (count, weight) = own.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        let mean = |sum: u64, of: u64| sum as f64 / (of * u64::from(seeds(policy))) as f64;
        let byte_hit_ratio = trace.weights.is_some().then(|| mean(weight, all_weight));
        Cell { policy, hit_ratio: mean(count, requests), byte_hit_ratio }
    };
    let row = |size| {
        let cells = options.policies.iter().map(&mut cell).collect();
        Row { trace, size, is_in_table: in_table.contains(&size), cells }
    };
    Ok(sizes.into_iter().map(row).collect())
}

/// Returns the cache sizes for the table, and their union with the sizes for the curve.
fn sizes(options: &Options, trace: &Trace, reference: &Reference) -> (Vec<u64>, BTreeSet<u64>) {
    let of_percent = |percent| Size::Percent(percent).on(trace);
    let given: Vec<u64> = options.sizes.iter().map(|size| size.on(trace)).collect();
    let mut choices = [given, reference.sizes(&trace.name)].into_iter();
    let in_table = choices.find(|sizes| !sizes.is_empty());
    let in_table = in_table.unwrap_or_else(|| USUAL.map(of_percent).to_vec());
    let mut all: BTreeSet<u64> = in_table.iter().copied().collect();
    if options.curve.is_some() && options.sizes.is_empty() {
        all.extend(CURVE.map(of_percent));
    }
    (in_table, all)
}

/// Derives a 32-bit seed from `number` with Murmur3's finalizer.
fn spread(number: u32) -> u32 {
    let mut bits = number.wrapping_add(1).wrapping_mul(0x9e37_79b1);
    bits = (bits ^ bits >> 16).wrapping_mul(0x85eb_ca6b);
    bits = (bits ^ bits >> 13).wrapping_mul(0xc2b2_ae35);
    bits ^ bits >> 16
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Applies `work` to all `items` in parallel, on every core.
pub(crate) fn in_parallel<T: Sync, R: Send + Sync>(
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let results: Vec<OnceLock<R>> = items.iter().map(|_| OnceLock::new()).collect();
    let queue = Mutex::new(items.iter().zip(&results));
    let next = || queue.lock().expect("nothing panics with the lock").next();
    thread::scope(|scope| {
        for _ in 0..cores() {
            scope.spawn(|| {
                while let Some((item, result)) = next() {
                    result.get_or_init(|| work(item));
                }
            });
        }
    });
    results.into_iter().filter_map(OnceLock::into_inner).collect()
}

/// Replays a trace through the Rust crate.
pub(crate) fn replay(trace: &Trace, &Job { size, policy, seed }: &Job) -> Hits {
    let builder = CacheBuilder::new().policy(policy).hasher(BuildHasherDefault::<KeyHasher>::new());
    let builder = if trace.weights.is_some() {
        // Scale the weights as the package does, which allows fractions, so that both round alike.
        let shift = 52 - size.ilog2();
        let weigh = move |_: &Key, &weight: &u32| u64::from(weight) << shift;
        builder.max_weight(size << shift).weigher(weigh)
    } else {
        builder.max_entries(size as usize)
    };
    let built = builder.build_with_clock(ManualClock::new());
    let mut cache = built.expect("sizes were checked when they were read");
    let hashes: Vec<u32> = trace.keys.iter().map(|key| hash_of(key, seed)).collect();
    let (mut hits, mut hit_weight) = (0, 0);
    for (at, &number) in trace.requests.iter().enumerate() {
        let key = Key { number, hash: hashes[number as usize] };
        let weight = trace.weights.as_ref().map_or(0, |weights| weights[at]);
        if cache.get(&key).is_some() {
            hits += 1;
            hit_weight += u64::from(weight);
        } else {
            cache.insert(key, weight);
        }
    }
    (hits, hit_weight)
}

/// Returns the hash that `src/ts/base/hash.ts` gives for `key`.
fn hash_of(key: &str, seed: u32) -> u32 {
    let units: Vec<u32> = key.encode_utf16().map(u32::from).collect();
    let (mut even, mut odd) = (seed ^ units.len() as u32, !seed);
    for pair in units.chunks(2) {
        even = (even ^ pair[0]).wrapping_mul(0x9e37_79b1);
        if let Some(&second) = pair.get(1) {
            odd = (odd ^ second).wrapping_mul(0x85eb_ca6b);
        }
    }
    let mut hash = even ^ odd.rotate_left(15);
    hash = (hash ^ (hash >> 16)).wrapping_mul(0x21f0_aaad);
    hash = (hash ^ (hash >> 15)).wrapping_mul(0x735a_2d97);
    hash ^ (hash >> 15)
}

/// A key of a trace with the hash that it has in the package.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Key {
    number: u32,
    hash: u32,
}

impl Hash for Key {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u32(self.hash);
    }
}

/// Widens the hash of a [`Key`] so that the cache narrows it to the same 32 bits again.
#[derive(Default)]
struct KeyHasher(u32);

impl Hasher for KeyHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = u32::from_ne_bytes(bytes.try_into().expect("a key writes one u32"));
    }

    fn finish(&self) -> u64 {
        // The cache multiplies by this constant's modular inverse, and folds the product to 32
        // bits.
        (u64::from(self.0) << 32).wrapping_mul(0x1283_9abe_f774_70bd)
    }
}

/// Replays through the npm package with xtask/js/hit-ratio.mjs, which reads the trace from files.
fn replay_in_node(trace: &Trace, jobs: &[Job]) -> Result<Vec<Hits>, String> {
    let folder = root().join(format!("target/xtask/hit-ratio/{}", process::id()));
    let words = |all: &[u32]| all.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<_>>();
    let keys: Vec<String> = trace.keys.iter().map(|key| json_string(key)).collect();
    let weights = trace.weights.as_deref().unwrap_or_default();
    fs::create_dir_all(&folder)
        .and_then(|()| fs::write(folder.join("requests"), words(&trace.requests)))
        .and_then(|()| fs::write(folder.join("weights"), words(weights)))
        .and_then(|()| fs::write(folder.join("keys"), format!("[{}]", keys.join(","))))
        .map_err(|error| format!("cannot write {}: {error}", folder.display()))?;
    // Jobs are passed as arguments, so batch them to stay within the limit of a command line.
    let batches: Vec<&[Job]> = jobs.chunks(jobs.len().div_ceil(cores()).min(1000)).collect();
    let hits = in_parallel(&batches, |batch| run_node(&folder, batch));
    fs::remove_dir_all(&folder)
        .map_err(|error| format!("cannot remove {}: {error}", folder.display()))?;
    Ok(hits.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
}

fn run_node(folder: &Path, jobs: &[Job]) -> Result<Vec<Hits>, String> {
    let output = Command::new("node")
        .arg(root().join("xtask/js/hit-ratio.mjs"))
        .arg(folder)
        .args(jobs.iter().map(|job| format!("{},{},{}", job.size, job.policy.name(), job.seed)))
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| format!("cannot start node: {error}; install Node 26 or later"))?;
    let parse = |line: &str| {
        let (hits, weight) = line.split_once(' ')?;
        Some((hits.parse().ok()?, weight.parse().ok()?))
    };
    let hits: Option<Vec<_>> = String::from_utf8_lossy(&output.stdout).lines().map(parse).collect();
    let hits = hits.filter(|hits| output.status.success() && hits.len() == jobs.len());
    hits.ok_or("the replay in Node failed; it said why above".into())
}

#[test]
fn the_cache_folds_the_widened_hash_back_to_the_original() {
    for hash in ["", "7", "123456", "naïve"].map(|key| hash_of(key, 99)) {
        let product = KeyHasher(hash).finish().wrapping_mul(0xa651_5d77_94cf_0a95);
        assert_eq!((product >> 32 ^ product) as u32, hash);
    }
}
