//! Compatibility modules for public paths of released versions. Their code has moved to other
//! files, and nothing in the crate uses these paths.

/// Now [`freshness`](super::freshness).
pub mod age {
    pub use crate::http::freshness::Times;
}

/// Now [`validation`](super::validation).
pub mod conditional {
    /// The answer to a conditional request.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Validation {
        /// The stored response, whole.
        Full,
        /// Status 304: the client has the response already.
        NotModified,
    }

    /// Evaluates the request's conditions on a stored response that may be served.
    pub fn validates(request: (&str, &str), stored: (u16, &str), received_ms: i64) -> Validation {
        let is_not_modified = crate::http::validation::validates(request, stored, received_ms);
        if is_not_modified { Validation::NotModified } else { Validation::Full }
    }
}

/// Durations in seconds (RFC 9111, 1.2.2).
pub mod delta {
    pub use crate::http::directive::DELTA_MAX;
}

/// Now [`validation`](super::validation).
pub mod head {
    pub use crate::http::validation::{HeadVerdict, head};
}

/// Incomplete responses and joining parts (RFC 9111, 3.3 and 3.4).
pub mod partial {
    use crate::http::fields::Fields;
    use crate::http::range::position;
    use crate::http::validation::Tag;

    /// Whether a body of `length` bytes is as long as the head says. That cannot be checked for an
    /// encoded body, and the result is then true.
    pub fn is_complete(headers: &str, length: u64) -> bool {
        let first = |name| Fields::new(headers).first(name);
        first("content-encoding").or(first("transfer-encoding")).is_some()
            || first("content-length").is_none_or(|text| position(text) == Some(length))
    }

    /// Whether a part may be joined with a stored one: both have the same strong entity tag.
    pub fn combines(stored: &str, part: &str) -> bool {
        let tag = |headers| Fields::new(headers).first("etag").map(Tag::read);
        tag(stored).zip(tag(part)).is_some_and(|(stored, part)| stored.matches_strongly(part))
    }
}

/// The header fields of a response that is served from the cache (RFC 9111, 4 and 5.1).
pub mod serve {
    use alloc::string::{String, ToString};

    use crate::http::fields::{Fields, push_line};
    use crate::http::freshness::Times;
    pub use crate::http::freshness::age_ms;

    /// Returns the stored fields with the current Age.
    pub fn headers_to_serve(headers: &str, times: Times, now_ms: i64) -> String {
        let mut lines = String::new();
        for (name, value) in Fields::new(headers).iter().filter(|(name, _)| *name != "age") {
            push_line(&mut lines, name, value);
        }
        push_line(&mut lines, "age", &(age_ms(headers, times, now_ms) / 1_000).to_string());
        lines
    }
}
