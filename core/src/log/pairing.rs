//! Pairs a log directory with a checkpoint store of the program. The store has a row that names its
//! node, and both record the last opening of the log. If either is replaced by another one, or by a
//! copy from another time, the two disagree. See `docs/internals/formats.md`.

use std::path::Path;

use super::codec::FieldReader;
use crate::disk::{Disk, OpenMode};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};

/// The folder of the default store, in the log directory.
pub const SLED_FOLDER: &str = "sled";
/// The key of [`OwnerRow`].
pub(super) const OWNER_KEY: &[u8] = &[0, 1];

const FILE: &str = "checkpoint-store";
const NEW_FILE: &str = "checkpoint-store.new";
const FILE_MAGIC: &[u8; 8] = b"LRPAIRED";
const ROW_MAGIC: &[u8; 8] = b"LRSOWNER";
const FORMAT: u32 = 1;
/// Larger than this version needs, so that the file of a newer one is not taken for damage.
const FILE_BYTES_MAX: usize = 4096;

/// Follows [`Error::REPLACE_NODE`] where the store is the problem.
const NEW_STORE: &str = "An emptied node needs a new, empty store";

/// The node that a store belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreOwner {
    pub cluster: String,
    pub node_id: NodeId,
    pub incarnation: Uuid,
}

/// One opening of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LogOpening {
    /// How many there have been, including this one.
    pub count: u64,
    /// Distinguishes two copies that were opened equally often.
    pub random: u64,
}

impl LogOpening {
    /// That of an empty store.
    pub const NONE: LogOpening = LogOpening { count: 0, random: 0 };

    fn encode(self) -> Vec<u8> {
        [self.count.to_le_bytes(), self.random.to_le_bytes()].concat()
    }

    fn take(fields: &mut FieldReader<'_>) -> Option<LogOpening> {
        Some(LogOpening { count: fields.u64()?, random: fields.u64()? })
    }
}

/// The file in the log directory. The store must have recorded one of its two openings, which
/// differ only while the log is being opened.
#[derive(Clone, Copy)]
pub(super) struct Pairing {
    pub current: LogOpening,
    pub next: LogOpening,
}

impl Pairing {
    /// `None` if the log has never had a store of the program. Fails if it has sled.
    pub fn read(disk: &dyn Disk) -> Result<Option<Pairing>> {
        if !exists(disk, FILE)? {
            return if exists(disk, SLED_FOLDER)? { Err(has_sled(disk)) } else { Ok(None) };
        }
        let place = disk.display(Path::new(FILE));
        let mut bytes = vec![0; FILE_BYTES_MAX];
        let file = disk.open(Path::new(FILE), OpenMode::Read);
        let count = file.and_then(|file| file.read_at(&mut bytes, 0));
        let count = count.map_err(|error| Error::from_io("read", &place, &error))?;
        let decode = |mut fields| {
            Some(Pairing {
                current: LogOpening::take(&mut fields)?,
                next: LogOpening::take(&mut fields)?,
            })
        };
        let pairing = unseal(FILE_MAGIC, &bytes[..count], &place)?.and_then(decode);
        pairing.map(Some).ok_or_else(|| Error::damaged(format!("{place} is damaged at offset 0")))
    }

    /// Replaces the file atomically and durably.
    pub fn write(self, disk: &dyn Disk) -> Result<()> {
        let bytes = seal(FILE_MAGIC, &[self.current.encode(), self.next.encode()].concat());
        let path = Path::new(FILE);
        let new = Path::new(NEW_FILE);
        let replace = || {
            if disk.exists(new)? {
                disk.delete(new)?;
            }
            let file = disk.open(new, OpenMode::CreateNew)?;
            file.write_at(&bytes, 0)?;
            file.sync()?;
            disk.rename(new, path)?;
            disk.sync_dir(Path::new(""))
        };
        replace().map_err(|error| Error::from_io("write", disk.display(path), &error))
    }
}

/// The row in the store.
pub(super) struct OwnerRow {
    pub owner: StoreOwner,
    pub opening: LogOpening,
}

/// What a store says about its owner.
pub(super) enum FoundOwner {
    Nothing,
    /// It has keys, but no intact owner row.
    OtherData,
    Owner(OwnerRow),
}

impl OwnerRow {
    pub fn encode(&self) -> Vec<u8> {
        let StoreOwner { cluster, node_id, incarnation } = &self.owner;
        let opening = self.opening.encode();
        let node_id = node_id.to_le_bytes();
        seal(ROW_MAGIC, &[&opening, &node_id[..], &incarnation.0, cluster.as_bytes()].concat())
    }

    pub fn decode(row: &[u8]) -> Result<FoundOwner> {
        let decode = |mut fields: FieldReader<'_>| {
            let opening = LogOpening::take(&mut fields)?;
            let node_id = fields.u64()?;
            let (incarnation, cluster) = fields.0.split_first_chunk()?;
            let cluster = String::from_utf8(cluster.to_vec()).ok()?;
            let owner = StoreOwner { cluster, node_id, incarnation: Uuid(*incarnation) };
            Some(OwnerRow { owner, opening })
        };
        let row = unseal(ROW_MAGIC, row, "the checkpoint store")?.and_then(decode);
        Ok(row.map_or(FoundOwner::OtherData, FoundOwner::Owner))
    }
}

