//! Member behaviour: Raft, the checks that `core/step.rs` applies before it, and a leader's
//! automatic changes.

use std::sync::Arc;

use crate::membership::{Change, LOST, Membership, Place, RaftId};
use crate::state::{Entry, Phase, Replica, State, Stop};
use crate::{NodeId, Rules, Scenario, Set, Step, formation, items, set_of};

pub fn steps(scenario: &Scenario, state: &State, node: NodeId, steps: &mut Vec<Step>) {
    let Some(own) = state.running(node) else { return };
    let membership = state.membership(own);
    if !own.leads && !membership.votes(own.raft_id) {
        return;
    }
    let addressed =
        if own.leads { membership.members() } else { membership.voters | membership.outgoing };
    let others = items(addressed).filter(|to| membership.place(*to).node != node);
    steps.extend(others.map(|to| Step::Send { from: node, to }));
    if own.leads {
        steps.push(Step::Commit { leader: node });
        if own.committed == own.log.len() {
            let changes = own_changes(scenario.rules, state, own, &membership);
            steps.extend(changes.into_iter().map(|change| Step::Propose { leader: node, change }));
        }
    } else if state.elections < scenario.elections_max {
        let grants = |voter: &Replica| voter.term <= own.term && voter.end() <= own.end();
        let granting = reached(scenario.rules, state, own, grants) & addressed;
        let wins = |votes: &Set| {
            votes & !granting == 0 && votes & 1 << own.raft_id != 0 && membership.is_quorum(*votes)
        };
        let quorums = (0..=granting).filter(wins);
        steps.extend(quorums.map(|votes| Step::Elect { candidate: node, votes }));
    }
}

/// The members that accept a message of `sender`, and for which a condition holds.
pub fn reached(
    rules: Rules,
    state: &State,
    sender: &Replica,
    holds: impl Fn(&Replica) -> bool,
) -> Set {
    let membership = state.membership(sender);
    set_of(items(membership.members()).filter(|to| {
        let place = membership.place(*to);
        state.running(place.node).is_some_and(|receiver| {
            is_at(rules, state, place)
                && (receiver.formation, receiver.raft_id) == (sender.formation, *to)
                && holds(receiver)
                && !state.membership(receiver).is_dead(sender.raft_id)
        })
    }))
}

/// Whether a node accepts a message that is addressed to this directory.
fn is_at(rules: Rules, state: &State, place: Place) -> bool {
    state.place(place.node) == place || !rules.incarnations
}

pub fn send(rules: Rules, state: &mut State, from: NodeId, to: RaftId) -> Option<()> {
    let sender = state.running(from)?.clone();
    let place = state.membership(&sender).place(to);
    // `members/founding.rs`. Without a catalog, both generations are 0.
    let started = state.node(place.node).directory.generation;
    let may_join_any = !rules.generations && started != 0 && state.held(place.node).is_none();
    let joined = state.held(place.node).map(|held| state.formations[held.formation].generation);
    if joined.unwrap_or(started) != state.formations[sender.formation].generation && !may_join_any {
        return None;
    }
    // `members/succession.rs`
    let successor = state.held(place.node).and_then(|held| held.successor);
    if successor == Some(sender.formation) && sender.leads && is_at(rules, state, place) {
        *state.replica_mut(place.node)? = Replica::new(sender.formation, to);
    }
    if state.held(place.node).is_some_and(|held| held.formation != sender.formation) {
        return meet_rival(state, from, place);
    }
    if !is_at(rules, state, place) {
        return None;
    }
    if state.held(place.node).is_none() {
        join(state, &sender, to, place.node)?;
    }
    let knows_of_removal = state.membership(state.running(place.node)?).is_dead(sender.raft_id);
    let receiver = state.replica_mut(place.node)?;
    // A replica that was removed and is added again keeps its log and its term:
    // `members/removal.rs`.
    receiver.raft_id = receiver.raft_id.max(to);
    if receiver.raft_id != to || knows_of_removal {
        return None;
    }
    if receiver.term > sender.term {
        let term = receiver.term;
        let sender = state.replica_mut(from)?;
        sender.term = term;
        sender.leads = false;
    } else if sender.leads {
        receiver.term = sender.term;
        receiver.leads = false;
        receiver.committed = receiver.committed.max(sender.committed).min(sender.log.len());
        receiver.log = sender.log;
    }
    Some(())
}

/// A node without a replica adopts the raft id that a leader or candidate has for it, unless it has
/// forgotten that member.
fn join(state: &mut State, sender: &Replica, to: RaftId, node: NodeId) -> Option<()> {
    let formation = &state.formations[sender.formation];
    let directory = &state.node(node).directory;
    if let Phase::Forming(forming) = &directory.phase {
        let is_its_own = |founders: &Vec<Place>| *founders == formation.founders;
        if let Some(founders) = forming.all_places().filter(is_its_own)
            && formation.recovered.is_none()
        {
            formation::begin_group(state, node, &founders);
            return Some(());
        }
    }
    if has_forgotten(state, node, sender, to) {
        return None;
    }
    state.node_mut(node).directory.phase = Phase::Member(Replica::new(sender.formation, to));
    Some(())
}

