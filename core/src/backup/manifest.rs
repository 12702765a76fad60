//! The manifest of a backup: its origin and the snapshot's manifest. See `docs/format.md`.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message as _;

use super::Backup;
use crate::directory::CLUSTER_BYTES_MAX;
use crate::machine::MachineKind;
use crate::replica::Membership;
use crate::snapshot::Manifest;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Uuid, FEATURE_LEVEL};

const MAGIC: &[u8; 8] = b"raft-bak";
/// The format version that this build writes, and the newest that it reads.
const FORMAT_VERSION: u32 = 1;
const HEAD_BYTES: usize = 12;
const CRC_BYTES: usize = 4;

/// Which group was backed up, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    /// The name of the cluster.
    pub(crate) cluster: String,
    /// Distinguishes the group from others with the same id.
    pub(crate) formation: Uuid,
    pub(crate) machine_kind: MachineKind,
    /// Seconds since the Unix epoch; 0 if unknown.
    pub(crate) made_at_seconds: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BackupManifest {
    pub(crate) origin: Origin,
    /// The number in its name, which orders the backups; 0 if unknown.
    pub(crate) number: u64,
    /// Total size of the blocks that this backup added to the archive.
    pub(crate) written_bytes: u64,
    pub(crate) snapshot: Manifest,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Fields {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(bytes = "bytes", tag = "2")]
    formation: Bytes,
    #[prost(uint32, tag = "3")]
    machine_kind: u32,
    #[prost(uint64, tag = "4")]
    made_at_seconds: u64,
    #[prost(uint64, tag = "5")]
    written_bytes: u64,
    #[prost(bytes = "bytes", tag = "6")]
    snapshot: Bytes,
    #[prost(uint64, tag = "7")]
    number: u64,
}

impl BackupManifest {
    pub(crate) fn backup(&self) -> Backup {
        let point = &self.snapshot.point;
        Backup {
            group_id: point.group_id,
            index: point.index,
            term: point.term,
            bytes: self.snapshot.stream_bytes,
            written_bytes: self.written_bytes,
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let fields = Fields {
            cluster: self.origin.cluster.clone(),
            formation: Bytes::copy_from_slice(&self.origin.formation.0),
            machine_kind: self.origin.machine_kind as u32,
            made_at_seconds: self.origin.made_at_seconds,
            written_bytes: self.written_bytes,
            snapshot: self.snapshot.encode().into(),
            number: self.number,
        };
        let mut bytes = Vec::with_capacity(HEAD_BYTES + fields.encoded_len() + CRC_BYTES);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&FORMAT_VERSION.to_le_bytes());
        bytes.extend_from_slice(&fields.encode_to_vec());
        let crc = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    }

    /// Decodes a manifest, and checks all that a restore requires of it, whatever the program.
    /// `place` names its object in error messages.
    ///
    /// **Errors**: `Corrupted`; `NewerFormat`.
    pub(super) fn decode(bytes: &[u8], place: &str) -> Result<BackupManifest> {
        let damaged = |what: &str| {
            let message =
                format!("{place} is damaged: {what}. Its backup is lost: use another one");
            Error::rejected(Code::Corrupted, message)
        };
        let newer = |what: String| {
            let message = format!(
                "{place} has {what}, which this libraft does not know: use the newer one that \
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
        let fields = Fields::decode(&body[HEAD_BYTES..])
            .map_err(|error| damaged(&format!("it cannot be decoded ({error})")))?;
        let snapshot = Manifest::decode(&fields.snapshot, place)?;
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
        let formation = Uuid::from_slice(&fields.formation);
        let formation = formation.ok_or_else(|| damaged("the formation has a wrong length"))?;
        let machine_kind = match fields.machine_kind {
            0 => MachineKind::InMemory,
            1 => MachineKind::Concurrent,
            2 => MachineKind::OnDisk,
            _ => return Err(damaged("there is no such kind of state machine")),
        };
        if fields.cluster.len() > CLUSTER_BYTES_MAX {
            return Err(damaged("the name of the cluster is too long"));
        }
        let Fields { cluster, made_at_seconds, written_bytes, number, .. } = fields;
        let origin = Origin { cluster, formation, machine_kind, made_at_seconds };
        Ok(BackupManifest { origin, number, written_bytes, snapshot })
    }
}
