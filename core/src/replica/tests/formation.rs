//! How groups form, and which members are refused.

use super::world::{Machine, StoredSnapshot, World, options, options_with};
use crate::replica::{InitialState, ReplicaOptions, SnapshotMeta};
use crate::types::charter::{Charter, Site};
use crate::types::error::Code;
use crate::types::ids::Uuid;
use crate::types::status::Role;

#[test]
fn no_member_votes_before_all_initial_members_have_met() {
    let mut world = World::default();
    for node_id in [1, 2] {
        world.add(options(node_id, &[1, 2, 3])).unwrap();
    }
    for _ in 0..100 {
        world.settle();
    }
    assert_eq!(world.status(1).role, Role::Forming);
    world.add(options(3, &[3, 1, 2])).unwrap();
    world.settle();
    for node_id in 1..=3 {
        assert_ne!(world.status(node_id).role, Role::Forming, "node {node_id}");
        assert_eq!(world.status(node_id).raft_id, node_id);
    }
    let formation = world.status(1).formation;
    assert!(!formation.is_nil());
    assert_eq!(world.status(3).formation, formation);
}

#[test]
fn a_group_forms_and_elects_its_first_member_without_waiting_for_a_timeout() {
    let mut world = World::of(5);
    world.quiesce();
    assert_eq!(world.status(1).role, Role::Leader, "no tick has passed");
    let call = world.propose(4, "x");
    world.quiesce();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_group_that_begins_with_a_backup_elects_without_waiting_for_a_timeout() {
    let snapshot = Uuid([9; 16]);
    let index = 40;
    let term = 3;
    let mut world = World::default();
    for node_id in 1..=3 {
        let initial_state = InitialState {
            snapshot,
            index,
            term,
            last_user_index: None,
            machine_version: 0,
            feature_level: 1,
        };
        let initial_state = Some(initial_state.into());
        world.add(ReplicaOptions { initial_state, ..options(node_id, &[1, 2, 3]) }).unwrap();
        let received = SnapshotMeta { snapshot, index, term, membership: Default::default() };
        let machine = Machine { applied_index: index, ..Machine::default() };
        world
            .node_mut(node_id)
            .store
            .insert(snapshot, StoredSnapshot { keys: Default::default(), received, machine });
    }
    world.quiesce();
    assert_eq!(world.status(1).role, Role::Leader, "no tick has passed");
}

#[test]
fn a_member_forms_late_when_messages_were_lost() {
    let mut world = World::of(3);
    for _ in 0..200 {
        for node_id in 1..=3 {
            world.tick(node_id);
            world.sync(node_id);
        }
        // Node 3 gets no messages until the others have formed.
        while let Some(packet) = world.network.pop_front() {
            if packet.to != 3 || world.status(1).role != Role::Forming {
                world.deliver(packet);
            }
        }
        if (1..=3).all(|node_id| world.status(node_id).role != Role::Forming) {
            return;
        }
        // Node 3 needs some messages, to store the incarnations of the others.
        if world.status(1).role == Role::Forming {
            world.settle();
        }
    }
    panic!("node 3 does not form");
}

#[test]
fn calls_made_while_the_group_forms_are_held_until_it_has_a_leader() {
    let mut world = World::of(3);
    let call = world.propose(3, "early");
    let read = world.read_index(2);
    world.settle();
    world.elect(1);
    world.settle();
    assert!(world.outcome(call).is_ok());
    assert!(world.outcome(read).is_ok());
}

#[test]
fn a_member_that_was_wiped_while_the_group_formed_is_refused_with_a_reason() {
    let mut world = World::default();
    for node_id in [1, 2] {
        world.add(options(node_id, &[1, 2, 3])).unwrap();
    }
    world.settle();
    let wiped = ReplicaOptions { incarnation: Uuid([77; 16]), ..options(2, &[1, 2, 3]) };
    world.add(wiped).unwrap();
    world.add(options(3, &[1, 2, 3])).unwrap();
    for _ in 0..20 {
        world.settle();
    }
    let status = world.status(2);
    assert_eq!(status.role, Role::Forming);
    let failure = status.warning.expect("the status says why");
    assert_eq!(failure.code, Code::InitialMembersConflict);
    assert!(failure.message.contains("wiped"), "{failure}");
    assert_eq!(world.status(1).role, Role::Forming, "no majority of amnesiacs");
    let cause = world.status(1).warning.expect("the member that refuses says why").message;
    assert!(cause.contains("node 2 was wiped") && cause.contains("#formation_refused"), "{cause}");
    for node_id in 1..=3 {
        world.forget(node_id);
    }
    for node_id in 1..=3 {
        world.restart(node_id).unwrap();
    }
    world.await_leader();
}

#[test]
fn a_member_that_was_wiped_after_the_group_formed_is_refused_and_the_rest_continues() {
    let mut world = World::formed(3);
    world.crash(3);
    let wiped = ReplicaOptions { incarnation: Uuid([77; 16]), ..options(3, &[1, 2, 3]) };
    world.add(wiped).unwrap();
    for _ in 0..20 {
        world.settle();
    }
    assert_eq!(world.status(3).role, Role::Forming);
    assert_eq!(world.status(3).warning.unwrap().code, Code::InitialMembersConflict);
    let problems = world.node(3).replica.as_ref().unwrap().condition().problems;
    assert_eq!(Vec::from_iter(problems.iter().map(|it| it.kind)), [crate::ProblemKind::NotJoined]);
    assert!(!problems[0].detail.contains("not been reached"), "{problems:?}");
    let call = world.propose(2, "goes on");
    world.settle();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn members_with_different_lists_refuse_each_other() {
    let mut world = World::default();
    world.add(options(1, &[1, 2])).unwrap();
    world.add(options(2, &[1, 2, 3])).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    for node_id in [1, 2] {
        assert_eq!(world.status(node_id).role, Role::Forming);
        assert_eq!(world.status(node_id).warning.unwrap().code, Code::InitialMembersConflict);
    }
}

#[test]
fn a_refusal_ends_when_the_other_member_has_the_same_list() {
    let mut world = World::default();
    world.add(options(1, &[1, 2, 3])).unwrap();
    world.add(options(2, &[1, 2])).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.status(1).warning.is_some());
    world.add(options(2, &[1, 2, 3])).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    let problems = world.node(1).replica.as_ref().unwrap().condition().problems;
    assert_eq!(
        problems,
        [crate::ProblemKind::Forming
            .with("node 3 at host3:1 has not been reached, or has not started this group")]
    );
}

#[test]
fn a_refusal_of_an_unlisted_node_ends_when_that_has_stopped() {
    let mut world = World::default();
    world.add(options(1, &[1, 2, 3])).unwrap();
    world.add(options(5, &[1, 5])).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.status(1).warning.is_some());
    world.crash(5);
    for _ in 0..30 {
        world.tick(1);
    }
    assert!(world.status(1).warning.is_none());
}

