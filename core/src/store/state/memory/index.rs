//! The versions of all keys, in the order of the keys.
//!
//! A deleted key has versions until they are compacted. Queues and locks leave many such keys, so
//! they are kept apart, where a read of the current revision does not pass over them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;

use super::key::Key;
use super::versions::Versions;
use crate::store::state::map::{directed, precedes};
use crate::store::state::record::KeyRecord;

#[derive(Default)]
pub(super) struct KeyIndex {
    live: BTreeMap<Key, Versions>,
    /// The keys whose newest version is a tombstone.
    deleted: BTreeMap<Key, Versions>,
}

impl KeyIndex {
    pub fn current(&self, key: &[u8]) -> Option<&KeyRecord> {
        self.live.get(key)?.current()
    }

    pub fn keys_in(
        &self,
        bounds: (Bound<&[u8]>, Bound<&[u8]>),
        is_reverse: bool,
        includes_deleted: bool,
    ) -> impl Iterator<Item = (&[u8], &Versions)> {
        let deleted = includes_deleted.then(|| self.deleted.range::<[u8], _>(bounds));
        let mut deleted = directed(deleted.unwrap_or_default(), is_reverse).peekable();
        let mut live = directed(self.live.range::<[u8], _>(bounds), is_reverse).peekable();
        std::iter::from_fn(move || {
            let is_earlier = |(key, _): &(&Key, _)| {
                live.peek().is_none_or(|(other, _)| precedes(key, other, is_reverse))
            };
            let earlier = deleted.next_if(is_earlier);
            earlier.or_else(|| live.next()).map(|(key, versions)| (&**key, versions))
        })
    }

    /// Adds the version that `successor` makes of the current one, and returns both.
    pub fn put(
        &mut self,
        key: &[u8],
        successor: impl FnOnce(Option<&KeyRecord>) -> KeyRecord,
    ) -> (KeyRecord, Option<KeyRecord>) {
        let versions = match self.live.entry(key.into()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => match self.deleted.remove(key) {
                Some(versions) => entry.insert(versions),
                None => {
                    let record = successor(None);
                    entry.insert(Versions::One(record.clone()));
                    return (record, None);
                }
            },
        };
        let previous = versions.current().cloned();
        let record = successor(previous.as_ref());
        versions.push(record.clone());
        if record.is_tombstone() {
            self.deleted.extend(self.live.remove_entry(key));
        }
        (record, previous)
    }

    /// Changes the versions of a key, if it has any. If `change` returns false, the key is removed.
    pub fn update(&mut self, key: &[u8], change: impl FnOnce(&mut Versions) -> bool) {
        let (versions, was_live) = match (self.live.get_mut(key), &mut self.deleted) {
            (Some(versions), _) => (Some(versions), true),
            (None, deleted) => (deleted.get_mut(key), false),
        };
        let Some(versions) = versions else { return };
        let is_kept = change(versions);
        if is_kept && versions.current().is_some() == was_live {
            return;
        }
        let (from, to) = if was_live {
            (&mut self.live, &mut self.deleted)
        } else {
            (&mut self.deleted, &mut self.live)
        };
        let removed = from.remove_entry(key);
        if is_kept {
            to.extend(removed);
        }
    }
}

impl FromIterator<(Key, Versions)> for KeyIndex {
    fn from_iter<I: IntoIterator<Item = (Key, Versions)>>(keys: I) -> KeyIndex {
        let (live, deleted): (Vec<_>, Vec<_>) =
            keys.into_iter().partition(|(_, versions)| versions.current().is_some());
        KeyIndex { live: live.into_iter().collect(), deleted: deleted.into_iter().collect() }
    }
}
