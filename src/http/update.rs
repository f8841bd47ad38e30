//! Which header fields are stored, and how later responses update them (RFC 9111, 3.1 and 3.2).

use alloc::string::String;
use alloc::vec::Vec;

use super::directive::flag;
use super::fields::{Fields, argument, members, push_line, tokens};
use super::message::ParsedHead;
use super::options::Options;

/// Returns the header fields of a response that may be stored. Excluded are connection-specific
/// fields, those listed in `no-cache="…"` and, in a shared cache, in `private="…"`. A shared cache
/// that is not permissive also excludes cookies, unless the response is `public`.
pub fn headers_to_store(headers: &str, options: &Options) -> String {
    let fields = Fields::new(headers);
    let is_excluded = excluded(fields, options);
    let shares_cookies = shares_cookies(fields, options);
    let mut lines = String::with_capacity(headers.len());
    for (name, value) in fields.iter() {
        if !is_excluded(name) && (shares_cookies || name != COOKIE) {
            push_line(&mut lines, name, value);
        }
    }
    lines
}

/// Returns the stored fields, updated with the fields of a 304 or of the response to a HEAD (3.2).
/// Fields that describe the stored body stay. A shared cache that is not permissive ignores the
/// cookies of the update.
pub fn freshen(stored: &str, update: &str, options: &Options) -> String {
    let update = Fields::new(update);
    if update.is_too_long() {
        return String::from(stored);
    }
    let stored = Fields::new(stored);
    let is_excluded = excluded(update, options);
    let has_etag = stored.first("etag").is_some();
    let takes = |name: &str| {
        let is_of_body = BODY_FIELDS.contains(&name);
        let is_own = name == COOKIE && options.is_careful();
        let is_kept = is_of_body || is_own || (has_etag && name == "etag");
        !is_kept && !is_excluded(name)
    };
    let shares_cookies = shares_cookies(stored, options);
    let mut lines = String::new();
    for (name, value) in stored.iter() {
        // An Age applies only to the message that contains it.
        let is_replaced = name == "age"
            || (name == COOKIE && !shares_cookies)
            || (takes(name) && update.first(name).is_some());
        if !is_replaced {
            push_line(&mut lines, name, value);
        }
    }
    for (name, value) in update.iter() {
        if takes(name) {
            push_line(&mut lines, name, value);
        }
    }
    lines
}

/// Whether a response sets a cookie that must not be shared, and does not exclude that field
/// itself.
pub(super) fn sets_own_cookie(fields: Fields<'_>, options: &Options) -> bool {
    !shares_cookies(fields, options) && !excluded(fields, options)(COOKIE)
}

/// Whether the cookies of a response, if any, may be stored with it.
fn shares_cookies(fields: Fields<'_>, options: &Options) -> bool {
    !options.is_careful()
        || fields.first(COOKIE).is_none()
        || ParsedHead::read(200, fields, options, 0).directives.has(flag::PUBLIC)
}

/// Returns a predicate for the fields that are not stored: connection fields (3.1), fields listed
/// in `no-cache`, which need validation before each use (5.2.2.4), and fields listed in `private`,
/// which are for one user (5.2.2.7).
fn excluded(fields: Fields<'_>, options: &Options) -> impl Fn(&str) -> bool {
    let mut named = Vec::new();
    let mut add = |list| tokens(list).for_each(|name| named.push(name));
    for (name, line) in fields.iter() {
        if name == "connection" {
            add(line);
        } else if name == "cache-control" || options.targets.iter().any(|target| target == name) {
            for (directive, names) in members(line).map(argument) {
                let counts = directive.eq_ignore_ascii_case("no-cache")
                    || (options.is_shared && directive.eq_ignore_ascii_case("private"));
                add(names.filter(|_| counts).unwrap_or_default());
            }
        }
    }
    move |name| {
        CONNECTION_FIELDS.contains(&name) || named.iter().any(|it| it.eq_ignore_ascii_case(name))
    }
}

const COOKIE: &str = "set-cookie";

/// The fields that always belong to the connection (RFC 9110, 7.6.1).
const CONNECTION_FIELDS: [&str; 9] = [
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authentication-info",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "transfer-encoding",
    "upgrade",
];

/// The fields about the stored body, which an update must not change.
const BODY_FIELDS: [&str; 4] =
    ["content-length", "content-encoding", "content-range", "content-md5"];
