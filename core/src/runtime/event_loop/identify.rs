//! Queries the identities of the nodes that a membership change adds.
//!
//! A member is identified by its node id and incarnation, and only the node itself knows its
//! incarnation. So a background thread dials each node before the change reaches the replica.
//! Changes that add the same nodes share a dial, so a node that hangs holds only one thread.

use std::collections::BTreeMap;
use std::time::Duration;

use super::super::calls::inbox::Command;
use super::super::calls::GroupKey;
use super::super::node::NodeHandle;
use super::EventLoop;
use crate::transport::DialRequest;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::Intent;

/// The longest wait for a node, if its name has many dead socket addresses.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The nodes that a change adds, with their addresses.
pub(super) type Targets = Vec<(NodeId, String)>;

/// The targets that are being dialed.
#[derive(Default)]
pub(super) struct Identifications(BTreeMap<Targets, Askers>);

/// Waiting calls, each by its group and its number.
#[derive(Default)]
struct Askers {
    current: Vec<(GroupKey, u64)>,
    /// These came after the dial had begun, so its result may be too old for them.
    next: Vec<(GroupKey, u64)>,
}

impl EventLoop {
    pub(super) fn identify(&mut self, key: GroupKey, number: u64, targets: Targets) {
        let askers = self.identifications.0.entry(targets.clone()).or_default();
        askers.next.push((key, number));
        if askers.current.is_empty() {
            self.dial_targets(targets);
        }
    }

    /// `found` has the incarnation of each target.
    pub(super) fn on_identified(&mut self, targets: Targets, found: Result<Vec<Uuid>>) {
        let Some(askers) = self.identifications.0.get_mut(&targets) else { return };
        let answered = std::mem::take(&mut askers.current);
        self.dial_targets(targets);
        for (key, number) in answered {
            self.resume_change(key, number, &found);
        }
    }

    fn dial_targets(&mut self, targets: Targets) {
        let Some(Askers { next, .. }) = self.identifications.0.remove(&targets) else { return };
        if next.is_empty() {
            return;
        }
        self.identifications.0.insert(targets.clone(), Askers { current: next, next: Vec::new() });
        let node = self.node.clone();
        self.node.background.identify.run(move || {
            let ask = |(node_id, address): &(_, String)| ask_incarnation(&node, *node_id, address);
            let found = targets.iter().map(ask).collect();
            // This fails only after close, when the result is no longer needed.
            let _ = node.command(Command::Identified { targets, found });
        });
    }
}

pub(super) fn targets_of(steps: &[Change]) -> Targets {
    let added = steps.iter().filter(|step| step.kind.adds());
    added.map(|step| (step.node_id, step.address.clone())).collect()
}

/// Fills in the incarnation of each node that a step adds.
pub(super) fn with_incarnations(mut steps: Vec<Change>, found: &[Uuid]) -> Result<Vec<Change>> {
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
    Ok(steps)
}

fn ask_incarnation(node: &NodeHandle, node_id: NodeId, address: &str) -> Result<Uuid> {
    let expected = PeerIdentity { node_id, incarnation: Uuid::NIL };
    let request = DialRequest::new(expected, Intent::Identity, vec![address.to_string()]);
    let (_connection, peer, _guard) = node.connections.dial(&request, TIMEOUT, || Ok(()))?;
    Ok(peer.incarnation)
}
