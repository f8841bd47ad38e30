//! Writes the Cache-Status field (RFC 9211), which says how a cache handled a request.

use alloc::string::{String, ToString};

/// Why a request was forwarded to the origin (2.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs)] // RFC 9211 defines these.
pub enum Forward {
    Bypass,
    Method,
    UriMiss,
    VaryMiss,
    Miss,
    Request,
    Stale,
    Partial,
}

impl Forward {
    const NAMES: [(Self, &'static str); 8] = [
        (Self::Bypass, "bypass"),
        (Self::Method, "method"),
        (Self::UriMiss, "uri-miss"),
        (Self::VaryMiss, "vary-miss"),
        (Self::Miss, "miss"),
        (Self::Request, "request"),
        (Self::Stale, "stale"),
        (Self::Partial, "partial"),
    ];

    /// Returns the reason with the number `forward as u32`.
    pub fn from_number(number: u32) -> Option<Self> {
        Self::NAMES.get(number as usize).map(|entry| entry.0)
    }
}

/// How a cache handled a request.
#[derive(Debug, Clone, Copy, Default)]
pub struct Handling<'a> {
    /// The name of the cache.
    pub cache: &'a str,
    /// Whether the cache answered. Then nothing was forwarded.
    pub is_hit: bool,
    /// Why the request was forwarded.
    pub forward: Option<Forward>,
    /// The status of the origin's response.
    pub forward_status: Option<u16>,
    /// The remaining freshness in seconds, negative when stale.
    pub ttl: Option<i64>,
    /// Whether the response was stored.
    pub is_stored: bool,
    /// Whether the request waited for the response to another one.
    pub is_collapsed: bool,
    /// The cache key.
    pub key: Option<&'a str>,
    /// Any further information.
    pub detail: Option<&'a str>,
}

/// Returns the member of Cache-Status for `handling`. Values that a structured field cannot hold
/// are omitted.
pub fn cache_status(handling: &Handling<'_>) -> String {
    let mut text = String::new();
    push_item(&mut text, "", handling.cache);
    if handling.is_hit {
        text.push_str(";hit");
    } else if let Some(forward) = handling.forward {
        text.push_str(";fwd=");
        text.push_str(Forward::NAMES[forward as usize].1);
        if let Some(status) = handling.forward_status {
            text.push_str(";fwd-status=");
            text.push_str(&status.to_string());
        }
    }
    if let Some(ttl) = handling.ttl {
        text.push_str(";ttl=");
        text.push_str(&ttl.to_string());
    }
    if handling.is_stored && !handling.is_hit {
        text.push_str(";stored");
    }
    if handling.is_collapsed && !handling.is_hit {
        text.push_str(";collapsed");
    }
    for (name, value) in [(";key=", handling.key), (";detail=", handling.detail)] {
        if let Some(value) = value {
            push_item(&mut text, name, value);
        }
    }
    text
}

/// Appends `name` and `value` as a token if possible, otherwise as a string. Appends nothing if the
/// value is neither (RFC 8941, 3.3.3 and 3.3.4).
fn push_item(text: &mut String, name: &str, value: &str) {
    let is_token = value.starts_with(|char: char| char.is_ascii_alphabetic() || char == '*')
        && value
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~:/".contains(&byte));
    if is_token && name != ";key=" {
        text.push_str(name);
        text.push_str(value);
    } else if value.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        text.push_str(name);
        text.push('"');
        for char in value.chars() {
            if matches!(char, '"' | '\\') {
                text.push('\\');
            }
            text.push(char);
        }
        text.push('"');
    }
}
