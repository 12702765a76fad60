//! The manifest of a snapshot: its metadata and the blocks of its stream. See
//! `docs/internals/formats.md`.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use prost::Message as _;

use super::block::{Block, BlockHash};
use super::files::{FILES_MAX, FileSet, PlacedFile};
use crate::replica::{Membership, SnapshotKeys, SnapshotMeta};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_FILES, GroupId, Index, NUMBER_LIMIT, Term, Uuid};
use crate::types::storage::OBJECT_BYTES_MAX;

/// The newest format version. A manifest gets the oldest version that can describe it.
pub const FORMAT_VERSION: u32 = 4;
const FORMAT_VERSION_WITHOUT_ENTRIES: u32 = 3;
const FORMAT_VERSION_WITHOUT_FILES: u32 = 2;
const FORMAT_VERSION_WITHOUT_KEYS: u32 = 1;
/// The maximum number of blocks in a snapshot: enough for more than 1.5 TiB of state.
pub const BLOCKS_MAX: usize = 400_000;
pub const MEMBERSHIP_BYTES_MAX: usize = 1 << 20;

const MAGIC: &[u8; 8] = b"raft-snp";
const HEAD_BYTES: usize = 12;
const CRC_BYTES: usize = 4;
/// The encoded size of a block in a list: its hash and a 4-byte length.
const BLOCK_NAME_BYTES: usize = 36;
/// The encoded size of a file in a list: its key, offset and length.
const FILE_BYTES: usize = 24;

// A manifest must fit into one storage object.
const _: () = assert!(
    BLOCKS_MAX * BLOCK_NAME_BYTES + FILES_MAX * FILE_BYTES + MEMBERSHIP_BYTES_MAX + 1000
        <= OBJECT_BYTES_MAX
);

/// The group, index and membership that a snapshot belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPoint {
    pub group_id: GroupId,
    /// Uniquely identifies the snapshot; never nil.
    pub snapshot: Uuid,
    /// The index of the last entry that the state includes.
    pub index: Index,
    /// The term of that entry.
    pub term: Term,
    /// The membership as of `index`, encoded by the replica.
    pub membership: Bytes,
    /// The length of the group's idempotency keys. They have the last blocks of the stream to
    /// themselves, after those of the state machine.
    pub keys_bytes: u64,
}

/// A state that is about to be saved, and what belongs to it besides the state machine's part.
#[derive(Clone, Debug)]
pub struct StatePoint {
    /// It lacks the length of the keys.
    pub point: SnapshotPoint,
    pub keys: SnapshotKeys,
}

impl StatePoint {
    pub fn new(group_id: GroupId, meta: SnapshotMeta, keys: SnapshotKeys) -> StatePoint {
        let SnapshotMeta { snapshot, index, term, membership } = meta;
        let point = SnapshotPoint { group_id, snapshot, index, term, membership, keys_bytes: 0 };
        StatePoint { point, keys }
    }

    /// Encodes the keys. Call it when the state machine has reached this state.
    pub fn encode(self) -> (SnapshotPoint, Bytes) {
        let keys = self.keys.encode();
        (SnapshotPoint { keys_bytes: keys.len() as u64, ..self.point }, keys)
    }
}

/// The description of a complete snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    pub point: SnapshotPoint,
    /// The length of the stream.
    pub stream_bytes: u64,
    /// The blocks of the stream, in order.
    pub blocks: Arc<Vec<Block>>,
    /// Which bytes of the stream are stored as files. The state machine may have changed those, so
    /// such a snapshot serves only its own restore, and its idempotency keys.
    pub files: Option<Arc<FileSet>>,
    /// The length of the entries that lead from the state machine's part to `point`: see
    /// `replay.rs`. They have blocks of their own, before those of the keys.
    pub entries_bytes: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ManifestFields {
    #[prost(bytes = "bytes", tag = "1")]
    snapshot: Bytes,
    #[prost(uint64, tag = "2")]
    group_id: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(uint64, tag = "4")]
    term: u64,
    #[prost(bytes = "bytes", tag = "5")]
    membership: Bytes,
    #[prost(uint64, tag = "6")]
    stream_bytes: u64,
    #[prost(bytes = "bytes", tag = "7")]
    blocks: Bytes,
    #[prost(uint64, tag = "8")]
    keys_bytes: u64,
    #[prost(bytes = "bytes", tag = "9")]
    file_set: Bytes,
    #[prost(bytes = "bytes", tag = "10")]
    files: Bytes,
    #[prost(uint64, tag = "11")]
    entries_bytes: u64,
}

