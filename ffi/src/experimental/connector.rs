//! Connections that the program supplies.

use std::ffi::{CString, c_char, c_int, c_void};
use std::io;
use std::sync::Arc;

use libraft::internals::os::socket;
use libraft::{Connector, NodeId, OwnedSocket};

use crate::base::error::libraft_error;
use crate::base::libraft_destroy_callback;
use crate::base::node::libraft_node;
use crate::base::request::libraft_request;
use crate::base::storage::with_request;
use crate::base::{Extension, libraft_extension};
use crate::boundary::{self, Out};
use crate::callback::OwnedUserData;
use crate::handle;

/// Connects to the node `node_id`: sets `*descriptor` to a connected TCP or Unix stream socket, and
/// returns LIBRAFT_OK. `address` is the address that the node is listed with, or that it
/// advertises; the library does not resolve it. The next byte that is read from the socket must
/// come from that node. On Windows a descriptor is a SOCKET, cast to int.
///
/// It runs on threads of the library, several at once, and at most four for one node. The call may
/// block, but needs a timeout of its own. The library gives up on it after an election timeout,
/// though not before two seconds, and closes a socket that comes later. Closing the node waits
/// until the call is five seconds old, and then fails with LIBRAFT_ERR_TIMEOUT: see CLOSING. After
/// LIBRAFT_OK the library owns the socket, and changes its options. After any other result it
/// ignores `*descriptor`. `request` and `address` are valid until the call returns. To fail, return
/// any error code, after libraft_request_set_message. The node then counts as unreachable, with the
/// message as the reason, and is dialed again later.
pub type libraft_connect_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        node_id: u64,
        address: *const c_char,
        descriptor: *mut c_int,
    ) -> i32,
>;

/// Creates a connector, which opens a node's connections to other nodes: for example through a
/// proxy, a tunnel, or the port of an HTTP server. The library runs TLS and its handshake over
/// them. See libraft_node_accept for the other end, and `docs/guides/connections.md`. Pass it in
/// `extensions` of libraft_node_options, together with `credentials`. If its `listen_address` is
/// "none", the node does not listen, and needs an `advertised_address`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_connector_open(
    callback: libraft_connect_callback,
    user_data: *mut c_void,
    destroy: libraft_destroy_callback,
    connector: *mut *mut libraft_extension,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let user_data = OwnedUserData::new(user_data, destroy);
            let out = Out::required(connector, "connector")?;
            if callback.is_none() {
                return Err(boundary::invalid("the callback of a connector is NULL"));
            }
            let connector = Arc::new(ForeignConnector { callback, user_data });
            out.set(handle::insert(Extension::Connector(connector))?);
            Ok(())
        })
    }
}

/// Takes over a connection from another node that the program has accepted, for example on the port
/// of its HTTP server. `descriptor` is a connected TCP or Unix stream socket. `already_read` has
/// the bytes of that node that the program has read from it, at most 64 KiB. The peer is
/// authenticated later, like one that connects to `listen_address`. The node needs `credentials`.
/// The library owns the socket, and closes it if this function fails.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_accept(
    node: *mut libraft_node,
    descriptor: c_int,
    already_read: *const c_void,
    already_read_len: usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says, and the caller gives up the socket.
    unsafe {
        let socket = own(descriptor);
        boundary::call(error, || {
            let socket = socket.map_err(boundary::invalid)?;
            let already_read = boundary::bytes(already_read, already_read_len, "already_read")?;
            handle::get(node)?.core().accept(socket, already_read)
        })
    }
}

/// # Safety
///
/// If the descriptor is open, nothing else may use or close it from now on.
unsafe fn own(descriptor: c_int) -> std::result::Result<OwnedSocket, String> {
    // SAFETY: the caller gives it up.
    let socket = unsafe { socket::from_number(descriptor) };
    socket.ok_or_else(|| format!("{descriptor} is not an open descriptor"))
}

/// The program's connector.
pub struct ForeignConnector {
    callback: libraft_connect_callback,
    /// Dropped with the connector, which calls `destroy`.
    user_data: OwnedUserData,
}

impl Connector for ForeignConnector {
    fn connect(&self, node_id: NodeId, address: &str) -> io::Result<OwnedSocket> {
        let user_data = self.user_data.pointer().get();
        let address = CString::new(address)?;
        let mut descriptor = -1;
        with_request(|request| {
            // SAFETY: the program declared the function for this; everything outlives the call.
            self.callback.map(|connect| unsafe {
                connect(user_data, request, node_id, address.as_ptr(), &raw mut descriptor)
            })
        })
        .map_err(|error| io::Error::other(error.message))?;
        // SAFETY: a callback that succeeds gives up its socket.
        unsafe { own(descriptor) }.map_err(io::Error::other)
    }
}
