//! Single-flight: one caller loads a key, and the others wait for it.
//!
//! A load locks its set twice: to miss and register, and to store and unregister.

use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};

use crate::local::store::RemovalReason;

use super::inner::{Inner, fingerprint};
use super::loaded::Loaded;
use super::loads::{LoadKind, Ticket, Waiters, Waiting};
use super::removals::Removals;
use super::table::SetGuard;

/// The role of a caller that has missed its key, which it passed as a `T`.
pub(crate) enum Joined<V, T, W = Waiters> {
    /// It runs the load, and must end the ticket even after a panic.
    Leader(Ticket<V>),
    /// It waits for the leader. Unless `is_same_key`, only the hashes are known to be equal; then
    /// it ignores the outcome and tries again.
    Waiter { waiters: W, is_same_key: bool, key: T },
}

impl<K: Hash + Eq, V, S: BuildHasher> Inner<K, V, S> {
    /// Joins the load of a key as a waiter, through `wait`, or begins one as its leader.
    #[inline]
    pub(super) fn join<Q, T, W>(
        &self,
        mut set: SetGuard<'_, K, V>,
        (hash, key): (u64, T),
        into_key: impl FnOnce(T) -> K,
        kind: LoadKind,
        wait: impl FnOnce(&mut Option<Waiting<V>>) -> W,
    ) -> Joined<V, T, W>
    where
        K: Borrow<Q>,
        T: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        if let Some(load) = set.loads.joinable(hash, kind, |other| other.borrow() == key.borrow()) {
            let is_same_key = load.key.is_some();
            return Joined::Waiter { waiters: wait(&mut load.waiting), is_same_key, key };
        }
        Joined::Leader(set.loads.begin(hash, into_key(key), kind, self.tags.epoch()))
    }

    /// Stores the result of a load and unregisters it. If it is void, returns false and leaves it
    /// registered.
    #[inline]
    pub(crate) fn store(&self, ticket: &mut Ticket<V>, loaded: Loaded<V>) -> bool {
        let Loaded { value, ttl, tags } = loaded;
        let (recent, mut removals) = (self.recent_for(ttl), Removals::new());
        let (hash, epoch, is_tagged) = (ticket.hash, ticket.epoch, !tags.is_empty());
        let put = || {
            let mut set = self.lock(hash);
            let key = set.loads.get(ticket).filter(|load| !load.is_void)?.key.take()?;
            // The weigher and the expiry rule run without the lock.
            let set = (self.weigher.is_none() && self.expire_after.is_none()).then_some(set);
            let pending = self.prepare((hash, key), value, ttl, is_tagged, recent);
            let set = set.unwrap_or_else(|| self.lock(hash));
            self.put(set, pending, Some(ticket), &mut removals)
        };
        let stored = if is_tagged { self.with_tags(hash, &tags, Some(epoch), put) } else { put() };
        self.after_write(removals, recent);
        stored.is_some()
    }

    /// Removes the entry of a compute and unregisters it. Returns false like [`Inner::store`].
    pub(crate) fn remove_for(&self, ticket: &mut Ticket<V>) -> bool {
        let (mut set, mut removals) = (self.lock(ticket.hash), Removals::new());
        if !set.loads.is_valid(ticket) {
            return false;
        }
        let Some(key) = set.loads.end(ticket) else { return false };
        self.remove(&mut set, (ticket.hash, &key), RemovalReason::Deleted, &mut removals);
        drop(set);
        self.notify(removals);
        true
    }

    /// Makes the ticket of a compute valid again, and reads its key like a `get`.
    pub(crate) fn restart(&self, ticket: &Ticket<V>) -> Option<V>
    where
        V: Clone,
    {
        let (recent, mut set) = (self.recent(), self.lock(ticket.hash));
        set.loads.get(ticket)?.is_void = false;
        let key = set.loads.key(ticket)?;
        let found = set.find(fingerprint(ticket.hash), key);
        let Some(way) = found.filter(|&way| !self.is_expired(&set, way, recent)) else {
            set.counts.misses += 1;
            return None;
        };
        self.hit(&mut set, way, recent)
    }

    /// Unregisters a load if it is still registered, and moves its waiters to the ticket.
    #[inline]
    pub(super) fn unregister(&self, ticket: &mut Ticket<V>) {
        if ticket.is_registered {
            self.cancel(ticket);
        }
    }

    #[cold]
    fn cancel(&self, ticket: &mut Ticket<V>) {
        // The key is dropped after the lock.
        let _key = self.lock(ticket.hash).loads.end(ticket);
    }
}