impl SnapshotPoint {
    /// The feature level of the group as of `index`; 0 if it has no membership.
    pub(crate) fn feature_level(&self) -> u32 {
        Membership::from_bytes(&self.membership).map_or(0, |membership| membership.feature_level)
    }

    /// Whether this is an on-disk state, of a group whose members can all read a file set. A backup
    /// is not: it has no membership, and no other member need have its state.
    pub(super) fn may_have_files(&self) -> bool {
        let membership = Membership::from_bytes(&self.membership).unwrap_or_default();
        membership.last_user_index.is_some() && membership.feature_level >= FEATURE_LEVEL_FILES
    }

    /// Validates the values, which may come from a peer or a damaged file.
    ///
    /// **Errors**: `InvalidArgument`.
    pub fn check(&self) -> Result<()> {
        let wrong = |what: &str| {
            Err(Error::rejected(
                Code::InvalidArgument,
                format!("snapshot {} of group {}: {what}", self.snapshot, self.group_id),
            ))
        };
        if self.group_id == 0 {
            return wrong("a group id is not 0");
        }
        if self.snapshot.is_nil() {
            return wrong("a snapshot's id is not nil");
        }
        if self.index == 0 || self.index >= NUMBER_LIMIT || self.term >= NUMBER_LIMIT {
            return wrong("the index or the term is out of range");
        }
        if self.membership.len() > MEMBERSHIP_BYTES_MAX {
            return wrong("the membership is too long");
        }
        Ok(())
    }
}

impl Manifest {
    /// The length of what the state machine has written.
    pub fn state_bytes(&self) -> u64 {
        self.keys_offset().saturating_sub(self.entries_bytes)
    }

    /// Where the idempotency keys begin in the stream.
    pub fn keys_offset(&self) -> u64 {
        self.stream_bytes.saturating_sub(self.point.keys_bytes)
    }

    /// Whether it holds only the idempotency keys of a state that is on disk.
    pub fn has_only_keys(&self) -> bool {
        let membership = || Membership::from_bytes(&self.point.membership).unwrap_or_default();
        self.point.keys_bytes > 0
            && self.state_bytes() == 0
            && membership().last_user_index.is_some()
    }

    /// The blocks that are objects in the storage.
    pub fn stored_blocks(&self) -> impl Iterator<Item = &Block> {
        let mut end = 0;
        self.blocks.iter().filter(move |block| {
            let offset = end;
            end += u64::from(block.bytes);
            self.files.as_ref().is_none_or(|set| set.overlapping(offset, block.bytes).is_empty())
        })
    }

    pub(super) fn block_hashes(&self) -> Arc<[BlockHash]> {
        self.stored_blocks().map(|block| block.hash).collect()
    }

