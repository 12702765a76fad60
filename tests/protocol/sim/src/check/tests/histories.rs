use libraft::Role;
use libraft::internals::ids::{RaftId, Uuid};
use libraft::internals::log::HardState;

use super::trial::{change, empty, membership};
use super::*;

/// Node 4 forms the group alone.
fn form_again(trial: &mut Trial) -> Verdict {
    let hard_state = HardState { term: 1, vote: RaftId::NONE, commit: 1 };
    trial.reset(4, 1, 1, membership(&[4], &[]).to_bytes(), hard_state)
}

#[test]
fn a_group_forms_once_unless_the_operator_restores_it() {
    breaks("one group", form_again(&mut Trial::begun()));
    let mut trial = Trial::begun();
    trial.see(Observation::FormsAnew { group_id: GROUP, backup: None }).unwrap();
    form_again(&mut trial).unwrap();
}

#[test]
fn a_founder_that_knows_the_formation_begins_with_the_same_members() {
    let hard_state = HardState { term: 1, vote: RaftId::NONE, commit: 1 };
    let membership = membership(&[3], &[]).to_bytes();
    let record = Record::Reset { index: 1, term: 1, membership, snapshot: Uuid::NIL, hard_state };
    breaks("one group", Trial::begun().record(3, record));
}

#[test]
fn the_rules_hold_in_the_old_history_after_a_second_one_has_begun() {
    let mut trial = Trial::begun();
    trial.lead(1, 2);
    trial.see(Observation::FormsAnew { group_id: GROUP, backup: None }).unwrap();
    form_again(&mut trial).unwrap();
    trial.vote(4, 2, 4).unwrap();
    trial.leads(4, 2).unwrap();
    breaks("one leader", trial.leads(3, 2));
}

#[test]
fn a_node_that_was_notified_of_its_rollback_takes_no_part() {
    let mut trial = Trial::begun();
    trial.see(Observation::ToldOfRollback { place: place(3) }).unwrap();
    trial.says(3, &trial.status(3, Role::Stopped, 1, 1)).unwrap();
    breaks("identity", trial.says(3, &trial.status(3, Role::Follower, 1, 1)));
}

#[test]
fn a_new_voter_has_the_state_before_the_change_begins() {
    let add = |has_state: bool| {
        let mut trial = Trial::begun();
        trial.lead(1, 2);
        trial.swap(1, 0, 1, 10);
        if has_state {
            trial.restored(4, 2, trial.registers(1).hash).unwrap();
        }
        trial.append(1, &[change(3, 2, &[1, 2, 3, 4])])
    };
    add(true).unwrap();
    breaks("new voter", add(false));
}

#[test]
fn a_replica_is_at_most_one_configuration_behind_its_log() {
    let says_commit = |commit| {
        let mut trial = Trial::begun();
        trial.lead(1, 2);
        trial.replicate(1, &[2, 3], &[change(2, 2, &[1, 2, 3]), change(3, 2, &[1, 2])]);
        trial.says(2, &trial.status(2, Role::Follower, 2, commit))
    };
    says_commit(2).unwrap();
    breaks("configuration", says_commit(1));
}

/// Makes a node the only voter, with its log up to `last`.
fn recover(trial: &mut Trial, node: u64, last: u64) -> Verdict {
    let mut held = trial.held(node, last);
    held.group.membership_index = last;
    held.group.membership = membership(&[node], &[]).to_bytes();
    trial.see(Observation::Recovered { place: place(node), held, is_rebuilt: false })
}

#[test]
fn a_recovered_group_has_exactly_the_entries_of_its_source() {
    let mut trial = Trial::begun();
    trial.lead(1, 2);
    trial.swap(1, 0, 1, 10);
    trial.swap(1, 1, 1, 11);
    breaks("recovery", recover(&mut trial, 3, 2));
    recover(&mut trial, 3, 3).unwrap();
}

#[test]
fn the_old_formation_commits_nothing_after_the_new_one_unless_a_lost_node_returns() {
    let commit_in_both = |returns: bool| {
        let mut trial = Trial::begun();
        trial.lead(1, 2);
        trial.swap(1, 0, 1, 10);
        recover(&mut trial, 3, 2).unwrap();
        trial.vote(3, 9, 3).unwrap();
        trial.replicate(3, &[], &[empty(3, 9)]);
        trial.commit(3, 3).unwrap();
        if returns {
            trial.see(Observation::Returns { place: place(1) }).unwrap();
        }
        trial.replicate(1, &[2], &[empty(3, 2)]);
        trial.commit(1, 3)
    };
    commit_in_both(true).unwrap();
    breaks("one group", commit_in_both(false));
}
