//! Node authentication: keys, certificates, and TLS sessions.
//!
//! All connections between nodes use TLS 1.3 with mutual authentication. Certificates are derived
//! from the cluster key or issued by the user's own authority. `docs/operations/security.md`
//! describes the threat model.
//!
//! This module owns no sockets; `transport/` and [`TlsStream`] do the I/O.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustls::client::Resumption;
use rustls::crypto::{CryptoProvider, ring as provider};
use rustls::pki_types::pem::{Error as PemError, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, TrustAnchor, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ServerConfig};
use webpki::{EndEntityCert, KeyUsage};

mod backup_key;
mod certificate;
mod client_key;
mod cluster_key;
mod key_format;
mod names;
mod session;
mod stream;
mod text;
mod verifier;

#[cfg(test)]
mod tests;

pub use backup_key::{BackupKey, generate_backup_key};
pub use client_key::{ClientKey, generate_client_key};
pub use cluster_key::generate_cluster_key;
pub(crate) use cluster_key::join_cluster_keys;
pub use session::{SessionError, TlsSession};
pub use stream::TlsStream;
pub use text::saved_text;

use crate::os::lock::Mutex;
use crate::types::client::ClientIdentity;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::NodeId;
use client_key::IssuedKey;
use names::{CertificateSubject, NamePattern};
use verifier::{CertificateRefusal, Verifier};

/// Maximum number of bytes read from a PEM file.
const PEM_BYTES_MAX: u64 = 1 << 20;
/// Length of the shortest private key in Base64. Shorter input is safe to quote in an error.
const KEY_CHARACTERS_MIN: usize = 43;
const DAY_SECONDS: u64 = 86_400;
const WARNING_SECONDS: u64 = 14 * DAY_SECONDS;
/// The end of the year 9999, which X.509 uses for certificates that never expire.
const FOREVER_SECONDS: u64 = 253_402_300_799;

/// How a node authenticates itself, and which peers it trusts.
#[derive(Clone, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum Credentials {
    /// One or more cluster keys, separated by spaces. The node authenticates with the first, and
    /// accepts nodes that have any of them.
    ClusterKey(String),
    /// A certificate from your own authority. Each field is the path of a PEM file, or its content.
    Certificate {
        /// The node's certificate, followed by any intermediate certificates.
        certificate: String,
        /// The private key of the certificate.
        private_key: String,
        /// The authorities whose certificates are accepted.
        authorities: String,
    },
}

impl Credentials {
    /// Builds credentials from either `cluster_key` or the other three arguments.
    #[doc(hidden)]
    pub fn new(
        cluster_key: String,
        certificate: String,
        private_key: String,
        authorities: String,
    ) -> Result<Credentials> {
        let has_certificate =
            [&certificate, &private_key, &authorities].iter().any(|text| !text.is_empty());
        if !cluster_key.is_empty() && has_certificate {
            let message =
                "set either `cluster_key` or `certificate`: all nodes must have the same kind";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        if has_certificate {
            Ok(Credentials::Certificate { certificate, private_key, authorities })
        } else {
            Ok(Credentials::ClusterKey(cluster_key))
        }
    }
}

/// Keys must not appear in logs.
impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Credentials::ClusterKey(_) => "ClusterKey",
            Credentials::Certificate { .. } => "Certificate",
        })
    }
}

/// The active credentials of a node or a client. A node's can be replaced at run time.
pub struct Security {
    /// 0 for a client.
    node_id: NodeId,
    names: NamePattern,
    trust: Arc<SharedTrust>,
    /// When the last expiry warning was logged, in Unix seconds.
    warned_seconds: AtomicU64,
}

/// The current credentials, shared with blocking connections so that they can reverify their peers.
struct SharedTrust {
    /// Counts replacements, so that connections notice them without a lock.
    generation: AtomicU64,
    current: Mutex<Arc<ActiveConfig>>,
}

impl SharedTrust {
    fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    fn accepts(&self, session: &TlsSession) -> std::result::Result<(), String> {
        let verifier = self.current.lock().verifier.clone();
        let verified =
            verifier.verify(session.peer_certificates(), UnixTime::now(), KeyUsage::client_auth());
        verified.map(drop).map_err(|refusal| refusal.0)
    }
}

struct ActiveConfig {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    verifier: Arc<Verifier>,
    /// The certificates of this node.
    chain: Vec<CertificateDer<'static>>,
    expires_seconds: u64,
}

