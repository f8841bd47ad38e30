//! Deprecated names. Each keeps its old path, and the compiler's warning gives the new name.
#![allow(missing_docs, reason = "the new name has the documentation")]

#[deprecated(note = "renamed to `cluster::KnownVersion`")]
pub type Know = crate::cluster::KnownVersion;
#[deprecated(note = "renamed to `cluster::ClientRequest`")]
pub type ClusterRequest = crate::cluster::ClientRequest;
#[deprecated(note = "renamed to `cluster::LoadLease`")]
pub type ClusterTicket = crate::cluster::LoadLease;
#[deprecated(note = "renamed to `cluster::Purpose`")]
pub type Why = crate::cluster::Purpose;
#[deprecated(note = "renamed to `near::NearCache`")]
pub type Near<V> = crate::cluster::near::NearCache<V>;
#[deprecated(note = "renamed to `near::NearCopy`")]
pub type NearFound<'a, V> = crate::cluster::near::NearCopy<'a, V>;
#[deprecated(note = "renamed to `near::ReadStamp`")]
pub type NearTicket = crate::cluster::near::ReadStamp;
#[deprecated(note = "renamed to `wire::ReplicaRecord`")]
pub type Held = crate::cluster::wire::ReplicaRecord;
#[deprecated(note = "renamed to `cluster::session::CommandContext`")]
pub type Asked<'a> = crate::cluster::session::CommandContext<'a>;
#[deprecated(note = "renamed to `cluster::session::Intercepted`")]
pub type Taken = crate::cluster::session::Intercepted;
#[deprecated(note = "renamed to `cluster::session::SessionStatus`")]
pub type Standing = crate::cluster::session::SessionStatus;
#[deprecated(note = "renamed to `cluster::session::HostTotals`")]
pub type Tally = crate::cluster::session::HostTotals;
#[cfg(feature = "node")]
#[deprecated(note = "renamed to `cluster::session::RemoteSession`")]
pub type Guest = crate::cluster::session::RemoteSession;
#[cfg(feature = "node")]
#[deprecated(note = "renamed to `cluster::session::ShardPlacement`")]
pub type Place = crate::cluster::session::ShardPlacement;
#[cfg(feature = "node")]
#[deprecated(note = "renamed to `cluster::session::Invalidations`")]
pub type Tidings = crate::cluster::session::Invalidations;
#[cfg(feature = "node")]
#[deprecated(note = "renamed to `cluster::session::ShardExecutor`")]
pub type Visit = crate::cluster::session::ShardExecutor;
/// A re-export without a deprecation warning, since a trait alias could not be implemented.
pub use crate::cluster::session::CommandInterceptor as Apart;
#[deprecated(note = "renamed to `http::ParsedResponse`")]
pub type Kept = crate::http::ParsedResponse;
#[deprecated(note = "renamed to `http::StoredResponse`")]
pub type Stored<'a> = crate::http::StoredResponse<'a>;
#[deprecated(note = "renamed to `index::NameMap`")]
pub type Named<T> = crate::index::NameMap<T>;
#[deprecated(note = "renamed to `index::SlotRecord`")]
pub type Record<T> = crate::index::SlotRecord<T>;
#[deprecated(note = "renamed to `policy::NewEntry`")]
pub type Newcomer = crate::policy::NewEntry;
/// The earlier name of `wasm`.
#[deprecated(note = "renamed to `wasm`")]
pub mod js {
    #[allow(unused_imports, unreachable_pub, reason = "without a feature there is nothing")]
    pub use crate::wasm::*;
}
