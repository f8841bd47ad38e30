//! The error of a refused insert.

use core::fmt;

/// The pair that [`Cache::try_insert`](super::Cache::try_insert) refused, because it exceeds the
/// weight limit or the policy does not admit it. Any previous value of the key has been removed;
/// nothing else has changed.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct TooHeavy<K, V> {
    /// The refused key.
    pub key: K,
    /// The refused value.
    pub value: V,
    /// The weight of the entry.
    pub weight: u64,
}

// Not derived, so that `K` and `V` need not implement `Debug`.
impl<K, V> fmt::Debug for TooHeavy<K, V> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("TooHeavy").field("weight", &self.weight).finish_non_exhaustive()
    }
}

impl<K, V> fmt::Display for TooHeavy<K, V> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "an entry of weight {} exceeds max_weight, or the policy did not admit it",
            self.weight
        )
    }
}

impl<K, V> core::error::Error for TooHeavy<K, V> {}
