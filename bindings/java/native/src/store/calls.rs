//! Makes the calls that `StoreCalls.java` requests, and delivers their results.

use std::sync::Arc;

use libraft::store::{Changes, LeaseInfo, LockOptions, Page, Query, Renewal};
use libraft::{Code, Error, Pending, Result, Store};

use super::{holder, values, JavaStore};
use crate::deliveries::Deliveries;
use crate::flat::{unknown, Reader, Writer};

// The kinds of calls, in the order of `StoreCalls.Kind`.
const WAIT_READY: u8 = 0;
const GET: u8 = 1;
const RANGE: u8 = 2;
const TXN: u8 = 3;
const REVISION: u8 = 4;
const WATCH: u8 = 5;
const CHANGES: u8 = 6;
const COMPACT: u8 = 7;
const LEASE: u8 = 8;
const RENEW_LEASE: u8 = 9;
const REVOKE_LEASE: u8 = 10;
const LEASE_INFO: u8 = 11;
const LEASES: u8 = 12;
const LOCK: u8 = 13;
const TRY_LOCK: u8 = 14;
const HOLDER: u8 = 15;
const STATUS: u8 = 16;
const SET_LIMITS: u8 = 17;
const HEALTH: u8 = 18;
const METRICS: u8 = 19;

/// A request is its kind, the number of its wait or 0, and its arguments.
pub fn begin(java: &JavaStore, token: i32, request: &mut Reader) -> Result<()> {
    let (kind, wait) = (request.byte()?, request.long()?);
    let reply = Reply::new(&java.deliveries, token);
    if wait == 0 {
        return dispatch(&java.store, kind, request, reply);
    }
    let (store, canceller) = java.store.cancellable();
    java.waits.lock().insert(wait, canceller);
    let waits = java.waits.clone();
    let on_end = Box::new(move || {
        let canceller = waits.lock().remove(&wait);
        drop(canceller);
    });
    dispatch(&store, kind, request, Reply { on_end: on_end.clone(), ..reply })
        .inspect_err(|_| on_end())
}

fn dispatch(store: &Store, kind: u8, request: &mut Reader, reply: Reply) -> Result<()> {
    let item = |data: &mut Writer, item: Option<_>| data.optional(item.as_ref(), values::item);
    match kind {
        WAIT_READY => reply.send(store.wait_ready(values::read_duration(request)?), nothing),
        GET => reply.send(store.get(request.bytes()?), item),
        RANGE => {
            let (query, bytes_max) = (values::read_query(request)?, request.long()?);
            range(store, query, bytes_max, reply)
        }
        TXN => reply.send(store.txn(values::read_txn(request)?), values::txn_result),
        REVISION => reply.send(store.revision(), Writer::long),
        WATCH => {
            let watch = store.watch(values::read_range(request)?);
            reply.send(watch, |data, watch| data.long(watch.revision()))
        }
        CHANGES => {
            let (range, after) = (values::read_range(request)?, request.long()?);
            let changes = store.changes(range, after, values::read_duration(request)?);
            send_changes(changes, request.long()?, reply)
        }
        COMPACT => reply.send(store.compact(request.long()?), nothing),
        LEASE => {
            let ttl = values::read_duration(request)?;
            let renewal = request.one_of(&[Renewal::Manual, Renewal::Automatic])?;
            reply.send(store.lease(ttl, renewal), holder::lease)
        }
        RENEW_LEASE => reply.send(store.renew_lease(request.long()?), values::duration),
        REVOKE_LEASE => reply.send(store.revoke_lease(request.long()?), Writer::long),
        LEASE_INFO => send_lease_info(store.lease_info(request.long()?), request.long()?, reply),
        LEASES => reply.send(store.leases(), |data, ids| {
            values::list(data, &ids, |data, id| data.long(*id));
        }),
        LOCK => reply.send(store.lock(request.bytes()?, lock_options(request)?), holder::lock),
        TRY_LOCK => {
            reply.send(store.try_lock(request.bytes()?, lock_options(request)?), |data, lock| {
                data.byte(lock.is_some().into());
                if let Some(lock) = lock {
                    holder::lock(data, lock);
                }
            })
        }
        HOLDER => reply.send(store.holder(request.bytes()?), item),
        STATUS => reply.send(store.status(), values::status),
        SET_LIMITS => reply.send(store.set_limits(values::read_limits(request)?), nothing),
        HEALTH => reply.send(store.health(), |data, health| crate::node::health(data, &health)),
        METRICS => reply.send(store.metrics(), |data, text| data.text(&text)),
        other => Err(unknown("call of a store", other)),
    }
}

