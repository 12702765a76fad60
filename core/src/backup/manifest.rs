//! The manifest of a backup: its origin and the snapshot's manifest. See
//! `docs/internals/formats.md`.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message as _;

use super::Backup;
use super::names::BackupPath;
use crate::diagnostics::printable::{NAME_BYTES_MAX, printable};
use crate::directory::CLUSTER_BYTES_MAX;
use crate::machine::MachineKind;
use crate::replica::Membership;
use crate::snapshot::{Block, Manifest};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL, Uuid};

const MAGIC: &[u8; 8] = b"raft-bak";
/// The newest format version, which is that of an increment.
const FORMAT_VERSION: u32 = 2;
const FORMAT_VERSION_OF_STATES: u32 = 1;
const HEAD_BYTES: usize = 12;
const CRC_BYTES: usize = 4;

/// Which group was backed up, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BackupOrigin {
    /// The name of the cluster.
    pub(crate) cluster: String,
    /// Distinguishes the group from others with the same id.
    pub(crate) formation: Uuid,
    pub(crate) machine_kind: MachineKind,
    /// What the catalog has recorded for the group; empty without one.
    pub(crate) data: Bytes,
    /// Seconds since the Unix epoch; 0 if unknown.
    pub(crate) made_at_seconds: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BackupManifest {
    pub(crate) path: BackupPath,
    pub(crate) origin: BackupOrigin,
    /// The stream of an increment is its entries: see `increment.rs`.
    pub(crate) snapshot: Manifest,
    /// Only in a small increment: the object of its only block.
    pub(super) inline_block: Bytes,
    /// Only in an increment: the checksum of its last entry's data.
    pub(super) last_entry_crc: Option<u32>,
    /// Total size of the blocks that this backup added to its chain, as they are stored.
    pub(super) written_bytes: u64,
    /// The size of the chain's full backup, before any compression.
    pub(super) full_bytes: u64,
    /// The size of its increments, up to this one.
    pub(super) increments_bytes: u64,
    /// The ids of the blocks that those have stored as objects.
    pub(super) chain_blocks: Vec<u32>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct BackupFields {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(uint32, tag = "3")]
    machine_kind: u32,
    #[prost(bytes = "bytes", tag = "4")]
    data: Bytes,
    #[prost(uint64, tag = "5")]
    written_bytes: u64,
    #[prost(bytes = "bytes", tag = "6")]
    snapshot: Bytes,
    #[prost(uint64, tag = "7")]
    full_bytes: u64,
    #[prost(uint64, tag = "8")]
    increments_bytes: u64,
    #[prost(bytes = "bytes", tag = "9")]
    inline_block: Bytes,
    #[prost(fixed32, optional, tag = "10")]
    last_entry_crc: Option<u32>,
    #[prost(fixed32, repeated, tag = "11")]
    chain_blocks: Vec<u32>,
}

impl BackupManifest {
    /// The state with which a chain begins.
    pub(super) fn full(
        path: BackupPath,
        origin: BackupOrigin,
        snapshot: Manifest,
        written_bytes: u64,
    ) -> BackupManifest {
        let own_bytes = (snapshot.encode().len() + origin.data.len()) as u64;
        let full_bytes = snapshot.stream_bytes + own_bytes;
        BackupManifest {
            path,
            origin,
            snapshot,
            inline_block: Bytes::new(),
            last_entry_crc: None,
            written_bytes,
            full_bytes,
            increments_bytes: 0,
            chain_blocks: Vec::new(),
        }
    }

    /// The blocks that are objects of the chain.
    pub(super) fn stored_blocks(&self) -> &[Block] {
        if self.inline_block.is_empty() { &self.snapshot.blocks } else { &[] }
    }

    pub(crate) fn membership(&self) -> Membership {
        // A replica has encoded it, or `decode` has checked it.
        Membership::from_bytes(&self.snapshot.point.membership).unwrap_or_default()
    }

