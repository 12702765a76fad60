//! Ranges of keys, and reads of them.

use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::{Page, Revision, copied, invalid, quoted};
use crate::{Bytes, Code, Error, Result};

/// The maximum length of a key, and of an idempotency key.
pub const KEY_BYTES_MAX: usize = 8 << 10;

/// A set of adjacent keys. Keys are compared as bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyRange {
    /// Exactly this key.
    Key(Bytes),
    /// The keys that start with this prefix. An empty prefix selects all keys.
    Prefix(Bytes),
    /// The keys from the first, inclusive, to the second, exclusive.
    Between(Bytes, Bytes),
    /// This key and all greater ones.
    From(Bytes),
}

impl KeyRange {
    /// Exactly this key.
    pub fn key(key: impl AsRef<[u8]>) -> KeyRange {
        KeyRange::Key(copied(key))
    }

    /// The keys that start with `prefix`.
    pub fn prefix(prefix: impl AsRef<[u8]>) -> KeyRange {
        KeyRange::Prefix(copied(prefix))
    }

    /// The keys from `start`, inclusive, to `end`, exclusive.
    pub fn between(start: impl AsRef<[u8]>, end: impl AsRef<[u8]>) -> KeyRange {
        KeyRange::Between(copied(start), copied(end))
    }

    /// `start` and all greater keys.
    pub fn starting_at(start: impl AsRef<[u8]>) -> KeyRange {
        KeyRange::From(copied(start))
    }

    /// All keys.
    pub fn all() -> KeyRange {
        KeyRange::Prefix(Bytes::new())
    }

    /// Whether `key` is in the range.
    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            KeyRange::Key(only) => key == only,
            KeyRange::Prefix(prefix) => key.starts_with(prefix),
            KeyRange::Between(start, end) => &start[..] <= key && key < &end[..],
            KeyRange::From(start) => &start[..] <= key,
        }
    }

    /// No key of the range is smaller.
    pub fn start(&self) -> &[u8] {
        let (KeyRange::Key(start)
        | KeyRange::Prefix(start)
        | KeyRange::Between(start, _)
        | KeyRange::From(start)) = self;
        start
    }

    /// Its start, which is inclusive, and its end.
    pub(super) fn bounds(&self) -> (Bytes, Bound<Bytes>) {
        match self.clone() {
            KeyRange::Key(key) => (key.clone(), Bound::Included(key)),
            KeyRange::Prefix(prefix) => {
                let last = prefix.iter().rposition(|byte| *byte < u8::MAX);
                let end = last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat().into());
                (prefix, end.map_or(Bound::Unbounded, Bound::Excluded))
            }
            KeyRange::Between(start, end) => (start, Bound::Excluded(end)),
            KeyRange::From(start) => (start, Bound::Unbounded),
        }
    }

    /// The part of the range that is read after `key`, which is in it.
    pub(super) fn after(&self, key: &[u8], is_reverse: bool) -> KeyRange {
        let next = Bytes::from([key, &[0]].concat());
        match self.bounds() {
            (start, _) if is_reverse => KeyRange::Between(start, copied(key)),
            (_, Bound::Included(_)) => KeyRange::Between(next.clone(), next),
            (_, Bound::Excluded(end)) => KeyRange::Between(next, end),
            (_, Bound::Unbounded) => KeyRange::From(next),
        }
    }

    pub(super) fn check(&self) -> Result<()> {
        // A page continues at its last key followed by a zero byte.
        let check_bound = |bound: &[u8]| check_length("a bound", bound, KEY_BYTES_MAX + 1);
        match self {
            KeyRange::Key(key) => check_key(key),
            KeyRange::Prefix(bound) | KeyRange::From(bound) => check_bound(bound),
            KeyRange::Between(start, end) if start > end => Err(invalid(format!(
                "the range starts at {}, after its end {}: swap them",
                quoted(start),
                quoted(end)
            ))),
            KeyRange::Between(start, end) => check_bound(start).and(check_bound(end)),
        }
    }
}

