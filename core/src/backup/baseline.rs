//! What the archive held before a backup, and what follows from that: whether the backup is
//! allowed, whether it is needed, and into which chain it goes.
//!
//! The group makes a linearizable read *after* this was listed. So its formation was still alive
//! when all listed backups existed, and its state is at least as new as any of its own.

use super::listing::ArchiveListing;
use super::names::{BackupChain, BackupPath};
use super::{Archive, BackupManifest, ChainTip};
use crate::replica::Membership;
use crate::types::charter::generation_of;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, Uuid};

#[derive(Default)]
pub(crate) struct BackupBaseline {
    group_id: GroupId,
    listing: ArchiveListing,
    /// The key of new chains.
    key_id: Option<u32>,
    /// The newest state and the last backup of its chain, unless that is known to be damaged.
    previous: Option<(BackupManifest, BackupManifest)>,
}

impl BackupBaseline {
    /// No backup is added to the chain `damaged`, nor to one that has a gap or lacks a part.
    ///
    /// **Errors**: `InvalidArgument` if the newest backup is of another cluster, or if its key is
    /// missing. Plain backups must not follow encrypted ones because a member lacks the option.
    pub(crate) fn read(
        archive: Archive,
        cluster: &str,
        group_id: GroupId,
        damaged: Option<BackupChain>,
    ) -> Result<BackupBaseline> {
        let listing = archive.listing(group_id)?;
        let read = |path: BackupPath| {
            let objects = archive.objects(path.chain)?;
            let read = || objects.manifest(path);
            match read() {
                Err(error) if error.code == Code::NotFound || objects.is_unusable(&error, read) => {
                    tracing::warn!(group = group_id, %error, "a backup is not relied on");
                    Ok(None)
                }
                manifest => manifest.map(Some),
            }
        };
        let paths = listing.undeleted().rev().take_while(|path| Some(path.chain) != damaged);
        let readable = paths.filter_map(|path| read(path).transpose()).next().transpose()?;
        if let Some(other) = readable.as_ref().filter(|it| it.origin.cluster != cluster) {
            let message = format!(
                "the archive belongs to another cluster than '{cluster}', whose backup {} it has: \
                 use a separate archive for each cluster",
                other.path
            );
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let mut previous = None;
        if let Some(state) = listing.newest_state().filter(|it| Some(it.chain) != damaged) {
            let objects = archive.objects(state.chain)?;
            let last = listing.paths().rfind(|path| path.chain == state.chain).unwrap_or(state);
            let read_whole = |path| -> Result<Option<BackupManifest>> {
                let known = readable.clone().filter(|manifest| manifest.path == path);
                let manifest = known.map_or_else(|| read(path), |known| Ok(Some(known)))?;
                Ok(manifest.filter(|manifest| objects.has_blocks(&listing, manifest)))
            };
            if listing.reaches(state.chain, last.index) {
                previous = read_whole(state)?.zip(read_whole(last)?);
            }
        }
        Ok(BackupBaseline { group_id, listing, key_id: archive.key_id(), previous })
    }

    pub(crate) fn listing(&self) -> &ArchiveListing {
        &self.listing
    }

    /// Refuses a backup at `index` that a restore would pass over, or that would take the place of
    /// a newer one, or of those of an unrelated group.
    pub(crate) fn check(
        &self,
        formation: Uuid,
        index: Index,
        membership: &Membership,
    ) -> Result<()> {
        if self.listing.is_deleted(generation_of(formation)) {
            let message = "the archive notes this generation of the group as deleted, and a \
                           recovery has brought it back: copy what you need, and delete it";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let chains = self.listing.chains().filter(|chain| chain.formation == formation);
        let own = chains.filter_map(|chain| self.listing.manifests(chain).next_back()).max();
        let Some(newest) = self.listing.newest() else { return Ok(()) };
        let Some(own) = own else { return self.check_successor(formation, membership, newest) };
        if own.chain.formation_number < newest.chain.formation_number {
            let message = format!(
                "a later formation of the group has been backed up into the archive, so this one \
                 has been replaced: stop it. If it is the one to keep, use another archive, or stop \
                 the other one and run `raftctl backups remove --force {}`",
                newest.chain.formation_folder()
            );
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        if own.index > index {
            let message = format!(
                "the archive has a backup at index {}, which the group has not reached: use another \
                 archive if the disks of all members were set back to older copies",
                own.index
            );
            return Err(Error::rejected(Code::Busy, message));
        }
        Ok(())
    }

    /// Refuses the first backup of a formation, unless it follows that of `newest`.
    fn check_successor(
        &self,
        formation: Uuid,
        membership: &Membership,
        newest: BackupPath,
    ) -> Result<()> {
        let mut recovered = membership.predecessors().peekable();
        let is_successor = match recovered.peek() {
            // A restore or `start-empty` has begun it.
            None => membership.has_predecessor,
            Some(_) => recovered.any(|formation| self.listing.newest_of(formation).is_some()),
        };
        let is_given_up =
            self.listing.is_admitted(formation) || self.listing.precedes_deleted_group(newest);
        if is_successor || is_given_up {
            return Ok(());
        }
        let message = format!(
            "the archive has the backups of another group with this id, up to {newest}, and this \
             group was not restored from them. If it has begun empty by mistake, delete it or \
             empty its nodes, and restore. To keep it in place of the other, run `raftctl backups \
             supersede --group {}`",
            self.group_id
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    /// The end of the newest chain, and its last backup, if it is of this formation and key,
    /// and may be relied on.
    pub(crate) fn tip(&self, formation: Uuid) -> Option<(ChainTip, &BackupManifest)> {
        let (state, last) = self.previous.as_ref()?;
        let chain = state.path.chain;
        let is_own = chain.formation == formation && chain.key_id == self.key_id;
        is_own.then(|| (ChainTip::resume(state, last, &self.listing), last))
    }

    /// The chain of the next state. A new one gets `id`.
    pub(super) fn next_chain(&self, formation: Uuid, id: u32) -> BackupChain {
        let BackupBaseline { group_id, key_id, .. } = *self;
        let last = self.listing.chains().rfind(|it| !self.listing.is_deleted(it.generation()));
        let Some(last) = last.filter(|last| last.formation == formation) else {
            let highest = self.listing.chains().next_back().map_or(0, |it| it.formation_number);
            let formation_number = highest.saturating_add(1);
            return BackupChain { group_id, formation_number, formation, number: 1, id, key_id };
        };
        // Its full backup has failed, and is resumed, or another member is making it.
        if last.key_id == key_id && self.listing.paths().all(|path| path.chain != last) {
            return last;
        }
        BackupChain { number: last.number.saturating_add(1), id, key_id, ..last }
    }
}
