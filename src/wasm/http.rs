//! The exports of the HTTP rules, for `src/ts/http/rules/rules.ts`.
//!
//! Each decision is one call of [`HttpRules::ask`]; a single export needs the least glue code. The
//! caller writes its texts one after the other to [`HttpRules::room`] and passes the end of each.
//! Further results are on the board until the next call. Times are doubles in milliseconds; NaN is
//! read as 0.
//!
//! Stored responses are [parsed](ParsedResponse) once and kept here at an index that the caller
//! chooses, so a decision only needs the request.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use wasm_bindgen::prelude::wasm_bindgen;

use crate::http::range::Range;
use crate::http::{
    Options, ParsedResponse, Reason, StoredResponse, Times, freshness, invalidation, range,
    storable, update, validation, vary,
};

// The operations of `HttpRules::ask`.

/// Adds the names of targeted fields (RFC 9213). Text: the names, one a line.
const TARGETS: u32 = 0;
/// Returns the text of the reason for the last `MAY_STORE` or `PLAN`.
const REASON: u32 = 1;
/// Returns the reason why a response may be stored or not. Texts: method, URL, request header
/// block, response header block. Numbers: status, now.
const MAY_STORE: u32 = 2;
/// Returns 1 and the variant key of a request, or 0 if no stored response can match. Texts: the
/// value of Vary, request header block.
const VARIANT_KEY: u32 = 3;
/// Returns the header fields that may be stored. Text: response header block.
const TO_STORE: u32 = 4;
/// Returns 1 and the URLs that a response invalidates, one a line, or 0. Texts: method, response
/// header block. Number: status.
const INVALIDATES: u32 = 5;
/// Keeps a stored response at an index, which the operations below use. Texts: method, request
/// header block, response header block. Numbers: index, status, when it was requested and received.
const KEEP: u32 = 6;
/// Decides how to use the response at an index. Texts: method, request header block. Numbers:
/// index, now. Returns the bits below. The board has the age, the lifetime and the header lines for
/// revalidation.
const PLAN: u32 = 7;
/// Writes the age of the response at an index to the board. Numbers: index, now.
const AGE: u32 = 8;
/// Returns the header block at an index after an update. Text: header block of the update. Number:
/// index.
const FRESHEN: u32 = 9;
/// Returns 1 if a 304 applies to the response at an index. Text: header block of the 304. Number:
/// index.
const SELECTS: u32 = 10;
/// Compares the response to a HEAD with the response at an index; returns a `HeadVerdict`. Text:
/// header block of the response to the HEAD. Numbers: index, status.
const HEAD: u32 = 11;
/// Returns 1 if the request's conditions allow to answer 304 for the response at an index. Texts:
/// method, request header block. Number: index.
const VALIDATES: u32 = 12;
/// Returns which part of the body at an index a request selects: `WHOLE`, `PART` or
/// `UNSATISFIABLE`. Texts: method, request header block. Numbers: index, length of the body.
const RANGE: u32 = 13;

/// The bits of a plan that hold its verdict.
const VERDICT_MASK: u32 = 7;
/// The response may be served in place of an error.
const ON_ERROR: u32 = 8;
/// The response may be served without a connection.
const DISCONNECTED: u32 = 16;
/// The first bit of a plan's reason.
const REASON_SHIFT: u32 = 5;

const WHOLE: u32 = 0;
/// The start and the end are on the board.
const PART: u32 = 1;
const UNSATISFIABLE: u32 = 2;

/// Further results of the last call, which TypeScript reads through views.
#[repr(C)]
#[derive(Debug, Default)]
struct Board {
    /// The first number: an age, or the start of a part.
    first: f64,
    /// The second number: a lifetime, or the end of a part.
    second: f64,
    /// The address of the text.
    text: u32,
    /// The length of the text in bytes.
    length: u32,
}

/// The rules and stored responses of one cache.
#[wasm_bindgen]
#[derive(Debug)]
pub struct HttpRules {
    options: Options,
    /// How long after its arrival a response may be fresh without an explicit lifetime.
    heuristic_limit_ms: i64,
    input: Vec<u8>,
    output: String,
    /// The reason for the last decision.
    reason: Reason,
    kept: Vec<ParsedResponse>,
    board: Box<Board>,
}

type Texts<'a> = [&'a str; 4];
type Numbers = [f64; 4];

#[wasm_bindgen]
impl HttpRules {
    /// Returns the rules of one cache.
    #[wasm_bindgen(constructor)]
    #[expect(clippy::too_many_arguments, reason = "numbers need no glue code")]
    pub fn new(
        is_shared: bool,
        heuristic_fraction: f64,
        heuristic_limit: f64,
        default_ttl: f64,
        stale_while_revalidate: f64,
        stale_if_error: f64,
        ignores_cargo_cult: bool,
        is_permissive: bool,
    ) -> Self {
        let options = Options {
            is_shared,
            is_permissive,
            heuristic_fraction,
            default_ttl_ms: default_ttl as i64,
            stale_while_revalidate_ms: stale_while_revalidate as i64,
            stale_if_error_ms: stale_if_error as i64,
            ignores_cargo_cult,
            targets: Vec::new(),
        };
        Self {
            options,
            heuristic_limit_ms: heuristic_limit as i64,
            input: Vec::new(),
            output: String::new(),
            reason: Reason::Fresh,
            kept: Vec::new(),
            board: Box::default(),
        }
    }

