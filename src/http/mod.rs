//! HTTP caching by RFC 9111 and related RFCs, as functions without I/O.
//!
//! The functions take header blocks as [text](fields) and times in milliseconds since 1970, and
//! return decisions. Only [`ByteIndex`] has state. No input causes a panic, and unclear input makes
//! a response stale rather than fresh.
//!
//! | file | section |
//! |---|---|
//! | [`storable`] | RFC 9111 3, 3.5: which responses may be stored |
//! | [`update`] | RFC 9111 3.1, 3.2: which fields are stored, and their updates |
//! | [`plan`] | RFC 9111 4: what to do with a stored response |
//! | [`serve`] | RFC 9111 4, 5.1: the header fields of a served response |
//! | [`vary`] | RFC 9111 4.1 |
//! | `freshness` | RFC 9111 4.2.1, 4.2.2, 4.2.4, RFC 5861 |
//! | [`age`] | RFC 9111 4.2.3, 5.1 |
//! | [`validation`] | RFC 9111 4.3.1, 4.3.4 |
//! | [`head`] | RFC 9111 4.3.5 |
//! | [`invalidation`] | RFC 9111 4.4 |
//! | `directive`, [`delta`] | RFC 9111 5.2, 1.2.2, RFC 9213 |
//! | `structured` | RFC 8941 |
//! | [`conditional`], `tag` | RFC 9110 13, 8.8.3 |
//! | [`range`] | RFC 9110 14 |
//! | [`date`], [`fields`] | RFC 9110 5 |

pub mod date;
mod directive;
pub mod fields;
pub mod freshness;
mod index;
pub mod invalidation;
mod message;
mod options;
pub mod plan;
pub mod range;
mod reason;
pub mod storable;
mod structured;
pub mod update;
pub mod validation;
pub mod vary;

#[allow(deprecated)]
pub use crate::deprecated::{Kept, Stored};
pub use freshness::Times;
pub use index::ByteIndex;
pub use options::Options;
pub use plan::{ParsedResponse, Plan, StoredResponse, Verdict};
pub use reason::Reason;
