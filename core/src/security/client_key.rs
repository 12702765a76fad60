//! The credential of a client, in one text: its certificate, its private key, and the authorities
//! of the nodes. It does not contain the cluster key.

use std::time::Duration;

use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, UnixTime};
use rustls::sign::CertifiedKey;
use serde::{Deserialize, Serialize};
use webpki::{EndEntityCert, KeyUsage};

use super::cluster_key::ClusterKey;
use super::key_format::{from_hex, to_hex};
use super::names::{NamePattern, is_client_name};
use super::verifier::Verifier;
use super::{Authorities, FOREVER_SECONDS, Security};
use super::{
    certificate, certificates, certified, crypto, invalid, pem, saved_text, trust_anchors,
};
use crate::types::client::{ClientIdentity, ClientRole};
use crate::types::error::{Code, Error, Result};
use crate::types::secret::{CLIENT_KEY_PREFIX as PREFIX, contains_key};

const OPTION: &str = "client_key";

/// Derives the key of a client from the cluster key. The result is a secret, but gives only its
/// role, only for `valid_for`, and can issue no other key.
///
/// `name` appears in the logs of the nodes: 1 to 64 letters, digits and `-._~`. Of several cluster
/// keys, the first signs, and the client trusts nodes that have any.
///
/// **Errors**: `InvalidArgument`; `Io` if the system's random number generator fails.
pub fn generate_client_key(
    cluster_key: &str,
    cluster: &str,
    name: &str,
    role: ClientRole,
    valid_for: Duration,
) -> Result<String> {
    if !is_client_name(name) {
        return Err(invalid("name", "it must have 1 to 64 letters, digits and `-._~`"));
    }
    if contains_key(cluster) {
        return Err(invalid("cluster", "it is a key, which every client would learn"));
    }
    let client = ClientIdentity { name: name.to_string(), role };
    let name = NamePattern::new("", cluster)?.name_of_client(&client);
    let expires = UnixTime::now().as_secs().saturating_add(valid_for.as_secs());
    let issued = IssuedKey::new(cluster_key, &name, expires.min(FOREVER_SECONDS))?;
    let bytes = postcard::to_vec(&issued).expect("all lengths are known");
    Ok(format!("{PREFIX}{}", to_hex(&bytes)))
}

/// A new key pair, with a certificate from the first cluster key.
#[derive(Serialize, Deserialize)]
pub(super) struct IssuedKey {
    /// As PKCS #8.
    private_key: Vec<u8>,
    certificate: Vec<u8>,
    /// The public keys of the authorities of all cluster keys.
    authorities: Vec<Vec<u8>>,
}

impl IssuedKey {
    pub fn new(cluster_keys: &str, name: &str, expires_seconds: u64) -> Result<IssuedKey> {
        let keys = ClusterKey::parse_list(cluster_keys)?;
        let authorities = keys.iter().map(ClusterKey::authority).collect::<Result<Vec<_>>>()?;
        let failed = |_| Error::rejected(Code::Io, "the system gives no random numbers for a key");
        let private_key = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).map_err(failed)?;
        let pair = Ed25519KeyPair::from_pkcs8(private_key.as_ref())
            .map_err(|_| Error::rejected(Code::Internal, "a new key cannot be read"))?;
        let public_key = pair.public_key().as_ref();
        let certificate = certificate::issue(&authorities[0], public_key, name, expires_seconds);
        Ok(IssuedKey {
            private_key: private_key.as_ref().to_vec(),
            certificate: certificate.to_vec(),
            authorities: authorities.iter().map(|it| it.public_key().as_ref().to_vec()).collect(),
        })
    }

    pub fn load(self, provider: &CryptoProvider) -> Result<(Authorities, CertifiedKey)> {
        let private_key = PrivatePkcs8KeyDer::from(self.private_key).into();
        let own = certified(vec![self.certificate.into()], private_key, provider)?;
        Ok((self.authorities.iter().map(|it| certificate::trust_anchor(it)).collect(), own))
    }
}