#[test]
fn formation_survives_a_power_cut_at_every_step() {
    for crash_at in 0..40 {
        let mut world = World::of(3);
        let mut steps = 0;
        'forming: for _ in 0..60 {
            for node_id in 1..=3 {
                if steps == crash_at {
                    world.crash(2);
                    world.restart(2).unwrap();
                }
                steps += 1;
                world.sync(node_id);
                if let Some(packet) = world.network.pop_front() {
                    world.deliver(packet);
                }
                world.tick(node_id);
                if steps > crash_at && (1..=3).all(|id| world.status(id).role != Role::Forming) {
                    break 'forming;
                }
            }
        }
        world.await_leader();
        let call = world.propose(3, "formed");
        world.settle();
        assert!(world.outcome(call).is_ok(), "power cut at step {crash_at}");
    }
}

#[test]
fn existing_data_wins_over_lists_of_initial_members() {
    for list in [&[1, 2][..], &[2, 3], &[]] {
        let mut world = World::formed(3);
        world.crash(1);
        let mut initial_members = options(1, &[1, 2, 3]).group.initial_members.clone();
        initial_members.retain(|member| list.contains(&member.node_id));
        world.node_mut(1).options.group_mut().initial_members = initial_members;
        world.restart(1).unwrap();
        // The former leader campaigns early.
        assert_eq!(world.status(1).role, Role::PreCandidate, "with the list {list:?}");
        let members = world.node(1).replica.as_ref().unwrap().members();
        assert_eq!(members.len(), 3);
    }
}

