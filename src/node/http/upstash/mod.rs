//! Upstash's REST interface, as far as `@upstash/redis` uses it: commands as JSON arrays.
//!
//! `POST /` runs one command and returns `{"result": …}` or `{"error": …}`. `/pipeline` and
//! `/multi-exec` run several and return an array. With one thread and no engine, no other command
//! runs between them. With `Upstash-Encoding: base64`, strings except `OK` are returned as base64.

use data_encoding::BASE64;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};

use super::reply::{HandlerResult, HttpResponse, method_not_allowed, text_response};
use super::request::RequestContext;
use crate::cluster::wire::{Decoder, Protocol, Value as RespValue};
use crate::node::net::session::ClientSession;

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
    // The parser refuses deep nesting.
    let Ok(Value::Array(given)) = serde_json::from_slice(&body) else {
        return Err(error(StatusCode::BAD_REQUEST, NO_ARRAY));
    };
    let mut runner = CommandRunner { session: context.session(trust, Protocol::Resp2)?, is_base64 };
    if path == "/" {
        let result = runner.answer(&given).await;
        let result = result.map_err(|text| error(StatusCode::BAD_REQUEST, &text))?;
        return Ok(json_response(StatusCode::OK, &json!({ "result": result })));
    }
    if given.len() > COMMANDS_MAX {
        let text = format!("ERR a pipeline has at most {COMMANDS_MAX} commands");
        return Err(error(StatusCode::BAD_REQUEST, &text));
    }
    let text = runner.answer_all(&given).await;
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
    async fn answer_all(&mut self, given: &[Value]) -> String {
        let mut text = String::from("[");
        for (at, command) in given.iter().enumerate() {
            let answer = match command.as_array() {
                _ if text.len() > REPLIES_BYTES_MAX => Err(LONG_REPLIES.into()),
                Some(words) => self.answer(words).await,
                None => Err(NO_ARRAY.into()),
            };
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
    async fn answer(&mut self, words: &[Value]) -> Result<Value, String> {
        let words: Option<Vec<Vec<u8>>> = words.iter().map(word).collect();
        let words =
            words.ok_or("ERR the arguments of a command must be strings, numbers or booleans")?;
        let borrowed: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        let out = self.session.run(Protocol::Resp2, &borrowed).await;
        let (mut decoder, mut input) = (Decoder::of_replies(), out.as_slice());
        match decoder.decode(&mut input) {
            Ok(Some(frame)) => self.json(frame.value()),
            _ => Err("ERR this command has no reply".into()),
        }
    }

    fn json(&self, reply: RespValue) -> Result<Value, String> {
        Ok(match reply {
            RespValue::Error(text) => return Err(String::from_utf8_lossy(&text).into_owned()),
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

/// Returns an argument as RESP encodes it.
fn word(value: &Value) -> Option<Vec<u8>> {
    match value {
        Value::String(text) => Some(text.as_bytes().to_vec()),
        Value::Number(number) => Some(number.to_string().into_bytes()),
        Value::Bool(is_true) => Some(is_true.to_string().into_bytes()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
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
const NO_ARRAY: &str = "ERR a command must be a JSON array";

/// The largest number of commands in a pipeline.
const COMMANDS_MAX: usize = 1024;
