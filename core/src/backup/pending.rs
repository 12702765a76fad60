//! Records of calls that may take effect after they have timed out, or after their process has
//! died. Each is written before its call, and protects only the blocks that the call concerns. So
//! the mark of a dead process can be removed at once.

use super::archive::block_name;
use super::candidates::pin_name;
use super::manifest::BackupManifest;
use super::mark::{hex, is_older, Clock, Mark, MARKS};
use super::BackupContext;
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

const DRAFTS: &str = "backup-drafts/";
/// A draft costs only space, so it is kept for long.
const DRAFT_SECONDS: u64 = 86_400;
const REMOVAL_SECONDS: u64 = 3600;
/// For a removal that has returned an error: ten minutes for the call, and ten for the clocks.
const FAILED_REMOVAL_SECONDS: u64 = 1200;
const FAILED: &str = "-failed-";

/// Stores a manifest. Until that has succeeded, a *draft* with the same content keeps prunes from
/// removing its blocks. `check` runs once the draft is in place.
pub(super) fn put_with_draft(
    archive: &dyn Storage,
    (id, now): (Uuid, u64),
    (name, content): (&str, &[u8]),
    put: &dyn Fn(&str, &[u8]) -> Result<()>,
    check: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let draft = format!("{DRAFTS}{}-{now}", hex(id));
    let mut may_arrive = false;
    let stored = put(&draft, content).and_then(|()| check()).and_then(|()| {
        put(name, content).inspect_err(|error| may_arrive = error.code != Code::NoSpace)
    });
    if !may_arrive {
        // A draft that cannot be removed expires.
        let _ = archive.remove(&draft);
    }
    stored
}

/// Whether the library has given this name. A file manager may leave files in any folder.
fn is_draft(name: &str) -> bool {
    let parts = name.strip_prefix(DRAFTS).and_then(|rest| rest.split_once('-'));
    parts.is_some_and(|(id, at)| u128::from_str_radix(id, 16).is_ok() && at.parse::<u64>().is_ok())
}

/// The blocks of the manifests that may still arrive. Call this before listing the manifests: a
/// draft is removed after its manifest was stored.
pub(super) fn drafted_blocks(archive: &dyn Storage, clock: Clock) -> Result<Vec<BlockHash>> {
    let (mut blocks, mut content) = (Vec::new(), Vec::new());
    for name in archive.list(DRAFTS)?.into_iter().filter(|name| is_draft(name)) {
        if is_older(&name, clock(), DRAFT_SECONDS) {
            archive.remove(&name)?;
        } else if archive.get(&name, &mut content)? {
            let manifest = BackupManifest::decode(&content, &archive.display(&name))?;
            blocks.extend(manifest.snapshot.blocks.iter().map(|block| block.hash));
        }
    }
    Ok(blocks)
}

/// The record of a block's removal. While it exists, no backup may rely on the block, even by
/// writing it again, and no other prune removes it. It holds even when the block is gone, because
/// the client of a bucket may repeat a request whose answer was lost.
///
/// A call that has failed may take effect too, as when that client gives up. Its record is replaced
/// by that of a *failed* removal, which expires sooner and lets prunes try again.
pub(super) struct Removal {
    pub(super) hash: BlockHash,
    pub(super) name: String,
}

impl Removal {
    /// `id` is that of the prune.
    pub(super) fn new(hash: BlockHash, id: Uuid, now: u64) -> Removal {
        Removal { hash, name: format!("{MARKS}removal-{hash}-{}-{now}", hex(id)) }
    }

    pub(super) fn parse(name: &str) -> Option<Removal> {
        let hash = name.strip_prefix(MARKS)?.strip_prefix("removal-")?.split('-').next()?;
        Some(Removal { hash: BlockHash::parse(hash)?, name: name.to_string() })
    }

    pub(super) fn has_expired(&self, now: u64) -> bool {
        let seconds = if self.has_failed() { FAILED_REMOVAL_SECONDS } else { REMOVAL_SECONDS };
        is_older(&self.name, now, seconds)
    }

    pub(super) fn has_failed(&self) -> bool {
        self.name.contains(FAILED)
    }

    /// Writes the record of a failed removal.
    fn record_failure(&self, archive: &dyn Storage, now: u64) -> Result<()> {
        let stem = self.name.rsplit_once('-').map_or(&*self.name, |(stem, _)| stem);
        let name = format!("{stem}{FAILED}{now}");
        archive.put(&name, &[])
    }

    /// Removes the block, and returns whether it did. It does not if the block is pinned, or if
    /// another removal of it is pending.
    pub(super) fn run(
        &self,
        archive: &dyn Storage,
        context: &dyn BackupContext,
        mark: &Mark,
    ) -> Result<bool> {
        let is_rival = |other: Removal| {
            other.hash == self.hash && other.name != self.name && !other.has_failed()
        };
        let mut may_arrive = false;
        let recorded = archive.put(&self.name, &[]);
        let removed = recorded.and_then(|()| {
            // In this order: pins are removed once the mark is gone. Even a new mark may be, if the
            // clock of another process differs by an hour.
            let pin = pin_name(&hex(mark.id()), &self.hash);
            let was_pinned = archive.get(&pin, &mut Vec::new())?;
            let marks = mark.list_checked(archive)?;
            // A program's `get` may mistake an empty object for none.
            let is_pinned = was_pinned || marks.contains(&pin);
            if is_pinned || marks.iter().filter_map(|name| Removal::parse(name)).any(is_rival) {
                return Ok(false);
            }
            let removed = archive.remove(&block_name(&self.hash));
            may_arrive = removed.as_ref().is_err_and(|error| match error.code {
                Code::NoSpace => false,
                Code::Timeout => true,
                _ => self.record_failure(archive, context.unix_seconds()).is_err(),
            });
            removed.map(|()| true)
        });
        if !may_arrive {
            // A record that cannot be removed expires.
            let _ = archive.remove(&self.name).or_else(|_| archive.remove(&self.name));
        }
        removed
    }

    /// The error of a backup that needs the block.
    pub(super) fn refusal(&self, archive: &dyn Storage) -> Error {
        let (outcome, remedy) = match self.has_failed() {
            true => ("has failed", "in 20 minutes"),
            false => ("was not answered", "in an hour"),
        };
        let message = format!(
            "the backup needs a block whose removal {outcome}, and may still take effect, as {} \
             says: try again {remedy}",
            archive.display(&self.name)
        );
        Error::rejected(Code::Busy, message)
    }
}
