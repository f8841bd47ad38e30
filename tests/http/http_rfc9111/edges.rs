//! Edge cases of the HTTP parsers and caching rules: each limit is first reached, and then
//! exceeded.

use std::assert_matches;
use std::ops::Range as Span;

use tidecache::internals::http::range::{Range, range};
use tidecache::internals::http::update::freshen;
use tidecache::internals::http::validation::{HeadVerdict, head, selects};
use tidecache::internals::http::vary::variant_key;
use tidecache::internals::http::{Options, ParsedResponse, Reason, StoredResponse, Times, Verdict};

use super::samples::{
    DATE, HOUR, NOW, lines, planned, planned_as, private, shared, stored, stored_as,
};

fn targeted() -> Options {
    Options { targets: vec!["cdn-cache-control".into()], ..shared() }
}

#[test]
fn ignores_cargo_cult_lifts_restrictions_only_with_both_pre_check_and_post_check() {
    let options = Options { ignores_cargo_cult: true, ..shared() };
    let head = |more: &str| format!("cache-control: no-store, no-cache, must-revalidate{more}");
    let both = head(", max-age=9, pre-check=0, post-check=0");
    assert_eq!(stored("", &both, &options), Reason::Storable);
    assert_eq!(planned("", &both, &options, 0).verdict, Verdict::Fresh);
    assert!(planned("", &both, &options, 10_000).may_serve_disconnected);
    assert_eq!(stored("", &both, &shared()), Reason::ResponseNoStore);
    for one in [", pre-check=0", ", post-check=0", ""] {
        assert_eq!(stored("", &head(one), &options), Reason::ResponseNoStore, "{one}");
    }
    let personal = "cache-control: private, pre-check=0, post-check=0";
    assert_eq!(stored("", personal, &options), Reason::Private);
}

#[test]
fn ignores_cargo_cult_drops_expires_only_together_with_the_directives() {
    let options = Options { ignores_cargo_cult: true, default_ttl_ms: 5_000, ..shared() };
    let lifetime = |head: &str| planned("", head, &options, 0).lifetime_ms;
    assert_eq!(lifetime("expires: 0|cache-control: pre-check=0, post-check=0"), 5_000);
    assert_eq!(lifetime("expires: 0"), 0);
}

