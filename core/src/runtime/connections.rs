//! The blocking connections of background threads. `close` shuts them down, so that those threads
//! exit.

use std::collections::BTreeMap;
use std::net::Shutdown;
use std::sync::Arc;

use super::calls::closed;
use super::system::{Dial, System};
use crate::os::lock::Mutex;
use crate::os::stream::Stream;
use crate::types::error::{Code, Error, Result};
use crate::types::message::PeerIdentity;
use crate::wire::PeerInfo;

pub(crate) struct BlockingConnections {
    /// This node's description of itself in handshakes.
    own: PeerInfo,
    system: Arc<dyn System>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    streams: BTreeMap<u64, Box<dyn Stream>>,
    next: u64,
    cut: bool,
}

/// Removes its connection from the list when it is dropped.
pub(crate) struct ConnectionGuard<'a> {
    connections: &'a BlockingConnections,
    number: u64,
}

impl BlockingConnections {
    pub(super) fn new(own: PeerInfo, system: Arc<dyn System>) -> BlockingConnections {
        BlockingConnections { own, system, state: Mutex::default() }
    }

    /// Dials another node. Blocks. The connection is shut down when this node closes.
    pub(crate) fn dial(
        &self,
        dial: &Dial<'_>,
    ) -> Result<(Box<dyn Stream>, PeerIdentity, ConnectionGuard<'_>)> {
        let mut guard = None;
        let mut hold = |stream: &dyn Stream| {
            guard = Some(self.hold(stream)?);
            Ok(())
        };
        let (stream, peer) = self.system.dial(&self.own, dial, &mut hold)?;
        match guard {
            Some(guard) => Ok((stream, peer, guard)),
            None => Err(Error::rejected(Code::Internal, "a connection was not kept")),
        }
    }

    /// Adds a connection that is in use. Refuses it if the node is closing.
    pub(crate) fn hold(&self, stream: &dyn Stream) -> Result<ConnectionGuard<'_>> {
        let stream = stream
            .try_clone()
            .map_err(|error| Error::of_system("a connection could not be kept", &error))?;
        let mut state = self.state.lock();
        if state.cut {
            return Err(closed());
        }
        let number = state.next;
        state.next += 1;
        state.streams.insert(number, stream);
        Ok(ConnectionGuard { connections: self, number })
    }

    /// Shuts down every connection, and refuses new ones.
    pub(crate) fn cut(&self) {
        self.state.lock().cut = true;
        self.shut_down_current();
    }

    /// Shuts down the current connections: reads and writes on them fail immediately.
    pub(crate) fn shut_down_current(&self) {
        let streams = std::mem::take(&mut self.state.lock().streams);
        for stream in streams.into_values() {
            // The peer may have closed it already.
            let _ = stream.shut_down(Shutdown::Both);
        }
    }
}

impl Drop for ConnectionGuard<'_> {
    fn drop(&mut self) {
        self.connections.state.lock().streams.remove(&self.number);
    }
}