impl Security {
    /// `name` is the pattern for names in certificates; empty selects the default.
    ///
    /// **Errors**: `InvalidArgument`, with the reason, if the credentials are unusable.
    pub fn new(
        credentials: &Credentials,
        name: &str,
        cluster: &str,
        node_id: NodeId,
    ) -> Result<Security> {
        let names = NamePattern::new(name, cluster)?;
        Ok(Security::with(ActiveConfig::of_node(credentials, &names, node_id)?, node_id))
    }

    /// The credentials of a client, from the text of its key.
    ///
    /// **Errors**: `InvalidArgument`, with the reason, if they are unusable.
    pub fn of_client(client_key: &str) -> Result<Security> {
        let (verifier, own) = client_key::parse(client_key)?;
        Ok(Security::with(ActiveConfig::new(verifier, own, FOREVER_SECONDS)?, 0))
    }

    fn with(current: ActiveConfig, node_id: NodeId) -> Security {
        let names = current.verifier.names.clone();
        let current = Mutex::new(Arc::new(current));
        let trust = Arc::new(SharedTrust { generation: AtomicU64::new(0), current });
        Security { node_id, names, trust, warned_seconds: AtomicU64::new(0) }
    }

    /// Replaces the credentials for all new connections. On error, nothing changes.
    pub fn replace(&self, credentials: &Credentials) -> Result<()> {
        let current = ActiveConfig::of_node(credentials, &self.names, self.node_id)?;
        *self.trust.current.lock() = Arc::new(current);
        self.trust.generation.fetch_add(1, Ordering::Release);
        Ok(())
    }

    /// Changes whenever the credentials do.
    pub fn generation(&self) -> u64 {
        self.trust.generation()
    }

    /// When this node's certificate expires, in Unix seconds; 0 if it never does.
    pub fn expires_seconds(&self) -> u64 {
        match self.current().expires_seconds {
            FOREVER_SECONDS.. => 0,
            seconds => seconds,
        }
    }

    /// Logs a warning, at most once a day, if the certificate expires within 14 days. Returns
    /// whether it logged one.
    pub fn warn_of_expiry(&self, now_seconds: u64) -> bool {
        let expires = self.expires_seconds();
        let warned = self.warned_seconds.load(Ordering::Relaxed);
        if expires == 0
            || now_seconds + WARNING_SECONDS < expires
            || now_seconds < warned + DAY_SECONDS
        {
            return false;
        }
        self.warned_seconds.store(now_seconds, Ordering::Relaxed);
        let node = self.node_id;
        let days = expires.saturating_sub(now_seconds) / DAY_SECONDS;
        if expires > now_seconds {
            tracing::warn!(
                node,
                days,
                "the certificate of this node expires soon: give the node new credentials, which needs no restart"
            );
        } else {
            tracing::error!(
                node,
                "the certificate of this node has expired: other nodes end their connections to it"
            );
        }
        true
    }

    /// A session for a connection that this node dials.
    pub fn dialed(&self) -> std::result::Result<TlsSession, SessionError> {
        TlsSession::client(self.current().client.clone())
    }

    /// A session for a connection that this node accepts.
    pub fn accepted(&self) -> std::result::Result<TlsSession, SessionError> {
        TlsSession::server(self.current().server.clone())
    }

    /// The peer's node id, as authenticated when the session was established.
    pub fn peer(&self, session: &TlsSession) -> Option<NodeId> {
        let CertificateSubject::Node(node_id) = self.subject(session)? else { return None };
        Some(node_id)
    }

    /// The same for a client.
    pub fn client(&self, session: &TlsSession) -> Option<ClientIdentity> {
        let CertificateSubject::Client(client) = self.subject(session)? else { return None };
        Some(client)
    }

    fn subject(&self, session: &TlsSession) -> Option<CertificateSubject> {
        let certificate = EndEntityCert::try_from(session.peer_certificates().first()?).ok()?;
        self.names.subject(certificate.valid_uri_names().next()?)
    }

    /// The node named by a chain of DER certificates, if the chain is currently valid.
    #[doc(hidden)] // The fuzzer uses it.
    pub fn node_named_in(&self, chain: &[Vec<u8>]) -> std::result::Result<NodeId, String> {
        let chain: Vec<_> = chain.iter().map(|der| CertificateDer::from(&der[..])).collect();
        let verifier = &self.current().verifier;
        let verified = verifier.verify_node(&chain, UnixTime::now(), KeyUsage::client_auth());
        verified.map_err(|refusal| refusal.0)
    }

