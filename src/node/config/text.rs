//! Parsers for the values of settings. No dependency reads sizes or durations with units.

use std::path::PathBuf;

use crate::cluster::NODES_MAX;
use crate::policy::PolicyKind;

/// Parses `HOST:PORT`, also from a URL without a path; `None` for `off`.
pub(crate) fn address(text: &str) -> Result<Option<String>, String> {
    let bare = text.trim();
    if bare == "off" {
        return Ok(None);
    }
    let bare = bare.split_once("://").map_or(bare, |(_, rest)| rest.trim_end_matches('/'));
    // Other parts of a URL are refused, since they may hold a login.
    let port =
        bare.rsplit_once(':').filter(|(host, _)| !host.is_empty() && !host.contains(['/', '@']));
    match port.map(|(_, port)| port.parse::<u16>()) {
        Some(Ok(_)) => Ok(Some(bare.into())),
        _ => {
            Err(format!("{} is neither HOST:PORT, such as 127.0.0.1:6379, nor `off`", shown(text)))
        }
    }
}

/// Checks the length of a node's id or a key prefix.
pub(crate) fn name(text: &str) -> Result<String, String> {
    let is_fit = (1..=255).contains(&text.len());
    if is_fit { Ok(text.into()) } else { Err("must have 1 to 255 bytes".into()) }
}

/// Parses the path of a file that the server writes.
pub(crate) fn file(text: &str) -> Result<PathBuf, String> {
    let path = text.trim();
    let is_file = !path.is_empty() && !path.ends_with('/');
    if is_file { Ok(path.into()) } else { Err("must name a file, such as FOLDER/state".into()) }
}

/// Parses ids of nodes, separated by commas.
pub(crate) fn nodes(text: &str) -> Result<Vec<String>, String> {
    let nodes: Vec<String> = text.split(',').map(|id| id.trim().into()).collect();
    // An address may hold a login, so it is not repeated.
    if let Some(at) = nodes.iter().position(|id| id.contains("://") || id.contains('@')) {
        return Err(format!(
            "id {} is an address; use the id that clients know, such as a:5000",
            at + 1
        ));
    }
    if nodes.len() > NODES_MAX {
        return Err(format!("{} nodes; {NODES_MAX} at most", nodes.len()));
    }
    let is_twice = |at: &usize| nodes[..*at].contains(&nodes[*at]);
    if let Some(at) = (0..nodes.len()).find(is_twice) {
        return Err(format!("id {} appears twice", at + 1));
    }
    match nodes.iter().position(|id| name(id).is_err()) {
        Some(at) => Err(format!("id {} must have 1 to 255 bytes", at + 1)),
        None => Ok(nodes),
    }
}

/// Returns the text between quotes; `None` if it is not in quotes, or empty.
pub(crate) fn unquoted(text: &str) -> Option<&str> {
    let between = |quote: char| text.strip_circumfix(quote, quote);
    between('"').or_else(|| between('\'')).filter(|bare| !bare.is_empty())
}

/// Parses a whole number, at least 1.
pub(crate) fn number(text: &str, max: u64) -> Result<u64, String> {
    let number = text.trim().replace('_', "").parse().ok();
    number
        .filter(|number| (1..=max).contains(number))
        .ok_or_else(|| format!("{} is not a whole number from 1 to {max}", shown(text)))
}

