//! The replicated state of a store, and what each command does to it. It is a function of the log:
//! nothing here reads a clock, or an option of one member.

mod clock;
mod disk;
mod history;
mod idempotency;
mod keyspace;
mod leases;
mod map;
mod memory;
mod record;
mod snapshot;
mod transaction;

#[cfg(test)]
mod tests;
#[cfg(test)]
#[path = "tests.rs"]
#[allow(clippy::duplicate_mod)]
mod tests_on_disk;

pub(super) use self::clock::ReplicatedClock;
pub(crate) use self::disk::StoreFile;
pub(super) use self::disk::UnsyncedCommit;
pub(super) use self::history::HistoryRead;
pub(super) use self::keyspace::Scan;
pub(super) use self::leases::{Grant, lease_ended};
pub(super) use self::memory::HistoryView;
pub(super) use self::snapshot::StateSnapshot;
pub(super) use self::transaction::TxnRead;

use self::idempotency::{IdempotencyTable, TxnReceipt, digest};
use self::keyspace::Keyspace;
use self::leases::{LEASE_BYTES, LeasePurpose, Leases};
use self::map::StoreMap;
use super::command::encode;
use super::{Command, LeaseId, Limits, Response, Revision, StoreStatus, Txn, invalid, quoted};
use crate::deliberate::{Bug, is_on};
use crate::machine::AppliedEntry;
use crate::{Bytes, Code, Error, Index, ProblemKind, Result};

/// A clock that is absurdly wrong must not exhaust the revisions, which some languages hold in
/// signed integers.
const UNIX_TIME_US_MAX: u64 = 1 << 62;

#[derive(Default)]
pub(super) struct StoreState {
    pub keyspace: Keyspace,
    pub leases: Leases,
    idempotency: IdempotencyTable,
    clock: ReplicatedClock,
    limits: Limits,
    applied_index: Index,
    /// The formation under which the store serves; zero before the first.
    formation: [u8; 16],
    /// While this lease exists, no lock is granted. It stands for the locks of earlier formations,
    /// whose holders may be cut off and still count them as valid.
    lock_barrier: LeaseId,
    /// It decides no result, and is not part of a snapshot.
    refused: RefusedBytes,
}

/// The bytes that were needed by the last commands that the limits have refused.
#[derive(Clone, Copy, Default)]
struct RefusedBytes {
    write_bytes: u64,
    receipt_bytes: u64,
}

/// What a member needs of the state without its lock.
#[derive(Clone)]
pub(super) struct StateSummary {
    pub status: StoreStatus,
    /// `None` on disk.
    pub history: Option<HistoryView>,
    pub clock: ReplicatedClock,
    pub formation: [u8; 16],
    /// That of the oldest idempotency key.
    pub oldest_key_index: Option<Index>,
    /// The revision to compact to for the quota's sake, or 0.
    pub quota_revision: Revision,
    refused: RefusedBytes,
    withholds_locks: bool,
}

impl StateSummary {
    /// A limit is a problem while the last command that it has refused would still not fit. One
    /// that could never fit is the caller's mistake. Each kind comes with its detail.
    pub fn problems(&self) -> impl Iterator<Item = (ProblemKind, String)> {
        let StoreStatus { used_bytes, idempotency_bytes, limits, .. } = self.status;
        let full = |kind: ProblemKind, used: u64, refused: u64, max: u64| {
            (used + refused > max).then(|| (kind, format!("{used} of {max} bytes are in use")))
        };
        let RefusedBytes { write_bytes, receipt_bytes } = self.refused;
        let keys_max = limits.idempotency_bytes_max;
        let problems = [
            full(ProblemKind::StoreFull, used_bytes, write_bytes, limits.quota_bytes),
            full(ProblemKind::IdempotencyFull, idempotency_bytes, receipt_bytes, keys_max),
            self.withholds_locks.then(|| (ProblemKind::LocksWithheld, String::new())),
        ];
        problems.into_iter().flatten()
    }
}

impl StoreState {
    /// Reads a snapshot into memory.
    pub fn restore(reader: impl std::io::Read) -> Result<StoreState> {
        snapshot::restore(reader, StoreMap::Memory(Default::default()))
    }

    /// Applies one entry, whatever its bytes. A command that is refused changes nothing.
    pub fn apply(&mut self, entry: &AppliedEntry) -> Bytes {
        self.applied_index = entry.index;
        let last_lease = self.leases.last_id();
        let command =
            Command::decode(&entry.data).and_then(|it| it.in_version(entry.machine_version));
        match command.and_then(|command| self.execute(command)) {
            Ok(result) => {
                self.commit();
                result
            }
            Err(error) => {
                if is_on(Bug::KeepHalfATransaction) {
                    self.commit();
                }
                self.keyspace.roll_back();
                self.leases.roll_back(last_lease);
                Response::encode(Err(error))
            }
        }
    }

    /// The leases that were granted, renewed or ended since the last call. `None` for one that has
    /// ended.
    pub fn take_lease_changes(&mut self) -> Vec<(LeaseId, Option<Grant>)> {
        let changed = self.leases.take_changed();
        self.store_leases(&changed);
        changed
    }

