//! Lets a catalog ask its nodes what they hold under a group id, and answers that question.

use std::sync::Arc;

use super::answers::{held_id, own_node};
use crate::client::Connections;
use crate::control::messages::{ControlAnswer, ControlRequest, HeldId, other_version};
use crate::runtime::NodeHandle;
use crate::task::scheduler::Scheduler;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};

/// Keeps its connections, since a program may create thousands of groups at once.
pub(crate) struct Surveyor {
    node: Arc<NodeHandle>,
    connections: Arc<Connections>,
}

impl Surveyor {
    pub fn new(scheduler: Scheduler, node: Arc<NodeHandle>) -> Surveyor {
        let connections = Connections::of_node(scheduler, own_node(node.clone()));
        Surveyor { node, connections }
    }

    /// Makes one attempt.
    ///
    /// **Errors**: those of the connection.
    pub async fn ask(&self, node_id: NodeId, group_id: GroupId) -> Result<HeldId> {
        if node_id == self.node.identity().node_id {
            return Ok(held_id(&self.node, group_id));
        }
        let unlisted = || Error::rejected(Code::Unreachable, "it shares no group with this node");
        let address = self.node.monitor().listed_nodes().remove(&node_id).ok_or_else(unlisted)?;
        let connection = self.connections.reach(&address, false).await?;
        match connection
            .probe(&self.connections.scheduler, ControlRequest::HeldId(group_id))
            .await?
        {
            ControlAnswer::HeldId(held) => Ok(held),
            _ => Err(other_version()),
        }
    }
}
