//! Witnesses: nodes 1 and 2 are servers, and node 3 is the witness.

use super::leader_transfer::{live, machine_fails};
use super::world::{World, learner, options_with};
use crate::log::LogAdmission;
use crate::options::GroupOptions;
use crate::replica::{ReplicaEvent, ReplicaOptions};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::Code;
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::{PeerIdentity, PeerMessage};
use crate::types::problem::ProblemKind;
use crate::types::status::{MemberRole, Role};

const ALL: &[NodeId] = &[1, 2, 3];

fn server(node_id: NodeId, initial: &[NodeId]) -> ReplicaOptions {
    options_with(node_id, initial, |group| group.snapshot_entries = 10)
}

fn witness(node_id: NodeId, initial: &[NodeId]) -> ReplicaOptions {
    options_with(node_id, initial, |group| {
        *group = GroupOptions { witness: true, ..group.clone() }.for_its_kind();
    })
}

fn world_of(options: impl IntoIterator<Item = ReplicaOptions>) -> World {
    let mut world = World::default();
    for options in options {
        world.add(options).unwrap();
    }
    live(&mut world, 30, &[], &[]);
    world
}

fn formed() -> World {
    let world = world_of([server(1, ALL), server(2, ALL), witness(3, ALL)]);
    assert_eq!(world.status(1).role, Role::Leader);
    world
}

fn voter(node_id: NodeId) -> Change {
    Change { kind: ChangeKind::AddVoter, ..learner(node_id) }
}

fn roles(world: &World, node_id: NodeId) -> Vec<(NodeId, MemberRole)> {
    let members = world.node(node_id).replica.as_ref().unwrap().members();
    members.iter().map(|it| (it.node_id, it.role)).collect()
}

fn problems(world: &World, node_id: NodeId) -> Vec<ProblemKind> {
    let condition = world.node(node_id).replica.as_ref().unwrap().condition();
    condition.problems.iter().map(|it| it.kind).collect()
}

/// The first of `nodes` writes `count` entries, which all succeed.
fn write(world: &mut World, nodes: &[NodeId], count: usize) {
    for _ in 0..count {
        let call = world.propose(nodes[0], "a");
        world.run(&[nodes], 1);
        assert!(world.has_succeeded(call));
    }
    world.run(&[nodes], 3);
}

fn change(world: &mut World, nodes: &[NodeId], steps: Vec<Change>) -> Result<(), String> {
    let call = world.change(nodes[0], steps);
    world.run(&[nodes], 150);
    world.outcome(call).clone().map(drop).map_err(|error| error.message)
}

#[test]
fn a_witness_keeps_no_state_and_no_log_while_both_servers_are_up() {
    let mut world = formed();
    use MemberRole::{Voter, Witness};
    assert_eq!(roles(&world, 3), [(1, Voter), (2, Voter), (3, Witness)]);
    write(&mut world, ALL, 50);
    let node = world.node(3);
    assert!(node.store.is_empty() && node.machine.entries.is_empty());
    assert_eq!(node.log.lock().unwrap().entries.len(), 0);
    for node_id in ALL {
        let condition = world.node(*node_id).replica.as_ref().unwrap().condition();
        assert!(condition.problems.is_empty() && condition.can_stop, "{condition:?}");
        assert_eq!(condition.failures_tolerated, 1);
    }
}

#[test]
fn what_one_server_and_the_witness_have_acknowledged_outlasts_that_servers_disk() {
    let mut world = formed();
    world.crash(2);
    write(&mut world, &[1, 3], 50);
    assert_eq!(problems(&world, 3), [ProblemKind::WitnessLogGrows]);
    world.crash(1);
    world.crash(3);
    world.restart(3).unwrap();
    world.restart(2).unwrap();
    assert!(world.serves(&[3, 2]));
    assert_eq!(world.status(2).role, Role::Leader);
    assert_eq!(world.applied(2).len(), 51);

    let peer = PeerIdentity { node_id: 1, incarnation: Uuid([11; 16]) };
    world.add(ReplicaOptions { incarnation: peer.incarnation, ..server(1, ALL) }).unwrap();
    world.step(2, ReplicaEvent::NodeReturned { peer, address: "host1:1".to_string() });
    world.run(&[ALL], 60);
    assert_eq!(world.applied(1), world.applied(2));
    assert_eq!(roles(&world, 3).len(), 3);
    assert_eq!((problems(&world, 3), world.node(3).log.lock().unwrap().entries.len()), (vec![], 0));
}

