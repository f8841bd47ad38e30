//! TLS to nodes, by rustls with the system's certificates.

use std::io;
use std::sync::{Arc, OnceLock};

use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, Error, RootCertStore};

use crate::client::error::ClientError;

/// Whom a client trusts.
pub(super) struct Tls {
    /// The certificates of the application.
    roots: RootCertStore,
    /// Made for the first connection: to read the system's certificates takes milliseconds.
    connector: OnceLock<TlsConnector>,
}

impl Tls {
    /// Trusts the certificates in these PEM files, beside the system's.
    pub(super) fn new(files: &[Vec<u8>]) -> Result<Self, ClientError> {
        let mut roots = RootCertStore::empty();
        for file in files {
            let file = file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(file);
            let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(file).collect();
            let (added, refused) = roots.add_parsable_certificates(read.unwrap_or_default());
            if added == 0 || refused > 0 {
                return Err(ClientError::invalid(
                    "root_certificates has no certificate, or an invalid one; give the content of \
                     a PEM file, which has -----BEGIN CERTIFICATE-----",
                ));
            }
        }
        Ok(Self { roots, connector: OnceLock::new() })
    }

    /// Begins TLS on a connection; the error is the cause and the remedy.
    pub(super) async fn connect(
        &self,
        host: &str,
        stream: TcpStream,
    ) -> Result<TlsStream<TcpStream>, String> {
        let name = ServerName::try_from(host.to_owned())
            .map_err(|_| "its host is no name that a certificate can have")?;
        let connector = self.connector.get_or_init(|| connector(self.roots.clone()));
        connector.connect(name, stream).await.map_err(|error| explain(&error))
    }
}

fn connector(mut roots: RootCertStore) -> TlsConnector {
    // A system without certificates trusts only those of the application.
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    // The provider is named, because a program may have compiled rustls with two.
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has the default versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    TlsConnector::from(Arc::new(config))
}

fn explain(error: &io::Error) -> String {
    let remedy = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(Error::InvalidCertificate(_)) => {
            "check its certificate's names and dates, and give its issuer as root_certificates"
        }
        _ => "use wss if the node has TLS, else ws",
    };
    format!("TLS failed, {error}; {remedy}")
}