    /// The client that a certificate with this URI name would be.
    #[doc(hidden)] // The fuzzer uses it.
    pub fn client_named(&self, name: &str) -> Option<ClientIdentity> {
        let CertificateSubject::Client(client) = self.names.subject(name)? else { return None };
        Some(client)
    }

    /// The certificates of this node, as DER.
    #[doc(hidden)] // The fuzzer uses it.
    pub fn own_chain(&self) -> Vec<Vec<u8>> {
        self.current().chain.iter().map(|der| der.to_vec()).collect()
    }

    /// Verifies the peer again, against the current credentials and the current time.
    pub fn still_accepts(&self, session: &TlsSession) -> std::result::Result<(), String> {
        self.trust.accepts(session)
    }

    fn current(&self) -> Arc<ActiveConfig> {
        self.trust.current.lock().clone()
    }
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Security").field("names", &self.names).finish_non_exhaustive()
    }
}

impl ActiveConfig {
    fn of_node(
        credentials: &Credentials,
        names: &NamePattern,
        node_id: NodeId,
    ) -> Result<ActiveConfig> {
        let provider = crypto();
        let (authorities, own) = match credentials {
            Credentials::ClusterKey(text) => {
                from_cluster_key(text, &names.name_of(node_id), &provider)?
            }
            Credentials::Certificate { certificate, private_key, authorities } => {
                from_files(certificate, private_key, authorities, &provider)?
            }
        };
        let algorithms = provider.signature_verification_algorithms;
        let has_cluster_key = matches!(credentials, Credentials::ClusterKey(_));
        let verifier = Verifier { has_cluster_key, authorities, names: names.clone(), algorithms };
        let expires_seconds = check_own(&verifier, &own.cert, node_id)?;
        ActiveConfig::new(verifier, own, expires_seconds)
    }

    fn new(verifier: Verifier, own: CertifiedKey, expires_seconds: u64) -> Result<ActiveConfig> {
        let provider = Arc::new(crypto());
        let verifier = Arc::new(verifier);
        let chain = own.cert.clone();
        let own = Arc::new(rustls::sign::SingleCertAndKey::from(own));

        let failed =
            |error: rustls::Error| Error::rejected(Code::Internal, format!("TLS: {error}"));
        let versions = [&rustls::version::TLS13];
        let mut client = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&versions)
            .map_err(failed)?
            .dangerous() // rustls requires this for any custom verifier.
            .with_custom_certificate_verifier(verifier.clone())
            .with_client_cert_resolver(own.clone());
        client.resumption = Resumption::disabled();
        client.enable_sni = false;
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)
            .map_err(failed)?
            .with_client_cert_verifier(verifier.clone())
            .with_cert_resolver(own);
        // Disable session resumption, so that every connection is fully authenticated.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        let client = Arc::new(client);
        let server = Arc::new(server);
        Ok(ActiveConfig { client, server, verifier, chain, expires_seconds })
    }
}

/// The algorithms of `ring`, fastest first.
#[allow(deprecated)] // It has no post-quantum algorithms: see docs/operations/security.md.
fn crypto() -> CryptoProvider {
    use provider::cipher_suite::{
        TLS13_AES_128_GCM_SHA256, TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256,
    };
    CryptoProvider {
        cipher_suites: vec![
            TLS13_AES_128_GCM_SHA256,
            TLS13_CHACHA20_POLY1305_SHA256,
            TLS13_AES_256_GCM_SHA384,
        ],
        ..provider::default_provider()
    }
}

type Authorities = Vec<TrustAnchor<'static>>;

/// Issues a certificate for this node. Its private key is generated at every start and exists only
/// in memory.
fn from_cluster_key(
    text: &str,
    name: &str,
    provider: &CryptoProvider,
) -> Result<(Authorities, CertifiedKey)> {
    IssuedKey::new(text, name, FOREVER_SECONDS)?.load(provider)
}

fn from_files(
    certificate: &str,
    private_key: &str,
    authorities: &str,
    provider: &CryptoProvider,
) -> Result<(Authorities, CertifiedKey)> {
    let chain = certificates("certificate", certificate)?;
    let anchors = trust_anchors("authorities", &certificates("authorities", authorities)?)?;
    let pem = pem("private_key", private_key)?;
    let private_key = PrivateKeyDer::from_pem_slice(&pem).map_err(|error| match error {
        _ if String::from_utf8_lossy(&pem).contains("ENCRYPTED") => {
            invalid("private_key", "it is encrypted: remove its password with `openssl pkey`")
        }
        PemError::NoItemsFound => {
            invalid("private_key", "it contains no private key in the PEM format")
        }
        error => not_pem("private_key", &pem, &error),
    })?;
    Ok((anchors, certified(chain, private_key, provider)?))
}