#[test]
fn a_wrong_list_is_put_right_by_a_restart_as_long_as_no_member_can_have_formed_the_group() {
    let mut world = World::default();
    world.add(options(1, &[1, 2, 4])).unwrap();
    world.add(options(2, &[1, 2])).unwrap();
    world.settle();
    let call = world.propose(1, "x");
    for _ in 0..60 {
        world.tick(1);
    }
    let message = &world.outcome(call).as_ref().unwrap_err().message;
    for part in ["still forming", "node 4 at host4:1 has not been reached", "different lists"] {
        assert!(message.contains(part), "{message}");
    }
    world.crash(1);
    world.node_mut(1).options.group_mut().initial_members =
        options(1, &[1, 2]).group.initial_members.clone();
    world.restart(1).unwrap();
    world.settle();
    world.elect(1);
    let call = world.propose(2, "formed");
    world.settle();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_list_stays_once_another_member_may_have_formed_the_group_with_it() {
    let mut world = World::of(2);
    world.sync(1);
    world.sync(2);
    world.drain(2);
    // Node 2 sends its incarnation. Node 1 knows all members then, and may have told node 2 so.
    while let Some(packet) = world.network.pop_front() {
        if packet.to == 1 {
            world.deliver(packet);
        }
    }
    assert!(world.sync(1));
    world.crash(1);
    world.node_mut(1).options.group_mut().initial_members =
        options(1, &[1, 3]).group.initial_members.clone();
    assert_eq!(world.restart(1).unwrap_err().code, Code::InitialMembersConflict);
}

#[test]
fn a_log_of_another_data_directory_is_an_error() {
    let mut world = World::formed(3);
    world.crash(1);
    world.node_mut(1).options.incarnation = Uuid([50; 16]);
    assert_eq!(world.restart(1).unwrap_err().code, Code::WrongIdentity);
}

#[test]
fn a_node_that_the_initial_members_do_not_name_says_so_and_can_be_added() {
    let mut world = World::formed(3);
    world.add(options(4, &[1, 2, 3])).unwrap();
    let problems = world.node(4).replica.as_ref().unwrap().condition().problems;
    assert!(problems[0].detail.contains("`initial_members` does not name it"), "{problems:?}");
    world.propose(1, "kept");
    world.change(1, vec![super::world::learner(4)]);
    world.run(&[&[1, 2, 3, 4]], 5);
    assert_eq!(world.applied(4), ["kept"]);
}

fn with_versions(versions: [u64; 3]) -> World {
    let mut world = World::default();
    for (node_id, version) in (1..).zip(versions) {
        let options = options_with(node_id, &[1, 2, 3], |group| group.machine_version = version);
        world.add(options).unwrap();
    }
    world
}

#[test]
fn the_first_entry_has_the_newest_version_that_all_initial_members_understand() {
    for (versions, in_force) in [([5, 5, 5], 5), ([7, 5, 6], 5), ([5, 5, 0], 0)] {
        let mut world = with_versions(versions);
        world.propose(1, "before the group has formed");
        world.settle();
        for node_id in 1..=3 {
            assert_eq!(world.node(node_id).machine.versions, [in_force], "{versions:?}");
        }
    }
}

#[test]
fn members_agree_on_the_first_version_whenever_one_restarts_with_a_newer_program() {
    for delivered in 0..20 {
        let mut world = with_versions([5, 4, 5]);
        for _ in 0..delivered {
            for node_id in 1..=3 {
                world.sync(node_id);
            }
            if let Some(packet) = world.network.pop_front() {
                world.deliver(packet);
            }
        }
        world.crash(2);
        world.node_mut(2).options.group_mut().machine_version = 5;
        world.restart(2).unwrap();
        world.await_leader();
        world.propose(2, "x");
        for _ in 0..5 {
            world.settle();
        }
        let first = world.node(1).machine.versions.clone();
        assert!(first == [4] || first == [5], "{first:?} after {delivered} messages");
        for node_id in 2..=3 {
            assert_eq!(world.node(node_id).machine.versions, first, "after {delivered} messages");
        }
    }
}

#[test]
fn a_program_that_was_replaced_by_an_older_one_while_the_group_formed_is_refused() {
    let mut world = with_versions([5, 5, 5]);
    world.sync(2);
    world.crash(2);
    world.node_mut(2).options.group_mut().machine_version = 4;
    world.restart(2).unwrap();
    world.propose(1, "x");
    world.settle();
    let failure = world.status(2).failure.expect("it is refused");
    assert!(failure.message.contains("has version 5, and this program understands 4"), "{failure}");
    assert_eq!((world.applied(1).len(), world.applied(2).len()), (1, 0));
}

#[test]
fn a_replica_that_waits_to_be_added_does_not_join_an_earlier_generation() {
    let site = |node_id| {
        let address = format!("host{node_id}:1");
        Site { node_id, incarnation: [node_id as u8; 16], address }
    };
    let deleted =
        Charter { generation: 5, founders: (1..=3).map(site).collect(), ..Charter::default() };
    let new = Charter { generation: 6, founders: vec![site(4)], ..Charter::default() };
    let mut world = World::default();
    for (node_id, charter) in [(1, &deleted), (2, &deleted), (3, &new)] {
        let charter = Some(charter.clone().into());
        world.add(ReplicaOptions { charter, ..options(node_id, &[]) }).unwrap();
    }
    assert!(world.serves(&[1, 2]));
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.status(3).raft_id, 0);
}
