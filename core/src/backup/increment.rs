//! Increments: the entries that a group has applied since the previous backup of its chain.
//!
//! Committed entries are the same on all members, so any member may add them at any time, and
//! increments may overlap. Their stream has, for each entry, two varints and its data: its term and
//! its length. A configuration becomes an empty entry, since a restored group has other members.

use std::sync::Arc;

use bytes::{BufMut, Bytes};
use prost::encoding::{decode_varint, encode_varint};
use raft::eraftpb::{Entry, EntryType};

use super::listing::ArchiveListing;
use super::names::{ArchiveObject, BackupChain, BackupPath};
use super::objects::ChainObjects;
use super::{Archive, BackupManifest, BackupOrigin, Proceed};
use crate::deliberate::{Bug, is_on};
use crate::os::memory::Buffer;
use crate::replica::AppliedLog;
use crate::replica::Membership;
use crate::snapshot::compression::compress;
use crate::snapshot::{Block, Manifest, SnapshotPoint};
use crate::types::error::{Code, Result};
use crate::types::ids::{FEATURE_LEVEL_EFFECTS, FEATURE_LEVEL_INCREMENTS, Index, Term};

/// Limit on the entries of one increment, unless it has only one, and on its blocks.
const INCREMENT_BYTES: usize = 8 << 20;
/// No increment has a longer stream: an entry has at most half of this.
const STREAM_BYTES_MAX: u64 = 64 << 20;
/// A block up to this size is stored in its manifest, which saves a put and a sync.
const INLINE_BYTES_MAX: usize = 256 << 10;
/// A restore needs a request for each increment.
const INCREMENTS_MAX: u32 = 10_000;
/// What an increment weighs at least: the space of a small file.
const INCREMENT_WEIGHT_MIN_BYTES: u64 = 4 << 10;
/// What a full backup weighs at least, and for each object that its listings return.
const FULL_WEIGHT_MIN_BYTES: u64 = 64 << 10;
const LISTED_WEIGHT_BYTES: u64 = 256;

/// The end of a chain: all that is needed to add to it without reading the archive.
#[derive(Clone, Debug)]
pub(crate) struct ChainTip {
    chain: BackupChain,
    origin: BackupOrigin,
    /// The index of the chain's state.
    state_index: Index,
    /// Whether the group had feature level 3 then.
    has_effects_level: bool,
    /// The size of that state; `None` while it is being written.
    full_bytes: Option<u64>,
    /// Whether this member has written it.
    is_own_state: bool,
    listed_count: usize,
    index: Index,
    term: Term,
    last_entry_crc: Option<u32>,
    /// How many backups the chain has, and what its increments weigh.
    count: u32,
    increments_bytes: u64,
    /// See [`BackupManifest::chain_blocks`].
    chain_blocks: Vec<u32>,
    /// The last backup.
    last: BackupPath,
}

/// What came of an attempt to add to a chain.
pub(crate) enum Extension {
    /// The chain has all changes. These increments were added for that.
    Complete(Vec<BackupManifest>),
    /// The log cannot continue the chain, so the next backup must hold a state.
    NeedsState,
}

fn has_effects_level(point: &SnapshotPoint) -> bool {
    let membership = Membership::from_bytes(&point.membership);
    membership.is_ok_and(|membership| membership.feature_level >= FEATURE_LEVEL_EFFECTS)
}

impl ChainTip {
    /// The end of a chain whose full backup at `point` this member has begun to write.
    pub(super) fn begin(
        path: BackupPath,
        origin: BackupOrigin,
        point: &SnapshotPoint,
        listed_count: usize,
    ) -> ChainTip {
        ChainTip {
            chain: path.chain,
            origin,
            state_index: point.index,
            has_effects_level: has_effects_level(point),
            full_bytes: None,
            is_own_state: true,
            listed_count,
            index: point.index,
            term: point.term,
            last_entry_crc: None,
            count: 1,
            increments_bytes: 0,
            chain_blocks: Vec::new(),
            last: path,
        }
    }

    /// The end of a chain in the archive, whose increments lead from `state` to `last`.
    pub(super) fn resume(
        state: &BackupManifest,
        last: &BackupManifest,
        listing: &ArchiveListing,
    ) -> ChainTip {
        ChainTip {
            chain: state.path.chain,
            origin: state.origin.clone(),
            state_index: state.path.index,
            has_effects_level: has_effects_level(&state.snapshot.point),
            full_bytes: Some(state.snapshot.stream_bytes),
            is_own_state: false,
            listed_count: listing.object_count(),
            index: last.path.index,
            term: last.snapshot.point.term,
            last_entry_crc: last.last_entry_crc,
            count: listing.manifests(state.path.chain).count() as u32,
            increments_bytes: last.increments_bytes,
            chain_blocks: last.chain_blocks.clone(),
            last: last.path,
        }
    }

