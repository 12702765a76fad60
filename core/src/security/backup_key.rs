//! The key that encrypts and authenticates the objects of backups.
//!
//! An object is a random salt, and its content under AES-256-GCM. Its key is derived from the salt
//! with HKDF-SHA256, and so serves only once. Its name is the associated data, so no other object
//! can take its place.

use std::fmt;

use ring::{aead, hkdf, hmac};

use super::key_format::{KeyFormat, Secret, random_secret};
use crate::types::error::{Code, Error, Result};
use crate::types::secret::{BACKUP_KEY_PREFIX, CLUSTER_KEY_PREFIX};

const FORMAT: KeyFormat = KeyFormat { prefix: BACKUP_KEY_PREFIX, command: "backup-key" };

/// One of the keys in the option `backup_key`.
#[derive(Clone)]
pub struct BackupKey(Secret);

/// Generates a key for the option `backup_key`. Keep a copy apart from the cluster and from the
/// archive: without it, no backup can be restored.
///
/// **Errors**: `Io` if the system's random number generator fails.
pub fn generate_backup_key() -> Result<String> {
    FORMAT.generate()
}

impl BackupKey {
    /// What the encryption adds to an object.
    pub(crate) const OVERHEAD_BYTES: usize = size_of::<Secret>() + aead::MAX_TAG_LEN;

    /// Reads the value of `backup_key`. An empty text has no keys.
    ///
    /// **Errors**: `InvalidArgument`.
    pub fn parse_list(text: &str) -> Result<Vec<BackupKey>> {
        if text.is_empty() {
            return Ok(Vec::new());
        }
        if text.contains(CLUSTER_KEY_PREFIX) {
            let message = "`backup_key` is a cluster key, but backups need a key of their own: \
                           `raftctl backup-key` makes one";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        Ok(FORMAT.parse_list("backup_key", text)?.into_iter().map(BackupKey).collect())
    }

    /// Identifies the key in the names of its chains.
    pub(crate) fn id(&self) -> u32 {
        let [a, b, c, d, ..] = self.keyed_name(b"key");
        u32::from_be_bytes([a, b, c, d])
    }

    /// A name for `plain` that reveals nothing of it.
    pub(crate) fn keyed_name(&self, plain: &[u8]) -> [u8; 32] {
        let key: hmac::Key = self.derive(&[], b"libraft backup names", hmac::HMAC_SHA256);
        let mut name = [0; 32];
        name.copy_from_slice(hmac::sign(&key, plain).as_ref());
        name
    }

    /// Replaces `object` with the encrypted `content`.
    pub(crate) fn seal(&self, name: &str, content: &[u8], object: &mut Vec<u8>) -> Result<()> {
        let salt = random_secret()?;
        object.clear();
        object.extend_from_slice(&salt);
        object.extend_from_slice(content);
        let (key, nonce) = self.object_key(&salt);
        let tag = key
            .seal_in_place_separate_tag(nonce, aead::Aad::from(name), &mut object[salt.len()..])
            .map_err(|_| Error::rejected(Code::TooLarge, "an object is too large to encrypt"))?;
        object.extend_from_slice(tag.as_ref());
        Ok(())
    }

    /// Replaces `object` with its content. Returns false unless this key has sealed it under this
    /// name.
    pub(crate) fn open(&self, name: &str, object: &mut Vec<u8>) -> bool {
        let Some(salt) = object.first_chunk().copied() else { return false };
        let (key, nonce) = self.object_key(&salt);
        let content = key.open_within(nonce, aead::Aad::from(name), object, salt.len()..);
        let Ok(bytes) = content.map(|content| content.len()) else { return false };
        object.truncate(bytes);
        true
    }

    fn object_key(&self, salt: &Secret) -> (aead::LessSafeKey, aead::Nonce) {
        let key = self.derive(salt, b"libraft backup object", &aead::AES_256_GCM);
        (aead::LessSafeKey::new(key), aead::Nonce::assume_unique_for_key([0; aead::NONCE_LEN]))
    }

    fn derive<A: hkdf::KeyType, K>(&self, salt: &[u8], purpose: &[u8], algorithm: A) -> K
    where
        K: for<'a> From<hkdf::Okm<'a, A>>,
    {
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(&self.0);
        secret.expand(&[purpose], algorithm).expect("HKDF can derive 32 bytes").into()
    }
}

impl fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BackupKey({:08x})", self.id())
    }
}
