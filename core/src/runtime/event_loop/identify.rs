//! Queries the identities of the nodes that a membership change adds.
//!
//! A member is identified by its node id and incarnation, and only the node itself knows its
//! incarnation. So a background thread dials each node before the change reaches the replica.

use std::time::Duration;

use super::super::node::NodeHandle;
use crate::transport::DialRequest;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::Intent;

/// The longest wait for a node, if its name has many dead socket addresses.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Fills in the incarnation of each node that a step adds. Blocks.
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
    let expected = PeerIdentity { node_id, incarnation: Uuid::NIL };
    let request = DialRequest::new(expected, Intent::Identity, vec![address.to_string()]);
    let (_connection, peer, _guard) = node.connections.dial(&request, TIMEOUT, || Ok(()))?;
    Ok(peer.incarnation)
}
