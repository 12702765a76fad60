//! What the others still need a removed replica for, and how it returns.

use super::world::{GROUP, Packet, World, learner, options};
use crate::replica::data::meta::Meta;
use crate::replica::{Envelope, PeerIdentity, PeerMessage, ReplicaEvent};
use crate::types::change::Change;
use crate::types::error::{Code, Outcome};
use crate::types::event::GroupEvent;
use crate::types::ids::{NodeId, RaftId, Uuid};
use crate::types::message::{ChangeMessage, PeerRefusal};
use crate::types::status::Role;

/// Two voters; node 1 leads.
fn pair() -> World {
    let mut world = World::formed(2);
    world.propose(1, "before");
    world.settle();
    world
}

fn remove(world: &mut World, leader: NodeId, node_id: NodeId) -> u64 {
    world.change(leader, vec![Change::remove(node_id)])
}

fn pass(world: &mut World, rounds: u64) {
    for _ in 0..rounds {
        world.settle();
    }
}

/// Syncs and delivers step by step, without any ticks, until the node `removed` knows that it was
/// removed. The node `powerless` never syncs the removal of the other one.
fn until_removed(world: &mut World, removed: NodeId, powerless: Option<NodeId>) {
    for _ in 0..1_000 {
        for node_id in [1, 2] {
            let members = world.node(node_id).replica.as_ref().unwrap().members().len();
            if members > 1 || powerless != Some(node_id) {
                world.sync(node_id);
            }
            if world.status(removed).failure.is_some() {
                return;
            }
        }
        if let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    panic!("node {removed} is not removed");
}

fn serves_alone(world: &mut World, node_id: NodeId) {
    pass(world, 60);
    assert_eq!(world.status(node_id).role, Role::Leader);
    let call = world.propose(node_id, "goes on");
    world.settle();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn one_of_two_continues_though_it_never_heard_that_the_removal_of_its_leader_was_committed() {
    for restart in [false, true] {
        let mut world = pair();
        remove(&mut world, 1, 1);
        until_removed(&mut world, 1, None);
        world.network.clear();
        if restart {
            world.sync(1);
            world.crash(1);
            world.restart(1).unwrap();
            assert_eq!(world.status(1).failure.unwrap().code, Code::Removed);
        }
        serves_alone(&mut world, 2);
        assert_eq!(world.status(1).role, Role::Stopped);
        assert_eq!(world.applied(1).iter().filter(|entry| *entry == "goes on").count(), 0);
    }
}

/// The removed leader may have the longer log, and then refuses its vote.
#[test]
fn the_others_continue_whichever_of_the_last_messages_of_a_removed_leader_are_lost() {
    for (count, arriving) in
        [2, 3].into_iter().flat_map(|count| (0..64).map(move |set| (count, set)))
    {
        let mut world = World::formed(count);
        remove(&mut world, 1, 1);
        while world.status(1).failure.is_none() {
            // The leader itself has paused.
            world.propose(2, "meanwhile");
            for node_id in 1..=count {
                world.sync(node_id);
            }
            let packet = world.network.pop_front().expect("the change goes on");
            world.deliver(packet);
        }
        let mut from_the_end = world.network.len();
        world.network.retain(|_| {
            from_the_end -= 1;
            from_the_end < 6 && arriving >> from_the_end & 1 == 1
        });
        pass(&mut world, 60);
        let call = world.propose(2, "goes on");
        world.settle();
        assert!(
            world.is_done(call) && world.outcome(call).is_ok(),
            "{count} members, {arriving:#b}"
        );
    }
}

#[test]
fn one_of_two_continues_though_it_lost_power_right_after_it_removed_the_other() {
    let mut world = pair();
    let removed = remove(&mut world, 1, 2);
    until_removed(&mut world, 2, Some(1));
    assert!(!world.is_done(removed), "node 1 still needs node 2 after a power cut");
    world.crash(1);
    world.restart(1).unwrap();
    serves_alone(&mut world, 1);
}

#[test]
fn a_removal_is_confirmed_by_those_only_who_have_it_on_the_disk() {
    let mut world = World::formed(3);
    remove(&mut world, 1, 3);
    world.settle();
    pass(&mut world, 10);
    assert!(world.node(3).peers.is_empty(), "confirmed");
    let mut world = pair();
    remove(&mut world, 1, 2);
    until_removed(&mut world, 2, Some(1));
    for _ in 0..30 {
        world.tick(2);
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    assert!(!world.node(2).peers.is_empty(), "nobody has it on the disk");
    pass(&mut world, 10);
    assert!(world.node(2).peers.is_empty(), "confirmed");
}

/// Adds a node again, and checks that it takes part.
fn add_again(world: &mut World, leader: NodeId, node_id: NodeId) {
    let added = world.change(leader, vec![learner(node_id)]);
    pass(world, 10);
    assert!(world.outcome(added).is_ok(), "{:?}", world.outcome(added));
    let status = world.status(node_id);
    assert_eq!((status.role, status.failure.map(|error| error.code)), (Role::Learner, None));
    let promoted = world.change(leader, vec![Change::promote(node_id)]);
    pass(world, 5);
    assert!(world.outcome(promoted).is_ok(), "{:?}", world.outcome(promoted));
    let call = world.propose(node_id, "back");
    pass(world, 5);
    assert!(world.outcome(call).is_ok(), "{:?}", world.outcome(call));
    for other in world.nodes.keys() {
        assert_eq!(world.applied(*other), world.applied(leader), "node {other}");
    }
}

#[test]
fn a_node_that_never_heard_of_its_removal_comes_back_when_it_is_added_again() {
    for restart in [false, true] {
        let mut world = World::formed(3);
        let learns = world.change(1, vec![Change::demote(3)]);
        pass(&mut world, 5);
        assert!(world.outcome(learns).is_ok());
        world.step(1, ReplicaEvent::ConnectionLost { node_id: 3 });
        remove(&mut world, 1, 3);
        world.settle_without(3);
        assert!(world.status(3).failure.is_none(), "it does not know");
        let call = world.propose(3, "to nobody");
        if restart {
            world.crash(3);
            world.restart(3).unwrap();
        }
        add_again(&mut world, 1, 3);
        assert_eq!(world.status(3).raft_id, 4, "under a new raft id");
        assert!(restart || world.is_done(call), "who called the removed one has an answer");
        world.quiesce();
        world.crash(3);
        world.restart(3).unwrap();
        assert_eq!(world.status(3).raft_id, 4);
    }
}

#[test]
fn a_removed_node_that_is_added_again_comes_back_with_what_it_had() {
    for restart in [false, true] {
        let mut world = World::formed(3);
        world.propose(1, "before");
        world.settle();
        remove(&mut world, 1, 3);
        world.settle();
        world.propose(1, "meanwhile");
        pass(&mut world, 10);
        assert_eq!(world.applied(3), ["before"]);
        let late = world.propose(3, "x");
        assert_eq!(world.code(late), (Code::Removed, Outcome::Rejected));
        if restart {
            world.sync(3);
            world.crash(3);
            world.restart(3).unwrap();
        }
        add_again(&mut world, 1, 3);
        assert_eq!(world.status(3).raft_id, 4, "under a new raft id");
        let installed =
            |group_event: &GroupEvent| matches!(group_event, GroupEvent::SnapshotInstalled { .. });
        assert!(!world.node(3).group_events.iter().any(installed), "its log continues");
        assert_eq!(world.applied(3), ["before", "meanwhile", "back"]);
        world.quiesce();
        world.crash(3);
        world.restart(3).unwrap();
        pass(&mut world, 5);
        assert_eq!(world.status(3).raft_id, 4);
        assert_eq!(world.applied(3), world.applied(1));
    }
}

#[test]
fn a_leader_that_removed_itself_can_be_added_again() {
    let mut world = World::formed(3);
    remove(&mut world, 1, 1);
    pass(&mut world, 30);
    let leader = [2, 3].into_iter().find(|id| world.status(*id).role == Role::Leader).unwrap();
    add_again(&mut world, leader, 1);
}

#[test]
fn a_node_that_was_removed_and_added_again_while_it_was_away_finds_out() {
    let mut world = World::formed(3);
    world.propose(1, "before");
    world.settle();
    world.crash(3);
    let removed = remove(&mut world, 1, 3);
    world.run_until(|world| world.has_succeeded(removed));
    let added = world.change(1, vec![learner(3)]);
    world.settle();
    assert!(world.outcome(added).is_ok());
    world.restart(3).unwrap();
    pass(&mut world, 30);
    assert_eq!((world.status(3).role, world.status(3).raft_id), (Role::Learner, 4));
    world.propose(1, "after");
    world.settle();
    assert_eq!(world.applied(3), ["before", "after"]);
}

#[test]
fn a_removal_is_remembered_across_crashes_until_the_replica_has_served_a_read_again() {
    let was_removed = |world: &mut World| {
        world.crash(3);
        world.restart(3).unwrap();
        Meta::from_bytes(&world.node(3).durable.recovered().meta).unwrap().was_removed
    };
    let mut world = World::formed(3);
    remove(&mut world, 1, 3);
    pass(&mut world, 5);
    assert!(was_removed(&mut world));
    world.change(1, vec![learner(3)]);
    pass(&mut world, 30);
    assert_eq!(world.status(3).role, Role::Learner);
    assert!(was_removed(&mut world));
    let read = world.read_index(3);
    pass(&mut world, 30);
    assert!(world.has_succeeded(read) && !was_removed(&mut world));
}

fn voter(node_id: NodeId) -> Change {
    Change { kind: crate::ChangeKind::AddVoter, ..learner(node_id) }
}

#[test]
fn the_old_voters_may_be_deleted_as_soon_as_a_change_has_succeeded() {
    let mut world = World::formed(3);
    for node_id in 4..=6 {
        world.add(options(node_id, &[])).unwrap();
    }
    let moved = world.change(1, (4..=6).map(voter).chain((1..=3).map(Change::remove)).collect());
    world.run_until(|world| world.is_done(moved));
    assert!(world.has_succeeded(moved));
    // The new voters lose their power at the same moment.
    for node_id in 1..=6 {
        world.crash(node_id);
    }
    for node_id in 4..=6 {
        world.restart(node_id).unwrap();
    }
    assert!(world.serves(&[4, 5, 6]));
}

#[test]
fn the_leader_may_die_as_soon_as_it_has_replaced_a_lost_voter() {
    let mut world = World::formed(3);
    world.crash(3);
    world.add(options(4, &[])).unwrap();
    let replaced = world.change(1, vec![voter(4), Change::remove(3)]);
    world.run_until(|world| world.is_done(replaced));
    assert!(world.has_succeeded(replaced));
    world.crash(1);
    assert!(world.serves(&[2, 4]));
}

#[test]
fn a_removed_voter_may_not_stop_while_only_a_learner_knows_of_its_removal() {
    let mut world = pair();
    world.add(options(3, &[])).unwrap();
    world.change(1, vec![learner(3)]);
    world.run(&[&[1, 2, 3]], 10);
    let removed = remove(&mut world, 1, 1);
    while world.status(1).failure.is_none() {
        for node_id in 1..=3 {
            world.sync(node_id);
        }
        let packet = world.network.pop_front().expect("the change goes on");
        world.deliver(packet);
    }
    world.crash(2);
    world.run(&[&[1, 3]], 55);
    let can_stop = |world: &World| world.node(1).replica.as_ref().unwrap().condition().can_stop;
    assert!(!can_stop(&world));
    assert_eq!(world.code(removed), (Code::Timeout, Outcome::Unknown));
    world.restart(2).unwrap();
    world.run(&[&[1, 2, 3]], 60);
    assert!(can_stop(&world));
}

#[test]
fn a_learner_that_was_removed_while_it_was_down_learns_of_it() {
    let mut world = pair();
    world.add(options(3, &[])).unwrap();
    world.change(1, vec![learner(3)]);
    world.run(&[&[1, 2, 3]], 10);
    world.crash(3);
    remove(&mut world, 1, 3);
    world.run(&[&[1, 2]], 2);
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 30);
    assert_eq!(world.status(3).failure.map(|failure| failure.code), Some(Code::Removed));
}

#[test]
fn a_leader_may_not_stop_while_its_followers_cannot_reach_each_other() {
    let mut world = World::formed(3);
    let can_stop =
        |world: &World, id| world.node(id).replica.as_ref().unwrap().condition().can_stop;
    world.step(
        2,
        ReplicaEvent::DialFailures {
            failures: vec![(3, "another key".to_string())].into(),
            silent: [].into(),
        },
    );
    world.run(&[&[1, 2, 3]], 5);
    assert_eq!([1, 2, 3].map(|node_id| can_stop(&world, node_id)), [false, true, true]);
    world.step(2, ReplicaEvent::DialFailures { failures: Vec::new().into(), silent: [].into() });
    world.run(&[&[1, 2, 3]], 2);
    assert!(can_stop(&world, 1));
}

#[test]
fn a_stranger_does_not_remove_a_leader_that_is_alive() {
    let mut world = World::formed(3);
    let formation = world.status(1).formation;
    let say = |world: &mut World, to: NodeId, body: PeerMessage| {
        let peer = PeerIdentity { node_id: 9, incarnation: Uuid([9; 16]) };
        let to_incarnation = Uuid([to as u8; 16]);
        let envelope = Envelope {
            group_id: GROUP,
            formation,
            from: RaftId::new(99),
            to: RaftId::new(to),
            to_incarnation,
            body,
        };
        world.deliver(Packet { from: 9, to, peer, envelope });
    };
    // One message without any effect, in the moment after a restart. The group has a leader all the
    // time.
    world.crash(2);
    world.restart(2).unwrap();
    say(&mut world, 2, PeerMessage::NoState);
    world.run(&[&[1, 2, 3]], 50);
    world.elect_by_transfer(2);
    world.run(&[&[1, 2, 3]], 50);
    for refusal in [PeerRefusal::Removed, PeerRefusal::NoLongerNeeded] {
        say(&mut world, 2, PeerMessage::Refused { refusal, message: String::new() });
    }
    assert_eq!(world.status(2).role, Role::Leader);
}

/// Node 1 leads three voters, and node 4 is a learner.
fn with_learner() -> World {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    world.change(1, vec![learner(4)]);
    world.run(&[&[1, 2, 3, 4]], 10);
    world
}

/// Proposes on the member `writer` in each of `ticks` ticks. `arrives` picks the packets that are
/// not lost, and `applies` the state machines that work. Returns the calls.
fn write(
    world: &mut World,
    writer: NodeId,
    ticks: u64,
    arrives: impl Fn(&World, &Packet) -> bool,
    applies: impl Fn(NodeId) -> bool,
) -> Vec<u64> {
    let mut calls = Vec::new();
    for _ in 0..ticks {
        for _ in 0..3 {
            calls.push(world.propose(writer, "write"));
            for packet in std::mem::take(&mut world.network) {
                if arrives(world, &packet) {
                    world.deliver(packet);
                }
            }
            for node_id in 1..=4 {
                world.sync(node_id);
                while applies(node_id) && world.work(node_id) {}
            }
        }
        for node_id in 1..=4 {
            world.tick(node_id);
        }
    }
    calls
}

/// Each call was applied, or tells its caller to repeat it on another member.
fn assert_certain(world: &mut World, removal: u64, calls: &[u64]) {
    pass(world, 10);
    assert!(world.has_succeeded(removal));
    let (applied, failed): (Vec<u64>, Vec<u64>) =
        calls.iter().partition(|call| world.has_succeeded(**call));
    assert!(!failed.is_empty());
    for call in failed {
        assert_eq!(world.code(call), (Code::Removed, Outcome::Rejected));
    }
    assert_eq!(world.applied(2).len(), applied.len());
}

#[test]
fn a_proposal_on_a_member_that_is_being_removed_is_applied_or_rejected() {
    for removed in [1, 3, 4] {
        let mut world = with_learner();
        let removal = remove(&mut world, 2, removed);
        let calls = write(&mut world, removed, 20, |_, _| true, |_| true);
        assert_certain(&mut world, removal, &calls);
    }
}

#[test]
fn a_removal_waits_for_a_slow_state_machine_but_not_for_one_that_is_stuck() {
    let mut world = with_learner();
    let removal = remove(&mut world, 1, 3);
    let calls = write(&mut world, 3, 25, |_, _| true, |node_id| node_id != 3);
    assert_certain(&mut world, removal, &calls);

    let mut world = with_learner();
    let removal = remove(&mut world, 1, 3);
    let calls = write(&mut world, 3, 40, |_, _| true, |node_id| node_id != 3);
    assert!(world.has_succeeded(removal));
    assert_eq!(world.code(calls[0]), (Code::Removed, Outcome::Unknown));
}

#[test]
fn a_member_that_misses_the_request_to_pause_is_asked_again() {
    let mut world = with_learner();
    let removal = remove(&mut world, 1, 3);
    let arrives = |_: &World, packet: &Packet| match &packet.envelope.body {
        PeerMessage::Change(message) => !matches!(**message, ChangeMessage::Pause),
        _ => true,
    };
    let mut calls = write(&mut world, 3, 5, arrives, |_| true);
    calls.extend(write(&mut world, 3, 40, |_, _| true, |_| true));
    assert_certain(&mut world, removal, &calls);
}

#[test]
fn a_member_stays_paused_while_it_hears_nothing_of_its_removal() {
    let mut world = with_learner();
    let removal = remove(&mut world, 1, 4);
    let last_index = world.status(1).last_index;
    world.run_until(|world| world.status(1).last_index > last_index);
    let calls = write(&mut world, 4, 25, |_, packet| packet.to != 4, |_| true);
    assert_certain(&mut world, removal, &calls);
}

#[test]
fn a_member_stays_paused_while_its_removal_is_slow_to_commit() {
    // Entry 1 begins the joint configuration, and entry 2 ends it.
    for (removed, entry) in [(1, 1), (1, 2), (3, 1), (3, 2)] {
        let mut world = with_learner();
        let index = world.status(1).last_index + entry;
        let removal = remove(&mut world, 2, removed);
        world.run_until(|world| world.status(1).last_index == index);
        let arrives =
            |_: &World, packet: &Packet| !matches!(packet.envelope.body, PeerMessage::Raft(_));
        let calls = write(&mut world, removed, 25, arrives, |_| true);
        assert_certain(&mut world, removal, &calls);
    }
}

#[test]
fn a_paused_member_resumes_if_no_removal_follows() {
    for paused in [1, 3] {
        let mut world = with_learner();
        remove(&mut world, 2, paused);
        let calls = write(&mut world, paused, 5, |_, _| true, |node_id| node_id != paused);
        // The change ends with the replica that was asked for it.
        world.crash(2);
        world.run(&[&[1, 3, 4]], 10);
        assert!(world.has_succeeded(calls[0]) && !world.is_done(calls[calls.len() - 1]));
        world.run(&[&[1, 3, 4]], 15);
        assert!(calls.iter().all(|call| world.has_succeeded(*call)));
    }
}
