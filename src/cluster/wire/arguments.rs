//! Options that several commands have.

use core::time::Duration;

/// The condition of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Condition {
    /// No condition.
    #[default]
    Always,
    /// `NX`: the key has no entry.
    IfAbsent,
    /// `XX`: the key has an entry.
    IfPresent,
}

/// Returns `number` units as a duration, negative ones as zero; `None` if it overflows.
pub(super) fn duration(number: i64, unit_ms: i64) -> Option<Duration> {
    Some(Duration::from_millis(number.checked_mul(unit_ms)?.max(0) as u64))
}

/// The longest name of a command or option.
pub(super) const NAME_BYTES_MAX: usize = 16;

/// Returns `name` in upper case; `None` if it is longer than any known name.
pub(super) fn upper<'a>(name: &[u8], buffer: &'a mut [u8; NAME_BYTES_MAX]) -> Option<&'a [u8]> {
    let upper = buffer.get_mut(..name.len())?;
    upper.copy_from_slice(name);
    upper.make_ascii_uppercase();
    Some(upper)
}