    /// Begins the transaction in `data`, which only reads.
    pub fn begin_read(&self, data: &[u8]) -> Result<TxnRead> {
        let Command::Txn { txn, .. } = Command::decode(data)? else {
            return Err(invalid("the command is no transaction"));
        };
        txn.check_counts(self.limits.operations_max)?;
        TxnRead::begin(&txn, &self.keyspace)
    }

    pub fn formation(&self) -> [u8; 16] {
        self.formation
    }

    pub fn summary(&self) -> StateSummary {
        // History may take half of what the keys leave free, and is then halved.
        let status = self.status();
        let live_bytes = status.used_bytes - status.history_bytes;
        let budget_bytes = self.limits.quota_bytes.saturating_sub(live_bytes) / 2;
        let is_over = status.history_bytes > budget_bytes;
        let for_quota = is_over.then(|| self.keyspace.revision_leaving(budget_bytes / 2));
        let formation = self.formation;
        let oldest_key_index = self.idempotency.oldest_index();
        let clock = self.clock.clone();
        let quota_revision = for_quota.unwrap_or(0);
        let refused = self.refused;
        let withholds_locks = self.leases.get(self.lock_barrier).is_some();
        StateSummary {
            status,
            history: self.keyspace.history_view(),
            clock,
            formation,
            oldest_key_index,
            quota_revision,
            refused,
            withholds_locks,
        }
    }

    /// All but the watchers, which are not part of the state.
    pub fn status(&self) -> StoreStatus {
        let compacted_revision = self.keyspace.compacted();
        let history_bytes = self.keyspace.history_bytes();
        StoreStatus {
            revision: self.keyspace.revision(),
            compacted_revision,
            applied_index: self.applied_index,
            keys: self.keyspace.live_keys(),
            used_bytes: self.used_bytes(),
            history_bytes,
            leases: self.leases.count(),
            watchers: 0,
            idempotency_keys: self.idempotency.count(),
            idempotency_bytes: self.idempotency.bytes(),
            limits: self.limits,
        }
    }

    /// Returns the encoded response. After an error, only uncommitted keys have changed.
    fn execute(&mut self, command: Command) -> Result<Bytes> {
        let respond = |response| Ok(Response::encode(Ok(response)));
        match command {
            Command::Txn { txn, applied_index } => {
                return match &txn.idempotency_key {
                    Some(key) => self.transact_once(&txn, key, applied_index),
                    None => self.transact(&txn),
                };
            }
            Command::Grant { ttl_ms, is_lock } => {
                return respond(Response::Granted(self.grant(ttl_ms, is_lock)?));
            }
            Command::Renew(ids) => {
                let renew = |id| self.leases.renew(id, self.applied_index).unwrap_or(0);
                return respond(Response::Renewed(ids.into_iter().map(renew).collect()));
            }
            Command::Revoke(id) => self.end_lease(id).ok_or_else(|| lease_ended(id))?,
            Command::Expire(leases) => {
                for (id, index) in leases {
                    let is_due = |at| at == index || is_on(Bug::ExpireARenewedLease);
                    if self.leases.get(id).is_some_and(|grant| is_due(grant.renewed_at)) {
                        self.end_lease(id);
                    }
                }
            }
            Command::ExpireKeys(index) => self.idempotency.expire_through(index),
            Command::Compact(revision) => self.keyspace.compact(revision)?,
            Command::SetLimits(changes) => self.limits = self.limits.with(changes),
            Command::Form { formation, has_predecessor, unix_time_us } => {
                self.form(formation, has_predecessor, unix_time_us.min(UNIX_TIME_US_MAX));
            }
            Command::Tick { after, elapsed_ms } => {
                let at = (self.applied_index, self.keyspace.revision());
                self.clock.advance(after, elapsed_ms, at);
            }
        }
        respond(Response::Done(self.keyspace.revision()))
    }

    fn transact(&mut self, txn: &Txn) -> Result<Bytes> {
        txn.check_counts(self.limits.operations_max)?;
        let used_bytes = self.used_bytes();
        let result =
            transaction::execute(txn, self.applied_index, &mut self.keyspace, &mut self.leases)?;
        // A full store accepts what frees space, so a consumer can delete an item and count it.
        if self.used_bytes() > self.limits.quota_bytes && !self.keyspace.frees_space() {
            return Err(self.refuse_for_quota(used_bytes, self.used_bytes()));
        }
        Ok(Response::encode(Ok(Response::Txn(result))))
    }

    fn commit(&mut self) {
        for id in self.keyspace.commit() {
            let is_of_put = self.leases.get(id).is_some_and(|it| it.purpose == LeasePurpose::Put);
            if is_of_put && self.keyspace.keys_of(id).next().is_none() {
                self.leases.remove(id);
            }
        }
    }

