//! Calls the program's connector, on threads of their own, since it may block or hang.

use std::sync::Arc;
use std::time::Duration;

use super::background::{catch_panic, Jobs};
use super::calls::inbox::{Command, Inbox};
use super::system::{OperatingSystem, System};
use crate::transport::{ConnectorCall, SuppliedSocket, CONNECTOR_CALLS_MAX};
use crate::types::connector::Connector;
use crate::types::error::{Code, Error, Result};

/// How long `close` waits for running calls. Connecting to a dead host can take minutes.
const CLOSE_WAIT: Duration = Duration::from_secs(1);

pub(in crate::runtime) struct ConnectorCalls {
    connector: Arc<dyn Connector>,
    inbox: Arc<Inbox>,
    /// Not the node's own, which joins all of its threads when the node closes.
    system: Arc<dyn System>,
    jobs: Arc<Jobs>,
}

impl ConnectorCalls {
    pub(in crate::runtime) fn new(connector: Arc<dyn Connector>, inbox: Arc<Inbox>) -> Self {
        let system: Arc<dyn System> = Arc::new(OperatingSystem::default());
        let jobs = Jobs::new(&system, "libraft-connect", CONNECTOR_CALLS_MAX);
        ConnectorCalls { connector, inbox, system, jobs }
    }

    /// Begins a call. Its result arrives as [`Command::Connected`].
    pub(in crate::runtime) fn begin(&self, call: ConnectorCall) {
        let (id, connector, inbox) = (call.id, self.connector.clone(), self.inbox.clone());
        // If the node is closed, the command is dropped, which closes the socket.
        let report = move |inbox: &Inbox, socket| {
            drop(inbox.command(Command::Connected { call: id, socket }));
        };
        let job = move || {
            report(&inbox, catch_panic("the connector", || connect(&*connector, &call)));
        };
        if let Err(error) = self.jobs.try_run(job) {
            report(&self.inbox, Err(error));
        }
    }

    /// Drops the calls that have not begun, and waits briefly for the others.
    pub(in crate::runtime) fn close(&self) {
        if self.jobs.stop_within(CLOSE_WAIT) {
            self.system.join();
        } else {
            tracing::warn!("the node closes while a call to its connector is still running");
        }
    }
}

fn connect(connector: &dyn Connector, call: &ConnectorCall) -> Result<SuppliedSocket> {
    let unreachable = |message| Error::rejected(Code::Unreachable, message);
    let socket = connector
        .connect(call.node_id, &call.address)
        .map_err(|error| unreachable(format!("the connector failed: {error}")))?;
    SuppliedSocket::new(socket, &[])
        .map_err(|why| unreachable(format!("the connector's socket cannot be used: {why}")))
}
