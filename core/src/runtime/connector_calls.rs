//! Calls the program's connector, as jobs, since it may block or hang.

use std::sync::Arc;

use super::calls::inbox::{Inbox, LoopCommand};
use super::supervisor::{Lane, Supervisor, catch_panic};
use crate::options::NodeOptions;
use crate::transport::{ConnectorCall, SuppliedSocket};
use crate::types::connector::Connector;
use crate::types::error::{Code, Error, Result};

/// Begins a call. Its result arrives as [`LoopCommand::Connected`].
pub(super) fn call_connector(
    supervisor: &Arc<Supervisor>,
    inbox: &Arc<Inbox>,
    options: &NodeOptions,
    call: ConnectorCall,
) {
    let Some(connector) = options.connector.clone() else { return };
    let id = call.id;
    let inbox_of_job = inbox.clone();
    // If the node is closed, the command is dropped, which closes the socket.
    let report = move |inbox: &Inbox, socket| {
        drop(inbox.command(LoopCommand::Connected { call: id, socket }));
    };
    let begun = supervisor.try_run(Lane::Connect, "connect", move |_| {
        report(&inbox_of_job, catch_panic("the connector", || connect(&*connector, &call)));
    });
    if let Err(error) = begun {
        report(inbox, Err(error));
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
