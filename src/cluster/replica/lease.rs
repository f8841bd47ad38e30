//! Leases: which client loads a missing key.
//!
//! A lease is no lock, and two loads are harmless. So a node that has restarted or has too many
//! leases grants every request.

use crate::index::NameMap;
use crate::wire::Reply;

#[derive(Debug, Default)]
pub(super) struct Leases {
    granted: NameMap<GrantedLease>,
}

#[derive(Debug)]
struct GrantedLease {
    holder: u64,
    until_ms: u64,
}

impl Leases {
    /// Grants the lease for `key` to `holder` until `until_ms`, unless another client has it. A
    /// holder returns its lease by asking for one that has already ended. O(n).
    pub(super) fn ask(&mut self, key: &[u8], holder: u64, now_ms: u64, until_ms: u64) -> Reply {
        let lease = self.granted.get(key).filter(|lease| lease.until_ms > now_ms);
        if let Some(lease) = lease.filter(|lease| lease.holder != holder) {
            return Reply::Denied { until_ms: lease.until_ms };
        }
        if until_ms <= now_ms {
            self.granted.remove(key);
            return Reply::Granted;
        }
        if self.granted.len() >= LEASES_MAX {
            self.granted.retain(|lease| lease.until_ms > now_ms);
        }
        if self.granted.len() < LEASES_MAX {
            self.granted.insert(key, GrantedLease { holder, until_ms });
        }
        Reply::Granted
    }
}

/// The maximum number of leases. Beyond that, every request is granted.
const LEASES_MAX: usize = 1024;
