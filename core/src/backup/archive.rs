//! The objects of an archive, and their names.

use std::collections::BTreeSet;

use super::manifest::{BackupManifest, Origin};
use crate::deliberate::{is_on, Bug};
use crate::diagnostics::printable::{printable, NAME_BYTES_MAX};
use crate::snapshot::block::BlockHash;
use crate::snapshot::{Block, SnapshotPoint};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, Uuid};
use crate::types::storage::Storage;

const BLOCKS: &str = "backup-blocks/";
const MANIFESTS: &str = "backups/";

/// Reads and removes the backups in an archive.
#[derive(Clone, Copy)]
pub(crate) struct Archive<'a> {
    storage: &'a dyn Storage,
}

/// The fields encoded in a manifest's name. They let a backup be selected without reading the other
/// manifests, which may be large.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) group_id: GroupId,
    /// Sequence number among the backups of groups with this id.
    pub(crate) number: u64,
    pub(crate) index: Index,
    /// The first 8 bytes of the hash of the cluster name.
    cluster: u64,
    pub(crate) formation: Uuid,
    snapshot: Uuid,
}

impl Place {
    pub(super) fn new(origin: &Origin, point: &SnapshotPoint, number: u64) -> Place {
        Place {
            group_id: point.group_id,
            number,
            index: point.index,
            cluster: cluster_number(&origin.cluster),
            formation: origin.formation,
            snapshot: point.snapshot,
        }
    }

    /// Whether this backup is of another formation of the cluster, and has the number of `other` or
    /// a later one.
    pub(super) fn overtakes(&self, other: &Place) -> bool {
        (self.cluster == other.cluster && self.formation != other.formation)
            && self.number >= other.number
    }

    /// Identifies the state. Backups that overlap may each write a manifest of the same one.
    pub(super) fn state(&self) -> (GroupId, u64, Uuid, Index) {
        (self.group_id, self.cluster, self.formation, self.index)
    }

    pub(super) fn name(&self) -> String {
        let Place { group_id, number, index, cluster, .. } = self;
        let (formation, snapshot) = (hex(self.formation), hex(self.snapshot));
        format!("{MANIFESTS}{group_id}-{number}-{index}-{cluster:016x}-{formation}-{snapshot}")
    }

    fn parse(name: &str) -> Option<Place> {
        let mut parts = name.strip_prefix(MANIFESTS)?.split('-');
        let uuid = |text| u128::from_str_radix(text, 16).ok().map(|id| Uuid(id.to_be_bytes()));
        let place = Place {
            group_id: parts.next()?.parse().ok()?,
            number: parts.next()?.parse().ok()?,
            index: parts.next()?.parse().ok()?,
            cluster: u64::from_str_radix(parts.next()?, 16).ok()?,
            formation: uuid(parts.next()?)?,
            snapshot: uuid(parts.next()?)?,
        };
        (place.name() == name).then_some(place)
    }
}

/// Picks the latest matching backup of the formation that was backed up last. Its index may be
/// lower than that of an earlier backup, if all disks of the cluster were rolled back in between.
fn choose(places: &[Place], suits: impl Fn(&Place) -> bool) -> Option<&Place> {
    let formation = places.iter().rfind(|place| suits(place))?.formation;
    let suiting = places.iter().filter(|place| place.formation == formation && suits(place));
    suiting.max_by_key(|place| (place.number, place.index))
}

fn hex(uuid: Uuid) -> String {
    format!("{:032x}", u128::from_be_bytes(uuid.0))
}

fn cluster_number(name: &str) -> u64 {
    BlockHash::of(name.as_bytes()).0.first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}

pub(super) fn block_name(hash: &BlockHash) -> String {
    format!("{BLOCKS}{hash}")
}

