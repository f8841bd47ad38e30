//! Removed entries and the reasons for their removal.

/// Why an entry was removed or refused. JavaScript receives these numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
#[repr(u32)]
pub enum RemovalReason {
    /// The policy chose it to make room.
    Evicted = 0,
    /// Its deadline has passed.
    Expired = 1,
    /// The user removed it.
    Deleted = 2,
    /// A new value was inserted for its key.
    Replaced = 3,
    /// The user cleared the cache.
    Cleared = 4,
    /// It was invalidated by a tag or by another node.
    Invalidated = 5,
    /// It exceeds the weight limit, or the policy did not admit it.
    Refused = 6,
}

/// A freed slot and the reason. The owner of the slots must drop its key and value.
///
/// The layout is fixed, because the JavaScript engine reads it through a view: three `u32`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(C)]
pub struct Removal {
    /// The slot; it may already hold the next entry when the owner reads this.
    pub slot: u32,
    /// Why it was freed.
    pub reason: RemovalReason,
    /// The hash of the removed key; the slot's record may already hold another.
    pub hash: u32,
}

const _: () = assert!(size_of::<Removal>() == 12, "the engine steps by twelve bytes");
