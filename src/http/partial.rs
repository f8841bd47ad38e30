//! Incomplete responses and joining parts (RFC 9111, 3.3 and 3.4).

use super::fields::Fields;
use super::range::position;
use super::tag::Tag;

/// Whether a body of `length` bytes is as long as the head says. Incomplete bodies must not be
/// stored as whole ones. If the body was encoded, its decoded length cannot be checked, and the
/// result is true.
pub fn is_complete(headers: &str, length: u64) -> bool {
    let fields = Fields::new(headers);
    if fields.first("content-encoding").is_some() || fields.first("transfer-encoding").is_some() {
        return true;
    }
    fields.first("content-length").is_none_or(|text| position(text) == Some(length))
}

/// Whether a part may be joined with a stored one: both have the same strong entity tag.
pub fn combines(stored: &str, part: &str) -> bool {
    let tag = |headers| Fields::new(headers).first("etag").map(Tag::read);
    matches!((tag(stored), tag(part)), (Some(stored), Some(part)) if stored.is(part))
}
