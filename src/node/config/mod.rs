//! Settings, from flags, then the environment, then the configuration file, then defaults.
//!
//! A setting has one name in all places: `--max-weight`, `TIDECACHE_MAX_WEIGHT` and `max_weight` in
//! the file. All settings are checked before anything listens. Errors name the setting and never
//! repeat a secret.

pub(crate) mod error;
pub(crate) mod file;
pub(crate) mod files;
pub(crate) mod flags;
pub(crate) mod names;
pub(crate) mod text;
pub(crate) mod tls;
pub(crate) mod token;

use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};

use crate::cluster::engine::address::{Address, NO_SENTINELS};
use crate::cluster::session::Token;
use crate::node::log::Level;
use crate::policy::PolicyKind;
use error::ConfigError;
use names::NAMES;
use tls::Pem;

/// All settings, checked.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Config {
    /// `HOST:PORT` for RESP over TCP.
    pub listen: Option<String>,
    /// `HOST:PORT` for `WebSockets` and frames over HTTP.
    pub ws: Option<String>,
    /// `HOST:PORT` for the REST interfaces and metrics.
    pub http: Option<String>,
    /// The node's name for tools.
    pub id: String,
    /// Whether `id` was set, not drawn at random.
    pub(crate) has_id: bool,
    /// The number of the cluster's configuration.
    pub epoch: u64,
    /// The ids of all nodes of that configuration; if empty, the first client decides.
    pub nodes: Vec<String>,
    /// The largest number of entries.
    pub max_entries: u32,
    /// The capacity in bytes, including 64 for each entry.
    pub max_weight: u64,
    /// The eviction policy.
    pub policy: PolicyKind,
    /// The longest lifetime of an entry, in milliseconds.
    pub max_ttl_ms: u64,
    /// The longest timeout of a client's operation, in milliseconds.
    pub max_timeout_ms: u64,
    /// The largest difference between clocks of the cluster, in milliseconds.
    pub max_drift_ms: u64,
    /// The number of worker threads.
    pub threads: usize,
    /// The largest number of open connections.
    pub max_connections: usize,
    /// How long a shutdown waits for connections to end, in milliseconds.
    pub drain_ms: u64,
    /// The file that keeps the entries from a shutdown to the next start.
    pub state_file: Option<PathBuf>,
    /// Origins whose pages may connect, exact.
    pub origins: Vec<String>,
    /// The certificates and the private key for TLS.
    pub tls: Option<(Pem, Pem)>,
    /// Accepted tokens; without any, everybody may connect.
    pub tokens: Vec<Token>,
    /// The engine behind a gateway; `None` for a node.
    pub engine: Option<Address>,
    /// The prefix of all keys in that engine.
    pub prefix: String,
    /// The level of the log.
    pub log: Level,
    /// Settings that are valid and look like mistakes, a sentence each. They contain no secret.
    pub warnings: Vec<String>,
}

/// Settings as text, and tokens, before they are checked.
#[derive(Default)]
pub(crate) struct RawSettings {
    texts: BTreeMap<&'static str, String>,
    /// The lines of settings in the configuration file, for errors.
    places: BTreeMap<&'static str, String>,
    tokens: Vec<Token>,
    warnings: Vec<String>,
}

impl RawSettings {
    /// Adds a setting, unless a source of higher priority has set it.
    pub(crate) fn offer(&mut self, name: &'static str, text: &str, place: &str) {
        if !self.texts.contains_key(name) {
            self.texts.insert(name, text.into());
            self.places.insert(name, place.into());
        }
    }

