//! The named cases in which the oracle, `http-cache-semantics`, deviates from the RFCs. `applies`
//! examines only the inputs of a case, never the results.

use super::case::Case;

/// A known disagreement with the oracle.
pub(crate) struct Exception {
    /// The RFC section that decides the case, and its subject.
    pub(crate) name: &'static str,
    pub(crate) applies: fn(&Case) -> bool,
}

const fn exception(name: &'static str, applies: fn(&Case) -> bool) -> Exception {
    Exception { name, applies }
}

#[rustfmt::skip] // Keeps each exception compact, directly below its comment.
pub(crate) const EXCEPTIONS: &[Exception] = &[
    // Any final status with a lifetime is storable. A cache has to know the status only if the
    // response has must-understand.
    exception("RFC 9111 3: any final status", |case| {
        ![200, 203, 301, 302, 404, 410].contains(&case.status)
    }),
    // The oracle gives a 302 a heuristic lifetime too.
    exception("RFC 9111 4.2.2: no guess for a 302", |case| case.status == 302),
    // Directive names are case-insensitive.
    exception("RFC 9111 5.2: Max-Age is max-age", |case| case.says("Max-Age")),
    // A comma inside a quoted string is not a separator.
    exception("RFC 9110 5.6.4: quoted strings", |case| case.says("a=\"max-age")),
    // Alongside must-understand, no-store applies only to caches that do not support
    // must-understand.
    exception("RFC 9111 5.2.2.3: must-understand", |case| case.says("must-understand")),
    // With field names as arguments, no-cache and private restrict only those fields.
    exception("RFC 9111 5.2.2.4, 5.2.2.7: named fields", |case| {
        case.says("no-cache=") || case.says("private=")
    }),
    // A response with Vary: * matches no request, so it is not stored.
    exception("RFC 9111 4.1: Vary with *", |case| {
        Case::value(&case.response, "vary").is_some_and(|vary| vary.contains('*'))
    }),
    // The oracle compares header values literally, so "Accept: A" differs from "Accept: a".
    exception("RFC 9111 4.1: values are normalised", |case| {
        Case::value(&case.response, "vary").is_some()
            && Case::value(&case.request, "accept") != Case::value(&case.later, "accept")
    }),
    // A response to a POST is storable only with Content-Location, and is then served for a GET.
    exception("RFC 9110 9.3.3: POST", |case| case.method == "POST"),
    // A stored response to a GET can be served for a HEAD.
    exception("RFC 9111 4: HEAD from a GET", |case| {
        case.method == "GET" && case.later_method == "HEAD"
    }),
    // Only the origin evaluates If-Match, never a cache.
    exception("RFC 9111 4.3.2: If-Match is the origin's", |case| {
        Case::value(&case.later, "if-match").is_some()
    }),
    // For a repeated directive, Tidecache uses the shortest value. The oracle uses the first, and
    // adds must-revalidate.
    exception("RFC 9111 4.2.1: one directive twice", |case| {
        let names = |lines: &super::case::Lines| {
            let mut names: Vec<String> = lines
                .iter()
                .filter(|line| line.0 == "cache-control")
                .flat_map(|line| line.1.split(','))
                .map(|member| member.split('=').next().unwrap_or_default().trim().to_lowercase())
                .collect();
            let all = names.len();
            names.sort();
            names.dedup();
            names.len() < all
        };
        names(&case.response) || names(&case.later) || names(&case.request)
    }),
    // A number above 2^31 is treated as 2^31.
    exception("RFC 9111 1.2.2: huge numbers", |case| case.says("99999999999")),
    // A Date in the past increases the response's age.
    exception("RFC 9111 4.2.3: apparent age", |case| {
        Case::value(&case.response, "date").is_some_and(|date| date.contains(":49:17"))
    }),
    // The first member of the list counts. The oracle treats a list as 0.
    exception("RFC 9111 5.1: a list in Age", |case| {
        Case::value(&case.response, "age").is_some_and(|age| age.contains(','))
    }),
    // The oracle does not parse RFC 850 dates or the other obsolete formats.
    exception("RFC 9110 5.6.7: RFC 850 dates", |case| {
        ["date", "expires"].iter().any(|name| {
            Case::value(&case.response, name).is_some_and(|date| date.contains("06-Nov-94"))
        })
    }),
    // A shared cache may reuse a response with Set-Cookie, unless a directive forbids it.
    exception("RFC 9111 7.3: Set-Cookie", |case| {
        case.is_shared && Case::value(&case.response, "set-cookie").is_some()
    }),
    // proxy-revalidate forbids only stale use, so a fresh response is still served.
    exception("RFC 9111 5.2.2.8: proxy-revalidate", |case| case.says("proxy-revalidate")),
    // immutable does not give a response a freshness lifetime.
    exception("RFC 8246 2: immutable", |case| case.says("immutable")),
    // Pragma was never defined for responses, and in requests Cache-Control takes precedence.
    exception("RFC 9111 5.4: Pragma", |case| {
        [&case.response, &case.later].iter().any(|lines| Case::value(lines, "pragma").is_some())
    }),
    // s-maxage forbids a shared cache to serve a stale response.
    exception("RFC 9111 5.2.2.10: s-maxage and max-stale", |case| {
        case.is_shared && case.says("s-maxage") && case.asks("max-stale")
    }),
    // no-cache requires validation before any use, even if the client accepts stale responses.
    exception("RFC 9111 5.2.2.4: no-cache and max-stale", |case| {
        case.says("no-cache") && case.asks("max-stale")
    }),
    // Within the stale-while-revalidate window, the response is served. only-if-cached merely skips
    // the revalidation.
    exception("RFC 5861 3: only-if-cached in the window", |case| {
        case.says("stale-while-revalidate") && case.asks("only-if-cached")
    }),
    // "No more than the specified number of seconds" includes that number.
    exception("RFC 9111 5.2.1.2: max-stale, to the second", |case| case.asks("max-stale=")),
    // A request with both accepts a response that is stale by up to max-stale, whatever its age.
    exception("RFC 9111 5.2.1.2: max-age and max-stale", |case| {
        case.asks("max-age") && case.asks("max-stale")
    }),
    // A max-age that is not a number is treated as 0.
    exception("RFC 9111 5.2.1.1: invalid max-age of a request", |case| case.asks("max-age=x")),
];
