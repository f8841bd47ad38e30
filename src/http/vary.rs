//! Compares the request fields that Vary names (RFC 9111, 4.1).
//!
//! Lines of one field are joined and white space around commas is ignored. The Accept fields ignore
//! case, and Accept-Language also ignores the order, which "cannot be relied upon" (RFC 9110,
//! 12.5.4). In other fields the order of list members counts.

use alloc::string::String;
use alloc::vec::Vec;

use super::fields::{Fields, tokens};

/// A Vary with more names than this matches no request.
const NAMES_MAX: usize = 64;
/// Lists with more members than this are compared in their order.
const MEMBERS_MAX: usize = 64;

/// Whether a line of Vary contains `*`.
pub(super) fn is_by_all(line: &str) -> bool {
    tokens(line).any(|token| token == "*")
}

/// Returns the request fields that `vary` names, in a normal form: two requests for the same
/// variant have equal keys. `None` if `vary` contains `*` or too many names. Absent fields are
/// omitted.
pub fn variant_key(vary: &str, request: &str) -> Option<String> {
    if is_by_all(vary) {
        return None;
    }
    let names = collect(tokens(vary), true);
    if names.len() > NAMES_MAX {
        return None;
    }
    let request = Fields::new(request);
    let mut key = String::new();
    let mut before = "";
    for &name in &names {
        if !name.eq_ignore_ascii_case(before) && request.first(name).is_some() {
            push_value(&mut key, name, request);
        }
        before = name;
    }
    Some(key)
}

fn push_value(key: &mut String, name: &str, request: Fields<'_>) {
    push_lower_case(key, name);
    key.push(':');
    let mut separator = "";
    for value in collect(request.tokens(name), ignores_order(name)) {
        key.push_str(separator);
        if ignores_case(name) {
            push_lower_case(key, value);
        } else {
            key.push_str(value);
        }
        separator = ", ";
    }
    key.push('\n');
}

fn push_lower_case(text: &mut String, part: &str) {
    let start = text.len();
    text.push_str(part);
    if let Some(added) = text.get_mut(start..) {
        added.make_ascii_lowercase();
    }
}

/// Whether `request` selects the stored response: the fields named by its Vary have the same values
/// as in the stored request. `stored` is a [`variant_key`] or the whole block of that request.
/// Allocates nothing.
pub(super) fn matches(response: Fields<'_>, stored: Fields<'_>, request: Fields<'_>) -> bool {
    response.tokens("vary").all(|name| name != "*" && is_same(stored, request, name))
}

/// Whether the field `name` has the same value in both.
fn is_same(stored: Fields<'_>, request: Fields<'_>, name: &str) -> bool {
    let both = (stored.first(name).is_some(), request.first(name).is_some());
    both.0 == both.1
        && (are_equal(stored, request, name)
            || (ignores_order(name) && have_same_members(stored, request, name)))
}

/// Whether the field ignores case (RFC 9110, 12.5).
fn ignores_case(name: &str) -> bool {
    let fields = ["accept-language", "accept-encoding", "accept-charset", "accept"];
    fields.iter().any(|field| field.eq_ignore_ascii_case(name))
}

fn ignores_order(name: &str) -> bool {
    name.eq_ignore_ascii_case("accept-language")
}

/// Collects the members, sorted if asked for and if there are not too many. Uses insertion sort:
/// lists are short, and the standard sort would add a tenth to the module.
fn collect<'a>(members: impl Iterator<Item = &'a str>, is_sorted: bool) -> Vec<&'a str> {
    let mut list = Vec::new();
    for member in members {
        list.push(member);
    }
    if is_sorted && list.len() <= MEMBERS_MAX {
        sort(&mut list);
    }
    list
}

#[inline(never)]
fn sort(list: &mut [&str]) {
    for end in 1..list.len() {
        let mut at = end;
        while at > 0 && lower_case(list[at - 1]).gt(lower_case(list[at])) {
            list.swap(at - 1, at);
            at -= 1;
        }
    }
}

fn lower_case(text: &str) -> impl Iterator<Item = u8> {
    text.bytes().map(|byte| byte.to_ascii_lowercase())
}

/// Whether both have the same members in any order. O(n²), hence limited to [`MEMBERS_MAX`].
fn have_same_members(stored: Fields<'_>, request: Fields<'_>, name: &str) -> bool {
    let count = stored.tokens(name).count();
    let times = |fields: Fields<'_>, wanted: &str| {
        fields.tokens(name).filter(|member| member.eq_ignore_ascii_case(wanted)).count()
    };
    count <= MEMBERS_MAX
        && request.tokens(name).count() == count
        && stored.tokens(name).all(|member| times(stored, member) == times(request, member))
}

/// Whether both have the same members in the same order.
fn are_equal(stored: Fields<'_>, request: Fields<'_>, name: &str) -> bool {
    let ignores_case = ignores_case(name);
    let (mut one, mut other) = (stored.tokens(name), request.tokens(name));
    loop {
        match (one.next(), other.next()) {
            (None, None) => return true,
            (Some(a), Some(b)) if a == b => {}
            (Some(a), Some(b)) if ignores_case && a.eq_ignore_ascii_case(b) => {}
            _ => return false,
        }
    }
}
