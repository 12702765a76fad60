//! The leases, as all members know them. Each member decides when they are due: see
//! `member/expiry.rs`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::deliberate::{Bug, is_on};
use crate::store::LeaseId;
use crate::{Code, Error, Index};

/// What a lease counts toward the quota.
pub(super) const LEASE_BYTES: u64 = 200;

#[derive(Default)]
pub(in crate::store) struct Leases {
    table: BTreeMap<LeaseId, Grant>,
    last_id: LeaseId,
    /// The leases that were granted, renewed or ended since [`Leases::take_changed`]. Not
    /// replicated.
    changed: Vec<LeaseId>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(in crate::store) struct Grant {
    pub ttl_ms: u64,
    /// The index of the last renewal, or else of the grant.
    pub renewed_at: Index,
    pub purpose: LeasePurpose,
}

/// The position of a variant is its number in a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::store) enum LeasePurpose {
    Any,
    Lock,
    /// A put with a TTL has created it. It also ends when it has no key any more.
    Put,
}

impl Leases {
    pub(super) fn restore(last_id: LeaseId, table: BTreeMap<LeaseId, Grant>) -> Leases {
        let mut leases = Leases { changed: table.keys().copied().collect(), table, last_id };
        if !leases.changed.is_empty() && is_on(Bug::NeverExpireRestoredLeases) {
            leases.changed.clear();
        }
        leases
    }

    pub fn get(&self, id: LeaseId) -> Option<Grant> {
        self.table.get(&id).copied()
    }

    pub fn iter(&self) -> impl Iterator<Item = (LeaseId, Grant)> + '_ {
        self.table.iter().map(|(id, grant)| (*id, *grant))
    }

    pub fn count(&self) -> u64 {
        self.table.len() as u64
    }

    /// `None` for a lease that has ended.
    pub fn take_changed(&mut self) -> Vec<(LeaseId, Option<Grant>)> {
        std::mem::take(&mut self.changed).into_iter().map(|id| (id, self.get(id))).collect()
    }

    pub(super) fn last_id(&self) -> LeaseId {
        self.last_id
    }

    pub(super) fn skip_ids_through(&mut self, id: LeaseId) {
        self.last_id = self.last_id.max(id);
    }

    /// Undoes the grants after the one with this id.
    pub(super) fn roll_back(&mut self, last_id: LeaseId) {
        while self.last_id > last_id {
            self.table.remove(&self.last_id);
            self.last_id -= 1;
        }
    }

    pub(super) fn grant(&mut self, grant: Grant) -> LeaseId {
        self.last_id += 1;
        self.table.insert(self.last_id, grant);
        self.changed.push(self.last_id);
        self.last_id
    }

    /// Returns the TTL in milliseconds; `None` if the lease has ended.
    pub(super) fn renew(&mut self, id: LeaseId, index: Index) -> Option<u64> {
        let grant = self.table.get_mut(&id)?;
        grant.renewed_at = index;
        self.changed.push(id);
        Some(grant.ttl_ms)
    }

    pub(super) fn remove(&mut self, id: LeaseId) -> Option<Grant> {
        self.table.remove(&id).inspect(|_| self.changed.push(id))
    }
}

pub(in crate::store) fn lease_ended(id: LeaseId) -> Error {
    let message = format!("lease {id} has expired, was revoked, or never existed: take a new one");
    Error::rejected(Code::LeaseLost, message)
}
