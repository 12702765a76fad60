//! Clients: the functions that are not generated.

use std::ffi::c_char;

use libraft::{Client, Result};
use libraft_shared::calls::Runtime;

use super::libraft_error;
use crate::boundary::{self, Out};
use crate::{callback, handle};

/// Calls the groups of a cluster, wherever they run: see CLIENTS.
pub struct libraft_client;

/// Connects to a cluster as a client, and learns its other nodes. `addresses` are those of some
/// nodes, separated by commas; they need the option "clients_max". `client_key` is from
/// libraft_generate_client_key or `raftctl client-key`, or the path of a file that has it; NULL for
/// nodes whose connections are plain.
///
/// Blocks until a node has answered, for about 10 seconds at most. Fails with
/// LIBRAFT_ERR_UNREACHABLE, LIBRAFT_ERR_PERMISSION_DENIED or LIBRAFT_ERR_HANDSHAKE_REFUSED; with
/// LIBRAFT_ERR_BUSY if the nodes have "clients_max" clients.
#[no_mangle]
pub unsafe extern "C" fn libraft_client_connect(
    addresses: *const c_char,
    client_key: *const c_char,
    client: *mut *mut libraft_client,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(client, "client")?;
            let (addresses, key) = read_endpoints(addresses, client_key)?;
            callback::refuse_to_block("libraft_client_connect")?;
            let client = Runtime::create().adopt_client(Client::connect(addresses, &key)?)?;
            out.set(handle::insert(client)?);
            Ok(())
        })
    }
}

/// Frees the handle of a client. If the client is still open, this begins to close it.
#[no_mangle]
pub unsafe extern "C" fn libraft_client_free(client: *mut libraft_client) {
    handle::free(client, drop);
}

/// The addresses and the key with which a client connects.
///
/// # Safety
/// The pointers are as the crate's contract says.
pub unsafe fn read_endpoints(
    addresses: *const c_char,
    client_key: *const c_char,
) -> Result<(Vec<String>, String)> {
    // SAFETY: the caller guarantees it.
    unsafe {
        let addresses = boundary::text(addresses, "addresses")?;
        let key = (!client_key.is_null()).then(|| boundary::text(client_key, "client_key"));
        let addresses = addresses.split_terminator(',').map(String::from).collect();
        Ok((addresses, key.transpose()?.unwrap_or_default()))
    }
}
