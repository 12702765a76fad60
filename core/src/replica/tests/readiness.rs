//! When a change of the voters begins, and when it gives up.

use super::world::{World, learner, options};
use crate::replica::{ChangeRequest, ReplicaEvent, ReplicaOptions};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Outcome};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::status::MemberRole;

fn voters(world: &World) -> Vec<NodeId> {
    let members = world.node(1).replica.as_ref().unwrap().members().into_iter();
    members.filter(|member| member.role != MemberRole::Learner).map(|m| m.node_id).collect()
}

fn add_voter(node_id: NodeId) -> Change {
    Change { kind: ChangeKind::AddVoter, ..learner(node_id) }
}

/// A change with a long timeout, on node 1.
fn extendable_change(world: &mut World, steps: Vec<Change>) -> u64 {
    let request = ChangeRequest::new(steps, 1_000);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::ChangeMembership { request, completion });
    completion
}

/// Ticks all nodes while a client writes. `act` performs a node's work other than syncing and
/// receiving.
fn run_with(world: &mut World, ticks: u64, mut act: impl FnMut(&mut World, NodeId)) {
    let nodes: Vec<NodeId> = world.nodes.keys().copied().collect();
    for _ in 0..ticks {
        world.propose(1, "load");
        for node_id in &nodes {
            world.tick(*node_id);
        }
        for _ in 0..8 {
            for node_id in nodes.iter().copied() {
                world.sync(node_id);
                act(world, node_id);
            }
            while let Some(packet) = world.network.pop_front() {
                world.deliver(packet);
            }
        }
    }
}

fn work_and_transfer(world: &mut World, node_id: NodeId) {
    while world.work(node_id) | world.read(node_id) | world.transfer(node_id) {}
}

/// The state machines of `slow` do none of their work.
fn run_without_machines(world: &mut World, ticks: u64, slow: &[NodeId]) {
    run_with(world, ticks, |world, node_id| {
        if !slow.contains(&node_id) {
            work_and_transfer(world, node_id);
        }
    });
}

#[test]
fn a_change_of_voters_waits_until_the_new_voter_has_restored_the_state() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.add(options(4, &[])).unwrap();
    let replaced = extendable_change(&mut world, vec![add_voter(4), Change::remove(3)]);
    run_without_machines(&mut world, 120, &[4]);
    assert_eq!(world.status(4).last_index, world.status(1).last_index, "it has the whole log");
    assert!(!world.is_done(replaced), "{:?}", world.outcome(replaced));
    assert_eq!(voters(&world), [1, 2, 3]);
    run_without_machines(&mut world, 3, &[]);
    assert!(world.has_succeeded(replaced));
    assert_eq!(world.applied(4)[0], "kept");
}

#[test]
fn a_voter_is_not_removed_while_most_of_the_others_lack_the_state() {
    let mut world = World::formed(3);
    run_without_machines(&mut world, 3, &[3]);
    let removed = world.change(1, vec![Change::remove(2)]);
    run_without_machines(&mut world, 55, &[3]);
    assert_eq!(world.code(removed), (Code::Timeout, Outcome::Rejected));
    let message = &world.outcome(removed).as_ref().unwrap_err().message;
    assert!(message.contains("the state machine of node 3"), "{message}");
    // The member without the state can go: the others are a majority.
    let removed = world.change(1, vec![Change::remove(3)]);
    run_without_machines(&mut world, 3, &[3]);
    assert!(world.has_succeeded(removed));
}

#[test]
fn a_change_that_waits_for_a_saving_member_does_not_advise_to_remove_it() {
    let mut world = World::formed(3);
    run_without_machines(&mut world, 3, &[]);
    world.crash(3);
    let completion = world.call(2);
    world.step(2, ReplicaEvent::TakeSnapshot { completion });
    run_without_machines(&mut world, 15, &[2]);
    let removed = world.change(1, vec![Change::remove(3)]);
    run_without_machines(&mut world, 55, &[2]);
    let message = &world.outcome(removed).as_ref().unwrap_err().message;
    assert!(message.contains("node 2 is saving") && !message.contains("force"), "{message}");
}

#[test]
fn a_refused_removal_ends_although_clients_write_and_never_happens() {
    let mut world = World::formed(3);
    world.crash(3);
    run_without_machines(&mut world, 20, &[]);
    let removed = world.change(1, vec![Change::remove(2)]);
    run_without_machines(&mut world, 50, &[]);
    assert_eq!(world.code(removed), (Code::Timeout, Outcome::Rejected));
    world.restart(3).unwrap();
    run_without_machines(&mut world, 30, &[]);
    assert_eq!(voters(&world), [1, 2, 3]);
}

