//! Nodes.

use std::ffi::{c_char, c_void};

use libraft::{generate_cluster_key, Code, Credentials, Error, Group, Health, Node};

use crate::boundary::{self, Out};
use crate::bytes::libraft_bytes;
use crate::callback;
use crate::done::{begin, libraft_done_callback};
use crate::error::{libraft_error, own_error};
use crate::group::{libraft_group, GroupObject};
use crate::handle::{self, Handle, Table, Tables};
use crate::interface::{libraft_node_options, libraft_node_status};
use crate::reply::{self, BlockOut};
use crate::sanitizer;

/// A node: the membership of a process in a cluster. It has an identity, an address and a data
/// directory, and runs any number of groups.
pub struct libraft_node {
    _opaque: [u8; 0],
}

pub struct NodeObject {
    pub node: Node,
}

impl Handle for libraft_node {
    type Object = NodeObject;
    const NOUN: &'static str = "node";
    const KIND: u8 = 1;

    fn table(tables: &Tables) -> &Table<NodeObject> {
        &tables.nodes
    }
}

/// Fills node options with their defaults. Do not call this function directly:
/// libraft_node_options_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_options_init_sized(
    options: *mut libraft_node_options,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(options, size) }
}

/// Opens a node: reads its identity from the data directory or creates it, recovers the log, and
/// listens for connections. No group runs yet: see libraft_group_start.
///
/// **Threads**: any thread, but not in a callback. Blocks while the log is recovered.
/// **Ownership**: the caller owns `*node`, and frees it with libraft_node_free. The options are
/// copied.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_UTF8,
/// LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_FORKED. For the data directory:
/// LIBRAFT_ERR_DIRECTORY_IN_USE, LIBRAFT_ERR_WRONG_IDENTITY, LIBRAFT_ERR_NEWER_FORMAT,
/// LIBRAFT_ERR_PERMISSION_DENIED, LIBRAFT_ERR_CORRUPTED, LIBRAFT_ERR_NO_SPACE, LIBRAFT_ERR_IO. For
/// the address: LIBRAFT_ERR_ADDRESS_IN_USE, LIBRAFT_ERR_ADDRESS_INVALID,
/// LIBRAFT_ERR_INSECURE_ADDRESS.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_open(
    options: *const libraft_node_options,
    node: *mut *mut libraft_node,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(node, "node")?;
            let options = boundary::read_sized(options)?.read()?;
            callback::refuse_to_block("libraft_node_open")?;
            let node = Node::open(options)?;
            out.set(handle::insert(NodeObject { node })?);
            Ok(())
        })
    }
}

/// Deletes this node's log and snapshots of a group on which no other member relies. Stop the group
/// first. The deletion is durable when this returns. The files of an on-disk state machine are the
/// program's to delete, afterwards. These groups can be forgotten:
///
/// - One that could not form. It can then be formed again, with other initial members.
/// - One from which this node was removed, if its status had `can_stop` when it was last stopped.
///   The node can be added again.
/// - One whose only member is this node. Its id cannot form another group here.
///
/// **Threads**: any thread, but not in a callback. Blocks for as long as a write to the disk takes.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_GROUP_EXISTS if the group runs;
/// LIBRAFT_ERR_MEMBERSHIP_INVALID if other members may rely on this node's data; LIBRAFT_ERR_BUSY
/// if its data is still in use: call again; LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_CLOSED,
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED; any code from 401
/// to 499.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_forget_group(
    node: *mut libraft_node,
    group_id: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(node)?;
            crate::wait::until_done("libraft_node_forget_group", object.node.forget_group(group_id))
        })
    }
}

/// Changes `snapshot_send_bytes_per_second` and `snapshot_receive_bytes_per_second` of
/// libraft_node_options while the node runs. The limits apply immediately to transfers in progress.
/// 0 means no limit.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_limit_snapshots(
    node: *mut libraft_node,
    send_bytes_per_second: u64,
    receive_bytes_per_second: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(node)?;
            object.node.limit_snapshots(send_bytes_per_second, receive_bytes_per_second);
            Ok(())
        })
    }
}

