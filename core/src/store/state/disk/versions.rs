//! The map of a store on disk.
//!
//! A key's current version is in `Live`, so a read of the present passes over no history. Its other
//! versions are in `Past`, and large values in `Values`. A row of `Changes` describes both of its
//! versions without their values, so neither a watcher nor a sweep has to look them up.

use std::borrow::Cow;
use std::ops::Bound::{self, Excluded, Included, Unbounded};

use super::tables::TableName::{self, Attached, Changes, Live, Past, Values};
use super::tables::{Row, RowBounds, Tables};
use crate::Bytes;
use crate::store::command::{decode_borrowed, encode};
use crate::store::state::history::KeyChange;
use crate::store::state::map::{KeyBounds, KeyMap, Records, Sweep, precedes};
use crate::store::state::record::{Allocation, KeyRecord, RecordHeader};
use crate::store::{Cursor, LeaseId, Revision, copied};

/// A longer value lies apart from its key.
const INLINE_BYTES_MAX: usize = 512;
/// A value is cut into rows that nearly fill this, since redb rounds a page up to a power of two.
const CHUNK_PAGE_BYTES: usize = 64 << 10;
const CHUNK_MARGIN_BYTES: usize = 128;
/// How many changes are read at a time, before they are rewritten or removed.
const STEP_CHANGES: usize = 256;

/// A change's `bytes_before`, its key, and the rows of its versions.
type ChangeRow<'a> = (u64, &'a [u8], &'a [u8], Option<&'a [u8]>);