/// Parses a size in bytes. As in redis.conf, units ignore case, `M` is 1000² and `MB` is 1024²,
/// like `Mi` and `MiB`.
pub(crate) fn bytes(text: &str, min: u64, max: u64) -> Result<u64, String> {
    let lower = text.trim().replace('_', "").to_ascii_lowercase();
    let digits = lower.trim_end_matches(char::is_alphabetic);
    let power = |letter| (1..).zip(b"kmgt").find(|(_, it)| *it == letter).map(|(power, _)| power);
    let unit = match &lower.as_bytes()[digits.len()..] {
        [] | [b'b'] => Some(1),
        [letter] => power(letter).map(|power| 1000_u64.pow(power)),
        [letter, b'b' | b'i'] | [letter, b'i', b'b'] => {
            power(letter).map(|power| 1 << (10 * power))
        }
        _ => None,
    };
    let number = digits.trim().parse::<f64>().ok().zip(unit);
    let number = number.map(|(number, unit)| (number * unit as f64).round() as u64);
    let number = number.filter(|number| (min..=max).contains(number));
    number.ok_or_else(|| {
        format!("{} is not a size from {min} to {max} bytes, such as 64MiB", shown(text))
    })
}

/// Parses a duration into milliseconds; without a unit it is milliseconds.
pub(crate) fn duration(text: &str, max: u64) -> Result<u64, String> {
    let units = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
    let found = units.iter().find_map(|(name, ms)| Some((text.trim().strip_suffix(name)?, *ms)));
    let (digits, unit_ms) = found.unwrap_or((text, 1));
    let number = number(digits, max / unit_ms).ok().map(|number| number * unit_ms);
    number.ok_or_else(|| {
        format!("{} is not a duration up to {max} ms, such as 500ms, 5s or 24h", shown(text))
    })
}

/// Returns the value of the choice named by `text`, ignoring case.
pub(crate) fn choice<T: Copy>(text: &str, choices: &[(&str, T)]) -> Result<T, String> {
    let found = choices.iter().find(|(name, _)| name.eq_ignore_ascii_case(text.trim()));
    found.map(|(_, value)| *value).ok_or_else(|| {
        let names: Vec<_> = choices.iter().map(|(name, _)| *name).collect();
        format!("{} is not one of {}", shown(text), names.join(", "))
    })
}

/// Parses exact origins, separated by commas.
pub(crate) fn origins(text: &str) -> Result<Vec<String>, String> {
    let origins = text.split(',').map(str::trim).filter(|origin| !origin.is_empty());
    origins.map(origin).collect()
}

/// Checks that an origin has the form that browsers send: scheme, host, and a port other than the
/// default.
fn origin(text: &str) -> Result<String, String> {
    let is_exact = text.split_once("://").is_some_and(|(scheme, host)| {
        let own = match scheme {
            "http" => ":80",
            "https" => ":443",
            _ => "://",
        };
        let is_word = |text: &str| {
            !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'*')
        };
        is_word(scheme)
            && is_word(host)
            && !host.contains(['/', '?', '#', '@', '\\'])
            && !host.ends_with(own)
            && text.to_ascii_lowercase() == text
    });
    if is_exact {
        return Ok(text.into());
    }
    let shown = shown(text);
    Err(format!(
        "{shown} is not an origin such as https://app.example, without path and default port"
    ))
}

/// Whether a text is at most three short lowercase words. Tokens and strong passwords are not, and
/// passphrases have more words.
pub(crate) fn is_plain(text: &str) -> bool {
    let is_word = |word: &str| word.len() < 11 && word.bytes().all(|it| it.is_ascii_lowercase());
    let words = || text.split(['-', '_', '/', '.']);
    !text.is_empty() && words().all(is_word) && words().filter(|it| !it.is_empty()).count() < 4
}

/// Quotes a value for an error, or returns `this` if it may be a secret. It quotes plain words, and
/// addresses and numbers that contain no login and nothing like a token or UUID.
fn shown(text: &str) -> String {
    let is_usual = text.contains('.')
        || text.starts_with(|letter: char| "-*:[".contains(letter))
        || text.trim_start().starts_with(|letter: char| letter.is_ascii_digit());
    let mut words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    let is_mixed = |word: &str| {
        word.contains(|letter: char| letter.is_ascii_digit())
            && word.contains(|letter: char| letter.is_ascii_alphabetic())
    };
    let is_token = |word: &str| word.len() > 15 || word.len() > 7 && is_mixed(word);
    let is_open = !text.contains(['@', '?', '#', '%']) && !words.any(is_token);
    if is_plain(text) || is_usual && is_open { format!("`{text}`") } else { "this".into() }
}

