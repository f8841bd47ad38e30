//! Inline commands, as typed into telnet.
//!
//! Words are separated by white space and may have quoted parts. The escapes `\n \r \t \b \a` and
//! `\xHH` are valid within `"`, and `\'` within `'`. These are the rules of `sdssplitargs` in
//! Redis.

use alloc::vec::Vec;

use super::error::WireError;
use super::frame::{Element, TextSpan};
use super::limits::ARGUMENTS_MAX;

/// Appends the words of `line` to `out`, and an array element with one element per word to
/// `tokens`. They take at most the line's length and 16 bytes per element, plus spare capacity.
pub(super) fn split(
    line: &[u8],
    out: &mut Vec<u8>,
    tokens: &mut Vec<Element>,
) -> Result<(), WireError> {
    out.reserve(line.len());
    tokens.push(Element::Array(0));
    let mut rest = line.trim_ascii_start();
    while !rest.is_empty() {
        if tokens.len() > ARGUMENTS_MAX {
            return Err(WireError::TooMany);
        }
        let start = out.len();
        rest = word(rest, out)?.trim_ascii_start();
        tokens.push(Element::Bulk(TextSpan::new(start, out.len())));
    }
    if let Some(Element::Bulk(first)) = tokens.get(1) {
        // Web pages can make a browser send a form with commands in its body to any port [1].
        // [1] J. Topf, "The HTML Form Protocol Attack", 2001.
        let first = first.of(out);
        if first.eq_ignore_ascii_case(b"POST") || first.eq_ignore_ascii_case(b"HOST:") {
            return Err(WireError::Http);
        }
    }
    tokens[0] = Element::Array(tokens.len() as u32 - 1);
    Ok(())
}

/// Appends the first word of `text` to `out` and returns the text after it.
fn word<'a>(mut text: &'a [u8], out: &mut Vec<u8>) -> Result<&'a [u8], WireError> {
    loop {
        match text {
            [] => return Ok(text),
            [quote @ (b'"' | b'\''), rest @ ..] => return quoted(*quote, rest, out),
            [byte, rest @ ..] if byte.is_ascii_whitespace() => return Ok(rest),
            [byte, rest @ ..] => {
                out.push(*byte);
                text = rest;
            }
        }
    }
}

/// Appends the text up to the closing `quote`, which must end the word, and returns the rest.
fn quoted<'a>(quote: u8, mut text: &'a [u8], out: &mut Vec<u8>) -> Result<&'a [u8], WireError> {
    loop {
        let (byte, rest) = match text {
            [b'\\', escape, rest @ ..] if quote == b'"' => unescape(*escape, rest),
            [b'\\', b'\'', rest @ ..] => (b'\'', rest),
            [byte, rest @ ..] if *byte != quote => (*byte, rest),
            [_, rest @ ..] if rest.first().is_none_or(u8::is_ascii_whitespace) => return Ok(rest),
            _ => return Err(WireError::Quotes),
        };
        out.push(byte);
        text = rest;
    }
}

/// Returns the byte that an escape stands for, and the text after it.
fn unescape(escape: u8, rest: &[u8]) -> (u8, &[u8]) {
    let hex = |at: usize| char::from(*rest.get(at)?).to_digit(16);
    match (escape, hex(0).zip(hex(1))) {
        (b'x', Some((high, low))) => ((high << 4 | low) as u8, &rest[2..]),
        (b'n', _) => (b'\n', rest),
        (b'r', _) => (b'\r', rest),
        (b't', _) => (b'\t', rest),
        (b'b', _) => (8, rest),
        (b'a', _) => (7, rest),
        _ => (escape, rest),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &[u8]) -> Result<Vec<Vec<u8>>, WireError> {
        let (mut out, mut tokens) = (Vec::new(), Vec::new());
        split(line, &mut out, &mut tokens)?;
        let words = tokens[1..].iter().map(|token| match token {
            Element::Bulk(span) => span.of(&out).to_vec(),
            other => panic!("{other:?} is not a word"),
        });
        Ok(words.collect())
    }

    #[test]
    fn words_are_separated_and_quoted_as_redis_does() {
        let is = |line: &str, expected: &[&[u8]]| {
            let expected: Vec<_> = expected.iter().map(|word| word.to_vec()).collect();
            assert_eq!(words(line.as_bytes()), Ok(expected), "{line}");
        };
        is("", &[]);
        is(" \t ", &[]);
        is("  set a  b\r\n", &[b"set", b"a", b"b"]);
        is(r#"set "a b" 'c d'"#, &[b"set", b"a b", b"c d"]);
        is(r#""\x41\xfF\n\q\"" '\n\''"#, &[b"A\xff\nq\"", b"\\n'"]);
        is(r#"a"b" """#, &[b"ab", b""]);
        is(r#""\xg1""#, &[b"xg1"]);
    }

    #[test]
    fn quotes_that_do_not_close_are_refused() {
        for line in [r#"a "b"#, r"a 'b", r#""a"b"#, r"'a'b", r#""a\"#, r#""a\""#] {
            assert_eq!(words(line.as_bytes()), Err(WireError::Quotes), "{line}");
        }
    }

    #[test]
    fn a_request_of_a_browser_is_refused() {
        for line in [&b"POST / HTTP/1.1\r\n"[..], b"Host: localhost:6379\r\n"] {
            assert_eq!(words(line), Err(WireError::Http));
        }
    }

    #[test]
    fn a_line_of_too_many_words_is_refused() {
        assert_eq!(words(&b"a ".repeat(ARGUMENTS_MAX)).map(|words| words.len()), Ok(ARGUMENTS_MAX));
        assert_eq!(words(&b"a ".repeat(ARGUMENTS_MAX + 1)), Err(WireError::TooMany));
    }
}
