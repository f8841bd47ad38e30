//! The statistics of a coordinator.

/// Counts since the start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Reads that were started.
    pub reads: u64,
    /// Reads that asked more than R replicas because those disagreed.
    pub widened: u64,
    /// Reads that waited for a repair.
    pub blocking_repairs: u64,
    /// Records sent to replicas with an older version.
    pub repairs: u64,
    /// Reads sent to another replica because one failed or was silent.
    pub failovers: u64,
    /// Reads sent to another replica because one was slower than usual.
    pub hedges: u64,
    /// Writes stored for a replica that missed them.
    pub hints: u64,
    /// Rounds of writes beyond their first.
    pub second_rounds: u64,
    /// Messages that were not sent because too many were in flight.
    pub busy: u64,
}
