//! Upstash's REST interface, as far as `@upstash/redis` uses it: commands as JSON arrays.
//!
//! `POST /` runs one command and returns `{"result": …}` or `{"error": …}`. `/pipeline` and
//! `/multi-exec` run several and return an array. With one thread and no engine, no other command
//! runs between them. With `Upstash-Encoding: base64`, strings except `OK` are returned as base64.

#[cfg(all(any(test, fuzzing), feature = "node"))]
pub mod fuzz;
mod reader;

use data_encoding::BASE64;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};

use super::reply::{HandlerResult, HttpResponse, method_not_allowed, text_response};
use super::request::RequestContext;
use crate::cluster::wire::limits::{ARGUMENTS_MAX, VALUE_BYTES_MAX};
use crate::cluster::wire::{Decoder, Protocol, Value as RespValue, WireError};
use crate::node::net::session::ClientSession;
use reader::{BodyKind, COMMANDS_MAX, EncodedCommand, NO_ARRAY};

/// Executes the commands of a request body.
pub(crate) async fn answer(mut context: RequestContext, path: &str) -> HandlerResult {
    if *context.request.method() != Method::POST {
        return Err(method_not_allowed("POST"));
    }
    // Upstash clients expect JSON.
    let trust = context.trust().map_err(|response| match response.status() {
        StatusCode::UNAUTHORIZED => error(StatusCode::UNAUTHORIZED, "Unauthorized"),
        _ => response,
    })?;
    let is_base64 = context.request.headers().get("upstash-encoding");
    let is_base64 = is_base64.is_some_and(|value| value.as_bytes() == b"base64");
    let body = context.body(BODY_BYTES_MAX).await.map_err(|response| match response.status() {
        StatusCode::PAYLOAD_TOO_LARGE => error(StatusCode::PAYLOAD_TOO_LARGE, LONG_BODY),
        _ => response,
    })?;
    let kind = if path == "/" { BodyKind::Command } else { BodyKind::Pipeline };
    let given =
        reader::read(&body, kind).ok_or_else(|| error(StatusCode::BAD_REQUEST, NO_ARRAY))?;
    drop(body);
    let mut runner = CommandRunner { session: context.session(trust, Protocol::Resp2)?, is_base64 };
    if let (BodyKind::Command, [command]) = (kind, &given[..]) {
        let result = runner.answer(command).await;
        let result = result.map_err(|text| error(StatusCode::BAD_REQUEST, &text))?;
        return Ok(json_response(StatusCode::OK, &json!({ "result": result })));
    }
    if given.len() > COMMANDS_MAX {
        let text = format!("ERR a pipeline has at most {COMMANDS_MAX} commands");
        return Err(error(StatusCode::BAD_REQUEST, &text));
    }
    let text = runner.answer_all(given).await;
    Ok(text_response(StatusCode::OK, "application/json", text))
}

/// Runs commands of a request.
struct CommandRunner {
    session: ClientSession,
    is_base64: bool,
}

impl CommandRunner {
    /// Runs several commands and returns a JSON array. When the replies exceed the limit, the other
    /// commands return errors.
    async fn answer_all(&mut self, given: Vec<EncodedCommand>) -> String {
        let mut text = String::from("[");
        // Each command is freed when it has run, since a transaction keeps its own copy.
        for (at, command) in given.into_iter().enumerate() {
            let is_full = text.len() > REPLIES_BYTES_MAX;
            let answer =
                if is_full { Err(LONG_REPLIES.into()) } else { self.answer(&command).await };
            if at > 0 {
                text.push(',');
            }
            let answer = match answer {
                Ok(result) => json!({ "result": result }),
                Err(why) => json!({ "error": why }),
            };
            text.push_str(&answer.to_string());
        }
        text.push(']');
        text
    }

    /// Runs one command; the error is its text.
    async fn answer(&mut self, command: &EncodedCommand) -> Result<Value, String> {
        let command = command.as_deref().map_err(|why| *why)?;
        let out = self.session.run_encoded(command).await;
        let (mut decoder, mut input) = (Decoder::of_replies(), out.as_slice());
        match decoder.decode(&mut input) {
            Ok(Some(frame)) => self.json(frame.value()),
            Err(WireError::TooLong | WireError::TooMany) => Err(LONG_REPLY.into()),
            _ => Err("ERR this command has no reply".into()),
        }
    }

    fn json(&self, reply: RespValue) -> Result<Value, String> {
        Ok(match reply {
            RespValue::Error(text) => return Err(String::from_utf8_lossy_owned(text)),
            RespValue::Simple(text)
            | RespValue::Bulk(text)
            | RespValue::Big(text)
            | RespValue::Verbatim { text, .. } => self.text(&text),
            RespValue::Integer(number) => number.into(),
            RespValue::Double(number) => number.into(),
            RespValue::Boolean(is_true) => is_true.into(),
            RespValue::Null => Value::Null,
            RespValue::Array(values) | RespValue::Set(values) | RespValue::Push(values) => {
                values.into_iter().map(|value| self.json(value)).collect::<Result<_, _>>()?
            }
            RespValue::Map(pairs) => {
                let flat = pairs.into_iter().flat_map(|(key, value)| [key, value]);
                flat.map(|value| self.json(value)).collect::<Result<_, _>>()?
            }
        })
    }

    fn text(&self, text: &[u8]) -> Value {
        if self.is_base64 && text != b"OK" {
            return Value::String(BASE64.encode(text));
        }
        String::from_utf8_lossy(text).into()
    }
}

fn error(status: StatusCode, text: &str) -> HttpResponse {
    json_response(status, &json!({ "error": text }))
}

fn json_response(status: StatusCode, value: &Value) -> HttpResponse {
    text_response(status, "application/json", value.to_string())
}

/// The longest body: a value in JSON is up to six times as long, and a pipeline has several.
const BODY_BYTES_MAX: usize = 10 << 20;
const LONG_BODY: &str = "ERR the commands of a request are longer than 10 MiB together; send fewer";
const REPLIES_BYTES_MAX: usize = 4 << 20;
const LONG_REPLIES: &str = "ERR the replies are longer than 4 MiB together; send fewer commands";
const LONG_REPLY: &str =
    "ERR the reply is longer than 1 MiB or has more than 32768 elements; ask for fewer at a time";

const _: () = assert!(VALUE_BYTES_MAX == 1 << 20 && ARGUMENTS_MAX == 32_768, "as the text says");
