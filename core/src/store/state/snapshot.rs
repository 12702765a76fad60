//! The state as a stream of bytes. `docs/internals/formats.md` describes it.
//!
//! Members that have applied the same entries write the same bytes, so their states can be
//! compared, in memory or on disk. The keys are in order, so a transfer or a backup finds the
//! blocks that have not changed.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, BufReader, BufWriter, Read, Write};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::StoreState;
use super::clock::{ClockSample, ReplicatedClock};
use super::idempotency::{IdempotencyTable, TxnReceipt, TxnReceipts};
use super::keyspace::{Keyspace, RevisionPin};
use super::leases::{Grant, Leases};
use super::map::StoreMap;
use super::record::{Allocation, KeyRecord};
use crate::deliberate::{Bug, is_on};
use crate::os::lock::RwLock;
use crate::store::command::{decode, encode};
use crate::store::status::operations_max;
use crate::store::{KEY_BYTES_MAX, LeaseId, Limits, RESULT_BYTES_MAX, Revision};
use crate::{Code, Error, Index, Result};

const MAGIC: &[u8; 16] = b"libraft store 1\n";
const FRAME_BYTES_MAX: usize = 2 * RESULT_BYTES_MAX;
const BUFFER_BYTES: usize = 256 << 10;
/// Writes wait for the lock of the state while about this much is collected.
const STEP_RECORDS: usize = 1024;
const STEP_BYTES: usize = 1 << 20;

/// All of a state but its keys, its leases and its idempotency keys.
#[derive(Serialize, Deserialize)]
pub(super) struct StateHeader {
    applied_index: Index,
    formation: [u8; 16],
    /// Those that 1.0.0-rc.1 has, in order.
    limits: [u64; 5],
    revision: Revision,
    compacted: Revision,
    last_lease: LeaseId,
    lock_barrier: LeaseId,
    keys_expired_through: Index,
    ticks: Vec<ClockSample>,
    #[serde(skip_serializing_if = "operations_max::is_default")]
    #[serde(deserialize_with = "operations_max::or_default")]
    operations_max: u64,
}

/// The state at one moment. The keys are not copied: their versions are pinned, and read later.
pub(in crate::store) struct StateSnapshot {
    header: StateHeader,
    leases: Vec<(LeaseId, Grant)>,
    receipts: TxnReceipts,
    _pin: RevisionPin,
}

/// A key, and the first of its revisions that is meant.
type VersionId = (Box<[u8]>, Revision);

impl StateHeader {
    pub fn of(state: &StoreState) -> StateHeader {
        let limits = state.limits;
        StateHeader {
            applied_index: state.applied_index,
            formation: state.formation,
            limits: [
                limits.quota_bytes,
                limits.history_ms,
                limits.idempotency_window_ms,
                limits.idempotency_bytes_max,
                limits.lock_ttl_ms_max,
            ],
            revision: state.keyspace.revision(),
            compacted: state.keyspace.compacted(),
            last_lease: state.leases.last_id(),
            lock_barrier: state.lock_barrier,
            keys_expired_through: state.idempotency.receipts().expired_through,
            ticks: state.clock.ticks().to_vec(),
            operations_max: limits.operations_max,
        }
    }

    /// `None` if it is malformed.
    pub fn into_state(
        self,
        keyspace: Keyspace,
        leases: BTreeMap<LeaseId, Grant>,
        receipts: Vec<TxnReceipt>,
    ) -> Option<StoreState> {
        let mut idempotency = IdempotencyTable::new(self.keys_expired_through);
        for receipt in receipts {
            if !is_on(Bug::RestoreWithoutIdempotencyKeys) {
                idempotency.record(receipt);
            }
        }
        let limits = Limits {
            quota_bytes: self.limits[0],
            history_ms: self.limits[1],
            idempotency_window_ms: self.limits[2],
            idempotency_bytes_max: self.limits[3],
            lock_ttl_ms_max: self.limits[4],
            operations_max: self.operations_max,
        };
        Some(StoreState {
            refused: Default::default(),
            keyspace,
            leases: Leases::restore(self.last_lease, leases),
            idempotency,
            clock: ReplicatedClock::restore(self.ticks)?,
            limits,
            applied_index: self.applied_index,
            formation: self.formation,
            lock_barrier: self.lock_barrier,
        })
    }
}

impl StateSnapshot {
    pub fn of(state: &StoreState) -> StateSnapshot {
        StateSnapshot {
            header: StateHeader::of(state),
            leases: state.leases.iter().collect(),
            receipts: state.idempotency.receipts().clone(),
            _pin: state.keyspace.pin(),
        }
    }

    /// `state` is the one that this was taken of. It may change meanwhile.
    pub fn write(self, state: &RwLock<StoreState>, writer: impl Write) -> io::Result<()> {
        let mut out = BufWriter::with_capacity(BUFFER_BYTES, writer);
        out.write_all(MAGIC)?;
        let mut next = Some(VersionId::default());
        while let Some(start) = next {
            let state = state.read();
            let mut records = Vec::new();
            next = self.collect(&state.keyspace, start, &mut records);
            state.keyspace.check().map_err(io::Error::other)?;
            drop(state);
            for record in &records {
                write_frame(&mut out, record.as_bytes())?;
            }
        }
        write_frame(&mut out, &[])?;
        write_section(&mut out, self.receipts.iter())?;
        write_section(&mut out, &self.leases)?;
        write_section(&mut out, [&self.header])?;
        out.flush()
    }

