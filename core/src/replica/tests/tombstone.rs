//! Nodes on which a group was forgotten.

use super::world::{World, learner, options, options_with};
use crate::options::GroupOptions;
use crate::types::change::{Change, ChangeKind};
use crate::types::ids::NodeId;
use crate::types::status::{MemberRole, Role};

fn voter(node_id: NodeId) -> Change {
    Change { kind: ChangeKind::AddVoter, ..learner(node_id) }
}

fn forget_and_restart(world: &mut World, node_id: NodeId) {
    world.crash(node_id);
    world.forget(node_id);
    world.restart(node_id).unwrap();
}

#[test]
fn a_removed_member_that_has_forgotten_the_group_does_not_vote_under_its_old_raft_id() {
    let mut world = World::formed(3);
    world.crash(3);
    world.add(options(4, &[])).unwrap();
    let replaced = world.change(1, vec![voter(4), Change::remove(2)]);
    world.run(&[&[1, 2, 4]], 20);
    let kept = world.propose(1, "acknowledged");
    world.run(&[&[1, 2, 4]], 2);
    assert!(world.has_succeeded(replaced) && world.has_succeeded(kept));
    forget_and_restart(&mut world, 2);

    // Node 3 knows nothing of the change, and counts on node 2.
    world.restart(3).unwrap();
    let other = world.propose(3, "other");
    world.run(&[&[1, 4], &[2, 3]], 40);
    assert!(!world.has_succeeded(other), "a second group acknowledges writes");
    world.run(&[&[1, 2, 3, 4]], 40);
    assert_eq!(world.applied(3)[0], "acknowledged");

    // It can be added as a new member, and the tombstone outlasts that.
    let added = world.change(1, vec![voter(2)]);
    world.run(&[&[1, 2, 3, 4]], 10);
    assert!(world.has_succeeded(added));
    assert_eq!((world.status(2).raft_id, world.applied(2)), (5, world.applied(1)));
}

#[test]
fn a_current_member_that_has_forgotten_the_group_is_taken_back_as_a_new_one() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    for raft_id in [4, 5] {
        forget_and_restart(&mut world, 3);
        world.run(&[&[1, 2, 3]], 40);
        let members = world.node(1).replica.as_ref().unwrap().members();
        let roles: Vec<_> = members.iter().map(|member| (member.raft_id, member.role)).collect();
        assert_eq!(roles, [1, 2, raft_id].map(|raft_id| (raft_id, MemberRole::Voter)));
        assert_eq!(world.applied(3), ["kept"]);
    }
}

#[test]
fn a_member_that_has_forgotten_the_group_waits_for_a_person_if_the_option_says_so() {
    let mut world = World::default();
    for node_id in 1..=3 {
        let off = |group: &mut crate::GroupOptions| group.refuse_emptied_nodes = true;
        world.add(options_with(node_id, &[1, 2, 3], off)).unwrap();
    }
    world.run(&[&[1, 2, 3]], 5);
    forget_and_restart(&mut world, 3);
    world.run(&[&[1, 2, 3]], 40);
    assert_eq!(world.status(3).role, Role::Forming);
    let replaced = world.change(1, vec![Change::remove(3), voter(3)]);
    world.run(&[&[1, 2, 3]], 10);
    assert!(world.has_succeeded(replaced), "{:?}", world.outcome(replaced));
    assert_eq!(world.status(3).raft_id, 4);
}

#[test]
fn initial_members_that_have_forgotten_the_group_never_form_it_again() {
    for nodes in [&[1][..], &[1, 2, 3]] {
        let mut world = World::formed(nodes.len() as u64);
        for node_id in nodes.iter() {
            forget_and_restart(&mut world, *node_id);
        }
        world.run(&[nodes], 40);
        assert_eq!(world.status(1).role, Role::Forming);
    }
}

#[test]
fn after_a_recovery_a_forgotten_member_joins_the_new_formation_and_not_the_old_one() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    world.crash(1);
    world.recover(1);
    world.restart(1).unwrap();
    forget_and_restart(&mut world, 2);
    // Node 3 still runs, and has not met the recovered node.
    let other = world.propose(3, "other");
    world.run(&[&[1], &[2, 3]], 60);
    assert!(!world.has_succeeded(other), "a second group acknowledges writes");
    let added = world.change(1, vec![voter(2)]);
    world.run(&[&[1, 2, 3]], 20);
    assert!(world.has_succeeded(added));
    assert_eq!(world.applied(2), ["kept"]);
}

#[test]
fn a_member_that_has_forgotten_the_group_does_not_return_with_a_list_of_one() {
    let mut world = World::formed(3);
    world.node_mut(3).options.group_mut().initial_members.drain(..2);
    forget_and_restart(&mut world, 3);
    world.run(&[&[1, 2, 3]], 40);
    let failure = world.status(3).failure.expect("it is refused");
    assert_eq!(failure.code, crate::types::error::Code::InitialMembersConflict);
}