#[test]
fn no_store_and_private_apply_despite_an_argument_or_whitespace() {
    for (control, reason) in [
        ("no-store=\"a\"", Reason::ResponseNoStore),
        ("no-store =1", Reason::ResponseNoStore),
        ("private\t=", Reason::Private),
        // The escaped quotation mark does not end the string.
        (r#"a="\", b", no-store"#, Reason::ResponseNoStore),
        (r#"a="\", no-store, b""#, Reason::Storable),
        (r#"a="\\", no-store, b="c""#, Reason::ResponseNoStore),
    ] {
        assert_eq!(
            stored("", &format!("cache-control: {control}"), &shared()),
            reason,
            "{control}"
        );
    }
    assert_eq!(planned("", "cache-control: max-age =9, max-age=9", &shared(), 0).lifetime_ms, 0);
}

#[test]
fn an_invalid_public_in_a_targeted_field_permits_nothing() {
    let reason = |value: &str| {
        stored("authorization: a", &format!("cdn-cache-control: max-age=9, {value}"), &targeted())
    };
    assert_eq!(reason("public"), Reason::Storable);
    for value in ["public=1", "public=\"\"", "public=?0", "public, public=a"] {
        assert_eq!(reason(value), Reason::Authorization, "{value}");
    }
}

#[test]
fn a_targeted_field_counts_up_to_the_limits_of_structured_fields() {
    let counts = |member: &str| {
        let head = format!("cdn-cache-control: max-age=600, {member}|cache-control: max-age=1");
        planned("", &head, &targeted(), 0).lifetime_ms == 600_000
    };
    let valid = ["a=123456789012345", "a=123456789012.123", "a=?1", "a=:YQ==:", "a=b/c", "*a"];
    for member in valid.into_iter().chain([r#"a="\\\"""#, "a=(1 b);c", "a=()"]) {
        assert!(counts(member), "{member}");
    }
    let invalid = ["a=1234567890123456", "a=1234567890123.1", "a=1.1234", "a=1.", "a=?2", "a=:Y"];
    for member in invalid.into_iter().chain([r#"a="\b""#, "a=b(", "a=(1\"b\")", "a;\tb", "1a"]) {
        assert!(!counts(member), "{member}");
    }
}

#[test]
fn a_lifetime_and_each_window_end_at_their_last_millisecond() {
    let verdict = |request: &str, control: &str, after_ms| {
        planned(request, &format!("cache-control: max-age=9{control}"), &shared(), after_ms).verdict
    };
    for (request, control, last_ms, until_then) in [
        ("", "", 8_999, Verdict::Fresh),
        ("cache-control: max-age=5", "", 5_000, Verdict::Fresh),
        ("cache-control: min-fresh=4", "", 5_000, Verdict::Fresh),
        ("cache-control: max-stale=1", "", 10_000, Verdict::Fresh),
        ("cache-control: max-age=0", ", immutable", 8_999, Verdict::Fresh),
        ("", ", stale-while-revalidate=1", 10_000, Verdict::StaleWhileRevalidate),
        ("", ", stale-if-error=1", 10_000, Verdict::StaleIfError),
    ] {
        assert_eq!(verdict(request, control, last_ms), until_then, "{request}{control}");
        assert_eq!(
            verdict(request, control, last_ms + 1),
            Verdict::Revalidate,
            "{request}{control}"
        );
    }
    let windowed = ", immutable, stale-while-revalidate=9";
    assert_eq!(verdict("cache-control: max-age=0", windowed, 9_000), Verdict::Revalidate);
    assert_eq!(verdict("cache-control: max-age=5, max-stale", "", 6_000), Verdict::Revalidate);
}

#[test]
fn a_response_to_head_answers_no_get() {
    let times = Times { requested_at_ms: NOW, received_at_ms: NOW };
    let headers = "cache-control:max-age=9\n";
    let response = StoredResponse { method: "HEAD", request: "", status: 200, headers, times };
    let parsed = ParsedResponse::new(response, &shared());
    let reasons = ["HEAD", "GET"].map(|method| parsed.plan((method, ""), &shared(), NOW).reason);
    assert_eq!(reasons, [Reason::Fresh, Reason::OtherMethod]);
}

#[test]
fn a_stored_412_or_no_store_is_not_served() {
    let plan = |status, control: &str| {
        let head = format!("cache-control: max-age=9{control}");
        planned_as(("GET", ""), (status, "", &head), &shared(), 0).reason
    };
    assert_eq!([plan(412, ""), plan(416, "")], [Reason::Status; 2]);
    assert_eq!(plan(200, ", no-store"), Reason::ResponseNoStore);
    assert_eq!(plan(200, ", no-store, must-understand"), Reason::Fresh);
}

#[test]
fn only_statuses_from_200_to_599_are_storable() {
    let reason = |status| stored_as("GET", "", status, "cache-control: max-age=9", &shared());
    assert_eq!([199, 600].map(reason), [Reason::Status; 2]);
    assert_eq!([200, 599].map(reason), [Reason::Storable; 2]);
}

#[test]
fn a_206_is_stored_only_for_a_get_with_a_sound_content_range() {
    let reason = |method, range: &str| {
        let head = format!("cache-control: max-age=9|content-range: bytes {range}");
        stored_as(method, "", 206, &head, &shared())
    };
    for sound in ["0-0/1", "8-9/10", "5-5/*", "0-0/999999999999999"] {
        assert_eq!(reason("GET", sound), Reason::Storable, "{sound}");
    }
    for unsound in ["1-0/10", "0-10/10", "0-11/10", "0-1", "-1/10", "0-0/1000000000000000"] {
        assert_eq!(reason("GET", unsound), Reason::Partial, "{unsound}");
    }
    assert_eq!(reason("HEAD", "0-0/1"), Reason::Partial);
}

#[test]
fn range_is_not_served_from_a_stored_206_that_lacks_some_of_its_bytes() {
    let part = lines("content-range: bytes 10-19/100");
    let cut = |text: &str| range(("GET", &format!("range:bytes={text}\n")), (206, &part), 10);
    assert_matches!(cut("10-19"), Range::Part { start: 0, end: 10, .. });
    for outside in ["9-19", "10-20", "0-5", "30-40"] {
        assert_eq!(cut(outside), Range::Whole, "{outside}");
    }
}

#[test]
fn a_stored_part_answers_no_if_range_for_another_version() {
    let part = "cache-control: max-age=9|etag: \"a\"|content-range: bytes 0-9/100";
    let verdict = |tag: &str| {
        let request = format!("range: bytes=0-1|if-range: {tag}");
        planned_as(("GET", &request), (206, "", part), &shared(), 0).verdict
    };
    assert_eq!([verdict("\"a\""), verdict("\"b\"")], [Verdict::Fresh, Verdict::Miss]);
}

#[test]
fn vary_sorts_at_most_64_names_and_members() {
    let list = |numbers: &mut dyn Iterator<Item = u32>| {
        numbers.map(|number| format!("a{number:02}")).collect::<Vec<_>>().join(",")
    };
    let is_order_ignored = |numbers: Span<u32>| {
        let [one, other] = [list(&mut numbers.clone()), list(&mut numbers.rev())]
            .map(|languages| format!("accept-language:{languages}"));
        let head = "cache-control: max-age=9|vary: accept-language";
        let plan = planned_as(("GET", &one), (200, &other, head), &shared(), 0);
        let key = |request: &str| variant_key("accept-language", &lines(request));
        (plan.verdict == Verdict::Fresh, key(&one) == key(&other))
    };
    assert_eq!(is_order_ignored(0..64), (true, true));
    assert_eq!(is_order_ignored(0..65), (false, false));
    assert!(variant_key(&list(&mut (0..64)), "").is_some());
    assert_eq!(variant_key(&list(&mut (0..65)), ""), None);
}

#[test]
fn a_further_language_is_another_variant() {
    let head = "cache-control: max-age=9|vary: accept-language";
    for (first, asked) in [("en", "en, de"), ("en, de", "en"), ("en, de", "en, fr")] {
        let [first, asked] = [first, asked].map(|list| format!("accept-language: {list}"));
        let plan = planned_as(("GET", &asked), (200, &first, head), &shared(), 0);
        assert_eq!(plan.reason, Reason::VaryMismatch, "{first} / {asked}");
    }
}

#[test]
fn only_etags_use_weak_and_strong_comparison_among_validators() {
    let modified = |day| format!("last-modified:Sun, 0{day} Nov 1994 08:49:37 GMT\n");
    assert!(selects(&modified(6), &modified(6)) && !selects(&modified(6), &modified(5)));
    assert!(
        !selects("etag:W/\"a\"\n", "etag:\"a\"\n") && selects("etag:\"a\"\n", "etag:W/\"a\"\n")
    );
    assert_eq!(head("etag:W/\"a\"\n", 200, "etag:\"a\"\n"), HeadVerdict::Update);
    assert_eq!(head("content-length:W/1\n", 200, "content-length:1\n"), HeadVerdict::Invalidate);
}

#[test]
fn a_304_gives_an_etag_only_to_a_response_that_has_none() {
    assert_eq!(freshen(DATE, "etag:\"b\"\n", &private()), format!("{DATE}etag:\"b\"\n"));
    assert_eq!(freshen("etag:\"a\"\n", "etag:\"b\"\n", &private()), "etag:\"a\"\n");
}

#[test]
fn a_repeated_date_counts_only_if_both_agree() {
    let expires = |hour| format!("expires: Sun, 06 Nov 1994 {hour}:49:37 GMT");
    let lifetime = |other| {
        planned("", &format!("{}|{}", expires(10), expires(other)), &shared(), 0).lifetime_ms
    };
    assert_eq!([lifetime(10), lifetime(11)], [2 * HOUR, 0]);
}

#[test]
fn the_default_ttl_does_not_apply_with_an_invalid_last_modified() {
    let options = Options { default_ttl_ms: 5_000, ..shared() };
    let lifetime = |head| planned("", head, &options, 0).lifetime_ms;
    assert_eq!([lifetime(""), lifetime("last-modified: yesterday")], [5_000, 0]);
}

#[test]
fn if_range_reads_a_wednesday_as_a_date_and_not_as_a_weak_tag() {
    let date = "Wed, 02 Nov 1994 08:49:37 GMT";
    let request = lines(&format!("range: bytes=0-1|if-range: {date}"));
    let found = range(("GET", &request), (200, &format!("{DATE}last-modified:{date}\n")), 10);
    assert_matches!(found, Range::Part { start: 0, end: 2, .. });
}

#[test]
fn the_order_of_members_tells_variants_apart_except_in_accept_language() {
    let key = |name: &str, value: &str| variant_key(name, &format!("{name}:{value}\n"));
    for name in ["accept", "accept-encoding", "x-roles"] {
        assert_eq!(key(name, "b,a"), Some(format!("{name}:b, a\n")));
        assert_ne!(key(name, "b, a"), key(name, "a, b"), "{name}");
    }
    assert_eq!(key("accept-language", "b, a"), key("accept-language", "a, b"));
}

#[test]
fn a_date_with_minute_60_is_invalid() {
    let lifetime = |time: &str| {
        planned("", &format!("expires: Thu, 18 Aug 2050 {time} GMT"), &shared(), 0).lifetime_ms
    };
    assert!(lifetime("02:59:18") > 0);
    assert!(lifetime("02:60:18") <= 0);
}
