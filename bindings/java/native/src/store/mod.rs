//! The native methods of `NativeStore.java`. All calls of a store go through one of them, and are
//! completed by a delivery.

mod calls;
mod holder;
mod values;

use std::collections::HashMap;
use std::sync::Arc;

use jni::objects::{JByteArray, JClass, JObject, JObjectArray};
use jni::EnvUnowned;
use libraft::lock::Mutex;
use libraft::logging::with_log_origin;
use libraft::store::Canceller;
use libraft::{GroupOptions, Result, Store};
use libraft_shared::LogQueue;

use crate::boundary::{self, answer};
use crate::connector::JavaConnector;
use crate::deliveries::Deliveries;
use crate::flat::options::{group_options, node_options};
use crate::flat::{Reader, Writer};
use crate::group::JavaGroup;
use crate::node::JavaNode;
use crate::owned;
use crate::storage::OptionStorages;

struct JavaStore {
    store: Store,
    deliveries: Arc<Deliveries>,
    /// The calls in flight that can be cancelled, by a number that Java never reuses.
    waits: Arc<Mutex<HashMap<u64, Canceller>>>,
    resources: Arc<Resources>,
}

/// What is released when the store has closed.
#[derive(Default)]
struct Resources {
    node_storages: OptionStorages,
    group_storages: OptionStorages,
    connector: Option<Arc<JavaConnector>>,
    /// `None` if the store uses those of the program's node.
    own_deliveries: Option<Arc<Deliveries>>,
}

impl Resources {
    fn release(&self) {
        self.node_storages.release();
        self.group_storages.release();
        self.connector.as_ref().inspect(|it| it.release());
        self.own_deliveries.as_ref().inspect(|it| it.end());
    }
}

impl JavaStore {
    /// Writes the pointer of the store, and the limit on its pending calls.
    fn hand_over(
        store: Store,
        deliveries: Arc<Deliveries>,
        resources: Resources,
        pending_count_max: u64,
    ) -> Writer {
        let (waits, resources) = (Arc::default(), Arc::new(resources));
        let mut data = boundary::data();
        data.long(boundary::into_pointer(JavaStore { store, deliveries, waits, resources }));
        data.long(pending_count_max);
        data
    }

    /// For a store without a node of the program. Also writes the pointer of new deliveries.
    fn hand_over_alone(store: Store, mut resources: Resources, pending_count_max: u64) -> Writer {
        let deliveries = resources.own_deliveries.insert(Arc::default()).clone();
        let mut data = Self::hand_over(store, deliveries.clone(), resources, pending_count_max);
        data.long(boundary::into_pointer(deliveries));
        data
    }

    /// Never blocks.
    fn begin_close(&self, done: impl FnOnce(Result<()>) + Send + 'static) -> Result<()> {
        let resources = self.resources.clone();
        self.store.close().on_complete_quick(move |result| {
            resources.release();
            done(result);
        })
    }
}

impl Drop for JavaStore {
    fn drop(&mut self) {
        // Only a forked child is refused, and it has no thread that delivers.
        let _ = self.begin_close(drop);
    }
}

