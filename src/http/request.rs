//! Parses the fields of a request that the rules use, in one pass.

use super::directive::{Directives, flag};
use super::fields::{Fields, field, number_of};

#[derive(Debug, Clone, Copy)]
pub(super) struct RequestHead<'a> {
    pub(super) fields: Fields<'a>,
    pub(super) method: &'a str,
    pub(super) directives: Directives,
    pub(super) is_authorized: bool,
    pub(super) range: Option<&'a str>,
    pub(super) if_range: Option<&'a str>,
    pub(super) if_none_match: bool,
    pub(super) if_modified_since: Option<&'a str>,
    /// Whether it has a condition that only the origin can evaluate.
    pub(super) is_for_origin: bool,
}

impl<'a> RequestHead<'a> {
    #[inline(never)]
    pub(super) fn read(method: &'a str, fields: Fields<'a>) -> Self {
        let mut request = Self {
            fields,
            method,
            directives: Directives::default(),
            is_authorized: false,
            range: None,
            if_range: None,
            if_none_match: false,
            if_modified_since: None,
            is_for_origin: false,
        };
        let mut has_cache_control = false;
        let mut is_pragma = false;
        for (name, value) in fields {
            match number_of(name) {
                field::CACHE_CONTROL => {
                    has_cache_control = true;
                    request.directives.read(value);
                }
                field::PRAGMA => is_pragma |= value.eq_ignore_ascii_case("no-cache"),
                field::AUTHORIZATION => request.is_authorized = true,
                // Of several lines the last one counts.
                field::RANGE => request.range = Some(value),
                field::IF_RANGE => request.if_range = Some(value),
                field::IF_NONE_MATCH => request.if_none_match = true,
                field::IF_MODIFIED_SINCE => request.if_modified_since = Some(value),
                field::IF_MATCH | field::IF_UNMODIFIED_SINCE => request.is_for_origin = true,
                _ => {}
            }
        }
        // Pragma is from HTTP/1.0, and Cache-Control takes precedence (RFC 9111, 5.4).
        if is_pragma && !has_cache_control {
            request.directives.set(flag::NO_CACHE, true);
        }
        request
    }

    pub(super) fn is_get(&self) -> bool {
        self.method == "GET"
    }

    pub(super) fn is_get_or_head(&self) -> bool {
        self.is_get() || self.method == "HEAD"
    }
}
