//! The settings of the cache and its shadows.

use crate::policy::region::Share;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Setting {
    pub(super) mode: Mode,
    pub(super) window_percent: u32,
}

/// How entries move between the regions, and which one is evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// LRU over all entries.
    Lru,
    /// `TinyLFU`: the last entry of the window is compared by frequency with the last one of the
    /// main region, and the loser is evicted.
    Frequency,
    /// As [`Mode::Frequency`], but a key that comes back enters the main region at once if its
    /// ghost was used after the last entry there.
    Reuse,
    /// LIRS: an entry enters the main region if it is used twice since the last use of the last
    /// entry there. That one moves to the window, and the last entry of the window is evicted.
    Lirs,
    /// As [`Mode::Lirs`], but a key that comes back evicts the last entry of the main region.
    Frd,
}

/// All settings. A cache starts with the first.
pub(super) const SETTINGS: [Setting; 6] = [
    Setting { mode: Mode::Reuse, window_percent: 3 },
    Setting { mode: Mode::Lru, window_percent: 100 },
    Setting { mode: Mode::Lirs, window_percent: 1 },
    Setting { mode: Mode::Reuse, window_percent: 20 },
    Setting { mode: Mode::Frd, window_percent: 20 },
    Setting { mode: Mode::Frequency, window_percent: 1 },
];

/// The protected part of the main region, in the modes with a probation list.
const PROTECTED_PERCENT: u32 = 80;

impl Setting {
    /// Returns the window's share of `room`, that of the main region, and its protected part.
    pub(super) fn shares(self, room: Share) -> [Share; 3] {
        let window = room.part(self.window_percent, 1);
        let main = room.without(window);
        let protected = match self.mode {
            Mode::Frequency | Mode::Reuse => main.part(PROTECTED_PERCENT, 0),
            _ => main,
        };
        [window, main, protected]
    }
}
