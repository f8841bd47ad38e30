//! Chooses the misses for which a policy searches its ghosts.

/// The misses of a cache, or of one set. `H` is a key's hash, whose default value stands for none.
///
/// A miss is held back until the next miss or insert. Mostly that is the insert of the same key,
/// and one search serves both. In a long run of unknown keys only one miss in 16 is searched for.
#[derive(Debug, Clone, Copy, Default)]
#[repr(C, packed)] // A set has three bytes left in its first cache line.
pub(crate) struct Misses<H: Copy> {
    held: H,
    /// The misses since the last insert, or the last search that found a ghost. It wraps.
    unknown: u8,
}

/// How many of 256 misses of unknown keys in a row are searched for: the first ones.
const MISSES_SEARCHED: u8 = 16;

#[allow(clippy::inline_always)] // The size-optimised WebAssembly builds would not.
impl<H: Copy + Default + Eq> Misses<H> {
    /// Notes a miss. Returns the one before it, if that is to be searched for.
    #[inline(always)]
    pub(crate) fn on_miss(&mut self, hash: H) -> Option<H> {
        let Self { held, unknown } = *self;
        *self = Self { held: hash, unknown: unknown.wrapping_add(1) };
        (unknown < MISSES_SEARCHED && held != H::default()).then_some(held)
    }

    /// Notes that a search has found a ghost.
    #[inline(always)]
    pub(crate) fn on_found(&mut self) {
        self.unknown = 0;
    }

    /// Notes the insert of a new key. Returns the miss before it, if that was of another key.
    #[inline(always)]
    pub(crate) fn on_insert(&mut self, hash: H) -> Option<H> {
        let held = core::mem::take(self).held;
        (held != hash && held != H::default()).then_some(held)
    }
}
