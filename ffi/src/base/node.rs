//! Nodes: the functions that are not generated.

use libraft::{Code, Error};
use libraft_shared::calls::{Group, Runtime};

use super::submit::close_and_join;
use super::{libraft_credentials, libraft_error, libraft_group, libraft_node_options};
use crate::arena::Arena;
use crate::boundary::{self, Out};
use crate::{callback, handle};

/// The membership of a process in a cluster. It has an identity, an address and a data directory,
/// and runs any number of groups.
pub struct libraft_node;

/// Opens a node: opens its data directory, recovers the log, and listens for connections. Blocks.
/// No group runs yet: see libraft_group_start.
///
/// Fails with LIBRAFT_ERR_DIRECTORY_IN_USE, LIBRAFT_ERR_WRONG_IDENTITY, LIBRAFT_ERR_ADDRESS_IN_USE,
/// LIBRAFT_ERR_ADDRESS_INVALID, LIBRAFT_ERR_INSECURE_ADDRESS, or an error of the disk.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_open(
    options: *const libraft_node_options,
    node: *mut *mut libraft_node,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(node, "node")?;
            let options = boundary::read(options)?;
            callback::refuse_to_block("libraft_node_open")?;
            out.set(handle::insert(Runtime::create().open_node_here(options)?)?);
            Ok(())
        })
    }
}

/// Closes a node, if it is still open, and frees its handle. Blocks until no callback of the node
/// runs or will run. In a callback it only begins to close the node. See CLOSING.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_free(node: *mut libraft_node) {
    handle::free(node, |node| close_and_join(node.close(), || node.core().join()));
}

/// Replaces the cluster keys or the certificate while the node runs, without an election. Nodes
/// that are no longer accepted are disconnected. The node must have been opened with credentials.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_set_credentials(
    node: *mut libraft_node,
    credentials: *const libraft_credentials,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let node = handle::get(node)?;
            let (credentials, name) = boundary::read(credentials)?;
            if !name.is_empty() {
                return Err(boundary::invalid("`certificate_name` cannot change: pass NULL"));
            }
            node.set_credentials(credentials)
        })
    }
}

/// Gets a new handle to a group that runs on this node. Fails with LIBRAFT_ERR_GROUP_NOT_FOUND.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_group(
    node: *mut libraft_node,
    group_id: u64,
    group: *mut *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(group, "group")?;
            let group = handle::get(node)?.group(group_id)?.ok_or_else(|| {
                let message = format!("group {group_id} does not run on this node; start it first");
                Error::rejected(Code::GroupNotFound, message)
            })?;
            out.set(handle::insert(group)?);
            Ok(())
        })
    }
}

/// The ids of all groups that run on this node, in ascending order. Free `*ids` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_groups(
    node: *mut libraft_node,
    ids: *mut *const u64,
    ids_count: *mut usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(ids, "ids")?;
            let count = Out::required(ids_count, "ids_count")?;
            let ids: Vec<_> = handle::get(node)?.groups()?.iter().map(Group::group_id).collect();
            out.set(Arena::give(|arena| arena.array(&ids)));
            count.set(ids.len());
            Ok(())
        })
    }
}
