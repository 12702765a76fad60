//! Takes the questions and orders of `raftctl`: from the socket in the data directory, and from nodes that pass them on.

use std::fmt;
use std::io;
use std::net::Shutdown;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use socket2::SockRef;

use super::api::node_handle::NodeHandle;
use crate::directory::control_socket;
use crate::os::lock::Mutex;
use crate::os::stream::Stream;
use crate::types::error::Error;
use crate::types::message::PeerIdentity;

/// Answers what is asked over a connection. It is called on a thread of its own.
pub(crate) type Serve = fn(&Arc<NodeHandle>, Box<dyn Stream>, Origin);

/// Where a question comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// From a process on this machine that may open the socket.
    Socket { user_id: u32, process_id: i32 },
    /// From another node, which is not the leader.
    Peer(PeerIdentity),
}

impl Origin {
    pub(crate) fn is_peer(self) -> bool {
        matches!(self, Origin::Peer(_))
    }
}

/// Who asked, for the log.
impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Socket { user_id, process_id } => {
                write!(f, "user {user_id} (process {process_id})")
            }
            Origin::Peer(peer) => write!(f, "node {}", peer.node_id),
        }
    }
}

/// How long to wait when the system has no descriptors for another connection.
const ACCEPT_AGAIN: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(in crate::runtime) struct Control {
    serve: OnceLock<Serve>,
    socket: Mutex<Socket>,
}

#[derive(Default)]
struct Socket {
    open: Option<(Arc<UnixListener>, PathBuf)>,
    is_closed: bool,
}

impl Control {
    /// Opens the socket. A node without it works: some file systems have no sockets.
    pub(in crate::runtime) fn begin(node: &Arc<NodeHandle>, directory: &Path, serve: Serve) {
        let _ = node.control.serve.set(serve);
        let mut socket = node.control.socket.lock();
        if socket.is_closed {
            return;
        }
        let listening = control_socket::listen(directory, &directory.join("tmp"))
            .map_err(|error| Error::from_io("open a socket in", directory.display(), &error));
        let started = listening.and_then(|listener| {
            let listener = Arc::new(listener);
            let (for_thread, accepting) = (node.clone(), listener.clone());
            let accept = Box::new(move || accept(&for_thread, &accepting));
            node.system.spawn("libraft-control", accept).map(|()| listener)
        });
        match started {
            Ok(listener) => socket.open = Some((listener, directory.join(control_socket::FILE))),
            Err(error) => tracing::warn!(%error, "raftctl cannot reach this node while it runs"),
        }
    }

    /// Ends the thread that accepts connections, and removes the socket. The directory is still locked.
    pub(in crate::runtime) fn close(&self) {
        let mut socket = self.socket.lock();
        socket.is_closed = true;
        let Some((listener, path)) = socket.open.take() else { return };
        // Both fail only if a person has removed the socket, or the disk is gone.
        let _ = SockRef::from(&*listener).shutdown(Shutdown::Both);
        let _ = std::fs::remove_file(path);
    }
}

/// Accepts connections until the listener is shut down.
fn accept(node: &Arc<NodeHandle>, listener: &UnixListener) {
    loop {
        let accepted = listener
            .accept()
            .and_then(|(stream, _)| Ok((control_socket::client_of(&stream)?, stream)));
        match accepted {
            Ok(((user_id, process_id), stream)) => {
                serve(node, Box::new(stream), Origin::Socket { user_id, process_id })
            }
            Err(_) if node.control.socket.lock().is_closed => return,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) => node.system.sleep(ACCEPT_AGAIN),
        }
    }
}

/// Answers over this connection, on a background thread. If too many wait already, the connection is closed.
pub(in crate::runtime) fn serve(node: &Arc<NodeHandle>, stream: Box<dyn Stream>, origin: Origin) {
    let Some(serve) = node.control.serve.get().copied() else { return };
    let for_job = node.clone();
    let jobs =
        if origin.is_peer() { &node.background.control_of_peers } else { &node.background.control };
    jobs.run_unless_full(move || serve(&for_job, stream, origin));
}
