//! Targeted fields such as CDN-Cache-Control (RFC 9213).
//!
//! Their values are dictionaries of structured fields. The first field of `Options::targets` that
//! is present, valid and not empty replaces Cache-Control and Expires (2.2). Invalid ones are
//! ignored (2.1).

use super::delta::DELTA_MAX;
use super::directive::{DirectiveKind, Directives, flag, meaning};
use super::fields::Fields;
use super::structured::{BareItem, dictionary};
use super::text::trim;

/// Returns the directives of the field `name`, unless it is absent, invalid or empty.
pub(super) fn targeted(fields: Fields<'_>, name: &str) -> Option<Directives> {
    let mut directives = Directives::default();
    let mut is_empty = true;
    for line in fields.values(name) {
        dictionary(line, |key, value| {
            is_empty = false;
            apply(&mut directives, key, value);
        })?;
    }
    (!is_empty).then_some(directives)
}

/// Sets a directive; the last of several members counts (RFC 8941, 4.2.2). A value of the wrong
/// type makes a duration 0 and a restriction apply, so that errors never make a response fresher.
fn apply(directives: &mut Directives, key: &str, value: BareItem<'_>) {
    match meaning(key) {
        Some(DirectiveKind::Span(span)) => {
            let seconds = match value {
                BareItem::Integer(seconds) => seconds.clamp(0, DELTA_MAX),
                _ => 0,
            };
            directives.set_span(span, seconds);
        }
        Some(DirectiveKind::Flag(flags)) => {
            directives.set(flags, false);
            match value {
                BareItem::Boolean(is_set) => directives.set(flags, is_set),
                BareItem::String(names) if flags & (flag::NO_CACHE | flag::PRIVATE) != 0 => {
                    let is_named = !trim(names).is_empty();
                    directives.set(if is_named { flag::NAMES_FIELDS } else { flags }, true);
                }
                // An invalid value never permits anything, as in `public=1`.
                _ => directives.set(flags, flags != flag::PUBLIC),
            }
        }
        None => {}
    }
}