/// Parses the name of an eviction policy.
pub(crate) fn policy(text: &str) -> Result<PolicyKind, String> {
    choice(text, &PolicyKind::ALL.map(|kind| (kind.name(), kind)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_sizes_have_units() {
        let durations =
            ["500ms", "5s", "2m", "24h", "7d", "250"].map(|text| duration(text, u64::MAX));
        let expected = [500, 5_000, 120_000, 86_400_000, 604_800_000, 250];
        assert_eq!(durations, expected.map(Ok));
        for text in ["64MiB", "64Mi", "64 MB", "64mb", "0.0625GiB", "65536kB", "67108864b"] {
            assert_eq!(bytes(text, 0, u64::MAX), Ok(64 << 20), "{text}");
        }
        assert_eq!(
            ["2G", "2000m"].map(|text| bytes(text, 0, u64::MAX)),
            [(); 2].map(|()| Ok(2_000_000_000))
        );
        for wrong in ["MB", "1Mbit", "1,5GB", "-1GB", "inf", "1ä"] {
            assert!(bytes(wrong, 1, u64::MAX).is_err(), "{wrong}");
        }
        assert_eq!(bytes("1_000", 0, u64::MAX), Ok(1_000));
        for wrong in ["", "5", "0", "-1s", "1.5s", "5 weeks", "99999999999999999999s"] {
            assert!(duration(wrong, 4).is_err(), "{wrong}");
            assert!(bytes(wrong, 10, 20).is_err(), "{wrong}");
        }
    }

    #[test]
    fn errors_quote_a_value_unless_it_may_be_a_secret() {
        for text in ["best", "5 min", "1.5GiB", "https://App.example", "127.0.0.1:99999", "*", "-1"]
        {
            assert_eq!(shown(text), format!("`{text}`"));
        }
        let secrets = [
            "hunter2",
            "s3cret",
            "redis://u:p@a.example:1",
            "https://a.example?token=x",
            "0123456789abcdef",
            "a.0123456789abcdef.b",
            "2d931510-d99f-494a-8c67-87feb05e1594",
        ];
        assert_eq!(secrets.map(shown), secrets.map(|_| "this"));
        assert!(is_plain("no-such") && is_plain("does/not.exist"));
        for secret in ["Secret", "correcthorse", "correct horse", "aGVs/bG8=", "", "a-b-c-d"] {
            assert!(!is_plain(secret), "{secret}");
        }
    }

    #[test]
    fn names_may_have_capitals() {
        assert_eq!(policy("LRU"), Ok(PolicyKind::Lru));
        assert!(policy("LR").is_err());
    }

    #[test]
    fn origins_have_the_form_that_browsers_send() {
        let good = "https://app.example, http://localhost:3000,app://x";
        assert_eq!(origins(good).map(|list| list.len()), Ok(3));
        let wrong = ["*", "https://a/", "https://a:443", "http://a:80", "HTTPS://a", "a.example"];
        for wrong in wrong {
            assert!(origins(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn an_address_has_a_host_and_a_port() {
        assert_eq!(address("127.0.0.1:0"), Ok(Some("127.0.0.1:0".into())));
        assert_eq!(address("[::1]:6379"), Ok(Some("[::1]:6379".into())));
        assert_eq!(address("redis://localhost:1/\n"), Ok(Some("localhost:1".into())));
        assert_eq!(address("off"), Ok(None));
        for wrong in ["", "6379", ":6379", "host", "host:65536", "host:", "redis://:hush@host:1"] {
            let error = address(wrong).expect_err(wrong);
            assert!(!error.contains("hush"), "{error}");
        }
    }
}
