//! Which stored responses an unsafe request invalidates (RFC 9111, 4.4).

use super::fields::Fields;

/// Returns the values of Location and Content-Location, if present. The responses stored for these
/// URLs and for the request's own URL are invalidated. Returns `None` if nothing is invalidated,
/// because the method is safe or the request failed.
///
/// The caller resolves the values against the request's URL and must ignore URLs of another
/// origin; otherwise one site could empty the cache of another.
pub fn invalidates<'a>(
    method: &str,
    status: u16,
    headers: &'a str,
) -> Option<[Option<&'a str>; 2]> {
    let is_safe = matches!(method, "GET" | "HEAD" | "OPTIONS" | "TRACE");
    if is_safe || !(200..400).contains(&status) {
        return None;
    }
    let fields = Fields::new(headers);
    Some([fields.first("location"), fields.first("content-location")])
}