/// The node's metrics in the Prometheus text format: leaders, call outcomes and latencies, the
/// disk, and the progress of each member. Answer HTTP requests for `/metrics` with it, with the
/// content type `text/plain; version=0.0.4`.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller frees `*text` with libraft_bytes_free. It does not end with a NUL.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_metrics(
    node: *mut libraft_node,
    text: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(text, "text")?;
            let metrics = handle::get(node)?.node.metrics()?;
            out.set(handle::insert(bytes::Bytes::from(metrics))?);
            Ok(())
        })
    }
}

/// Whether the node is healthy, why not, and whether its groups remain available without it.
/// `raftctl health` reports the same. Each output may be NULL.
///
/// `*healthy` is 1 if the node and all of its groups are in service: use it for a readiness probe.
/// It is 0 while no group runs, or while a replica waits to be added, has no working leader, is
/// restoring, lags, has not become a voter again after the node was emptied, has a warning, or has
/// failed. It is also 0 if the disk is full or hangs, the snapshot storage hangs, or the
/// certificate has expired. `*problems` has one line of text for each cause, and is empty if the
/// node is healthy. `*can_stop` is 1 if every group of the node remains available if the node stops
/// now.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller frees `*problems` with libraft_bytes_free. It does not end with a NUL.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. An
/// unhealthy node is not an error.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_health(
    node: *mut libraft_node,
    healthy: *mut i32,
    can_stop: *mut i32,
    problems: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let healthy = Out::optional(healthy, "healthy")?;
            let can_stop = Out::optional(can_stop, "can_stop")?;
            let problems = Out::optional(problems, "problems")?;
            let health = handle::get(node)?.node.health()?;
            if problems.is_wanted() {
                problems.set(handle::insert(bytes::Bytes::from(problem_lines(&health)))?);
            }
            healthy.set(health.healthy.into());
            can_stop.set(health.can_stop.into());
            Ok(())
        })
    }
}

pub fn problem_lines(health: &Health) -> String {
    health.problems.iter().flat_map(|problem| [problem, "\n"]).collect()
}

/// Replaces the cluster key, or the certificate, while the node runs. Give either `cluster_key` or
/// the other three; those that are not given are NULL. They mean the same as in
/// libraft_node_options. Nodes that are no longer accepted are disconnected. The connections to all
/// others are renewed one after another, without an election.
///
/// **Threads**: any thread. Blocks while files are read.
/// **Ownership**: the strings are copied.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if the credentials are invalid, or if the node was
/// opened without any; LIBRAFT_ERR_INVALID_UTF8, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
/// Then nothing changes.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_set_credentials(
    node: *mut libraft_node,
    cluster_key: *const c_char,
    certificate: *const c_char,
    private_key: *const c_char,
    authorities: *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(node)?;
            let text =
                |text, name| boundary::optional_text(text, name).map(Option::unwrap_or_default);
            let credentials = Credentials::new(
                text(cluster_key, "cluster_key")?,
                text(certificate, "certificate")?,
                text(private_key, "private_key")?,
                text(authorities, "authorities")?,
            )?;
            object.node.set_credentials(&credentials)
        })
    }
}

/// The size of a buffer for libraft_generate_cluster_key, in bytes.
pub const LIBRAFT_CLUSTER_KEY_BYTES: usize = 128;

/// Generates a new cluster key, and writes it to `buffer` with a NUL at its end. Give the same key
/// to all nodes of a cluster, in the option `cluster_key`, and keep it secret.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the buffer.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if `buffer` is NULL; LIBRAFT_ERR_INVALID_SIZE if
/// `capacity` is less than LIBRAFT_CLUSTER_KEY_BYTES; LIBRAFT_ERR_IO if the system has no random
/// numbers.
#[no_mangle]
pub unsafe extern "C" fn libraft_generate_cluster_key(
    buffer: *mut c_char,
    capacity: usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(buffer.cast(), "buffer")?;
            if capacity < LIBRAFT_CLUSTER_KEY_BYTES {
                let due = LIBRAFT_CLUSTER_KEY_BYTES;
                let message =
                    format!("a buffer of {capacity} bytes; {due} are needed for a cluster key");
                return Err(Error::rejected(Code::InvalidSize, message));
            }
            let key = generate_cluster_key()?;
            out.set(boundary::fixed_text::<LIBRAFT_CLUSTER_KEY_BYTES>(&key));
            Ok(())
        })
    }
}

