//! The statistics of a host, or of all hosts of a node together.

/// Counts since the start of the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HostStats {
    /// Open connections.
    pub sessions: u64,
    /// Connections since the start.
    pub opened: u64,
    /// Connections that were refused because there were too many.
    pub turned_away: u64,
    /// Commands, with those that were refused.
    pub commands: u64,
    /// Logins with a wrong token.
    pub wrong_logins: u64,
    /// Reads that found an entry.
    pub hits: u64,
    /// Reads that found none.
    pub misses: u64,
    /// Pushes that were queued.
    pub pushes: u64,
    /// Pushes that were dropped because the subscriber did not read fast enough.
    pub skipped: u64,
}

/// The statistics and sizes of one or more hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HostTotals {
    /// The statistics.
    pub stats: HostStats,
    /// The number of entries.
    pub held: u64,
    /// The number of keys whose values are gone.
    pub gone: u64,
    /// The maximum number of entries.
    pub entries: u64,
    /// The maximum size in bytes.
    pub weight: u64,
}

#[cfg(feature = "node")]
impl HostTotals {
    const LEN: usize = 13;

    fn numbers(&mut self) -> [&mut u64; Self::LEN] {
        let Self { stats, held, gone, entries, weight } = self;
        let HostStats { sessions, opened, turned_away, commands, .. } = stats;
        let HostStats { wrong_logins, hits, misses, pushes, skipped, .. } = stats;
        [
            sessions,
            opened,
            turned_away,
            commands,
            wrong_logins,
            hits,
            misses,
            pushes,
            skipped,
            held,
            gone,
            entries,
            weight,
        ]
    }

    /// Adds the totals of another host.
    pub fn add(&mut self, mut other: Self) {
        for (sum, number) in self.numbers().into_iter().zip(other.numbers()) {
            *sum += *number;
        }
    }

    pub(super) fn to_bytes(mut self) -> alloc::vec::Vec<u8> {
        self.numbers().into_iter().flat_map(|number| number.to_le_bytes()).collect()
    }

    /// Returns the totals from their bytes.
    pub fn from_bytes(bytes: &[u8]) -> Self {
        let mut tally = Self::default();
        for (number, bytes) in tally.numbers().into_iter().zip(bytes.as_chunks().0) {
            *number = u64::from_le_bytes(*bytes);
        }
        tally
    }
}
