//! The sources of settings: the command line, the environment and the configuration file.
//!
//! `lexopt` splits the arguments and `toml` parses the file; this module only maps their names to
//! [`SETTINGS`] and writes the error messages. If a user omits a word, a secret may be parsed as a
//! name. So errors quote a name only if it resembles a known name or consists of a few short words,
//! and they give the number of a line, never its text.

use std::ffi::OsString;
use std::path::PathBuf;
use std::{env, fmt};

use lexopt::Arg;
use strsim::levenshtein;
use toml::de::{DeTable, DeValue};

use super::{Config, FREE_TEXTS, RawSettings, SETTINGS, files, text, tls, token};
use crate::cluster::engine::wall_ms;
use crate::policy::PolicyKind;

/// What the command line asks for.
#[derive(Debug)]
pub enum CliAction {
    /// Print the help.
    Help,
    /// Print the version.
    Version,
    /// Check the settings and exit.
    Check(Box<Config>),
    /// Run the server.
    Serve(Box<Config>),
}

/// What is wrong with a setting. It is displayed as one line: control characters of the input are
/// escaped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError(String);

impl fmt::Display for ConfigError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|letter| {
            // These characters would end the line or control the terminal.
            if letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}') {
                write!(out, "{}", letter.escape_default())
            } else {
                write!(out, "{letter}")
            }
        })
    }
}

impl std::error::Error for ConfigError {}

/// Parses the arguments and reads the environment and the configuration file.
///
/// # Errors
///
/// A flag or setting is wrong. Only files that settings name were opened.
pub fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<CliAction, ConfigError> {
    read_all(arguments.into_iter().collect()).map_err(ConfigError)
}

fn read_all(arguments: Vec<OsString>) -> Result<CliAction, String> {
    let count = arguments.len();
    let mut parser = lexopt::Parser::from_args(arguments);
    let (mut given, mut is_check) = (RawSettings::default(), false);
    let mut file = env::var_os("TIDECACHE_CONFIG").map(PathBuf::from);
    while let Some(argument) = parser.next().map_err(argument_error)? {
        let flag = match argument {
            Arg::Short('h') | Arg::Long("help") => return Ok(CliAction::Help),
            Arg::Short('V') | Arg::Long("version") => return Ok(CliAction::Version),
            Arg::Long("check") => {
                is_check = true;
                continue;
            }
            Arg::Short('c') | Arg::Long("config") => {
                file = Some(parser.value().map_err(argument_error)?.into());
                continue;
            }
            Arg::Long(flag) => flag.to_owned(),
            Arg::Short(_) | Arg::Value(_) => String::new(),
        };
        let Some(name) = names().find(|name| *name == flag.replace('-', "_")) else {
            return Err(unknown_flag(&flag, position(&mut parser, count)));
        };
        let value = parser.value().map_err(argument_error)?.into_string();
        let value = value.map_err(|_| format!("--{flag}: not valid UTF-8"))?;
        refuse_secret(name, &value)?;
        // The last one counts, so that a script can append flags to its own.
        given.texts.insert(name, (value, String::new()));
    }
    read_environment(&mut given)?;
    if let Some(path) = file {
        read_toml(&mut given, &files::name_of(&path), &files::read(&path)?)?;
    }
    let config = Box::new(given.check()?);
    Ok(if is_check { CliAction::Check(config) } else { CliAction::Serve(config) })
}

/// Describes a parser error without the argument, which may be a secret.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other errors may contain the argument")]
fn argument_error(error: lexopt::Error) -> String {
    match error {
        lexopt::Error::MissingValue { option: Some(flag) } => format!("{flag} needs a value"),
        lexopt::Error::UnexpectedValue { option: flag, .. } => format!("{flag} takes no value"),
        _ => "invalid argument; see --help".into(),
    }
}

/// Returns the number of the argument that was read last.
fn position(parser: &mut lexopt::Parser, count: usize) -> usize {
    // Drops the rest of the argument, so that only whole ones are counted.
    let _ = parser.optional_value();
    count - parser.try_raw_args().map_or(0, |left| left.as_slice().len())
}

/// Refuses secrets in arguments.
fn refuse_secret(name: &str, value: &str) -> Result<(), String> {
    let password =
        |variable| format!("engine: {PUBLIC}; set the password with {variable} or in the file");
    Err(match name {
        "engine_password" | "engine_sentinel_password" => password(variable_of(name)),
        // Any text before an `@` is a login, even if it is malformed.
        "engine" if value.contains('@') => password(variable_of("engine_password")),
        "tls_key" if tls::is_text(value) => {
            format!("tls_key: {PUBLIC}; pass the path of the key's file, or set TIDECACHE_TLS_KEY")
        }
        _ => return Ok(()),
    })
}