#[test]
fn a_witness_that_was_away_for_long_serves_with_one_server() {
    let mut world = formed();
    world.crash(3);
    write(&mut world, &[1, 2], 50);
    world.crash(2);
    world.crash(1);
    world.restart(1).unwrap();
    world.restart(3).unwrap();
    assert!(world.status(1).first_index > world.status(3).last_index + 1);
    assert!(world.serves(&[3, 1]));
    assert!(world.node(3).store.is_empty());
}

#[test]
fn a_witness_skips_nothing_that_a_full_voter_lacks() {
    let five = [1, 2, 3, 4, 5];
    let mut world = world_of((1..=4).map(|id| server(id, &five)).chain([witness(5, &five)]));
    write(&mut world, &[1, 2, 3], 50);
    world.run(&[&[1, 2, 3, 5]], 100);
    assert!(world.status(5).first_index <= world.status(4).last_index + 1);
    assert!(problems(&world, 5).contains(&ProblemKind::Lags));
    world.run(&[&five], 100);
    assert_eq!(world.status(5).last_index, world.status(1).last_index);
}

/// Node 4 is a learner.
fn with_learner() -> World {
    let mut world = formed();
    world.add(server(4, &[])).unwrap();
    change(&mut world, &[1, 2, 3, 4], vec![learner(4)]).unwrap();
    world
}

#[test]
fn a_learner_that_is_down_keeps_a_witness_neither_from_compacting_nor_from_serving() {
    let mut world = with_learner();
    write(&mut world, ALL, 50);
    assert_eq!((problems(&world, 3), world.node(3).log.lock().unwrap().entries.len()), (vec![], 0));
    world.crash(3);
    write(&mut world, &[1, 2], 50);
    world.crash(2);
    world.crash(1);
    world.restart(1).unwrap();
    world.restart(3).unwrap();
    assert!(world.status(1).first_index > world.status(3).last_index + 1);
    assert!(world.serves(&[3, 1]));
}

#[test]
fn a_joiner_that_is_lost_with_a_server_does_not_hold_a_witness_back() {
    let mut world = formed();
    world.add(ReplicaOptions { is_joiner: true, ..server(4, &[]) }).unwrap();
    change(&mut world, &[1, 2, 3, 4], vec![learner(4)]).unwrap();
    world.crash(3);
    write(&mut world, &[1, 2, 4], 50);
    world.crash(1);
    world.crash(4);
    world.restart(3).unwrap();
    assert!(world.serves(&[3, 2]));
}

#[test]
fn a_witness_drops_nothing_that_a_learner_lacks_whose_promotion_may_be_committed() {
    for ticks in 0..4 {
        let mut world = with_learner();
        world.propose(1, "a");
        world.run(&[ALL], ticks);
        world.change(1, vec![Change::promote(4).forced(), Change::remove(2).forced()]);
        world.run(&[ALL], 100);
        let reaches_back = world.status(3).first_index <= world.status(4).last_index + 1;
        assert!(reaches_back || roles(&world, 1).contains(&(4, MemberRole::Learner)), "{ticks}");
    }
    let mut world = with_learner();
    change(&mut world, &[1, 2, 3, 4], vec![Change::promote(4), Change::remove(2)]).unwrap();
    write(&mut world, &[1, 3], 20);
    world.crash(1);
    assert!(world.serves(&[3, 4]));
}

#[test]
fn a_learner_whose_promotion_has_failed_holds_a_witness_back_no_longer() {
    let mut world = with_learner();
    world.change(1, vec![Change::promote(4).forced()]);
    world.run(&[ALL], 150);
    write(&mut world, ALL, 20);
    assert_eq!((problems(&world, 3), world.node(3).log.lock().unwrap().entries.len()), (vec![], 0));
}

/// An earlier leader may have checked its log, and then appended the entry that gives it a vote.
#[test]
fn a_witness_without_a_vote_skips_nothing_until_the_leader_has_committed_in_its_term() {
    let mut world = world_of([server(1, ALL), server(2, ALL), server(3, ALL), witness(4, &[])]);
    change(&mut world, &[1, 2, 3, 4], vec![learner(4)]).unwrap();
    write(&mut world, &[1, 2], 30);
    world.crash(1);
    let first_index = world.status(4).first_index;
    for _ in 0..100 {
        for node_id in [2, 3, 4] {
            world.tick(node_id);
            world.sync(node_id);
            world.read(node_id);
        }
        while let Some(packet) = world.network.pop_front() {
            let has_entries =
                matches!(&packet.envelope.body, PeerMessage::Raft(it) if !it.entries.is_empty());
            if packet.to != 1 && !(packet.to == 3 && has_entries) {
                world.deliver(packet);
            }
        }
    }
    assert_eq!(world.status(2).role, Role::Leader);
    assert_eq!(world.status(4).first_index, first_index);
    world.run(&[&[2, 3, 4]], 100);
    assert_eq!(world.status(4).last_index, world.status(2).last_index);
}

