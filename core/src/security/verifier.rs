//! Verifies the peer's certificate: the chain must be valid, and its only URI name must identify a
//! node of this cluster, or a client. Only a node may accept connections.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, OtherError, SignatureScheme,
};
use webpki::{EndEntityCert, KeyUsage};

use super::names::{CertificateSubject, NamePattern};
use crate::diagnostics::printable::printable;
use crate::types::ids::NodeId;

/// The trusted authorities and the accepted names.
#[derive(Debug)]
pub struct Verifier {
    pub authorities: Vec<TrustAnchor<'static>>,
    /// Whether the authorities are derived from cluster keys.
    pub has_cluster_key: bool,
    pub names: NamePattern,
    pub algorithms: WebPkiSupportedAlgorithms,
}

/// Why a certificate was refused. The text is for the local log; the peer receives only a TLS
/// alert.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateRefusal(pub String);

impl fmt::Display for CertificateRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for CertificateRefusal {}

impl From<CertificateRefusal> for rustls::Error {
    fn from(refusal: CertificateRefusal) -> rustls::Error {
        CertificateError::Other(OtherError(Arc::new(refusal))).into()
    }
}

impl Verifier {
    /// Like `verify`, for a certificate that must be a node's.
    pub fn verify_node(
        &self,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<NodeId, CertificateRefusal> {
        match self.verify(chain, now, usage)? {
            CertificateSubject::Node(node_id) => Ok(node_id),
            CertificateSubject::Client(client) => {
                Err(CertificateRefusal(format!("its certificate is that of {client}")))
            }
        }
    }

    /// Returns whom the certificate names. `chain` begins with the leaf certificate.
    pub fn verify(
        &self,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<CertificateSubject, CertificateRefusal> {
        let Some((own, intermediates)) = chain.split_first() else {
            return Err(CertificateRefusal("it has no certificate".to_string()));
        };
        let certificate =
            EndEntityCert::try_from(own).map_err(|error| refusal(&error, self.has_cluster_key))?;
        certificate
            .verify_for_usage(
                self.algorithms.all,
                &self.authorities,
                &first_of_each_subject(intermediates),
                now,
                usage,
                None,
                None,
            )
            .map_err(|error| refusal(&error, self.has_cluster_key))?;
        let mut names = certificate.valid_uri_names();
        let (Some(name), None) = (names.next(), names.next()) else {
            let count = certificate.valid_uri_names().count();
            return Err(CertificateRefusal(format!(
                "its certificate has {count} URI names instead of one"
            )));
        };
        self.names.subject(name).ok_or_else(|| {
            let name = sanitized(name);
            let own = self.names.name_of(1);
            CertificateRefusal(format!(
                "the two sides name different clusters: its certificate says {name}, and here \
                 node 1 would be {own}"
            ))
        })
    }
}

/// Leaves each certificate one possible issuer, and so the chain one path. webpki tries every path,
/// and a stranger can fit hundreds of thousands into a handshake.
fn first_of_each_subject<'a>(certificates: &[CertificateDer<'a>]) -> Vec<CertificateDer<'a>> {
    let mut subjects = BTreeSet::new();
    let is_first = |der: &&CertificateDer<'_>| {
        EndEntityCert::try_from(*der).is_ok_and(|it| subjects.insert(it.subject().to_vec()))
    };
    certificates.iter().filter(is_first).cloned().collect()
}

/// The last second before another certificate of the chain expires; `now` if that is unknown.
pub fn next_expiry(chain: &[CertificateDer<'_>], now: UnixTime) -> UnixTime {
    // webpki tells the expiry only in this error, which comes before any signature is checked.
    let never = UnixTime::since_unix_epoch(Duration::MAX);
    let usage = KeyUsage::client_auth();
    let expiries = chain.iter().map(|der| {
        let Ok(certificate) = EndEntityCert::try_from(der) else { return now };
        match certificate.verify_for_usage(&[], &[], &[], never, usage, None, None) {
            Err(webpki::Error::CertExpired { not_after, .. }) => not_after,
            _ => now,
        }
    });
    expiries.filter(|expiry| *expiry >= now).min().unwrap_or(now)
}

/// Sanitizes a name from the network for logging.
fn sanitized(name: &str) -> String {
    const SHOWN_BYTES_MAX: usize = 200;
    format!("\"{}\"", printable(name, SHOWN_BYTES_MAX))
}

fn refusal(error: &webpki::Error, has_cluster_key: bool) -> CertificateRefusal {
    use webpki::Error;
    CertificateRefusal(match error {
        Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => {
            let cause = if has_cluster_key {
                "the two sides are not from the same cluster key"
            } else {
                "none of `authorities` has signed it"
            };
            format!("its certificate comes from another authority: {cause}")
        }
        Error::CertExpired { .. } => "its certificate has expired".to_string(),
        Error::CertNotValidYet { .. } => {
            "its certificate is not valid yet, by the clock of this node".to_string()
        }
        Error::CaUsedAsEndEntity => {
            "its certificate is that of an authority, and not that of a node".to_string()
        }
        Error::RequiredEkuNotFoundContext(_) => {
            "its certificate must allow both the use as a client and as a server".to_string()
        }
        other => {
            // Use only the error's name: its fields contain an attacker-controlled amount of
            // certificate data.
            let error = format!("{other:?}");
            let name = error.split(|character: char| !character.is_ascii_alphanumeric()).next();
            format!("its certificate is refused: {}", name.unwrap_or_default())
        }
    })
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let chain = [std::slice::from_ref(certificate), intermediates].concat();
        self.verify_node(&chain, now, KeyUsage::server_auth())?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(only_tls13())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // Each node has only one certificate, so hints are unnecessary and would leak names to
        // unauthenticated peers.
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        let chain = [std::slice::from_ref(certificate), intermediates].concat();
        self.verify(&chain, now, KeyUsage::client_auth())?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(only_tls13())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn only_tls13() -> rustls::Error {
    rustls::Error::General("only TLS 1.3 is supported".to_string())
}
