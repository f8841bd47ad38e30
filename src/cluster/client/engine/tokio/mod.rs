//! An engine on tokio, over the stores of `cluster::engine`. Calls run in the caller's task.
//!
//! - `backend.rs` turns the calls of a client into calls of the store;
//! - `connection.rs` gives those deadlines and errors, and checks the servers in a task;
//! - `lease.rs` holds the leases and guards of loads, and `near.rs` the near copies.

mod backend;
mod connection;
mod lease;
mod near;

use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use crate::cluster::Consistency;
use crate::cluster::client::backend::Backend;
use crate::cluster::client::error::ClientError;
use crate::cluster::client::options::Options;
use crate::cluster::client::token::Token;
use crate::cluster::engine::address::Address;
use crate::cluster::engine::any::AnyStore;
use crate::cluster::engine::tls;
use backend::EngineBackend;
use near::NearCopies;

/// Checks the options and returns the backend; `None` if the feature of its engine is missing.
pub(super) fn open(url: &str, options: &Options) -> Result<Option<Box<dyn Backend>>, ClientError> {
    let address = Address::parse(url)
        .and_then(|address| address.with_sentinel_password(options.sentinel_password.clone()))
        .map_err(|why| ClientError::invalid(format!("the engine's address is invalid: {why}")))?;
    refuse_options_of_nodes(options)?;
    let roots = roots_of(&options.root_certificates)?;
    let address = Address { roots, is_of_gateway: false, ..address };
    let prefix = options.prefix.as_deref().unwrap_or(address.default_prefix());
    let Some(store) = AnyStore::new(address.clone(), prefix) else {
        return Ok(None);
    };
    let near = (options.near > 0).then(|| NearCopies::new(options.near)).transpose()?;
    Ok(Some(Box::new(EngineBackend::new(&address, store, near))))
}

/// An option that an engine does not have is never ignored.
fn refuse_options_of_nodes(options: &Options) -> Result<(), ClientError> {
    let plain = Options::default();
    let given = [
        ("epoch", options.epoch != plain.epoch),
        ("replication_factor", options.replicas.is_some()),
        ("read_quorum", options.read_quorum.is_some()),
        ("write_quorum", options.write_quorum.is_some()),
        ("read_repair", options.read_repair != plain.read_repair),
        ("hedge", options.hedge != plain.hedge),
        ("max_ttl", options.max_ttl != plain.max_ttl),
        ("Consistency::All", options.consistency == Consistency::All),
        ("token (a login stands in its address)", !matches!(options.token, Token::None)),
    ];
    given.iter().find(|(_, is_given)| *is_given).map_or(Ok(()), |(name, _)| {
        Err(ClientError::Unsupported(format!("an engine has no {name}; leave it out")))
    })
}

/// Returns the certificates of PEM files.
fn roots_of(files: &[Vec<u8>]) -> Result<Vec<CertificateDer<'static>>, ClientError> {
    let mut roots = Vec::new();
    for file in files {
        let file = file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(file);
        match CertificateDer::pem_slice_iter(file).collect::<Result<Vec<_>, _>>() {
            Ok(read) if !read.is_empty() && read.iter().all(tls::is_valid) => roots.extend(read),
            _ => {
                return Err(ClientError::invalid(
                    "root_certificates has no certificate, or an invalid one; give the content of \
                     a PEM file, which has -----BEGIN CERTIFICATE-----",
                ));
            }
        }
    }
    Ok(roots)
}
