//! The catalog: start it on a node. Its calls are in the other files of this folder.

pub mod group;

pub mod factory;

pub mod calls;

use libraft::Catalog;

use self::factory::{libraft_group_factory, ForeignFactory};
use crate::boundary::{self, Out};
use crate::error::libraft_error;
use crate::group::{libraft_group, timeout, GroupObject};
use crate::handle::{self, Handle, Table, Tables};
use crate::interface::libraft_group_options;
use crate::node::libraft_node;
use crate::{sanitizer, wait};

/// The catalog of a cluster, on one node: see THE CATALOG at the top of this file.
pub struct libraft_catalog {
    _opaque: [u8; 0],
}

impl Handle for libraft_catalog {
    type Object = Catalog;
    const NOUN: &'static str = "catalog";
    const KIND: u8 = 21;

    fn table(tables: &Tables) -> &Table<Catalog> {
        &tables.catalogs
    }
}

/// Starts the catalog on a node, and from then on the groups that it gives this node. Returns at
/// once. A node has at most one catalog. It runs until its group is stopped or the node is closed.
///
/// `options` are those of the catalog's own group, the same on all nodes: `initial_members` lists
/// its voters, and `machine_version` is ignored. Any other node waits until it is added to that
/// group, usually as a learner.
///
/// **Threads**: any thread; never blocks. The callbacks may run before this function returns.
/// **Ownership**: the caller owns `*catalog`, and frees it with libraft_catalog_free. The options
/// and the table of callbacks are copied. The library uses the factory's `user_data` until it calls
/// `destroy`.
/// **Errors**: as libraft_group_start; LIBRAFT_ERR_GROUP_EXISTS also if the node has a catalog.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_start(
    node: *mut libraft_node,
    options: *const libraft_group_options,
    factory: *const libraft_group_factory,
    catalog: *mut *mut libraft_catalog,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            // Before anything else that can fail: `destroy` runs exactly once from here on.
            let factory = ForeignFactory::adopt(factory)?;
            let out = Out::required(catalog, "catalog")?;
            let options = boundary::read_sized(options)?.read()?;
            let started = Catalog::start(&handle::get(node)?.node, options, factory)?;
            match handle::insert(started.clone()) {
                Ok(handle) => out.set(handle),
                Err(error) => {
                    // The caller gets no handle with which it could stop the catalog.
                    started.group().stop().on_complete(drop)?;
                    return Err(error);
                }
            }
            Ok(())
        })
    }
}

/// Gets a new handle to the catalog's own group. Change its members to add a node to the cluster,
/// or to remove one. Stopping it leaves the other groups running.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*group`, and frees it with libraft_group_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_get_group(
    catalog: *mut libraft_catalog,
    group: *mut *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(group, "group")?;
            let group = handle::get(catalog)?.group().clone();
            out.set(handle::insert(GroupObject { group })?);
            Ok(())
        })
    }
}

/// Waits until the catalog has caught up on this node, and libraft_node_group finds each of the
/// node's groups. They may not have a leader yet. Waits for up to `timeout_ms` milliseconds, or
/// without limit if that is LIBRAFT_WAIT_FOREVER.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_group_wait_ready; LIBRAFT_ERR_OPEN_FAILED if a callback of the factory
/// has failed.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_wait_ready(
    catalog: *mut libraft_catalog,
    timeout_ms: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let ready = handle::get(catalog)?.wait_ready(timeout(timeout_ms));
            wait::until_done("libraft_catalog_wait_ready", ready)
        })
    }
}

/// Frees the handle of a catalog. The catalog itself keeps running, and its pending calls complete.
/// NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_free(catalog: *mut libraft_catalog) {
    sanitizer::release();
    boundary::value((), || drop(handle::take(catalog)));
}
