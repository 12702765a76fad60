//! The native methods of `NativeNode.java`.

use std::sync::Arc;
use std::time::Duration;

use jni::objects::{JByteArray, JClass, JObject, JObjectArray};
use jni::EnvUnowned;
use libraft::logging::with_log_origin;
use libraft::{Code, Credentials, Error, Health, Node};
use libraft_shared::LogQueue;

use crate::boundary::{self, answer};
use crate::catalog::write_ids;
use crate::connector::JavaConnector;
use crate::deliveries::Deliveries;
use crate::flat::options::node_options;
use crate::flat::{status, Reader, Writer};
use crate::owned;
use crate::storage::OptionStorages;

pub struct JavaNode {
    pub node: Node,
    pub deliveries: Arc<Deliveries>,
    storages: Arc<OptionStorages>,
    connector: Option<Arc<JavaConnector>>,
}

/// Answers with the pointers of the node and of its deliveries. The node's log records go to `log`.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_open<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    options: JByteArray<'local>,
    storages: JObjectArray<'local>,
    connector: JObject<'local>,
    log: i64,
) -> JByteArray<'local> {
    answer(env, |env| {
        let options = boundary::read_array(env, &options)?;
        let storages = Arc::new(OptionStorages::new(env, &storages)?);
        let connector = JavaConnector::new(env, &connector)?;
        let shared = connector.clone().map(|it| it as _);
        let options = node_options(&mut Reader::new(&options), &storages.shared(), shared)?;
        // SAFETY: the log thread keeps the queue until all nodes of its class loader are closed.
        let records: &Arc<LogQueue> = unsafe { boundary::borrow(log) };
        let node = with_log_origin(records.origin(), || Node::open(options))?;
        let deliveries = Arc::new(Deliveries::default());
        let mut data = boundary::data();
        let java = JavaNode { node, deliveries: deliveries.clone(), storages, connector };
        data.long(boundary::into_pointer(java));
        data.long(boundary::into_pointer(deliveries));
        Ok(Some(data))
    })
}

/// Closes the node, and waits until it is closed. Then its deliveries end.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_close<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let closed = java.node.close().wait();
        // On a thread of the library, `close` has only begun to close the node.
        end_deliveries_when_closed(java);
        closed?;
        Ok(None)
    })
}

/// Begins to close the node. A delivery with `token` reports the end. If the answer has data, there
/// is no such delivery, because the node is closed already.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_closeAsync<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let deliveries = java.deliveries.clone();
        if !deliveries.expect_done() {
            return Ok(Some(boundary::data()));
        }
        if let Err(error) =
            java.node.close().on_complete(move |result| deliveries.done(token, result))
        {
            java.deliveries.done(token, Err(error));
        }
        end_deliveries_when_closed(java);
        Ok(None)
    })
}

/// Makes the Java object the owner of the node. A node whose owner is gone begins to close.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_own<'local>(
    env: EnvUnowned<'local>,
    this: JObject<'local>,
    pointer: i64,
) {
    // SAFETY: the object calls this once, in its constructor, before any other code knows the
    // pointer.
    boundary::run(env, |env| unsafe { owned::give::<JavaNode>(env, &this, pointer) });
}

impl Drop for JavaNode {
    /// Never blocks.
    fn drop(&mut self) {
        end_deliveries_when_closed(self);
    }
}

fn end_deliveries_when_closed(java: &JavaNode) {
    let (deliveries, storages) = (java.deliveries.clone(), java.storages.clone());
    let connector = java.connector.clone();
    // Only a forked child is refused, and it has no thread that delivers.
    let _ = java.node.close().on_complete(move |_| {
        storages.release();
        connector.inspect(|it| it.release());
        deliveries.end();
    });
}

/// Changes the limits on the bytes of snapshots per second.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_limitSnapshots<'local>(
    _env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    send_bytes_per_second: i64,
    receive_bytes_per_second: i64,
) {
    // SAFETY: the caller is the object that owns the pointer.
    let java: &JavaNode = unsafe { boundary::borrow(pointer) };
    java.node.limit_snapshots(send_bytes_per_second as u64, receive_bytes_per_second as u64);
}

/// The text for Prometheus.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_metrics<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let mut data = boundary::data();
        data.text(&java.node.metrics()?);
        Ok(Some(data))
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_health<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let mut data = boundary::data();
        health(&mut data, &java.node.health()?);
        Ok(Some(data))
    })
}

/// What `Health.java` reads.
pub fn health(data: &mut Writer, health: &Health) {
    data.byte(health.healthy.into());
    data.byte(health.can_stop.into());
    data.int(health.problems.len() as i32);
    health.problems.iter().for_each(|problem| data.text(problem));
}

/// `parts` has the four texts of `Credentials.java`.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_setCredentials<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    parts: JByteArray<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let parts = boundary::read_array(env, &parts)?;
        let mut reader = Reader::new(&parts);
        let credentials =
            Credentials::new(reader.text()?, reader.text()?, reader.text()?, reader.text()?)?;
        java.node.set_credentials(&credentials)?;
        Ok(None)
    })
}

/// The ids of the groups that run.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_groupIds<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let ids: Vec<_> = java.node.groups()?.iter().map(|group| group.group_id()).collect();
        let mut data = boundary::data();
        write_ids(&mut data, &ids);
        Ok(Some(data))
    })
}

/// Begins to drain the node. A delivery with `token` reports the end.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_drain<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    timeout_ms: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let drain = java.node.drain(Duration::from_millis(timeout_ms as u64));
        java.deliveries.submit(token, drain, |_, ()| {})?;
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_undrain<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        java.node.undrain()?;
        Ok(None)
    })
}

/// Begins to forget a group. A delivery with `token` reports the end.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_forgetGroup<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    group_id: i64,
    token: i32,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let deliveries = java.deliveries.clone();
        if !deliveries.expect_done() {
            return Err(Error::rejected(Code::Closed, "the node is closed").into());
        }
        let done = move |result| deliveries.done(token, result);
        if let Err(error) = java.node.forget_group(group_id as u64).on_complete(done) {
            java.deliveries.done(token, Err(error));
        }
        Ok(None)
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_status<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        let mut data = boundary::data();
        status::node_status(&mut data, &java.node.status()?);
        Ok(Some(data))
    })
}

/// Generates a new cluster key.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_generateClusterKey<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
) -> JByteArray<'local> {
    answer(env, |_| {
        let mut data = boundary::data();
        data.text(&libraft::generate_cluster_key()?);
        Ok(Some(data))
    })
}

/// The version of the library.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_version<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
) -> JByteArray<'local> {
    answer(env, |_| {
        let mut data = boundary::data();
        data.text(env!("CARGO_PKG_VERSION"));
        Ok(Some(data))
    })
}
