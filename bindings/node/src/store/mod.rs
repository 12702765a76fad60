//! A store. Every method with a `call` completes that call once, through the mailbox, even if it
//! fails at once. `lib/store` has checked the types of the arguments.

mod arguments;
pub mod buffer;
mod lease;
mod results;

use std::sync::Arc;
use std::time::Duration;

use libraft::store::{Canceller, Renewal};
use libraft::Store;
use napi::bindgen_prelude::{BigInt, Either};
use napi_derive::napi;

use self::arguments::{NativeLockOptions, NativeQuery, NativeTxn};
use self::lease::{NativeLease, NativeLock};
use self::results::{NativeChanges, NativeItem, NativeLeaseInfo, NativeLimits, NativePage};
use self::results::{NativeStoreStatus, NativeTxnResult};
use crate::error::NativeError;
use crate::group::NativeGroup;
use crate::machine::HostId;
use crate::mailbox::Mailbox;
use crate::node::NativeHealth;
use crate::options::id;
use crate::resources::Registered;

#[napi]
pub struct NativeStore {
    store: Store,
    registered: Registered,
    mailbox: Arc<Mailbox>,
}

/// Ends one wait. So does its garbage collection, so JavaScript keeps it until the wait is over.
#[napi]
pub struct NativeCanceller(Canceller);

#[napi]
impl NativeCanceller {
    #[napi(catch_unwind)]
    pub fn cancel(&self) {
        self.0.cancel();
    }
}

#[napi]
impl NativeStore {
    pub(crate) fn new(store: Store, registered: Registered, mailbox: Arc<Mailbox>) -> NativeStore {
        NativeStore { store, registered, mailbox }
    }

    #[napi(catch_unwind)]
    pub fn wait_ready(&self, call: u32, timeout_ms: f64) {
        self.mailbox.answer(call, Ok(self.store.wait_ready(duration(timeout_ms))), drop);
    }

    #[napi(catch_unwind)]
    pub fn close(&self, call: u32) {
        self.registered.close(&self.mailbox, call, self.store.clone().into());
    }

    #[napi(catch_unwind)]
    pub fn range(&self, call: u32, query: NativeQuery) {
        let pending = query.into_query().map(|query| self.store.range(query));
        self.mailbox.answer(call, pending, NativePage::from);
    }

    #[napi(catch_unwind)]
    pub fn txn(&self, call: u32, txn: NativeTxn) {
        let pending = txn.into_txn().map(|txn| self.store.txn(txn));
        self.mailbox.answer(call, pending, NativeTxnResult::from);
    }

    #[napi(catch_unwind)]
    pub fn revision(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.store.revision()), BigInt::from);
    }

    /// Checks the range, and answers with the revision after which a new watch begins. JavaScript
    /// keeps the cursor, so that it takes the events in batches.
    #[napi(catch_unwind)]
    pub fn watch(&self, call: u32, range: NativeQuery) {
        let pending = range.into_query().map(|query| self.store.watch(query.range));
        self.mailbox.answer(call, pending, |watch| watch.revision());
    }

    #[napi(catch_unwind)]
    pub fn changes(
        &self,
        call: u32,
        range: NativeQuery,
        after: BigInt,
        timeout_ms: f64,
    ) -> NativeCanceller {
        let (store, canceller) = self.store.cancellable();
        let pending = range.into_query().and_then(|query| {
            Ok(store.changes(query.range, id("after", &after)?, duration(timeout_ms)))
        });
        self.mailbox.answer(call, pending, NativeChanges::from);
        NativeCanceller(canceller)
    }

    #[napi(catch_unwind)]
    pub fn compact(&self, call: u32, revision: BigInt) {
        let pending = id("revision", &revision).map(|revision| self.store.compact(revision));
        self.mailbox.answer(call, pending, drop);
    }

    #[napi(catch_unwind)]
    pub fn lease(&self, call: u32, ttl_ms: f64, auto_renew: bool) {
        let renewal = if auto_renew { Renewal::Automatic } else { Renewal::Manual };
        let (pending, mailbox) =
            (self.store.lease(duration(ttl_ms), renewal), self.mailbox.clone());
        self.mailbox.answer(call, Ok(pending), |lease| NativeLease::new(lease, mailbox));
    }

    #[napi(catch_unwind)]
    pub fn renew_lease(&self, call: u32, lease: BigInt) {
        let pending = id("lease", &lease).map(|id| self.store.renew_lease(id));
        self.mailbox.answer(call, pending, milliseconds);
    }

    #[napi(catch_unwind)]
    pub fn revoke_lease(&self, call: u32, lease: BigInt) {
        let pending = id("lease", &lease).map(|id| self.store.revoke_lease(id));
        self.mailbox.answer(call, pending, BigInt::from);
    }

    #[napi(catch_unwind)]
    pub fn lease_info(&self, call: u32, lease: BigInt) {
        let pending = id("lease", &lease).map(|id| self.store.lease_info(id));
        self.mailbox.answer(call, pending, |info| info.map(NativeLeaseInfo::from));
    }

    #[napi(catch_unwind)]
    pub fn leases(&self, call: u32) {
        let convert = |ids: Vec<u64>| ids.into_iter().map(BigInt::from).collect::<Vec<_>>();
        self.mailbox.answer(call, Ok(self.store.leases()), convert);
    }

    #[napi(catch_unwind)]
    pub fn lock(&self, call: u32, name: &[u8], options: NativeLockOptions) -> NativeCanceller {
        let ((store, canceller), mailbox) = (self.store.cancellable(), self.mailbox.clone());
        let pending = store.lock(name, options.into());
        self.mailbox.answer(call, Ok(pending), |lock| NativeLock::new(lock, mailbox));
        NativeCanceller(canceller)
    }

    #[napi(catch_unwind)]
    pub fn try_lock(&self, call: u32, name: &[u8], options: NativeLockOptions) -> NativeCanceller {
        let ((store, canceller), mailbox) = (self.store.cancellable(), self.mailbox.clone());
        let pending = store.try_lock(name, options.into());
        self.mailbox.answer(call, Ok(pending), |lock| lock.map(|it| NativeLock::new(it, mailbox)));
        NativeCanceller(canceller)
    }

    #[napi(catch_unwind)]
    pub fn holder(&self, call: u32, name: &[u8]) {
        self.mailbox.answer(call, Ok(self.store.holder(name)), |item| item.map(NativeItem::from));
    }

    /// The group, whose events go to the number `host` in JavaScript.
    #[napi(catch_unwind)]
    pub fn group(&self, host: HostId) -> Either<NativeGroup, NativeError> {
        match self.store.group() {
            Ok(group) => Either::A(NativeGroup::new(group, host, self.mailbox.clone())),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn status(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.store.status()), NativeStoreStatus::from);
    }

    #[napi(catch_unwind)]
    pub fn set_limits(&self, call: u32, limits: NativeLimits) {
        self.mailbox.answer(call, Ok(self.store.set_limits(limits.into())), drop);
    }

    #[napi(catch_unwind)]
    pub fn health(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.store.health()), NativeHealth::from);
    }

    #[napi(catch_unwind)]
    pub fn metrics(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.store.metrics()), String::from);
    }
}

/// `Infinity` saturates, to a duration that the store treats as no limit.
fn duration(milliseconds: f64) -> Duration {
    Duration::from_millis(milliseconds as u64)
}

/// Rounds down, so that a holder never overestimates what is left of a lease.
fn milliseconds(duration: Duration) -> f64 {
    duration.as_millis() as f64
}