/// Closes a node: transfers the leadership of its groups to other members that are ready, stops all
/// of its groups, completes pending calls with LIBRAFT_ERR_CLOSED, ends the node's threads and
/// releases the data directory. When this returns, the directory can be opened again. Closing a
/// closed node is not an error. The handle stays valid.
///
/// **Threads**: any thread. Blocks until the node is closed. In a callback it begins to close the
/// node and returns LIBRAFT_ERR_WOULD_DEADLOCK. It waits for callbacks that are running, and for a
/// prepared snapshot that is being saved. It does not wait for other pending requests to a state
/// machine: the program may still answer them, and the library destroys the state machine after the
/// last answer. Until it has destroyed an on-disk one, no other process can open the directory.
/// **Ownership**: not transferred; the handle must still be freed with libraft_node_free.
/// **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. LIBRAFT_ERR_STORAGE_FAILED or LIBRAFT_ERR_IO if
/// the end of the log could not be written: the node is closed anyway. If the disk does not respond
/// for five seconds, the code is LIBRAFT_ERR_STORAGE_FAILED, and the directory stays in use until
/// the disk responds or the process ends.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_close(
    node: *mut libraft_node,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(node)?;
            let refused = callback::refuse_to_block("libraft_node_close");
            if refused.is_err() {
                object.node.close().on_complete(drop)?;
                return refused;
            }
            let closed = object.node.close().wait();
            sanitizer::acquire();
            closed
        })
    }
}

/// Begins to close a node, as libraft_node_close does, and returns at once. `done` is called when
/// the data directory can be opened again; it may be NULL.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred; the handle must still be freed with libraft_node_free.
/// **Errors**: if this fails, `done` is not called. LIBRAFT_ERR_CLOSED if the node is already
/// closed, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_close_async(
    node: *mut libraft_node,
    done: libraft_done_callback,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(node)?;
            let closed = || Error::rejected(Code::Closed, "the node is already closed");
            begin(done, user_data, |done| object.node.close().on_complete(done), closed)
        })
    }
}

/// Frees the handle of a node. If the node is still open, this begins to close it, and the memory
/// is freed when the node is closed. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_free(node: *mut libraft_node) {
    sanitizer::release();
    boundary::value((), || {
        if let Ok(object) = handle::take(node) {
            // Only a forked child is refused, and the node does not run there.
            let _ = object.node.close().on_complete(drop);
        }
    });
}

/// Fills a node's status with zeros. Do not call this function directly: libraft_node_status_init
/// calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_status_init_sized(
    status: *mut libraft_node_status,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(status, size) }
}

/// Gets the current status of a node. Also works after the node was closed.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: the caller owns the struct, which contains no pointers.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE,
/// LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_get_status(
    node: *const libraft_node,
    status: *mut libraft_node_status,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let now = handle::get(node)?.node.status()?;
            boundary::write_sized(status, &libraft_node_status::from(&now))
        })
    }
}

/// Gets the error that put the node out of service. `*failure` is NULL if there is none.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: the caller owns `*failure`, and frees it with libraft_error_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_failure(
    node: *const libraft_node,
    failure: *mut *mut libraft_error,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let failure = Out::required(failure, "failure")?;
            failure.set(own_error(handle::get(node)?.node.status()?.failure)?);
            Ok(())
        })
    }
}

/// Gets a new handle to a group that runs on this node.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*group`, and frees it with libraft_group_free.
/// **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND, LIBRAFT_ERR_INVALID_ARGUMENT,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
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
            let group = handle::get(node)?.node.group(group_id).ok_or_else(|| {
                Error::rejected(
                    Code::GroupNotFound,
                    format!("group {group_id} does not run on this node; start it first"),
                )
            })?;
            out.set(handle::insert(GroupObject { group })?);
            Ok(())
        })
    }
}

/// Gets the ids of all groups that run on this node, in ascending order. The catalog's own group is
/// one of them. If there are none, `*ids` and `*memory` are NULL.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: `*ids` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_groups(
    node: *mut libraft_node,
    ids: *mut *const u64,
    ids_count: *mut usize,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(ids, "ids", memory)?;
            let ids_count = Out::required(ids_count, "ids_count")?;
            let groups = handle::get(node)?.node.groups()?;
            out.set(reply::numbers(groups.iter().map(Group::group_id).collect()))?;
            ids_count.set(groups.len());
            Ok(())
        })
    }
}
