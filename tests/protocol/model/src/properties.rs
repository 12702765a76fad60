//! Invariants that must hold in every state, and conditions that some state must reach.

use stateright::Property;

use crate::membership::{Change, LOST, Membership};
use crate::state::{Formation, Replica, State, Stop};
use crate::{Scenario, items, set_of};

type Condition = fn(&Scenario, &State) -> bool;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Always {
    /// Not even lost disks or a recovery excuse a loss within one formation.
    NothingAcknowledgedIsLost,
    OneLeaderPerTerm,
    /// Of two groups that were formed separately in one generation, and have acknowledged writes,
    /// one has lost the majority of its disks.
    OneGroup,
    /// Once a recovered group serves, the former one needs a majority that the plan has lost, and
    /// that restarts unchanged. The manual warns of that.
    NoFormerGroupWithoutItsMajority,
    OnlyTheLaterFormationStops,
    /// A group that is created again never gets the entries of the earlier one.
    GenerationsStayApart,
    NoVoterIsEvicted,
}

impl Always {
    pub const ALL: [Always; 7] = [
        Always::NothingAcknowledgedIsLost,
        Always::OneLeaderPerTerm,
        Always::OneGroup,
        Always::NoFormerGroupWithoutItsMajority,
        Always::OnlyTheLaterFormationStops,
        Always::GenerationsStayApart,
        Always::NoVoterIsEvicted,
    ];