const PUBLIC: &str = "everybody on the machine can read the command line";

/// Describes an unknown flag. `at` is its position among the arguments.
fn unknown_flag(given: &str, at: usize) -> String {
    if nearest(given, ["token", "tokens", "password", "requirepass", "secret"]).is_some() {
        return format!("{PUBLIC}; set tokens with TIDECACHE_TOKENS or --tokens-file");
    }
    match nearest(given, names()).map(|meant| meant.replace('_', "-")) {
        Some(meant) => format!("unknown flag --{given}; did you mean --{meant}?"),
        None if text::is_plain(given) => format!("unknown flag --{given}; see --help"),
        None => format!("argument {at} is not a known flag; see --help"),
    }
}

/// Adds the `TIDECACHE_*` variables, including `TIDECACHE_TOKENS`.
fn read_environment(given: &mut RawSettings) -> Result<(), String> {
    for name in names() {
        let variable = variable_of(name);
        let Ok(text) = env::var(&variable) else { continue };
        // `docker run --env-file` keeps the quotes that shells remove.
        let mut bare = text::unquoted(text.trim());
        if bare.take_if(|_| FREE_TEXTS.contains(&name)).is_some() {
            given.warnings.push(format!("{variable} is in quotes, which count as part of it"));
        }
        given.offer(name, bare.unwrap_or(&text), "");
    }
    if let Ok(text) = env::var("TIDECACHE_TOKENS") {
        let is_between = |letter: char| letter.is_whitespace() || ",\u{feff}".contains(letter);
        for secret in text.split(is_between).filter(|secret| !secret.is_empty()) {
            given.tokens.extend(token::unscoped("TIDECACHE_TOKENS", secret, &mut given.warnings)?);
        }
        if given.tokens.is_empty() {
            return Err("TIDECACHE_TOKENS: contains no token".into());
        }
    }
    Ok(())
}

fn variable_of(name: &str) -> String {
    format!("TIDECACHE_{}", name.to_ascii_uppercase())
}

/// Adds the text of a configuration file: one level of settings, and `[[tokens]]`.
fn read_toml(given: &mut RawSettings, file: &str, text: &str) -> Result<(), String> {
    let place_of = |start: usize| {
        let line = text.bytes().take(start).filter(|byte| *byte == b'\n').count() + 1;
        format!("{file}: line {line}: ")
    };
    let table = DeTable::parse(text)
        .map_err(|error| place_of(error.span().map_or(0, |span| span.start)) + error.message())?;
    if table.get_ref().is_empty() {
        given.warnings.push(format!("{file}: contains no setting"));
    }
    for (key, value) in table.get_ref() {
        let (place, key, value) = (place_of(key.span().start), key.get_ref(), value.get_ref());
        if key == "tokens" {
            let error = || format!("{place}write each token as a table [[tokens]]");
            for entry in value.as_array().filter(|all| !all.is_empty()).ok_or_else(error)? {
                let place = place_of(entry.span().start);
                let table = entry.get_ref().as_table().ok_or_else(error)?;
                let token = token::scoped(table).map_err(|what| place.clone() + &what)?;
                if token.scope.expires_ms <= wall_ms() {
                    given.warnings.push(place + "this token has expired");
                }
                given.tokens.push(token);
            }
            continue;
        }
        let Some(name) = names().find(|name| name == key) else {
            return Err(place + &unknown_setting(key));
        };
        let text = text_of(value).map_err(|what| format!("{place}{name} {what}"))?;
        given.offer(name, &text, &place);
    }
    Ok(())
}

/// Returns a value in the form of a flag: lists are joined by commas.
fn text_of(value: &DeValue<'_>) -> Result<String, &'static str> {
    let text = match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) => {
            let number = i64::from_str_radix(number.as_str(), number.radix());
            Some(number.map_err(|_| "has a number that does not fit in 64 bits")?.to_string())
        }
        DeValue::Array(values) => {
            let texts: Option<Vec<_>> = values.iter().map(|it| it.get_ref().as_str()).collect();
            texts.map(|texts| texts.join(","))
        }
        DeValue::Float(_) | DeValue::Boolean(_) | DeValue::Datetime(_) | DeValue::Table(_) => None,
    };
    text.ok_or("must be a string or a number")
}