/// A read of a range. By default it is linearizable, and returns every item with its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "EncodedQuery", into = "EncodedQuery")]
#[non_exhaustive]
pub struct Query {
    /// The keys to read.
    pub range: KeyRange,
    /// Reads the keys as they were at this revision. 0 means the current one.
    pub revision: Revision,
    /// Returns at most this many items. 0 means no limit.
    pub limit: u64,
    /// Omits the values.
    pub keys_only: bool,
    /// Also counts the keys beyond the limit, which takes time in proportion to their number.
    pub count: bool,
    /// Reads what this member has applied, without asking the leader. The result may be stale, and
    /// after a restart older than an earlier one. Ignored within a transaction.
    pub local: bool,
    /// Returns the items in descending order, so that a limit keeps the last keys of the range.
    pub reverse: bool,
}

/// `local` and `reverse` share one field, because logs hold queries with these bytes.
#[derive(Serialize, Deserialize)]
struct EncodedQuery {
    range: KeyRange,
    revision: Revision,
    limit: u64,
    keys_only: bool,
    count: bool,
    mode: QueryMode,
}

#[derive(Serialize, Deserialize)]
enum QueryMode {
    Forward,
    LocalForward,
    Reverse,
    LocalReverse,
}

impl Query {
    /// A linearizable read of all items in `range`.
    pub fn new(range: KeyRange) -> Query {
        Query {
            range,
            revision: 0,
            limit: 0,
            keys_only: false,
            count: false,
            local: false,
            reverse: false,
        }
    }

    internal! {
        /// The query for what follows `page`, which is a part of this one's answer. `None` if
        /// nothing does.
        fn after(&self, page: &Page) -> Option<Query> {
            let count = page.items.len() as u64;
            if !page.more || count == self.limit {
                return None;
            }
            let last = page.items.last()?;
            Some(Query {
                range: self.range.after(&last.key, self.reverse),
                revision: if self.revision == 0 { page.revision } else { self.revision },
                limit: self.limit.saturating_sub(count),
                count: false,
                ..self.clone()
            })
        }
    }

    /// Sets `revision`.
    pub fn with_revision(self, revision: Revision) -> Query {
        Query { revision, ..self }
    }

    /// Sets `limit`.
    pub fn with_limit(self, limit: u64) -> Query {
        Query { limit, ..self }
    }

    /// Sets `keys_only`.
    pub fn with_keys_only(self, keys_only: bool) -> Query {
        Query { keys_only, ..self }
    }

    /// Sets `count`.
    pub fn with_count(self, count: bool) -> Query {
        Query { count, ..self }
    }

    /// Sets `local`.
    pub fn with_local(self, local: bool) -> Query {
        Query { local, ..self }
    }

    /// Sets `reverse`.
    pub fn with_reverse(self, reverse: bool) -> Query {
        Query { reverse, ..self }
    }
}

impl From<Query> for EncodedQuery {
    fn from(query: Query) -> EncodedQuery {
        let Query { range, revision, limit, keys_only, count, local, reverse } = query;
        let mode = match (local, reverse) {
            (false, false) => QueryMode::Forward,
            (true, false) => QueryMode::LocalForward,
            (false, true) => QueryMode::Reverse,
            (true, true) => QueryMode::LocalReverse,
        };
        EncodedQuery { range, revision, limit, keys_only, count, mode }
    }
}

impl From<EncodedQuery> for Query {
    fn from(encoded: EncodedQuery) -> Query {
        let EncodedQuery { range, revision, limit, keys_only, count, mode } = encoded;
        let local = matches!(mode, QueryMode::LocalForward | QueryMode::LocalReverse);
        let reverse = matches!(mode, QueryMode::Reverse | QueryMode::LocalReverse);
        Query { range, revision, limit, keys_only, count, local, reverse }
    }
}

impl From<KeyRange> for Query {
    fn from(range: KeyRange) -> Query {
        Query::new(range)
    }
}

pub(super) fn check_key(key: &[u8]) -> Result<()> {
    if key.is_empty() {
        return Err(invalid("the key is empty: a key needs at least one byte"));
    }
    check_length("a key", key, KEY_BYTES_MAX)
}

/// `what` has its article, as in "a key".
pub(super) fn check_length(what: &str, key: &[u8], bytes_max: usize) -> Result<()> {
    if key.len() <= bytes_max {
        return Ok(());
    }
    let bytes = key.len();
    let key = quoted(key);
    let message = format!("{key} has {bytes} bytes, and {what} may have {bytes_max}: shorten it");
    Err(Error::rejected(Code::TooLarge, message))
}
