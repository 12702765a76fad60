//! The native methods of `NativeGroup.java`.

use std::cell::RefCell;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;
use std::time::Duration;

use jni::objects::{JByteArray, JObject, JObjectArray};
use jni::{Env, EnvUnowned};
use libraft::{Completion, Group, GroupOptions, Machine, Pending, Result};

use crate::boundary::{self, answer, Failure};
use crate::changes;
use crate::deliveries::Deliveries;
use crate::events::EventListener;
use crate::flat::options::group_options;
use crate::flat::{status, Reader, Writer};
use crate::machine::JavaMachine;
use crate::node::JavaNode;
use crate::owned;
use crate::storage::{self, OptionStorages};

pub struct JavaGroup {
    group: Group,
    deliveries: Arc<Deliveries>,
    /// How many events wait for the group's listeners.
    events_waiting: Arc<AtomicUsize>,
}

impl JavaGroup {
    pub fn new(group: Group, deliveries: Arc<Deliveries>) -> JavaGroup {
        JavaGroup { group, deliveries, events_waiting: Arc::default() }
    }

    /// Completes the call with this token by a delivery.
    fn submit(&self, token: i32, call: Pending<'_, Completion>) -> Result<()> {
        let deliveries = self.deliveries.clone();
        call.on_complete_quick(move |result| deliveries.complete(token, result))
    }
}

/// Answers with the pointer of the group, and with the limit on its pending calls.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_startGroup<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    node: i64,
    options: JByteArray<'local>,
    storages: JObjectArray<'local>,
    bridge: JObject<'local>,
    kind: i32,
    quick: bool,
) -> JByteArray<'local> {
    answer(env, |env| {
        let (options, machine) = read_start(env, &options, &storages, &bridge, kind, quick)?;
        // SAFETY: the caller is the object that owns the pointer.
        let node: &JavaNode = unsafe { boundary::borrow(node) };
        let pending_count_max = options.pending_count_max;
        let group = node.node.start_group(options, machine)?;
        let mut data = boundary::data();
        data.long(boundary::into_pointer(JavaGroup::new(group, node.deliveries.clone())));
        data.long(pending_count_max);
        Ok(Some(data))
    })
}

/// The options and the state machine of a group that is to start.
pub fn read_start(
    env: &mut Env,
    options: &JByteArray,
    storages: &JObjectArray,
    bridge: &JObject,
    kind: i32,
    quick: bool,
) -> std::result::Result<(GroupOptions, Machine), Failure> {
    // This comes first, so that the state machine is destroyed even if something else fails.
    let mut machine = JavaMachine::new(env, bridge, kind, quick)?;
    machine.storages = OptionStorages::new(env, storages)?;
    let options = boundary::read_array(env, options)?;
    let options = group_options(&mut Reader::new(&options), &machine.storages.shared())?;
    Ok((options, Machine::deferred(machine)))
}

/// Answers with the pointer of a new handle, or with null if the group does not run.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_group<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    node: i64,
    group_id: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let node: &JavaNode = unsafe { boundary::borrow(node) };
        let Some(group) = node.node.group(group_id as u64) else { return Ok(None) };
        let mut data = boundary::data();
        data.long(boundary::into_pointer(JavaGroup::new(group, node.deliveries.clone())));
        Ok(Some(data))
    })
}

/// Makes the Java object the owner of the group's handle. The group continues to run when the
/// object is gone.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_own<'local>(
    env: EnvUnowned<'local>,
    this: JObject<'local>,
    pointer: i64,
) {
    // SAFETY: the object calls this once, in its constructor, before any other code knows the
    // pointer.
    boundary::run(env, |env| unsafe { owned::give::<JavaGroup>(env, &this, pointer) });
}

/// Blocks until the group is ready.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_waitReady<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    timeout_ms: i64,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        java.group.wait_ready(Duration::from_millis(timeout_ms as u64)).wait()?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_waitReadyAsync<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    timeout_ms: i64,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        let timeout = Duration::from_millis(timeout_ms as u64);
        java.submit(token, java.group.read_index_within(timeout))?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_waitForRoom<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    timeout_ms: i64,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        let timeout = Duration::from_millis(timeout_ms as u64);
        java.submit(token, java.group.wait_for_room(timeout))?;
        Ok(None)
    })
}

