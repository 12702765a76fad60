//! The objects of an archive, and their names.

use std::collections::BTreeSet;

use super::manifest::{BackupManifest, Origin};
use super::mark::hex;
use crate::deliberate::{is_on, Bug};
use crate::diagnostics::printable::{printable, NAME_BYTES_MAX};
use crate::os::memory::Buffer;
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

    /// The place that a manifest belongs at. `named` is the one that its name gives, if any.
    fn of(manifest: &BackupManifest, named: Option<&Place>) -> Place {
        let number = match manifest.number {
            0 => named.map_or(0, |place| place.number),
            number => number,
        };
        Place::new(&manifest.origin, &manifest.snapshot.point, number)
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

pub(super) fn cluster_number(name: &str) -> u64 {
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

    pub(crate) fn all_places(&self) -> Result<Vec<Place>> {
        let names = self.storage.list(MANIFESTS)?;
        let mut places: Vec<Place> = names.iter().filter_map(|name| Place::parse(name)).collect();
        places.sort_by_key(|place| (place.group_id, place.number, place.index, place.snapshot));
        Ok(places)
    }

    /// Whether a backup that was listed has been removed since.
    pub(super) fn has_lost(&self, place: &Place) -> Result<bool> {
        let is_listed = self.all_places()?.contains(place);
        Ok(!is_listed && !self.storage.get(&place.name(), &mut Vec::new())?)
    }

    /// An error for each object among the manifests whose name is not that of one.
    pub(super) fn strays(&self) -> Result<Vec<Error>> {
        let mut names = self.storage.list(MANIFESTS)?;
        names.retain(|name| Place::parse(name).is_none());
        let error_of = |name: &String| match self.decode(name) {
            Ok(manifest) => self.misnamed(name, &Place::of(&manifest, None)),
            Err(error) if error.code == Code::NewerFormat => error,
            Err(error) => {
                let message = format!(
                    "{} is not named as a backup, and cannot be read as one: move it out of the \
                     archive",
                    self.display(name)
                );
                if error.is_temporary() {
                    error
                } else {
                    Error::rejected(Code::Corrupted, message)
                }
            }
        };
        Ok(names.iter().map(error_of).collect())
    }

    /// Fails if a backup of the group has lost its name, and may be newer than `chosen`: the names
    /// alone decide which is the newest. Reads all manifests of the group.
    fn check_is_newest(&self, group_id: GroupId, chosen: Option<&Place>) -> Result<()> {
        let names = self.storage.list(MANIFESTS)?;
        for name in &names {
            let named = Place::parse(name);
            if named.as_ref().is_some_and(|it| it.group_id != group_id) {
                continue;
            }
            let own = match self.decode(name) {
                Ok(manifest) => Place::of(&manifest, named.as_ref()),
                Err(error) if error.code == Code::NewerFormat && named.is_none() => {
                    return Err(error)
                }
                Err(error) if error.code == Code::ResourceExhausted => return Err(error),
                // An old backup that is damaged must not keep a newer one from being restored.
                Err(_) => continue,
            };
            let is_older = own.number > 0 && chosen.is_some_and(|it| own.number < it.number);
            if own.group_id == group_id && !is_older && !names.contains(&own.name()) {
                return Err(self.misnamed(name, &own));
            }
        }
        Ok(())
    }

    fn misnamed(&self, name: &str, own: &Place) -> Error {
        let message = format!(
            "{} is the manifest of another backup: that of group {} at index {}. Rename it to {}, \
             or move it out of the archive if that file exists",
            self.display(name),
            own.group_id,
            own.index,
            self.display(&own.name())
        );
        Error::rejected(Code::Corrupted, message)
    }

    fn display(&self, name: &str) -> String {
        self.storage.display(&printable(name, NAME_BYTES_MAX))
    }

    /// Refuses a backup into the archive of another cluster, while someone can still choose a
    /// different one. Finding or restoring it would be ambiguous. Returns the number of backups.
    pub(crate) fn check_cluster(&self, cluster: &str) -> Result<usize> {
        let (places, own) = (self.all_places()?, cluster_number(cluster));
        let Some(other) = places.iter().find(|place| place.cluster != own) else {
            return Ok(places.len());
        };
        let message = format!(
            "the archive belongs to another cluster than '{cluster}', whose backup {} it has: use \
             a separate archive for each cluster",
            self.display(&other.name())
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    /// The latest backup of the formation that was backed up last, with an index below `before`
    /// unless that is 0.
    pub(super) fn newest_before(&self, group_id: GroupId, before: Index) -> Result<Option<Place>> {
        let places = self.places_of_one_cluster(group_id)?;
        let newest = places.last().map(|place| place.formation);
        let suits = |place: &Place| {
            Some(place.formation) == newest && (before == 0 || place.index < before)
        };
        let chosen = choose(&places, suits);
        if before == 0 {
            self.check_is_newest(group_id, chosen)?;
        }
        Ok(chosen.cloned())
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
        let chosen = choose(&places, |place| index == 0 || place.index == index);
        if index == 0 || chosen.is_none() {
            self.check_is_newest(group_id, chosen)?;
        }
        if let Some(place) = chosen {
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
        let manifest = self.decode(&place.name())?;
        match Place::of(&manifest, Some(place)) {
            own if own == *place => Ok(manifest),
            own => Err(self.misnamed(&place.name(), &own)),
        }
    }

    fn decode(&self, name: &str) -> Result<BackupManifest> {
        let (mut content, shown) = (Vec::new(), self.display(name));
        if !self.storage.get(name, &mut content)? {
            let message = format!("{shown} is missing: the backup was removed a moment ago");
            return Err(Error::rejected(Code::Corrupted, message));
        }
        BackupManifest::decode(&content, &shown)
    }

    /// Reads every block of a backup and verifies its hash. Calls `progress` with the
    /// bytes read so far.
    pub(super) fn verify(
        &self,
        manifest: &BackupManifest,
        progress: &mut dyn FnMut(u64),
    ) -> Result<()> {
        let (mut content, mut bytes) = (Buffer::default(), 0);
        for block in manifest.snapshot.blocks.iter() {
            self.read_block(block, &mut content)?;
            bytes += u64::from(block.bytes);
            progress(bytes);
        }
        Ok(())
    }

    /// Reads a block into `content` and verifies its hash.
    pub(crate) fn read_block(&self, block: &Block, content: &mut Buffer) -> Result<()> {
        let name = block_name(&block.hash);
        content.reset(block.bytes as usize);
        let what = match self.storage.get(&name, content)? {
            true if Block::of(content) == *block => return Ok(()),
            true if BlockHash::of(content) == block.hash => {
                let message = format!(
                    "a manifest is damaged: it lists {} with {} bytes, which is intact and has {}. \
                     Keep that file, and use another backup",
                    self.storage.display(&name),
                    block.bytes,
                    content.len()
                );
                return Err(Error::rejected(Code::Corrupted, message));
            }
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