#[test]
fn a_member_that_has_just_died_does_not_count_as_ready() {
    for is_noticed in [true, false] {
        let mut world = World::formed(3);
        world.settle();
        world.crash(3);
        if is_noticed {
            world.step(1, ReplicaEvent::ConnectionLost { node_id: 3 });
        }
        let removed = world.change(1, vec![Change::remove(2)]);
        run_without_machines(&mut world, 50, &[]);
        assert_eq!(world.code(removed), (Code::Timeout, Outcome::Rejected));
        assert_eq!(voters(&world), [1, 2, 3]);
    }
}

#[test]
fn a_change_that_loses_its_majority_names_only_the_members_that_are_away() {
    // Its timeout falls anywhere between two campaigns.
    for ticks in 0..6 {
        let mut world = World::formed(5);
        world.run(&[&[1, 2, 3, 4, 5]], 2);
        world.run(&[&[1, 2]], ticks);
        let added = world.change(1, vec![learner(6)]);
        world.run(&[&[1, 2]], 55);
        let message = &world.outcome(added).as_ref().unwrap_err().message;
        assert!(message.contains("node 3 at") && !message.contains("node 2 at"), "{message}");
    }
}

#[test]
fn a_change_with_a_short_timeout_names_the_members_that_are_disconnected() {
    let mut world = World::formed(3);
    world.run(&[&[1, 2, 3]], 2);
    let completion = world.call(1);
    let request = ChangeRequest::new(vec![learner(4)], 26);
    world.step(1, ReplicaEvent::ChangeMembership { request, completion });
    for node_id in [2, 3] {
        world.step(1, ReplicaEvent::ConnectionLost { node_id });
    }
    world.run(&[&[1]], 27);
    let message = &world.outcome(completion).as_ref().unwrap_err().message;
    assert!(message.contains("node 2 at") && message.contains("node 3 at"), "{message}");
}

#[test]
fn a_change_ends_when_its_new_voter_cannot_read_the_snapshot_that_it_has_received() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    let added = world.change(1, vec![add_voter(4)]);
    run_without_machines(&mut world, 10, &[4]);
    world.step(4, ReplicaEvent::RestoreDelayed { error: Error::rejected(Code::Io, "no answer") });
    run_without_machines(&mut world, 55, &[4]);
    let message = &world.outcome(added).as_ref().unwrap_err().message;
    assert!(message.contains("node 4 cannot read the snapshot"), "{message}");
}

#[test]
fn a_member_whose_state_machine_has_failed_is_not_ready_although_it_lacks_no_entry() {
    let mut world = World::formed(3);
    world.settle();
    let error = Error::unknown(Code::ApplyFailed, "its database is damaged");
    world.step(3, ReplicaEvent::MachineFailed { error });
    let removed = world.change(1, vec![Change::remove(2)]);
    world.run(&[&[1, 2, 3]], 50);
    let message = &world.outcome(removed).as_ref().unwrap_err().message;
    assert!(message.contains("node 3 has a failed state machine"), "{message}");
}

#[test]
fn a_voter_is_added_while_thousands_of_proposals_are_in_flight() {
    let mut world = World::formed(3);
    world.traces = false;
    world.add(options(4, &[])).unwrap();
    let added = world.change(1, vec![add_voter(4)]);
    // Messages take a tick.
    while !world.is_done(added) {
        let arriving = std::mem::take(&mut world.network);
        let proposals = (0..1_100).map(|_| (bytes::Bytes::from_static(b"x").into(), 0)).collect();
        world.step(1, ReplicaEvent::Propose { proposals, timeout_ticks: 50, expected_term: None });
        for packet in arriving {
            world.deliver(packet);
        }
        for node_id in 1..=4 {
            world.tick(node_id);
            while world.sync(node_id) {}
            work_and_transfer(&mut world, node_id);
        }
        world.node_mut(1).done.retain(|(call, _)| *call != 0);
    }
    assert!(world.has_succeeded(added), "{:?}", world.outcome(added));
}

#[test]
fn a_removal_is_not_undone_by_an_earlier_change_that_waits_for_the_node() {
    let mut world = World::formed(3);
    let added = world.change(1, vec![add_voter(4)]);
    world.run(&[&[1, 2, 3]], 5);
    let removed = world.change(1, vec![Change::remove(4)]);
    world.run(&[&[1, 2, 3]], 5);
    assert!(world.has_succeeded(removed));
    assert_eq!(world.code(added), (Code::UnknownMember, Outcome::Rejected));
    assert_eq!(world.node(1).replica.as_ref().unwrap().members().len(), 3);
}

/// Adds node 4, whose transfer begins and never ends. Returns the call.
fn add_with_endless_transfer(world: &mut World) -> u64 {
    world.add(options(4, &[])).unwrap();
    let added = extendable_change(world, vec![add_voter(4)]);
    while world.node(1).sends.is_empty() {
        run_with(world, 1, |world, id| while world.work(id) {});
    }
    added
}

