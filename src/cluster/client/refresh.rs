//! One refresh in the cluster for a key whose entry is stale or invalidated.
//!
//! A backend grants no lease for a key that has an entry. So clients in both languages take the
//! lease of a reserved name, read the entry again, and later replace exactly that version. A client
//! whose refresh fails leaves a note for two seconds. Those that waited then serve the stale value,
//! instead of failing one after the other.

use core::time::Duration;

use super::backend::{Backend, Held, Lease};
use super::entry::{Entry, Freshness};
use super::flights::Served;
use super::value::Encoded;
use super::{Client, ClientError, platform};
use crate::cluster::{Consistency, ReplaceKind};

/// The right to replace an entry.
pub(super) struct Refresh {
    pub(super) held: Held,
    /// Whether the entry could be served if the loader fails.
    pub(super) has_fallback: bool,
    _lease: Option<Box<dyn Lease>>,
}

/// What the leader of a flight does next.
pub(super) enum Turn<T> {
    /// Run the loader.
    Load(T),
    /// Return this value instead.
    Serve(Served),
    /// Look the key up again, since it has changed.
    Restart,
}

impl Client {
    /// Waits for the right to refresh a key, unless there is a value to serve before that.
    pub(super) async fn claim_refresh(&self, key: &str) -> Result<Turn<Refresh>, ClientError> {
        let (backend, start) = (self.backend(), platform::now().instant);
        let mut first_note = None;
        loop {
            let lease = backend.try_lease(&self.beside(LEASE, key), self.timeout).await?;
            let (step, read_at) = (self.inner.flights.next_step(), platform::now());
            let Some(Entry { value, version, freshness, .. }) =
                self.read_entry(key, Consistency::Quorum).await?
            else {
                return Ok(Turn::Restart);
            };
            let may_serve = match freshness {
                Freshness::Fresh => true,
                Freshness::WhileRevalidate => lease.is_none(),
                Freshness::IfError if lease.is_none() || first_note.is_some() => {
                    let name = self.beside(FAILURE_NOTE, key);
                    let note = backend.get(&name, Consistency::Quorum, self.timeout).await?;
                    let note = note.map(|note| note.version);
                    *first_note.get_or_insert(note) != note && note.is_some()
                }
                Freshness::IfError | Freshness::Unusable => false,
            };
            if may_serve {
                return Ok(Turn::Serve(Served::found(value, freshness, step)));
            }
            let waited = read_at.instant.saturating_since(start);
            if lease.is_some() || waited > REFRESH_MAX {
                let held = Held { version, read_at, kind: ReplaceKind::Load };
                let has_fallback = freshness != Freshness::Unusable;
                return Ok(Turn::Load(Refresh { held, has_fallback, _lease: lease }));
            }
            platform::pause((waited / 8).max(POLL_MIN).min(POLL_MAX)).await?;
        }
    }

    /// Reports a failed refresh to other clients, and returns the value that may be served instead.
    /// It reads again, since the entry may have been deleted or invalidated meanwhile.
    pub(super) async fn fall_back(&self, key: &str) -> Option<Served> {
        let (name, note) = (self.beside(FAILURE_NOTE, key), Encoded { bytes: vec![1], flags: 0 });
        // Without the note, the next client runs its own loader.
        let _ = self.backend().put(&name, note, NOTE_TTL, self.timeout).await;
        let step = self.inner.flights.next_step();
        let Entry { value, freshness, .. } =
            self.read_entry(key, Consistency::Quorum).await.ok()??;
        (freshness != Freshness::Unusable).then(|| Served::found(value, freshness, step))
    }

    /// Returns the reserved key of this kind that belongs to a key.
    fn beside(&self, kind: &str, key: &str) -> String {
        self.reserved(kind) + &digest(key)
    }
}

/// Returns the 64-bit FNV-1a of a key, since the longest keys would not fit into a reserved name.
pub(super) fn digest(key: &str) -> String {
    let mix = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    format!("{:016x}", key.bytes().fold(0xcbf2_9ce4_8422_2325, mix))
}

const LEASE: &str = "l";
const FAILURE_NOTE: &str = "f";
/// How long the note of a failed refresh lives. Waiting clients read it several times a second.
const NOTE_TTL: Duration = Duration::from_secs(2);

/// The longest time to wait for another client's refresh, and to run one in the background.
pub(super) const REFRESH_MAX: Duration = Duration::from_secs(60);
const POLL_MIN: Duration = Duration::from_millis(25);
const POLL_MAX: Duration = Duration::from_millis(250);
