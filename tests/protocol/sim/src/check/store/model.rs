//! The reference store of one history. It applies each entry once, and knows every state that the
//! store has been in.
//!
//! Where the store has a choice, the model takes it from the actual result: the id of a lease, the
//! revision of a new formation, and whether a lock is refused after one. `leases.rs` judges those.

use std::collections::BTreeMap;

use bytes::Bytes;
use libraft::Code;
use libraft::internals::ids::Index;
use libraft::store::{Command, LeaseId, Limits, Response, Revision, Txn, TxnResult};

use super::When;
use super::keys::{Keys, Readable};

/// What a lease counts toward the quota, and an idempotency key toward its table besides its
/// result: see `docs/internals/formats.md`.
const LEASE_BYTES: u64 = 200;
const RECEIPT_BYTES: u64 = 160;

/// The result of an entry, with only the code of an error.
pub type Outcome = Result<Response, Code>;

/// See the module.
#[derive(Default)]
pub struct Model {
    pub keys: Keys,
    pub leases: BTreeMap<LeaseId, Lease>,
    pub steps: Vec<Step>,
    /// The revisions at which new formations began.
    pub jumps: Vec<Revision>,
    limits: Limits,
    receipts: BTreeMap<Bytes, Receipt>,
    /// The index of the newest idempotency key that has expired.
    expired_through: Index,
    formation: Option<[u8; 16]>,
    /// The index of the entry since which locks may be refused.
    quarantine: Option<Index>,
}

/// An entry, and the state after it.
#[derive(Clone)]
pub struct Step {
    pub index: Index,
    /// When the first member applied it.
    pub when: When,
    pub data: Bytes,
    pub result: Bytes,
    pub txn: Option<Txn>,
    /// Its transaction was executed, and not refused or answered from an earlier execution.
    pub is_executed: bool,
    pub state: Readable,
}

pub struct Lease {
    pub ttl_ms: u64,
    /// The entry of its last renewal, or else of its grant.
    index: Index,
    pub renewed: When,
}

struct Receipt {
    index: Index,
    when: When,
    txn: Txn,
    result: TxnResult,
    bytes: u64,
}

/// What an entry must return, and what it does that other rules judge.
#[derive(Default)]
pub struct Effects {
    pub ended_leases: Vec<LeaseId>,
    /// When the newest idempotency key that it forgets was recorded.
    pub forgets_key_of: Option<When>,
    /// The revision at which it begins a formation.
    pub forms: Option<Revision>,
    is_executed: bool,
}

/// The entry that is being applied.
struct Entry<'a> {
    index: Index,
    when: When,
    actual: Outcome,
    result: &'a Bytes,
    effects: Effects,
}

pub fn outcome(result: &[u8]) -> Outcome {
    Response::decode(result).map_err(|error| error.code)
}

impl Model {
    /// The model after the entries through `kept`.
    pub fn until(&self, kept: Index) -> Model {
        let mut model = Model::default();
        for step in self.steps.iter().take_while(|step| step.index <= kept) {
            drop(model.apply(step.index, step.when, &step.data, &step.result));
        }
        model
    }

    pub fn window_ms(&self) -> u64 {
        self.limits.idempotency_window_ms
    }

    /// Applies an entry to which the store has answered `result`. Returns the correct answer.
    pub fn apply(
        &mut self,
        index: Index,
        when: When,
        data: &Bytes,
        result: &Bytes,
    ) -> (Outcome, Effects) {
        let actual = outcome(result);
        let effects = Effects::default();
        let mut entry = Entry { index, when, actual, result, effects };
        let command = Command::decode(data).map_err(|_| Code::InvalidArgument);
        let expected = command.clone().and_then(|command| self.execute(command, &mut entry));
        let txn = if let Ok(Command::Txn { txn, .. }) = command { Some(txn) } else { None };
        let data = data.clone();
        let result = result.clone();
        let state = self.keys.readable();
        let is_executed = entry.effects.is_executed;
        self.steps.push(Step { index, when, data, result, txn, is_executed, state });
        (expected, entry.effects)
    }

    fn execute(&mut self, command: Command, entry: &mut Entry<'_>) -> Outcome {
        let Readable { compacted, revision } = self.keys.readable();
        match command {
            Command::Txn { txn, applied_index } => {
                return self.txn(txn, applied_index, entry).map(Response::Txn);
            }
            Command::Grant { ttl_ms, is_lock } => return self.grant(ttl_ms, is_lock, entry),
            Command::Renew(ids) => {
                let ttls = ids.into_iter().map(|id| self.renew(id, entry).unwrap_or(0));
                return Ok(Response::Renewed(ttls.collect()));
            }
            Command::Revoke(id) if !self.leases.contains_key(&id) => return Err(Code::LeaseLost),
            Command::Revoke(id) => self.end_lease(id, entry),
            Command::Expire(leases) => {
                for (id, index) in leases {
                    self.quarantine.take_if(|since| *since == index);
                    if self.leases.get(&id).is_some_and(|lease| lease.index == index) {
                        self.end_lease(id, entry);
                    }
                }
            }
            Command::ExpireKeys(through) => {
                let expired = self.receipts.values().filter(|receipt| receipt.index <= through);
                if let Some(newest) = expired.max_by_key(|receipt| receipt.index) {
                    self.expired_through = newest.index;
                    entry.effects.forgets_key_of = Some(newest.when);
                }
                self.receipts.retain(|_, receipt| receipt.index > through);
            }
            Command::Compact(to) if to <= compacted => return Err(Code::Compacted),
            Command::Compact(to) if to > revision => return Err(Code::FutureRevision),
            Command::Compact(to) => self.keys.compacted = to,
            Command::SetLimits(changes) => self.limits = self.limits.with(changes),
            // What expires because of it is judged by the time of the world.
            Command::Tick { .. } => {}
            Command::Form { formation, has_predecessor, .. } => {
                let before = self.formation.replace(formation);
                if before.map_or(has_predecessor, |before| before != formation) {
                    self.form_anew(entry);
                }
            }
            other => panic!("the reference store lacks {other:?}"),
        }
        Ok(Response::Done(self.keys.readable().revision))
    }

