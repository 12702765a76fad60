//! Tests of nodes that return with an empty data directory, and of standby learners.

use super::members::without_returns;
use super::world::{World, learner, options, options_with};
use crate::replica::{ReplicaEvent, ReplicaOptions};
use crate::types::change::{Change, ChangeKind};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::status::MemberRole;

/// Raft id, node id and role of each member, as a node knows them.
fn roles(world: &World, node_id: NodeId) -> Vec<(u64, NodeId, MemberRole)> {
    let replica = world.node(node_id).replica.as_ref().expect("the node runs");
    replica.members().iter().map(|m| (m.raft_id, m.node_id, m.role)).collect()
}

/// Node 3 starts with an empty directory, with the same options as before.
fn empty(world: &mut World, life: u8) -> PeerIdentity {
    world.crash(3);
    let incarnation = Uuid([life; 16]);
    world.add(ReplicaOptions { incarnation, ..options(3, &[1, 2, 3]) }).unwrap();
    PeerIdentity { node_id: 3, incarnation }
}

/// The event that the leader repeatedly receives for the returned node.
fn returned(world: &mut World, peer: PeerIdentity) {
    world.step(1, ReplicaEvent::NodeReturned { peer, address: "host3:2".to_string() });
}

#[test]
fn an_emptied_node_is_taken_back_and_the_group_never_has_fewer_voters() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    let peer = empty(&mut world, 33);
    for _ in 0..60 {
        returned(&mut world, peer);
        world.settle();
        let votes = |(_, _, role): &(u64, u64, MemberRole)| *role != MemberRole::Learner;
        assert!(roles(&world, 1).iter().filter(|member| votes(member)).count() >= 3);
    }
    let expected =
        [(1, 1, MemberRole::Voter), (2, 2, MemberRole::Voter), (4, 3, MemberRole::Voter)];
    assert_eq!(roles(&world, 3), expected);
    assert_eq!(world.applied(3), ["kept"]);
    assert!(world.status(3).warning.is_none(), "{:?}", world.status(3).warning);
}

#[test]
fn an_emptied_node_is_taken_back_in_whichever_tick_the_leader_hears_of_it() {
    let election_ticks = options(1, &[]).node.election_ticks;
    for phase in 0..election_ticks {
        let mut world = World::formed(3);
        let peer = empty(&mut world, 33);
        world.run(&[&[1, 2]], 2 * election_ticks + phase);
        // The event loop steps both before it drains the replica.
        let event = ReplicaEvent::NodeReturned { peer, address: "host3:2".to_string() };
        world.node_mut(1).replica.as_mut().unwrap().step(event);
        world.tick(1);
        world.run(&[&[1, 2]], 1);
        assert_eq!(roles(&world, 1).len(), 4, "phase {phase}");
    }
}

#[test]
fn a_member_that_has_just_died_does_not_displace_its_successor_that_has_yet_to_answer() {
    // The leader looks for such pairs once per election timeout.
    for phase in 0..20 {
        let mut world = World::formed(3);
        world.run(&[&[1, 2, 3]], 20 + phase);
        world.crash(3);
        let added = world.change(1, vec![Change::add_learner(3, "host3:2").of(Uuid([33; 16]))]);
        world.run(&[&[1, 2]], 40);
        assert!(world.has_succeeded(added));
        assert_eq!(roles(&world, 1).len(), 4, "phase {phase}");
    }
}

#[test]
fn a_node_that_is_emptied_again_on_its_way_back_still_comes_back() {
    let mut world = World::formed(3);
    let peer = empty(&mut world, 33);
    for _ in 0..40 {
        if roles(&world, 1).len() == 4 {
            break;
        }
        returned(&mut world, peer);
        world.tick(1);
        world.quiesce();
    }
    assert_eq!(roles(&world, 1).len(), 4, "it is a learner beside its old member");
    let peer = empty(&mut world, 34);
    for _ in 0..60 {
        returned(&mut world, peer);
        world.settle();
    }
    let members = roles(&world, 1);
    assert_eq!(members.len(), 3, "{members:?}");
    assert_eq!(members[2], (5, 3, MemberRole::Voter));
}

#[test]
fn a_node_that_is_emptied_while_its_older_member_is_a_learner_votes_again() {
    let mut world = World::formed(3);
    let old = world.node(3).replica.as_ref().unwrap().members()[2].incarnation;
    let peer = empty(&mut world, 33);
    let add = Change { kind: ChangeKind::AddVoter, ..learner(3).of(peer.incarnation) };
    let changed = world.change(1, vec![add, Change::demote(3).of(old)]);
    world.run_until(|world| world.has_succeeded(changed));
    let peer = empty(&mut world, 34);
    for _ in 0..60 {
        returned(&mut world, peer);
        world.settle();
    }
    assert_eq!(roles(&world, 1)[2..], [(5, 3, MemberRole::Voter)]);
}

