//! What a folder of an archive holds, by the names of its objects.

use std::collections::{BTreeMap, BTreeSet};

use super::names::{
    ArchiveObject, BackupChain, BackupPath, admission_id, file_of, resembles_manifest,
};
use crate::snapshot::block::BlockHash;
use crate::types::charter::{Generation, with_generation};
use crate::types::ids::{Index, Uuid};

/// The objects of one group id, or of one of its folders.
#[derive(Default)]
pub(crate) struct ArchiveListing {
    /// The manifests, except for increments whose full backup has not been completed.
    paths: BTreeSet<BackupPath>,
    /// Every chain, even one that has only manifests or only blocks.
    chains: BTreeMap<BackupChain, ChainListing>,
    /// The generations that are noted as deleted.
    deleted: BTreeSet<Generation>,
    acknowledged: BTreeSet<Uuid>,
    /// The manifests that have lost their names. Any other file that is not ours is ignored.
    strays: Vec<String>,
    object_count: usize,
}

#[derive(Default)]
struct ChainListing {
    manifests: BTreeSet<BackupPath>,
    blocks: BTreeSet<BlockHash>,
}

/// A state, and the increments that follow it without a gap.
pub(super) struct ChainSpan {
    pub(super) first: BackupPath,
    pub(super) last: BackupPath,
}

impl FromIterator<String> for ArchiveListing {
    fn from_iter<I: IntoIterator<Item = String>>(names: I) -> ArchiveListing {
        let mut listing = ArchiveListing::default();
        for name in names {
            listing.add(name);
        }
        if !listing.strays.is_empty() {
            // The name of a copy begins with that of its original.
            let files =
                BTreeSet::from_iter(listing.paths().map(|it| file_of(&it.to_string()).to_string()));
            listing.strays.retain(|name| {
                let file = file_of(name).to_string();
                files.range(..=file.clone()).next_back().is_none_or(|it| !file.starts_with(it))
            });
        }
        for chain in Vec::from_iter(listing.chains()) {
            let (_, unreachable) = listing.spans(chain);
            for path in unreachable.iter().filter(|path| path.number == 0) {
                listing.paths.remove(path);
            }
        }
        listing
    }
}

impl ArchiveListing {
    fn add(&mut self, name: String) {
        self.object_count += 1;
        match ArchiveObject::parse(&name) {
            Some(ArchiveObject::Manifest(path)) => {
                self.chains.entry(path.chain).or_default().manifests.insert(path);
                self.paths.insert(path);
            }
            Some(ArchiveObject::Block(chain, hash)) => {
                self.chains.entry(chain).or_default().blocks.insert(hash);
            }
            Some(ArchiveObject::Deletion(_, generation)) => {
                self.deleted.insert(generation);
            }
            Some(ArchiveObject::Acknowledgement(_, formation)) => {
                self.acknowledged.insert(formation);
            }
            None if resembles_manifest(&name) => self.strays.push(name),
            None => {}
        }
    }

    pub(crate) fn object_count(&self) -> usize {
        self.object_count
    }

