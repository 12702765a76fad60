//! Operator actions, on any node and at any time, and the cases in which the library refuses them.

use std::sync::Arc;

use crate::membership::Change;
use crate::state::{Directory, Phase, Replica, State};
use crate::{NodeId, Operation, Rules, Scenario, Step, catalog, formation, items, set_of};

pub fn steps(scenario: &Scenario, state: &State, node: NodeId, steps: &mut Vec<Step>) {
    if state.operations == scenario.operations_max {
        return;
    }
    for operation in scenario.operations {
        match operation {
            Operation::Add | Operation::Remove => {
                let changes = changes(scenario.rules, state, *operation, node);
                steps.extend(changes.into_iter().map(|change| Step::Ask { leader: node, change }));
            }
            Operation::Recover => steps.push(Step::Plan { source: node, survivor: None }),
            Operation::RecoverTwo => {
                let others = state.node_ids().filter(|it| *it != node && state.held(*it).is_some());
                steps.extend(others.map(|it| Step::Plan { source: node, survivor: Some(it) }));
            }
            // These are the same from every node.
            Operation::Create | Operation::Delete if node > 0 => {}
            _ => steps.push(Step::Operate(*operation, node)),
        }
    }
}

/// The additions or removals that a node accepts. The checks that the new majority is reachable are
/// omitted, as with `force`: they protect availability, and safety must not depend on them.
fn changes(rules: Rules, state: &State, operation: Operation, leader: NodeId) -> Vec<Change> {
    let is_ready = |own: &&Replica| own.leads && own.committed == own.log.len();
    let Some(own) = state.running(leader).filter(is_ready) else { return Vec::new() };
    let membership = state.membership(own);
    let is_refused = rules.list_of_one_refuses_members && state.node(leader).list == 1 << leader;
    match operation {
        _ if membership.outgoing != 0 => Vec::new(),
        Operation::Add if is_refused => Vec::new(),
        Operation::Add => {
            let others = state.node_ids().filter(|node| membership.of_node(*node).next().is_none());
            others.map(|node| Change::AddLearner(state.place(node))).collect()
        }
        _ => items(membership.members())
            .filter(|member| membership.voters != 1 << member)
            .map(|member| Change::Enter { promoted: 0, removed: 1 << member })
            .collect(),
    }
}

pub fn operate(
    scenario: &Scenario,
    state: &mut State,
    operation: Operation,
    node: NodeId,
) -> Option<()> {
    match operation {
        Operation::Empty => empty(state, node, scenario.operations.contains(&Operation::Remount)),
        Operation::Remount => remount(state, node),
        Operation::Forget => forget(scenario.rules, state, node),
        Operation::SwitchList => switch_list(scenario, state, node),
        Operation::Create => catalog::create(state, scenario.created_on),
        Operation::Delete => catalog::delete(state),
        Operation::Place => catalog::place(scenario.rules, state, node),
        Operation::Add | Operation::Remove | Operation::Recover | Operation::RecoverTwo => None,
    }
}

fn empty(state: &mut State, node: NodeId, may_come_back: bool) -> Option<()> {
    if let Some(replica) = state.replica_mut(node) {
        replica.leads = false;
    }
    let own = state.node_mut(node);
    let fresh = Directory { incarnation: own.incarnations, ..Directory::default() };
    let former = std::mem::replace(&mut own.directory, fresh);
    own.unmounted = may_come_back.then(|| Arc::new(former));
    own.incarnations += 1;
    formation::start(state, node);
    Some(())
}

fn remount(state: &mut State, node: NodeId) -> Option<()> {
    let own = state.node_mut(node);
    own.directory = Arc::unwrap_or_clone(own.unmounted.take()?);
    Some(())
}

/// `members/tombstone.rs`
fn forget(rules: Rules, state: &mut State, node: NodeId) -> Option<()> {
    if state.node(node).directory.phase == Phase::Waiting {
        return None;
    }
    if let Some(replica) = state.held(node).cloned() {
        state.formation_mut(replica.formation).forgotten |= 1 << replica.raft_id;
        let name = (replica.formation, replica.raft_id);
        state.node_mut(node).directory.tombstone.extend(rules.tombstones.then_some(name));
    }
    formation::start(state, node);
    Some(())
}

/// `members/initial_members.rs`. If the start is refused, the operator reverts to the options
/// that worked.
fn switch_list(scenario: &Scenario, state: &mut State, node: NodeId) -> Option<()> {
    let configured = set_of(scenario.lists[usize::from(node)].iter().copied());
    let list = state.node(node).list ^ configured;
    if configured == 0 {
        return None;
    }
    let own = state.held(node)?;
    let has_others = |length| {
        let membership = state.membership_after(own.formation, &own.log[..length]);
        length == 0 || items(membership.members()).any(|id| membership.place(id).node != node)
    };
    let is_shared = (own.committed..=own.log.len()).any(has_others);
    if scenario.rules.list_of_one_refuses_to_start && list == 1 << node && is_shared {
        return None;
    }
    state.node_mut(node).list = list;
    Some(())
}
