//! The cluster key: one secret from which every node of a cluster derives the same authority.
//!
//! Only generated keys are accepted. Unauthenticated peers see certificates signed by the
//! authority, so they could mount an offline dictionary attack on a chosen password.

use ring::{hkdf, signature};

use super::key_format::{KeyFormat, Secret};
use crate::types::error::{Code, Error, Result};
use crate::types::secret::CLUSTER_KEY_PREFIX as PREFIX;

const FORMAT: KeyFormat = KeyFormat { prefix: PREFIX, command: "cluster-key" };

/// The secret bytes of a cluster key.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterKey(Secret);

/// Generates a cluster key. Give the same key to every node of a cluster, and keep it secret:
/// anyone who has it can impersonate any node.
///
/// **Errors**: `Io` if the system's random number generator fails.
pub fn generate_cluster_key() -> Result<String> {
    FORMAT.generate()
}

/// Validates the `cluster_keys` option and joins its keys into one string for
/// [`ClusterKey::parse_list`].
pub fn join_cluster_keys(keys: &[String]) -> Result<String> {
    // Each key may have been read from a file.
    let keys: Vec<String> = keys.iter().map(super::saved_text).collect();
    let keys: Vec<&str> = keys.iter().map(|key| key.trim()).collect();
    FORMAT.parse_all("cluster_keys", &keys)?;
    Ok(keys.join(" "))
}

impl ClusterKey {
    /// Reads one or more keys, separated by spaces, commas or newlines.
    pub fn parse_list(text: &str) -> Result<Vec<ClusterKey>> {
        Ok(FORMAT.parse_list("cluster_key", text)?.into_iter().map(ClusterKey).collect())
    }

    /// The key pair of the cluster's authority.
    pub fn authority(&self) -> Result<signature::Ed25519KeyPair> {
        let failed = |_| {
            Error::rejected(Code::Internal, "no authority could be derived from the cluster key")
        };
        let mut seed = [0; 32];
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, b"libraft cluster key").extract(&self.0);
        let derived = secret.expand(&[b"authority"], hkdf::HKDF_SHA256);
        derived.and_then(|derived| derived.fill(&mut seed)).map_err(failed)?;
        signature::Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|_| {
            Error::rejected(Code::Internal, "no authority could be derived from the cluster key")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::key_format::KEYS_MAX;

    #[test]
    fn what_was_generated_is_read_back_and_every_mistyped_digit_is_noticed() {
        let text = generate_cluster_key().unwrap();
        assert_ne!(text, generate_cluster_key().unwrap());
        let key = ClusterKey::parse_list(&text).unwrap().remove(0);
        assert!(text.contains(&super::super::key_format::to_hex(&key.0)));
        for at in PREFIX.len()..text.len() {
            let mut wrong = text.clone().into_bytes();
            wrong[at] = if wrong[at] == b'0' { b'1' } else { b'0' };
            let wrong = String::from_utf8(wrong).unwrap();
            let error = ClusterKey::parse_list(&wrong).err().expect("a wrong digit");
            assert!(error.message.contains("checksum"), "{error}");
            assert!(!error.message.contains(&wrong[20..40]), "the text may be a secret");
        }
    }

    #[test]
    fn passwords_that_people_choose_are_refused() {
        for text in ["", " , ", "hunter2", "libraft-key-1-", &"a".repeat(86)] {
            let error = ClusterKey::parse_list(text).err().expect("refused");
            assert_eq!(error.code, Code::InvalidArgument);
            assert!(error.message.contains("raftctl cluster-key"), "{error}");
        }
    }

    #[test]
    fn a_bad_key_in_a_list_is_named_by_its_position_and_not_shown() {
        let key = generate_cluster_key().unwrap();
        for (bad, why) in [
            ("", "is empty"),
            ("hunter2", "begins with"),
            (&key[..60], "this one has 46"),
            (&format!("{key} {key}"), "must be one key"),
        ] {
            let message =
                join_cluster_keys(&[key.clone(), bad.into(), key.clone()]).unwrap_err().message;
            assert!(message.starts_with("key 2 of 3 in `cluster_keys`"), "{message}");
            assert!(message.contains(why), "{message}");
            assert!(!message.contains(&key[20..30]) && !message.contains("hunter2"), "{message}");
        }
        let error = ClusterKey::parse_list(&format!("{key} hunter2")).err().expect("refused");
        assert!(error.message.starts_with("key 2 of 2 in `cluster_key`"), "{error}");
        join_cluster_keys(&vec![format!("{key}\n"); KEYS_MAX]).expect("lines of a file");
        join_cluster_keys(&vec![key; KEYS_MAX + 1]).expect_err("too many");
    }

    #[test]
    fn a_list_keeps_its_order() {
        let one = generate_cluster_key().unwrap();
        let two = generate_cluster_key().unwrap();
        let keys = ClusterKey::parse_list(&format!("{one},\n {two} ")).unwrap();
        assert!(keys == [one, two].map(|key| ClusterKey::parse_list(&key).unwrap().remove(0)));
    }
}
