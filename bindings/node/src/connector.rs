//! Connections that the program supplies. `lib/connector.ts` finds the descriptors of its sockets.

use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::sync::mpsc::{self, SyncSender};
use std::sync::Arc;

use libraft::{Connector, Node, NodeId, OwnedSocket, Result};
use napi_derive::napi;

use crate::mailbox::{Item, Mailbox};

/// Identifies a connector in JavaScript.
pub type ConnectorId = u32;

/// Answers a call of a connector. If it is dropped, the call fails.
pub type ConnectorReply = SyncSender<io::Result<OwnedSocket>>;

/// A connector as JavaScript passes it to the library.
#[napi]
pub struct NativeConnector {
    pub(crate) connector: Arc<dyn Connector>,
}

/// A connector that the program wrote in JavaScript. A call blocks until JavaScript has answered.
pub struct JsConnector {
    pub mailbox: Arc<Mailbox>,
    pub id: ConnectorId,
}

impl Connector for JsConnector {
    fn connect(&self, node_id: NodeId, address: &str) -> io::Result<OwnedSocket> {
        let (reply, answer) = mpsc::sync_channel(1);
        let (connector, address) = (self.id, address.to_owned());
        self.mailbox.post(Item::ConnectorCalled { connector, node_id, address, reply });
        answer.recv().unwrap_or_else(|_| Err(io::Error::other("the node is closing")))
    }
}

impl Drop for JsConnector {
    fn drop(&mut self) {
        self.mailbox.post(Item::ConnectorDropped(self.id));
    }
}

/// Like [`Node::accept`], but drops the connection without an error if the peer has reset it, or if
/// descriptors have run out. An exception in a server's listener ends the process, and any stranger
/// could cause these.
pub fn accept(node: &Node, socket: io::Result<OwnedSocket>, already_read: &[u8]) -> Result<()> {
    let Ok((handed, kept)) = socket.and_then(|it| Ok((it.try_clone()?, it))) else { return Ok(()) };
    let peer = || TcpStream::from(kept).peer_addr();
    node.accept(handed, already_read).or_else(|error| match peer() {
        Err(gone) if gone.kind() == ErrorKind::NotConnected => Ok(()),
        _ => Err(error),
    })
}
