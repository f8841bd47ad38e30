//! Encodes values in either version of the protocol.
//!
//! RESP2 lacks most types of RESP3. Clients that have not sent `HELLO 3` get the same as from
//! Redis: a map as an array of keys and values, null as a null string, a boolean as 0 or 1.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::limits::LINE_BYTES_MAX;
use super::number::{self, Digits};

/// The version of the protocol, which a client selects with `HELLO`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Protocol {
    /// The version at the start of a connection.
    #[default]
    Resp2,
    /// Adds maps, sets, nulls, doubles, booleans and pushes.
    Resp3,
}

/// Appends encoded values to a buffer.
///
/// Write the header of an array, set, map or push first and then as many values; the encoder does
/// not count them.
#[derive(Debug)]
pub struct Encoder<'a> {
    out: &'a mut Vec<u8>,
    protocol: Protocol,
}

impl<'a> Encoder<'a> {
    /// Returns an encoder that appends to `out`.
    pub fn new(out: &'a mut Vec<u8>, protocol: Protocol) -> Self {
        Self { out, protocol }
    }

    /// Returns the version of the protocol.
    pub const fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Writes `+OK`.
    pub fn ok(&mut self) {
        self.out.extend_from_slice(b"+OK\r\n");
    }

    /// Writes a simple string, or a bulk string if the text has line breaks or is too long.
    pub fn simple(&mut self, text: &[u8]) {
        if is_line(text) { self.line(b'+', text) } else { self.bulk(text) }
    }

    /// Writes an error: a code in capitals and a message. If it has line breaks or is too long, it
    /// becomes a bulk error. RESP2 has none and gets only the first line.
    pub fn error(&mut self, text: &[u8]) {
        if is_line(text) {
            self.line(b'-', text);
        } else if self.protocol == Protocol::Resp3 {
            self.string(b'!', text);
        } else {
            let end = text.iter().position(|&byte| is_break(byte)).unwrap_or(text.len());
            self.line(b'-', &text[..end.min(LINE_BYTES_MAX)]);
        }
    }

    /// Writes an integer.
    pub fn integer(&mut self, number: i64) {
        self.out.push(b':');
        if number < 0 {
            self.out.push(b'-');
        }
        self.digits(number.unsigned_abs());
    }

    /// Writes an integer; above the range of `i64`, as a big number.
    pub fn unsigned(&mut self, number: u64) {
        if let Ok(number) = i64::try_from(number) {
            return self.integer(number);
        }
        self.big_number(&Digits::of(number));
    }

    /// Writes a string.
    pub fn bulk(&mut self, bytes: &[u8]) {
        self.string(b'$', bytes);
    }

    /// Writes a string, or null.
    pub fn bulk_or_null(&mut self, bytes: Option<&[u8]>) {
        match bytes {
            Some(bytes) => self.bulk(bytes),
            None => self.null(),
        }
    }

    /// Writes a verbatim string in the format `txt` or `mkd`.
    pub fn verbatim(&mut self, format: [u8; 3], text: &[u8]) {
        if self.protocol == Protocol::Resp2 {
            return self.bulk(text);
        }
        self.out.push(b'=');
        self.digits(text.len() as u64 + 4);
        self.out.extend_from_slice(&format);
        self.out.push(b':');
        self.out.extend_from_slice(text);
        self.out.extend_from_slice(b"\r\n");
    }

    /// Writes null.
    pub fn null(&mut self) {
        let null: &[u8] = if self.protocol == Protocol::Resp3 { b"_\r\n" } else { b"$-1\r\n" };
        self.out.extend_from_slice(null);
    }

    /// Writes a boolean.
    pub fn boolean(&mut self, is_true: bool) {
        if self.protocol == Protocol::Resp2 {
            return self.integer(i64::from(is_true));
        }
        self.line(b'#', if is_true { b"t" } else { b"f" });
    }

    /// Writes a double without an exponent.
    pub fn double(&mut self, number: f64) {
        // Rust writes `inf` and `-inf` as the protocol does, but `NaN` for `nan`.
        let text = if number.is_nan() { String::from("nan") } else { format!("{number}") };
        self.digits_or_bulk(b',', text.as_bytes());
    }

    /// Writes an integer of any size, passed as digits with an optional sign.
    pub fn big_number(&mut self, digits: &[u8]) {
        debug_assert!(number::is_big(digits), "a big number is digits");
        self.digits_or_bulk(b'(', digits);
    }

    /// Writes the header of an array of `len` values.
    pub fn array(&mut self, len: usize) {
        self.header(b'*', len);
    }

