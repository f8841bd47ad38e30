//! Errors of settings.

use std::fmt;

/// What is wrong with a setting. It is displayed as one line: control characters of the input are
/// escaped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError(pub(crate) String);

impl fmt::Display for ConfigError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|letter| {
            // Would end the line or control the terminal.
            if letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}') {
                write!(out, "{}", letter.escape_default())
            } else {
                write!(out, "{letter}")
            }
        })
    }
}

impl std::error::Error for ConfigError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        let error = ConfigError("a\nb\r\x1b[31m\u{2028}".into());
        assert_eq!(error.to_string(), r"a\nb\r\u{1b}[31m\u{2028}");
    }
}
