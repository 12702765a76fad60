//! Finds the fittest member of a group, among the answers of a [`Race`]. What the nodes know of its
//! members only shortens the search, so a catalog need not be current.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::connections::{Connections, NodeConnection};
use super::history::{HistoryHolder, SeenHistories, is_earlier};
use super::race::{LastErrors, Located, Race};
use crate::control::messages::{GroupHistory, GroupLocation, HistoryLocation};
use crate::runtime::ClientFitness;
use crate::types::charter::Generation;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};
use crate::types::message::PeerIdentity;

/// A replica, as it was when its node was asked.
pub(super) struct FoundMember {
    pub connection: Arc<NodeConnection>,
    pub generation: Generation,
    /// `None` while the group forms, or the replica starts.
    pub history: Option<GroupHistory>,
    pub fitness: ClientFitness,
    /// Why it is not ready.
    pub problem: Option<Error>,
}

#[derive(Default)]
struct MemberSearch {
    nodes: BTreeMap<NodeId, String>,
    members: BTreeSet<NodeId>,
    /// The newest one that a node has named.
    generation: Option<Generation>,
    seen: SeenHistories,
    /// Both have only the last answer of each node.
    holders: BTreeMap<PeerIdentity, HistoryHolder>,
    replicas: Vec<FoundMember>,
    has_earlier: bool,
    /// A node runs no group at all, so it may be about to start this one.
    has_starting: bool,
    has_catalog: bool,
}

/// Waits for the answer of the `current` member, and ends at the first one that is ready. Returns a
/// member of the history that the client follows from now on, and what the client has seen with
/// that. `last_errors` gets why each node may not take the call.
///
/// **Errors**: `Closed`.
pub(super) async fn search(
    connections: &Arc<Connections>,
    group_id: GroupId,
    current: Option<Arc<NodeConnection>>,
    seen: SeenHistories,
    last_errors: &LastErrors,
) -> Result<(Result<Arc<FoundMember>>, SeenHistories)> {
    let mut race = Race::new(connections, group_id, last_errors);
    // The nodes of another history do not list them, so the client may have forgotten them.
    let voters = seen.last().map(|last| last.voters.clone()).unwrap_or_default();
    let members = voters.keys().copied().collect();
    let mut search = MemberSearch { members, seen, ..MemberSearch::default() };
    race.add(voters.into_values());
    if let Some(current) = current
        && let Some(located) = race.begin_with(current).await
    {
        search.note(located, &mut race, last_errors);
    }
    while search.fitness() != Some(ClientFitness::Ready) {
        let Some(located) = race.next(search.needs_all_answers()).await? else { break };
        search.note(located, &mut race, last_errors);
    }
    let mut holders = Vec::from_iter(std::mem::take(&mut search.holders).into_values());
    holders.retain(|it| search.seen.is_own(&it.history) || !search.is_stale(it.history.generation));
    search.seen.follow(&holders);
    let best = search.best().map(|(position, _)| position);
    let member = best.map(|position| Arc::new(search.replicas.swap_remove(position)));
    Ok((member.ok_or_else(|| search.error(group_id, &race.failures(), last_errors)), search.seen))
}

impl MemberSearch {
    fn fitness(&self) -> Option<ClientFitness> {
        self.best().map(|(_, best)| best.fitness)
    }

    /// A client chooses a history, or says that there is no member, only after it has heard all
    /// nodes that answer. Otherwise the next search may as well find a fitter member.
    fn needs_all_answers(&self) -> bool {
        let is_own = |holder: &HistoryHolder| self.seen.is_own(&holder.history);
        self.seen.last().is_none() || self.best().is_none() || !self.holders.values().all(is_own)
    }

    /// The first of the fittest replicas that may take a call, and its position.
    fn best(&self) -> Option<(usize, &FoundMember)> {
        let may_serve = |member: &FoundMember| match (self.seen.last(), &member.history) {
            (None, _) => !self.is_stale(member.generation),
            (Some(_), history) => history.as_ref().is_some_and(|it| self.seen.is_continued_by(it)),
        };
        let replicas = self.replicas.iter().enumerate().filter(|(_, it)| may_serve(it));
        replicas.rev().max_by_key(|(_, it)| it.fitness)
    }