    /// Collects the next of the versions that reads at its revisions need, and their events with
    /// the previous items. Returns where the next step begins.
    fn collect(
        &self,
        keyspace: &Keyspace,
        (key, revision): VersionId,
        records: &mut Vec<KeyRecord>,
    ) -> Option<VersionId> {
        let StateHeader { compacted: oldest, revision: newest, .. } = self.header;
        let mut versions = keyspace.versions(&key, revision).enumerate().peekable();
        let mut bytes = 0;
        while let Some((examined, record)) = versions.next() {
            let next = versions.peek().map(|(_, next)| next);
            let is_compacted =
                |it: &Cow<KeyRecord>| it.key() == record.key() && it.mod_revision() < oldest;
            let is_needed = if is_compacted(&record) {
                !record.is_tombstone() && !next.is_some_and(is_compacted)
            } else {
                record.mod_revision() <= newest
            };
            if is_needed {
                bytes += record.size_bytes();
                records.push(keyspace.with_value(&record).into_owned());
            }
            if examined >= STEP_RECORDS || bytes >= STEP_BYTES {
                return next.map(|next| (next.key().into(), next.mod_revision()));
            }
        }
        None
    }
}

/// Writes the snapshot of a new store.
pub(super) fn write_empty(writer: impl Write) -> io::Result<()> {
    let state = RwLock::new(StoreState::default());
    let snapshot = StateSnapshot::of(&state.read());
    snapshot.write(&state, writer)
}

/// `map` is empty.
pub(super) fn restore(reader: impl Read, mut map: StoreMap) -> Result<StoreState> {
    let mut input = BufReader::with_capacity(BUFFER_BYTES, reader);
    let loaded = read_records(&mut input, &mut map);
    map.check()?;
    let state = loaded.and_then(|()| read_rest(&mut input, map));
    let state = state.map_err(|error| Error::rejected(Code::RestoreFailed, error.to_string()))?;
    state.keyspace.check().map(|()| state)
}

fn read_records(input: &mut impl Read, map: &mut StoreMap) -> io::Result<()> {
    let mut magic = Vec::new();
    input.by_ref().take(MAGIC.len() as u64).read_to_end(&mut magic)?;
    if magic != MAGIC {
        return Err(io::Error::other(
            "the snapshot was not written by this version of the store: start the group with the \
             state machine and the version that wrote it",
        ));
    }
    let is_in_memory = matches!(map, StoreMap::Memory(_));
    let allocation = if is_in_memory { Allocation::Lasting } else { Allocation::Brief };
    let mut frame = Vec::new();
    let mut last: Option<KeyRecord> = None;
    let mut read_next = || {
        if !read_frame(input, &mut frame)? {
            return Ok(None);
        }
        let record = KeyRecord::from_bytes(&frame, allocation).ok_or_else(malformed)?;
        let is_in_order = last.replace(record.clone()).is_none_or(|last| {
            (last.key(), last.mod_revision()) < (record.key(), record.mod_revision())
        });
        let is_valid = record.key().len() <= KEY_BYTES_MAX
            && (1..Revision::MAX).contains(&record.mod_revision());
        (is_in_order && is_valid).then_some(Some(record)).ok_or_else(malformed)
    };
    let mut result = Ok(());
    let mut next = || read_next().map_err(|error| result = Err(error)).ok()?;
    map.load_versions(&mut std::iter::from_fn(&mut next).fuse());
    result
}

fn read_rest(input: &mut impl Read, map: StoreMap) -> io::Result<StoreState> {
    let receipts = read_section(input)?;
    let leases = read_section::<(LeaseId, Grant)>(input)?.into_iter().collect();
    let header: StateHeader = read_section(input)?.pop().ok_or_else(malformed)?;
    let keyspace = Keyspace::restore(map, header.revision, header.compacted);
    header.into_state(keyspace, leases, receipts).ok_or_else(malformed)
}

fn write_section(
    out: &mut impl Write,
    values: impl IntoIterator<Item = impl Serialize>,
) -> io::Result<()> {
    for value in values {
        write_frame(out, &encode(&value))?;
    }
    write_frame(out, &[])
}

fn write_frame(out: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    out.write_all(&(bytes.len() as u32).to_le_bytes())?;
    out.write_all(bytes)
}

fn read_section<T: DeserializeOwned>(input: &mut impl Read) -> io::Result<Vec<T>> {
    let mut values = Vec::new();
    let mut frame = Vec::new();
    while read_frame(input, &mut frame)? {
        values.push(decode(&frame).ok_or_else(malformed)?);
    }
    Ok(values)
}

/// Returns false for the empty frame, which ends a section.
fn read_frame(input: &mut impl Read, frame: &mut Vec<u8>) -> io::Result<bool> {
    let mut length = [0; 4];
    input.read_exact(&mut length)?;
    let length = u32::from_le_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(malformed());
    }
    frame.resize(length, 0);
    input.read_exact(frame).map(|()| length > 0)
}

fn malformed() -> io::Error {
    io::Error::other("the snapshot of the store is malformed")
}
