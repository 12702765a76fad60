//! Executes the comparisons and operations of a transaction.

use std::collections::VecDeque;

use super::keyspace::{Keyspace, RevisionPin, Scan};
use super::leases::{Grant, LeasePurpose, Leases, lease_ended};
use super::record::KeyRecord;
use crate::store::{
    Compare, LeaseId, Operation, OperationResult, Query, RESULT_BYTES_MAX, Target, Txn, TxnResult,
    invalid, quoted,
};
use crate::{Code, Error, Index, Result};

/// The reads of one transaction count at most this many keys. All members wait for them.
const COUNTED_KEYS_MAX: u64 = 1_000_000;
/// A read checks the size of its result after this many keys.
const STEP_KEYS: usize = 1024;
const BUDGET: ReadBudget =
    ReadBudget { bytes: RESULT_BYTES_MAX, keys: COUNTED_KEYS_MAX, examined_keys: u64::MAX };

/// Leaves its changes uncommitted, also after an error. `index` is that of its entry.
pub(super) fn execute(
    txn: &Txn,
    index: Index,
    keyspace: &mut Keyspace,
    leases: &mut Leases,
) -> Result<TxnResult> {
    let (succeeded, branch) = choose_branch(txn, keyspace);
    let mut budget = BUDGET;
    let mut results = Vec::with_capacity(branch.len());
    for operation in branch {
        results.push(match operation {
            Operation::Get(query) => get(keyspace, query, &mut budget)?,
            Operation::Put { lease, .. } if *lease != 0 && leases.get(*lease).is_none() => {
                return Err(lease_ended(*lease));
            }
            Operation::Put { key, value, lease } => {
                check_not_detached(key, *lease, keyspace, leases)?;
                keyspace.put(key, value, *lease);
                OperationResult::Put
            }
            Operation::PutWithTtl { key, value, ttl_ms } => {
                check_not_detached(key, 0, keyspace, leases)?;
                let grant =
                    Grant { ttl_ms: *ttl_ms, renewed_at: index, purpose: LeasePurpose::Put };
                keyspace.put(key, value, leases.grant(grant));
                OperationResult::Put
            }
            Operation::Delete(range) => OperationResult::Delete(keyspace.delete_range(range)),
            Operation::Increment { key, amount } => increment(keyspace, key, *amount)?,
        });
    }
    Ok(TxnResult { succeeded, results, revision: keyspace.revision() })
}

/// A transaction that only reads, outside the log. It may release the lock of the state between its
/// steps, and has the result that `execute` would have had at its beginning.
pub(in crate::store) struct TxnRead {
    scans: VecDeque<Scan>,
    budget: ReadBudget,
    pub result: TxnResult,
    _pin: RevisionPin,
}

impl TxnRead {
    pub(super) fn begin(txn: &Txn, keyspace: &Keyspace) -> Result<TxnRead> {
        let (succeeded, branch) = choose_branch(txn, keyspace);
        let scans = branch.iter().map(|operation| match operation {
            Operation::Get(query) => keyspace.begin_scan(query, 0),
            _ => Err(invalid("the transaction writes")),
        });
        Ok(TxnRead {
            scans: scans.collect::<Result<_>>()?,
            budget: ReadBudget { examined_keys: COUNTED_KEYS_MAX, ..BUDGET },
            result: TxnResult { succeeded, results: Vec::new(), revision: keyspace.revision() },
            _pin: keyspace.pin(),
        })
    }

    pub fn is_complete(&self) -> bool {
        self.scans.is_empty()
    }

    pub fn step(&mut self, keyspace: &Keyspace) -> Result<()> {
        let Some(mut scan) = self.scans.pop_front() else { return Ok(()) };
        if advance(keyspace, &mut scan, &mut self.budget)? {
            self.result.results.push(OperationResult::Get(scan.page));
        } else {
            self.scans.push_front(scan);
        }
        Ok(())
    }
}

/// Also returns whether the transaction succeeds.
fn choose_branch<'a>(txn: &'a Txn, keyspace: &Keyspace) -> (bool, &'a [Operation]) {
    let succeeded = txn.compares.iter().all(|compare| holds(compare, keyspace));
    (succeeded, if succeeded { &txn.then } else { &txn.otherwise })
}

