//! Fast paths that dispatch on the policy once for several steps.

use crate::index::{Moment, NO_SLOT, Slab};
use crate::policy::{NewEntry, Policy, Visitor};

use super::super::removal::{Removal, RemovalReason};
use super::Slots;

impl<T: Moment, const IS_FAST: bool> Slots<T, IS_FAST> {
    /// Records uses of `slots` in order, the first at `stamp`, and counts the hits. O(1) each.
    pub fn touch_all(&mut self, slots: &[u32], stamp: u32) {
        self.stats.hits += slots.len() as u64;
        match self.policy.adaptive() {
            Some(policy) => policy.on_hits(&mut self.slab, slots),
            None => self.policy.accept::<IS_FAST, _, _>(RecordUses {
                slab: &mut self.slab,
                slots,
                stamp,
            }),
        }
    }

    /// Has the `adaptive` policy replace its victim with a new entry with `hash`, and returns the
    /// slot. The owner writes the record's deadline and hash, and counts the eviction, as with
    /// [`Slots::candidates`]. Amortised O(1).
    #[cfg(feature = "js-core")]
    #[allow(clippy::inline_always)] // It has one caller.
    #[inline(always)]
    pub(crate) fn replace_adaptive_victim(&mut self, hash: u32) -> Option<u32> {
        let (policy, slab) = (self.policy.adaptive()?, &mut self.slab);
        policy.admit(slab, NewEntry { hash, weight: 0, stamp: 0 });
        let slot = policy.victim(slab, NO_SLOT, 0)?;
        policy.on_claim(slab, slot, 0);
        Some(slot)
    }

    /// Whether the cache is full and unweighted, so that an insert evicts exactly one entry. O(1).
    #[inline]
    pub(super) fn is_full_unweighted(&self, weight: u64) -> bool {
        self.slab.len() == self.capacity.entries && weight == 0 && self.slab.is_weightless()
    }

    /// Reuses the victim's slot for a new entry and reports the removal. Returns `None` if the
    /// policy does not admit the new entry. Amortised O(1).
    pub(super) fn replace_victim(
        &mut self,
        newcomer: NewEntry,
        now: T,
        deadline: T,
    ) -> Option<u32> {
        let visitor = ReplaceVictim { slab: &mut self.slab, newcomer, deadline };
        let Victim { slot, deadline: old_deadline, hash } =
            self.policy.accept::<IS_FAST, _, _>(visitor)?;
        self.report(slot, hash, old_deadline <= now);
        self.expiry.note(deadline);
        Some(slot)
    }

    /// Whether [`Slots::exchange`] can be used instead of [`Slots::insert_hashed`]. O(1).
    #[inline]
    pub(in crate::local::store) fn can_exchange(&self, now: T, weight: u64) -> bool {
        self.is_full_unweighted(weight) && !self.expiry.is_due(now)
    }

    /// Like [`Slots::replace_victim`], but requires that no entry has expired, and returns the removal
    /// instead of reporting it.
    #[inline]
    pub(in crate::local::store) fn exchange(
        &mut self,
        new: NewEntry,
        deadline: T,
    ) -> Option<Removal> {
        let visitor = ReplaceVictim { slab: &mut self.slab, newcomer: new, deadline };
        let Victim { slot, hash, .. } = self.policy.accept::<IS_FAST, _, _>(visitor)?;
        self.stats.evictions += 1;
        self.expiry.note(deadline);
        Some(Removal { slot, reason: RemovalReason::Evicted, hash })
    }

    /// Counts and reports a removal: as an expiration if `is_expired`, otherwise as an eviction.
    pub(super) fn report(&mut self, slot: u32, hash: u32, is_expired: bool) {
        let reason = if is_expired {
            self.stats.expirations += 1;
            RemovalReason::Expired
        } else {
            self.stats.evictions += 1;
            RemovalReason::Evicted
        };
        self.removals.push(Removal { slot, reason, hash });
    }
}

/// A visitor that records uses of `slots` in order, the first at `stamp`.
struct RecordUses<'a, T> {
    slab: &'a mut Slab<T>,
    slots: &'a [u32],
    stamp: u32,
}

impl<T: Moment> Visitor<T> for RecordUses<'_, T> {
    type Output = ();

    fn visit<P: Policy<T> + ?Sized>(self, policy: &mut P) {
        for (stamp, &slot) in (self.stamp..).zip(self.slots) {
            policy.on_hit(self.slab, slot, stamp);
        }
    }
}

/// A visitor that reuses the victim's slot for a new entry.
struct ReplaceVictim<'a, T> {
    slab: &'a mut Slab<T>,
    newcomer: NewEntry,
    deadline: T,
}

/// The slot, deadline and hash of the evicted entry.
struct Victim<T> {
    slot: u32,
    deadline: T,
    hash: u32,
}

impl<T: Moment> Visitor<T> for ReplaceVictim<'_, T> {
    /// `None` if the policy does not admit the new entry.
    type Output = Option<Victim<T>>;

    fn visit<P: Policy<T> + ?Sized>(self, policy: &mut P) -> Option<Victim<T>> {
        let Self { slab, newcomer, deadline } = self;
        if !policy.admit(slab, newcomer) {
            return None;
        }
        let slot = policy.victim(slab, NO_SLOT, newcomer.stamp)?;
        let left = Victim { slot, deadline: slab.deadline(slot), hash: slab.hash(slot) };
        policy.on_release(slab, slot);
        slab.reuse(slot, newcomer.stamp, deadline, newcomer.hash);
        policy.on_claim(slab, slot, newcomer.stamp);
        Some(left)
    }
}