impl<'a> Archive<'a> {
    pub(crate) fn new(storage: &'a dyn Storage) -> Archive<'a> {
        Archive { storage }
    }

    /// Lists the backups of all groups with this id, oldest first.
    pub(crate) fn places(&self, group_id: GroupId) -> Result<Vec<Place>> {
        let mut places = self.all_places()?;
        places.retain(|place| place.group_id == group_id);
        Ok(places)
    }

    pub(super) fn all_places(&self) -> Result<Vec<Place>> {
        let names = self.storage.list(MANIFESTS)?;
        let mut places: Vec<Place> = names.iter().filter_map(|name| Place::parse(name)).collect();
        places.sort_by_key(|place| (place.group_id, place.number, place.index, place.snapshot));
        Ok(places)
    }

    /// Fails if a manifest has a name that this version of libraft cannot parse.
    pub(super) fn check_names(&self) -> Result<()> {
        let names = self.storage.list(MANIFESTS)?;
        let Some(unknown) = names.iter().find(|name| Place::parse(name).is_none()) else {
            return Ok(());
        };
        let message = format!(
            "{} is not named as the backups of this libraft are: use the newer one that wrote it, \
             or delete it if it is not a backup",
            self.storage.display(&printable(unknown, NAME_BYTES_MAX))
        );
        Err(Error::rejected(Code::NewerFormat, message))
    }

    /// The latest backup of the formation that was backed up last, with an index below `before`
    /// unless that is 0.
    pub(super) fn newest_before(&self, group_id: GroupId, before: Index) -> Result<Option<Place>> {
        let places = self.places_of_one_cluster(group_id)?;
        let newest = places.last().map(|place| place.formation);
        let suits = |place: &Place| {
            Some(place.formation) == newest && (before == 0 || place.index < before)
        };
        Ok(choose(&places, suits).cloned())
    }

    /// Selects the backup to restore a new group from; `index` 0 means the newest. Backups of the
    /// same cluster are preferred.
    pub(crate) fn restorable(
        &self,
        cluster: &str,
        group_id: GroupId,
        index: Index,
    ) -> Result<Place> {
        let mut places = self.places(group_id)?;
        places.retain(|place| place.cluster == cluster_number(cluster));
        if places.is_empty() {
            places = self.places_of_one_cluster(group_id)?;
        }
        if let Some(place) = choose(&places, |place| index == 0 || place.index == index) {
            return Ok(place.clone());
        }
        let message = match places.last() {
            None => format!("the archive has no backup of group {group_id}"),
            Some(last) => format!(
                "the archive has no backup of group {group_id} at index {index} (`restore_index`); \
                 the last one that was made has index {}",
                last.index
            ),
        };
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    /// Without a `formation`, only one formation may have a backup at `index`.
    pub(super) fn remove(
        &self,
        group_id: GroupId,
        formation: Option<Uuid>,
        index: Index,
    ) -> Result<()> {
        let mut places = self.places_of_one_cluster(group_id)?;
        places.retain(|place| place.index == index);
        places.retain(|place| formation.is_none_or(|formation| place.formation == formation));
        let Some(newest) = places.last() else { return Ok(()) };
        if let Some(older) = places.iter().find(|place| place.formation != newest.formation) {
            let message = format!(
                "several formations of group {group_id} have a backup at index {index}, so nothing \
                 was removed. Name the formation (`raftctl snapshot remove --formation`, or \
                 `remove_of_formation` in Rust), or delete its manifest: the newest is {} with {}, \
                 and an older one is {} with {}",
                newest.formation,
                self.storage.display(&newest.name()),
                older.formation,
                self.storage.display(&older.name())
            );
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        for place in &places {
            self.storage.remove(&place.name())?;
        }
        if is_on(Bug::RemoveABackupWithoutASync) {
            return Ok(());
        }
        self.storage.sync()
    }

    fn places_of_one_cluster(&self, group_id: GroupId) -> Result<Vec<Place>> {
        let places = self.places(group_id)?;
        if places.windows(2).all(|pair| pair[0].cluster == pair[1].cluster) {
            return Ok(places);
        }
        let message = format!(
            "the archive has backups of group {group_id} of several clusters, so it is not clear \
             which is meant: use a separate archive for each cluster whose groups have the same \
             ids"
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    pub(crate) fn read_manifest(&self, place: &Place) -> Result<BackupManifest> {
        let name = place.name();
        let (mut content, shown) = (Vec::new(), self.storage.display(&name));
        if !self.storage.get(&name, &mut content)? {
            let message = format!("{shown} is missing: the backup was removed a moment ago");
            return Err(Error::rejected(Code::Corrupted, message));
        }
        let manifest = BackupManifest::decode(&content, &shown)?;
        if Place::new(&manifest.origin, &manifest.snapshot.point, place.number) == *place {
            return Ok(manifest);
        }
        let message = format!("{shown} is damaged: it is the manifest of another backup");
        Err(Error::rejected(Code::Corrupted, message))
    }

    /// Reads every block of a backup and verifies its hash. Calls `progress` with the
    /// bytes read so far.
    pub(super) fn verify(
        &self,
        manifest: &BackupManifest,
        progress: &mut dyn FnMut(u64),
    ) -> Result<()> {
        let (mut content, mut bytes) = (Vec::new(), 0);
        for block in manifest.snapshot.blocks.iter() {
            self.read_block(block, &mut content)?;
            bytes += u64::from(block.bytes);
            progress(bytes);
        }
        Ok(())
    }

    /// Reads a block into `content` and verifies its hash.
    pub(crate) fn read_block(&self, block: &Block, content: &mut Vec<u8>) -> Result<()> {
        let name = block_name(&block.hash);
        content.clear();
        let what = match self.storage.get(&name, content)? {
            true if Block::of(content) == *block => return Ok(()),
            true => "is damaged: its content does not match the hash in its name. Delete it, then",
            false => "is missing:",
        };
        let message = format!(
            "{} {what} back up the group again, which writes it anew if the state still has it",
            self.storage.display(&name)
        );
        Err(Error::rejected(Code::Corrupted, message))
    }

    /// The hashes of all blocks in the archive.
    pub(crate) fn blocks(&self) -> Result<BTreeSet<BlockHash>> {
        let names = self.storage.list(BLOCKS)?;
        let hash = |name: &String| BlockHash::parse(name.strip_prefix(BLOCKS)?);
        Ok(names.iter().filter_map(hash).collect())
    }
}