    /// Allocates a buffer for texts of this length and returns its address, which is valid until
    /// the next call of this method.
    pub fn room(&mut self, bytes: u32) -> u32 {
        self.input = alloc::vec![0; bytes as usize];
        self.input.as_ptr() as usize as u32
    }

    /// Returns the address of the board.
    pub fn board(&self) -> u32 {
        core::ptr::from_ref(&*self.board) as usize as u32
    }

    /// Runs the operation `what`, one of the constants above. `end_1` to `end_4` are the ends of
    /// the texts in the buffer of [`HttpRules::room`]; `a` to `d` are the numbers.
    #[expect(clippy::too_many_arguments, reason = "one call a decision")]
    pub fn ask(
        &mut self,
        what: u32,
        end_1: u32,
        end_2: u32,
        end_3: u32,
        end_4: u32,
        a: f64,
        b: f64,
        c: f64,
        d: f64,
    ) -> u32 {
        let input = core::mem::take(&mut self.input);
        let texts = split(&input, [end_1, end_2, end_3, end_4]);
        let numbers = [a, b, c, d];
        let answer = if what < KEEP {
            self.ask_texts(what, texts, numbers)
        } else {
            self.ask_stored(what, texts, numbers)
        };
        self.input = input;
        self.board.text = self.output.as_ptr() as usize as u32;
        self.board.length = self.output.len() as u32;
        answer
    }
}

impl HttpRules {
    fn ask_texts(&mut self, what: u32, texts: Texts<'_>, [a, b, ..]: Numbers) -> u32 {
        let [one, two, three, four] = texts;
        let text = match what {
            TARGETS => {
                for name in one.split('\n') {
                    self.options.targets.push(String::from(name));
                }
                None
            }
            REASON => Some(String::from(self.reason.as_str())),
            MAY_STORE => {
                let (request, response) = ((one, two, three), (a as u16, four));
                self.reason = storable::storable(request, response, &self.options, b as i64);
                return self.reason as u32;
            }
            VARIANT_KEY => vary::variant_key(one, two),
            TO_STORE => Some(update::headers_to_store(one, &self.options)),
            INVALIDATES => invalidation::invalidates(one, a as u16, two).map(|[place, own]| {
                let mut lines = String::from(place.unwrap_or_default());
                lines.push('\n');
                lines.push_str(own.unwrap_or_default());
                lines
            }),
            _ => unreachable!("unknown operation"),
        };
        let is_there = text.is_some();
        self.output = text.unwrap_or_default();
        u32::from(is_there)
    }

    fn ask_stored(&mut self, what: u32, texts: Texts<'_>, numbers: Numbers) -> u32 {
        let [one, two, three, _] = texts;
        let [place, b, requested_at, received_at] = numbers;
        let place = place as usize;
        if what == KEEP {
            let times =
                Times { requested_at_ms: requested_at as i64, received_at_ms: received_at as i64 };
            let stored = StoredResponse {
                method: one,
                request: two,
                status: b as u16,
                headers: three,
                times,
            };
            let kept = ParsedResponse::new(stored, &self.options);
            // The index is in use, or the next one.
            match self.kept.get_mut(place) {
                Some(former) => *former = kept,
                None => self.kept.push(kept),
            }
            return 0;
        }
        let Some(kept) = self.kept.get(place) else { return 0 };
        let stored = kept.stored();
        let (headers, received_at_ms) = (stored.headers, stored.times.received_at_ms);
        match what {
            PLAN => {
                let limit_ms = self.heuristic_limit_ms;
                let plan = kept.plan_with_limit((one, two), &self.options, limit_ms, b as i64);
                self.board.first = plan.age_ms as f64;
                self.board.second = plan.lifetime_ms as f64;
                (self.output, self.reason) = (plan.conditional, plan.reason);
                (plan.verdict as u32 & VERDICT_MASK)
                    | (u32::from(plan.may_serve_on_error) * ON_ERROR)
                    | (u32::from(plan.may_serve_disconnected) * DISCONNECTED)
                    | (plan.reason as u32) << REASON_SHIFT
            }
            AGE => {
                self.board.first = freshness::age_ms(headers, stored.times, b as i64) as f64;
                0
            }
            FRESHEN => {
                self.output = update::freshen(headers, one, &self.options);
                0
            }
            SELECTS => u32::from(validation::selects(headers, one)),
            HEAD => validation::head(headers, b as u16, one) as u32,
            VALIDATES => {
                let stored = (stored.status, headers);
                u32::from(validation::validates((one, two), stored, received_at_ms))
            }
            RANGE => match range::range((one, two), (stored.status, headers), b as u64) {
                Range::Whole => WHOLE,
                Range::Part { start, end, content_range } => {
                    (self.board.first, self.board.second) = (start as f64, end as f64);
                    self.output = content_range;
                    PART
                }
                Range::Unsatisfiable { content_range } => {
                    self.output = content_range;
                    UNSATISFIABLE
                }
            },
            _ => unreachable!("unknown operation"),
        }
    }
}

/// Returns the texts with these ends. Invalid UTF-8, which JavaScript never writes, is read as an
/// empty text.
fn split(input: &[u8], ends: [u32; 4]) -> Texts<'_> {
    let mut start = 0;
    ends.map(|end| {
        let end = end as usize;
        let bytes = input.get(start..end).unwrap_or_default();
        start = end;
        core::str::from_utf8(bytes).unwrap_or_default()
    })
}