/// Without its lease, the key of a lock would neither exclude others nor ever be deleted, and its
/// holder's guard would still hold.
fn check_not_detached(
    key: &[u8],
    new: LeaseId,
    keyspace: &Keyspace,
    leases: &Leases,
) -> Result<()> {
    let suffix = key.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
    let named =
        std::str::from_utf8(suffix).ok().and_then(|id| LeaseId::from_str_radix(id, 16).ok());
    let is_lock =
        |id: &LeaseId| leases.get(*id).is_some_and(|grant| grant.purpose == LeasePurpose::Lock);
    match named.filter(|id| *id != new && is_lock(id)) {
        Some(id) if keyspace.get(key).is_some_and(|old| old.lease() == id) => {
            Err(invalid(format!(
                "{} is the key of a lock: to change its value, put it with its lease, {id}",
                quoted(key)
            )))
        }
        _ => Ok(()),
    }
}

fn holds(compare: &Compare, keyspace: &Keyspace) -> bool {
    let record = keyspace.get(&compare.key);
    let record = record.as_deref();
    let number = |field: fn(&KeyRecord) -> u64, operand: &u64| record.map_or(0, field).cmp(operand);
    compare.relation.holds(match (&compare.target, record) {
        (Target::Value(_), None) => return false,
        (Target::Value(value), Some(record)) => keyspace.with_value(record).value().cmp(value),
        (Target::Version(version), _) => number(KeyRecord::version, version),
        (Target::CreateRevision(revision), _) => number(KeyRecord::create_revision, revision),
        (Target::ModRevision(revision), _) => number(KeyRecord::mod_revision, revision),
        (Target::Lease(lease), _) => number(KeyRecord::lease, lease),
    })
}

/// What the remaining reads of a transaction may use.
struct ReadBudget {
    bytes: usize,
    keys: u64,
    /// Includes the keys that did not exist at the revision of a read. Members differ in how many
    /// of those they have swept, so this cannot limit an entry of the log.
    examined_keys: u64,
}

fn get(keyspace: &Keyspace, query: &Query, budget: &mut ReadBudget) -> Result<OperationResult> {
    let mut scan = keyspace.begin_scan(query, 0)?;
    while !advance(keyspace, &mut scan, budget)? {}
    Ok(OperationResult::Get(scan.page))
}

/// Takes one step of a scan, within the budget. Returns whether it is complete.
fn advance(keyspace: &Keyspace, scan: &mut Scan, budget: &mut ReadBudget) -> Result<bool> {
    scan.bytes_left = budget.bytes;
    let is_complete = keyspace.continue_scan(scan, STEP_KEYS);
    budget.bytes = scan.bytes_left;
    if budget.bytes == 0 || scan.page.count > budget.keys || budget.examined_keys == 0 {
        let message = format!(
            "the reads of the transaction cover more than {COUNTED_KEYS_MAX} keys, or return \
             {RESULT_BYTES_MAX} bytes: narrow them, or read outside the transaction, at its \
             revision"
        );
        return Err(Error::rejected(Code::TooLarge, message));
    }
    if is_complete {
        budget.keys -= scan.page.count;
    } else {
        budget.examined_keys = budget.examined_keys.saturating_sub(STEP_KEYS as u64);
    }
    Ok(is_complete)
}

fn increment(keyspace: &mut Keyspace, key: &[u8], amount: i64) -> Result<OperationResult> {
    let record = keyspace.get(key).map(|old| keyspace.with_value(&old).into_owned());
    let (text, lease) = record.as_ref().map_or((&b"0"[..], 0), |old| (old.value(), old.lease()));
    let Some(old) = std::str::from_utf8(text).ok().and_then(|text| text.parse::<i64>().ok()) else {
        let key = quoted(key);
        let text = quoted(text);
        return Err(invalid(format!("cannot increment {key}: {text} is not a decimal integer")));
    };
    let new = old.checked_add(amount).ok_or_else(|| {
        invalid(format!("cannot increment {}: {old} plus {amount} exceeds 64 bits", quoted(key)))
    })?;
    keyspace.put(key, new.to_string().as_bytes(), lease);
    Ok(OperationResult::Increment(new))
}