fn trust_anchors(option: &str, certificates: &[CertificateDer<'_>]) -> Result<Authorities> {
    let anchor = |certificate| match webpki::anchor_from_trusted_cert(certificate) {
        Ok(anchor) => Ok(anchor.to_owned()),
        Err(why) => Err(invalid(option, &format!("a certificate in it cannot be read: {why:?}"))),
    };
    certificates.iter().map(anchor).collect()
}

fn certified(
    chain: Vec<CertificateDer<'static>>,
    private_key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey> {
    CertifiedKey::from_der(chain, private_key, provider).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => {
            invalid("private_key", "it does not belong to `certificate`")
        }
        error => invalid("private_key", &error.to_string()),
    })
}

/// Verifies this node's certificate as its peers will. Returns the expiry time in Unix seconds.
fn check_own(verifier: &Verifier, chain: &[CertificateDer<'_>], node_id: NodeId) -> Result<u64> {
    let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
    let now = UnixTime::now().as_secs();
    let refused = |CertificateRefusal(why): CertificateRefusal| {
        invalid("certificate", &format!("other nodes would refuse it: {why}"))
    };
    verifier.verify(chain, at(now), KeyUsage::client_auth()).map_err(refused)?;
    let named = verifier.verify_node(chain, at(now), KeyUsage::server_auth()).map_err(refused)?;
    if named != node_id {
        let why = format!("it is the certificate of node {named}, but this is node {node_id}");
        return Err(invalid("certificate", &why));
    }
    // The chain expires with its earliest certificate. Binary-search for the last valid second.
    let mut valid = now;
    let mut over = FOREVER_SECONDS + 1;
    while over - valid > 1 {
        let middle = valid + (over - valid) / 2;
        match verifier.verify(chain, at(middle), KeyUsage::client_auth()) {
            Ok(_) => valid = middle,
            Err(_) => over = middle,
        }
    }
    Ok(valid)
}

fn certificates(option: &str, given: &str) -> Result<Vec<CertificateDer<'static>>> {
    let pem = pem(option, given)?;
    let read = CertificateDer::pem_slice_iter(&pem).collect::<std::result::Result<Vec<_>, _>>();
    match read {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) => Err(invalid(option, "it contains no certificate in the PEM format")),
        Err(error) => Err(not_pem(option, &pem, &error)),
    }
}

/// The parser's error is not included, because it may quote a secret.
fn not_pem(option: &str, pem: &[u8], error: &PemError) -> Error {
    let why = match error {
        _ if !pem.trim_ascii().contains(&b'\n') => "it has no line breaks",
        PemError::MissingSectionEnd { .. } => "its END line is missing",
        PemError::IllegalSectionStart { .. } => "its BEGIN line is malformed",
        _ => "the text between BEGIN and END is not valid Base64",
    };
    invalid(option, &format!("it is not in the PEM format: {why}"))
}

/// `given` is the path of a PEM file, or its content.
fn pem(option: &str, given: &str) -> Result<Vec<u8>> {
    if given.is_empty() {
        return Err(invalid(
            option,
            "it is not set. `certificate`, `private_key` and `authorities` belong together",
        ));
    }
    if given.contains("-----BEGIN") {
        return Ok(saved_text(given).into_bytes());
    }
    let read = || {
        let file = std::fs::File::open(Path::new(given))?;
        let mut content = Vec::new();
        std::io::Read::read_to_end(&mut std::io::Read::take(file, PEM_BYTES_MAX), &mut content)?;
        Ok(saved_text(content).into_bytes())
    };
    // A Base64 key must not appear in the message. Unlike most paths, it contains no dot.
    let shown = if given.len() < KEY_CHARACTERS_MIN || given.contains('.') {
        given
    } else {
        "it has no line `-----BEGIN`, and is not a readable file"
    };
    read().map_err(|error: std::io::Error| {
        Error::of_shortage(format!("cannot read the file of `{option}`"), &error)
            .unwrap_or_else(|| invalid(option, &format!("{shown}: {error}")))
    })
}

fn invalid(option: &str, why: &str) -> Error {
    Error::rejected(Code::InvalidArgument, format!("`{option}` cannot be used: {why}"))
}
