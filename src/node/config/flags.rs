//! The command line. It takes no secrets, since every user of the machine can read it.

use std::ffi::OsString;
use std::path::PathBuf;

use crate::policy::PolicyKind;

use super::error::ConfigError;
use super::names::{self, NAMES};
use super::tls;
use super::{Config, RawSettings};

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

/// Parses the arguments and reads the environment and the configuration file.
///
/// # Errors
///
/// A flag or setting is wrong. Only files that settings name were opened.
pub fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<CliAction, ConfigError> {
    let arguments: Vec<_> = arguments.into_iter().collect();
    let count = arguments.len();
    let mut parser = lexopt::Parser::from_args(arguments);
    let (mut given, mut is_check) = (RawSettings::default(), false);
    let mut file = std::env::var_os("TIDECACHE_CONFIG").map(PathBuf::from);
    while let Some(argument) = parser.next().map_err(argument_error)? {
        match argument {
            lexopt::Arg::Short('h') | lexopt::Arg::Long("help") => return Ok(CliAction::Help),
            lexopt::Arg::Short('V') | lexopt::Arg::Long("version") => {
                return Ok(CliAction::Version);
            }
            lexopt::Arg::Long("check") => is_check = true,
            lexopt::Arg::Short('c') | lexopt::Arg::Long("config") => {
                file = Some(parser.value().map_err(argument_error)?.into());
            }
            lexopt::Arg::Long(flag) => {
                let name = flag.replace('-', "_");
                let Some(name) = NAMES.into_iter().find(|it| *it == name) else {
                    let flag = flag.to_owned();
                    return Err(ConfigError(names::unknown_flag(&flag, place(&mut parser, count))));
                };
                let value = parser.value().map_err(argument_error)?;
                let value = value.to_str().ok_or_else(|| {
                    ConfigError(format!("--{}: not valid UTF-8", name.replace('_', "-")))
                })?;
                check_open(name, value)?;
                // The last one counts, so that a script can append flags to its own.
                given.texts.insert(name, value.into());
            }
            lexopt::Arg::Short(_) | lexopt::Arg::Value(_) => {
                let at = place(&mut parser, count);
                return Err(ConfigError(names::unknown_flag("", at)));
            }
        }
    }
    given.offer_environment()?;
    if let Some(file) = file {
        given.offer_file(&file)?;
    }
    let config = Box::new(given.check()?);
    Ok(if is_check { CliAction::Check(config) } else { CliAction::Serve(config) })
}

/// Describes a parser error without the argument, which may be a secret.
fn argument_error(error: lexopt::Error) -> ConfigError {
    ConfigError(match error {
        lexopt::Error::MissingValue { option: Some(flag) } => format!("{flag} needs a value"),
        lexopt::Error::UnexpectedValue { option: flag, .. } => format!("{flag} takes no value"),
        _ => "invalid argument; see --help".into(),
    })
}

/// Returns the number of the argument that was read last.
fn place(parser: &mut lexopt::Parser, count: usize) -> usize {
    // Drops the rest of the argument, so that only whole ones are counted.
    let _ = parser.optional_value();
    count - parser.try_raw_args().map_or(0, |left| left.as_slice().len())
}

/// Refuses secrets in arguments.
fn check_open(name: &str, value: &str) -> Result<(), ConfigError> {
    let instead = match name {
        "engine_password" => ENGINE,
        "engine_sentinel_password" => &ENGINE.replace("_PASSWORD", "_SENTINEL_PASSWORD"),
        // A login, valid or not, stands before the `@`.
        "engine" if value.contains('@') => ENGINE,
        "tls_key" if tls::is_text(value) => {
            "tls_key: everybody on the machine can read the command \
            line; give the path of the key's file, or set TIDECACHE_TLS_KEY"
        }
        _ => return Ok(()),
    };
    Err(ConfigError(instead.into()))
}

const ENGINE: &str = "engine: everybody on the machine can read the command line; set the password \
    with TIDECACHE_ENGINE_PASSWORD or in the file";

/// Returns the text of `--help`.
pub fn help() -> String {
    HELP.replace("{policies}", &PolicyKind::ALL.map(PolicyKind::name).join(", "))
}

const HELP: &str = "\
tidecache-node: a node of a Tidecache cluster, or a cache server of its own

usage: tidecache-node [--config FILE] [--check] [--SETTING VALUE]...

A setting is a flag, an environment variable TIDECACHE_SETTING, or a line of the configuration
file. Flags override variables, and variables override the file.

  --listen HOST:PORT     RESP2 and RESP3 over TCP, for Redis clients
  --ws HOST:PORT         WebSockets and frames over HTTP, for tidecache/cluster
  --http HOST:PORT       /v1/kv, Upstash commands, /metrics; may be the address of --ws
  --tls-cert FILE        PEM certificates; every listener then uses TLS
  --tls-key FILE         their private key; variables and the file may also hold the PEM text
  --tokens-file FILE     accepted tokens, one per line; without tokens everybody may connect
  --origins LIST         origins whose pages may connect, such as https://app.example
  --max-weight SIZE      capacity in bytes (256MiB)
  --max-entries NUMBER   capacity in entries (1048576)
  --policy NAME          eviction: {policies} (s3-fifo)
  --max-ttl TIME         longest lifetime of an entry (24h)
  --max-timeout TIME     longest timeout of a client's operation (5s)
  --max-drift TIME       largest difference between clocks of the cluster (500ms)
  --threads NUMBER       worker threads, up to 64 (1)
  --max-connections N    open connections (16384)
  --drain TIME           how long a shutdown waits for connections to end (10s)
  --state-file FILE      keep the entries in this file from a shutdown to the next start
  --engine URL           be a gateway instead of a node, to redis://HOST:PORT (rediss for TLS),
                         redis+cluster://HOST:PORT,HOST:PORT, redis+sentinel://HOST:PORT/MASTER or
                         nats://HOST:PORT,HOST:PORT/BUCKET (tls for TLS)
  --engine-user NAME     the engine's user; set the password with TIDECACHE_ENGINE_PASSWORD or
                         engine_password in the file, or put both into the URL there; that of
                         sentinels is engine_sentinel_password
  --prefix TEXT          prefix of all keys in the engine (tidecache:; none with NATS)
  --id NAME              name of the node for tools
  --epoch NUMBER         number of the cluster's configuration (1)
  --nodes LIST           ids of all nodes of the cluster, such as a:5000,b:5000,c:5000; clients
                         with another list are refused (the list of the first client)
  --log LEVEL            error, warn, info, debug (info)

  --config FILE          settings and [[tokens]] with scopes, as TOML (TIDECACHE_CONFIG)
  --check                check all settings and exit
  --help, --version

docs/node.md describes everything else.
";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_of_equal_flags_counts() {
        let flags = ["--listen=127.0.0.1:1", "--id=a", "--listen=127.0.0.1:2"].map(Into::into);
        let Ok(CliAction::Serve(config)) = parse(flags) else { panic!("the flags are valid") };
        assert_eq!((config.listen.as_deref(), &*config.id), (Some("127.0.0.1:2"), "a"));
    }
}
