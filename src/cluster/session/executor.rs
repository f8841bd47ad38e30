//! Executes commands for sessions of other hosts, when several hosts share the keys of a node.
//!
//! Each host has its own thread, and each connection is a session of one host. Commands on keys of
//! another host are executed there by a [`ShardExecutor`], which returns the replies. Commands
//! about all keys are sent to all hosts, whose `HostTotals` are added. Changes are passed on to
//! the sessions of other hosts as [`Invalidations`].

use alloc::vec::Vec;
use std::sync::{Arc, Mutex};

use super::access::Trust;
use super::agreement::Agreement;
use super::host::Host;
use super::info;
use super::prefetch::Prefetcher;
use super::shard::{Invalidations, ShardPlacement};
use super::state::SessionState;
use crate::cluster::wire::{Client, Command, Decoder, Protocol};

/// Executes commands of sessions that belong to other hosts.
#[derive(Debug)]
pub struct ShardExecutor {
    decoder: Decoder,
}

/// A session of another host.
#[derive(Debug, Clone, Copy)]
pub struct RemoteSession {
    /// The number of the session.
    pub session: u64,
    /// The protocol of the replies.
    pub protocol: Protocol,
}

/// A sequence of complete replies.
#[derive(Debug, Default)]
pub struct Replies {
    bytes: Vec<u8>,
    ends: Vec<u32>,
    taken: usize,
}

impl Default for ShardExecutor {
    fn default() -> Self {
        Self { decoder: Decoder::of_commands() }
    }
}

impl ShardExecutor {
    /// Executes the commands in `input`, which the session has already checked, and removes them
    /// from it. Stops when the replies have `room` bytes.
    ///
    /// The reply to `INFO` is a `HostTotals` as bytes, that to `CLIENT LIST` its lines. `HELLO`
    /// has no reply; it changes the protocol of the later ones.
    pub fn receive(
        &mut self,
        host: &mut Host,
        remote: &mut RemoteSession,
        wall_ms: u64,
        input: &mut &[u8],
        room: usize,
    ) -> Replies {
        // The initial capacity suits a pipeline.
        let (bytes, ends) = (Vec::with_capacity(512), Vec::with_capacity(16));
        let mut replies = Replies { bytes, ends, taken: 0 };
        let mut prefetcher = Prefetcher::default();
        // The host of the session has checked its token, database and greeting for each command.
        let mut session = SessionState::new(remote.session, Trust::Known, remote.protocol);
        session.has_greeted = true;
        while replies.bytes.len() < room {
            prefetcher.ahead(host, input);
            let Ok(Some(frame)) = self.decoder.decode(input) else { break };
            let out = &mut session.encoder(&mut replies.bytes);
            match Command::parse(frame) {
                Ok(Command::Hello { protocol, .. }) => {
                    remote.protocol = protocol.unwrap_or(remote.protocol);
                    session.protocol = remote.protocol;
                    continue;
                }
                Ok(Command::Info { .. }) => out.bulk(&host.totals().to_bytes()),
                Ok(Command::Client(Client::List)) => out.bulk(info::list(host, wall_ms).as_bytes()),
                Ok(command) => session.run(host, wall_ms, command, frame, &mut replies.bytes),
                Err(error) => error.encode(out),
            }
            replies.ends.push(replies.bytes.len() as u32);
        }
        replies
    }
}

impl Replies {
    /// Whether all replies were taken.
    pub fn is_empty(&self) -> bool {
        self.taken == self.ends.len()
    }

    /// Returns the length of all replies, with those that were taken.
    pub const fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the next reply; empty if there is none.
    pub fn take(&mut self) -> &[u8] {
        let start = self.taken.checked_sub(1).map_or(0, |last| self.ends[last]);
        let Some(&end) = self.ends.get(self.taken) else { return &[] };
        self.taken += 1;
        &self.bytes[start as usize..end as usize]
    }

    /// Appends later replies.
    pub fn append(&mut self, later: Self) {
        if self.is_empty() {
            *self = later;
            return;
        }
        let start = self.bytes.len() as u32;
        self.bytes.extend_from_slice(&later.bytes);
        self.ends.extend(later.ends.iter().map(|end| start + end));
    }
}

impl Host {
    /// Makes this host one of several that share the keys of a node, with unique session numbers.
    /// Call this before the first session is opened.
    pub fn set_shard(&mut self, place: ShardPlacement) {
        self.shard.place = place;
    }

    /// Shares the check of the clients' lists of nodes with the other hosts.
    pub fn share_agreement(&mut self, agreement: Arc<Mutex<Agreement>>) {
        self.shard.agreement = Some(agreement);
    }

    /// Whether sessions of this host have subscribed to changes.
    pub const fn has_subscribers(&self) -> bool {
        self.subscribers > 0
    }

    /// Sets whether sessions of other hosts have subscribed to changes.
    pub const fn set_remote_subscribers(&mut self, exist: bool) {
        self.shard.has_remote_subscribers = exist;
    }

    /// Whether there are changes for other hosts.
    pub const fn has_changes(&self) -> bool {
        !self.shard.changes.is_empty()
    }

    /// Returns the changes for other hosts since the last call.
    pub fn take_changes(&mut self) -> Invalidations {
        core::mem::take(&mut self.shard.changes)
    }

    /// Sends the changes of another host to the sessions of this one.
    pub fn push_changes(&mut self, wall_ms: u64, changes: &Invalidations) {
        for (from, change) in &changes.0 {
            self.queue_pushes(*from, wall_ms, Some(change));
        }
    }

    /// Tells the sessions of this host that changes were lost.
    pub fn push_gap(&mut self, wall_ms: u64) {
        self.queue_pushes(0, wall_ms, None);
    }
}
