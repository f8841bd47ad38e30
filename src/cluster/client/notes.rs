//! Notes: entries of one byte, by which a load tells waiting clients that it has stored nothing.
//!
//! Without them each of those clients would get the lease in turn, and the last would wait for all
//! the loads before it. Both languages write and read two notes, which live for two seconds:
//! - After a refresh has failed, the clients that waited serve the stale value.
//! - After any load that stored nothing, they load at once, without the lease. If the next load may
//!   well be stored, they first wait for that one.

use core::time::Duration;

use hashbrown::HashMap;

use super::backend::{Backend, Stored};
use super::entry::{Entry, Freshness};
use super::flights::Served;
use super::value::Encoded;
use super::{Client, ClientError, lock, platform};
use crate::cluster::Consistency;
use crate::cluster::wire::Version;
use crate::time::Instant;

/// The notes of a key as a waiting flight has read them.
#[derive(Default)]
pub(super) struct SeenNotes {
    failure: LastNote,
    ending: LastNote,
    has_seen_loss: bool,
}

#[derive(Default)]
struct LastNote {
    is_read: bool,
    version: Option<Version>,
}

impl LastNote {
    /// Returns whether a note is new. What the first read finds is of an earlier load.
    fn is_replaced_by(&mut self, note: Option<&Stored>) -> bool {
        let version = note.map(|note| note.version);
        let is_new = self.is_read && version.is_some() && version != self.version;
        *self = Self { is_read: true, version };
        is_new
    }
}

/// Leaves the note of a load when it is dropped, so also if the loader is dropped or panics.
pub(super) struct Ending<'a> {
    client: &'a Client,
    /// The key of the note; `None` for a load without the lease, which leaves none.
    name: Option<String>,
    begun: Instant,
    /// The note's byte; `None` once the waiting clients can read the value.
    pub(super) note: Option<u8>,
}

impl Ending<'_> {
    /// A value that ends sooner than its load took may be gone before the waiting clients look.
    pub(super) fn set_stored(&mut self) {
        let served = self.client.ttl.saturating_add(self.client.inner.windows[0]);
        self.note = (served < self.duration()).then_some(NOTE_LOST);
    }

    fn duration(&self) -> Duration {
        platform::now().instant.saturating_since(self.begun)
    }
}

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        if let (Some(name), Some(note)) = (self.name.take(), self.note)
            && lock(&self.client.inner.unnoted).is_note_due(&name, self.duration())
        {
            let client = self.client.clone();
            let _ = platform::spawn(async move { client.put_note(&name, note).await });
        }
    }
}

/// By the key of their note, how long the loads that left none have taken together.
#[derive(Default)]
pub(super) struct Unnoted(HashMap<String, Duration>);

impl Unnoted {
    /// Whether a load leaves its note. Short ones add up, or a busy client could keep the lease.
    fn is_note_due(&mut self, name: &str, load: Duration) -> bool {
        let sum = load + self.0.remove(name).unwrap_or_default();
        if self.0.len() == UNNOTED_MAX {
            self.0.clear();
        }
        if sum < NOTED_LOAD_MIN {
            self.0.insert(name.into(), sum);
        }
        sum >= NOTED_LOAD_MIN
    }
}

impl Client {
    /// Returns the ending of a load whose loader begins now.
    pub(super) fn ending(&self, key: &str, has_lease: bool) -> Ending<'_> {
        let name = has_lease.then(|| self.beside(ENDING_NOTE, key));
        Ending { client: self, name, begun: platform::now().instant, note: Some(NOTE_LOST) }
    }

    /// Whether a waiting flight should load at once. A note that cannot be read frees nobody.
    pub(super) async fn is_freed(&self, key: &str, seen: &mut SeenNotes) -> bool {
        let Ok(note) = self.read_note(ENDING_NOTE, key).await else { return false };
        seen.ending.is_replaced_by(note.as_ref())
            && (note.is_some_and(|note| note.value.bytes == [NOTE_EMPTY])
                || core::mem::replace(&mut seen.has_seen_loss, true))
    }

    /// Whether the refresh of another client has failed since the flight began to wait.
    pub(super) async fn has_refresh_failed(
        &self,
        key: &str,
        seen: &mut SeenNotes,
        has_lease: bool,
    ) -> Result<bool, ClientError> {
        if has_lease && !seen.failure.is_read {
            return Ok(false);
        }
        Ok(seen.failure.is_replaced_by(self.read_note(FAILURE_NOTE, key).await?.as_ref()))
    }

    /// Reports a failed refresh to other clients, and returns the value that may be served instead.
    /// It reads again, since the entry may have been deleted or invalidated meanwhile.
    pub(super) async fn fall_back(&self, key: &str) -> Option<Served> {
        self.put_note(&self.beside(FAILURE_NOTE, key), 1).await;
        let step = self.inner.flights.next_step();
        let Entry { value, freshness, .. } =
            self.read_entry(key, Consistency::Quorum).await.ok()??;
        (freshness != Freshness::Unusable).then(|| Served::found(value, freshness, step))
    }

    /// Returns the reserved key of this kind that belongs to a key.
    pub(super) fn beside(&self, kind: &str, key: &str) -> String {
        self.reserved(kind) + &digest(key)
    }

    async fn read_note(&self, kind: &str, key: &str) -> Result<Option<Stored>, ClientError> {
        self.backend().get(&self.beside(kind, key), Consistency::Quorum, self.timeout).await
    }

    /// If this fails, the waiting clients load in turn.
    async fn put_note(&self, name: &str, byte: u8) {
        let (backend, note) = (self.backend(), Encoded { bytes: vec![byte], flags: 0 });
        let _ = backend.put(name, note, NOTE_TTL.min(backend.max_ttl()), self.timeout).await;
    }
}

/// Returns the 64-bit FNV-1a of a key, since the longest keys would not fit into a reserved name.
pub(super) fn digest(key: &str) -> String {
    let mix = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    format!("{:016x}", key.bytes().fold(0xcbf2_9ce4_8422_2325, mix))
}

const FAILURE_NOTE: &str = "f";
const ENDING_NOTE: &str = "e";
/// How long a note lives. Waiting clients read it several times a second.
const NOTE_TTL: Duration = Duration::from_secs(2);

/// The note of a value that is not for storing.
pub(super) const NOTE_EMPTY: u8 = 1;
/// The note of a load that has failed, or that a change has overtaken.
const NOTE_LOST: u8 = 2;
/// Most loads have no waiter, so shorter ones leave a note only when they add up to this.
const NOTED_LOAD_MIN: Duration = Duration::from_millis(20);
/// For how many keys their times are remembered.
const UNNOTED_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_loads_of_one_key_add_up_to_a_note_and_few_keys_are_remembered() {
        let (mut unnoted, short) = (Unnoted::default(), NOTED_LOAD_MIN / 2);
        let due = ["a", "b", "a", "a", "a"].map(|name| unnoted.is_note_due(name, short));
        assert_eq!(due, [false, false, true, false, true]);
        assert!((0..3 * UNNOTED_MAX).all(|name| !unnoted.is_note_due(&name.to_string(), short)));
        assert!(unnoted.0.len() <= UNNOTED_MAX);
    }
}
