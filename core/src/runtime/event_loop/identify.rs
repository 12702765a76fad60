//! Queries the identities of the nodes that a membership change adds.
//!
//! A member is identified by its node id and incarnation, and only the node itself knows its
//! incarnation. So a background thread dials each node before the change reaches the replica.

use std::time::Duration;

use super::super::node::NodeHandle;
use super::super::system::Dial;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::wire::Intent;

/// The minimum time that a node gets to respond.
const TIMEOUT_MIN: Duration = Duration::from_secs(5);

/// Fills in the incarnation of each node that a step adds. Blocks for up to one handshake timeout
/// per node.
pub(super) fn identify_new_members(
    node: &NodeHandle,
    mut steps: Vec<Change>,
) -> Result<Vec<Change>> {
    for step in steps.iter_mut().filter(|step| step.kind.adds()) {
        let found = ask_incarnation(node, step.node_id, &step.address)?;
        if !step.incarnation.is_nil() && step.incarnation != found {
            let message = format!(
                "node {} at {} has incarnation {found}, not {}",
                step.node_id, step.address, step.incarnation
            );
            return Err(Error::rejected(Code::HandshakeRefused, message));
        }
        step.incarnation = found;
    }
    Ok(steps)
}

fn ask_incarnation(node: &NodeHandle, node_id: NodeId, address: &str) -> Result<Uuid> {
    let (intent, timeout) = (Intent::Identity, node.options.handshake_timeout(TIMEOUT_MIN));
    let (_connection, peer, _guard) =
        node.connections.dial(&Dial { address, intent, node_id, timeout })?;
    Ok(peer.incarnation)
}