fn range(store: &Store, query: Query, bytes_max: u64, reply: Reply) -> Result<()> {
    reply.send_checked(store.range(query), move |data, page: Page| {
        let sizes = page.items.iter().map(values::heap_bytes);
        check_size(sizes, bytes_max, "items of the range", "read it in pages, with `limit`")?;
        values::page(data, &page);
        Ok(())
    })
}

fn send_changes(call: Pending<'_, Changes>, bytes_max: u64, reply: Reply) -> Result<()> {
    reply.send_checked(call, move |data, changes| {
        let sizes = changes.events.iter().map(|event| {
            values::heap_bytes(&event.item) + event.previous.as_ref().map_or(0, values::heap_bytes)
        });
        let advice = "read the range again, and watch after the revision of that read";
        check_size(sizes, bytes_max, "next events", advice)?;
        values::changes(data, changes);
        Ok(())
    })
}

fn send_lease_info(call: Pending<'_, Option<LeaseInfo>>, max: u64, reply: Reply) -> Result<()> {
    reply.send_checked(call, move |data, info| {
        let keys = info.as_ref().map_or(&[][..], |info| &info.keys);
        let sizes = keys.iter().map(|key| key.len() as u64 + values::ITEM_OVERHEAD_BYTES);
        check_size(sizes, max, "keys of the lease", "raise `-Xmx`")?;
        data.optional(info.as_ref(), values::lease_info);
        Ok(())
    })
}

/// A result that cannot fit into Java's heap would block all later deliveries, so it is refused.
fn check_size(
    sizes: impl ExactSizeIterator<Item = u64>,
    bytes_max: u64,
    what: &str,
    advice: &str,
) -> Result<()> {
    let (count, bytes) = (sizes.len(), sizes.sum::<u64>());
    if bytes <= bytes_max {
        return Ok(());
    }
    let message = format!(
        "the {count} {what} take {bytes} bytes, and this JVM has room for {bytes_max}: {advice}"
    );
    Err(Error::rejected(Code::TooLarge, message))
}

fn lock_options(request: &mut Reader) -> Result<LockOptions> {
    let mut options = LockOptions::default().with_value(request.bytes()?);
    if request.byte()? != 0 {
        options.ttl = values::read_duration(request)?;
    }
    if request.byte()? != 0 {
        options.timeout = values::read_duration(request)?;
    }
    Ok(options)
}

pub fn nothing(_: &mut Writer, (): ()) {}

/// Completes the call that has a token.
pub struct Reply {
    deliveries: Arc<Deliveries>,
    token: i32,
    on_end: Box<dyn FnOnce() + Send>,
}

impl Reply {
    pub fn new(deliveries: &Arc<Deliveries>, token: i32) -> Reply {
        Reply { deliveries: deliveries.clone(), token, on_end: Box::new(|| ()) }
    }

    /// Submits `call`, and delivers what `write` makes of its result.
    pub fn send<T: Send + 'static>(
        self,
        call: Pending<'_, T>,
        write: impl FnOnce(&mut Writer, T) + Send + 'static,
    ) -> Result<()> {
        self.send_checked(call, |data, value| {
            write(data, value);
            Ok(())
        })
    }

    fn send_checked<T: Send + 'static>(
        self,
        call: Pending<'_, T>,
        write: impl FnOnce(&mut Writer, T) -> Result<()> + Send + 'static,
    ) -> Result<()> {
        let Reply { deliveries, token, on_end } = self;
        // A call may complete after the close, so the delivery thread must wait for it.
        if !deliveries.expect_done() {
            return Err(Error::rejected(Code::Closed, "the store is closed"));
        }
        let delivering = deliveries.clone();
        let submitted = call.on_complete_quick(move |result| {
            on_end();
            let mut data = Writer::default();
            let written = result.and_then(|value| write(&mut data, value));
            delivering.done_with(token, written.map(|()| data.finish()));
        });
        submitted.inspect_err(|_| deliveries.withdraw())
    }
}
