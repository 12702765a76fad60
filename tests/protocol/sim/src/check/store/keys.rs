//! The keys of the reference store, as simply as possible: a full copy for every revision, and a
//! list of all events. Nothing is ever dropped.

use std::collections::BTreeMap;

use bytes::Bytes;
use libraft::Code;
use libraft::store::{Compare, Item, KeyRange, LeaseId, Operation, OperationResult, Page, Query};
use libraft::store::{Relation, Revision, Target, Txn, TxnResult};

/// What a version of a key counts toward the quota besides its bytes: see
/// `docs/internals/formats.md`.
const VERSION_BYTES: u64 = 200;

type Items = BTreeMap<Bytes, Item>;

/// See the module.
pub struct Keys {
    revisions: BTreeMap<Revision, Items>,
    changes: Vec<Change>,
    pub compacted: Revision,
}

/// An event. The item of a deletion has only its key and its `mod_revision`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub is_delete: bool,
    pub item: Item,
    pub previous: Option<Item>,
}

/// The oldest and the newest revision that can be read.
#[derive(Clone, Copy, Debug)]
pub struct Readable {
    pub compacted: Revision,
    pub revision: Revision,
}

/// Changes that are not committed yet.
pub struct Draft {
    /// The revision that they get.
    next: Revision,
    items: Items,
    changes: Vec<Change>,
}

fn cost(item: &Item) -> u64 {
    VERSION_BYTES + (2 * item.key.len() + item.value.len()) as u64
}

impl Default for Keys {
    fn default() -> Keys {
        Keys { revisions: BTreeMap::from([(1, Items::new())]), changes: Vec::new(), compacted: 0 }
    }
}

impl Keys {
    pub fn readable(&self) -> Readable {
        let revision = self.revisions.last_key_value().map_or(0, |(revision, _)| *revision);
        Readable { compacted: self.compacted, revision }
    }

    fn at(&self, revision: Revision) -> &Items {
        self.revisions.range(..=revision).next_back().expect("revision 1 is always there").1
    }

    /// What a store returns whose state is at `state`.
    pub fn range(&self, query: &Query, state: Readable) -> Result<Page, Code> {
        match query.revision {
            0 => Ok(page(self.at(state.revision), query, state.revision)),
            past if past < state.compacted => Err(Code::Compacted),
            future if future > state.revision => Err(Code::FutureRevision),
            revision => Ok(page(self.at(revision), query, state.revision)),
        }
    }

    /// The events of `range` after one revision, and through another.
    pub fn changes(&self, range: &KeyRange, after: Revision, through: Revision) -> Vec<Change> {
        let is_wanted = |Change { item, .. }: &&Change| {
            after < item.mod_revision && item.mod_revision <= through && contains(range, &item.key)
        };
        self.changes.iter().filter(is_wanted).cloned().collect()
    }

    pub fn draft(&self) -> Draft {
        let revision = self.readable().revision;
        Draft { next: revision + 1, items: self.at(revision).clone(), changes: Vec::new() }
    }

    pub fn commit(&mut self, draft: Draft) {
        if !draft.changes.is_empty() {
            self.revisions.insert(draft.next, draft.items);
            self.changes.extend(draft.changes);
        }
    }

    /// Raises the revision without a change, and compacts it.
    pub fn jump_to(&mut self, revision: Revision) {
        self.revisions.insert(revision, self.draft().items);
        self.compacted = revision;
    }

    /// What the keys and their history would count toward the quota after `draft`.
    pub fn used_bytes(&self, draft: &Draft) -> u64 {
        let all = self.changes.iter().chain(&draft.changes);
        let history = all.filter(|change| change.item.mod_revision > self.compacted);
        let kept =
            history.flat_map(|it| it.previous.iter().chain(it.is_delete.then_some(&it.item)));
        kept.chain(draft.items.values()).map(cost).sum()
    }

