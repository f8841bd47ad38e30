//! Room for newcomers in a full cache.

use crate::store::RemovalReason;

use super::limits::Limits;
use super::passing::Left;
use super::ranks::Victim;
use super::table::{Held, Table};

/// Where a newcomer goes in a full cache.
pub(super) enum Way {
    /// To a free place of its set.
    Free,
    /// To the place of an entry that it evicts.
    Of(usize),
    /// Nowhere yet: no set at hand has any entry.
    None,
}

impl Limits {
    /// Finds room for a newcomer: the place of the least worthy entry of this set, or a free place
    /// for which the next set gives up a less worthy one.
    pub(super) fn make_way<K, V>(
        &self,
        table: &Table<K, V>,
        set: &mut Held<'_, K, V>,
        left: &mut Left<K, V>,
    ) -> Way {
        let ranks = &table.ranks;
        let own = set.victim(ranks);
        if own.is_none_or(Victim::is_worthy)
            && !set.is_full()
            && let Some(mut next) = table.try_next(set.place)
            && let Some(other) = next.victim(ranks)
            && own.is_none_or(|own| other.is_below(own))
        {
            self.give_weight(next.extra(other.way).weight);
            left.push(next.evict(other.way), RemovalReason::Evicted);
            return Way::Free;
        }
        own.map_or(Way::None, |own| Way::Of(own.way))
    }
}
