//! The URL of an engine: `redis://HOST:PORT`, `redis+cluster://HOST:PORT,HOST:PORT`,
//! `redis+sentinel://HOST:PORT,HOST:PORT/MASTER` or `nats://HOST:PORT,HOST:PORT/BUCKET`. With TLS
//! the schemes are `rediss` and `tls`. An address of Redis may end with `/DATABASE`.
//!
//! No library parses these URLs: they name several hosts, and passwords may contain `/`, `@` and
//! `#` as they are.

use std::fmt;
use std::net::Ipv6Addr;

use percent_encoding::percent_decode_str;
use tokio_rustls::rustls::pki_types::CertificateDer;

/// The address of an engine. Neither `Debug` nor errors show the password.
#[derive(Clone, PartialEq, Eq)]
#[cfg_attr(not(feature = "node"), expect(unreachable_pub, reason = "the server exports it"))]
pub struct Address {
    pub(crate) kind: EngineKind,
    /// The servers to connect to first.
    pub(crate) hosts: Vec<(String, u16)>,
    pub(crate) is_tls: bool,
    pub(crate) user: Option<String>,
    /// A NATS token is a password without a user.
    pub(crate) password: Option<String>,
    pub(crate) sentinel_password: Option<String>,
    /// The number of the database in Redis.
    pub(crate) database: u32,
    /// Certificates that are trusted beside those of the system.
    pub(crate) roots: Vec<CertificateDer<'static>>,
    /// Whether a gateway connects, rather than a client.
    pub(crate) is_of_gateway: bool,
}

/// The engine at an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EngineKind {
    /// Redis or Valkey.
    Redis(RedisTopology),
    /// NATS `JetStream`.
    Nats(NatsBucket),
}

/// How Redis servers are deployed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RedisTopology {
    /// One server.
    One,
    /// A cluster, found through any of its servers.
    Cluster,
    /// The master of this name, found through sentinels.
    Sentinel(String),
}

/// A key-value bucket. It is created with these settings if it is missing; an existing one must
/// match the settings that are given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NatsBucket {
    pub(crate) name: String,
    /// Copies of each entry: 1 (default), 3 or 5.
    pub(crate) replicas: Option<u64>,
    /// `file` (default) or `memory`.
    pub(crate) storage: Option<String>,
    /// The capacity; unlimited by default.
    pub(crate) max_bytes: Option<u64>,
}

impl Address {
    /// Parses a URL. Errors do not repeat it.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let Some((scheme, rest)) = text.trim().split_once("://") else { return Err(USAGE.into()) };
        let (login, rest) = rest.rsplit_once('@').map_or((None, rest), |(a, b)| (Some(a), b));
        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (name, kind) = scheme.split_once('+').unwrap_or((scheme, ""));
        let (default_port, kind, database) = match (name, kind) {
            ("redis" | "valkey" | "rediss" | "valkeys", _) => {
                let default_port = if kind == "sentinel" { 26379 } else { 6379 };
                let (topology, database) = topology(kind, path)?;
                (default_port, EngineKind::Redis(topology), database)
            }
            ("nats" | "tls", "") => (4222, EngineKind::Nats(NatsBucket::parse(path)?), 0),
            _ => return Err(USAGE.into()),
        };
        let hosts: Vec<_> =
            hosts.split(',').map(|it| host(it, default_port)).collect::<Result<_, _>>()?;
        if kind == EngineKind::Redis(RedisTopology::One) && hosts.len() > 1 {
            return Err("for several servers use redis+cluster:// or redis+sentinel://".into());
        }