/// The store's log records go to `log`.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_open<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    node: JByteArray<'local>,
    node_storages: JObjectArray<'local>,
    connector: JObject<'local>,
    group: JByteArray<'local>,
    group_storages: JObjectArray<'local>,
    log: i64,
) -> JByteArray<'local> {
    answer(env, |env| {
        let (node, group) = (boundary::read_array(env, &node)?, boundary::read_array(env, &group)?);
        let resources = Resources {
            node_storages: OptionStorages::new(env, &node_storages)?,
            group_storages: OptionStorages::new(env, &group_storages)?,
            connector: JavaConnector::new(env, &connector)?,
            own_deliveries: None,
        };
        let connector = resources.connector.clone().map(|it| it as _);
        let storages = resources.node_storages.shared();
        let node = node_options(&mut Reader::new(&node), &storages, connector)?;
        let group = group_options(&mut Reader::new(&group), &resources.group_storages.shared())?;
        let pending_count_max = group.pending_count_max;
        // SAFETY: the log thread keeps the queue until all stores of its class loader are closed.
        let records: &Arc<LogQueue> = unsafe { boundary::borrow(log) };
        let store = with_log_origin(records.origin(), || Store::open(node, group))?;
        Ok(Some(JavaStore::hand_over_alone(store, resources, pending_count_max)))
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_attach<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    directory: JByteArray<'local>,
    group_id: i64,
    log: i64,
) -> JByteArray<'local> {
    answer(env, |env| {
        let directory = Reader::new(&boundary::read_array(env, &directory)?).path()?;
        // SAFETY: as in `open`.
        let records: &Arc<LogQueue> = unsafe { boundary::borrow(log) };
        let store =
            with_log_origin(records.origin(), || Store::attach(directory, group_id as u64))?;
        let pending_count_max = GroupOptions::default().pending_count_max;
        Ok(Some(JavaStore::hand_over_alone(store, Resources::default(), pending_count_max)))
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_startStore<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    node: i64,
    options: JByteArray<'local>,
    storages: JObjectArray<'local>,
    log: i64,
) -> JByteArray<'local> {
    answer(env, |env| {
        // SAFETY: the caller is the object that owns the pointer.
        let node: &JavaNode = unsafe { boundary::borrow(node) };
        let group_storages = OptionStorages::new(env, &storages)?;
        let options = boundary::read_array(env, &options)?;
        let options = group_options(&mut Reader::new(&options), &group_storages.shared())?;
        let pending_count_max = options.pending_count_max;
        // SAFETY: the caller keeps the log thread, and so its queue, for the time of this call.
        let records: &Arc<LogQueue> = unsafe { boundary::borrow(log) };
        // This starts the thread of the node's clock, which logs lost leases.
        let store = with_log_origin(records.origin(), || Store::start(&node.node, options))?;
        let resources = Resources { group_storages, ..Resources::default() };
        Ok(Some(JavaStore::hand_over(store, node.deliveries.clone(), resources, pending_count_max)))
    })
}

/// Makes the Java object the owner of the store. A store whose owner is gone begins to close.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_own<'local>(
    env: EnvUnowned<'local>,
    this: JObject<'local>,
    pointer: i64,
) {
    // SAFETY: the object calls this once, in its constructor, before any other code knows the
    // pointer.
    boundary::run(env, |env| unsafe { owned::give::<JavaStore>(env, &this, pointer) });
}

/// Makes the call in `request`. Unless this fails, a delivery with `token` completes it.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_call<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    request: JByteArray<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaStore = unsafe { boundary::borrow(pointer) };
        calls::begin(java, token, &mut Reader::new(&boundary::read_array(env, &request)?))?;
        Ok(None)
    })
}

/// Ends a wait, unless it has ended. Its call is still completed by a delivery.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_cancel<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    wait: i64,
) {
    boundary::run(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaStore = unsafe { boundary::borrow(pointer) };
        let canceller = java.waits.lock().remove(&(wait as u64));
        // Without the lock, because the call may complete on this thread.
        drop(canceller);
        Ok(())
    });
}

/// Answers with the pointer of a new handle of the store's group.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_group<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaStore = unsafe { boundary::borrow(pointer) };
        let group = JavaGroup::new(java.store.group()?, java.deliveries.clone());
        let mut data = boundary::data();
        data.long(boundary::into_pointer(group));
        Ok(Some(data))
    })
}

/// Closes the store, and waits until it is closed.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_close<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaStore = unsafe { boundary::borrow(pointer) };
        let closed = java.store.close().wait();
        // On a thread of the library, `close` has only begun to close the store.
        java.begin_close(drop)?;
        closed?;
        Ok(None)
    })
}

/// Begins to close the store. A delivery with `token` reports the end. If the answer has data,
/// there is no such delivery, because the store or its node is closed already.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_closeAsync<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaStore = unsafe { boundary::borrow(pointer) };
        let deliveries = java.deliveries.clone();
        if !deliveries.expect_done() {
            java.begin_close(drop)?;
            return Ok(Some(boundary::data()));
        }
        if let Err(error) = java.begin_close(move |result| deliveries.done(token, result)) {
            java.deliveries.done(token, Err(error));
        }
        Ok(None)
    })
}

/// Whether this thread belongs to the library, and so must not wait for a call.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeStore_isLibraryThread<'local>(
    _env: EnvUnowned<'local>,
    _class: JClass<'local>,
) -> bool {
    libraft::runtime::is_library_thread()
}