/// Ticks, while the leader learns that a node runs as `peer`. No transfer ends.
fn run_returned(world: &mut World, peer: PeerIdentity, ticks: u64) {
    for _ in 0..ticks {
        world.step(1, ReplicaEvent::NodeReturned { peer, address: learner(peer.node_id).address });
        run_with(world, 1, |world, id| while world.work(id) {});
    }
}

#[test]
fn a_change_waits_for_a_new_voter_that_is_emptied_and_receives_the_state_again() {
    let mut world = World::formed(3);
    let added = add_with_endless_transfer(&mut world);
    world.crash(4);
    let to = world.node_mut(1).sends.remove(0).to;
    world.step(1, ReplicaEvent::SnapshotSent { to, succeeded: false });
    let peer = PeerIdentity { node_id: 4, incarnation: Uuid([44; 16]) };
    world.add(ReplicaOptions { incarnation: peer.incarnation, ..options(4, &[]) }).unwrap();
    run_returned(&mut world, peer, 150);
    assert!(!world.is_done(added), "{:?}", world.outcome(added));
    let leader = world.node(1).replica.as_ref().unwrap();
    let mut members = leader.members();
    leader.fill_in_progress(&mut members);
    assert!(members[3..].iter().all(|it| it.problem.contains("was emptied")), "{members:?}");
    run_without_machines(&mut world, 40, &[]);
    assert!(world.has_succeeded(added), "{:?}", world.outcome(added));
    let members = world.node(1).replica.as_ref().unwrap().members();
    let rest = Vec::from_iter(members[3..].iter().map(|it| (it.incarnation, it.role)));
    assert_eq!(rest, [(peer.incarnation, MemberRole::Voter)]);
}

#[test]
fn a_change_that_names_one_of_two_learners_of_a_node_does_not_promote_the_other() {
    let mut world = World::formed(3);
    let absent = learner(4).of(Uuid([44; 16]));
    let present = learner(4);
    world.add(options(4, &[])).unwrap();
    let added = world.change(1, vec![absent.clone(), present]);
    world.run_until(|world| world.has_succeeded(added));
    let promoted = world.change(1, vec![Change::promote(4).of(absent.incarnation)]);
    run_without_machines(&mut world, 60, &[]);
    assert_eq!(world.code(promoted), (Code::UnknownMember, Outcome::Rejected));
    assert_eq!(voters(&world), [1, 2, 3]);
}

/// Restarts a node with an empty directory, and ticks while the leader takes it back. No transfer
/// ends meanwhile.
fn empty(world: &mut World, node_id: NodeId, life: u8) -> Uuid {
    world.crash(node_id);
    let peer = PeerIdentity { node_id, incarnation: Uuid([life; 16]) };
    world.add(ReplicaOptions { incarnation: peer.incarnation, ..options(node_id, &[]) }).unwrap();
    run_returned(world, peer, 30);
    peer.incarnation
}

/// The incarnation and the role of each member of a node.
fn members_of(world: &World, node_id: NodeId) -> Vec<(Uuid, MemberRole)> {
    let members = world.node(1).replica.as_ref().unwrap().members().into_iter();
    members.filter(|it| it.node_id == node_id).map(|it| (it.incarnation, it.role)).collect()
}

fn addresses_of(world: &World, node_id: NodeId) -> Vec<String> {
    let members = world.node(1).replica.as_ref().unwrap().members().into_iter();
    members.filter(|it| it.node_id == node_id).map(|it| it.address.clone()).collect()
}

#[test]
fn a_promotion_means_the_learner_that_the_node_is_now() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    let added = world.change(1, vec![learner(4)]);
    world.run_until(|world| world.has_succeeded(added));
    let incarnation = empty(&mut world, 4, 44);
    assert_eq!(members_of(&world, 4).len(), 2);
    let promoted = world.change(1, vec![Change::promote(4)]);
    run_without_machines(&mut world, 40, &[]);
    assert!(world.has_succeeded(promoted), "{:?}", world.outcome(promoted));
    assert_eq!(members_of(&world, 4), [(incarnation, MemberRole::Voter)]);
}

#[test]
fn a_change_follows_its_new_voter_however_often_that_is_emptied() {
    let mut world = World::formed(3);
    let added = add_with_endless_transfer(&mut world);
    let incarnations = [44, 45, 46].map(|life| empty(&mut world, 4, life));
    run_without_machines(&mut world, 40, &[]);
    assert!(world.has_succeeded(added), "{:?}", world.outcome(added));
    assert_eq!(members_of(&world, 4), [(incarnations[2], MemberRole::Voter)]);
}

