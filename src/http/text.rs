//! Splits text at ASCII bytes, with less code than the methods of `str`.

/// Returns the text before the first `byte`, and leaves the text after it in `rest`.
pub(super) fn until<'a>(rest: &mut &'a str, byte: u8) -> &'a str {
    let (before, after) = split_at_byte(rest, byte).unwrap_or((rest, ""));
    *rest = after;
    before
}

/// Splits `text` at the first `byte`, which is ASCII.
#[inline(never)]
pub(super) fn split_at_byte(text: &str, byte: u8) -> Option<(&str, &str)> {
    let at = text.as_bytes().iter().position(|&other| other == byte)?;
    Some((text.get(..at)?, text.get(at + 1..)?))
}

/// Removes optional white space (RFC 9110, 5.6.3) and carriage returns from both ends.
#[inline(never)]
pub(super) fn trim(text: &str) -> &str {
    let mut bytes = text.as_bytes();
    let is_space = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\r');
    while let [first, rest @ ..] = bytes
        && is_space(first)
    {
        bytes = rest;
    }
    let start = text.len() - bytes.len();
    while let [rest @ .., last] = bytes
        && is_space(last)
    {
        bytes = rest;
    }
    text.get(start..start + bytes.len()).unwrap_or_default()
}
