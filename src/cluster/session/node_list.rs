//! Compares the list of nodes of a client with that of the other clients.

use super::host::Host;
use crate::wire::{Encoder, KnownNodes, Reply};

impl Host {
    /// Answers a `TC.NODES`, which replaces an earlier one. Returns whether the list is accepted.
    pub(super) fn join(
        &mut self,
        session: u64,
        wall_ms: u64,
        known: &KnownNodes<'_>,
        out: &mut Encoder<'_>,
    ) -> bool {
        self.leave(session);
        let joined = self.with_agreement(|agreement| agreement.join(wall_ms, known));
        let agrees = joined.is_ok();
        if let Some(peer) = self.peer_mut(session) {
            peer.has_joined = joined == Ok(true);
            peer.refusal = joined.err().unwrap_or_default();
        }
        if agrees {
            out.ok();
        } else {
            self.subscribe(session, None);
            self.refuse(session, out);
        }
        agrees
    }

    /// Writes why a session is refused: it has another list of nodes, or has not sent the epoch.
    pub(super) fn refuse(&mut self, session: u64, out: &mut Encoder<'_>) {
        let epoch = self.replica_config().epoch;
        match self.peer_mut(session) {
            Some(peer) if !peer.refusal.is_empty() => out.error(&peer.refusal),
            _ => Reply::Epoch { epoch }.encode(out),
        }
    }
}