#[test]
fn a_second_node_with_the_same_id_takes_nothing_over() {
    let mut world = World::formed(3);
    let peer = PeerIdentity { node_id: 3, incarnation: Uuid([33; 16]) };
    for _ in 0..30 {
        returned(&mut world, peer);
        world.settle();
    }
    assert_eq!(roles(&world, 1).len(), 3, "the first one answers");
}

#[test]
fn a_node_waits_for_a_person_if_the_option_says_so() {
    let mut world = without_returns();
    let peer = empty(&mut world, 33);
    for _ in 0..30 {
        returned(&mut world, peer);
        world.settle();
    }
    assert_eq!(roles(&world, 1).len(), 3);
}

#[test]
fn a_learner_is_not_healthy_while_a_later_directory_of_its_node_has_the_vote() {
    let mut world = without_returns();
    let demoted = world.change(1, vec![Change::demote(3)]);
    world.run_until(|world| world.has_succeeded(demoted));
    world.crash(3);
    let earlier = world.nodes.remove(&3).unwrap();
    let incarnation = Uuid([33; 16]);
    world.add(ReplicaOptions { incarnation, ..options(3, &[]) }).unwrap();
    let add = Change { kind: ChangeKind::AddVoter, ..learner(3).of(incarnation) };
    let added = world.change(1, vec![add]);
    world.run_until(|world| world.has_succeeded(added));
    world.nodes.insert(3, earlier);
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 50);

    let problems = world.node(3).replica.as_ref().unwrap().condition().problems;
    assert_eq!(problems[0].kind, crate::ProblemKind::Returning);
    let other = incarnation.to_string();
    assert!(problems[0].detail.contains(&other), "{problems:?}");
    let refused = world.change(1, vec![Change::promote(3)]);
    world.run(&[&[1, 2, 3]], 5);
    let refusal = world.outcome(refused).clone().unwrap_err();
    assert!(refusal.message.contains(&other), "{refusal}");

    for step in [Change::remove(3).of(incarnation), Change::promote(3)] {
        let changed = world.change(1, vec![step]);
        world.run_until(|world| world.has_succeeded(changed));
    }
    assert_eq!(roles(&world, 1)[2..], [(3, 3, MemberRole::Voter)]);
}

#[test]
fn a_learner_takes_the_vote_of_a_member_that_is_away_for_long() {
    let mut world = World::default();
    for node_id in 1..=4 {
        let initial: &[NodeId] = if node_id == 4 { &[] } else { &[1, 2, 3] };
        let change = |group: &mut crate::GroupOptions| group.standby_after_ms = 6_000;
        world.add(options_with(node_id, initial, change)).unwrap();
    }
    world.settle();
    world.elect(1);
    world.change(1, vec![learner(4)]);
    world.settle();
    world.crash(3);
    // 45 ticks of 100 ms are not yet long enough.
    for _ in 0..15 {
        world.settle();
    }
    assert_eq!(roles(&world, 1)[2], (3, 3, MemberRole::Voter));
    for _ in 0..30 {
        world.settle();
    }
    let exchanged = [
        (1, 1, MemberRole::Voter),
        (2, 2, MemberRole::Voter),
        (3, 3, MemberRole::Learner),
        (4, 4, MemberRole::Voter),
    ];
    assert_eq!(roles(&world, 1), exchanged);
    // It comes back, and stands by in turn.
    world.restart(3).unwrap();
    world.settle();
    world.crash(2);
    for _ in 0..45 {
        world.settle();
    }
    assert_eq!(roles(&world, 1)[1..3], [(2, 2, MemberRole::Learner), (3, 3, MemberRole::Voter)]);
}

#[test]
fn every_member_can_read_what_the_others_say_about_themselves() {
    let mut world = World::default();
    for node_id in 1..=3 {
        let text = format!("http://host{node_id}:80");
        let change = |group: &mut crate::GroupOptions| group.member_text = text;
        world.add(options_with(node_id, &[1, 2, 3], change)).unwrap();
    }
    world.settle();
    world.elect(1);
    for _ in 0..40 {
        world.settle();
    }
    let texts = |world: &World, node_id| -> Vec<String> {
        let replica = world.node(node_id).replica.as_ref().unwrap();
        replica.members().iter().map(|member| member.text.clone()).collect()
    };
    let all = ["http://host1:80", "http://host2:80", "http://host3:80"];
    assert_eq!(
        (texts(&world, 1), texts(&world, 3)),
        (all.map(str::to_string).to_vec(), texts(&world, 1))
    );
    // It changes with the next start.
    world.crash(2);
    world.node_mut(2).options.group_mut().member_text = "elsewhere".to_string();
    world.restart(2).unwrap();
    for _ in 0..40 {
        world.settle();
    }
    assert_eq!(texts(&world, 3)[1], "elsewhere");
}

