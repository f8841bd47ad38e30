//! Names of settings, and suggestions for misspelled ones.
//!
//! If somebody forgets a word, a secret may stand where a name belongs. So errors repeat a name
//! only if it resembles a known one or consists of a few short words.

use strsim::levenshtein;

/// The names of all settings, as in the file.
pub(crate) const NAMES: [&str; 26] = [
    "listen",
    "ws",
    "http",
    "id",
    "epoch",
    "nodes",
    "max_entries",
    "max_weight",
    "policy",
    "max_ttl",
    "max_timeout",
    "max_drift",
    "threads",
    "max_connections",
    "drain",
    "state_file",
    "origins",
    "tls_cert",
    "tls_key",
    "tokens_file",
    "engine",
    "engine_user",
    "engine_password",
    "engine_sentinel_password",
    "prefix",
    "log",
];

/// Settings whose text may be anything, also in quotes.
pub(crate) const FREE_TEXTS: [&str; 6] =
    ["id", "nodes", "engine_user", "engine_password", "engine_sentinel_password", "prefix"];

/// Describes an unknown setting of the file.
pub(crate) fn unknown(given: &str) -> String {
    match nearest(given, &[&NAMES[..], &["tokens"]].concat()) {
        Some(meant) => format!("unknown setting `{given}`; did you mean `{meant}`?"),
        None if is_plain(given) => format!("unknown setting `{given}`; see tidecache-node --help"),
        None => "unknown setting; see tidecache-node --help".into(),
    }
}

/// Describes an unknown flag, the argument number `at`.
pub(crate) fn unknown_flag(given: &str, at: usize) -> String {
    if nearest(given, &SECRETS).is_some() {
        return "everybody on the machine can read the command line; set tokens with \
                TIDECACHE_TOKENS or --tokens-file"
            .into();
    }
    match nearest(given, &NAMES) {
        Some(meant) => {
            format!("unknown flag --{given}; did you mean --{}?", meant.replace('_', "-"))
        }
        None if is_plain(given) => format!("unknown flag --{given}; see --help"),
        None => format!("argument {at} is not a known flag; see --help"),
    }
}

/// Whether a text is at most three short lowercase words. Tokens and strong passwords are not, and
/// passphrases have more words.
pub(crate) fn is_plain(text: &str) -> bool {
    let is_word = |word: &str| word.len() < 11 && word.bytes().all(|it| it.is_ascii_lowercase());
    let words = || text.split(['-', '_', '/', '.']);
    !text.is_empty() && words().all(is_word) && words().filter(|it| !it.is_empty()).count() < 4
}

/// Returns the name that differs in at most a third of its letters.
fn nearest(given: &str, names: &[&'static str]) -> Option<&'static str> {
    let given = given.replace('-', "_").to_ascii_lowercase();
    let all = names.iter().map(|name| (levenshtein(&given, name), *name));
    all.filter(|(distance, name)| distance * 3 <= name.len()).min().map(|(_, name)| name)
}

/// Flags that people expect for tokens.
const SECRETS: [&str; 5] = ["token", "tokens", "password", "requirepass", "secret"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_repeat_a_name_only_if_it_resembles_a_setting() {
        for (given, meant) in [
            ("max-wieght", Some("max_weight")),
            ("MAX_TTL", Some("max_ttl")),
            ("origin", Some("origins")),
            ("s3cret", None),
            ("no-such", None),
            ("hunter2", None),
            ("", None),
        ] {
            assert_eq!(nearest(given, &NAMES), meant, "{given}");
        }
        assert!(is_plain("no-such") && is_plain("does/not.exist"));
        for secret in ["s3cret", "Secret", "correcthorse", "correct horse", "aGVs/bG8=", ""] {
            assert!(!is_plain(secret), "{secret}");
        }
        assert!(!is_plain("correct-horse-battery-staple"));
    }
}
