//! Counts the replicas of a write by state.

use super::replica::WriteState;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct AckCount {
    /// The write was applied.
    pub(super) applied: usize,
    /// The replica has a newer version.
    pub(super) superseded: usize,
    /// The replica only has a floor, which is not below the version.
    pub(super) forgot: usize,
    /// There is no answer yet.
    pub(super) open: usize,
}

impl AckCount {
    /// Counts one replica. Repeated answers of a replica cannot make a quorum.
    pub(super) fn record(&mut self, state: WriteState) {
        match state {
            WriteState::Applied => self.applied += 1,
            WriteState::Superseded(_) => self.superseded += 1,
            WriteState::Forgot(_) => self.forgot += 1,
            WriteState::Waiting | WriteState::Early(_) => self.open += 1,
            WriteState::Failed(_) => {}
        }
    }
}
