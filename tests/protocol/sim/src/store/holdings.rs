//! The leases and locks that clients hold. At every turn of a client, each holder reports how long
//! it counts its own as valid.

use std::time::Duration;

use libraft::Store;
use libraft::store::{Lease, Lock, LockOptions, Renewal};

use super::clients::{Member, StoreClients};
use super::workload::lock_name;
use super::{Held, Reply, Request, StoreObservation, TTL_MAX_MS};
use crate::event::{MS, Time};
use crate::machine::lock;
use crate::random::Random;

/// How long a client waits for a lock at most.
const WAIT_MAX_MS: u64 = 10_000;

/// A lease or a lock, in the process of one member.
pub(super) struct Holding {
    pub member: Member,
    handle: Handle,
    /// When its holder is done with it.
    until: Time,
}

enum Handle {
    Lease(Lease, Renewal),
    Lock(Lock, &'static str),
}

impl Holding {
    fn held(&self, is_new: bool) -> Held {
        let (lease, lock, valid_for) = match &self.handle {
            Handle::Lease(lease, _) => (lease.id(), None, lease.valid_for()),
            Handle::Lock(it, name) => (it.lease_id(), Some((*name, it.token())), it.valid_for()),
        };
        Held { lease, lock, valid_for_ms: valid_for.as_millis() as u64, is_new }
    }
}

impl StoreClients {
    pub(super) fn take_lease(&self, store: &Store, member: &Member, random: &mut Random) {
        let renewal = if random.once_in(2) { Renewal::Manual } else { Renewal::Automatic };
        let granted = store.lease(self.workload.ttl(random), renewal);
        let hold = self.holder(member, random);
        self.call(member, Request::Other("lease"), granted, move |lease| {
            hold(Some(Handle::Lease(lease, renewal)))
        });
    }

    pub(super) fn take_lock(&self, store: &Store, member: &Member, random: &mut Random) {
        let timeout = Duration::from_millis(random.below(WAIT_MAX_MS));
        let options = LockOptions::default().with_ttl(self.workload.ttl(random));
        let name = lock_name(random);
        let hold = self.holder(member, random);
        let receive = move |lock: Option<Lock>| hold(lock.map(|lock| Handle::Lock(lock, name)));
        if random.once_in(3) {
            self.call(member, Request::Other("try_lock"), store.try_lock(name, options), receive);
        } else {
            let acquired = store.lock(name, options).timeout(timeout);
            self.call(member, Request::Other("lock"), acquired, move |lock| receive(Some(lock)));
        }
    }

    /// Returns the function that receives a lease or a lock, and holds it for a while.
    fn holder(
        &self,
        member: &Member,
        random: &mut Random,
    ) -> impl FnOnce(Option<Handle>) -> Reply + Send + 'static {
        let table = self.table.clone();
        let member = member.clone();
        let lasts = (250 << random.below(6)) * MS;
        move |handle| {
            let Some(handle) = handle else { return Reply::Other };
            let hub = member.run.hub.clone();
            hub.count(match handle {
                Handle::Lease(..) => "store: leases granted",
                Handle::Lock(..) => "store: locks acquired",
            });
            let until = hub.core().now + lasts;
            let holding = Holding { member, handle, until };
            let held = holding.held(true);
            lock(&table).granted.entry(holding.member.group_id).or_default().push(held.lease);
            holding.member.report(StoreObservation::Holds(held));
            lock(&table).holdings.push(holding);
            Reply::Other
        }
    }

    /// Each holder looks at its lease, and renews it, ends it or keeps it.
    pub(super) fn tend_holdings(&self, random: &mut Random) {
        let holdings = std::mem::take(&mut lock(&self.table).holdings);
        let now = self.hub.core().now;
        for holding in holdings {
            let held = holding.held(false);
            if held.valid_for_ms == 0 {
                self.hub.count("store: leases and locks lost");
                self.end(holding, false);
                continue;
            }
            holding.member.report(StoreObservation::Holds(held));
            if now >= holding.until {
                self.end(holding, random.once_in(2));
                continue;
            }
            if let (Handle::Lease(lease, Renewal::Manual), 0) = (&holding.handle, random.below(8)) {
                self.other(&holding.member, "renew", lease.renew());
            }
            lock(&self.table).holdings.push(holding);
        }
    }

    pub(super) fn abandon_all(&self) {
        let holdings = std::mem::take(&mut lock(&self.table).holdings);
        for holding in holdings {
            self.end(holding, false);
        }
    }

    /// Each member takes a lease with the longest TTL, and drops it.
    pub(super) fn abandon_long_leases(&self) {
        let stores: Vec<_> = lock(&self.table).stores.values().cloned().collect();
        for store in stores {
            let granted = store.lease(Duration::from_millis(TTL_MAX_MS), Renewal::Manual);
            granted.on_complete_quick(drop).expect("the process has not forked");
        }
    }

    /// Without a call, the handle is only dropped. That releases a lock, and lets a lease expire.
    fn end(&self, holding: Holding, with_call: bool) {
        if with_call || matches!(holding.handle, Handle::Lock(..)) {
            holding.member.report(StoreObservation::Revokes(holding.held(false).lease));
        }
        match &holding.handle {
            Handle::Lease(it, _) if with_call => self.other(&holding.member, "revoke", it.revoke()),
            Handle::Lock(it, _) if with_call => self.other(&holding.member, "unlock", it.unlock()),
            Handle::Lease(..) => self.hub.count("store: leases abandoned"),
            Handle::Lock(..) => {}
        }
    }
}