        let (user, password) = match login.map(|login| (login, login.split_once(':'))) {
            None => ("", None),
            Some((_, Some((user, password)))) => (user, Some(password)),
            Some((token, None)) if matches!(kind, EngineKind::Nats(_)) => ("", Some(token)),
            Some((_, None)) => return Err("the login before the @ must be USER:PASSWORD".into()),
        };
        Ok(Self {
            kind,
            hosts,
            is_tls: matches!(name, "rediss" | "valkeys" | "tls"),
            user: Some(unescaped(user)?).filter(|user| !user.is_empty()),
            password: password.map(unescaped).transpose()?,
            sentinel_password: None,
            database,
            roots: Vec::new(),
            is_of_gateway: true,
        })
    }

    /// Adds a login that was given apart from the URL. Fails if the URL has one, too.
    pub(crate) fn with_login(
        self,
        user: Option<String>,
        password: Option<String>,
    ) -> Result<Self, String> {
        match (&self.password, password) {
            (_, None) if user.is_none() => Ok(self),
            (Some(_), _) => Err("the engine's address already has a login".into()),
            (None, None) => Err("engine_user needs a password".into()),
            (None, password) => Ok(Self { user, password, ..self }),
        }
    }

    /// Adds the password of the sentinels. Fails if there are none.
    pub(crate) fn with_sentinel_password(self, password: Option<String>) -> Result<Self, String> {
        if password.is_some() && !matches!(self.kind, EngineKind::Redis(RedisTopology::Sentinel(_)))
        {
            return Err(NO_SENTINELS.into());
        }
        Ok(Self { sentinel_password: password, ..self })
    }

    /// Returns the engine's name for logs and clients.
    pub(crate) const fn name(&self) -> &'static str {
        match self.kind {
            EngineKind::Redis(RedisTopology::One) => "redis",
            EngineKind::Redis(RedisTopology::Cluster) => "redis cluster",
            EngineKind::Redis(RedisTopology::Sentinel(_)) => "redis by sentinel",
            EngineKind::Nats(_) => "nats",
        }
    }

    /// Returns the default key prefix, the same as in the npm package. A bucket belongs to one
    /// cache and needs none.
    pub(crate) const fn default_prefix(&self) -> &'static str {
        match self.kind {
            EngineKind::Redis(_) => "tidecache:",
            EngineKind::Nats(_) => "",
        }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Address")
            .field("kind", &self.kind)
            .field("hosts", &self.hosts)
            .field("is_tls", &self.is_tls)
            .finish_non_exhaustive()
    }
}

impl Default for NatsBucket {
    fn default() -> Self {
        Self { name: "tidecache".into(), replicas: None, storage: None, max_bytes: None }
    }
}

impl NatsBucket {
    /// Parses `BUCKET?replicas=3&storage=memory&max_bytes=1000000`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (name, settings) = text.split_once('?').unwrap_or((text, ""));
        let mut bucket = Self::default();
        if !name.is_empty() {
            name.clone_into(&mut bucket.name);
        }
        if !bucket.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err("the name of a bucket may contain letters, digits, - and _".into());
        }
        for setting in settings.split('&').filter(|setting| !setting.is_empty()) {
            let number = |text: &str| text.parse::<u64>().ok();
            match setting.split_once('=') {
                Some(("replicas", count @ ("1" | "3" | "5"))) => bucket.replicas = number(count),
                Some(("storage", it @ ("file" | "memory"))) => bucket.storage = Some(it.into()),
                Some(("max_bytes", it)) if number(it).is_some_and(|bytes| bytes > 0) => {
                    bucket.max_bytes = number(it);
                }
                _ => return Err(SETTINGS.into()),
            }
        }
        Ok(bucket)
    }
}

/// Returns the deployment and the database that a scheme's suffix and the path describe.
fn topology(kind: &str, path: &str) -> Result<(RedisTopology, u32), String> {
    let (before, last) = path.rsplit_once('/').unwrap_or(("", path));
    match (kind, if last.is_empty() { Ok(0) } else { last.parse() }) {
        ("sentinel", _) if path.is_empty() => Err(NO_MASTER.into()),
        ("sentinel", Ok(database)) if !before.is_empty() => {
            Ok((RedisTopology::Sentinel(before.into()), database))
        }
        ("sentinel", _) => Ok((RedisTopology::Sentinel(path.into()), 0)),
        ("", Ok(database)) if before.is_empty() => Ok((RedisTopology::One, database)),
        ("cluster", Ok(0)) if before.is_empty() => Ok((RedisTopology::Cluster, 0)),
        ("" | "cluster", _) => Err(PATH.into()),
        _ => Err(USAGE.into()),
    }
}