/// Returns the last opening of the store, if that is the store of the log on `disk`. `is_new` says
/// that the journal was never written to.
pub(super) fn check(
    disk: &dyn Disk,
    pairing: Option<Pairing>,
    is_new: bool,
    owner: &StoreOwner,
    found: FoundOwner,
) -> Result<LogOpening> {
    let opening = match found {
        FoundOwner::Nothing => LogOpening::NONE,
        FoundOwner::OtherData => return Err(has_other_data(disk)),
        FoundOwner::Owner(row) if row.owner != *owner => {
            return Err(foreign(disk, &row.owner, owner));
        }
        FoundOwner::Owner(row) => row.opening,
    };
    let Some(Pairing { current, next }) = pairing else {
        if is_new && opening == LogOpening::NONE {
            return Ok(opening);
        }
        let file = disk.display(Path::new(FILE));
        let sled = disk.display(Path::new(SLED_FOLDER));
        return Err(Error::damaged(format!("the log has lost either {file} or {sled}")));
    };
    let how = format!(
        "it was last used at opening {} of the log, and the directory at opening {}",
        opening.count, current.count
    );
    match opening {
        _ if opening == current || opening == next => Ok(opening),
        LogOpening::NONE => Err(mismatch(disk, "is empty, and lacks the votes and entries of", "")),
        _ if opening.count < current.count => Err(older(disk, &how)),
        _ if opening.count > current.count => Err(newer(disk, &how)),
        _ => Err(mismatch(disk, "was last used with another copy of", "")),
    }
}

/// Fails if the log on `disk` has a store of the program.
pub(super) fn check_unpaired(disk: &dyn Disk) -> Result<()> {
    if !exists(disk, FILE)? {
        return Ok(());
    }
    Err(refusal(format!(
        "the log in {} keeps votes and entries in a checkpoint store of its program, and none was \
         given: set `checkpoint_store`, and delete nothing. raftctl cannot open that store, so the \
         program must make the library calls for a stopped node: see docs/guides/checkpoint-store.md",
        place(disk)
    )))
}

pub(super) fn older(disk: &dyn Disk, how: &str) -> Error {
    mismatch(disk, "is older than", &format!(" ({how})"))
}

pub(super) fn newer(disk: &dyn Disk, how: &str) -> Error {
    mismatch(disk, "is newer than", &format!(" ({how})"))
}

fn mismatch(disk: &dyn Disk, relation: &str, details: &str) -> Error {
    refusal(format!(
        "the checkpoint store {relation} the log in {}{details}: open the node with the store and \
         the directories that it used last, and check that their disks are mounted. If one of them \
         is lost, the node must not vote. {}. {NEW_STORE}",
        place(disk),
        Error::REPLACE_NODE
    ))
}

fn foreign(disk: &dyn Disk, found: &StoreOwner, owner: &StoreOwner) -> Error {
    if (&found.cluster, found.node_id) == (&owner.cluster, owner.node_id) {
        let old = found.incarnation;
        let new = owner.incarnation;
        let details =
            format!(" ({old} and {new}: the data directory was missing or empty at some start)");
        return mismatch(disk, "belongs to another incarnation of this node than", &details);
    }
    let describe = |StoreOwner { cluster, node_id, incarnation }: &StoreOwner| {
        format!("node {node_id} of cluster '{cluster}' (incarnation {incarnation})")
    };
    refusal(format!(
        "the checkpoint store belongs to {}, and the log in {} to {}: give each node its own \
         store, check that its disks are mounted, and delete nothing. {NEW_STORE}",
        describe(found),
        place(disk),
        describe(owner)
    ))
}

fn has_other_data(disk: &dyn Disk) -> Error {
    refusal(format!(
        "the checkpoint store holds keys, but does not name the node of the log in {}: it has other \
         data, or is damaged. Give the node the store that it used last, or an empty one at its \
         first start, and delete nothing",
        place(disk)
    ))
}

fn has_sled(disk: &dyn Disk) -> Error {
    refusal(format!(
        "the log in {} keeps votes and entries in sled, so it cannot use another store: open it \
         without `checkpoint_store`. Only an emptied node can change its store. {}",
        place(disk),
        Error::REPLACE_NODE
    ))
}

fn refusal(message: String) -> Error {
    Error::rejected(Code::WrongIdentity, message)
}

fn place(disk: &dyn Disk) -> String {
    disk.display(Path::new(""))
}

fn exists(disk: &dyn Disk, name: &str) -> Result<bool> {
    let path = Path::new(name);
    disk.exists(path).map_err(|error| Error::from_io("read", disk.display(path), &error))
}

/// Puts the magic and the format before `body`, and a checksum after it.
fn seal(magic: &[u8; 8], body: &[u8]) -> Vec<u8> {
    let mut bytes = [magic, &FORMAT.to_le_bytes()[..], body].concat();
    bytes.extend_from_slice(&crc32c::crc32c(&bytes).to_le_bytes());
    bytes
}

/// The body that [`seal`] was given; `None` if the bytes are damaged.
fn unseal<'a>(magic: &[u8; 8], bytes: &'a [u8], place: &str) -> Result<Option<FieldReader<'a>>> {
    let intact = bytes
        .split_last_chunk()
        .filter(|(all, crc)| crc32c::crc32c(all) == u32::from_le_bytes(**crc));
    let Some(body) = intact.and_then(|(all, _)| all.strip_prefix(magic)) else { return Ok(None) };
    let mut fields = FieldReader(body);
    match fields.u32() {
        Some(format) if format > FORMAT => {
            let message = format!(
                "{place} has format {format}, this version reads up to {FORMAT}; use the version \
                 of libraft that wrote it, or a newer one"
            );
            Err(Error::rejected(Code::NewerFormat, message))
        }
        format => Ok(format.map(|_| fields)),
    }
}