    /// Writes the header of a set of `len` values.
    pub fn set(&mut self, len: usize) {
        self.header(if self.protocol == Protocol::Resp3 { b'~' } else { b'*' }, len);
    }

    /// Writes the header of a map of `pairs` keys, each followed by its value.
    pub fn map(&mut self, pairs: usize) {
        match self.protocol {
            Protocol::Resp3 => self.header(b'%', pairs),
            Protocol::Resp2 => self.header(b'*', 2 * pairs),
        }
    }

    /// Writes the header of a push of `len` values; the first one is its type.
    pub fn push(&mut self, len: usize) {
        self.header(if self.protocol == Protocol::Resp3 { b'>' } else { b'*' }, len);
    }

    /// Writes an array of strings, such as a command with its arguments.
    pub fn command(&mut self, words: &[&[u8]]) {
        self.array(words.len());
        for word in words {
            self.bulk(word);
        }
    }

    /// Writes a number as a string, as in commands.
    pub fn bulk_digits(&mut self, number: u64) {
        self.bulk(&Digits::of(number));
    }

    fn digits_or_bulk(&mut self, kind: u8, text: &[u8]) {
        if self.protocol == Protocol::Resp3 { self.line(kind, text) } else { self.bulk(text) }
    }

    fn header(&mut self, kind: u8, len: usize) {
        self.out.push(kind);
        self.digits(len as u64);
    }

    fn string(&mut self, kind: u8, bytes: &[u8]) {
        self.header(kind, bytes.len());
        self.out.extend_from_slice(bytes);
        self.out.extend_from_slice(b"\r\n");
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        self.out.push(kind);
        self.out.extend_from_slice(text);
        self.out.extend_from_slice(b"\r\n");
    }

    fn digits(&mut self, number: u64) {
        self.out.extend_from_slice(&Digits::of(number));
        self.out.extend_from_slice(b"\r\n");
    }
}

/// Whether a text fits on one line.
fn is_line(text: &[u8]) -> bool {
    text.len() < LINE_BYTES_MAX && !text.iter().any(|&byte| is_break(byte))
}

fn is_break(byte: u8) -> bool {
    byte == b'\r' || byte == b'\n'
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the encoding of the same value in both versions.
    fn both(write: impl Fn(&mut Encoder<'_>)) -> [Vec<u8>; 2] {
        [Protocol::Resp2, Protocol::Resp3].map(|protocol| {
            let mut out = Vec::new();
            write(&mut Encoder::new(&mut out, protocol));
            out
        })
    }

    #[test]
    fn resp2_clients_get_what_redis_gives_them() {
        let is = |write: &dyn Fn(&mut Encoder<'_>), resp2: &[u8], resp3: &[u8]| {
            assert_eq!(both(write), [resp2.to_vec(), resp3.to_vec()]);
        };
        is(&|out| out.null(), b"$-1\r\n", b"_\r\n");
        is(&|out| out.boolean(true), b":1\r\n", b"#t\r\n");
        is(&|out| out.double(-0.5), b"$4\r\n-0.5\r\n", b",-0.5\r\n");
        is(&|out| out.double(f64::INFINITY), b"$3\r\ninf\r\n", b",inf\r\n");
        let (bulk, big) = (b"$19\r\n9223372036854775808\r\n", b"(9223372036854775808\r\n");
        is(&|out| out.unsigned(1 << 63), bulk, big);
        is(&|out| out.map(2), b"*4\r\n", b"%2\r\n");
        is(&|out| out.set(2), b"*2\r\n", b"~2\r\n");
        is(&|out| out.push(2), b"*2\r\n", b">2\r\n");
        is(&|out| out.verbatim(*b"txt", b"a"), b"$1\r\na\r\n", b"=5\r\ntxt:a\r\n");
        let least = b":-9223372036854775808\r\n";
        is(&|out| out.integer(i64::MIN), least, least);
        let get = b"*2\r\n$3\r\nGET\r\n$0\r\n\r\n";
        is(&|out| out.command(&[b"GET", b""]), get, get);
    }

    #[test]
    fn a_line_break_in_a_text_cannot_start_another_value() {
        let [resp2, resp3] = both(|out| out.error(b"ERR a\r\n+OK"));
        assert_eq!((&resp2[..], &resp3[..]), (&b"-ERR a\r\n"[..], &b"!10\r\nERR a\r\n+OK\r\n"[..]));
        let [resp2, resp3] = both(|out| out.simple(b"a\n+OK"));
        assert_eq!((&resp2[..], &resp3[..]), (&b"$5\r\na\n+OK\r\n"[..], &b"$5\r\na\n+OK\r\n"[..]));
    }
}
