//! The calls of leases and locks.

use std::sync::Arc;
use std::time::Duration;

use libraft::store::{self, LeaseId, Revision};
use libraft::{Bytes, Pending, Result};

use super::Compare;
use crate::open::Open;
use crate::{Argument, FromArgument, Refusal, Value};

/// A lease that this process holds. Keys that are put with it are deleted when it ends.
///
/// It is held until it is revoked or lost, or the store closes, even if the program drops this
/// object.
#[derive(Clone)]
pub struct Lease {
    pub(super) inner: Arc<store::Lease>,
    pub(super) _open: Arc<Open>,
}

impl Lease {
    /// The lease's id, which is never reused.
    #[doc(alias = "property")]
    pub fn id(&self) -> LeaseId {
        self.inner.id()
    }

    /// The TTL that was granted.
    #[doc(alias = "property")]
    pub fn ttl(&self) -> Duration {
        self.inner.ttl()
    }

    /// How much longer the lease is certain to exist, unless it is revoked, or the group is
    /// restored or recovered. Zero once it is lost, and from then on.
    #[doc(alias = "property")]
    pub fn valid_for(&self) -> Duration {
        self.inner.valid_for()
    }

    /// Renews the lease. Fails with [`Code::LeaseLost`] if it has ended, or the renewal came too
    /// late.
    pub fn renew(&self) -> Pending<'_, ()> {
        self.inner.renew()
    }

    /// Ends the lease, and deletes its keys. It counts as lost from the start of the call. The call
    /// waits no longer than the lease was still valid. If it fails, the lease expires.
    pub fn revoke(&self) -> Pending<'_, ()> {
        self.inner.revoke()
    }

    /// Completes when the lease is lost, for whatever reason. By default the call has no timeout.
    #[doc(hidden)]
    pub fn lost(&self) -> Pending<'static, ()> {
        self.inner.lost()
    }

    /// Call this when the program receives the lease. Until then, dropping it lets it expire.
    #[doc(hidden)]
    pub fn keep(self) -> Result<()> {
        self.inner.lost().on_complete(move |_| drop(self))
    }
}

/// A lock that this process has acquired. The library renews it on its own thread, until it is
/// unlocked or lost, or the store closes, even if the program drops this object.
///
/// A holder can lose the lock at any time, for example while it is paused. So guard writes to the
/// store with `guard`, and let any other resource refuse a `token` that is lower than one it has
/// seen. Nothing else protects an outside resource.
#[derive(Clone)]
pub struct Lock {
    pub(super) inner: Arc<store::Lock>,
    pub(super) _open: Arc<Open>,
}

impl Lock {
    /// The fencing token. Every later holder of this lock has a higher one.
    #[doc(alias = "property")]
    pub fn token(&self) -> Revision {
        self.inner.token()
    }

    /// The holder's key in the store.
    #[doc(alias = "property")]
    pub fn key(&self) -> Bytes {
        Bytes::copy_from_slice(self.inner.key())
    }

    /// The lock's lease. Keys that are put with it are deleted when the lock is released or lost.
    #[doc(alias = "property")]
    pub fn lease_id(&self) -> LeaseId {
        self.inner.lease_id()
    }

    /// A comparison that holds as long as the store counts this holder as the current one.
    #[doc(alias = "property")]
    pub fn guard(&self) -> Compare {
        Compare(self.inner.guard())
    }

    /// How much longer no one else can acquire the lock, unless its lease is revoked or its key
    /// deleted. Zero once it is lost, and from then on.
    #[doc(alias = "property")]
    pub fn valid_for(&self) -> Duration {
        self.inner.valid_for()
    }

    /// Releases the lock; never that of a later holder. Returns whether it was still valid. The
    /// call waits no longer than that lasts. If it fails, the lock expires.
    pub fn unlock(&self) -> Pending<'_, bool> {
        self.inner.unlock()
    }

    /// Completes when the lock is lost or unlocked. By default the call has no timeout.
    #[doc(hidden)]
    pub fn lost(&self) -> Pending<'static, ()> {
        self.inner.lost()
    }

    /// Call this when the program receives the lock. Until then, dropping it unlocks.
    #[doc(hidden)]
    pub fn keep(self) -> Result<()> {
        self.inner.lost().on_complete(move |_| drop(self))
    }
}

/// The id of a lease, which may be given as a lease or a lock.
pub struct AnyLease(pub LeaseId);

impl FromArgument for AnyLease {
    fn from_argument(argument: Argument) -> Result<AnyLease, Refusal> {
        let id = match &argument.value {
            Value::Number(id) => LeaseId::try_from(*id).ok(),
            Value::Object(it) => it.get().map(Lease::id).or(it.get().map(Lock::lease_id)),
            _ => None,
        };
        id.map(AnyLease).ok_or_else(|| argument.wrong_type("a lease, a lock or the id of a lease"))
    }
}