    /// Adds `TIDECACHE_*` variables, including `TIDECACHE_TOKENS`.
    pub(crate) fn offer_environment(&mut self) -> Result<(), ConfigError> {
        for name in NAMES {
            let variable = format!("TIDECACHE_{}", name.to_ascii_uppercase());
            let Ok(text) = env::var(&variable) else { continue };
            // `docker run --env-file` keeps the quotes that shells remove.
            let bare = text::unquoted(text.trim());
            if bare.is_some() && names::FREE_TEXTS.contains(&name) {
                self.warnings.push(format!("{variable} is in quotes, which count as part of it"));
            }
            let bare = bare.filter(|_| !names::FREE_TEXTS.contains(&name));
            self.offer(name, bare.unwrap_or(&text), "");
        }
        if let Ok(text) = env::var("TIDECACHE_TOKENS") {
            let is_between = |letter: char| letter.is_whitespace() || ",\u{feff}".contains(letter);
            let secrets = text.split(is_between).filter(|secret| !secret.is_empty());
            for secret in secrets {
                self.tokens.extend(token::whole("TIDECACHE_TOKENS", secret, &mut self.warnings)?);
            }
            if self.tokens.is_empty() {
                return Err(ConfigError("TIDECACHE_TOKENS: contains no token".into()));
            }
        }
        Ok(())
    }

    /// Adds the settings and tokens of a file.
    pub(crate) fn offer_file(&mut self, path: &Path) -> Result<(), ConfigError> {
        let settings = file::read(path)?;
        for (name, text, place) in settings.texts {
            self.offer(name, &text, &place);
        }
        self.tokens.extend(settings.tokens);
        self.warnings.extend(settings.warnings);
        Ok(())
    }

    /// Parses and checks all settings.
    pub(crate) fn check(mut self) -> Result<Config, ConfigError> {
        if let Some(path) = self.texts.remove("tokens_file") {
            self.tokens.extend(token::list(Path::new(path.trim_end()), &mut self.warnings)?);
        }
        self.warn_of_durations();
        let engine = self.engine()?;
        let default_prefix = engine.as_ref().map_or("", Address::default_prefix);
        let config = Config {
            listen: self.read_or("listen", None, text::address)?,
            ws: self.read_or("ws", None, text::address)?,
            http: self.read_or("http", None, text::address)?,
            id: self.read("id", text::name)?.unwrap_or_else(text::random_id),
            has_id: self.texts.contains_key("id"),
            epoch: self.read_or("epoch", 1, |it| text::within(it, 1, (1 << 53) - 1))?,
            nodes: self.read_or("nodes", Vec::new(), text::nodes)?,
            max_entries: self.read_or("max_entries", 1 << 20, |it| text::within(it, 1, 1 << 28))?
                as u32,
            max_weight: self
                .read_or("max_weight", 256 << 20, |it| text::bytes(it, 1 << 16, 1 << 42))?,
            policy: self.read_or("policy", PolicyKind::S3Fifo, text::policy)?,
            max_ttl_ms: self.duration("max_ttl", 24 * 3_600_000)?,
            max_timeout_ms: self.duration("max_timeout", 5_000)?,
            max_drift_ms: self.duration("max_drift", 500)?,
            threads: self.read_or("threads", 1, |it| text::within(it, 1, THREADS_MAX))? as usize,
            max_connections: self
                .read_or("max_connections", 16_384, |it| text::within(it, 1, 1 << 20))?
                as usize,
            drain_ms: self.duration("drain", 10_000)?,
            state_file: self.read("state_file", text::file)?,
            origins: self.read_or("origins", Vec::new(), text::origins)?,
            tls: self.tls()?,
            prefix: self.read_or("prefix", default_prefix.into(), text::name)?,
            engine,
            log: self.read_or("log", Level::Info, |it| text::choice(it, &Level::NAMES))?,
            tokens: self.tokens,
            warnings: self.warnings,
        };
        config.check()
    }

    fn read<T>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<Option<T>, ConfigError> {
        let place = self.places.get(name).map_or("", String::as_str);
        let error = |what| ConfigError(format!("{place}{name}: {what}"));
        self.texts.get(name).map(|text| parse(text).map_err(error)).transpose()
    }