/// Restarts node `node_id` with a program that supports this state machine version.
fn upgrade(world: &mut World, node_id: NodeId, machine_version: u64) -> crate::Result<()> {
    world.crash(node_id);
    world.node_mut(node_id).options.group_mut().machine_version = machine_version;
    world.restart(node_id)?;
    for _ in 0..40 {
        world.settle();
    }
    Ok(())
}

#[test]
fn a_new_version_of_the_state_machine_comes_into_force_at_one_index_on_all_members() {
    let mut world = World::formed(3);
    for (node_id, in_force) in [(1, 0), (2, 0), (3, 5)] {
        upgrade(&mut world, node_id, 5).unwrap();
        world.await_leader();
        assert_eq!(world.status(1).machine_version, in_force, "after node {node_id}");
        world.propose(2, "x");
        world.settle();
    }
    let versions = |world: &World, node_id| world.node(node_id).machine.versions.clone();
    assert_eq!(versions(&world, 1), [0, 0, 5]);
    assert_eq!(
        (versions(&world, 2), versions(&world, 3)),
        (versions(&world, 1), versions(&world, 1))
    );
    // After a restart each entry has the version that it had.
    upgrade(&mut world, 2, 6).unwrap();
    assert_eq!(versions(&world, 2), [0, 0, 5]);
    // An old program would apply the entries differently.
    let refused = upgrade(&mut world, 3, 4).unwrap_err();
    assert!(refused.message.contains("has version 5, and this program understands 4"), "{refused}");
}

#[test]
fn a_new_version_comes_into_force_when_the_last_old_member_is_removed() {
    let mut world = World::formed(3);
    for node_id in [1, 2] {
        upgrade(&mut world, node_id, 5).unwrap();
    }
    world.await_leader();
    let leader = world.status(1).leader.expect("there is one").node_id;
    world.change(leader, vec![crate::Change::remove(3)]);
    for _ in 0..40 {
        world.settle();
    }
    assert_eq!((world.status(1).machine_version, world.status(2).machine_version), (5, 5));
}

#[test]
fn an_old_program_is_refused_when_it_joins_by_a_snapshot() {
    let mut world = World::formed(1);
    upgrade(&mut world, 1, 5).unwrap();
    world.change(1, vec![learner(2)]);
    for _ in 0..5 {
        world.settle();
    }
    // No configuration entry follows the snapshot that it gets.
    world.add(options(2, &[])).unwrap();
    for _ in 0..10 {
        world.settle();
    }
    let failure = world.status(2).failure.expect("it is refused");
    assert!(failure.message.contains("has version 5, and this program understands 0"), "{failure}");
}

#[test]
fn a_new_member_is_reached_although_its_node_was_last_met_with_another_directory() {
    let mut world = World::formed(1);
    world.propose(1, "kept");
    world.change(1, vec![learner(2)]);
    world.settle();
    for incarnation in [Uuid([9; 16]), options(2, &[]).incarnation] {
        let peer = PeerIdentity { node_id: 2, incarnation };
        world.step(1, ReplicaEvent::NodeReturned { peer, address: "host2:1".to_string() });
        world.settle();
    }
    world.add(options(2, &[])).unwrap();
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.applied(2), ["kept"]);
}

/// Node 3 has started once without its volume, and the leader has added that incarnation as a
/// learner. Then the volume is back.
fn with_volume_back() -> World {
    let mut world = World::formed(3);
    world.crash(3);
    let real = world.nodes.remove(&3).unwrap();
    world.run(&[&[1, 2]], 12);
    returned(&mut world, PeerIdentity { node_id: 3, incarnation: Uuid([33; 16]) });
    world.propose(1, "a");
    world.run(&[&[1, 2]], 2);
    assert_eq!(roles(&world, 2).len(), 4);
    world.nodes.insert(3, real);
    world.restart(3).unwrap();
    world
}

#[test]
fn a_voter_that_was_started_once_without_its_volume_helps_to_elect_a_leader() {
    let mut world = with_volume_back();
    world.crash(1);
    let call = world.propose(2, "b");
    world.run(&[&[2, 3]], 50);
    assert!(world.has_succeeded(call));
    assert_eq!(world.applied(3), ["a", "b"]);
}

#[test]
fn the_learner_of_a_start_without_the_volume_is_removed_when_the_volume_is_back() {
    let mut world = with_volume_back();
    world.run(&[&[1, 2, 3]], 30);
    let voters = [1, 2, 3].map(|id| (id, id, MemberRole::Voter));
    assert_eq!(roles(&world, 3), voters);
}