    fn txn(&mut self, txn: Txn, seen: Index, entry: &mut Entry<'_>) -> Result<TxnResult, Code> {
        if let Some(key) = &txn.idempotency_key {
            match self.receipts.get(key) {
                Some(first) if first.txn == txn => return Ok(first.result.clone()),
                Some(_) => return Err(Code::IdempotencyConflict),
                None if self.expired_through > seen => return Err(Code::OutcomeLost),
                None => {}
            }
        }
        let mut draft = self.keys.draft();
        let result = self.keys.execute(&txn, &mut draft, |id| self.leases.contains_key(&id))?;
        let is_full = self.keys.used_bytes(&draft) + self.lease_bytes() > self.quota();
        if is_full && draft.puts_more_than_it_deletes() {
            return Err(Code::QuotaExceeded);
        }
        if let Some(key) = txn.idempotency_key.clone() {
            let bytes = RECEIPT_BYTES + result_bytes(&result, entry);
            let used: u64 = self.receipts.values().map(|receipt| receipt.bytes).sum();
            if used + bytes > self.limits.idempotency_bytes_max {
                return Err(Code::QuotaExceeded);
            }
            let index = entry.index;
            let when = entry.when;
            let result = result.clone();
            self.receipts.insert(key, Receipt { index, when, txn, result, bytes });
        }
        self.keys.commit(draft);
        entry.effects.is_executed = true;
        Ok(result)
    }

    fn grant(&mut self, ttl_ms: u64, is_lock: bool, entry: &Entry<'_>) -> Outcome {
        if is_lock && ttl_ms > self.limits.lock_ttl_ms_max {
            return Err(Code::InvalidArgument);
        }
        if is_lock && self.quarantine.is_some() && entry.actual == Err(Code::Busy) {
            return Err(Code::Busy);
        }
        let used = self.keys.used_bytes(&self.keys.draft()) + self.lease_bytes();
        if used + LEASE_BYTES > self.quota() {
            return Err(Code::QuotaExceeded);
        }
        let id = match entry.actual {
            Ok(Response::Granted(id)) if id != 0 && !self.leases.contains_key(&id) => id,
            _ => LeaseId::MAX,
        };
        self.leases.insert(id, Lease { ttl_ms, index: entry.index, renewed: entry.when });
        Ok(Response::Granted(id))
    }

    /// Returns the TTL; `None` if the lease has ended.
    fn renew(&mut self, id: LeaseId, entry: &Entry<'_>) -> Option<u64> {
        let lease = self.leases.get_mut(&id)?;
        lease.index = entry.index;
        lease.renewed = entry.when;
        Some(lease.ttl_ms)
    }

    fn end_lease(&mut self, id: LeaseId, entry: &mut Entry<'_>) {
        self.leases.remove(&id);
        let mut draft = self.keys.draft();
        draft.delete(|item| item.lease == id);
        self.keys.commit(draft);
        entry.effects.ended_leases.push(id);
    }

    fn form_anew(&mut self, entry: &mut Entry<'_>) {
        for id in Vec::from_iter(self.leases.keys().copied()) {
            self.end_lease(id, entry);
        }
        // A watcher that had seen the last revision must get "compacted" too.
        let least = self.keys.readable().revision + 2;
        let actual = if let Ok(Response::Done(revision)) = entry.actual { revision } else { 0 };
        self.keys.jump_to(actual.max(least));
        self.jumps.push(actual.max(least));
        self.quarantine = Some(entry.index);
        entry.effects.forms = Some(actual.max(least));
    }

    /// The quarantine is a lease too.
    fn lease_bytes(&self) -> u64 {
        (self.leases.len() as u64 + u64::from(self.quarantine.is_some())) * LEASE_BYTES
    }

    fn quota(&self) -> u64 {
        self.limits.quota_bytes
    }
}

/// The encoded size of a result. If the store has refused it, only an upper bound is known.
fn result_bytes(result: &TxnResult, entry: &Entry<'_>) -> u64 {
    /// More than the numbers of an item, or of an operation's result, can take.
    const NUMBERS_BYTES: usize = 48;
    if entry.actual.is_ok() {
        return entry.result.len() as u64;
    }
    let items = result.results.iter().flat_map(|result| match result {
        libraft::store::OperationResult::Get(page) => &page.items[..],
        _ => &[],
    });
    let items: usize = items.map(|item| NUMBERS_BYTES + item.key.len() + item.value.len()).sum();
    (items + NUMBERS_BYTES * (1 + result.results.len())) as u64
}
