//! The addresses of nodes, and the ids that are derived from them.
//!
//! A node's id determines which keys it holds, so it must match the id that the npm package derives
//! with the URL Standard. A full URL parser would be a large part of a page's download. So this
//! module implements a few normalisations, and refuses addresses that would need others.

use core::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
use web_sys::EventTarget;

use super::error::ClientError;
use super::platform::Port;
use crate::cluster::NodeConfig;

/// A node of a cluster: where it is, and its share of the keys.
///
/// URLs, `host:port`, `(host, port)` and [`SocketAddr`] convert to it. The schemes are `ws`, `wss`,
/// `http` and `https`. In browsers the last two use `fetch`; on servers all use a WebSocket.
///
/// ```
/// use tidecache::cluster::{Client, NodeAddress};
///
/// // Pages reach the same nodes through a proxy, so every client names them alike.
/// let nodes = ["a", "b", "c"].map(|id| NodeAddress::new(format!("ws://cache-{id}:5000")).id(id));
/// let client = Client::builder().nodes(nodes).build()?;
/// assert_eq!(client.nodes()[0].id, "a");
/// # Ok::<(), tidecache::cluster::ClientError>(())
/// ```
#[derive(Debug, Clone)]
pub struct NodeAddress {
    /// The endpoint, or why the URL is invalid. Such a URL is not kept: it may hold a secret.
    endpoint: Result<Endpoint, &'static str>,
    /// See [`TokenTarget::address`].
    pub(super) url: String,
    id: String,
    weight: u32,
    zone: String,
}

/// The node for which the function of [`token_for`](super::ClientBuilder::token_for) is called.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TokenTarget {
    /// Its id, as in [`Client::nodes`](super::Client::nodes).
    pub id: String,
    /// Its URL as it was passed; `ws://HOST:PORT` for a host and port.
    pub address: String,
}

/// The address of a node, by its transport.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Endpoint {
    /// A URL of `ws` or `wss`, with its port. It ends with a slash only if its path was given so.
    Socket(String),
    /// The same with `http` or `https`.
    Http(String),
    #[allow(dead_code, reason = "only browsers have ports")]
    Port(Port),
}

impl Endpoint {
    /// Returns the endpoint without the slash at its end, if it has one. A proxy may route only one
    /// of `/cache/` and `/cache`, so both are tried.
    pub(super) fn without_slash(&self) -> Option<Self> {
        match self {
            Self::Socket(url) => Some(Self::Socket(url.strip_suffix('/')?.into())),
            Self::Http(url) => Some(Self::Http(url.strip_suffix('/')?.into())),
            Self::Port(_) => None,
        }
    }
}

impl NodeAddress {
    /// Returns the node at a URL such as `wss://cache.example:5000`. It is checked when the client
    /// is built.
    pub fn new(url: impl Into<String>) -> Self {
        let url = url.into();
        let (endpoint, url, id) = match read_url(url.trim_ascii()) {
            Ok((endpoint, id)) if url.contains("://") => (Ok(endpoint), url, id),
            Ok((endpoint, id)) => (Ok(endpoint), format!("ws://{}", url.trim_ascii()), id),
            Err(why) => (Err(why), String::new(), String::new()),
        };
        Self { endpoint, url, id, weight: 1, zone: String::new() }
    }

    /// Returns the address of the node `id` behind a `MessagePort` or a `Worker`, whose other end
    /// was passed to `CacheNode.attach` of the npm package.
    ///
    /// Each client needs its own port, and its first call must be made on the port's thread.
    /// A port serves one connection: pass a new one to `reconfigure` if it was closed, and for a
    /// new epoch.
    #[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
    pub fn port(id: &str, port: &EventTarget) -> Self {
        let endpoint = Ok(Endpoint::Port(Port::new(port)));
        Self { endpoint, url: String::new(), id: id.into(), weight: 1, zone: String::new() }
    }

    /// Sets the id, which decides which keys the node holds: 1 to 255 bytes, the same in every
    /// client. The default is `host:port` and the path of the URL.
    #[must_use]
    pub fn id(mut self, id: impl Into<String>) -> Self {
        self.id = id.into();
        self
    }

    /// Sets its share of the keys relative to the other nodes, 1 to 65,535. The default is 1.
    #[must_use]
    pub const fn weight(mut self, weight: u32) -> Self {
        self.weight = weight;
        self
    }

