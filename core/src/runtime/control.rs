//! Accepts `raftctl` requests, from the socket in the data directory and from nodes that forward
//! them.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::supervisor::{Lane, Supervisor};
use super::system::System;
use crate::directory::control_socket;
use crate::os::local::{Client, Listener};
use crate::os::lock::Mutex;
use crate::os::stream::Stream;
use crate::types::error::{Code, Error};
use crate::types::message::PeerIdentity;

/// Serves the requests of one connection, on a dedicated thread.
type Serve = Arc<dyn Fn(Box<dyn Stream>, Origin) + Send + Sync>;

/// The origin of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// From a process on this host that may open the socket.
    Socket(Client),
    /// From another node, which is not the leader.
    Peer(PeerIdentity),
}

impl Origin {
    pub(crate) fn peer(self) -> Option<PeerIdentity> {
        match self {
            Origin::Socket(_) => None,
            Origin::Peer(peer) => Some(peer),
        }
    }

    pub(crate) fn is_peer(self) -> bool {
        self.peer().is_some()
    }
}

/// Describes the requester for the log.
impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Socket(Client { user_id: Some(user_id), process_id }) => {
                write!(f, "user {user_id} (process {process_id})")
            }
            Origin::Socket(Client { process_id, .. }) => write!(f, "process {process_id}"),
            Origin::Peer(peer) => write!(f, "node {}", peer.node_id),
        }
    }
}

/// How long to wait after `accept` fails, typically for lack of file descriptors.
const ACCEPT_AGAIN: Duration = Duration::from_millis(100);
/// How often a full queue is checked for room.
const QUEUE_POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct Control {
    serve: OnceLock<Serve>,
    socket: Mutex<Socket>,
    /// Why the socket is not open yet. The lock of `socket` is held during disk I/O, so the event
    /// loop uses only this field and the next.
    shortage: Mutex<Option<Error>>,
    /// The data directory, if another attempt is to be started.
    retry_in: Mutex<Option<PathBuf>>,
    supervisor: Arc<Supervisor>,
    system: Arc<dyn System>,
}

#[derive(Default)]
struct Socket {
    open: Option<(Arc<Listener>, PathBuf)>,
    is_closed: bool,
}

impl Control {
    pub(super) fn new(supervisor: Arc<Supervisor>, system: Arc<dyn System>) -> Control {
        Control {
            serve: OnceLock::new(),
            socket: Mutex::default(),
            shortage: Mutex::default(),
            retry_in: Mutex::default(),
            supervisor,
            system,
        }
    }

    /// Opens the socket. Failure is not fatal, since some file systems do not support sockets.
    pub(super) fn begin(self: &Arc<Control>, directory: &Path, serve: Serve) {
        let _ = self.serve.set(serve);
        self.listen(directory);
    }

    /// Tries again to open the socket, on a background thread, if a shortage prevented that.
    pub(super) fn retry(self: &Arc<Control>) {
        let Some(directory) = self.retry_in.lock().take() else { return };
        let control = self.clone();
        self.supervisor
            .run(Lane::Control, "the opening of the socket", move |_| control.listen(&directory));
    }

    /// Why `raftctl` cannot reach this node at present.
    pub(super) fn shortage(&self) -> Option<Error> {
        self.shortage.lock().clone()
    }

    fn listen(self: &Arc<Control>, directory: &Path) {
        let mut socket = self.socket.lock();
        if socket.is_closed {
            return;
        }
        let listening = control_socket::listen(directory)
            .map_err(|error| Error::from_io("open a socket in", directory.display(), &error));
        let started = listening.and_then(|listener| {
            let listener = Arc::new(listener);
            let (control, accepting) = (self.clone(), listener.clone());
            let accept = Box::new(move || control.accept(&accepting));
            self.system.spawn("libraft-control", accept).map(|()| listener)
        });
        *self.shortage.lock() = None;
        match started {
            Ok(listener) => socket.open = Some((listener, directory.join(control_socket::FILE))),
            Err(error) if matches!(error.code, Code::ResourceExhausted | Code::NoSpace) => {
                *self.shortage.lock() = Some(error);
                *self.retry_in.lock() = Some(directory.to_path_buf());
            }
            Err(error) => tracing::warn!(%error, "raftctl cannot reach this node while it runs"),
        }
    }

    /// Ends the thread that accepts connections, and removes the socket. The directory is still
    /// locked.
    pub(super) fn close(&self) {
        let mut socket = self.socket.lock();
        socket.is_closed = true;
        let Some((listener, path)) = socket.open.take() else { return };
        listener.close();
        // This fails only if an operator has removed the socket, or the disk is gone.
        let _ = std::fs::remove_file(path);
    }

    /// Serves this connection on a background thread, or closes it if the queue is full.
    pub(super) fn serve(&self, stream: Box<dyn Stream>, origin: Origin) {
        let Some(serve) = self.serve.get().cloned() else { return };
        let lane = if origin.is_peer() { Lane::PeerControl } else { Lane::Control };
        if !self.supervisor.is_full(lane) {
            self.supervisor.run(lane, "a request of raftctl", move |_| serve(stream, origin));
        }
    }

    /// Whether a client of the socket waits for a thread.
    pub(super) fn is_crowded(&self) -> bool {
        self.supervisor.is_crowded(Lane::Control)
    }

    /// Accepts connections until the listener is shut down.
    fn accept(&self, listener: &Listener) {
        loop {
            // Further clients wait in the backlog of the socket.
            while self.supervisor.is_full(Lane::Control) && !self.socket.lock().is_closed {
                self.system.sleep(QUEUE_POLL_INTERVAL);
            }
            match listener.accept() {
                Ok((stream, client)) => self.serve(stream, Origin::Socket(client)),
                Err(_) if self.socket.lock().is_closed => return,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => self.system.sleep(ACCEPT_AGAIN),
            }
        }
    }
}