    fn transact_once(&mut self, txn: &Txn, key: &[u8], proposed_at: Index) -> Result<Bytes> {
        let key_digest = digest(key);
        let txn_digest = digest(&encode(txn));
        if let Some(receipt) = self.idempotency.find(&key_digest) {
            return (receipt.txn == txn_digest).then(|| receipt.result.clone()).ok_or_else(|| {
                let message = format!(
                    "the idempotency key {} was already used for a different transaction: give \
                     each request a key of its own",
                    quoted(key)
                );
                Error::rejected(Code::IdempotencyConflict, message)
            });
        }
        if self.idempotency.receipts().expired_through > proposed_at
            && !is_on(Bug::ApplyAfterTheKeyHasExpired)
        {
            let message = format!(
                "the transaction with the idempotency key {} was delayed for longer than \
                 `idempotency_window_ms`, so an earlier attempt may have been applied and forgotten",
                quoted(key)
            );
            return Err(Error::unknown(Code::OutcomeLost, message));
        }
        let index = self.applied_index;
        let result = self.transact(txn)?;
        let receipt =
            TxnReceipt { index, key: key_digest, txn: txn_digest, result: result.clone() };
        let used = self.idempotency.bytes();
        let max = self.limits.idempotency_bytes_max;
        if used + receipt.cost_bytes() > max {
            if receipt.cost_bytes() <= max {
                self.refused.receipt_bytes = receipt.cost_bytes();
            }
            let message = format!(
                "the table of idempotency keys is full, with {used} of {max} bytes: wait until \
                 keys expire, raise `idempotency_bytes_max`, or lower `idempotency_window_ms`"
            );
            return Err(Error::rejected(Code::QuotaExceeded, message));
        }
        self.idempotency.record(receipt);
        Ok(result)
    }

    fn grant(&mut self, ttl_ms: u64, is_lock: bool) -> Result<LeaseId> {
        let max = self.limits.lock_ttl_ms_max;
        if is_lock && ttl_ms > max {
            return Err(invalid(format!(
                "the TTL of the lock is {ttl_ms} ms, and may be {max}: shorten it, since the lock \
                 is renewed while it is held, or raise `lock_ttl_ms_max`"
            )));
        }
        if let Some(barrier) = self.leases.get(self.lock_barrier)
            && is_lock
            && !is_on(Bug::GrantLocksRightAfterARestore)
        {
            let message = format!(
                "the group was restored, recovered or started empty, and a holder from before \
                     may still count its lock as valid: no lock is granted until {} ms have passed \
                     since then, or lease {} is revoked",
                barrier.ttl_ms, self.lock_barrier
            );
            return Err(Error::rejected(Code::Busy, message));
        }
        let used_bytes = self.used_bytes();
        if used_bytes + LEASE_BYTES > self.limits.quota_bytes {
            return Err(self.refuse_for_quota(used_bytes, used_bytes + LEASE_BYTES));
        }
        let purpose = if is_lock { LeasePurpose::Lock } else { LeasePurpose::Any };
        Ok(self.leases.grant(Grant { ttl_ms, renewed_at: self.applied_index, purpose }))
    }

    /// The deletions get a revision of their own. `None` if the lease has already ended.
    fn end_lease(&mut self, id: LeaseId) -> Option<()> {
        self.leases.remove(id)?;
        self.keyspace.delete_keys_of(id);
        self.commit();
        Some(())
    }

    /// An earlier formation may have handed out revisions, leases and locks that this state lacks.
    /// It cannot have used more than one number in each microsecond.
    fn form(&mut self, formation: [u8; 16], has_predecessor: bool, unix_time_us: u64) {
        let previous = std::mem::replace(&mut self.formation, formation);
        if previous == formation {
            return;
        }
        self.leases.skip_ids_through(unix_time_us);
        if !has_predecessor && previous == [0; 16] {
            return;
        }
        let mut ttl_ms = self.limits.lock_ttl_ms_max;
        for (id, grant) in self.leases.iter().collect::<Vec<_>>() {
            ttl_ms = ttl_ms.max(if grant.purpose == LeasePurpose::Lock { grant.ttl_ms } else { 0 });
            self.end_lease(id);
        }
        self.keyspace.jump_to(if is_on(Bug::KeepTheRevisionOfABackup) { 0 } else { unix_time_us });
        let barrier = Grant { ttl_ms, renewed_at: self.applied_index, purpose: LeasePurpose::Lock };
        self.lock_barrier = self.leases.grant(barrier);
    }

    fn used_bytes(&self) -> u64 {
        let keys = self.keyspace.live_bytes() + self.keyspace.history_bytes();
        keys + self.leases.count() * LEASE_BYTES
    }

    fn refuse_for_quota(&mut self, used: u64, needed: u64) -> Error {
        let bytes = needed.saturating_sub(used);
        let quota = self.limits.quota_bytes;
        if bytes <= quota {
            self.refused.write_bytes = bytes;
        }
        let message = format!(
            "the store would take {needed} bytes, {} of them for history, and its quota is \
             {quota}: delete keys, compact, or raise `quota_bytes`",
            self.keyspace.history_bytes()
        );
        Error::rejected(Code::QuotaExceeded, message)
    }
}
