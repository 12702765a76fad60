//! The state of a group as derived from its records: everything except the entries themselves.

use bytes::Bytes;

use super::codec::{DecodedRecord, EntriesHeader, FieldReader, put_varint};
use super::record::{HardState, LogId, Record, RecoveredGroup};
use crate::types::ids::{GroupId, Term, Uuid};

impl RecoveredGroup {
    pub(crate) fn new(log_id: LogId, group_id: GroupId) -> RecoveredGroup {
        RecoveredGroup {
            log_id,
            group_id,
            hard_state: HardState::default(),
            membership_index: 0,
            membership: Bytes::new(),
            meta: Bytes::new(),
            compacted_index: 0,
            compacted_term: 0,
            last_index: 0,
            terms: Vec::new(),
            unrestored: None,
        }
    }

    /// Whether the state can be rebuilt from the log alone. A log that begins at index 1 has every
    /// entry of its group: see `docs/internals/formats.md`.
    pub(crate) fn has_whole_log(&self) -> bool {
        self.compacted_index <= 1 && self.unrestored.is_none()
    }

    /// The term of the last entry, or of the compacted one if the log is empty.
    pub fn last_term(&self) -> Term {
        self.terms.last().map_or(self.compacted_term, |(term, _)| *term)
    }

    /// Applies a record. `None` if it cannot follow the records before it.
    pub(super) fn fold(&mut self, change: &DecodedRecord) -> Option<()> {
        match change {
            DecodedRecord::Entries(header) => self.fold_entries(*header)?,
            DecodedRecord::HardState(state) => self.hard_state = *state,
            DecodedRecord::Membership { index, membership } => {
                self.membership_index = *index;
                self.membership = membership.clone();
            }
            DecodedRecord::Meta(meta) => self.meta = meta.clone(),
            DecodedRecord::Compact { index, term } if *index > self.compacted_index => {
                self.compacted_index = *index;
                self.compacted_term = *term;
                self.last_index = self.last_index.max(*index);
                self.trim_terms();
            }
            DecodedRecord::Reset { index, term, membership, snapshot, hard_state } => {
                self.compacted_index = *index;
                self.compacted_term = *term;
                self.last_index = *index;
                self.terms.clear();
                self.membership_index = *index;
                self.membership = membership.clone();
                self.hard_state = *hard_state;
                self.unrestored = Some((*snapshot, *index));
            }
            DecodedRecord::Restoring { snapshot, index } => {
                self.unrestored = Some((*snapshot, *index))
            }
            DecodedRecord::Restored { snapshot } => {
                if self.unrestored.is_some_and(|(unrestored, _)| unrestored == *snapshot) {
                    self.unrestored = None;
                }
            }
            DecodedRecord::Compact { .. }
            | DecodedRecord::Created { .. }
            | DecodedRecord::Removed
            | DecodedRecord::Seal => {}
        }
        Some(())
    }

    /// Applies a record that was just appended, so that a stopped group can restart from the
    /// current contents of its log. A record that cannot follow the ones before it is ignored here,
    /// because the log itself reports it.
    pub(crate) fn note(&mut self, record: &Record) {
        let change = match record {
            Record::Entries(entries) => {
                // The entries of one record nearly always have the same term, so there is one run.
                for run in entries.chunk_by(|entry, next| entry.term == next.term) {
                    let first = run[0].index;
                    let term = run[0].term;
                    let count = run.len() as u32;
                    let _ = self.fold_entries(EntriesHeader { first, term, count });
                }
                return;
            }
            Record::HardState(state) => DecodedRecord::HardState(*state),
            Record::Membership { index, membership } => {
                DecodedRecord::Membership { index: *index, membership: membership.clone() }
            }
            Record::Meta(meta) => DecodedRecord::Meta(meta.clone()),
            Record::Compact { index, term } => {
                DecodedRecord::Compact { index: *index, term: *term }
            }
            Record::Reset { index, term, membership, snapshot, hard_state } => {
                DecodedRecord::Reset {
                    index: *index,
                    term: *term,
                    membership: membership.clone(),
                    snapshot: *snapshot,
                    hard_state: *hard_state,
                }
            }
            Record::Restored { snapshot } => DecodedRecord::Restored { snapshot: *snapshot },
            Record::Restoring { snapshot, index } => {
                DecodedRecord::Restoring { snapshot: *snapshot, index: *index }
            }
        };
        let _ = self.fold(&change);
    }

    fn fold_entries(&mut self, header: EntriesHeader) -> Option<()> {
        let first = header.first.max(self.compacted_index + 1);
        if first > self.last_index + 1 {
            return None;
        }
        self.terms.retain(|(_, from)| *from < first);
        if first <= header.last() && self.terms.last().is_none_or(|(term, _)| *term != header.term)
        {
            // Most of many groups have a single term.
            self.terms.reserve_exact(usize::from(self.terms.is_empty()));
            self.terms.push((header.term, first));
        }
        self.last_index = header.last().max(first - 1);
        Some(())
    }

