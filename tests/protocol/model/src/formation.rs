//! How initial members form a group: `members/formation.rs`.

use std::sync::Arc;

use crate::membership::Place;
use crate::state::{FIRST_ENTRY, Forming, NODES_MAX, Phase, Replica, State};
use crate::{NodeId, Step, items, raft};

/// Starts a node whose directory holds no replica.
pub fn start(state: &mut State, node: NodeId) {
    let own = state.node_mut(node);
    own.directory.phase = Phase::Waiting;
    if own.list & 1 << node == 0 || !own.directory.tombstone.is_empty() {
        return;
    }
    let mut stored = [None; NODES_MAX];
    stored[usize::from(node)] = Some(own.directory.incarnation);
    own.directory.phase = Phase::Forming(Forming { list: own.list, stored, complete: 1 << node });
    try_form(state, node);
}

pub fn steps(state: &State, to: NodeId, steps: &mut Vec<Step>) {
    let Phase::Forming(forming) = &state.node(to).directory.phase else { return };
    steps.extend(items(forming.list & !forming.complete).map(|from| Step::Introduce { from, to }));
}

pub fn introduce(state: &mut State, from: NodeId, to: NodeId) -> Option<()> {
    let theirs = match &state.node(from).directory.phase {
        Phase::Forming(forming) => forming.places(),
        // A founder replies only to the incarnations with which it formed the group.
        Phase::Member(replica) if replica.is_founder && replica.stop.is_none() => {
            let founders = &state.formations[replica.formation].founders;
            founders.contains(&state.place(to)).then(|| founders.clone())?
        }
        _ => return None,
    };
    let their_list = match &state.node(from).directory.phase {
        Phase::Forming(forming) => forming.list,
        _ => crate::set_of(theirs.iter().map(|place| place.node)),
    };
    let incarnation = state.place(from).incarnation;
    let Phase::Forming(forming) = &mut state.node_mut(to).directory.phase else { return None };
    if forming.list != their_list
        || *forming.stored[usize::from(from)].get_or_insert(incarnation) != incarnation
    {
        return None;
    }
    if forming.all_places() == Some(theirs) {
        forming.complete |= 1 << from;
    }
    try_form(state, to);
    Some(())
}

fn try_form(state: &mut State, node: NodeId) {
    let Phase::Forming(forming) = &state.node(node).directory.phase else { return };
    if forming.complete == forming.list
        && let Some(founders) = forming.all_places()
    {
        begin_group(state, node, &founders);
    }
}

/// Raft ids are assigned to the initial members in node order.
pub fn begin_group(state: &mut State, node: NodeId, founders: &[Place]) {
    let raft_id = founders.iter().take_while(|place| place.node != node).count() as u8;
    let generation = state.node(node).directory.generation;
    let replica = Replica {
        is_founder: true,
        log: Arc::new(vec![FIRST_ENTRY]),
        committed: 1,
        ..Replica::new(state.formation_id(founders, generation, None), raft_id)
    };
    state.node_mut(node).directory.phase = Phase::Member(replica);
    if founders.len() == 1 {
        raft::lead_alone(state, node);
    }
}

impl Forming {
    fn places(&self) -> Vec<Place> {
        let place = |node| Some(Place { node, incarnation: self.stored[usize::from(node)]? });
        items(self.list).filter_map(place).collect()
    }

    /// `None` until the incarnations of all initial members are stored.
    pub fn all_places(&self) -> Option<Vec<Place>> {
        Some(self.places()).filter(|places| places.len() == self.list.count_ones() as usize)
    }
}
