//! The native methods of `NativeCatalog.java`.

use std::sync::Arc;
use std::time::Duration;

use jni::objects::{JByteArray, JObject, JObjectArray};
use jni::EnvUnowned;
use libraft::catalog::{CatalogGroup, GroupSpec};
use libraft::{Catalog, NodeId, Result};

use crate::boundary::{self, answer};
use crate::deliveries::Deliveries;
use crate::factory::JavaFactory;
use crate::flat::options::group_options;
use crate::flat::{unknown, Reader, Writer};
use crate::group::JavaGroup;
use crate::node::JavaNode;
use crate::owned;

// The kinds of calls, as in `Catalog.java`.
const WAIT_READY: u8 = 0;
const CREATE_GROUP: u8 = 1;
const MOVE_REPLICA: u8 = 2;
const SET_MEMBERS: u8 = 3;
const DELETE_GROUP: u8 = 4;
const LIST_GROUPS: u8 = 5;

struct JavaCatalog {
    catalog: Catalog,
    deliveries: Arc<Deliveries>,
}

/// Answers with the pointers of the catalog and of its group, and with the limit on pending calls.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_startCatalog<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    node: i64,
    options: JByteArray<'local>,
    storages: JObjectArray<'local>,
    bridge: JObject<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        let factory = JavaFactory::new(env, &bridge, &storages)?;
        let options = boundary::read_array(env, &options)?;
        let options = group_options(&mut Reader::new(&options), &factory.storages.shared())?;
        // SAFETY: the caller is the object that owns the pointer.
        let JavaNode { node, deliveries, .. } = unsafe { boundary::borrow(node) };
        let pending_count_max = options.pending_count_max;
        let catalog = Catalog::start(node, options, factory)?;
        let group = JavaGroup::new(catalog.group().clone(), deliveries.clone());
        let mut data = boundary::data();
        data.long(boundary::into_pointer(JavaCatalog { catalog, deliveries: deliveries.clone() }));
        data.long(boundary::into_pointer(group));
        data.long(pending_count_max);
        Ok(Some(data))
    })
}

/// Makes the Java object the owner of the catalog's handle. The catalog continues to run when the
/// object is gone.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeCatalog_own<'local>(
    env: EnvUnowned<'local>,
    this: JObject<'local>,
    pointer: i64,
) {
    // SAFETY: the object calls this once, in its constructor, before any other code knows the
    // pointer.
    boundary::run(env, |env| unsafe { owned::give::<JavaCatalog>(env, &this, pointer) });
}

/// Blocks until the catalog is ready.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeCatalog_waitReady<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    timeout_ms: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaCatalog = unsafe { boundary::borrow(pointer) };
        java.catalog.wait_ready(Duration::from_millis(timeout_ms as u64)).wait()?;
        Ok(None)
    })
}

/// Begins a call, which a delivery with `token` completes. `request` has its kind and arguments.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeCatalog_call<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    token: i32,
    request: JByteArray<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaCatalog = unsafe { boundary::borrow(pointer) };
        java.call(token, &mut Reader::new(&boundary::read_array(env, &request)?))?;
        Ok(None)
    })
}

impl JavaCatalog {
    fn call(&self, token: i32, request: &mut Reader) -> Result<()> {
        let JavaCatalog { catalog, deliveries } = self;
        match request.byte()? {
            WAIT_READY => {
                let timeout = Duration::from_millis(request.long()?);
                deliveries.submit(token, catalog.wait_ready(timeout), |_, ()| {})
            }
            CREATE_GROUP => {
                let mut spec = GroupSpec::new(request.long()?, read_ids(request)?);
                (spec.data, spec.machine_version) =
                    (request.bytes()?.to_vec().into(), request.long()?);
                deliveries.submit(token, catalog.create_group(spec), write_group)
            }
            MOVE_REPLICA => {
                let call = catalog.move_replica(request.long()?, request.long()?, request.long()?);
                deliveries.submit(token, call, write_group)
            }
            SET_MEMBERS => {
                let call = catalog.set_members(request.long()?, read_ids(request)?);
                deliveries.submit(token, call, write_group)
            }
            DELETE_GROUP => {
                deliveries.submit(token, catalog.delete_group(request.long()?), |_, ()| {})
            }
            LIST_GROUPS => deliveries.submit(token, catalog.list_groups(), |writer, groups| {
                writer.int(groups.len() as i32);
                groups.iter().for_each(|group| write_group(writer, group));
            }),
            other => Err(unknown("call of a catalog", other)),
        }
    }
}

/// What `CatalogGroup.java` reads.
pub fn write_group(writer: &mut Writer, group: &CatalogGroup) {
    writer.long(group.group_id);
    writer.long(group.generation);
    write_ids(writer, &group.members);
    write_ids(writer, &group.leaving);
    writer.byte(group.settled.into());
    writer.text(&group.problem);
    writer.bytes(&group.data);
}

pub fn write_ids(writer: &mut Writer, ids: &[u64]) {
    writer.int(ids.len() as i32);
    ids.iter().for_each(|id| writer.long(*id));
}

fn read_ids(reader: &mut Reader) -> Result<Vec<NodeId>> {
    (0..reader.count()?).map(|_| reader.long()).collect()
}
