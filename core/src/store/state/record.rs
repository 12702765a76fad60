//! One version of one key, in contiguous bytes.

use triomphe::ThinArc;

use crate::Bytes;
use crate::os::slabs::SlabSlot;
use crate::store::{Cursor, Item, LeaseId, Revision};

// The header, little-endian. The key and the value follow it. Snapshots have the same bytes.
const CREATE_REVISION: usize = 0;
const MOD_REVISION: usize = 8;
const VERSION: usize = 16;
const LEASE: usize = 24;
const POSITION: usize = 32;
const KEY_LENGTH: usize = 36;
const HEADER_BYTES: usize = 40;
/// A bit in the last byte of the key's length: the value's length stands in place of the value. No
/// record of a snapshot has it.
const LACKS_VALUE: u8 = 0x80;

/// What a version costs besides its bytes: its header, its allocations, and its places in the index
/// and the history. It decides results, so it is part of the format.
const OVERHEAD_BYTES: u64 = 200;

/// See [`Allocation::Lasting`].
const INLINE_BYTES_MAX: usize = 512;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Allocation {
    /// A long record lies in a slab, so that its memory returns to the system after a compaction.
    Lasting,
    /// It is on its way to or from a file.
    Brief,
}

/// An immutable version. The index, the history, snapshots and readers share it. The pointer is
/// one word, since there are about three of them for each version.
#[derive(Clone)]
pub(in crate::store) struct KeyRecord(ThinArc<Option<SlabSlot>, u8>);

/// The numbers of a record. Version 0 marks a deletion.
#[derive(Clone, Copy, Default)]
pub(super) struct RecordHeader {
    pub create_revision: Revision,
    pub mod_revision: Revision,
    pub version: u64,
    pub lease: LeaseId,
    /// Orders the changes of one revision.
    pub position: u32,
}

impl KeyRecord {
    pub(super) fn new(
        header: RecordHeader,
        key: &[u8],
        value: &[u8],
        allocation: Allocation,
    ) -> KeyRecord {
        let numbers = [header.create_revision, header.mod_revision, header.version, header.lease];
        let [create_revision, mod_revision, version, lease] = numbers.map(u64::to_le_bytes);
        let [position, length] = [header.position, key.len() as u32].map(u32::to_le_bytes);
        let parts: [&[u8]; 8] =
            [&create_revision, &mod_revision, &version, &lease, &position, &length, key, value];
        KeyRecord::of_parts(&parts, allocation)
    }

    /// `None` if `bytes` are not those of a record.
    pub(super) fn from_bytes(bytes: &[u8], allocation: Allocation) -> Option<KeyRecord> {
        let record =
            (bytes.len() > HEADER_BYTES).then(|| KeyRecord::of_parts(&[bytes], allocation))?;
        (record.has_value() && record.key_end() <= bytes.len()).then_some(record)
    }

    /// Undoes [`KeyRecord::to_row`].
    pub(super) fn from_row(key: &[u8], row: &[u8]) -> KeyRecord {
        let (header, value) = row.split_at(HEADER_BYTES);
        KeyRecord::of_parts(&[header, key, value], Allocation::Brief)
    }

    /// Its bytes without the key. A value of more than `value_bytes_max` is left out.
    pub(super) fn to_row(&self, value_bytes_max: usize) -> Vec<u8> {
        let header = &self.as_bytes()[..HEADER_BYTES];
        if self.value_bytes() <= value_bytes_max {
            return [header, &self.as_bytes()[self.key_end()..]].concat();
        }
        let mut row = [header, &(self.value_bytes() as u32).to_le_bytes()].concat();
        row[HEADER_BYTES - 1] |= LACKS_VALUE;
        row
    }

    /// The same version, with the value that it lacks.
    pub(super) fn with_value(&self, parts: &[&[u8]]) -> KeyRecord {
        let mut header: [u8; HEADER_BYTES] = self.field(0);
        header[HEADER_BYTES - 1] &= !LACKS_VALUE;
        KeyRecord::of_parts(&[&[&header, self.key()], parts].concat(), Allocation::Brief)
    }

