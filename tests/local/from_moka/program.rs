//! Random programs, in moka's terms.
//!
//! Each call is a *step*, and takes one second of the port's clock. Lifetimes are whole hours, so
//! only those of zero end during a program. The others are compared as deadlines (`timeline`).

use std::sync::{Arc, Mutex};
use std::time::Duration;

use moka::notification::RemovalCause;

use crate::random::Dice;

pub(crate) type Key = u8;

/// A value is twice the number of the step that wrote it, plus one for a write during a load or
/// compute.
pub(crate) type Value = u64;

/// The arguments of a listener call.
pub(crate) type Removal = (Key, Value, RemovalCause);

pub(crate) type Log = Arc<Mutex<Vec<Removal>>>;

pub(crate) const HOUR: Duration = Duration::from_secs(3600);

const KEYS: u8 = 5;
const STEPS: u64 = 100;

/// Which pair of caches runs a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flavour {
    Sync,
    Future,
}

pub(crate) struct Program {
    pub(crate) settings: Settings,
    pub(crate) calls: Vec<Call>,
}

/// The options of moka's builder.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) time_to_live: Option<Duration>,
    pub(crate) time_to_idle: Option<Duration>,
    pub(crate) expiry: Expiry,
}

/// The methods of moka's `Expiry` that return [`Settings::lifetime`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Expiry {
    None,
    Create,
    CreateAndUpdate,
    /// Like `CreateAndUpdate`, but some lifetimes are zero.
    CreateAndUpdateWithZero,
    /// `expire_after_create`, `expire_after_update` and `expire_after_read`.
    All,
    /// Like `All`, with the same lifetime for all values.
    AllConstant,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Call {
    Get(Key),
    ContainsKey(Key),
    Write(Write),
    Remove(Key),
    /// Invalidates the entries whose values are multiples of this number.
    InvalidateEntriesIf(u64),
    Iter,
    /// Reads `entry_count` and `weighted_size`.
    Count,
    Load(Load),
    Compute(Compute),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Write {
    Insert(Key, Value),
    Invalidate(Key),
    InvalidateAll,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Load {
    pub(crate) method: LoadMethod,
    pub(crate) key: Key,
    pub(crate) value: Value,
    /// Whether a loader that can fail or find nothing does so.
    pub(crate) fails: bool,
    /// A write to the key while the loader runs.
    pub(crate) meanwhile: Option<Write>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum LoadMethod {
    GetWith,
    GetWithByRef,
    TryGetWith,
    TryGetWithByRef,
    OptionallyGetWith,
    OrInsertWith,
    OrTryInsertWith,
    OrOptionallyInsertWith,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Compute {
    pub(crate) method: ComputeMethod,
    pub(crate) key: Key,
    pub(crate) value: Value,
    /// A write to the key while the closure runs.
    pub(crate) meanwhile: Option<Write>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ComputeMethod {
    /// `and_compute_with`, with each `Op`.
    Put,
    Remove,
    Nop,
    /// `and_try_compute_with`, which puts or fails.
    TryPut,
    TryFail,
    AndUpsertWith,
    /// Replaces values that are multiples of four.
    OrInsertWithIf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    Nothing,
    /// A value, and its deadline before the read, in seconds of the port's clock.
    Found(Value, Option<u64>),
    Contains(bool),
    Removed(Option<Value>),
    /// The value of each key.
    Entries([Option<Value>; KEYS as usize]),
    Counts {
        entries: u64,
        weight: u64,
    },
    /// Only calls that return an `Entry` know `is_fresh`.
    Loaded {
        value: Option<Value>,
        has_run: bool,
        is_fresh: Option<bool>,
    },
    Computed(Computed),
}

/// A `CompResult`, or the error of `and_try_compute_with`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Computed {
    StillNone,
    Unchanged(Value),
    Inserted(Value),
    ReplacedWith(Value),
    Removed(Value),
    Failed,
}

impl Program {
    pub(crate) fn new(seed: u64) -> Self {
        let mut dice = Dice::new(seed);
        let settings = Settings::new(&mut dice);
        let mut calls: Vec<_> =
            (0..STEPS).map(|step| Call::new(&mut dice, settings, step)).collect();
        // In the end, every stored value has reached the listener.
        calls.extend((0..KEYS).map(|key| Call::Write(Write::Invalidate(key))));
        Self { settings, calls }
    }
}

impl Settings {
    fn new(dice: &mut Dice) -> Self {
        use Expiry::{All, AllConstant, Create, CreateAndUpdate, CreateAndUpdateWithZero};
        let all =
            [Expiry::None, Create, CreateAndUpdate, CreateAndUpdateWithZero, All, AllConstant];
        let expiry = pick(dice, &all);
        // These durations differ from all `Expiry` lifetimes, since moka ignores a lifetime that
        // equals the remaining time.
        let spans = [None, Some(3 * HOUR), Some(4 * HOUR)];
        let (time_to_live, time_to_idle) = (pick(dice, &spans), pick(dice, &spans));
        Self {
            // `update` also keeps the deadline that an overwrite restarts in moka.
            time_to_live: time_to_live.filter(|_| expiry != Create),
            time_to_idle: time_to_idle.filter(|_| expiry != AllConstant),
            expiry,
        }
    }

    /// Returns the lifetime that the `Expiry` gives a value.
    pub(crate) fn lifetime(self, value: Value) -> Duration {
        let hours = match self.expiry {
            Expiry::AllConstant => 2,
            Expiry::CreateAndUpdateWithZero => [0, 1, 24][value as usize % 3],
            _ => [1, 2, 24][value as usize % 3],
        };
        hours * HOUR
    }

    pub(crate) fn expires_at_once(self, value: Value) -> bool {
        self.lifetime(value).is_zero()
    }
}

impl Call {
    fn new(dice: &mut Dice, settings: Settings, step: u64) -> Self {
        let (key, value) = (dice.below(KEYS.into()) as Key, 2 * step);
        let writes = [Write::Insert(key, value + 1), Write::Invalidate(key), Write::InvalidateAll];
        let write = pick(dice, &writes);
        let meanwhile = (dice.below(4) == 0).then_some(write);
        match dice.below(40) {
            0..10 => Self::Get(key),
            10..15 => Self::Write(Write::Insert(key, value)),
            15..17 => Self::Write(Write::Invalidate(key)),
            17 => Self::Write(Write::InvalidateAll),
            18 => Self::InvalidateEntriesIf(dice.between(3, 5)),
            19..22 => Self::Remove(key),
            22 => Self::ContainsKey(key),
            // Both libraries count expired entries until they are freed.
            23 if settings.expiry != Expiry::CreateAndUpdateWithZero => Self::Count,
            23 | 24 => Self::Iter,
            25..33 => {
                let (method, fails) = (pick(dice, &LOAD_METHODS), dice.below(4) == 0);
                Self::Load(Load { method, key, value, fails, meanwhile })
            }
            _ => {
                let method = pick(dice, &COMPUTE_METHODS);
                let returns_put = method == ComputeMethod::Put && settings.expiry != Expiry::Create;
                let meanwhile = meanwhile.filter(|_| returns_put);
                Self::Compute(Compute { method, key, value, meanwhile })
            }
        }
    }
}

impl Load {
    /// Returns the result of an optional loader: the value, or `None` if the load fails.
    pub(crate) fn found(self) -> Option<Value> {
        (!self.fails).then_some(self.value)
    }
}

impl Answer {
    pub(crate) fn entries(pairs: impl Iterator<Item = (Key, Value)>) -> Self {
        let mut values = [None; KEYS as usize];
        for (key, value) in pairs {
            assert_eq!(values[usize::from(key)].replace(value), None, "{key} appears twice");
        }
        Self::Entries(values)
    }
}

pub(crate) fn weight(value: Value) -> u32 {
    value as u32 % 7
}

fn pick<T: Copy>(dice: &mut Dice, all: &[T]) -> T {
    all[dice.below(all.len() as u64) as usize]
}

const LOAD_METHODS: [LoadMethod; 8] = [
    LoadMethod::GetWith,
    LoadMethod::GetWithByRef,
    LoadMethod::TryGetWith,
    LoadMethod::TryGetWithByRef,
    LoadMethod::OptionallyGetWith,
    LoadMethod::OrInsertWith,
    LoadMethod::OrTryInsertWith,
    LoadMethod::OrOptionallyInsertWith,
];

const COMPUTE_METHODS: [ComputeMethod; 7] = [
    ComputeMethod::Put,
    ComputeMethod::Remove,
    ComputeMethod::Nop,
    ComputeMethod::TryPut,
    ComputeMethod::TryFail,
    ComputeMethod::AndUpsertWith,
    ComputeMethod::OrInsertWithIf,
];