    pub fn encode(&self) -> Vec<u8> {
        let files = self.files.iter().flat_map(|set| &set.files);
        let numbers = files.flat_map(|file| [file.key, file.offset, file.bytes]);
        let fields = ManifestFields {
            snapshot: Bytes::copy_from_slice(&self.point.snapshot.0),
            group_id: self.point.group_id,
            index: self.point.index,
            term: self.point.term,
            membership: self.point.membership.clone(),
            stream_bytes: self.stream_bytes,
            blocks: encode_blocks(&self.blocks),
            keys_bytes: self.point.keys_bytes,
            file_set: self.files.iter().flat_map(|set| set.id.0).collect(),
            files: numbers.flat_map(u64::to_le_bytes).collect(),
            entries_bytes: self.entries_bytes,
        };
        let version = match self.files {
            _ if self.entries_bytes > 0 => FORMAT_VERSION,
            Some(_) => FORMAT_VERSION_WITHOUT_ENTRIES,
            None if self.point.keys_bytes > 0 => FORMAT_VERSION_WITHOUT_FILES,
            None => FORMAT_VERSION_WITHOUT_KEYS,
        };
        let mut bytes = Vec::with_capacity(HEAD_BYTES + fields.encoded_len() + CRC_BYTES);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&version.to_le_bytes());
        bytes.extend_from_slice(&fields.encode_to_vec());
        let crc = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    }

    /// Decodes a manifest. `place` names its object in error messages.
    ///
    /// **Errors**: `Corrupted`; `NewerFormat`.
    pub fn decode(bytes: &[u8], place: &str) -> Result<Manifest> {
        let damaged = |offset: usize, what: &str| {
            let message =
                format!("{place} is damaged at offset {offset}: {what}; its snapshot is unusable");
            Error::rejected(Code::Corrupted, message)
        };
        if bytes.len() < HEAD_BYTES + CRC_BYTES {
            return Err(damaged(bytes.len(), "it ends too early"));
        }
        if &bytes[..8] != MAGIC {
            return Err(damaged(0, "it does not begin with the header of a manifest"));
        }
        // The checksum is the last four bytes in every version, so that a newer manifest can be
        // distinguished from a damaged one.
        let (body, crc) = bytes.split_at(bytes.len() - CRC_BYTES);
        if crc != crc32c::crc32c(body).to_le_bytes() {
            return Err(damaged(body.len(), "the checksum does not match"));
        }
        let version = body[8..HEAD_BYTES].try_into().map_or(0, u32::from_le_bytes);
        if version > FORMAT_VERSION {
            let message = format!(
                "{place} has format version {version}, which this libraft does not know: use the newer one that wrote it"
            );
            return Err(Error::rejected(Code::NewerFormat, message));
        }
        let fields = ManifestFields::decode(&body[HEAD_BYTES..])
            .map_err(|error| damaged(HEAD_BYTES, &format!("it cannot be decoded ({error})")))?;
        fields.manifest().ok_or_else(|| damaged(HEAD_BYTES, "the fields contradict each other"))
    }
}

impl ManifestFields {
    fn manifest(&self) -> Option<Manifest> {
        let point = SnapshotPoint {
            group_id: self.group_id,
            snapshot: Uuid::from_slice(&self.snapshot)?,
            index: self.index,
            term: self.term,
            membership: self.membership.clone(),
            keys_bytes: self.keys_bytes,
        };
        let blocks = decode_blocks(&self.blocks, BLOCKS_MAX)?;
        let stream_bytes = blocks.iter().map(|block| u64::from(block.bytes)).sum::<u64>();
        let is_possible = point.check().is_ok() && stream_bytes == self.stream_bytes;
        let files = if self.files.is_empty() { None } else { Some(Arc::new(self.file_set()?)) };
        let blocks = Arc::new(blocks);
        let entries_bytes = self.entries_bytes;
        is_possible.then_some(Manifest { point, stream_bytes, blocks, files, entries_bytes })
    }

    /// `None` unless the files are parts of the stream, in its order.
    fn file_set(&self) -> Option<FileSet> {
        let mut files = Vec::new();
        let mut end = 0;
        for mut fields in self.files.chunks(FILE_BYTES) {
            let mut next = || fields.try_get_u64_le().ok();
            let file = PlacedFile { key: next()?, offset: next()?, bytes: next()? };
            if file.offset < end || file.bytes == 0 {
                return None;
            }
            end = file.offset.checked_add(file.bytes).filter(|end| *end <= self.stream_bytes)?;
            files.push(file);
        }
        Some(FileSet { id: Uuid::from_slice(&self.file_set)?, files })
    }
}

pub(super) fn encode_blocks(blocks: &[Block]) -> Bytes {
    let mut bytes = Vec::with_capacity(blocks.len() * BLOCK_NAME_BYTES);
    for block in blocks {
        bytes.extend_from_slice(&block.hash.0);
        bytes.extend_from_slice(&block.bytes.to_le_bytes());
    }
    bytes.into()
}

/// Returns `None` for more than `count_max` blocks, or for invalid ones.
pub(super) fn decode_blocks(bytes: &[u8], count_max: usize) -> Option<Vec<Block>> {
    let (names, rest) = bytes.as_chunks();
    if names.len() > count_max || !rest.is_empty() {
        return None;
    }
    let block = |name: &[u8; BLOCK_NAME_BYTES]| {
        let (hash, bytes) = name.split_first_chunk()?;
        let bytes = u32::from_le_bytes(bytes.try_into().ok()?);
        Some(Block { hash: BlockHash(*hash), bytes }).filter(Block::is_possible)
    };
    names.iter().map(block).collect()
}

