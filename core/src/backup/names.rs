//! The names of an archive's objects. They alone order the backups, so that none has to be read in
//! order to choose or to expire one. See `docs/internals/formats.md`.
//!
//! Operators see the name of a chain or of a backup without [`ROOT`].

use std::cmp::Ordering;
use std::fmt;

use crate::snapshot::block::BlockHash;
use crate::types::charter::{Generation, generation_of};
use crate::types::ids::{GroupId, Index, Uuid};

/// The folder of all objects. No snapshot is in it, so one storage can hold both.
pub(crate) const ROOT: &str = "backups/";
const MANIFEST: &str = "manifest-";
const DELETION: &str = "deleted-";
const ACKNOWLEDGEMENT: &str = "acknowledged-";

/// The folder of a full backup and its increments. A later chain of a group is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BackupChain {
    pub(crate) group_id: GroupId,
    /// Counts the formations that have been backed up under this group id.
    pub(super) formation_number: u32,
    pub(crate) formation: Uuid,
    /// Counts the chains of the formation.
    pub(super) number: u32,
    /// Tells it from a chain that another member has begun at the same time.
    pub(super) id: u32,
    /// The key with which its objects are encrypted.
    pub(super) key_id: Option<u32>,
}

/// Where the manifest of a backup is. One with a later state of the group is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BackupPath {
    pub(crate) chain: BackupChain,
    pub(crate) index: Index,
    /// For an increment, the index after which its entries begin. Any other backup holds a state.
    pub(super) after: Option<Index>,
    /// Counts the backups of the chain, and so orders those of one index. It is 0 for an increment
    /// that was stored while the full backup was still being written.
    pub(super) number: u32,
    pub(crate) made_at_seconds: u64,
    /// Tells it from a backup that another member has made at the same time.
    pub(super) id: u32,
}

/// What an object of an archive is.
#[derive(Clone, Copy)]
pub(super) enum ArchiveObject {
    Manifest(BackupPath),
    Block(BackupChain, BlockHash),
    /// The note that this generation of the group is deleted.
    Deletion(GroupId, Generation),
    /// The note that an operator knows that a recovery has lost entries of this formation. With an
    /// [`admission_id`], that a group may follow the earlier backups.
    Acknowledgement(GroupId, Uuid),
}

impl ArchiveObject {
    pub(super) fn name(&self) -> String {
        match self {
            ArchiveObject::Manifest(path) => format!("{ROOT}{path}"),
            ArchiveObject::Block(chain, hash) => format!("{ROOT}{chain}/{hash}"),
            ArchiveObject::Deletion(group_id, generation) => {
                format!("{ROOT}{group_id}/{DELETION}{generation}")
            }
            ArchiveObject::Acknowledgement(group_id, formation) => {
                let formation = u128::from_be_bytes(formation.0);
                format!("{ROOT}{group_id}/{ACKNOWLEDGEMENT}{formation:032x}")
            }
        }
    }

    /// Accepts only what `name` returns.
    pub(super) fn parse(name: &str) -> Option<ArchiveObject> {
        let (folder, file) = name.strip_prefix(ROOT)?.rsplit_once('/')?;
        let object = if let Some(generation) = file.strip_prefix(DELETION) {
            ArchiveObject::Deletion(folder.parse().ok()?, generation.parse().ok()?)
        } else if let Some(formation) = file.strip_prefix(ACKNOWLEDGEMENT) {
            ArchiveObject::Acknowledgement(folder.parse().ok()?, parse_formation(formation)?)
        } else if let Some(fields) = file.strip_prefix(MANIFEST) {
            let mut fields = fields.split('-');
            ArchiveObject::Manifest(BackupPath {
                chain: BackupChain::parse(folder)?,
                index: fields.next()?.parse().ok()?,
                number: fields.next()?.parse().ok()?,
                made_at_seconds: fields.next()?.parse().ok()?,
                id: u32::from_str_radix(fields.next()?, 16).ok()?,
                after: fields.nth(1).and_then(|after| after.parse().ok()),
            })
        } else {
            ArchiveObject::Block(BackupChain::parse(folder)?, BlockHash::parse(file)?)
        };
        (object.name() == name).then_some(object)
    }
}