    /// All backups, oldest first.
    pub(crate) fn paths(&self) -> impl DoubleEndedIterator<Item = BackupPath> + '_ {
        self.paths.iter().copied()
    }

    /// Those that are not of a deleted generation.
    pub(super) fn undeleted(&self) -> impl DoubleEndedIterator<Item = BackupPath> + '_ {
        self.paths().filter(|path| !self.is_deleted(path.chain.generation()))
    }

    pub(crate) fn newest(&self) -> Option<BackupPath> {
        self.undeleted().next_back()
    }

    pub(crate) fn newest_of(&self, formation: Uuid) -> Option<BackupPath> {
        self.paths().rfind(|path| path.chain.formation == formation)
    }

    /// The last state in the last chain that has one. New increments belong in that chain.
    pub(crate) fn newest_state(&self) -> Option<BackupPath> {
        self.undeleted().filter(|path| !path.is_increment()).max_by_key(|path| path.chain)
    }

    /// All chains, oldest first.
    pub(super) fn chains(&self) -> impl DoubleEndedIterator<Item = BackupChain> + '_ {
        self.chains.keys().copied()
    }

    /// All manifests of a chain, by index.
    pub(super) fn manifests(
        &self,
        chain: BackupChain,
    ) -> impl DoubleEndedIterator<Item = BackupPath> + '_ {
        self.chains.get(&chain).into_iter().flat_map(|it| &it.manifests).copied()
    }

    /// The names of a chain's blocks.
    pub(super) fn blocks(&self, chain: BackupChain) -> impl Iterator<Item = BlockHash> + '_ {
        self.chains.get(&chain).into_iter().flat_map(|it| &it.blocks).copied()
    }

    pub(super) fn has_block(&self, chain: BackupChain, name: &BlockHash) -> bool {
        self.chains.get(&chain).is_some_and(|it| it.blocks.contains(name))
    }

    /// The spans of a chain, and the increments that are in none.
    pub(super) fn spans(&self, chain: BackupChain) -> (Vec<ChainSpan>, Vec<BackupPath>) {
        let mut spans: Vec<ChainSpan> = Vec::new();
        let mut unreachable = Vec::new();
        for path in self.manifests(chain) {
            match (path.after, spans.last_mut()) {
                (None, _) => spans.push(ChainSpan { first: path, last: path }),
                (Some(after), Some(span)) if after <= span.last.index => span.last = path,
                _ => unreachable.push(path),
            }
        }
        (spans, unreachable)
    }

    /// A state of the chain, and the increments that lead from it towards `index`. They end before
    /// that index if there is a gap. Two leaders may have stored the same entries.
    pub(super) fn steps(&self, chain: BackupChain, index: Index) -> Vec<BackupPath> {
        let is_state = |path: &BackupPath| !path.is_increment() && path.index <= index;
        let Some(state) = self.manifests(chain).rfind(is_state) else { return Vec::new() };
        let mut steps = vec![state];
        let mut reached = state.index;
        for path in self.manifests(chain) {
            let continues = path.after.is_some_and(|after| (after..path.index).contains(&reached));
            if continues && reached < index {
                reached = path.index;
                steps.push(path);
            }
        }
        steps
    }

    /// Whether the chain has the manifests that a restore to `index` needs.
    pub(crate) fn reaches(&self, chain: BackupChain, index: Index) -> bool {
        self.steps(chain, index).last().is_some_and(|last| last.index >= index)
    }

    /// Generation 0 is that of the groups without a catalog, which are never deleted.
    pub(super) fn is_deleted(&self, generation: Generation) -> bool {
        generation != 0 && self.deleted.contains(&generation)
    }

    pub(super) fn is_acknowledged(&self, formation: Uuid) -> bool {
        self.acknowledged.contains(&formation)
    }

    pub(super) fn is_admitted(&self, formation: Uuid) -> bool {
        self.acknowledged.contains(&admission_id(formation))
    }

    /// Whether a successor was created after a backup, and has been deleted since. A
    /// generation is at least the Unix time of its creation, in milliseconds.
    pub(super) fn precedes_deleted_group(&self, path: BackupPath) -> bool {
        let generation = path.chain.generation();
        let made_at_ms = path.made_at_seconds.saturating_mul(1000);
        let is_later = |deleted: &Generation| *deleted > generation && *deleted >= made_at_ms;
        let is_successor = |deleted: &Generation| {
            self.chains().any(|chain| chain.generation() == *deleted)
                || self.is_admitted(with_generation(Uuid::NIL, *deleted))
        };
        generation != 0 && self.deleted.iter().any(|it| is_later(it) && is_successor(it))
    }

    pub(super) fn generation_max(&self) -> Generation {
        let backed_up = self.chains().map(|chain| chain.generation());
        backed_up.chain(self.deleted.last().copied()).max().unwrap_or(0)
    }

    pub(super) fn strays(&self) -> &[String] {
        &self.strays
    }

    /// A manifest that has lost its name. It may be that of the newest backup.
    pub(super) fn misnamed(&self) -> Option<&String> {
        self.strays.first()
    }
}