impl KeyMap for Tables {
    fn current(&self, key: &[u8]) -> Option<Cow<'_, KeyRecord>> {
        self.get(Live, (key, 0), |row| Cow::Owned(KeyRecord::from_row(key, row)))
    }

    fn with_value<'a>(&self, record: &'a KeyRecord) -> Cow<'a, KeyRecord> {
        if record.has_value() {
            return Cow::Borrowed(record);
        }
        let whole = self.read_value(record).filter(|it| it.value_bytes() == record.value_bytes());
        Cow::Owned(whole.unwrap_or_else(|| {
            self.report_damage("a value is missing");
            record.with_value(&[])
        }))
    }

    fn keys<'a>(&'a self, bounds: &'a KeyBounds, revision: Option<Revision>) -> Records<'a> {
        let is_reverse = bounds.is_reverse;
        let (start, end) = bounds.as_slices();
        let live = self.records(Live, all_rows(start, end), is_reverse);
        let Some(revision) = revision else { return Box::new(live.map(Cow::Owned)) };
        let mut live = live.peekable();
        // One of the versions of the next key in `Past`. A key may have millions.
        let mut past = self.records(Past, all_rows(start, end), is_reverse).next();
        Box::new(std::iter::from_fn(move || {
            let is_next = |it: &mut KeyRecord| {
                live.peek().is_none_or(|live| !precedes(live.key(), it.key(), is_reverse))
            };
            let Some(any) = past.take_if(is_next) else { return live.next().map(Cow::Owned) };
            let key = any.key();
            let rest = if is_reverse {
                all_rows(start, Excluded(key))
            } else {
                all_rows(Excluded(key), end)
            };
            past = self.records(Past, rest, is_reverse).next();
            let current = live.next_if(|it| it.key() == key).filter(|it| it.exists_at(revision));
            let through = (Included((key, 0)), Included((key, revision)));
            let found = current.or_else(|| self.records(Past, through, true).next());
            Some(Cow::Owned(found.unwrap_or(any)))
        }))
    }

    fn versions<'a>(&'a self, key: &'a [u8], revision: Revision) -> Records<'a> {
        let live = self.records(Live, (Included((key, 0)), Unbounded), false);
        let is_earlier = move |it: &KeyRecord| it.key() == key && it.mod_revision() < revision;
        let mut live = live.skip_while(is_earlier).peekable();
        let mut past = self.records(Past, (Included((key, revision)), Unbounded), false).peekable();
        Box::new(std::iter::from_fn(move || {
            let earlier = past.next_if(|it| live.peek().is_none_or(|live| it.key() <= live.key()));
            earlier.or_else(|| live.next()).map(Cow::Owned)
        }))
    }

    fn visit_changes(&self, from: Cursor, visit: &mut dyn FnMut(&KeyChange) -> bool) {
        self.changes_from(from).all(|change| visit(&change));
    }

    fn keys_of(&self, lease: LeaseId) -> Box<dyn Iterator<Item = Bytes> + '_> {
        let prefix = lease.to_be_bytes();
        let rows = self.rows(Attached, (Included((&prefix, 0)), Unbounded), false);
        Box::new(rows.map_while(move |row| row.key().0.strip_prefix(&prefix).map(copied)))
    }

    fn set_attached(&mut self, lease: LeaseId, key: &[u8], is_attached: bool) {
        let name = [&lease.to_be_bytes(), key].concat();
        if is_attached {
            self.insert(Attached, (&name, 0), &[]);
        } else {
            self.remove(Attached, (&name, 0));
        }
    }

    fn push(
        &mut self,
        key: &[u8],
        value: &[u8],
        header: &dyn Fn(Option<&KeyRecord>) -> RecordHeader,
        bytes_before: u64,
    ) -> KeyChange {
        let previous = self.current(key).map(Cow::into_owned);
        let record = KeyRecord::new(header(previous.as_ref()), key, value, Allocation::Brief);
        if let Some(previous) = &previous {
            self.insert_version(Past, previous);
        }
        if record.is_tombstone() {
            self.remove(Live, (key, 0));
        }
        self.insert_version(if record.is_tombstone() { Past } else { Live }, &record);
        let change = KeyChange { record, previous, bytes_before };
        self.insert_change(&change);
        change
    }

    fn pop(&mut self) -> Option<KeyChange> {
        let change = self.change_of(self.rows(Changes, (Unbounded, Unbounded), true).next()?)?;
        let key = change.record.key();
        self.remove_change(&change);
        self.remove_version(&change.record);
        self.remove(Live, (key, 0));
        if let Some(revision) = change.previous.as_ref().map(KeyRecord::mod_revision) {
            let row = self.get(Past, (key, revision), <[u8]>::to_vec)?;
            self.remove(Past, (key, revision));
            self.insert(Live, (key, 0), &row);
        }
        Some(change)
    }

    /// A change whose version a pin needs keeps its row, and is met again once it is below the
    /// floor. So a slow reader keeps at most one further state.
    fn sweep(&mut self, sweep: &Sweep) {
        let floor = sweep.floor();
        let step = sweep.changes.clamp(1, STEP_CHANGES);
        let mut count = 0;
        let mut bytes = 0;
        while count < sweep.changes || bytes < sweep.bytes {
            let mut changes = self.changes_before(floor, Cursor::after(0), step);
            if changes.is_empty() && floor < sweep.compacted {
                changes = self.changes_before(sweep.compacted, self.unswept, step);
            }
            if changes.is_empty() {
                return;
            }
            for change in changes {
                self.unswept = self.unswept.max(following(&change));
                count += 1;
                bytes += change.history_bytes() + change.record.key().len() as u64;
                self.free(&change, sweep);
            }
        }
    }

    fn load_versions(&mut self, records: &mut dyn Iterator<Item = KeyRecord>) {
        let mut records = records.peekable();
        while let (Some(record), Ok(())) = (records.next(), self.check()) {
            let is_superseded = records.peek().is_some_and(|next| next.key() == record.key());
            let table = if is_superseded || record.is_tombstone() { Past } else { Live };
            self.insert_version(table, &record);
            // The file is not in use yet. This only bounds the transaction.
            if self.is_commit_due() {
                self.commit_durably();
            }
        }
    }

    fn load_change(&mut self, change: KeyChange) {
        self.insert_change(&change);
    }

    fn sum_changes(&mut self) -> u64 {
        let mut total_bytes = 0;
        let mut from = Cursor::after(0);
        loop {
            let changes = Vec::from_iter(self.changes_from(from).take(STEP_CHANGES));
            let Some(last) = changes.last() else { return total_bytes };
            from = following(last);
            for change in changes {
                let change = KeyChange { bytes_before: total_bytes, ..change };
                total_bytes += change.history_bytes();
                self.insert_change(&change);
            }
        }
    }
}