    pub fn has_value(&self) -> bool {
        self.as_bytes()[HEADER_BYTES - 1] & LACKS_VALUE == 0
    }

    pub fn as_bytes(&self) -> &[u8] {
        self.0.header.header.as_deref().unwrap_or(&self.0.slice)
    }

    pub fn key(&self) -> &[u8] {
        &self.as_bytes()[HEADER_BYTES..self.key_end()]
    }

    pub fn value(&self) -> &[u8] {
        assert!(self.has_value(), "a value is read from its map first");
        &self.as_bytes()[self.key_end()..]
    }

    pub fn value_bytes(&self) -> usize {
        if self.has_value() {
            return self.as_bytes().len() - self.key_end();
        }
        u32::from_le_bytes(self.field(self.key_end())) as usize
    }

    /// Its length with the value.
    pub fn size_bytes(&self) -> usize {
        self.key_end() + self.value_bytes()
    }

    pub fn create_revision(&self) -> Revision {
        u64::from_le_bytes(self.field(CREATE_REVISION))
    }

    pub fn mod_revision(&self) -> Revision {
        u64::from_le_bytes(self.field(MOD_REVISION))
    }

    pub fn version(&self) -> u64 {
        u64::from_le_bytes(self.field(VERSION))
    }

    pub fn lease(&self) -> LeaseId {
        u64::from_le_bytes(self.field(LEASE))
    }

    /// The place just before its change.
    pub fn cursor(&self) -> Cursor {
        let position = u32::from_le_bytes(self.field(POSITION));
        Cursor { revision: self.mod_revision().saturating_sub(1), position }
    }

    /// Whether a read at `revision` sees it, unless it has been superseded by then.
    pub fn exists_at(&self, revision: Revision) -> bool {
        !self.is_tombstone() && self.mod_revision() <= revision
    }

    pub fn is_tombstone(&self) -> bool {
        self.version() == 0
    }

    /// What it counts toward the quota. The index has a second copy of the key.
    pub fn cost_bytes(&self) -> u64 {
        OVERHEAD_BYTES + (2 * self.key().len() + self.value_bytes()) as u64
    }

    /// The key and the value are not copied.
    pub fn to_item(&self, keys_only: bool) -> Item {
        assert!(keys_only || self.has_value(), "a value is read from its map first");
        let mut key = Bytes::from_owner(self.clone()).slice(HEADER_BYTES..);
        let value = key.split_off(self.key().len());
        Item {
            key,
            value: if keys_only { Bytes::new() } else { value },
            create_revision: self.create_revision(),
            mod_revision: self.mod_revision(),
            version: self.version(),
            lease: self.lease(),
        }
    }

    fn of_parts(parts: &[&[u8]], allocation: Allocation) -> KeyRecord {
        let is_long = parts.iter().map(|part| part.len()).sum::<usize>() > INLINE_BYTES_MAX;
        let needs_slab = is_long && allocation == Allocation::Lasting;
        let slot = needs_slab.then(|| SlabSlot::new(parts)).flatten();
        let inline = if slot.is_some() { Vec::new() } else { parts.concat() };
        KeyRecord(ThinArc::from_header_and_slice(slot, &inline))
    }

    fn key_end(&self) -> usize {
        let mut length: [u8; 4] = self.field(KEY_LENGTH);
        length[3] &= !LACKS_VALUE;
        HEADER_BYTES + u32::from_le_bytes(length) as usize
    }

    fn field<const N: usize>(&self, offset: usize) -> [u8; N] {
        let mut field = [0; N];
        field.copy_from_slice(&self.as_bytes()[offset..offset + N]);
        field
    }
}

impl AsRef<[u8]> for KeyRecord {
    fn as_ref(&self) -> &[u8] {
        self.as_bytes()
    }
}
