//! The choice of a policy at run time, compiled for speed ([`AnyPolicy`]) or size
//! ([`SmallPolicy`]).

use crate::index::Moment;

use super::{Adaptive, Fifo, Lfu, Lru, Policy, PolicyKind, S3Fifo, Share, Sieve, WTinyLfu};

/// A policy that is chosen by its [`PolicyKind`] when a cache is made.
pub trait Policies: core::fmt::Debug {
    /// Whether code is duplicated for speed: hot functions are compiled once for each policy, and a
    /// full cache has a separate path for new entries.
    const IS_FAST: bool;

    /// Returns the policy `kind` for a cache with the capacity `room`. Allocates nothing.
    fn new(kind: PolicyKind, room: Share) -> Self;

    /// Changes the entry limit, which is not less than the number of entries. S3-FIFO keeps the
    /// size of its small queue.
    fn resize(&mut self, _entries: u32) {}

    /// Returns the policy if it is `adaptive`, whose hot calls have their own fast path.
    #[doc(hidden)]
    fn adaptive(&mut self) -> Option<&mut Adaptive> {
        None
    }

    /// Returns the policy for calls that do not change it.
    fn get<T: Moment>(&self) -> &dyn Policy<T>;

    /// Returns the policy for calls that change it.
    fn get_mut<T: Moment>(&mut self) -> &mut dyn Policy<T>;

    /// Runs `visitor` with the policy.
    fn welcome<T: Moment, V: Visitor<T>>(&mut self, visitor: V) -> V::Answer;
}

/// A hot function over a policy. [`AnyPolicy`] compiles it once for each policy, [`SmallPolicy`]
/// once for all.
pub trait Visitor<T: Moment> {
    /// The result of the function.
    type Answer;

    /// Runs the function.
    fn visit<P: Policy<T> + ?Sized>(self, policy: &mut P) -> Self::Answer;
}

/// Any of the policies, called directly.
#[derive(Debug, Clone)]
#[allow(missing_docs)] // The variants have the names of the policies.
#[allow(clippy::large_enum_variant)] // A box would add an indirection to each call.
pub enum AnyPolicy {
    Lru(Lru),
    Lfu(Lfu),
    Fifo(Fifo),
    Sieve(Sieve),
    S3Fifo(S3Fifo),
    WTinyLfu(WTinyLfu),
    Adaptive(Adaptive),
}

/// Any of the policies, called by dynamic dispatch. This gives smaller WebAssembly modules.
#[derive(Debug)]
pub struct SmallPolicy(AnyPolicy);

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

impl Policies for AnyPolicy {
    const IS_FAST: bool = true;

    #[inline(never)] // For size: two callers.
    fn new(kind: PolicyKind, room: Share) -> Self {
        match kind {
            PolicyKind::Lru => Self::Lru(Lru::default()),
            PolicyKind::Lfu => Self::Lfu(Lfu::default()),
            PolicyKind::Fifo => Self::Fifo(Fifo::default()),
            PolicyKind::Sieve => Self::Sieve(Sieve::default()),
            PolicyKind::S3Fifo => Self::S3Fifo(S3Fifo::new(room)),
            PolicyKind::WTinyLfu => Self::WTinyLfu(WTinyLfu::new(room)),
            PolicyKind::Adaptive => Self::Adaptive(Adaptive::new(room)),
        }
    }

    fn resize(&mut self, entries: u32) {
        match self {
            Self::WTinyLfu(policy) => policy.resize(entries),
            Self::Adaptive(policy) => policy.resize(entries),
            _ => {}
        }
    }

    #[inline]
    fn adaptive(&mut self) -> Option<&mut Adaptive> {
        if let Self::Adaptive(policy) = self { Some(policy) } else { None }
    }

    #[inline(never)] // For size: inlining would copy each call for each policy.
    fn get<T: Moment>(&self) -> &dyn Policy<T> {
        with_policy!(self, policy => policy)
    }

    #[inline(never)]
    fn get_mut<T: Moment>(&mut self) -> &mut dyn Policy<T> {
        with_policy!(self, policy => policy)
    }

    fn welcome<T: Moment, V: Visitor<T>>(&mut self, visitor: V) -> V::Answer {
        with_policy!(self, policy => visitor.visit(policy))
    }
}

impl Policies for SmallPolicy {
    const IS_FAST: bool = false;

    fn new(kind: PolicyKind, room: Share) -> Self {
        Self(AnyPolicy::new(kind, room))
    }

    fn resize(&mut self, entries: u32) {
        self.0.resize(entries);
    }

    #[inline]
    fn adaptive(&mut self) -> Option<&mut Adaptive> {
        self.0.adaptive()
    }

    fn get<T: Moment>(&self) -> &dyn Policy<T> {
        self.0.get()
    }

    fn get_mut<T: Moment>(&mut self) -> &mut dyn Policy<T> {
        self.0.get_mut()
    }

    fn welcome<T: Moment, V: Visitor<T>>(&mut self, visitor: V) -> V::Answer {
        visitor.visit(self.0.get_mut::<T>())
    }
}
