//! Leases and locks that this process holds: the native methods of `NativeHolder.java`.

use jni::objects::{JByteArray, JObject};
use jni::EnvUnowned;
use libraft::store::{Lease, Lock};

use super::calls::{nothing, Reply};
use super::{values, JavaStore};
use crate::boundary::{self, answer};
use crate::flat::{unknown, Writer};
use crate::owned;

// The calls, as in `NativeHolder.java`.
const LOST: u8 = 0;
const RELEASE: u8 = 1;
const RENEW: u8 = 2;
/// A release without a completion.
const ABANDON: u8 = 3;

enum Held {
    Lease(Lease),
    Lock(Lock),
}

/// Hands a lease over to Java.
pub fn lease(data: &mut Writer, lease: Lease) {
    data.long(lease.id());
    values::duration(data, lease.ttl());
    data.long(boundary::into_pointer(Held::Lease(lease)));
}

/// Hands a lock over to Java.
pub fn lock(data: &mut Writer, lock: Lock) {
    data.long(lock.token());
    data.bytes(lock.key());
    data.long(lock.lease_id());
    data.long(boundary::into_pointer(Held::Lock(lock)));
}

/// Makes the Java object the owner. Java keeps that object until the lease is lost or released.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeHolder_own<'local>(
    env: EnvUnowned<'local>,
    this: JObject<'local>,
    pointer: i64,
) {
    // SAFETY: the object calls this until it succeeds, before any other code uses the pointer.
    boundary::run(env, |env| unsafe { owned::give::<Held>(env, &this, pointer) });
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeHolder_validForNanos<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> i64 {
    boundary::run(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let left = match unsafe { boundary::borrow(pointer) } {
            Held::Lease(lease) => lease.valid_for(),
            Held::Lock(lock) => lock.valid_for(),
        };
        // A TTL is at most a year.
        Ok(left.as_nanos() as i64)
    })
}

/// Unless this fails, a delivery with `token` completes the call.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeHolder_call<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    store: i64,
    token: i32,
    kind: i32,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller owns `pointer`, and refers to the object that owns `store`.
        let (held, java): (&Held, &JavaStore) =
            unsafe { (boundary::borrow(pointer), boundary::borrow(store)) };
        let reply = Reply::new(&java.deliveries, token);
        match (held, kind as u8) {
            (Held::Lease(lease), LOST) => reply.send(lease.lost(), nothing),
            (Held::Lease(lease), RELEASE) => reply.send(lease.revoke(), nothing),
            (Held::Lease(lease), RENEW) => reply.send(lease.renew(), nothing),
            (Held::Lock(lock), LOST) => reply.send(lock.lost(), nothing),
            (Held::Lock(lock), RELEASE) => {
                reply.send(lock.unlock(), |data, was_valid| data.byte(was_valid.into()))
            }
            (Held::Lease(lease), ABANDON) => lease.revoke().on_complete_quick(drop),
            (Held::Lock(lock), ABANDON) => lock.unlock().on_complete_quick(drop),
            (_, other) => Err(unknown("call of a lease or a lock", other)),
        }?;
        Ok(None)
    })
}