#[test]
fn a_witness_is_added_like_a_server_and_an_emptied_one_returns() {
    let mut world = world_of([server(1, &[1, 2]), server(2, &[1, 2]), witness(3, &[])]);
    write(&mut world, &[1, 2], 30);
    change(&mut world, ALL, vec![voter(3)]).unwrap();
    assert_eq!(roles(&world, 1)[2], (3, MemberRole::Witness));
    world.crash(3);
    let peer = PeerIdentity { node_id: 3, incarnation: Uuid([33; 16]) };
    world.add(ReplicaOptions { incarnation: peer.incarnation, ..witness(3, &[]) }).unwrap();
    for _ in 0..60 {
        world.step(1, ReplicaEvent::NodeReturned { peer, address: "host3:1".to_string() });
        world.run(&[ALL], 1);
    }
    assert_eq!(roles(&world, 3)[2..], [(3, MemberRole::Witness)]);
    assert!(world.node(3).store.is_empty());
    world.crash(2);
    assert!(world.serves(&[3, 1]));
}

#[test]
fn a_witness_takes_the_place_of_a_dead_server() {
    let mut world = world_of([server(1, ALL), server(2, ALL), server(3, ALL), witness(4, &[])]);
    world.crash(3);
    write(&mut world, &[1, 2], 30);
    change(&mut world, &[1, 2, 4], vec![voter(4), Change::remove(3)]).unwrap();
    assert_eq!(roles(&world, 1)[2..], [(4, MemberRole::Witness)]);
}

#[test]
fn not_even_force_gives_a_vote_while_the_log_of_a_witness_does_not_reach_back() {
    let mut world = formed();
    write(&mut world, ALL, 30);
    world.add(server(4, &[])).unwrap();
    world.add(witness(5, &[])).unwrap();
    change(&mut world, &[1, 2, 3, 4], vec![learner(4)]).unwrap();
    change(&mut world, ALL, vec![learner(5)]).unwrap();
    let refusal = change(&mut world, ALL, vec![Change::promote(4).forced()]).unwrap_err();
    assert!(refusal.contains("node 4 lacks the log"), "{refusal}");
    let steps = vec![Change::promote(4).forced(), voter(5).forced()];
    let refusal = change(&mut world, &[1, 2, 3, 5], steps).unwrap_err();
    assert!(refusal.contains("cannot reach back to that of node 4"), "{refusal}");
    change(&mut world, &[1, 2, 3, 4, 5], vec![Change::promote(4), Change::promote(5)]).unwrap();
}

#[test]
fn not_even_force_gives_a_vote_to_a_node_that_may_be_a_witness() {
    let mut world = world_of([server(1, &[1, 2]), server(2, &[1, 2]), witness(3, &[])]);
    change(&mut world, &[1, 2], vec![learner(3)]).unwrap();
    let steps = vec![Change::promote(3).forced(), Change::remove(2).forced()];
    let refusal = change(&mut world, &[1, 2], steps).unwrap_err();
    assert!(refusal.contains("node 3 has not answered"), "{refusal}");
    write(&mut world, ALL, 1);
}

#[test]
fn a_group_with_a_witness_keeps_two_full_voters_and_a_full_majority() {
    let mut world = formed();
    for step in [Change::remove(2).forced(), Change::demote(1)] {
        assert!(change(&mut world, ALL, vec![step]).unwrap_err().contains("two full voters"));
    }
    world.add(witness(4, &[])).unwrap();
    world.add(witness(5, &[])).unwrap();
    let refusal = change(&mut world, &[1, 2, 3, 4, 5], vec![voter(4), voter(5)]).unwrap_err();
    assert!(refusal.contains("must not be a majority"), "{refusal}");
    change(&mut world, ALL, vec![Change::remove(2), Change::remove(3)]).unwrap();
}

#[test]
fn a_list_forms_only_with_two_full_members_that_know_witnesses() {
    let old = ReplicaOptions { feature_level: 1, ..server(2, ALL) };
    for (second, why) in [(witness(2, ALL), "two full voters"), (old, "feature level 2")] {
        let mut world = world_of([server(1, ALL), second, witness(3, ALL)]);
        let warning = world.status(3).warning.clone().expect("it says why it does not form");
        assert!(warning.message.contains(why), "{warning}");
        assert_eq!(world.status(1).role, Role::Forming);
        if world.node(2).options.group.witness {
            world.crash(2);
            world.node_mut(2).options.group = server(2, ALL).group;
            world.restart(2).unwrap();
            assert!(world.serves(&[3, 1, 2]));
        }
    }
}

