//! Finds the fittest member of a group, by asking the nodes one after the other. What they know of
//! its members only shortens the search, so a catalog need not be current.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::connections::{Connection, Connections};
use super::messages::Location;
use crate::runtime::Fitness;
use crate::types::charter::Generation;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};

/// A replica, as it was when its node was asked.
pub(super) struct Member {
    pub address: String,
    pub connection: Connection,
    pub generation: Generation,
    pub fitness: Fitness,
    /// Why it is unfit.
    pub problem: Option<Error>,
}

#[derive(Clone)]
pub(super) struct Found {
    /// The newest one that a node has named.
    pub generation: Option<Generation>,
    pub member: Result<Arc<Member>>,
    /// Every node has answered, and none has named an earlier generation than the known one.
    pub is_conclusive: bool,
}

#[derive(Default)]
struct Search {
    /// Those that the client knew at the beginning. The answers add `nodes`.
    addresses: Vec<String>,
    asked: BTreeSet<String>,
    nodes: BTreeMap<NodeId, String>,
    members: BTreeSet<NodeId>,
    generation: Option<Generation>,
    best: Option<Member>,
    /// The client has found this generation before, so earlier ones are deleted.
    known: Option<Generation>,
    has_earlier: bool,
    has_catalog: bool,
    /// Of the nodes that have not answered.
    failures: Vec<Code>,
    /// What each node without a replica has said.
    causes: Vec<String>,
}

/// Begins with `preferred`, and ends at the first member that is ready. `known` is the generation
/// that the client has last found.
pub(super) async fn search(
    connections: &Arc<Connections>,
    group_id: GroupId,
    mut preferred: Option<String>,
    known: Option<Generation>,
) -> Found {
    let mut search =
        Search { known, addresses: connections.endpoints.addresses(), ..Search::default() };
    while let Some(address) = preferred.take().or_else(|| search.next()) {
        search.asked.insert(address.clone());
        match connections.locate(&address, group_id).await {
            Ok((connection, location)) => search.note(address, connection, location),
            Err(error) => {
                search.failures.push(error.code);
                search.causes.push(error.message);
            }
        }
    }
    let member = search.best.take().map(Arc::new).ok_or_else(|| search.error(group_id));
    let is_conclusive = search.failures.is_empty() && !search.has_earlier;
    Found { generation: search.generation, member, is_conclusive }
}

impl Search {
    /// Nodes that no answer has named as members are asked only if the others have no replica that
    /// serves. An unfit one may know no members, or those of long ago.
    fn next(&self) -> Option<String> {
        if self.best.as_ref().is_some_and(|best| best.fitness == Fitness::Ready) {
            return None;
        }
        let others = self.nodes.iter().filter(|(node_id, _)| !self.members.contains(node_id));
        let others = BTreeSet::from_iter(others.map(|(_, address)| address));
        let all = self.addresses.iter().chain(self.nodes.values());
        let mut left = all.filter(|address| !self.asked.contains(*address));
        let likely = left.clone().find(|address| !others.contains(address));
        let is_served = self.best.as_ref().is_some_and(|best| best.fitness > Fitness::Unfit);
        likely.or(left.next().filter(|_| !is_served)).cloned()
    }

    fn note(&mut self, address: String, connection: Connection, location: Location) {
        let Location { nodes, has_catalog, generation, members, replica, problem } = location;
        self.nodes.extend(nodes);
        self.members.extend(members);
        if generation.is_some() && generation < self.known {
            self.has_earlier = true;
            return self.causes.push(format!(
                "{address}: its group is older than the one that this client has used; if it has \
                 been brought back on purpose, connect a new client"
            ));
        }
        self.has_catalog |= has_catalog;
        self.generation = self.generation.max(generation);
        // A node that was down while the group was deleted may still run it.
        self.best.take_if(|best| Some(best.generation) < self.generation);
        let Some((generation, fitness)) = replica.filter(|it| Some(it.0) == self.generation) else {
            return self.causes.push(format!("{address}: it has no replica that runs"));
        };
        if self.best.as_ref().is_none_or(|best| best.fitness < fitness) {
            self.best = Some(Member { address, connection, generation, fitness, problem });
        }
    }

    /// Why there is no member.
    fn error(&self, group_id: GroupId) -> Error {
        let causes = self.causes.join("; ");
        let is_refused = |code: &Code| !matches!(code, Code::Unreachable | Code::Busy);
        let (code, message) = match (self.generation, &self.failures[..]) {
            (None, []) if self.has_earlier => {
                (Code::GroupNotFound, format!("group {group_id} was deleted: {causes}"))
            }
            (None, []) => (Code::GroupNotFound, format!("no node has group {group_id}")),
            // A catalog knows of its own groups, which have a generation, wherever they run.
            (None, _) if self.has_catalog && self.known != Some(0) => (
                Code::GroupNotFound,
                format!(
                    "neither the catalog nor a node that answers has group {group_id}: {causes}"
                ),
            ),
            (_, all @ [code, ..]) if self.nodes.is_empty() && all.iter().all(is_refused) => {
                (*code, format!("no node accepts this client: {causes}"))
            }
            _ => (Code::Unreachable, format!("no node serves group {group_id}: {causes}")),
        };
        Error::rejected(code, message)
    }
}