    /// Only the archive knows whether it `is_deleted`.
    pub(crate) fn backup(&self) -> Backup {
        let point = &self.snapshot.point;
        let membership = self.membership();
        Backup {
            term: point.term,
            bytes: if self.path.is_increment() {
                self.full_bytes
            } else {
                self.snapshot.stream_bytes
            },
            written_bytes: self.written_bytes,
            cluster: self.origin.cluster.clone(),
            data: self.origin.data.clone(),
            voters: voters(&membership),
            machine_version: membership.machine_version_at(point.index + 1),
            ..Backup::named(self.path)
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let fields = BackupFields {
            cluster: self.origin.cluster.clone(),
            name: self.path.to_string(),
            machine_kind: self.origin.machine_kind as u32,
            data: self.origin.data.clone(),
            written_bytes: self.written_bytes,
            snapshot: self.snapshot.encode().into(),
            full_bytes: self.full_bytes,
            increments_bytes: self.increments_bytes,
            inline_block: self.inline_block.clone(),
            last_entry_crc: self.last_entry_crc,
            chain_blocks: self.chain_blocks.clone(),
        };
        let version =
            if self.path.is_increment() { FORMAT_VERSION } else { FORMAT_VERSION_OF_STATES };
        let mut bytes = Vec::with_capacity(HEAD_BYTES + fields.encoded_len() + CRC_BYTES);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&version.to_le_bytes());
        bytes.extend_from_slice(&fields.encode_to_vec());
        let crc = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    }

    /// Decodes a manifest, and checks all that a restore requires of it, whatever the program.
    /// It was read from `path`, and `shown` names that in error messages.
    ///
    /// **Errors**: `Corrupted`; `NewerFormat`.
    pub(super) fn decode(bytes: &[u8], path: BackupPath, shown: &str) -> Result<BackupManifest> {
        let damaged = |what: &str| {
            let message = format!("{shown} is damaged: {what}. The backups that need it are lost");
            Error::rejected(Code::Corrupted, message)
        };
        let newer = |what: String| {
            let message = format!(
                "{shown} has {what}, which this libraft does not know: use the newer one that \
                 wrote it"
            );
            Error::rejected(Code::NewerFormat, message)
        };
        let split = bytes.split_last_chunk::<CRC_BYTES>();
        let Some((body, crc)) = split.filter(|(body, _)| body.len() >= HEAD_BYTES) else {
            return Err(damaged("it ends too early"));
        };
        if &body[..8] != MAGIC {
            return Err(damaged("it does not begin with the header of a backup manifest"));
        }
        if *crc != crc32c::crc32c(body).to_le_bytes() {
            return Err(damaged("the checksum does not match"));
        }
        let version = body[8..HEAD_BYTES].try_into().map_or(0, u32::from_le_bytes);
        if version > FORMAT_VERSION {
            return Err(newer(format!("format version {version}")));
        }
        let fields = BackupFields::decode(&body[HEAD_BYTES..])
            .map_err(|error| damaged(&format!("it cannot be decoded ({error})")))?;
        let snapshot = Manifest::decode(&fields.snapshot, shown)?;
        let membership = Membership::from_bytes(&snapshot.point.membership)
            .map_err(|error| damaged(&error.message))?;
        if membership.check_level(FEATURE_LEVEL).is_err() {
            return Err(newer(format!("feature level {}", membership.feature_level)));
        }
        let mut lengths = BTreeMap::new();
        if snapshot.blocks.iter().any(|it| *lengths.entry(it.hash).or_insert(it.bytes) != it.bytes)
        {
            return Err(damaged("it lists one block with two lengths"));
        }
        if fields.name != path.to_string() {
            let message = format!(
                "{shown} is the manifest of another backup, '{}': give it that name back, or move \
                 it out of the archive",
                printable(&fields.name, NAME_BYTES_MAX)
            );
            return Err(Error::rejected(Code::Corrupted, message));
        }
        if (snapshot.point.group_id, snapshot.point.index) != (path.chain.group_id, path.index) {
            return Err(damaged("its snapshot contradicts its name"));
        }
        let machine_kind = match fields.machine_kind {
            0 => MachineKind::InMemory,
            1 => MachineKind::Concurrent,
            2 => MachineKind::OnDisk,
            _ => return Err(damaged("there is no such kind of state machine")),
        };
        if fields.cluster.len() > CLUSTER_BYTES_MAX {
            return Err(damaged("the name of the cluster is too long"));
        }
        let origin = BackupOrigin {
            cluster: fields.cluster,
            formation: path.chain.formation,
            machine_kind,
            data: fields.data,
            made_at_seconds: path.made_at_seconds,
        };
        Ok(BackupManifest {
            path,
            origin,
            snapshot,
            inline_block: fields.inline_block,
            last_entry_crc: fields.last_entry_crc,
            written_bytes: fields.written_bytes,
            full_bytes: fields.full_bytes,
            increments_bytes: fields.increments_bytes,
            chain_blocks: fields.chain_blocks,
        })
    }
}

/// On how many nodes a restore places the group. After a recovery, not all of them vote yet.
fn voters(membership: &Membership) -> u64 {
    membership.after_joint().members.iter().filter(|member| member.is_or_becomes_voter()).count()
        as u64
}
