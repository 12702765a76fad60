//! Keeps two clusters from both making the first backup in an archive.
//!
//! Later backups are refused by the manifests of the other cluster. While there are none, a backup
//! writes a *claim*, lists the claims, lists the manifests, stores its own, and removes the claim.
//! So of two that overlap, at least one sees the claim or the manifest of the other.

use super::archive::{cluster_number, Archive};
use super::mark::{hex, is_older, MARKS};
use crate::diagnostics::printable::{printable, NAME_BYTES_MAX};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

const CLAIM_SECONDS: u64 = 3600;

/// The hash of the cluster, if a name among the marks is that of a claim.
fn claimant(name: &str) -> Option<&str> {
    name.strip_prefix(MARKS)?.strip_prefix("claim-")?.split('-').next()
}

/// Whether a name among the marks is that of a claim whose process has died.
pub(super) fn is_stale_claim(name: &str, now: u64) -> bool {
    claimant(name).is_some() && is_older(name, now, CLAIM_SECONDS)
}

/// Calls `store_manifest`, unless the archive belongs to another cluster, or is about to.
pub(super) fn with_claim(
    archive: &dyn Storage,
    cluster: &str,
    (id, now): (Uuid, u64),
    store_manifest: impl FnOnce() -> Result<()>,
) -> Result<()> {
    if Archive::new(archive).check_cluster(cluster)? > 0 {
        return store_manifest();
    }
    let own = format!("{MARKS}claim-{:016x}-{}-{now}", cluster_number(cluster), hex(id));
    let check = || {
        archive.put(&own, own.as_bytes())?;
        let is_rival = |name: &&String| claimant(name).is_some_and(|it| Some(it) != claimant(&own));
        let marks = archive.list(MARKS)?;
        Archive::new(archive).check_cluster(cluster)?;
        marks.iter().find(is_rival).map_or(Ok(()), |rival| Err(refusal(archive, cluster, rival)))
    };
    let mut may_arrive = false;
    let stored = check().and_then(|()| {
        store_manifest().inspect_err(|error| may_arrive = error.code != Code::NoSpace)
    });
    if !may_arrive {
        // A claim that cannot be removed expires.
        let _ = archive.remove(&own);
    }
    stored
}

fn refusal(archive: &dyn Storage, cluster: &str, rival: &str) -> Error {
    let message = format!(
        "another cluster than '{cluster}' is making the first backup in the archive, as {} says: use \
         a separate archive for each cluster. If that backup has failed, delete that file, or wait \
         until an hour after the Unix time at the end of its name",
        archive.display(&printable(rival, NAME_BYTES_MAX))
    );
    Error::rejected(Code::Busy, message)
}
