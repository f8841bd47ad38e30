//! Fuzzes the server's configuration file. No text causes a panic, and every error is one line.
#![no_main]

use std::{env, fs, process};

use libfuzzer_sys::{Corpus, fuzz_target};
use tidecache::node;
use tidecache_fuzz::write_seeds;

fuzz_target!(init: write_seeds(seeds()), |input: &[u8]| -> Corpus {
    let Ok(text) = str::from_utf8(input) else { return Corpus::Reject };
    // The parser would read any file that the text names, even a terminal. Escapes can spell
    // "file".
    if ["file", "\\u", "\\U", "\\x"].iter().any(|word| text.contains(word)) {
        return Corpus::Reject;
    }
    let path = env::temp_dir().join(format!("tidecache-fuzz-{}.toml", process::id()));
    fs::write(&path, text).expect("there is room for a file");
    match node::parse(["--check".into(), "--config".into(), path.into_os_string()]) {
        Ok(asked) => drop(format!("{asked:?}")),
        Err(error) => assert!(!error.to_string().contains(char::is_control), "{error:?}"),
    }
    Corpus::Keep
});

/// Returns configurations that cover every setting, except the settings that name files.
fn seeds() -> Vec<Vec<u8>> {
    let settings = [
        "ws = '127.0.0.1:5001'\nhttp = '[::1]:80'\norigins = ['https://app.example']\nlog = 'warn'",
        "max_weight = '256MiB'\nmax_entries = 1_000\npolicy = 'lru'\nmax_ttl = '24h'\nthreads = 2",
        "max_timeout = '5s'\nmax_drift = '500ms'\nmax_connections = 0x10\ndrain = '10s'",
        "id = 'a:5000'\nepoch = 2\nnodes = ['a:5000', 'b:5000']",
        "engine = 'redis://user:pass%20word@cache.example:6379/1'\nprefix = 'a:'",
        "engine = 'nats://a.example:4222,b.example/c'\nengine_user = 'a'\nengine_password = 'b'",
        "[[tokens]]\nsecret = '0123456789abcdef0123456789abcdef'\nprefix = 'a:'\naccess = 'read'\n\
         expires = 2099-12-31T00:00:00+01:00",
    ];
    settings.map(|text| format!("listen = '127.0.0.1:6379'\n{text}\n").into()).into()
}