#[test]
fn a_change_that_is_overtaken_by_the_return_of_its_node_still_means_that_node() {
    for (step, roles) in
        [(Change::remove(3), &[][..]), (Change::demote(3), &[MemberRole::Learner][..])]
    {
        let mut world = World::formed(3);
        let last_index = world.node(1).log.lock().unwrap().last_index();
        forget_and_restart(&mut world, 3);
        // The entry that makes node 3 two members is not committed yet.
        world.run_until(|world| world.node(1).log.lock().unwrap().last_index() > last_index);
        let changed = world.change(1, vec![step]);
        world.run(&[&[1, 2, 3]], 60);
        assert!(world.has_succeeded(changed), "{:?}", world.outcome(changed));
        assert_eq!(roles_of(&world, 3), roles);
    }
}

fn formed(refuse_emptied_nodes: bool) -> World {
    let mut world = World::default();
    for node_id in 1..=3 {
        let refuse = |it: &mut GroupOptions| it.refuse_emptied_nodes = refuse_emptied_nodes;
        world.add(options_with(node_id, &[1, 2, 3], refuse)).unwrap();
    }
    world.settle();
    world.elect(1);
    world
}

fn roles_of(world: &World, node_id: NodeId) -> Vec<MemberRole> {
    let members = world.node(1).replica.as_ref().unwrap().members();
    members.iter().filter(|member| member.node_id == node_id).map(|member| member.role).collect()
}

#[test]
fn a_step_that_names_an_incarnation_means_its_member_after_the_node_has_forgotten_the_group() {
    let remove = Change::remove(3).of(voter(3).incarnation);
    let demote = Change::demote(3);
    let demote = demote.of(remove.incarnation);
    for (steps, roles) in [
        (vec![remove.clone()], &[][..]),
        (vec![demote], &[MemberRole::Learner][..]),
        (vec![voter(3), remove], &[MemberRole::Voter][..]),
    ] {
        // A call that is repeated on another leader arrives after the mark is in force.
        for (refuse_emptied_nodes, is_late) in [(false, false), (true, false), (false, true)] {
            let mut world = formed(refuse_emptied_nodes);
            let last_index = world.node(1).log.lock().unwrap().last_index();
            forget_and_restart(&mut world, 3);
            world.run_until(|world| world.node(1).log.lock().unwrap().last_index() > last_index);
            if is_late {
                world.run(&[&[1, 2]], 2);
                assert_eq!(roles_of(&world, 3), [MemberRole::Voter, MemberRole::Learner]);
            }
            let changed = world.change(1, steps.clone());
            world.run(&[&[1, 2, 3]], 60);
            assert!(world.has_succeeded(changed), "{:?}", world.outcome(changed));
            assert_eq!(roles_of(&world, 3), roles, "{steps:?}");
            let kept = world.propose(1, "needs the vote");
            world.run(&[&[1, 3]], 2);
            assert_eq!(world.has_succeeded(kept), roles == [MemberRole::Voter], "{steps:?}");
        }
    }
}

#[test]
fn a_change_that_removes_a_member_which_it_adds_or_has_removed_is_refused() {
    let mut world = formed(true);
    let remove = |node_id| Change::remove(node_id).of(voter(node_id).incarnation);
    for (steps, cause) in [
        (vec![voter(3), remove(3)], "repeat the change"),
        (vec![remove(2), Change::remove(2)], "twice"),
    ] {
        let changed = world.change(1, steps);
        world.run(&[&[1, 2, 3]], 20);
        let error = world.outcome(changed).as_ref().unwrap_err();
        assert!(error.message.contains(cause), "{error}");
    }
}

#[test]
fn a_node_gets_no_vote_while_its_earlier_member_keeps_one() {
    let mut world = formed(true);
    forget_and_restart(&mut world, 3);
    world.run(&[&[1, 2, 3]], 10);
    let added = world.change(1, vec![voter(3)]);
    world.run(&[&[1, 2, 3]], 20);
    assert_eq!(roles_of(&world, 3), [MemberRole::Voter]);
    let error = world.outcome(added).as_ref().unwrap_err();
    assert!(error.message.contains("problems.md#returning"), "{error}");
}

#[test]
fn a_new_address_leaves_out_the_member_that_the_same_change_removes() {
    let mut world = formed(true);
    forget_and_restart(&mut world, 3);
    world.run(&[&[1, 2, 3]], 10);
    let own = voter(3);
    let members = world.node(1).replica.as_ref().unwrap().members();
    let moved = Change::set_address(3, "other:3").of(own.incarnation);
    let changed = world.change(1, vec![own, Change::remove(3).of(members[2].incarnation), moved]);
    world.run(&[&[1, 2, 3]], 20);
    assert!(world.has_succeeded(changed), "{:?}", world.outcome(changed));
}

#[test]
fn a_node_that_forgets_the_group_and_is_emptied_on_its_way_back_gets_its_vote_again() {
    let mut world = World::formed(3);
    forget_and_restart(&mut world, 3);
    world.run_until(|world| roles_of(world, 3).len() == 2);
    world.crash(3);
    let peer = crate::replica::PeerIdentity { node_id: 3, incarnation: crate::Uuid([33; 16]) };
    let emptied = super::world::options(3, &[]);
    world.add(crate::replica::ReplicaOptions { incarnation: peer.incarnation, ..emptied }).unwrap();
    for _ in 0..30 {
        world.step(
            1,
            crate::replica::ReplicaEvent::NodeReturned { peer, address: "host3:1".into() },
        );
        world.settle();
    }
    assert_eq!(roles_of(&world, 3), [MemberRole::Voter]);
}