/// `members/tombstone.rs`
fn has_forgotten(state: &State, node: NodeId, sender: &Replica, raft_id: RaftId) -> bool {
    let mut tombstone = state.node(node).directory.tombstone.iter();
    tombstone.any(|(formation, last)| *formation == sender.formation && raft_id <= *last)
}

/// A message reaches a replica of another formation: `health/conflicts.rs`.
fn meet_rival(state: &mut State, from: NodeId, listed: Place) -> Option<()> {
    let sender = state.running(from)?;
    let receiver = state.running(listed.node)?;
    let is_earlier =
        listed.incarnation == LOST || listed.incarnation < state.place(listed.node).incarnation;
    if !(sender.leads && receiver.is_founder && is_earlier) {
        return None;
    }
    let stop = Stop::FormedTwice(sender.formation);
    let stopped = state.replica_mut(listed.node)?;
    stopped.stop = Some(stop);
    stopped.leads = false;
    Some(())
}

pub fn elect(state: &mut State, candidate: NodeId, votes: Set) -> Option<()> {
    let own = state.running(candidate)?;
    let membership = state.membership(own);
    let term = own.term + 1;
    let acknowledged = &state.formations[own.formation].acknowledged;
    state.has_lost_an_entry |= !own.log.starts_with(acknowledged);
    state.elections += 1;
    for raft_id in items(votes) {
        let voter = state.replica_mut(membership.place(raft_id).node)?;
        voter.term = term;
        voter.leads = false;
    }
    state.replica_mut(candidate)?.leads = true;
    append(state, candidate, Change::Nothing)
}

/// The only member elects itself, and commits its entry.
pub fn lead_alone(state: &mut State, node: NodeId) -> Option<()> {
    elect(state, node, 1 << state.running(node)?.raft_id)?;
    state.elections -= 1;
    commit(Rules::ALL, state, node)
}

pub fn append(state: &mut State, leader: NodeId, change: Change) -> Option<()> {
    let own = state.replica_mut(leader)?;
    Arc::make_mut(&mut own.log).push(Entry { term: own.term, author: leader, change });
    Some(())
}

pub fn commit(rules: Rules, state: &mut State, leader: NodeId) -> Option<()> {
    let own = state.running(leader).filter(|own| own.committed < own.log.len())?.clone();
    let membership = state.membership(&own);
    let has_log =
        reached(rules, state, &own, |other| other.term == own.term && other.log == own.log);
    if !membership.is_quorum(has_log) {
        return None;
    }
    let is_recovered = state.formations.iter().any(|other| {
        other.recovered.is_some_and(|it| it.former == own.formation)
            && !other.acknowledged.is_empty()
    });
    let formation = state.formation_mut(own.formation);
    let has_revived = is_recovered && !membership.is_quorum(has_log & !formation.forgotten);
    let is_longer = own.log.starts_with(&formation.acknowledged);
    let has_diverged = !is_longer && !formation.acknowledged.starts_with(&own.log);
    if is_longer {
        formation.acknowledged = own.log.clone();
    }
    state.has_revived_a_formation |= has_revived;
    state.has_lost_an_entry |= has_diverged;
    let votes = state.membership_after(own.formation, &own.log).votes(own.raft_id);
    let committed = state.replica_mut(leader)?;
    committed.committed = own.log.len();
    committed.leads = votes;
    Some(())
}

/// The changes that a leader may make automatically: `members/changes.rs`, `members/returning.rs`
/// and `members/tombstone.rs`.
fn own_changes(rules: Rules, state: &State, own: &Replica, membership: &Membership) -> Vec<Change> {
    if membership.outgoing != 0 {
        return vec![Change::Leave];
    }
    let in_step = reached(rules, state, own, |other| other.log == own.log);
    let mut changes = Vec::new();
    for node in state.node_ids() {
        let members: Vec<RaftId> = membership.of_node(node).collect();
        let place = state.place(node);
        let present = members.iter().copied().find(|member| membership.place(*member) == place);
        let gone = set_of(members.iter().copied().filter(|member| Some(*member) != present));
        let remove = |raft_id: RaftId| Change::Enter { promoted: 0, removed: 1 << raft_id };
        match (present, &members[..]) {
            (None, []) => {}
            (None, [_]) => changes.push(Change::AddLearner(place)),
            (None, [old, new, ..]) => {
                let keeps_new = !membership.votes(*old) && membership.votes(*new);
                changes.push(remove(if keeps_new { *old } else { *new }));
            }
            (Some(id), _) if state.held(node).is_none() && has_forgotten(state, node, own, id) => {
                changes.push(Change::MarkLost(id));
            }
            // The learner replaces the node's other member, or completes `raftctl add`.
            (Some(id), _) if in_step & 1 << id != 0 && (gone != 0 || !membership.votes(id)) => {
                let gets_vote = gone == 0 || gone & membership.voters != 0;
                changes.push(Change::Enter { promoted: u8::from(gets_vote) << id, removed: gone });
            }
            (Some(_), _) => {}
        }
    }
    changes
}
