//! Parses dictionaries of structured fields (RFC 8941, 3.2) and rejects invalid ones. Members are
//! returned in their order; for repeated names, the caller uses the last one. It needs no
//! allocation and no std, and so keeps the WebAssembly module small.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BareItem<'a> {
    Boolean(bool),
    Integer(i64),
    /// The content of a string, with escapes.
    String(&'a str),
    /// A token, decimal, byte sequence or inner list.
    Other,
}

struct Parser<'a> {
    rest: &'a [u8],
    text: &'a str,
}

/// Calls `member` for each member of one line of a dictionary. Returns `None` if the line is
/// invalid; then the members already passed must be discarded.
pub(super) fn dictionary<'a>(
    line: &'a str,
    mut member: impl FnMut(&'a str, BareItem<'a>),
) -> Option<()> {
    let mut reader = Parser { rest: line.as_bytes(), text: line };
    while let Some((b' ', before)) = reader.rest.split_last() {
        reader.rest = before;
    }
    reader.text = line.get(..reader.rest.len()).unwrap_or_default();
    reader.skip(false);
    while !reader.rest.is_empty() {
        let key = reader.key()?;
        let value = if reader.eat(b'=') {
            if reader.eat(b'(') { reader.inner_list()? } else { reader.bare_item()? }
        } else {
            BareItem::Boolean(true)
        };
        reader.parameters()?;
        member(key, value);
        reader.skip(true);
        if reader.rest.is_empty() {
            return Some(());
        }
        if !reader.eat(b',') {
            return None;
        }
        reader.skip(true);
        if reader.rest.is_empty() {
            return None;
        }
    }
    Some(())
}

impl<'a> Parser<'a> {
    fn peek(&self) -> Option<u8> {
        self.rest.first().copied()
    }

    fn eat(&mut self, byte: u8) -> bool {
        let is_there = self.peek() == Some(byte);
        if is_there {
            self.rest = &self.rest[1..];
        }
        is_there
    }

    /// Skips spaces, and tabs if allowed.
    fn skip(&mut self, tabs: bool) {
        while self.eat(b' ') || (tabs && self.eat(b'\t')) {}
    }

    /// Consumes and returns the bytes for which `is_wanted` is true.
    #[inline(never)]
    fn take(&mut self, is_wanted: fn(u8) -> bool) -> &'a str {
        let start = self.text.len() - self.rest.len();
        let length = self.rest.iter().take_while(|&&byte| is_wanted(byte)).count();
        self.rest = &self.rest[length..];
        self.text.get(start..start + length).unwrap_or_default()
    }

    fn key(&mut self) -> Option<&'a str> {
        let is_start = self.peek().is_some_and(|byte| byte.is_ascii_lowercase() || byte == b'*');
        is_start.then(|| {
            self.take(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-' | b'.' | b'*'))
        })
    }

    fn parameters(&mut self) -> Option<()> {
        while self.eat(b';') {
            self.skip(false);
            self.key()?;
            if self.eat(b'=') {
                self.bare_item()?;
            }
        }
        Some(())
    }

    /// Parses an inner list after its `(`.
    fn inner_list(&mut self) -> Option<BareItem<'a>> {
        loop {
            self.skip(false);
            if self.eat(b')') {
                return Some(BareItem::Other);
            }
            self.bare_item()?;
            self.parameters()?;
            if !matches!(self.peek()?, b' ' | b')') {
                return None;
            }
        }
    }

    fn bare_item(&mut self) -> Option<BareItem<'a>> {
        match self.peek()? {
            b'-' | b'0'..=b'9' => self.number(),
            b'"' => self.string(),
            b'?' => self.boolean(),
            b':' => self.bytes(),
            b'*' | b'A'..=b'Z' | b'a'..=b'z' => {
                self.take(|byte| {
                    let separates = matches!(
                        byte,
                        b'"' | b'(' | b')' | b',' | b';'..=b'@' | b'['..=b']' | b'{' | b'}'
                    );
                    byte.is_ascii_graphic() && !separates
                });
                Some(BareItem::Other)
            }
            _ => None,
        }
    }

    fn number(&mut self) -> Option<BareItem<'a>> {
        let sign = if self.eat(b'-') { -1 } else { 1 };
        let whole = self.take(|byte| byte.is_ascii_digit());
        if whole.is_empty() {
            return None;
        }
        if self.eat(b'.') {
            let part = self.take(|byte| byte.is_ascii_digit());
            let is_decimal = whole.len() <= 12 && (1..=3).contains(&part.len());
            return is_decimal.then_some(BareItem::Other);
        }
        if whole.len() > 15 {
            return None;
        }
        let value = whole.bytes().fold(0, |value, digit| value * 10 + i64::from(digit - b'0'));
        Some(BareItem::Integer(sign * value))
    }

    fn string(&mut self) -> Option<BareItem<'a>> {
        self.eat(b'"');
        let start = self.text.len() - self.rest.len();
        loop {
            let byte = self.peek()?;
            let end = self.text.len() - self.rest.len();
            self.rest = &self.rest[1..];
            match byte {
                b'"' => return Some(BareItem::String(self.text.get(start..end)?)),
                b'\\' if !(self.eat(b'"') || self.eat(b'\\')) => return None,
                b' '..=b'~' => {}
                _ => return None,
            }
        }
    }

    fn boolean(&mut self) -> Option<BareItem<'a>> {
        self.eat(b'?');
        if self.eat(b'1') {
            return Some(BareItem::Boolean(true));
        }
        self.eat(b'0').then_some(BareItem::Boolean(false))
    }

    fn bytes(&mut self) -> Option<BareItem<'a>> {
        self.eat(b':');
        self.take(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'='));
        self.eat(b':').then_some(BareItem::Other)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    fn members(line: &str) -> Option<Vec<(&str, BareItem<'_>)>> {
        let mut members = Vec::new();
        dictionary(line, |key, value| members.push((key, value))).map(|()| members)
    }

    #[test]
    fn a_dictionary_gives_its_members() {
        use BareItem::{Boolean, Integer, Other, String};
        assert_eq!(members(""), Some(Vec::new()));
        assert_eq!(
            members(
                "max-age=600 , a;b=1;c, d=?0,\te=\"x, \\\"y\", f=(1 \"a\";b c), g=:YQ==:, *h=-1.5"
            ),
            Some(alloc::vec![
                ("max-age", Integer(600)),
                ("a", Boolean(true)),
                ("d", Boolean(false)),
                ("e", String("x, \\\"y")),
                ("f", Other),
                ("g", Other),
                ("*h", Other),
            ])
        );
    }

    #[test]
    fn an_invalid_dictionary_is_refused() {
        for line in [
            "MaX-aGe=3600",
            "max-age =3600",
            "max-age= 3600",
            "max-age=3600,",
            ",a",
            "a,,b",
            "a=",
            "a=1234567890123456",
            "a=1.2345",
            "a=-",
            "a=\"b",
            "a=\"\u{e4}\"",
            "a=(1",
            "a=(1)b",
            "a=?2",
            "a=:b",
            "a;B",
            "a b",
            "a=3600a",
        ] {
            assert_eq!(members(line), None, "{line}");
        }
    }
}
