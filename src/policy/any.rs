//! The choice of a policy at run time.

use crate::index::Moment;

use super::{Adaptive, Capacity, Fifo, Lfu, Lru, Policy, PolicyKind, S3Fifo, Sieve, WTinyLfu};

/// Any of the policies, chosen by its [`PolicyKind`] when a cache is made.
#[derive(Debug, Clone)]
#[allow(clippy::large_enum_variant)] // A box would add an indirection to each call.
pub(crate) enum AnyPolicy {
    Lru(Lru),
    Lfu(Lfu),
    Fifo(Fifo),
    Sieve(Sieve),
    S3Fifo(S3Fifo),
    WTinyLfu(WTinyLfu),
    Adaptive(Adaptive),
}

/// Evaluates an expression with the policy that an [`AnyPolicy`] holds.
macro_rules! with_policy {
    ($any:expr, $policy:ident => $result:expr) => {
        match $any {
            AnyPolicy::Lru($policy) => $result,
            AnyPolicy::Lfu($policy) => $result,
            AnyPolicy::Fifo($policy) => $result,
            AnyPolicy::Sieve($policy) => $result,
            AnyPolicy::S3Fifo($policy) => $result,
            AnyPolicy::WTinyLfu($policy) => $result,
            AnyPolicy::Adaptive($policy) => $result,
        }
    };
}

impl AnyPolicy {
    /// Returns the policy `kind` for a cache of this capacity. Allocates nothing.
    #[inline(never)] // For size: two callers.
    pub(crate) fn new(kind: PolicyKind, capacity: Capacity) -> Self {
        match kind {
            PolicyKind::Lru => Self::Lru(Lru::default()),
            PolicyKind::Lfu => Self::Lfu(Lfu::default()),
            PolicyKind::Fifo => Self::Fifo(Fifo::default()),
            PolicyKind::Sieve => Self::Sieve(Sieve::default()),
            PolicyKind::S3Fifo => Self::S3Fifo(S3Fifo::new(capacity)),
            PolicyKind::WTinyLfu => Self::WTinyLfu(WTinyLfu::new(capacity)),
            PolicyKind::Adaptive => Self::Adaptive(Adaptive::new(capacity)),
        }
    }

    /// Changes the entry limit, which is not less than the number of entries. S3-FIFO keeps the
    /// size of its small queue.
    pub(crate) fn resize(&mut self, entries: u32) {
        match self {
            Self::WTinyLfu(policy) => policy.resize(entries),
            Self::Adaptive(policy) => policy.resize(entries),
            Self::Lru(_) | Self::Lfu(_) | Self::Fifo(_) | Self::Sieve(_) | Self::S3Fifo(_) => {}
        }
    }

    /// Returns the policy if it is `adaptive`, whose hot calls have their own fast path.
    #[inline]
    pub(crate) fn adaptive(&mut self) -> Option<&mut Adaptive> {
        if let Self::Adaptive(policy) = self { Some(policy) } else { None }
    }

    /// Returns the policy for calls that do not change it.
    #[inline(never)] // For size: inlining would copy each call for each policy.
    pub(crate) fn get<T: Moment>(&self) -> &dyn Policy<T> {
        with_policy!(self, policy => policy)
    }

    /// Returns the policy for calls that change it.
    #[inline(never)]
    pub(crate) fn get_mut<T: Moment>(&mut self) -> &mut dyn Policy<T> {
        with_policy!(self, policy => policy)
    }

    /// Runs `visitor` with the policy. If `IS_FAST`, it is compiled once for each policy; otherwise
    /// once for all, with dynamic dispatch.
    pub(crate) fn accept<const IS_FAST: bool, T: Moment, V: Visitor<T>>(
        &mut self,
        visitor: V,
    ) -> V::Output {
        if IS_FAST {
            with_policy!(self, policy => visitor.visit(policy))
        } else {
            visitor.visit(self.get_mut())
        }
    }
}

/// A hot function over a policy, for [`AnyPolicy::accept`].
pub(crate) trait Visitor<T: Moment> {
    type Output;

    fn visit<P: Policy<T> + ?Sized>(self, policy: &mut P) -> Self::Output;
}
