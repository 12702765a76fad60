//! Leases and locks. Garbage collection would release them, so JavaScript keeps each until it is
//! lost.

use std::convert::identity;
use std::sync::Arc;

use bytes::Bytes;
use libraft::store::{Lease, Lock};
use napi_derive::napi;

use super::buffer::CopiedBuffer;
use super::milliseconds;
use crate::mailbox::Mailbox;

#[napi]
pub struct NativeLease {
    lease: Lease,
    mailbox: Arc<Mailbox>,
}

#[napi]
impl NativeLease {
    pub(super) fn new(lease: Lease, mailbox: Arc<Mailbox>) -> NativeLease {
        NativeLease { lease, mailbox }
    }

    #[napi(catch_unwind)]
    pub fn id(&self) -> u64 {
        self.lease.id()
    }

    #[napi(catch_unwind)]
    pub fn ttl_ms(&self) -> f64 {
        milliseconds(self.lease.ttl())
    }

    #[napi(catch_unwind)]
    pub fn valid_for_ms(&self) -> f64 {
        milliseconds(self.lease.valid_for())
    }

    #[napi(catch_unwind)]
    pub fn renew(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.lease.renew()), drop);
    }

    #[napi(catch_unwind)]
    pub fn revoke(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.lease.revoke()), drop);
    }

    #[napi(catch_unwind)]
    pub fn lost(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.lease.lost()), drop);
    }
}

#[napi]
pub struct NativeLock {
    lock: Lock,
    mailbox: Arc<Mailbox>,
}

#[napi]
impl NativeLock {
    pub(super) fn new(lock: Lock, mailbox: Arc<Mailbox>) -> NativeLock {
        NativeLock { lock, mailbox }
    }

    #[napi(catch_unwind)]
    pub fn token(&self) -> u64 {
        self.lock.token()
    }

    #[napi(catch_unwind)]
    pub fn key(&self) -> CopiedBuffer {
        CopiedBuffer(Bytes::copy_from_slice(self.lock.key()))
    }

    #[napi(catch_unwind)]
    pub fn lease_id(&self) -> u64 {
        self.lock.lease_id()
    }

    #[napi(catch_unwind)]
    pub fn valid_for_ms(&self) -> f64 {
        milliseconds(self.lock.valid_for())
    }

    #[napi(catch_unwind)]
    pub fn unlock(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.lock.unlock()), identity);
    }

    #[napi(catch_unwind)]
    pub fn lost(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.lock.lost()), drop);
    }
}