    /// Executes a transaction on `draft`. `is_alive` says whether a lease exists.
    pub fn execute(
        &self,
        txn: &Txn,
        draft: &mut Draft,
        is_alive: impl Fn(LeaseId) -> bool,
    ) -> Result<TxnResult, Code> {
        let mut done = TxnResult::default();
        done.succeeded = txn.compares.iter().all(|it| holds(it, draft.items.get(&it.key)));
        for operation in if done.succeeded { &txn.then } else { &txn.otherwise } {
            done.results.push(match operation {
                Operation::Get(query) => {
                    let mut found = match query.revision {
                        0 => page(&draft.items, query, 0),
                        _ => self.range(query, self.readable())?,
                    };
                    found.revision = draft.revision();
                    OperationResult::Get(found)
                }
                Operation::Put { lease, .. } if *lease != 0 && !is_alive(*lease) => {
                    return Err(Code::LeaseLost);
                }
                Operation::Put { key, value, lease } => {
                    draft.put(key, value.clone(), *lease);
                    OperationResult::Put
                }
                Operation::Delete(range) => {
                    OperationResult::Delete(draft.delete(|item| contains(range, &item.key)))
                }
                Operation::Increment { key, amount } => draft.increment(key, *amount)?,
                other => panic!("the reference store lacks {other:?}"),
            });
        }
        done.revision = draft.revision();
        Ok(done)
    }
}

impl Draft {
    fn revision(&self) -> Revision {
        self.next - u64::from(self.changes.is_empty())
    }

    pub fn puts_more_than_it_deletes(&self) -> bool {
        let (deletes, puts): (Vec<_>, Vec<_>) = self.changes.iter().partition(|it| it.is_delete);
        let deleted_bytes: u64 = deletes.iter().flat_map(|it| &it.previous).map(cost).sum();
        puts.iter().map(|it| cost(&it.item)).sum::<u64>() > deleted_bytes
    }

    fn put(&mut self, key: &Bytes, value: Bytes, lease: LeaseId) {
        let previous = self.items.get(key).cloned();
        let mut item = self.item(key);
        item.value = value;
        item.lease = lease;
        item.create_revision = previous.as_ref().map_or(self.next, |old| old.create_revision);
        item.version = previous.as_ref().map_or(0, |old| old.version) + 1;
        self.items.insert(key.clone(), item.clone());
        self.changes.push(Change { is_delete: false, item, previous });
    }

    fn increment(&mut self, key: &Bytes, amount: i64) -> Result<OperationResult, Code> {
        let old = self.items.get(key);
        let number = old.map_or(Ok(0), |old| String::from_utf8_lossy(&old.value).parse::<i64>());
        let new =
            number.ok().and_then(|old| old.checked_add(amount)).ok_or(Code::InvalidArgument)?;
        self.put(key, new.to_string().into(), old.map_or(0, |old| old.lease));
        Ok(OperationResult::Increment(new))
    }

    /// Returns how many keys it has deleted.
    pub fn delete(&mut self, is_deleted: impl Fn(&Item) -> bool) -> u64 {
        let deleted: Vec<Item> = self.items.values().filter(|it| is_deleted(it)).cloned().collect();
        for old in &deleted {
            self.items.remove(&old.key);
            let item = self.item(&old.key);
            let previous = Some(old.clone());
            self.changes.push(Change { is_delete: true, item, previous });
        }
        deleted.len() as u64
    }

    fn item(&self, key: &Bytes) -> Item {
        let mut item = Item::default();
        item.key = key.clone();
        item.mod_revision = self.next;
        item
    }
}

fn page(items: &Items, query: &Query, revision: Revision) -> Page {
    let mut page = Page::default();
    page.items = items.values().filter(|it| contains(&query.range, &it.key)).cloned().collect();
    page.count = page.items.len() as u64;
    page.revision = revision;
    if query.limit > 0 && page.count > query.limit {
        page.items.truncate(query.limit as usize);
        page.more = true;
        page.count = if query.count { page.count } else { query.limit };
    }
    if query.keys_only {
        for item in page.items.iter_mut() {
            item.value = Bytes::new();
        }
    }
    page
}

fn contains(range: &KeyRange, key: &Bytes) -> bool {
    match range {
        KeyRange::Key(only) => key == only,
        KeyRange::Prefix(prefix) => key.starts_with(prefix),
        KeyRange::Between(start, end) => (start..end).contains(&key),
        KeyRange::From(start) => key >= start,
    }
}

fn holds(compare: &Compare, found: Option<&Item>) -> bool {
    let item = found.cloned().unwrap_or_default();
    let ordering = match &compare.target {
        Target::Value(_) if found.is_none() => return false,
        Target::Value(value) => item.value.cmp(value),
        Target::Version(version) => item.version.cmp(version),
        Target::CreateRevision(revision) => item.create_revision.cmp(revision),
        Target::ModRevision(revision) => item.mod_revision.cmp(revision),
        Target::Lease(lease) => item.lease.cmp(lease),
    };
    match compare.relation {
        Relation::Equal => ordering.is_eq(),
        Relation::NotEqual => ordering.is_ne(),
        Relation::Less => ordering.is_lt(),
        Relation::Greater => ordering.is_gt(),
    }
}
