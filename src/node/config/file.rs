//! The configuration file: TOML with one level of settings, and `[[tokens]]`.

use std::collections::BTreeMap;
use std::path::Path;

use toml::Spanned;
use toml::de::DeTable;

use super::error::ConfigError;
use super::names::{self, NAMES};
use super::{files, token};
use crate::cluster::session::Token;

/// The content of a configuration file.
#[derive(Default)]
pub(crate) struct FileSettings {
    /// Settings: the name, the value as text, and the place for errors.
    pub(crate) texts: Vec<(&'static str, String, String)>,
    pub(crate) tokens: Vec<Token>,
    pub(crate) warnings: Vec<String>,
}

/// Reads a configuration file.
pub(crate) fn read(path: &Path) -> Result<FileSettings, ConfigError> {
    parse(&files::name_of(path), &files::read(path).map_err(ConfigError)?)
}

/// Parses the text of a configuration file.
pub(crate) fn parse(place: &str, text: &str) -> Result<FileSettings, ConfigError> {
    // Errors give the number of a line and never its text, which may be a secret.
    let place_of = |start: usize| {
        let line = text.bytes().take(start).filter(|byte| *byte == b'\n').count() + 1;
        format!("{place}: line {line}: ")
    };
    let error_at = |start: usize, what: &str| ConfigError(place_of(start) + what);
    let table: BTreeMap<Spanned<String>, toml::Value> = toml::from_str(text)
        .map_err(|error| error_at(error.span().map_or(0, |span| span.start), error.message()))?;
    let mut all = FileSettings::default();
    if table.is_empty() {
        all.warnings.push(format!("{place}: contains no setting"));
    }
    for (given, value) in &table {
        let (start, given) = (given.span().start, given.get_ref());
        if given == "tokens" {
            let places: Vec<_> = token_starts(text).into_iter().map(place_of).collect();
            all.tokens = tokens_of(&place_of(start), &places, value, &mut all.warnings)?;
            continue;
        }
        let Some(name) = NAMES.into_iter().find(|it| it == given) else {
            return Err(error_at(start, &names::unknown(given)));
        };
        let text = text_of(value)
            .ok_or_else(|| error_at(start, &format!("{name} must be a string or a number")))?;
        all.texts.push((name, text, place_of(start)));
    }
    Ok(all)
}

/// Returns the tokens; `places` has the place of each for errors.
fn tokens_of(
    place: &str,
    places: &[String],
    value: &toml::Value,
    warnings: &mut Vec<String>,
) -> Result<Vec<Token>, ConfigError> {
    let error = || ConfigError(format!("{place}write each token as a table [[tokens]]"));
    let tables = value.as_array().filter(|tables| !tables.is_empty()).ok_or_else(error)?;
    let tokens = tables.iter().enumerate().map(|(at, table)| {
        let table = table.as_table().ok_or_else(error)?;
        token::of_table(places.get(at).map_or(place, String::as_str), table, warnings)
    });
    tokens.collect()
}

/// Returns where the tables of the tokens begin, which `toml::Value` does not contain.
fn token_starts(text: &str) -> Vec<usize> {
    let Ok(table) = DeTable::parse(text) else { return Vec::new() };
    let tokens = table.get_ref().get("tokens").and_then(|tokens| tokens.get_ref().as_array());
    tokens.map(|all| all.iter().map(|token| token.span().start).collect()).unwrap_or_default()
}

/// Returns a value in the form of a flag: lists are joined by commas.
fn text_of(value: &toml::Value) -> Option<String> {
    match value {
        toml::Value::String(text) => Some(text.clone()),
        toml::Value::Integer(number) => Some(number.to_string()),
        toml::Value::Array(values) => {
            let texts: Option<Vec<_>> = values.iter().map(toml::Value::as_str).collect();
            texts.map(|texts| texts.join(","))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_contains_settings_and_tokens() {
        let text = "listen = '127.0.0.1:1'\nepoch = 2\norigins = ['https://a', 'https://b']\n\
            [[tokens]]\nsecret = 'abc'\n";
        let FileSettings { texts, tokens, .. } = parse("file", text).expect("a right file");
        let origins = ("origins", "https://a,https://b".into(), "file: line 3: ".into());
        assert!(texts.contains(&origins) && texts.len() == 3 && tokens.len() == 1);
    }

    #[test]
    fn errors_do_not_repeat_values_of_the_file() {
        for text in [
            "secret = ",
            "[[tokens]]\nsecret = 'hush",
            "[[tokens]]\nhush = 'a'",
            "tokens = 'hush'",
            "tokens = []",
            "'Hush hush' = 1",
            "[hush7]\na = 1",
            "hush",
            "listen: hush",
            "log = hush",
            "log = 'a'\nlog = 'hush'",
        ] {
            let error = parse("file", text).map(drop).expect_err(text).to_string();
            assert!(error.starts_with("file: ") && !error.contains("hush"), "{error}");
        }
    }

    #[test]
    fn errors_name_the_line() {
        for (text, expected) in [
            ("epoch = 1\nlog = info", "file: line 2: "),
            (
                "epoch = 1\nmax-ttl = '1h'",
                "file: line 2: unknown setting `max-ttl`; did you mean `max_ttl`?",
            ),
            ("epoch = 1\n\n[server]\nlog = 'info'", "file: line 3: unknown setting `server`; see"),
            (
                "[[token]]\nsecret = 'a'",
                "file: line 1: unknown setting `token`; did you mean `tokens`?",
            ),
            ("log = false", "file: line 1: log must be a string or a number"),
            ("tokens = 'a'", "file: line 1: write each token as a table"),
            (
                "[[tokens]]\nsecret = 'a'\n\n[[tokens]]\nsecret = 'a b'",
                "file: line 4: a token is 1 to 1024 printable ASCII characters",
            ),
            (
                "epoch = 1\n[[tokens]]\nsecret = 'a'\nlog = 'info'",
                "file: line 2: a token may only have secret, file, prefix, access, expires;",
            ),
        ] {
            let error = parse("file", text).map(drop).expect_err(text).to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