    pub fn property(self) -> Property<Scenario> {
        let (name, holds): (_, Condition) = match self {
            Always::NothingAcknowledgedIsLost => {
                ("nothing acknowledged is lost", |_, state| !state.has_lost_an_entry)
            }
            Always::OneLeaderPerTerm => ("a term has one leader", |_, state| {
                let leaders = || replicas(state).filter(|replica| replica.leads);
                let term = |leader: &Replica| (leader.formation, leader.term);
                leaders().all(|one| leaders().filter(|other| term(other) == term(one)).count() == 1)
            }),
            Always::OneGroup => ("there is one group", |_, state| {
                let living = acknowledged(state).filter(|(_, last)| keeps_majority(state, last));
                let living: Vec<&Formation> = living.map(|(formation, _)| formation).collect();
                living.iter().all(|one| {
                    let mut others = living.iter().filter(|it| it.generation == one.generation);
                    others.all(|other| other.founders == one.founders)
                })
            }),
            Always::GenerationsStayApart => ("generations stay apart", |_, state| {
                state.node_ids().all(|node| {
                    let started = state.node(node).directory.generation;
                    let held = state.held(node).map(|held| &state.formations[held.formation]);
                    held.is_none_or(|formation| formation.generation == started)
                })
            }),
            Always::NoVoterIsEvicted => {
                ("no voter is evicted", |_, state| !state.has_deleted_a_voter)
            }
            Always::NoFormerGroupWithoutItsMajority => {
                ("a former group needs its majority", |_, state| !state.has_revived_a_formation)
            }
            Always::OnlyTheLaterFormationStops => ("only the later formation stops", |_, state| {
                replicas(state).all(|replica| match replica.stop {
                    Some(Stop::FormedTwice(by)) => {
                        let founders = &state.formations[by].founders;
                        state.formations[..replica.formation]
                            .iter()
                            .any(|f| f.founders == *founders)
                    }
                    None => true,
                })
            }),
        };
        Property::always(name, holds)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sometimes {
    TheGroupFormsAgainOnEmptyDirectories,
    AnEmptiedNodeVotesAgain,
    AForgottenNodeVotesAgain,
    ARemovedNodeVotesAgain,
    ANewNodeVotes,
    AnElectionInAJointConfiguration,
    ASurvivorVotesAgain,
    ASecondFormationStops,
    AMajorityOfFoundersServes,
    AnEvictedNodeVotesAgain,
    TwoGenerationsHaveLeaders,
}

impl Sometimes {
    pub fn property(self) -> Property<Scenario> {
        let (name, is_shown): (_, Condition) = match self {
            Sometimes::TheGroupFormsAgainOnEmptyDirectories => {
                ("the group forms again", |_, state| {
                    acknowledged(state)
                        .filter(|(formation, _)| formation.recovered.is_none())
                        .count()
                        > 1
                })
            }
            Sometimes::AnEmptiedNodeVotesAgain => ("an emptied node votes again", |_, state| {
                has_later_voter(state, |_, last, id| last.place(id).incarnation > 0)
            }),
            Sometimes::AForgottenNodeVotesAgain => ("a forgotten node votes again", |_, state| {
                has_later_voter(state, |_, last, id| {
                    let node = last.place(id).node;
                    (0..id)
                        .map(|old| last.place(old))
                        .any(|p| (p.node, p.incarnation) == (node, LOST))
                })
            }),
            Sometimes::ARemovedNodeVotesAgain => ("a removed node votes again", |_, state| {
                has_later_voter(state, |formation, last, id| {
                    formation.founders.contains(&last.place(id))
                })
            }),
            Sometimes::ANewNodeVotes => ("a new node votes", |_, state| {
                has_later_voter(state, |formation, last, id| {
                    formation.founders.iter().all(|founder| founder.node != last.place(id).node)
                })
            }),
            Sometimes::AnElectionInAJointConfiguration => {
                ("an election in a joint configuration", |_, state| {
                    replicas(state).any(|replica| {
                        let is_new = replica.committed < replica.log.len()
                            && replica
                                .log
                                .last()
                                .is_some_and(|entry| entry.change == Change::Nothing);
                        replica.leads && is_new && state.membership(replica).outgoing != 0
                    })
                })
            }
            Sometimes::ASurvivorVotesAgain => ("a survivor votes again", |_, state| {
                acknowledged(state).any(|(formation, last)| {
                    let survivor = formation.recovered.and_then(|origin| origin.survivor);
                    items(last.voters).any(|id| Some(last.place(id)) == survivor)
                })
            }),
            Sometimes::ASecondFormationStops => ("a second formation stops", |_, state| {
                replicas(state).any(|replica| matches!(replica.stop, Some(Stop::FormedTwice(_))))
            }),
            Sometimes::AMajorityOfFoundersServes => {
                ("a majority of founders serves", |_, state| {
                    let has_not_started = |node| {
                        state.place(node).incarnation == 0
                            && state.node(node).directory.generation == 0
                    };
                    let mut first = acknowledged(state).filter(|(it, _)| it.generation == 1);
                    first.next().is_some()
                        && state.operations == 0
                        && state.node_ids().any(has_not_started)
                })
            }
            Sometimes::AnEvictedNodeVotesAgain => ("an evicted node votes again", |_, state| {
                has_later_voter(state, |_, last, id| {
                    let tombstone = &state.node(last.place(id).node).directory.tombstone;
                    tombstone.iter().any(|(_, forgotten)| *forgotten < id)
                })
            }),
            Sometimes::TwoGenerationsHaveLeaders => ("two generations have leaders", |_, state| {
                let leaders = replicas(state).filter(|replica| replica.leads);
                set_of(leaders.map(|it| state.formations[it.formation].generation)).count_ones() > 1
            }),
        };
        Property::sometimes(name, is_shown)
    }
}

fn replicas(state: &State) -> impl Iterator<Item = &Replica> {
    state.node_ids().filter_map(|node| state.held(node))
}

/// The formations that have acknowledged entries, each with the membership after them.
fn acknowledged(state: &State) -> impl Iterator<Item = (&Formation, Membership)> {
    let all = state.formations.iter().enumerate();
    all.filter(|(_, formation)| !formation.acknowledged.is_empty())
        .map(|(id, formation)| (formation, state.membership_after(id, &formation.acknowledged)))
}

/// A forgotten member counts as having its disk, so forgetting never excuses a violation.
fn keeps_majority(state: &State, membership: &Membership) -> bool {
    let has_disk = |id: &u8| {
        let place = membership.place(*id);
        place.incarnation == LOST || state.place(place.node) == place
    };
    membership.is_quorum(set_of(items(membership.members()).filter(has_disk)))
}

/// Whether a completed change has made a non-initial member a voter.
fn has_later_voter(state: &State, is_it: impl Fn(&Formation, &Membership, u8) -> bool) -> bool {
    acknowledged(state).any(|(formation, last)| {
        let mut later =
            items(last.voters).filter(|id| usize::from(*id) >= formation.founders.len());
        last.outgoing == 0 && later.any(|id| is_it(formation, &last, id))
    })
}
