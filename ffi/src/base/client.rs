//! Clients: the functions that are not generated.

use std::ffi::{c_char, c_void};
use std::time::Duration;

use libraft::internals::{CallLimits, Endpoints};
use libraft::{Client, Result};
use libraft_shared::calls::Runtime;

use super::submit::{Submission, close_and_join};
use super::{Results, libraft_call, libraft_call_options, libraft_error};
use crate::boundary::{self, Input, Out};
use crate::{callback, handle};

/// Calls the groups of a cluster, wherever they run: see CLIENTS.
pub struct libraft_client;

/// How a client reaches a cluster. Set `addresses`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_connect_options {
    pub struct_size: usize,
    /// The addresses of some nodes, separated by commas. They need the option "clients_max".
    pub addresses: *const c_char,
    /// From libraft_generate_client_key or `raftctl client-key`, or the path of a file that has it.
    /// NULL for nodes whose connections are plain.
    pub client_key: *const c_char,
    /// How long connecting may take. 0 means no limit.
    pub timeout_ms: u64,
}

impl Input for libraft_connect_options {
    type Read = (Endpoints, CallLimits);

    unsafe fn read(&self) -> Result<Self::Read> {
        // SAFETY: the caller guarantees it.
        unsafe {
            let addresses = boundary::text(self.addresses, "`addresses`")?;
            let key = boundary::optional_text(self.client_key, "`client_key`")?;
            let endpoints =
                Endpoints::new(addresses.split_terminator(','), &key.unwrap_or_default())?;
            Ok((endpoints, limits_of(self.timeout_ms)))
        }
    }
}

/// Those of a call that blocks. 0 is its default.
pub(crate) fn limits_of(timeout_ms: u64) -> CallLimits {
    match timeout_ms {
        0 => CallLimits::default(),
        ms => Duration::from_millis(ms).into(),
    }
}

/// Connects to a cluster as a client, and learns its other nodes.
///
/// Blocks until a node has answered, and fails with LIBRAFT_ERR_UNREACHABLE at the timeout. Also
/// fails with LIBRAFT_ERR_PERMISSION_DENIED or LIBRAFT_ERR_HANDSHAKE_REFUSED; with LIBRAFT_ERR_BUSY
/// if the nodes have "clients_max" clients.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_connect(
    options: *const libraft_connect_options,
    client: *mut *mut libraft_client,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(client, "client")?;
            let (endpoints, limits) = boundary::read(options)?;
            callback::refuse_to_block("libraft_client_connect")?;
            let client =
                Runtime::create().adopt_client(Client::connect_within(endpoints, limits)?)?;
            out.set(handle::insert(client)?);
            Ok(())
        })
    }
}

/// Calls the groups of the node that runs in `directory` on this host, as a client without a key or
/// a port. It reaches no other node. While that one restarts, calls wait for it. A forked child
/// attaches for itself.
///
/// Blocks until the node has started, for up to `timeout_ms`: 0 means two seconds. Fails with
/// LIBRAFT_ERR_UNREACHABLE, or with LIBRAFT_ERR_PERMISSION_DENIED for another user than the node's.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_attach(
    directory: *const c_char,
    timeout_ms: u64,
    client: *mut *mut libraft_client,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(client, "client")?;
            let directory = boundary::required_path(directory, "`directory`")?;
            callback::refuse_to_block("libraft_client_attach")?;
            let client = Client::attach_within(&directory, limits_of(timeout_ms))?;
            out.set(handle::insert(Runtime::create().adopt_client(client)?)?);
            Ok(())
        })
    }
}

/// Proposes an entry to a group, and completes when one member has applied it. It needs the role
/// `write`. Optional result: libraft_call_get_completion.
///
/// If the member fails after it has got the entry, the outcome is unknown: only an entry with a key
/// in `how` is sent again. Fails as libraft_group_propose does, and with LIBRAFT_ERR_UNSUPPORTED
/// for a store or the catalog.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_propose(
    client: *mut libraft_client,
    group_id: u64,
    data: *const c_void,
    data_len: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let client = handle::get(client)?;
            let data = boundary::copy(data, data_len, "data")?;
            let (submission, options) = Submission::with_options(how, call, 1)?;
            submission.with_completions(client.propose(group_id, data, options), Results::One)
        })
    }
}

/// Closes a client, if it is still open, and frees its handle. Blocks until no callback of its
/// calls runs or will run. In a callback it only begins to close the client. See CLOSING.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_free(client: *mut libraft_client) {
    handle::free(client, |client| close_and_join(client.close(), || {}));
}
