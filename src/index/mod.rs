//! Where things are: slots with one record each, their weights, and lists of slots; things by
//! number and by name.
//!
//! Nothing here knows keys, values or policies. A *slot* is a `u32` index; everything that other
//! rooms keep about an entry is an array indexed by its slot, so nothing is allocated per entry
//! and nothing holds a pointer.

mod hash;
mod list;
mod name_map;
mod part;
mod sequence;
mod slab;
mod table;
mod weights;

#[allow(deprecated)]
pub use crate::deprecated::{Named, Record};
pub use hash::{HashKey, Keyed, KeyedHasher, hash};
pub use list::{Link, Links, List};
pub use name_map::{NameMap, sort_few};
pub use sequence::Sequence;
pub use slab::{FREE, Moment, NO_SLOT, Slab, SlotRecord};
pub use table::Table;

/// Returns the items in a list. For filtered iterators it is less code than `collect`, which has
/// the filter twice.
pub(crate) fn gather<T>(items: impl Iterator<Item = T>) -> alloc::vec::Vec<T> {
    let mut list = alloc::vec::Vec::new();
    for item in items {
        list.push(item);
    }
    list
}