/// Describes an unknown setting of the file.
fn unknown_setting(given: &str) -> String {
    match nearest(given, names().chain(["tokens"])) {
        Some(meant) => format!("unknown setting `{given}`; did you mean `{meant}`?"),
        None if text::is_plain(given) => {
            format!("unknown setting `{given}`; see tidecache-node --help")
        }
        None => "unknown setting; see tidecache-node --help".into(),
    }
}

/// Returns the closest name, if it differs in at most a third of its letters.
fn nearest(given: &str, names: impl IntoIterator<Item = &'static str>) -> Option<&'static str> {
    let given = given.replace('-', "_").to_ascii_lowercase();
    let all = names.into_iter().map(|name| (levenshtein(&given, name), name));
    all.filter(|(distance, name)| distance * 3 <= name.len()).min().map(|(_, name)| name)
}

fn names() -> impl Iterator<Item = &'static str> {
    SETTINGS.iter().map(|[name, ..]| *name)
}

/// Returns the text of `--help`.
pub fn help() -> String {
    let rows = SETTINGS.iter().filter(|[.., help]| !help.is_empty());
    let rows = rows.map(|[name, value, default, help]| {
        let flag = format!("--{} {value}", name.replace('_', "-"));
        let help = help.replace('\n', &format!("\n{:25}", ""));
        let default = if default.is_empty() { String::new() } else { format!(" ({default})") };
        format!("  {flag:22} {help}{default}")
    });
    let policies = PolicyKind::ALL.map(PolicyKind::name).join(", ");
    let settings = rows.collect::<Vec<_>>().join("\n").replace("{policies}", &policies);
    format!(
        "\
tidecache-node: a node of a Tidecache cluster, or a cache server of its own

usage: tidecache-node [--config FILE] [--check] [--SETTING VALUE]...

A setting is a flag, an environment variable TIDECACHE_SETTING, or a line of the configuration
file. Flags override variables, and variables override the file.

{settings}

  --config FILE          settings and [[tokens]] with scopes, as TOML (TIDECACHE_CONFIG)
  --check                check all settings and exit
  --help, --version

docs/nodes/native-server.md describes everything else.
"
    )
}

/// Returns the configuration of a server at a free port, with these further flags.
#[cfg(test)]
pub(crate) fn config_of(flags: &[&str]) -> Config {
    let words = ["--listen=127.0.0.1:0"].iter().chain(flags).map(Into::into);
    let Ok(CliAction::Serve(config)) = parse(words) else { panic!("the flags are valid") };
    *config
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<RawSettings, String> {
        let mut given = RawSettings::default();
        read_toml(&mut given, "file", text).map(|()| given)
    }

    #[test]
    fn the_last_of_equal_flags_counts() {
        let config = config_of(&["--id=a", "--listen=127.0.0.1:2"]);
        assert_eq!((config.listen.as_deref(), &*config.id), (Some("127.0.0.1:2"), "a"));
    }

    #[test]
    fn a_file_contains_settings_and_tokens() {
        let text = "listen = '127.0.0.1:1'\nepoch = 0x1_0\norigins = ['https://a', 'https://b']\n\
            [[tokens]]\nsecret = 'abc'\n";
        let RawSettings { texts, tokens, .. } = read(text).expect("a valid file");
        assert_eq!(texts["origins"], ("https://a,https://b".into(), "file: line 3: ".into()));
        assert_eq!((&*texts["epoch"].0, texts.len(), tokens.len()), ("16", 3, 1));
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
            let error = read(text).map(drop).expect_err(text);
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
            ("epoch = 99999999999999999999", "file: line 1: epoch has a number that does not fit"),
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
            let error = read(text).map(drop).expect_err(text);
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn errors_repeat_a_name_only_if_it_resembles_a_setting() {
        for (given, meant) in
            [("max-wieght", "max_weight"), ("MAX_TTL", "max_ttl"), ("origin", "origins")]
        {
            assert_eq!(nearest(given, names()), Some(meant));
        }
        for given in ["s3cret", "no-such", "hunter2", ""] {
            assert_eq!(nearest(given, names()), None, "{given}");
        }
    }

    #[test]
    fn control_characters_are_escaped() {
        let error = ConfigError("a\nb\r\x1b[31m\u{2028}".into());
        assert_eq!(error.to_string(), r"a\nb\r\u{1b}[31m\u{2028}");
    }
}
