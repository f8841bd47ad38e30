//! The log of uses that the policy was not told of yet.

/// Slots whose entries were used since the policy was told of uses, in their order.
#[derive(Debug, Clone)]
pub(super) struct UseLog {
    pub(super) slots: [u32; LOG_LEN],
    pub(super) len: usize,
}

/// How many uses there are when the policy is told at the latest.
pub(super) const LOG_LEN: usize = 64;

impl UseLog {
    /// Returns no uses.
    pub(super) const fn new() -> Self {
        Self { slots: [0; LOG_LEN], len: 0 }
    }

    /// Returns how many there are.
    pub(super) const fn len(&self) -> usize {
        self.len
    }
}
