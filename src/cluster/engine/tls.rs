//! Whom connections to an engine trust.

use std::sync::Arc;

use data_encoding::BASE64;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// Returns a configuration that trusts `roots` and the certificates of the system.
pub(crate) fn config(roots: &[CertificateDer<'static>]) -> ClientConfig {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(with_system(roots));
    // The provider is named, because a program may have compiled rustls with two.
    ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has the default versions")
        .with_root_certificates(store)
        .with_no_client_auth()
}

/// Prepares a library that takes no configuration. Returns `roots` and the certificates of the
/// system in PEM, or `None` if the system's are enough.
pub(crate) fn prepare(roots: &[CertificateDer<'static>]) -> Option<Vec<u8>> {
    // Without a default, rustls panics in a program that has compiled two providers.
    if CryptoProvider::get_default().is_none() {
        let _ = provider().install_default();
    }
    if roots.is_empty() {
        return None;
    }
    let mut pem = Vec::new();
    for root in with_system(roots).filter(is_valid) {
        pem.extend(b"-----BEGIN CERTIFICATE-----\n");
        pem.extend(BASE64.encode(&root).bytes());
        pem.extend(b"\n-----END CERTIFICATE-----\n");
    }
    Some(pem)
}

/// Whether rustls can use a certificate as a root.
pub(crate) fn is_valid(root: &CertificateDer<'static>) -> bool {
    RootCertStore::empty().add(root.clone()).is_ok()
}

#[allow(deprecated, reason = "later versions of rustls advise aws-lc, which needs cmake")]
fn provider() -> CryptoProvider {
    ring::default_provider()
}

fn with_system(roots: &[CertificateDer<'static>]) -> impl Iterator<Item = CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs.into_iter().chain(roots.iter().cloned())
}