    pub(crate) fn chain(&self) -> BackupChain {
        self.chain
    }

    pub(crate) fn state_index(&self) -> Index {
        self.state_index
    }

    pub(crate) fn index(&self) -> Index {
        self.index
    }

    /// The size of the chain's state; 0 while it is being written.
    pub(crate) fn state_bytes(&self) -> u64 {
        self.full_bytes.unwrap_or(0)
    }

    pub(crate) fn on_state_written(&mut self, state_bytes: u64) {
        self.full_bytes = Some(state_bytes);
    }

    /// Whether the increments outweigh what a new chain costs.
    pub(crate) fn is_outweighed(&self) -> bool {
        let floor_bytes = FULL_WEIGHT_MIN_BYTES.max(self.listed_count as u64 * LISTED_WEIGHT_BYTES);
        let Some(full_bytes) = self.full_bytes else { return false };
        self.increments_bytes > full_bytes.max(floor_bytes) || self.count > INCREMENTS_MAX
    }

    /// Whether the log is known to have the entry with which the chain ends, or to follow it.
    pub(crate) fn is_in(&self, log: &AppliedLog) -> Result<bool> {
        Ok(match log.fingerprint(self.index)? {
            Some((term, crc)) => (term, Some(crc)) == (self.term, self.last_entry_crc),
            None => (self.index, self.term) == log.compacted,
        })
    }

    fn move_past(&mut self, backup: &BackupManifest) {
        self.index = backup.path.index;
        self.term = backup.snapshot.point.term;
        self.last_entry_crc = backup.last_entry_crc;
        self.count = self.count.saturating_add(1);
        self.increments_bytes = backup.increments_bytes;
        self.chain_blocks.clone_from(&backup.chain_blocks);
        self.last = backup.path;
    }

    /// Adds the entries up to `through`, unless none of them is a change. Each increment is durable
    /// and was read back when the tip moves past it.
    pub(crate) fn extend(
        &mut self,
        archive: Archive,
        log: &AppliedLog,
        through: Index,
        made_at_seconds: u64,
        proceed: Proceed,
    ) -> Result<Extension> {
        let is_trusted =
            self.state_index >= log.trusted_index_min || is_on(Bug::ContinueAChainAfterASkip);
        let is_trusted = is_trusted && (self.is_own_state || !log.have_states_differed);
        // A restore must not run the earlier commands with a program that no longer expects them.
        let has_risen =
            !self.has_effects_level && log.membership.feature_level >= FEATURE_LEVEL_EFFECTS;
        if !is_trusted || has_risen || self.chain.key_id != archive.key_id() {
            return Ok(Extension::NeedsState);
        }
        let objects = archive.objects(self.chain)?;
        let mut added = Vec::new();
        while self.index < through {
            proceed()?;
            let Some(entries) = log.read(self.index, through, INCREMENT_BYTES as u64)? else {
                return Ok(Extension::NeedsState);
            };
            let is_last = self.index + entries.len() as u64 == through;
            if is_last && !entries.iter().any(AppliedLog::is_change) {
                break;
            }
            if log.membership.feature_level < FEATURE_LEVEL_INCREMENTS {
                return Ok(Extension::NeedsState);
            }
            if added.is_empty() && self.is_lost(objects)? {
                return Ok(Extension::NeedsState);
            }
            let manifest = self.store(objects, log, &entries, made_at_seconds)?;
            if let Err(error) = objects.verify(manifest.path, &mut 0, proceed) {
                // A restore would stop at it, although the next attempt stores the same entries.
                if error.code == Code::Corrupted {
                    objects.remove_manifest(manifest.path)?;
                }
                return Err(error);
            }
            self.move_past(&manifest);
            added.push(BackupManifest { inline_block: Bytes::new(), ..manifest });
        }
        Ok(Extension::Complete(added))
    }

    /// Whether the last backup is gone: the chain was removed, or its disk is not mounted.
    fn is_lost(&self, objects: ChainObjects) -> Result<bool> {
        if self.full_bytes.is_none() {
            return Ok(false);
        }
        let read = || objects.manifest(self.last);
        let Err(error) = read() else { return Ok(false) };
        if error.code != Code::NotFound && !objects.is_unusable(&error, read) {
            return Err(error);
        }
        tracing::warn!(group = self.chain.group_id, %error, "a chain cannot be continued");
        Ok(true)
    }

