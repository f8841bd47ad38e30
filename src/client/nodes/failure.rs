//! The errors of the coordinator as errors for users: with the ids of nodes, and what they said.

use core::time::Duration;

use super::super::error::{ClientError, NodeFailure, QuorumFailure};
use super::peer::Peer;
use crate::cluster::{Cause, Error, Missing, QuorumError};

/// Returns the error of a request, which had this TTL if it was a write.
pub(super) fn error_of(error: Error, peers: &[Peer], ttl: Duration) -> ClientError {
    let QuorumError { is_write, required, received, causes } = match error {
        Error::Quorum(error) => error,
        Error::TtlTooLong { longest } => return ClientError::TtlTooLong { longest },
        Error::TimeoutTooLong { longest } => return ClientError::TimeoutTooLong { longest },
        Error::TooMany { most } => return ClientError::Busy { limit: most as usize },
    };
    let peer = |missing: &Missing| &peers[missing.node as usize];
    // The coordinator rejects such a TTL itself, unless the request began before the greetings.
    let refusing = causes.iter().filter(|missing| missing.cause == Cause::Refused);
    let longest = refusing.map(|missing| peer(missing).max_ttl).filter(|max| *max < ttl).max();
    if let Some(longest) = longest {
        return ClientError::TtlTooLong { longest };
    }
    let causes = causes.iter().map(|missing| NodeFailure {
        node: peer(missing).id.clone(),
        cause: missing.cause,
        reason: peer(missing).reason.clone(),
        elapsed: missing.elapsed,
    });
    ClientError::Quorum(QuorumFailure { is_write, required, received, causes: causes.collect() })
}