impl Tables {
    fn records(
        &self,
        table: TableName,
        bounds: RowBounds,
        is_reverse: bool,
    ) -> impl Iterator<Item = KeyRecord> + use<'_> {
        let rows = self.rows(table, bounds, is_reverse);
        rows.map(|row| KeyRecord::from_row(row.key().0, row.value()))
    }

    fn read_value(&self, record: &KeyRecord) -> Option<KeyRecord> {
        let key = record.key();
        let revision = record.mod_revision();
        if record.value_bytes() <= INLINE_BYTES_MAX {
            let current = self.current(key).filter(|it| it.mod_revision() == revision);
            let past = || self.get(Past, (key, revision), |row| KeyRecord::from_row(key, row));
            return current.map(Cow::into_owned).or_else(past);
        }
        let name = value_name(record);
        let rows = self.rows(Values, all_rows(Included(&name), Included(&name)), false);
        let rows = Vec::from_iter(rows);
        Some(record.with_value(&Vec::from_iter(rows.iter().map(Row::value))))
    }

    /// If the record lacks its value, that is stored already.
    fn insert_version(&mut self, table: TableName, record: &KeyRecord) {
        let number = if let Live = table { 0 } else { record.mod_revision() };
        self.insert(table, (record.key(), number), &record.to_row(INLINE_BYTES_MAX));
        if record.has_value() && record.value_bytes() > INLINE_BYTES_MAX {
            let name = value_name(record);
            for (number, chunk) in (0..).zip(record.value().chunks(chunk_bytes(record))) {
                self.insert(Values, (&name, number), chunk);
            }
        }
    }

    /// Frees the version that a compacted change has superseded, and then the change itself.
    fn free(&mut self, change: &KeyChange, sweep: &Sweep) {
        let KeyChange { record, previous, .. } = change;
        let revision = record.mod_revision();
        if let Some(previous) = previous {
            if sweep.is_pinned(previous.mod_revision(), revision) {
                return;
            }
            self.remove_version(previous);
        }
        if record.is_tombstone() {
            let earlier = (Included((record.key(), 0)), Excluded((record.key(), revision)));
            let hides_pinned = revision >= sweep.floor()
                && self.records(Past, earlier, true).next().is_some_and(|it| !it.is_tombstone());
            if hides_pinned {
                return;
            }
            self.remove_version(record);
        }
        self.remove_change(change);
    }

    /// Removes it from `Past`, and its value from `Values`.
    fn remove_version(&mut self, record: &KeyRecord) {
        self.remove(Past, (record.key(), record.mod_revision()));
        if record.value_bytes() > INLINE_BYTES_MAX {
            let name = value_name(record);
            for number in 0..record.value_bytes().div_ceil(chunk_bytes(record)) {
                self.remove(Values, (&name, number as u64));
            }
        }
    }

    fn changes_from(&self, from: Cursor) -> impl Iterator<Item = KeyChange> + '_ {
        let start = Included((&from.revision.to_be_bytes()[..], from.position.into()));
        self.rows(Changes, (start, Unbounded), false).map_while(|row| self.change_of(row))
    }

    fn changes_before(&self, revision: Revision, from: Cursor, count: usize) -> Vec<KeyChange> {
        let changes = self.changes_from(from).take(count);
        changes.take_while(|change| change.record.mod_revision() < revision).collect()
    }

    fn change_of(&self, row: Row) -> Option<KeyChange> {
        let Some((bytes_before, key, record, previous)) = decode_borrowed::<ChangeRow>(row.value())
        else {
            self.report_damage("a change is malformed");
            return None;
        };
        let previous = previous.map(|row| KeyRecord::from_row(key, row));
        Some(KeyChange { record: KeyRecord::from_row(key, record), previous, bytes_before })
    }

    fn insert_change(&mut self, change: &KeyChange) {
        let Cursor { revision, position } = change.cursor();
        let record = change.record.to_row(0);
        let previous = change.previous.as_ref().map(|previous| previous.to_row(0));
        let row: ChangeRow =
            (change.bytes_before, change.record.key(), &record, previous.as_deref());
        self.insert(Changes, (&revision.to_be_bytes(), position.into()), &encode(&row));
    }

    fn remove_change(&mut self, change: &KeyChange) {
        let Cursor { revision, position } = change.cursor();
        self.remove(Changes, (&revision.to_be_bytes(), position.into()));
    }
}

/// The place just after it.
fn following(change: &KeyChange) -> Cursor {
    let cursor = change.cursor();
    Cursor { position: cursor.position + 1, ..cursor }
}

/// The rows of these keys, whatever their numbers.
fn all_rows<'a>(start: Bound<&'a [u8]>, end: Bound<&'a [u8]>) -> RowBounds<'a> {
    let number = |is_last| if is_last { u64::MAX } else { 0 };
    let first = number(matches!(start, Excluded(_)));
    let last = number(matches!(end, Included(_)));
    (start.map(|key| (key, first)), end.map(|key| (key, last)))
}

/// It begins with the key, so a scan and a snapshot read the values nearly in order.
fn value_name(record: &KeyRecord) -> Vec<u8> {
    [record.key(), &record.mod_revision().to_be_bytes()].concat()
}

fn chunk_bytes(record: &KeyRecord) -> usize {
    CHUNK_PAGE_BYTES - CHUNK_MARGIN_BYTES - record.key().len()
}