    fn read_or<T>(
        &self,
        name: &str,
        default: T,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<T, ConfigError> {
        Ok(self.read(name, parse)?.unwrap_or(default))
    }

    fn duration(&self, name: &str, default: u64) -> Result<u64, ConfigError> {
        let max = DURATIONS.iter().find(|it| it.0 == name).map_or(u64::MAX, |it| it.1);
        self.read_or(name, default, |text| text::duration(text, max))
    }

    /// Warns of a number without a unit, which is milliseconds, if it is possible as seconds too.
    fn warn_of_durations(&mut self) {
        for (name, max) in DURATIONS {
            let number = self.texts.get(name).and_then(|text| text::duration_without_unit(text));
            if let Some(number) = number.filter(|number| number.saturating_mul(1000) <= max) {
                let place = self.places.get(name).map_or("", String::as_str);
                self.warnings.push(format!(
                    "{place}{name}: {number} without a unit is in milliseconds; for seconds write \
                     {number}s, otherwise {number}ms"
                ));
            }
        }
    }

    /// Returns the engine's address, with a login that was given apart from it.
    fn engine(&self) -> Result<Option<Address>, ConfigError> {
        // Many files and variables end with a line break; no login does.
        let login = |name: &str| {
            self.texts.get(name).map(|text| text.trim_end_matches(['\r', '\n']).to_owned())
        };
        let (user, password) = (login("engine_user"), login("engine_password"));
        let of_sentinels = login("engine_sentinel_password");
        let in_error = |name, what| ConfigError(format!("engine_{name}: {what}"));
        let Some(address) = self.read("engine", Address::parse)? else {
            if of_sentinels.is_some() {
                return Err(in_error("sentinel_password", NO_SENTINELS.into()));
            }
            let is_given = user.is_some() || password.is_some();
            let error = "engine_user and engine_password need the setting engine";
            return if is_given { Err(ConfigError(error.into())) } else { Ok(None) };
        };
        let address = address.with_login(user, password).map_err(|it| in_error("password", it))?;
        let address = address.with_sentinel_password(of_sentinels);
        address.map(Some).map_err(|what| in_error("sentinel_password", what))
    }

    fn tls(&self) -> Result<Option<(Pem, Pem)>, ConfigError> {
        match (self.texts.get("tls_cert"), self.texts.get("tls_key")) {
            (Some(cert), Some(key)) => Ok(Some((Pem::of(cert), Pem::of(key)))),
            (None, None) => Ok(None),
            _ => Err(ConfigError("tls_cert and tls_key belong together".into())),
        }
    }
}

impl Config {
    /// Checks settings against each other.
    fn check(self) -> Result<Self, ConfigError> {
        let error = |what: &str| Err(ConfigError(what.into()));
        if self.listen.is_none() && self.ws.is_none() && self.http.is_none() {
            return error("no listener: set listen, ws or http");
        }
        let fixed = self.listen.as_ref().filter(|address| !address.ends_with(":0"));
        if fixed.is_some() && [&self.ws, &self.http].iter().any(|it| it.as_ref() == fixed) {
            return error("listen: RESP needs another port than ws and http");
        }
        if self.engine.is_none() && !self.prefix.is_empty() {
            return error("prefix: only gateways have a key prefix; set engine, too");
        }
        if self.engine.is_some() && self.state_file.is_some() {
            return error("state_file: a gateway has no entries to keep; remove the setting");
        }
        if self.engine.is_some() && self.threads > 1 {
            return error("threads: a gateway has one thread; run several gateways instead");
        }
        if u64::from(self.max_entries) < self.threads as u64
            || self.max_weight / (self.threads as u64) < 1 << 16
        {
            return error(
                "threads: each has its part of max_entries and of max_weight, 64KiB at least",
            );
        }
        Ok(self)
    }
}

/// The largest values of the durations, in milliseconds.
const DURATIONS: [(&str, u64); 4] = [
    ("max_ttl", 366 * 86_400_000),
    ("max_timeout", 3_600_000),
    ("max_drift", 60_000),
    ("drain", 3_600_000),
];

/// Each thread has one bit in a `u64`.
pub(crate) const THREADS_MAX: u64 = 64;