#[cfg(test)]
mod tests {
    use super::super::block::BLOCK_BYTES_MAX;
    use super::*;

    fn manifest() -> Manifest {
        let blocks = vec![Block::of(b"a"), Block::of(b"block"), Block::of(b"a")];
        Manifest {
            point: SnapshotPoint {
                group_id: 3,
                snapshot: Uuid([5; 16]),
                index: 100,
                term: 4,
                membership: Bytes::from_static(b"members"),
                keys_bytes: 1,
            },
            stream_bytes: 7,
            blocks: Arc::new(blocks),
            files: None,
            entries_bytes: 0,
        }
    }

    fn with_point(change: impl FnOnce(&mut SnapshotPoint)) -> Manifest {
        let mut manifest = manifest();
        change(&mut manifest.point);
        manifest
    }

    /// A manifest with this version and body, and a valid checksum.
    fn sealed(version: u32, body: &[u8]) -> Vec<u8> {
        let mut bytes = [MAGIC.as_slice(), &version.to_le_bytes(), body].concat();
        let crc = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    }

    fn body() -> Vec<u8> {
        let bytes = manifest().encode();
        bytes[HEAD_BYTES..bytes.len() - CRC_BYTES].to_vec()
    }

    #[test]
    fn a_manifest_comes_back_as_it_was_written() {
        assert_eq!(Manifest::decode(&manifest().encode(), "").unwrap(), manifest());
        let empty = Manifest { stream_bytes: 0, blocks: Arc::default(), ..manifest() };
        assert_eq!(Manifest::decode(&empty.encode(), "").unwrap(), empty);
    }

    #[test]
    fn a_flipped_bit_anywhere_in_a_manifest_is_found() {
        let bytes = manifest().encode();
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let error = Manifest::decode(&damaged, "manifests/3-x").unwrap_err();
            assert_eq!(error.code, Code::Corrupted, "bit {bit}");
            assert!(error.message.contains("manifests/3-x is damaged at offset"), "{error}");
        }
    }

    #[test]
    fn a_manifest_cut_anywhere_is_found() {
        let bytes = manifest().encode();
        for length in 0..bytes.len() {
            assert_eq!(Manifest::decode(&bytes[..length], "").unwrap_err().code, Code::Corrupted);
        }
    }

    #[test]
    fn fields_that_contradict_each_other_are_refused_even_under_a_right_checksum() {
        let blocks = |bytes| Arc::new(vec![Block { bytes, ..Block::of(b"a") }]);
        let too_long = BLOCK_BYTES_MAX + 1;
        let wrong = [
            Manifest { stream_bytes: 8, ..manifest() },
            Manifest { stream_bytes: u64::MAX, ..manifest() },
            Manifest { stream_bytes: 0, blocks: blocks(0), ..manifest() },
            Manifest { stream_bytes: too_long.into(), blocks: blocks(too_long), ..manifest() },
            with_point(|point| point.group_id = 0),
            with_point(|point| point.snapshot = Uuid::NIL),
            with_point(|point| point.index = NUMBER_LIMIT),
            with_point(|point| point.term = NUMBER_LIMIT),
        ];
        for wrong in wrong {
            let error = Manifest::decode(&wrong.encode(), "").unwrap_err();
            assert_eq!(error.code, Code::Corrupted, "{wrong:?}");
        }
        let noise = sealed(FORMAT_VERSION, &[255; 40]);
        assert_eq!(Manifest::decode(&noise, "").unwrap_err().code, Code::Corrupted);
    }

    #[test]
    fn a_newer_manifest_is_called_newer_and_unknown_fields_are_skipped() {
        let newer = sealed(FORMAT_VERSION + 1, &body());
        let error = Manifest::decode(&newer, "manifests/3-x").unwrap_err();
        assert_eq!(error.code, Code::NewerFormat, "{error}");
        assert!(error.message.contains("manifests/3-x has"), "{error}");
        // Field 15, with the text "new".
        let with_new_field = [body(), vec![15 << 3 | 2, 3, b'n', b'e', b'w']].concat();
        let decoded = Manifest::decode(&sealed(FORMAT_VERSION, &with_new_field), "").unwrap();
        assert_eq!(decoded, manifest());
    }
}