    /// A node that was down while its group was deleted may still run it. That is a reason not to
    /// begin with this generation, but none to leave it.
    fn is_stale(&self, generation: Generation) -> bool {
        self.generation.is_some_and(|newest| is_earlier(generation, newest))
    }

    /// Nodes that no answer has named as members are asked only if the others have no replica that
    /// serves. An unfit one may know no members, or those of long ago.
    fn note(&mut self, (connection, located): Located, race: &mut Race, last_errors: &LastErrors) {
        race.add(located.location.nodes.values().cloned());
        race.add(located.history.iter().flat_map(|history| history.voters.values().cloned()));
        last_errors.note(&connection, &self.examine(connection.clone(), located));
        let others = self.nodes.iter().filter(|(node_id, _)| !self.members.contains(node_id));
        let others = BTreeSet::from_iter(others.map(|(_, address)| address.as_str()));
        if self.fitness() > Some(ClientFitness::Unfit) {
            race.skip(&others);
        } else {
            race.postpone(&others);
        }
    }

    /// Returns why the node may not take the call.
    fn examine(&mut self, connection: Arc<NodeConnection>, located: HistoryLocation) -> String {
        let HistoryLocation { location, node_id, history } = located;
        let GroupLocation { nodes, has_catalog, generation, members, replica, problem } = location;
        self.holders.remove(&connection.node);
        self.replicas.retain(|earlier| earlier.connection.node != connection.node);
        self.nodes.extend(nodes);
        self.members.extend(members);
        let known = self.seen.last().map_or(0, |last| last.generation);
        let is_older = match &history {
            Some(history) => self.seen.knows_as_older(history),
            None => generation.is_some_and(|it| is_earlier(it, known)),
        };
        if is_older {
            self.has_earlier = true;
            return "its group is older than the one that this client has used; if it has been \
                    brought back on purpose, connect a new client"
                .to_string();
        }
        self.has_catalog |= has_catalog;
        self.generation = self.generation.max(generation);
        if let Some(history) = history.clone() {
            self.members.extend(history.voters.keys());
            let fitness = replica.map_or(ClientFitness::Unfit, |(_, fitness)| fitness);
            self.holders.insert(connection.node, HistoryHolder { node_id, history, fitness });
        }
        let Some((generation, fitness)) = replica else {
            self.has_starting |= problem.is_some_and(|it| it.code == Code::Unreachable);
            return "it has no replica that runs".to_string();
        };
        let history = history.filter(|it| it.last_index > 0);
        let cause = match (&problem, &history) {
            (Some(problem), _) => problem.message.clone(),
            (None, Some(it)) if self.seen.is_continued_by(it) => "it is not ready".to_string(),
            _ => "it does not have what this client has seen".to_string(),
        };
        self.replicas.push(FoundMember { connection, generation, history, fitness, problem });
        cause
    }

    /// Why there is no member. `failures` are of the addresses that have led to no answer.
    fn error(&self, group_id: GroupId, failures: &[Code], last_errors: &LastErrors) -> Error {
        let is_refused = |code: &Code| !matches!(code, Code::Unreachable | Code::Busy);
        let (code, message) = match (self.generation, failures) {
            (None, []) if self.has_earlier => (
                Code::GroupNotFound,
                format!("group {group_id} was deleted or has gone back: {last_errors}"),
            ),
            (None, []) if !self.has_starting => {
                (Code::GroupNotFound, format!("no node has group {group_id}"))
            }
            // A catalog knows of its own groups, which have a generation, wherever they run.
            (None, _)
                if self.has_catalog && self.seen.last().is_none_or(|it| it.generation != 0) =>
            {
                (
                    Code::GroupNotFound,
                    format!(
                        "neither the catalog nor a node that answers has group {group_id}: {last_errors}"
                    ),
                )
            }
            (_, all @ [code, ..]) if self.nodes.is_empty() && all.iter().all(is_refused) => {
                (*code, format!("no node accepts this client: {last_errors}"))
            }
            _ => (Code::Unreachable, format!("no node serves group {group_id}: {last_errors}")),
        };
        Error::rejected(code, message)
    }
}