#[test]
fn a_node_takes_its_own_place_although_its_volume_comes_back_without_the_group() {
    let mut world = with_volume_back();
    world.crash(3);
    let old = super::world::learner(3).incarnation;
    let address = "host:2";
    let add = Change::add_voter(3, address).of(Uuid([33; 16]));
    let replaced = world.change(1, vec![add, Change::remove(3).of(old)]);
    world.run(&[&[1, 2]], 1);
    world.forget(3);
    world.restart(3).unwrap();
    for _ in 0..15 {
        world.run(&[&[1, 2, 3]], 2);
        returned(&mut world, PeerIdentity { node_id: 3, incarnation: old });
    }
    assert!(world.has_succeeded(replaced), "{:?}", world.outcome(replaced));
    assert_eq!(roles(&world, 1)[2..], [(5, 3, MemberRole::Voter)]);
}

#[test]
fn a_return_completes_beside_another_one_that_is_stuck() {
    for is_silent in [true, false] {
        let mut world = World::formed(5);
        for node_id in [4, 5] {
            world.crash(node_id);
        }
        world.run(&[&[1, 2, 3]], 12);
        for node_id in [4, 5] {
            let incarnation = Uuid([node_id as u8 * 11; 16]);
            world.add(ReplicaOptions { incarnation, ..options(node_id, &[]) }).unwrap();
            let peer = PeerIdentity { node_id, incarnation };
            let address = "host:2".to_string();
            world.step(1, ReplicaEvent::NodeReturned { peer, address });
            world.run(&[&[1, 2, 3]], 1);
        }
        assert_eq!(roles(&world, 1).len(), 7);
        for _ in 0..30 {
            // Node 4 is down again, or it answers and its state machine never restores the state.
            if !is_silent {
                world.tick(1);
                for _ in 0..8 {
                    for node_id in 1..=5 {
                        world.sync(node_id);
                    }
                    _ = world.work(1) | world.transfer(1);
                    for p in std::mem::take(&mut world.network) {
                        world.deliver(p);
                    }
                }
            }
            world.run(&[&[1, 2, 3, 5]], 1);
        }
        let members = roles(&world, 1);
        let waiting = [(4, 4, MemberRole::Voter), (6, 4, MemberRole::Learner)];
        assert_eq!(members[3..], [waiting[0], waiting[1], (7, 5, MemberRole::Voter)]);
    }
}

#[test]
fn an_emptied_node_returns_although_its_list_of_initial_members_has_grown() {
    let mut world = World::formed(3);
    world.crash(3);
    let incarnation = Uuid([33; 16]);
    world.add(ReplicaOptions { incarnation, ..options(3, &[1, 2, 3, 4, 5]) }).unwrap();
    for _ in 0..20 {
        returned(&mut world, PeerIdentity { node_id: 3, incarnation });
        world.settle();
    }
    assert_eq!(roles(&world, 3).get(2), Some(&(4, 3, MemberRole::Voter)));
}

#[test]
fn a_version_does_not_rise_beyond_that_of_a_program_that_was_rolled_back() {
    for ticks in 0..8 {
        let mut world = World::formed(3);
        world.jitter = ticks;
        for node_id in [2, 1] {
            upgrade(&mut world, node_id, 5).unwrap();
        }
        for (node_id, machine_version) in [(3, 5), (1, 0), (2, 0)] {
            world.crash(node_id);
            world.node_mut(node_id).options.group_mut().machine_version = machine_version;
            world.restart(node_id).unwrap();
            world.run(&[&[3]], ticks * u64::from(node_id == 3));
        }
        world.run(&[&[1, 2, 3]], 100);
        assert_eq!(world.status(3).machine_version, 0);
    }
}

#[test]
fn an_emptied_node_is_notified_when_its_group_has_no_leader_to_take_it_back() {
    let mut world = World::formed(3);
    world.crash(2);
    empty(&mut world, 33);
    world.run(&[&[1, 3]], 40);
    let warning = world.status(3).warning.expect("it is refused");
    assert!(warning.message.contains("has no leader, and takes no node back"), "{warning}");
}

#[test]
fn an_emptied_node_does_not_take_the_place_of_another_one_while_its_earlier_member_votes() {
    let mut world = World::formed(3);
    let old = world.node(3).replica.as_ref().unwrap().members()[2].incarnation;
    let peer = empty(&mut world, 33);
    let add = Change { kind: ChangeKind::AddVoter, ..learner(3).of(peer.incarnation) };
    let slip = world.change(1, vec![add.clone(), Change::remove(2)]);
    world.run_until(|world| world.is_done(slip));
    let message = &world.outcome(slip).as_ref().unwrap_err().message;
    assert!(message.contains("problems.md#returning"), "{message}");
    assert_eq!(roles(&world, 1).len(), 3);
    let meant = world.change(1, vec![add, Change::remove(3).of(old)]);
    world.run_until(|world| world.has_succeeded(meant));
}
