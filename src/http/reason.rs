//! The reasons for decisions, with the section of the standard.

/// The reason of a decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs)] // `as_str` describes each.
pub enum Reason {
    Fresh,
    Stale,
    MaxStale,
    StaleWhileRevalidate,
    StaleIfError,
    MustRevalidate,
    RequestNoCache,
    RequestMaxAge,
    RequestMinFresh,
    ResponseNoCache,
    OnlyIfCached,
    OtherMethod,
    VaryMismatch,
    VaryAll,
    OutsideRange,
    ForOrigin,
    TooLong,
    Storable,
    Method,
    Status,
    NotUnderstood,
    RequestNoStore,
    ResponseNoStore,
    Private,
    Authorization,
    NoFreshness,
    Partial,
    PostWithoutFreshness,
    SetCookie,
    Credentials,
}

impl Reason {
    /// Returns the reason as text.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Fresh => "fresh (RFC 9111 4.2)",
            Self::Stale => "stale (RFC 9111 4.2)",
            Self::MaxStale => "stale, and the request's max-stale allows it (RFC 9111 5.2.1.2)",
            Self::StaleWhileRevalidate => "stale, within stale-while-revalidate (RFC 5861 3)",
            Self::StaleIfError => "stale, within stale-if-error (RFC 5861 4)",
            Self::MustRevalidate => "stale, and must be revalidated (RFC 9111 5.2.2.2)",
            Self::RequestNoCache => "the request says no-cache (RFC 9111 5.2.1.4)",
            Self::RequestMaxAge => "older than the request's max-age (RFC 9111 5.2.1.1)",
            Self::RequestMinFresh => "not fresh for the request's min-fresh (RFC 9111 5.2.1.3)",
            Self::ResponseNoCache => "the response says no-cache (RFC 9111 5.2.2.4)",
            Self::OnlyIfCached => "the request says only-if-cached (RFC 9111 5.2.1.7)",
            Self::OtherMethod => "stored for another method (RFC 9111 4)",
            Self::VaryMismatch => "another variant: a field named by Vary differs (RFC 9111 4.1)",
            Self::VaryAll => "Vary: * matches no request (RFC 9111 4.1)",
            Self::OutsideRange => "only a part is stored, and not the one asked for (RFC 9111 3.3)",
            Self::ForOrigin => "the request's condition is the origin's (RFC 9111 4.3.2)",
            Self::TooLong => "a header block of more than 64 KiB",
            Self::Storable => "storable (RFC 9111 3)",
            Self::Method => "a method whose responses are not stored (RFC 9111 3)",
            Self::Status => "a status that is not stored (RFC 9111 3)",
            Self::NotUnderstood => "must-understand with an unknown status (RFC 9111 5.2.2.3)",
            Self::RequestNoStore => "the request says no-store (RFC 9111 5.2.1.5)",
            Self::ResponseNoStore => "the response says no-store (RFC 9111 5.2.2.5)",
            Self::Private => "private, and the cache is shared (RFC 9111 5.2.2.7)",
            Self::Authorization => "the request has Authorization (RFC 9111 3.5)",
            Self::NoFreshness => "no lifetime, and none may be guessed (RFC 9111 3)",
            Self::Partial => "a part without a usable Content-Range (RFC 9111 3.3)",
            Self::PostWithoutFreshness => {
                "a POST without a lifetime and its own URL as Content-Location (RFC 9110 9.3.3)"
            }
            Self::SetCookie => "it sets a cookie, is not public, and the cache is shared",
            Self::Credentials => {
                "no lifetime, made for a request with credentials, and the cache is shared"
            }
        }
    }
}
