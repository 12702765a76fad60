//! Runs a copy of a node's directory alongside the original, in a healed world.
//!
//! The copy has the identity and the votes of the original, so no node that is connected to the
//! original may accept it. The checks treat the copy as a separate node that is not a voter, so
//! anything it achieves in a group lacks a quorum.

use libraft::NodeStatus;
use libraft::internals::error::Code;

use crate::event::{Event, SECOND};
use crate::heal::{Condition, SETTLED_AFTER};
use crate::node::Node;
use crate::object_store::ObjectStore;
use crate::observation::{Judge, Observation};
use crate::world::World;

/// How long a copy tries to connect.
const TRIES_FOR: u64 = 5 * SECOND;

impl World {
    /// Runs a copy alongside a node. All nodes must refuse the copy, and all but the copy
    /// must keep serving.
    pub fn run_beside(&mut self, original: usize, judge: &mut dyn Judge) {
        // By then all nodes have connected, and their records of each other are durable.
        let settled_at = self.now() + SETTLED_AFTER;
        let conditions: [&Condition<'_>; 2] =
            [&|world| world.not_yet(settled_at), &|world| world.member_recently_down()];
        self.run_until_met(&conditions, settled_at + 10 * SECOND, judge);
        let place = self.nodes[original].place();
        let is_member = self.members(1).is_some_and(|members| members.contains(&place));
        // A removed node never learns that an entry is skipped, so it may fail at every start.
        let is_settled = self.recently_down().next().is_none();
        if self.is_broken() || !is_member || !is_settled || self.votes_alone(original) {
            return;
        }
        let (copy, is_old) = self.copy(original);
        let until = self.now() + TRIES_FOR;
        let probes = self.probes();
        let conditions: [&Condition<'_>; 4] = [
            &|world| world.not_yet(until),
            &|world| {
                let missing = world.not_told(copy, original);
                if is_old { None } else { missing }
            },
            &|world| world.not_probed(&probes, None),
            &|world| world.not_equal(),
        ];
        self.run_until_met(&conditions, until + 60 * SECOND, judge);
    }

    /// Whether a node is the only voter of a group. Its copy elects itself, which is undetectable
    /// until the two connect.
    fn votes_alone(&self, node: usize) -> bool {
        let place = self.nodes[node].place();
        let mut views = self.nodes.iter().flat_map(|node| node.views.values());
        views.any(|view| view.has_lone_voter(place))
    }

    /// Copies the directory of a node, and opens the copy at another address. Returns the number of
    /// the new node, and whether the copy is an older one. An older copy is refused like a
    /// rolled-back directory.
    fn copy(&mut self, original: usize) -> (usize, bool) {
        let known = &self.nodes[original];
        let now = known.stores.iter().map(|(id, store)| (*id, store.after_crash(None))).collect();
        let mut copied = (known.disk.image(), now);
        // If the node was once the only voter of a group, an old copy of it may elect itself. That
        // is undetectable until the two connect.
        let old = match &known.image {
            Some(image) if !known.has_voted_alone && self.random.once_in(2) => Some(image),
            _ => None,
        };
        let is_old = old.is_some();
        if let Some((disk, stores)) = old {
            self.hub.count("old copies run beside their original");
            let stores = stores.iter().map(|(id, store)| (*id, store.after_crash(None))).collect();
            copied = (disk.image(), stores);
        }
        let options = known.options.clone();
        let index = self.hub.core().add_node();
        let mut copy = Node::new(index, options, Default::default());
        (copy.disk, copy.stores) = copied;
        // With the same storage it would delete the snapshots of the original.
        copy.storage = self.nodes[original].storage.as_ref().map(ObjectStore::image);
        copy.is_copy = true;
        copy.is_witness = self.nodes[original].is_witness;
        copy.machine_version = self.nodes[original].machine_version;
        let place = copy.place();
        self.nodes.push(copy);
        self.hub.count("copies run beside their original");
        self.hub.note(|| format!("node {} is a copy of node {}", index + 1, original + 1));
        // The checks have never seen this directory, and expect nothing of it.
        self.hub.observe(move |see| see(&Observation::Lost { place }));
        self.hub.core().after(0, Event::Open { node: index });
        (index, is_old)
    }

    /// Reports a copy that was not told to stop, although another node knows its original.
    fn not_told(&mut self, copy: usize, original: usize) -> Option<String> {
        if self.is_told_to_stop(copy) {
            self.hub.count("copies told to stop");
            return None;
        }
        let is_known = self.status(original).is_some_and(|status| status.connected_peers > 0);
        is_known.then(|| format!("node {}, a copy of one that runs, is not told to stop", copy + 1))
    }

    /// Whether a node was told that its directory is in use twice, or rolled back.
    pub fn is_told_to_stop(&self, node: usize) -> bool {
        let failure = self.status(node).and_then(|status| status.failure);
        failure.is_some_and(|failure| {
            matches!(failure.code, Code::DirectoryInUse | Code::WrongIdentity)
        })
    }

    fn status(&self, node: usize) -> Option<NodeStatus> {
        self.nodes[node].running.as_ref()?.node.status().ok()
    }

    /// The nodes that were down recently. They could connect to the copy before the original.
    fn recently_down(&self) -> impl Iterator<Item = &Node> {
        let now = self.now();
        self.nodes
            .iter()
            .filter(move |node| !node.serves() || now < node.down_since + SETTLED_AFTER)
    }

    fn member_recently_down(&mut self) -> Option<String> {
        let groups = self.groups.iter().filter_map(|plan| self.members(plan.options.group_id));
        let members: Vec<_> = groups.flatten().collect();
        let restless = self.recently_down().find(|node| members.contains(&node.place()));
        restless.map(|node| format!("node {} was down a moment ago", node.index + 1))
    }

    fn not_yet(&mut self, at: u64) -> Option<String> {
        (self.now() < at).then(|| "time does not pass".to_string())
    }
}