/// Parses a host and an optional port; IPv6 addresses stand in brackets.
fn host(text: &str, default_port: u16) -> Result<(String, u16), String> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => {
            // If the URL lacks a host, `port` is a password, so the error must not quote it.
            (host, port.parse().map_err(|_| PORT)?)
        }
        _ => (text, default_port),
    };
    let bare = host.strip_circumfix('[', ']').unwrap_or(host);
    // Hosts are shown to clients, so a login with an escaped `@` must not be taken for a host.
    let is_login = bare.contains([':', '%']) && !is_ipv6(bare);
    if bare.is_empty() || is_login || bare.contains(['?', '#', '/', ' ']) {
        return Err(USAGE.into());
    }
    Ok((bare.into(), port))
}

/// Whether a host is an IPv6 address, with or without a zone.
fn is_ipv6(host: &str) -> bool {
    host.split('%').next().is_some_and(|address| address.parse::<Ipv6Addr>().is_ok())
}

/// Decodes `%XX`; a `%` without two digits stands for itself.
fn unescaped(text: &str) -> Result<String, String> {
    let text = percent_decode_str(text).decode_utf8();
    text.map(Into::into).map_err(|_| "the login is not UTF-8; write % as %25".into())
}

const USAGE: &str = "use redis://HOST:PORT, redis+cluster://HOST:PORT,HOST:PORT, \
    redis+sentinel://HOST:PORT,HOST:PORT/MASTER or nats://HOST:PORT,HOST:PORT/BUCKET; rediss or \
    tls for TLS";
const PORT: &str = "the port must be a number, and a login must end with @";
const SETTINGS: &str = "the settings of a bucket are ?replicas=1, 3 or 5, &storage=file or \
    memory, and &max_bytes=NUMBER";
const NO_MASTER: &str = "add the name of the master after the sentinels, such as /mymaster";
const PATH: &str =
    "only the number of a database may follow the servers, and a cluster has only /0";
