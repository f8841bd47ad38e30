//! TLS for all listeners.

use std::sync::Arc;

use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{Error, InconsistentKeys, ServerConfig};

use crate::node::config::pem::Pem;

/// Returns an acceptor with these certificates and their key. Errors do not show their content.
pub(crate) fn acceptor(cert: &Pem, key: &Pem) -> Result<TlsAcceptor, String> {
    let certs = cert.certificates().map_err(|what| format!("tls_cert: {what}"))?;
    let private = key.private_key().map_err(|what| format!("tls_key: {what}"))?;
    #[allow(deprecated, reason = "later versions of rustls advise aws-lc, which needs cmake")]
    let provider = Arc::new(ring::default_provider());
    let signer = provider.key_provider.load_private_key(private);
    // The library's error might show parts of the key.
    let signer = signer.map_err(|_| "tls_key: this is not an RSA, ECDSA or Ed25519 key")?;
    let mut own = CertifiedKey::new(certs, signer);
    if own.keys_match() == Err(MISMATCH) {
        // The issuers may stand before the server's own certificate.
        own.cert.reverse();
    }
    match own.keys_match() {
        Ok(()) | Err(Error::InconsistentKeys(InconsistentKeys::Unknown)) => {}
        Err(MISMATCH) => return Err(ANOTHERS.into()),
        Err(error) => return Err(format!("tls_cert: {error}")),
    }
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
    config.alpn_protocols = Vec::new();
    Ok(TlsAcceptor::from(Arc::new(config)))
}

/// The key does not match the first certificate.
const MISMATCH: Error = Error::InconsistentKeys(InconsistentKeys::KeyMismatch);
const ANOTHERS: &str = "tls_key belongs to another certificate; tls_cert must begin with the \
    server's own certificate, followed by its issuers";