thread_local! {
    /// A buffer for payloads on their way from Java's heap to the library.
    static PAYLOAD: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// A larger buffer is not kept for the next proposal of a thread.
const KEPT_BYTES: usize = 256 << 10;

/// Copies a part of an array, and passes it to `body`.
fn with_payload<T>(
    env: &Env,
    array: &JByteArray,
    start: i32,
    length: i32,
    body: impl FnOnce(&[u8]) -> Result<T>,
) -> std::result::Result<T, Failure> {
    PAYLOAD.with_borrow_mut(|payload| {
        payload.resize(length as usize, 0);
        boundary::read_region(env, array, start, payload)?;
        let result = body(payload);
        if payload.capacity() > KEPT_BYTES {
            *payload = Vec::new();
        }
        Ok(result?)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_propose<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    array: JByteArray<'local>,
    start: i32,
    length: i32,
) -> JByteArray<'local> {
    on_group(env, pointer, |env, java| {
        with_payload(env, &array, start, length, |data| {
            java.submit(token, java.group.propose(data))
        })?;
        Ok(None)
    })
}

/// The array has the number of entries, the length of each, and then the entries.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_proposeBatch<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    array: JByteArray<'local>,
) -> JByteArray<'local> {
    on_group(env, pointer, |env, java| {
        let length = array.len(env)? as i32;
        with_payload(env, &array, 0, length, |flat| {
            let mut reader = Reader::new(flat);
            let count = reader.count()?;
            let mut offsets = Vec::with_capacity(count + 1);
            let mut end = 0;
            offsets.push(0);
            for _ in 0..count {
                end += reader.count()?;
                offsets.push(end);
            }
            let deliveries = java.deliveries.clone();
            let batch = java.group.propose_packed(reader.rest(), &offsets);
            batch.on_complete_quick(move |results| match results {
                Ok(results) => deliveries.complete_batch(token, &results),
                Err(error) => deliveries.complete(token, Err(error)),
            })
        })?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_readIndex<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        java.submit(token, java.group.read_index())?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_changeMembership<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    changes: JByteArray<'local>,
) -> JByteArray<'local> {
    on_group(env, pointer, |env, java| {
        let changes = boundary::read_array(env, &changes)?;
        let changes = changes::read(&mut Reader::new(&changes))?;
        java.submit(token, java.group.change_membership(changes))?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_transferLeadership<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    to: i64,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        java.submit(token, java.group.transfer_leadership(to as u64))?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_takeSnapshot<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        java.submit(token, java.group.take_snapshot())?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_backup<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    archive: JObject<'local>,
) -> JByteArray<'local> {
    on_group(env, pointer, |env, java| {
        let archive = storage::from_bridge(env, &archive)?;
        let deliveries = java.deliveries.clone();
        let done = move |result| deliveries.complete_backup(token, result);
        java.group.backup(archive).on_complete(done)?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_stop<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        java.group.stop().wait()?;
        Ok(None)
    })
}

/// Begins to stop the group. A delivery with `token` reports the end. If the answer has data, there
/// is no such delivery, because the node is closed already.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_stopAsync<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        let deliveries = java.deliveries.clone();
        if !deliveries.expect_done() {
            return Ok(Some(boundary::data()));
        }
        if let Err(error) =
            java.group.stop().on_complete(move |result| deliveries.done(token, result))
        {
            java.deliveries.done(token, Err(error));
        }
        Ok(None)
    })
}

/// Starts or ends the delivery of the group's events. Each event carries `start`.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_listen<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    start: i64,
    on: bool,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        let listener = EventListener {
            group_id: java.group.group_id(),
            start: start as u64,
            deliveries: java.deliveries.clone(),
            waiting: java.events_waiting.clone(),
        };
        let on_event = move |event| listener.on_event(&event);
        java.group.set_listener(if on { Some(Box::new(on_event)) } else { None })?;
        Ok(None)
    })
}

/// Called when the listeners have handled an event, so that another one may wait.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_eventHandled<'local>(
    _env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) {
    // SAFETY: the caller is the object that owns the pointer.
    let java: &JavaGroup = unsafe { boundary::borrow(pointer) };
    // If the count wrapped below 0, it would keep all later events out.
    let less = |waiting: usize| waiting.checked_sub(1);
    let _ = java.events_waiting.fetch_update(Ordering::Relaxed, Ordering::Relaxed, less);
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_status<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        let mut data = boundary::data();
        status::group_status(&mut data, &java.group.status()?);
        Ok(Some(data))
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeGroup_members<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    on_group(env, pointer, |_, java| {
        let members = java.group.members()?;
        let mut data = boundary::data();
        data.int(members.len() as i32);
        for member in &members {
            status::member(&mut data, member);
        }
        Ok(Some(data))
    })
}

fn on_group<'local>(
    env: EnvUnowned<'local>,
    pointer: i64,
    body: impl FnOnce(&mut Env<'local>, &JavaGroup) -> std::result::Result<Option<Writer>, Failure>,
) -> JByteArray<'local> {
    // SAFETY: the callers are methods of the object that owns the pointer.
    answer(env, |env| body(env, unsafe { boundary::borrow(pointer) }))
}
