//! Responses and their bodies.

use bytes::Bytes;
use http_body_util::channel::Channel;
use http_body_util::{Either, Full};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue, IntoHeaderName};
use hyper::{Response, StatusCode};

pub(crate) type HttpResponse = Response<ResponseBody>;

/// The response of a handler; `Err` if it has refused the request.
pub(crate) type HandlerResult = Result<HttpResponse, HttpResponse>;

/// A response body: complete, or sent while it is created.
pub(crate) type ResponseBody = Either<Full<Bytes>, Channel<Bytes>>;

/// Returns a complete body.
pub(crate) fn full(bytes: impl Into<Bytes>) -> ResponseBody {
    Either::Left(Full::new(bytes.into()))
}

/// Returns a response that must not be cached.
pub(crate) fn text_response(
    status: StatusCode,
    kind: &'static str,
    body: impl Into<Bytes>,
) -> HttpResponse {
    let mut reply = empty_response(status);
    *reply.body_mut() = full(body);
    set_header(&mut reply, CONTENT_TYPE, kind);
    reply
}

/// Returns a response without a body.
pub(crate) fn empty_response(status: StatusCode) -> HttpResponse {
    let mut reply = Response::new(full(Bytes::new()));
    *reply.status_mut() = status;
    set_header(&mut reply, CACHE_CONTROL, "no-store");
    reply
}

/// Returns an error response with this explanation.
pub(crate) fn refusal(status: StatusCode, why: &str) -> HttpResponse {
    let mut reply = error_response(status);
    *reply.body_mut() = full(format!("{}\n", why.trim_end()));
    reply
}

/// Returns an error response with the explanation and the headers of its status.
pub(crate) fn error_response(status: StatusCode) -> HttpResponse {
    let why = match status {
        StatusCode::BAD_REQUEST => "invalid request, see docs/nodes/native-server.md\n",
        StatusCode::UNAUTHORIZED => "the token is missing or wrong\n",
        StatusCode::FORBIDDEN => "the setting origins does not list the origin of this page\n",
        StatusCode::NOT_FOUND => "not found\n",
        StatusCode::METHOD_NOT_ALLOWED => "this method is not allowed\n",
        StatusCode::PAYLOAD_TOO_LARGE => "the body is too long; values have at most 1 MiB\n",
        StatusCode::UNSUPPORTED_MEDIA_TYPE => "this content type is not supported\n",
        StatusCode::UPGRADE_REQUIRED => "open a WebSocket, or POST a frame\n",
        StatusCode::PRECONDITION_FAILED => "the entry does not match the precondition\n",
        _ => "try again later\n",
    };
    let headers: &[_] = match status {
        StatusCode::UNAUTHORIZED => &[("www-authenticate", "Bearer")],
        StatusCode::UPGRADE_REQUIRED => &[("upgrade", "websocket"), ("connection", "upgrade")],
        StatusCode::TOO_MANY_REQUESTS => &[("retry-after", "10")],
        StatusCode::SERVICE_UNAVAILABLE => &[("retry-after", "1")],
        _ => &[],
    };
    let mut reply = text_response(status, "text/plain; charset=utf-8", why);
    for (name, value) in headers {
        set_header(&mut reply, *name, value);
    }
    reply
}

/// Returns 405 with the allowed methods.
pub(crate) fn method_not_allowed(methods: &'static str) -> HttpResponse {
    let mut reply = error_response(StatusCode::METHOD_NOT_ALLOWED);
    set_header(&mut reply, hyper::header::ALLOW, methods);
    reply
}

/// Returns 503.
pub(crate) fn unavailable() -> HttpResponse {
    error_response(StatusCode::SERVICE_UNAVAILABLE)
}

/// Returns the response to a CORS preflight request of an allowed origin.
pub(crate) fn preflight() -> HttpResponse {
    let mut reply = empty_response(StatusCode::NO_CONTENT);
    // Clients such as Upstash's send varying headers of their own. `*` does not include
    // `authorization`.
    let headers = "authorization, cache-control, content-type, if-match, if-none-match, *";
    set_header(&mut reply, "access-control-allow-headers", headers);
    set_header(&mut reply, "access-control-allow-methods", "GET, HEAD, PUT, POST, DELETE");
    set_header(&mut reply, "access-control-max-age", "600");
    reply
}

pub(crate) fn set_header(reply: &mut HttpResponse, name: impl IntoHeaderName, value: &'static str) {
    reply.headers_mut().insert(name, HeaderValue::from_static(value));
}
