//! The recovery of a group: `members/recovery.rs` and `members/succession.rs`.
//!
//! A plan has any source, and at most one other survivor. It may be applied there at any time, or
//! never. The directories that it has lost keep running, although the operator has promised that
//! they do not.

use std::sync::Arc;

use crate::membership::Change;
use crate::state::{Entry, FormationId, Origin, Replica, State};
use crate::{NodeId, Rules, Step, raft};

pub fn steps(state: &State, node: NodeId, steps: &mut Vec<Step>) {
    let Some(own) = state.held(node) else { return };
    let newest = own.successor.unwrap_or(own.formation);
    for (formation, origin) in origins(state) {
        if origin.survivor == Some(state.place(node)) && formation > newest {
            steps.push(Step::StepAside { node, formation });
        } else if origin.source == state.place(node) && own.successor == Some(formation) {
            steps.push(Step::Begin(node));
        }
    }
}

fn origins(state: &State) -> impl Iterator<Item = (FormationId, Origin)> + '_ {
    state.formations.iter().enumerate().filter_map(|(id, it)| Some((id, it.recovered?)))
}

/// Makes a plan, and applies it on its source.
pub fn plan(
    rules: Rules,
    state: &mut State,
    source: NodeId,
    survivor: Option<NodeId>,
) -> Option<()> {
    let own = state.held(source).filter(|own| !own.log.is_empty())?;
    let origin = Origin {
        former: own.formation,
        source: state.place(source),
        survivor: survivor.map(|node| state.place(node)),
        operation: state.operations,
    };
    let founders = state.formations[own.formation].founders.clone();
    let formation = state.formation_id(&founders, 0, Some(origin));
    fence(rules, state, source, formation)?;
    survivor.map_or_else(|| begin(rules, state, source), |_| Some(()))
}

pub fn fence(rules: Rules, state: &mut State, node: NodeId, formation: FormationId) -> Option<()> {
    let own = state.replica_mut(node)?;
    own.successor = Some(formation);
    own.stop = None;
    own.leads = false;
    own.is_founder = false;
    let left = (own.formation, own.raft_id);
    state.node_mut(node).directory.tombstone.extend(rules.tombstones.then_some(left));
    Some(())
}

/// The source has been connected to the other survivor.
pub fn begin(rules: Rules, state: &mut State, node: NodeId) -> Option<()> {
    let old = state.held(node)?.clone();
    let formation = old.successor?;
    if let Some(place) = state.formations[formation].recovered?.survivor {
        if state.place(place.node) != place {
            return None;
        }
        let other = state.held(place.node)?.clone();
        if other.successor != Some(formation) && rules.sources_wait_for_survivors {
            return None;
        }
        state.formation_mut(other.formation).forgotten |= 1 << other.raft_id;
    }
    let mut log = old.log.to_vec();
    let change = Change::Recover(old.raft_id, state.place(node));
    log.push(Entry { term: old.term, author: node, change });
    *state.replica_mut(node)? = Replica {
        term: old.term,
        committed: log.len(),
        log: Arc::new(log),
        ..Replica::new(formation, old.raft_id)
    };
    raft::lead_alone(state, node)
}
