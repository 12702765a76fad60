//! Queries the identities of the nodes that a membership change adds.
//!
//! A member is identified by its node id and incarnation, and only the node itself knows its
//! incarnation. So a background thread dials each node before the change reaches the replica.
//! Changes that add the same nodes share a dial, so a node that hangs holds only one thread.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::runtime::calls::GroupKey;
use crate::runtime::calls::closed;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::dial::dial;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::{Job, Lane};
use crate::transport::DialRequest;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::ConnectionIntent;

/// The longest wait for a node, if its name has many dead socket addresses.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The nodes that a change adds, with their addresses.
pub type Targets = Vec<(NodeId, String)>;

/// The targets that are being dialed.
pub(super) struct Identifications {
    node: Arc<NodeHandle>,
    dials: BTreeMap<Targets, WaitingChanges>,
}

/// Waiting calls, each by its group and its number.
#[derive(Default)]
struct WaitingChanges {
    current: Vec<(GroupKey, u64)>,
    /// These came after the dial had begun, so its result may be too old for them.
    next: Vec<(GroupKey, u64)>,
}

impl Identifications {
    pub(super) fn new(node: Arc<NodeHandle>) -> Identifications {
        Identifications { node, dials: BTreeMap::new() }
    }

    pub(super) fn begin(&mut self, key: GroupKey, number: u64, targets: Targets) {
        let waiting_changes = self.dials.entry(targets.clone()).or_default();
        waiting_changes.next.push((key, number));
        if waiting_changes.current.is_empty() {
            self.dial_targets(targets);
        }
    }

    /// A dial has ended. Returns the calls that it answers.
    pub(super) fn finish(&mut self, targets: Targets) -> Vec<(GroupKey, u64)> {
        let Some(waiting_changes) = self.dials.get_mut(&targets) else { return Vec::new() };
        let answered = std::mem::take(&mut waiting_changes.current);
        self.dial_targets(targets);
        answered
    }

    fn dial_targets(&mut self, targets: Targets) {
        let Some(WaitingChanges { next, .. }) = self.dials.remove(&targets) else { return };
        if next.is_empty() {
            return;
        }
        self.dials.insert(targets.clone(), WaitingChanges { current: next, next: Vec::new() });
        let node = self.node.clone();
        self.node.supervisor().run(Lane::Identify, "a query of identities", move |job| {
            let ask =
                |(node_id, address): &(_, String)| ask_incarnation(job, &node, *node_id, address);
            let found = targets.iter().map(ask).collect();
            // This fails only after close, when the result is no longer needed.
            let _ = node.command(LoopCommand::Identified { targets, found });
        });
    }
}

pub(super) fn targets_of(steps: &[Change]) -> Targets {
    let added = steps.iter().filter(|step| step.kind.adds());
    added.map(|step| (step.node_id, step.address.clone())).collect()
}

/// Fills in the incarnation of each node that a step adds.
pub(super) fn add_incarnations(steps: &mut [Change], found: &[Uuid]) -> Result<()> {
    for (step, &found) in steps.iter_mut().filter(|step| step.kind.adds()).zip(found) {
        if !step.incarnation.is_nil() && step.incarnation != found {
            let message = format!(
                "node {} at {} has incarnation {found}, not {}",
                step.node_id, step.address, step.incarnation
            );
            return Err(Error::rejected(Code::HandshakeRefused, message));
        }
        step.incarnation = found;
    }
    Ok(())
}

fn ask_incarnation(job: &Job, node: &NodeHandle, node_id: NodeId, address: &str) -> Result<Uuid> {
    let expected = PeerIdentity { node_id, incarnation: Uuid::NIL };
    let request = DialRequest::new(expected, ConnectionIntent::Identity, vec![address.to_string()]);
    let check = || if job.is_cancelled() { Err(closed()) } else { Ok(()) };
    let (_, peer) = dial(node.inbox(), &**node.system(), &request, TIMEOUT, check)?;
    Ok(peer.incarnation)
}