#[test]
fn a_removal_includes_the_member_that_its_node_has_become_meanwhile() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    let replaced = extendable_change(&mut world, vec![add_voter(4), Change::remove(3)]);
    run_with(&mut world, 5, |world, id| while world.work(id) {});
    empty(&mut world, 3, 33);
    assert_eq!(members_of(&world, 3).len(), 2);
    run_without_machines(&mut world, 40, &[]);
    assert!(world.has_succeeded(replaced), "{:?}", world.outcome(replaced));
    assert_eq!(members_of(&world, 3), []);
}

#[test]
fn an_emptied_voter_votes_again_while_a_change_of_its_node_waits() {
    for (step, roles) in [
        (Change::remove(3), &[][..]),
        (Change::demote(3), &[MemberRole::Learner]),
        (Change::set_address(3, "elsewhere:3"), &[MemberRole::Voter]),
    ] {
        let mut world = World::formed(3);
        world.add(options(4, &[])).unwrap();
        let changed = extendable_change(&mut world, vec![add_voter(4), step]);
        run_with(&mut world, 5, |world, id| while world.work(id) {});
        let incarnation = empty(&mut world, 3, 33);
        run_without_machines(&mut world, 30, &[4]);
        assert_eq!(members_of(&world, 3), [(incarnation, MemberRole::Voter)]);
        run_without_machines(&mut world, 40, &[]);
        assert!(world.has_succeeded(changed), "{:?}", world.outcome(changed));
        assert_eq!(members_of(&world, 3).iter().map(|it| it.1).collect::<Vec<_>>(), roles);
    }
}

#[test]
fn a_node_with_two_members_moves_as_a_whole() {
    let mut world = World::formed(3);
    empty(&mut world, 3, 33);
    assert_eq!(members_of(&world, 3).len(), 2);
    let moved = world.change(1, vec![Change::set_address(3, "elsewhere:3")]);
    run_without_machines(&mut world, 10, &[3]);
    assert!(world.has_succeeded(moved), "{:?}", world.outcome(moved));
    assert_eq!(addresses_of(&world, 3), ["elsewhere:3"; 2]);
}

#[test]
fn a_step_that_names_its_member_is_not_replaced_by_one_that_names_the_node() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    let named = Change::set_address(3, "last:3").of(members_of(&world, 3)[0].0);
    let changed =
        extendable_change(&mut world, vec![add_voter(4), Change::set_address(3, "first:3"), named]);
    run_with(&mut world, 5, |world, id| while world.work(id) {});
    run_without_machines(&mut world, 40, &[]);
    assert!(world.has_succeeded(changed), "{:?}", world.outcome(changed));
    assert_eq!(addresses_of(&world, 3), ["last:3"]);
}

#[test]
fn a_removal_that_names_its_member_is_checked_beside_one_that_names_the_node() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    let stranger = Change::remove(3).of(Uuid([99; 16]));
    let changed = extendable_change(&mut world, vec![add_voter(4), stranger, Change::remove(3)]);
    world.run(&[&[1, 2, 3, 4]], 20);
    assert_eq!(world.code(changed).0, Code::UnknownMember);
}

#[test]
fn the_steps_of_a_change_keep_their_order_while_it_waits() {
    for first in [Change::set_address(3, "elsewhere:3"), Change::demote(3)] {
        let mut world = World::formed(3);
        world.add(options(4, &[])).unwrap();
        let changed = extendable_change(&mut world, vec![add_voter(4), first, Change::remove(3)]);
        run_with(&mut world, 5, |world, id| while world.work(id) {});
        let incarnation = empty(&mut world, 3, 33);
        run_without_machines(&mut world, 30, &[4]);
        assert_eq!(members_of(&world, 3), [(incarnation, MemberRole::Voter)]);
        run_without_machines(&mut world, 40, &[]);
        assert!(world.has_succeeded(changed), "{:?}", world.outcome(changed));
        assert_eq!(members_of(&world, 3), []);
    }
}

#[test]
fn a_node_with_two_members_is_replaced_although_it_is_emptied_again() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    empty(&mut world, 3, 33);
    assert_eq!(members_of(&world, 3).len(), 2);
    let replaced = extendable_change(&mut world, vec![add_voter(4), Change::remove(3)]);
    run_with(&mut world, 5, |world, id| while world.work(id) {});
    empty(&mut world, 3, 34);
    run_without_machines(&mut world, 40, &[]);
    assert!(world.has_succeeded(replaced), "{:?}", world.outcome(replaced));
    assert_eq!(members_of(&world, 3), []);
}

#[test]
fn a_change_ends_although_its_new_voter_has_a_snapshot_and_never_opens() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    world.crash(4);
    world.restart_without_machine(4).unwrap();
    let added = world.change(1, vec![add_voter(4)]);
    run_without_machines(&mut world, 120, &[4]);
    assert_eq!(world.code(added), (Code::Timeout, Outcome::Rejected));
    let message = &world.outcome(added).as_ref().unwrap_err().message;
    assert!(message.contains("node 4 is still opening"), "{message}");
}