/// What a program has given as `client_key`. If that is a file, this has its last good content.
#[derive(Clone)]
pub struct ClientKey {
    /// Empty for nodes whose connections are plain.
    text: String,
    /// Absolute, since the process may change its working directory.
    path: Option<String>,
    is_stale: bool,
}

impl ClientKey {
    /// **Errors**: `InvalidArgument`, with the reason, if it is unusable.
    pub fn new(given: &str) -> Result<ClientKey> {
        let is_text = given.is_empty() || is_key(given) || given.contains("-----BEGIN");
        let text = if is_text { given.to_string() } else { read_file(given)? };
        let absolute = || std::path::absolute(given).ok()?.into_os_string().into_string().ok();
        let path = (!is_text).then(|| absolute().unwrap_or(given.to_string()));
        let key = ClientKey { text, path, is_stale: false };
        key.security().map(|_| key)
    }

    /// Takes what the file has now, if that is a good key. Warns once for as long as it is not.
    pub fn reload(&mut self) {
        let Some(path) = &self.path else { return };
        let reloaded = read_file(path).and_then(|text| {
            if text != self.text {
                parse(&text)?;
                self.text = text;
            }
            Ok(())
        });
        if let Err(error) = &reloaded
            && !self.is_stale
        {
            tracing::warn!(%error, "the client keeps its last good key, until that expires");
        }
        self.is_stale = reloaded.is_err();
    }

    /// `None` for plain connections. **Errors**: `InvalidArgument`, as when it has expired.
    pub fn security(&self) -> Result<Option<Security>> {
        let is_plain = self.text.is_empty() && self.path.is_none();
        (!is_plain).then(|| Security::of_client(&self.text)).transpose()
    }
}

impl PartialEq for ClientKey {
    fn eq(&self, other: &ClientKey) -> bool {
        self.text == other.text
    }
}

fn is_key(text: &str) -> bool {
    saved_text(text).trim().starts_with(PREFIX)
}

fn read_file(path: &str) -> Result<String> {
    Ok(String::from_utf8_lossy(&pem(OPTION, path)?).into_owned())
}

/// Takes a client key or a PEM bundle. Verifies the certificate as the nodes will, since they do
/// not tell a client why they refuse it.
pub(super) fn parse(text: &str) -> Result<(Verifier, CertifiedKey)> {
    let provider = crypto();
    let text = &saved_text(text);
    let (authorities, own) = match text.trim().strip_prefix(PREFIX) {
        Some(digits) => from_hex(digits)
            .and_then(|bytes| postcard::from_bytes::<IssuedKey>(&bytes).ok()?.load(&provider).ok())
            .ok_or_else(|| invalid(OPTION, "it is cut off, or mistyped"))?,
        None => from_bundle(text, &provider)?,
    };
    let names = names_in(&own.cert[0]).ok_or_else(|| {
        invalid(OPTION, "its certificate has no URI name that ends in `client/ROLE/NAME`")
    })?;
    let has_cluster_key = is_key(text);
    let algorithms = provider.signature_verification_algorithms;
    let verifier = Verifier { authorities, has_cluster_key, names, algorithms };
    let verified = verifier.verify(&own.cert, UnixTime::now(), KeyUsage::client_auth());
    verified.map_err(|refusal| invalid(OPTION, &refusal.0))?;
    Ok((verifier, own))
}

/// The first certificate is the client's. The others are trusted, and sent as its chain.
fn from_bundle(text: &str, provider: &CryptoProvider) -> Result<(Authorities, CertifiedKey)> {
    let Ok(private_key) = PrivateKeyDer::from_pem_slice(text.as_bytes()) else {
        let why = "it is neither a key from `raftctl client-key`, in lower case and without quotes, nor \
             PEM with an unencrypted private key";
        return Err(invalid(OPTION, why));
    };
    let chain = certificates(OPTION, text)?;
    Ok((trust_anchors(OPTION, &chain[1..])?, certified(chain, private_key, provider)?))
}

fn names_in(certificate: &CertificateDer<'_>) -> Option<NamePattern> {
    NamePattern::of_client(EndEntityCert::try_from(certificate).ok()?.valid_uri_names().next()?)
}