    fn store(
        &self,
        objects: ChainObjects,
        log: &AppliedLog,
        entries: &[Entry],
        made_at_seconds: u64,
    ) -> Result<BackupManifest> {
        let last = entries.last().expect("a read returns at least one entry");
        assert_eq!(last.index, self.index + entries.len() as u64, "an increment has no gap");
        let stream = encode(entries);
        let mut blocks = Vec::new();
        let mut inline_block = Bytes::new();
        let mut written_bytes = 0;
        let mut chain_blocks = self.chain_blocks.clone();
        for content in stream.chunks(INCREMENT_BYTES) {
            let block = Block::of(content);
            let frame = compress(content);
            let object = frame.as_deref().map_or(content, Vec::as_slice);
            if content.len() == stream.len() && object.len() <= INLINE_BYTES_MAX {
                inline_block = Bytes::copy_from_slice(object);
            } else {
                objects.put_block(&block.hash, object)?;
                if log.membership.feature_level >= FEATURE_LEVEL_EFFECTS {
                    chain_blocks.push(objects.block_id(&block.hash));
                }
            }
            written_bytes += object.len() as u64;
            blocks.push(block);
        }
        if inline_block.is_empty() {
            objects.sync()?;
        }
        let stream_bytes = stream.len() as u64;
        let point = SnapshotPoint {
            group_id: self.chain.group_id,
            snapshot: self.chain.formation,
            index: last.index,
            term: last.term,
            membership: log.membership.to_bytes(),
            keys_bytes: 0,
        };
        let path = BackupPath {
            chain: self.chain,
            index: last.index,
            after: Some(self.index),
            number: self.full_bytes.map_or(0, |_| self.count.saturating_add(1)),
            made_at_seconds,
            id: objects.block_id(&blocks[0].hash),
        };
        let blocks = Arc::new(blocks);
        let manifest = BackupManifest {
            path,
            origin: BackupOrigin { made_at_seconds, ..self.origin.clone() },
            snapshot: Manifest { point, stream_bytes, blocks, files: None, entries_bytes: 0 },
            inline_block,
            last_entry_crc: Some(crc32c::crc32c(&last.data)),
            written_bytes,
            full_bytes: self.full_bytes.unwrap_or(0),
            increments_bytes: self.increments_bytes + stream_bytes.max(INCREMENT_WEIGHT_MIN_BYTES),
            chain_blocks,
        };
        objects.put_manifest(&manifest)?;
        objects.sync()?;
        Ok(manifest)
    }
}

fn encode(entries: &[Entry]) -> Buffer {
    let mut stream = Buffer::default();
    stream.grow_to(entries.iter().map(|entry| entry.data.len() + 16).sum());
    for entry in entries {
        let data = if entry.entry_type == EntryType::EntryNormal { &entry.data[..] } else { &[] };
        encode_varint(entry.term, &mut *stream);
        encode_varint(data.len() as u64, &mut *stream);
        stream.put_slice(data);
    }
    stream
}

/// Reads an increment, and passes each of its entries to `visit`.
///
/// **Errors**: `Corrupted`; those of the storage.
pub(super) fn read_entries(
    objects: ChainObjects,
    manifest: &BackupManifest,
    mut visit: impl FnMut(Entry),
) -> Result<()> {
    let path = manifest.path;
    let damaged = || objects.lost(&ArchiveObject::Manifest(path).name(), "has invalid entries");
    if manifest.snapshot.stream_bytes > STREAM_BYTES_MAX {
        return Err(damaged());
    }
    let mut stream = Vec::with_capacity(manifest.snapshot.stream_bytes as usize);
    let mut content = Buffer::default();
    for block in manifest.snapshot.blocks.iter() {
        objects.read_block(manifest, block, &mut content)?;
        stream.extend_from_slice(&content);
    }
    let mut stream = Bytes::from(stream);
    for before in path.after.unwrap_or(path.index)..path.index {
        let term = decode_varint(&mut stream).map_err(|_| damaged())?;
        let bytes = decode_varint(&mut stream).map_err(|_| damaged())?;
        if bytes > stream.len() as u64 || term > manifest.snapshot.point.term {
            return Err(damaged());
        }
        let data = stream.split_to(bytes as usize);
        visit(Entry { index: before + 1, term, data, ..Entry::default() });
    }
    Ok(())
}
