//! The blocking connections of background threads. `close` shuts them down, so that those threads
//! exit.

use std::collections::BTreeMap;
use std::net::Shutdown;
use std::sync::Arc;
use std::time::Duration;

use super::calls::closed;
use super::calls::inbox::{Command, Inbox};
use super::system::System;
use crate::os::lock::Mutex;
use crate::os::stream::Stream;
use crate::transport::DialRequest;
use crate::types::cancellation::POLL_INTERVAL;
use crate::types::error::{Error, Result};
use crate::types::message::PeerIdentity;

pub(crate) struct BlockingConnections {
    inbox: Arc<Inbox>,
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
    pub(super) fn new(inbox: Arc<Inbox>, system: Arc<dyn System>) -> BlockingConnections {
        BlockingConnections { inbox, system, state: Mutex::default() }
    }

    /// Has the event loop dial another node. Blocks for at most `timeout`, and only while `check`
    /// succeeds. The connection is shut down when this node closes.
    pub(crate) fn dial(
        &self,
        request: &Arc<DialRequest>,
        timeout: Duration,
        check: impl Fn() -> Result<()>,
    ) -> Result<(Box<dyn Stream>, PeerIdentity, ConnectionGuard<'_>)> {
        let deadline = self.system.now() + timeout;
        self.inbox.command(Command::Dial(request.clone())).map_err(|_| closed())?;
        loop {
            self.system.wait(request.done(), POLL_INTERVAL);
            if let Some((stream, peer)) = request.take_result().transpose()? {
                return self.hold(&*stream).map(|guard| (stream, peer, guard));
            }
            if self.state.lock().cut {
                return Err(closed());
            }
            if self.system.now() >= deadline {
                return Err(request.timed_out());
            }
            check()?;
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
        let mut state = self.state.lock();
        state.cut = true;
        let streams = std::mem::take(&mut state.streams);
        drop(state);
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