/// The error for a sentinel password with an address that has no sentinels.
pub(crate) const NO_SENTINELS: &str =
    "only an engine at redis+sentinel:// has sentinels; leave their password out";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scheme_selects_the_engine_its_topology_and_tls() {
        let redis = |topology| EngineKind::Redis(topology);
        let one = Address::parse("redis://cache.example.com").expect("an address");
        assert_eq!((one.kind, one.is_tls), (redis(RedisTopology::One), false));
        assert_eq!(one.hosts, [("cache.example.com".into(), 6379)]);
        let cluster = Address::parse("rediss+cluster://a:1,[::1]:2,b").expect("an address");
        assert_eq!((cluster.kind, cluster.is_tls), (redis(RedisTopology::Cluster), true));
        assert_eq!(cluster.hosts, [("a".into(), 1), ("::1".into(), 2), ("b".into(), 6379)]);
        let sentinel = Address::parse("redis+sentinel://a,b:7/main").expect("an address");
        assert_eq!(sentinel.kind, redis(RedisTopology::Sentinel("main".into())));
        assert_eq!(sentinel.hosts, [("a".into(), 26379), ("b".into(), 7)]);
        let nats = Address::parse("nats://a,b:7").expect("an address");
        assert_eq!((nats.kind, nats.is_tls), (EngineKind::Nats(NatsBucket::default()), false));
        assert_eq!(nats.hosts, [("a".into(), 4222), ("b".into(), 7)]);
        assert!(Address::parse("tls://a/pages").expect("an address").is_tls);
        assert!(!Address::parse("valkey://a").expect("an address").is_tls);
    }

    #[test]
    fn the_last_number_in_the_path_of_a_redis_url_is_the_database() {
        let sentinel = |name: &str| RedisTopology::Sentinel(name.into());
        for (text, topology, database) in [
            ("redis://a/", RedisTopology::One, 0),
            ("rediss://:p/1@a:1/12", RedisTopology::One, 12),
            ("redis+cluster://a,b/0", RedisTopology::Cluster, 0),
            ("redis+sentinel://a/main/2", sentinel("main"), 2),
            ("redis+sentinel://a/7", sentinel("7"), 0),
        ] {
            let found = Address::parse(text).expect(text);
            assert_eq!((found.kind, found.database), (EngineKind::Redis(topology), database));
        }
    }

    #[test]
    fn the_path_of_a_nats_url_holds_bucket_and_settings() {
        assert_eq!(NatsBucket::parse(""), Ok(NatsBucket::default()));
        let text = "pages?replicas=3&storage=memory&max_bytes=5";
        let bucket = NatsBucket::parse(text).expect("a bucket");
        assert_eq!((bucket.name.as_str(), bucket.replicas), ("pages", Some(3)));
        assert_eq!((bucket.storage.as_deref(), bucket.max_bytes), (Some("memory"), Some(5)));
        for wrong in ["a.b", "a/b", "?replicas=2", "?storage=ssd", "?max_bytes=0", "?other=1", "?x"]
        {
            assert!(NatsBucket::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_login_is_unescaped_and_not_in_debug_output() {
        let address = Address::parse("redis://u%40x:p%2Fw@a:1").expect("an address");
        assert_eq!(address.user.as_deref(), Some("u@x"));
        assert_eq!(address.password.as_deref(), Some("p/w"));
        assert!(!format!("{address:?}").contains("p/w"));
        assert_eq!(Address::parse("redis://:p@a").expect("an address").user, None);
        for (written, meant) in
            [("p@/#w", "p@/#w"), ("100%", "100%"), ("%zz%2", "%zz%2"), ("%2525", "%25")]
        {
            let address = Address::parse(&format!("redis://:{written}@a:1")).expect("an address");
            assert_eq!(address.password.as_deref(), Some(meant));
        }
        let token = Address::parse("nats://t%40ken@a").expect("an address");
        assert_eq!((token.user, token.password.as_deref()), (None, Some("t@ken")));
    }

    #[test]
    fn a_login_is_in_the_url_or_apart_from_it_not_both() {
        let address = || Address::parse("redis://a").expect("an address");
        let text = |text: &str| Some(text.to_owned());
        let with = address().with_login(text("u"), text("p")).expect("one login");
        assert_eq!((with.user.as_deref(), with.password.as_deref()), (Some("u"), Some("p")));
        assert_eq!(address().with_login(None, None), Ok(address()));
        assert!(address().with_login(text("u"), None).is_err());
        assert!(with.with_login(None, text("q")).is_err());
    }

    #[test]
    fn errors_for_invalid_urls_do_not_contain_the_login() {
        for text in [
            "",
            "a:1",
            "http://a:1",
            "redis://",
            "redis://a:x",
            "redis://a:1/-1",
            "redis://a:1/0?password=secret",
            "redis://a:1/0/1",
            "redis+cluster://a:1/1",
            "redis://a:1,b:2",
            "redis+sentinel://a:1",
            "redis+cluster://a:1/x",
            "redis+other://a:1",
            "redis://a:1?db=2",
            "redis://secret@a:1",
            "redis://:secret%ff@a:1",
            "redis://:secret",
            "redis://user:secret",
            "redis://user:secret%40a:1",
            "redis://secret%40a:1",
            "redis://[::secret]:1",
            "nats://a:1/b.c",
            "nats://a:1?replicas=3",
            "nats+cluster://a:1",
        ] {
            let error = Address::parse(text).expect_err(text);
            assert!(!error.contains("secret"), "{text}: {error}");
        }
    }
}