#[test]
fn a_store_forms_no_group_with_a_program_until_it_is_started_as_a_witness() {
    let store = ReplicaOptions { is_built_in: true, ..server(3, ALL) };
    let mut world = world_of([server(1, ALL), server(2, ALL), store]);
    for node_id in ALL {
        let refusal = world.status(*node_id).warning.unwrap();
        assert!(refusal.message.contains("needs --witness"), "{refusal}");
    }
    world.crash(3);
    world.node_mut(3).options.group = witness(3, ALL).group;
    world.restart(3).unwrap();
    assert!(world.serves(&[3, 2, 1]));
}

#[test]
fn a_directory_keeps_its_kind() {
    let mut world = formed();
    for (node_id, other) in [(2, witness(2, ALL)), (3, server(3, ALL))] {
        world.crash(node_id);
        world.node_mut(node_id).options.group = other.group;
        assert_eq!(world.restart(node_id).unwrap_err().code, Code::InvalidArgument);
    }
}

#[test]
fn a_full_witness_refuses_proposals_until_the_dead_server_is_replaced() {
    let mut world = formed();
    world.crash(2);
    write(&mut world, &[1, 3], 20);
    let admission = LogAdmission::Admitted;
    world.step(3, ReplicaEvent::Space { admission, of_refused: LogAdmission::Full, is_low: true });
    world.run(&[&[1, 3]], 30);
    let refused = world.propose(1, "a");
    assert_eq!(world.code(refused).0, Code::NoSpace);
    world.add(server(4, &[])).unwrap();
    change(&mut world, &[1, 3, 4], vec![voter(4), Change::remove(2)]).unwrap();
    assert_eq!(world.node(3).log.lock().unwrap().entries.len(), 0);
    write(&mut world, &[1, 3, 4], 1);
}

#[test]
fn a_server_whose_machine_has_failed_keeps_its_log_since_the_witness_has_no_state() {
    let mut world = formed();
    world.propose(1, "fails");
    world.settle_without_machines();
    let index = world.status(1).last_index;
    machine_fails(&mut world, 2);
    write(&mut world, ALL, 100);
    assert!(world.status(1).first_index > index && world.status(2).first_index <= index);
    assert!(!world.node(1).replica.as_ref().unwrap().condition().can_stop);
}

#[test]
fn an_entry_at_which_both_servers_fail_is_skipped() {
    let mut world = formed();
    world.propose(1, "fails");
    world.settle_without_machines();
    let index = world.status(1).last_index;
    machine_fails(&mut world, 1);
    machine_fails(&mut world, 2);
    world.run(&[ALL], 30);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    world.run(&[ALL], 5);
    assert!(world.has_succeeded(completion), "{:?}", world.outcome(completion));
    assert_eq!(problems(&world, 3), []);
}

#[test]
fn an_entry_that_one_of_two_servers_has_applied_is_not_skipped() {
    let mut world = formed();
    world.propose(1, "paid");
    world.settle_without_machines();
    let index = world.status(1).last_index;
    machine_fails(&mut world, 2);
    write(&mut world, ALL, 3);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    world.run(&[ALL], 5);
    let refusal = world.outcome(completion).clone().unwrap_err();
    assert!(refusal.message.contains("a majority has applied it"), "{refusal}");
}

#[test]
fn a_witness_holds_back_neither_a_version_nor_a_comparison() {
    let newer = |node_id| {
        options_with(node_id, ALL, |group| {
            group.machine_version = 7;
            group.state_comparison_interval_ms = 1_000;
        })
    };
    let mut world = formed();
    world.crash(3);
    for node_id in [1, 2] {
        world.crash(node_id);
        world.node_mut(node_id).options.group = newer(node_id).group;
        world.restart(node_id).unwrap();
    }
    assert!(world.serves(&[1, 2]));
    assert_eq!(world.status(1).machine_version, 7);
    assert!(world.status(1).compared_index > 0);
    world.restart(3).unwrap();
    world.run(&[ALL], 30);
    assert_eq!((world.status(3).machine_version, problems(&world, 3)), (7, vec![]));
}

#[test]
fn a_witness_gets_its_vote_back_after_a_recovery() {
    let mut world = formed();
    write(&mut world, ALL, 20);
    let plan = world.plan(1, &[2, 3]);
    for node_id in ALL {
        world.apply(*node_id, &plan);
        world.restart(*node_id).unwrap();
    }
    for node_id in [2, 3] {
        let peer = PeerIdentity { node_id, incarnation: world.node(node_id).options.incarnation };
        world.step(1, ReplicaEvent::Connected { peer });
    }
    world.run(&[ALL], 100);
    use MemberRole::{Voter, Witness};
    assert_eq!(roles(&world, 3), [(1, Voter), (2, Voter), (3, Witness)]);
    assert_eq!(problems(&world, 3), []);
}
