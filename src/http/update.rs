//! Which header fields are stored, and how later responses update them (RFC 9111, 3.1 and 3.2).

use alloc::string::String;
use alloc::vec::Vec;

use super::directive::flag;
use super::fields::{Fields, TokenList, argument, field, members, number_of};
use super::message::ParsedHead;
use super::options::Options;
use super::validation::push_line;

/// Returns the header fields of a response that may be stored. Excluded are those of the
/// connection, those listed in `no-cache="…"` and, in a shared cache, in `private="…"`. A shared
/// cache that is not permissive also excludes cookies, unless the response is `public`.
pub fn headers_to_store(headers: &str, options: &Options) -> String {
    let fields = Fields::new(headers);
    let excluded = Excluded::of(fields, options);
    let shares_cookies = shares_cookies(fields, options);
    let mut lines = String::with_capacity(headers.len());
    for (name, value) in fields {
        if !excluded.has(name) && (shares_cookies || name != COOKIE) {
            push_line(&mut lines, name, value);
        }
    }
    lines
}

/// Returns the stored fields, updated with those of a 304 or of the response to a HEAD (3.2).
/// Fields that describe the stored body stay. A shared cache that is not permissive ignores the
/// cookies of the update.
pub fn freshen(stored: &str, update: &str, options: &Options) -> String {
    let (stored, update) = (Fields::new(stored), Fields::new(update));
    let excluded = Excluded::of(update, options);
    let has_etag = stored.first("etag").is_some();
    let takes = |name: &str| {
        let is_of_body = (field::OF_BODY..field::OTHERS).contains(&number_of(name));
        let is_own = name == COOKIE && options.is_careful();
        let is_kept = is_of_body || is_own || (has_etag && name == "etag");
        !is_kept && !excluded.has(name)
    };
    if update.is_too_long() {
        return String::from(stored.block());
    }
    let shares_cookies = shares_cookies(stored, options);
    let mut lines = String::new();
    for (name, value) in stored {
        // An Age applies only to the message that contains it.
        let is_replaced = name == "age"
            || (name == COOKIE && !shares_cookies)
            || (takes(name) && update.first(name).is_some());
        if !is_replaced {
            push_line(&mut lines, name, value);
        }
    }
    for (name, value) in update {
        if takes(name) {
            push_line(&mut lines, name, value);
        }
    }
    lines
}

/// Whether a response sets a cookie that must not be shared, and does not exclude that field
/// itself.
pub(super) fn sets_own_cookie(fields: Fields<'_>, options: &Options) -> bool {
    !shares_cookies(fields, options) && !Excluded::of(fields, options).has(COOKIE)
}

/// Whether the cookies of a response, if any, may be stored with it.
fn shares_cookies(fields: Fields<'_>, options: &Options) -> bool {
    !options.is_careful()
        || fields.first(COOKIE).is_none()
        || ParsedHead::read(200, fields, options, 0).directives.has(flag::PUBLIC)
}

const COOKIE: &str = "set-cookie";

/// The fields of a message that are not stored.
struct Excluded<'a> {
    /// The fields that the message itself lists: in Connection they belong to the connection (3.1),
    /// in `no-cache` they need validation before each use (5.2.2.4), in `private` they are for one
    /// user (5.2.2.7).
    named: Vec<&'a str>,
}

impl<'a> Excluded<'a> {
    fn of(fields: Fields<'a>, options: &Options) -> Self {
        let mut named = Vec::new();
        for (name, line) in fields {
            if name == "connection" {
                Self::add(&mut named, line);
            } else if name == "cache-control" || options.targets.iter().any(|target| target == name)
            {
                for (directive, names) in members(line).map(argument) {
                    let counts = directive.eq_ignore_ascii_case("no-cache")
                        || (options.is_shared && directive.eq_ignore_ascii_case("private"));
                    let listed = names.filter(|_| counts).unwrap_or_default();
                    Self::add(&mut named, listed);
                }
            }
        }
        Self { named }
    }

    fn add(named: &mut Vec<&'a str>, list: &'a str) {
        for name in TokenList::of(list) {
            named.push(name);
        }
    }

    fn has(&self, name: &str) -> bool {
        number_of(name) < field::OF_BODY
            || self.named.iter().any(|named| named.eq_ignore_ascii_case(name))
    }
}