    /// Sets the zone whose nodes may fail together. The replicas of a key are spread over zones.
    #[must_use]
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.zone = zone.into();
        self
    }

    /// Checks the node, which is the `number`th of its list.
    pub(super) fn check(self, number: usize) -> Result<(NodeConfig, Endpoint), ClientError> {
        let invalid = |what: &str| ClientError::invalid(format!("node {number} {what}"));
        let endpoint = self.endpoint.map_err(invalid)?;
        if !(1..=ID_BYTES_MAX).contains(&self.id.len()) {
            return Err(invalid("has an id that is empty or too long; use 1 to 255 bytes"));
        }
        if !(1..=u32::from(u16::MAX)).contains(&self.weight) {
            return Err(invalid("has a weight that is out of range; use 1 to 65535"));
        }
        Ok((
            NodeConfig { id: self.id.into(), weight: self.weight, zone: self.zone.into() },
            endpoint,
        ))
    }
}

impl From<&str> for NodeAddress {
    fn from(url: &str) -> Self {
        Self::new(url)
    }
}

impl From<String> for NodeAddress {
    fn from(url: String) -> Self {
        Self::new(url)
    }
}

impl From<(&str, u16)> for NodeAddress {
    fn from((host, port): (&str, u16)) -> Self {
        let is_ipv6 = host.contains(':') && !host.starts_with('[');
        Self::new(if is_ipv6 { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
    }
}

impl From<SocketAddr> for NodeAddress {
    fn from(address: SocketAddr) -> Self {
        Self::new(address.to_string())
    }
}

/// The items of slices and of borrowed vectors.
impl<T: Clone + Into<NodeAddress>> From<&T> for NodeAddress {
    fn from(address: &T) -> Self {
        address.clone().into()
    }
}

/// Clients send the ids of all nodes to each node.
const ID_BYTES_MAX: usize = 255;

/// Returns the endpoint and the id of a URL, or the reason why it is invalid.
fn read_url(url: &str) -> Result<(Endpoint, String), &'static str> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let scheme = scheme.to_ascii_lowercase();
    let default_port = match scheme.as_str() {
        "" => None,
        "ws" | "http" => Some(80),
        "wss" | "https" => Some(443),
        _ => return Err("is not a ws, wss, http or https URL; for Redis or NATS use engine(url)"),
    };
    if rest.contains(['@', '?', '#']) {
        return Err("has a user, a query or a fragment in its URL; pass a secret as token");
    }
    if rest.contains(',') {
        return Err("has a comma in its URL; pass each node by itself, as list.split(',') does");
    }
    let parts = rest.find('/').and_then(|slash| rest.split_at_checked(slash));
    let (authority, path) = parts.unwrap_or((rest, ""));
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, port.parse::<u16>().ok()),
        _ => (authority, default_port),
    };
    let port = port.filter(|&port| port > 0);
    let port = port.ok_or("has no port from 1 to 65535; pass a URL such as ws://host:5000")?;
    let host = read_host(host).ok_or(
        "has an invalid host; use a name in ASCII, four decimal numbers, or IPv6 in brackets",
    )?;
    let path = path.trim_end_matches('/');
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~%!$&'()*+;=:".contains(&byte);
    if !path.bytes().all(is_plain) || path.split('/').any(|part| part == "." || part == "..") {
        return Err("has a path with dots or special characters; write those with % escapes");
    }
    let id = format!("{host}:{port}{path}");
    let slash = if rest.ends_with('/') && !path.is_empty() { "/" } else { "" };
    let endpoint = match scheme.as_str() {
        "" => Endpoint::Socket(format!("ws://{id}{slash}")),
        "ws" | "wss" => Endpoint::Socket(format!("{scheme}://{id}{slash}")),
        _ => Endpoint::Http(format!("{scheme}://{id}{slash}")),
    };
    Ok((endpoint, id))
}

/// Returns a host as the URL Standard writes it.
fn read_host(host: &str) -> Option<String> {
    if let Some(inner) = host.strip_circumfix('[', ']') {
        let address: Ipv6Addr = inner.parse().ok()?;
        let [.., high, low] = address.segments();
        // Rust writes these with dots.
        let is_mapped = address.to_ipv4_mapped().is_some();
        return Some(if is_mapped {
            format!("[::ffff:{high:x}:{low:x}]")
        } else {
            format!("[{address}]")
        });
    }
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let last = host.trim_end_matches('.').rsplit('.').next()?;
    // This is also true for an empty host.
    let is_number = last.bytes().all(|byte| byte.is_ascii_digit());
    let is_valid = !is_number || host.parse::<Ipv4Addr>().is_ok();
    (is_valid && host.bytes().all(is_plain)).then(|| host.to_ascii_lowercase())
}