    fn trim_terms(&mut self) {
        let first = self.compacted_index + 1;
        let passed = self.terms.partition_point(|(_, from)| *from <= first);
        self.terms.drain(..passed.saturating_sub(1));
        if first > self.last_index {
            self.terms.clear();
        } else if let Some((_, from)) = self.terms.first_mut() {
            *from = (*from).max(first);
        }
    }

    /// The row that the checkpoint keeps for the group.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut row = Vec::with_capacity(128 + self.membership.len() + self.meta.len());
        let (snapshot, snapshot_index) = self.unrestored.unwrap_or((Uuid::NIL, 0));
        for number in [
            self.group_id,
            self.hard_state.term,
            self.hard_state.vote.raw(),
            self.hard_state.commit,
            self.compacted_index,
            self.compacted_term,
            self.last_index,
            self.membership_index,
            snapshot_index,
        ] {
            row.extend_from_slice(&number.to_le_bytes());
        }
        row.push(u8::from(self.unrestored.is_some()));
        row.extend_from_slice(&snapshot.0);
        for bytes in [&self.membership, &self.meta] {
            put_varint(&mut row, bytes.len() as u64);
            row.extend_from_slice(bytes);
        }
        put_varint(&mut row, self.terms.len() as u64);
        for (term, from) in &self.terms {
            put_varint(&mut row, *term);
            put_varint(&mut row, *from);
        }
        row
    }

    pub(super) fn decode(log_id: LogId, row: &[u8]) -> Option<RecoveredGroup> {
        let mut fields = FieldReader(row);
        let mut group = RecoveredGroup::new(log_id, fields.u64()?);
        group.hard_state = fields.hard_state()?;
        group.compacted_index = fields.u64()?;
        group.compacted_term = fields.u64()?;
        group.last_index = fields.u64()?;
        group.membership_index = fields.u64()?;
        let snapshot_index = fields.u64()?;
        let is_unrestored = fields.u8()? != 0;
        let snapshot = fields.uuid()?;
        group.unrestored = is_unrestored.then_some((snapshot, snapshot_index));
        for bytes in [&mut group.membership, &mut group.meta] {
            let length = usize::try_from(fields.varint()?).ok()?;
            *bytes = Bytes::copy_from_slice(fields.bytes(length)?);
        }
        for _ in 0..fields.varint()? {
            group.terms.push((fields.varint()?, fields.varint()?));
        }
        fields.0.is_empty().then_some(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ids::RaftId;

    fn entries(first: u64, term: u64, count: u32) -> DecodedRecord {
        DecodedRecord::Entries(EntriesHeader { first, term, count })
    }

    fn folded(changes: &[DecodedRecord]) -> RecoveredGroup {
        let mut group = RecoveredGroup::new(1, 7);
        for change in changes {
            group.fold(change).unwrap();
        }
        group
    }

    #[test]
    fn terms_follow_appends_truncations_and_compactions() {
        let mut group = folded(&[entries(1, 1, 10), entries(11, 3, 10), entries(16, 4, 1)]);
        assert_eq!((group.last_index, &group.terms[..]), (16, &[(1, 1), (3, 11), (4, 16)][..]));
        group.fold(&DecodedRecord::Compact { index: 12, term: 3 });
        assert_eq!(group.terms, [(3, 13), (4, 16)]);
        group.fold(&DecodedRecord::Compact { index: 16, term: 4 });
        assert_eq!((group.last_index, group.terms.len()), (16, 0));
        assert!(group.fold(&entries(18, 4, 1)).is_none(), "a gap");
        group.fold(&DecodedRecord::Compact { index: 30, term: 5 });
        assert_eq!((group.compacted_index, group.last_index), (30, 30));
    }

    #[test]
    fn a_row_comes_back_as_it_was_and_a_cut_one_is_refused() {
        let snapshot = Uuid([9; 16]);
        let hard_state = HardState { term: 5, vote: RaftId::new(2), commit: 9 };
        let membership = Bytes::from_static(b"members");
        let reset = DecodedRecord::Reset { index: 9, term: 4, membership, snapshot, hard_state };
        let meta = DecodedRecord::Meta(Bytes::from_static(b"meta"));
        let group = folded(&[reset, meta, entries(10, 5, 3), entries(12, 6, 1)]);
        let row = group.encode();
        let decoded = RecoveredGroup::decode(1, &row).unwrap();
        assert_eq!(format!("{decoded:?}"), format!("{group:?}"));
        for length in 0..row.len() {
            assert!(RecoveredGroup::decode(1, &row[..length]).is_none(), "{length}");
        }
    }
}
