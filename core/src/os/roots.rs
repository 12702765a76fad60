//! The certificate authorities that this host trusts.

use std::path::Path;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

/// Those of the system, or of `SSL_CERT_FILE`. What cannot be read is left out.
#[cfg(not(target_os = "macos"))]
pub fn of_system() -> Vec<CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs
}

/// The keychain would need Apple's SDK to build, and its frameworks in every static link.
#[cfg(target_os = "macos")]
pub fn of_system() -> Vec<CertificateDer<'static>> {
    in_file(std::env::var_os("SSL_CERT_FILE").unwrap_or("/etc/ssl/cert.pem".into()))
}

/// Those in a PEM file. There are none if it cannot be read.
pub fn in_file(path: impl AsRef<Path>) -> Vec<CertificateDer<'static>> {
    let text = std::fs::read(path).unwrap_or_default();
    CertificateDer::pem_slice_iter(&text).flatten().collect()
}
