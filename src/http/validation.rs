//! Validation (RFC 9111, 4.3): conditional requests to the origin and from clients, and what a 304
//! or the response to a HEAD means for a stored response.

use alloc::string::String;

use super::date::http_date;
use super::fields::{Fields, push_line, trim};
use super::message::{RequestHead, ResponseHead};
use super::options::Options;

/// Appends the lines that make a request conditional: If-None-Match with the stored tag, and
/// If-Modified-Since with the stored date for origins without tags. Partial responses are not
/// revalidated but requested again.
pub(super) fn push_conditions(lines: &mut String, response: &ResponseHead<'_>) {
    if response.status == 206 {
        return;
    }
    if let Some(etag) = response.etag() {
        push_line(lines, "if-none-match", etag);
    }
    if response.last_modified.moment().is_some() {
        push_line(lines, "if-modified-since", response.last_modified_text());
    }
}

/// Whether a 304 applies to this stored response (4.3.4). The request had the validators of this
/// response only, so a 304 without validators applies too.
pub fn selects(stored: &str, not_modified: &str) -> bool {
    let (stored, update) = (Fields::new(stored), Fields::new(not_modified));
    let etag = (stored.first("etag").map(Tag::read), update.first("etag").map(Tag::read));
    let modified = (stored.first("last-modified"), update.first("last-modified"));
    match (etag, modified) {
        ((stored, Some(update)), _) if !update.is_weak => {
            stored.is_some_and(|stored| stored.matches_strongly(update))
        }
        ((Some(stored), Some(update)), _) => stored.matches_weakly(update),
        (_, (Some(stored), Some(update))) => stored == update,
        ((None, Some(_)), _) | (_, (None, Some(_))) => false,
        ((_, None), (_, None)) => true,
    }
}

/// Whether a client's conditional request can be answered with 304 from a usable stored response
/// (4.3.2; RFC 9110, 13.2.2). Requests with If-Match or If-Unmodified-Since never get here: their
/// plan sends them to the origin.
pub fn validates(
    (method, request): (&str, &str),
    (status, stored): (u16, &str),
    received_at_ms: i64,
) -> bool {
    let request = RequestHead::read(method, Fields::new(request));
    if !request.is_get_or_head() || status != 200 {
        return false;
    }
    let response =
        ResponseHead::read(status, Fields::new(stored), &Options::default(), received_at_ms);
    if request.if_none_match {
        let own = response.etag().map(Tag::read);
        request.fields.values("if-none-match").any(|line| matches_tag(line, own))
    } else {
        request.if_modified_since.is_some_and(|text| {
            // Last-Modified, or else Date, or else the time of receipt (4.3.2).
            let modified =
                response.last_modified.moment().unwrap_or(response.date_ms(received_at_ms));
            http_date(text, received_at_ms).is_some_and(|since| modified <= since)
        })
    }
}

/// Whether a line of If-None-Match matches the tag `own` or is `*`.
fn matches_tag(line: &str, own: Option<Tag<'_>>) -> bool {
    let mut rest = line;
    while let Some(tag) = next_tag(&mut rest) {
        if line == "*" || own.is_some_and(|own| own.matches_weakly(tag)) {
            return true;
        }
    }
    false
}

/// What to do with the stored response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeadVerdict {
    /// Leave it unchanged: the HEAD did not succeed.
    None,
    /// Update its header fields as after a 304.
    Update,
    /// It has changed at the origin: revalidate it before the next use.
    Invalidate,
}

/// Compares the response to a HEAD with a stored response to a GET of the same variant (4.3.5).
pub fn head(stored: &str, status: u16, update: &str) -> HeadVerdict {
    if status != 200 {
        return HeadVerdict::None;
    }
    let (stored, update) = (Fields::new(stored), Fields::new(update));
    let is_same = |name: &str| match (stored.first(name), update.first(name)) {
        (Some(stored), Some(update)) if name == "etag" => {
            Tag::read(stored).matches_weakly(Tag::read(update))
        }
        (Some(stored), Some(update)) => stored == update,
        // A field that is missing from either response does not count as a difference.
        _ => true,
    };
    let are_same = ["etag", "last-modified", "content-length"].into_iter().all(is_same);
    if are_same { HeadVerdict::Update } else { HeadVerdict::Invalidate }
}

/// An entity tag (RFC 9110, 8.8.3). Tags without quotation marks are accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Tag<'a> {
    is_weak: bool,
    opaque: &'a str,
}

impl<'a> Tag<'a> {
    pub(super) fn read(text: &'a str) -> Self {
        let text = trim(text);
        match text.strip_prefix("W/") {
            Some(opaque) => Self { is_weak: true, opaque },
            None => Self { is_weak: false, opaque: text },
        }
    }

    /// The weak comparison (8.8.3.2).
    pub(super) fn matches_weakly(self, other: Self) -> bool {
        self.opaque == other.opaque
    }

    /// The strong comparison (8.8.3.2).
    pub(super) fn matches_strongly(self, other: Self) -> bool {
        !self.is_weak && self == other
    }
}

/// Removes and returns the first tag of a list. Tags may contain commas.
fn next_tag<'a>(rest: &mut &'a str) -> Option<Tag<'a>> {
    while let Some(after) = rest.strip_prefix([',', ' ', '\t']) {
        *rest = after;
    }
    if rest.is_empty() {
        return None;
    }
    let mut is_quoted = false;
    let end = rest.bytes().position(|byte| {
        is_quoted ^= byte == b'"';
        byte == b',' && !is_quoted
    });
    let (tag, after) = rest.split_at_checked(end.unwrap_or(rest.len()))?;
    *rest = after;
    Some(Tag::read(tag))
}
