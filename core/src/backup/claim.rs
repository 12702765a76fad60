//! Keeps two clusters from both making the first backup in an archive.
//!
//! Later backups are refused by the manifests of the other cluster. While there are none, a backup
//! writes a *claim*, lists the claims, lists the manifests, stores its own, and removes the claim.
//! So of two that overlap, at least one sees the claim or the manifest of the other.

use super::archive::{cluster_number, Archive};
use super::mark::{hex, is_older, Clock, MARKS};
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

pub(super) struct Claim {
    name: String,
}

impl Claim {
    /// Call this just before the manifest is stored. `None` if the archive belongs to the cluster
    /// already. **Errors**: `InvalidArgument` or `Busy` if it belongs to another, or is about to.
    pub(super) fn take(
        archive: &dyn Storage,
        cluster: &str,
        id: Uuid,
        clock: Clock,
    ) -> Result<Option<Claim>> {
        if Archive::new(archive).check_cluster(cluster)? > 0 {
            return Ok(None);
        }
        let name = format!("{MARKS}claim-{:016x}-{}-{}", cluster_number(cluster), hex(id), clock());
        let check = || {
            archive.put(&name, &[])?;
            let marks = archive.list(MARKS)?;
            Archive::new(archive).check_cluster(cluster)?;
            let live = marks.iter().filter(|other| !is_stale_claim(other, clock()));
            let rival = live.filter_map(|it| claimant(it)).find(|it| Some(*it) != claimant(&name));
            rival.map_or(Ok(()), |rival| Err(refusal(archive, cluster, rival)))
        };
        let (checked, claim) = (check(), Claim { name });
        checked.inspect_err(|_| claim.release(archive)).map(|()| Some(claim))
    }

    /// Call this once the manifest is stored, or cannot arrive any more. A claim that cannot be
    /// removed expires.
    pub(super) fn release(&self, archive: &dyn Storage) {
        let _ = archive.remove(&self.name);
    }
}

fn refusal(archive: &dyn Storage, cluster: &str, rival: &str) -> Error {
    let message = format!(
        "another cluster than '{cluster}' is making the first backup in the archive: use a separate \
         archive for each cluster. If that backup has failed, wait for an hour, or delete its \
         claims, whose names begin with {}",
        archive.display(&format!("{MARKS}claim-{}-", printable(rival, NAME_BYTES_MAX)))
    );
    Error::rejected(Code::Busy, message)
}