/// Whether a name is that of an acknowledgement, which an operator may store.
pub(crate) fn is_acknowledgement(name: &str) -> bool {
    matches!(ArchiveObject::parse(name), Some(ArchiveObject::Acknowledgement(..)))
}

/// What stands for a formation in the note that admits it. A catalog knows only the generation of
/// a group that it is about to create.
pub(super) fn admission_id(formation: Uuid) -> Uuid {
    let hash = match generation_of(formation) {
        0 => blake3::hash(&formation.0),
        generation => blake3::hash(&generation.to_be_bytes()),
    };
    Uuid(std::array::from_fn(|at| hash.as_bytes()[at]))
}

fn parse_formation(digits: &str) -> Option<Uuid> {
    Some(Uuid(u128::from_str_radix(digits, 16).ok()?.to_be_bytes()))
}

/// Whether an object that cannot be parsed is probably a manifest that was renamed or moved. The
/// folders that file servers and tools add begin with a sign, as in `.snapshot`.
pub(super) fn resembles_manifest(name: &str) -> bool {
    let index = file_of(name).strip_prefix(MANIFEST).unwrap_or_default();
    let is_plain = |part: &str| part.starts_with(char::is_alphanumeric);
    index.starts_with(|it: char| it.is_ascii_digit()) && name.split('/').all(is_plain)
}

pub(super) fn file_of(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}

impl BackupChain {
    pub(super) fn generation(&self) -> Generation {
        generation_of(self.formation)
    }

    /// The folder of all chains of its formation.
    pub(super) fn formation_folder(&self) -> String {
        let formation = u128::from_be_bytes(self.formation.0);
        format!("{}/{}-{formation:032x}", self.group_id, self.formation_number)
    }

    pub(crate) fn parse(folder: &str) -> Option<BackupChain> {
        let mut fields = folder.split(['/', '-']);
        Some(BackupChain {
            group_id: fields.next()?.parse().ok()?,
            formation_number: fields.next()?.parse().ok()?,
            formation: parse_formation(fields.next()?)?,
            number: fields.next()?.parse().ok()?,
            id: u32::from_str_radix(fields.next()?, 16).ok()?,
            key_id: fields.next().and_then(|id| u32::from_str_radix(id, 16).ok()),
        })
    }
}

impl fmt::Display for BackupChain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}-{:08x}", self.formation_folder(), self.number, self.id)?;
        self.key_id.map_or(Ok(()), |key_id| write!(f, "-{key_id:08x}"))
    }
}

impl BackupPath {
    pub(super) fn is_increment(&self) -> bool {
        self.after.is_some()
    }

    /// The inverse of `to_string`.
    pub(super) fn parse(backup: &str) -> Option<BackupPath> {
        match ArchiveObject::parse(&format!("{ROOT}{backup}"))? {
            ArchiveObject::Manifest(path) => Some(path),
            _ => None,
        }
    }
}

impl fmt::Display for BackupPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let BackupPath { chain, index, number, made_at_seconds, id, after } = self;
        write!(f, "{chain}/{MANIFEST}{index}-{number}-{made_at_seconds}-{id:08x}")?;
        after.map_or(Ok(()), |after| write!(f, "-after-{after}"))
    }
}

/// The index comes before the chain, because a chain goes on while the next one begins.
impl Ord for BackupPath {
    fn cmp(&self, other: &BackupPath) -> Ordering {
        let key = |it: &BackupPath| {
            let formation = (it.chain.group_id, it.chain.formation_number, it.chain.formation);
            (formation, it.index, it.chain, it.number, it.made_at_seconds, it.id, it.after)
        };
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for BackupPath {
    fn partial_cmp(&self, other: &BackupPath) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
