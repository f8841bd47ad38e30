//! The log of hits that have not been applied to the policy yet.

/// The slots that were hit since the log was last applied, in order.
#[derive(Debug, Clone)]
pub(super) struct HitLog {
    pub(super) slots: [u32; LOG_LEN],
    pub(super) len: usize,
}

/// The capacity of the log.
pub(super) const LOG_LEN: usize = 64;
