//! Changes that any member is asked for, and the pause of a member that is removed.

use super::world::{Packet, World, learner, options};
use crate::replica::{PeerMessage, ReplicaEvent};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Outcome};
use crate::types::ids::NodeId;
use crate::types::message::ChangeMessage;
use crate::types::status::MemberRole;

const ALL: &[NodeId] = &[1, 2, 3];

fn voter(node_id: NodeId) -> Change {
    Change { kind: ChangeKind::AddVoter, ..learner(node_id) }
}

fn voters(world: &World, node_id: NodeId) -> Vec<NodeId> {
    let members = world.node(node_id).replica.as_ref().unwrap().members().into_iter();
    members.filter(|member| member.role != MemberRole::Learner).map(|it| it.node_id).collect()
}

/// Runs until a message about a change is on its way, and takes it out of the network.
fn intercept(world: &mut World, is_wanted: fn(&ChangeMessage) -> bool) -> Packet {
    let is_it =
        |it: &Packet| matches!(&it.envelope.body, PeerMessage::Change(body) if is_wanted(body));
    world.run_until(|world| world.network.iter().any(is_it));
    let position = world.network.iter().position(is_it).unwrap();
    world.network.remove(position).unwrap()
}

fn is_step(message: &ChangeMessage) -> bool {
    matches!(message, ChangeMessage::Step { .. })
}

fn election_ticks(world: &World) -> u64 {
    world.node(1).options.node.election_ticks
}

#[test]
fn a_follower_replaces_any_voter_including_itself_and_the_leader() {
    for old in 1..=3 {
        let mut world = World::formed(3);
        world.add(options(4, &[])).unwrap();
        let replaced = world.change(2, vec![voter(4), Change::remove(old)]);
        world.run_until(|world| world.is_done(replaced));
        assert!(world.has_succeeded(replaced), "node {old}: {:?}", world.outcome(replaced));
        world.crash(old);
        let others = Vec::from_iter((1..=4).filter(|node_id| *node_id != old));
        assert!(world.serves(&others));
        assert_eq!(voters(&world, 4), others);
    }
}

#[test]
fn a_member_removes_itself_whether_or_not_it_gets_the_entry() {
    for (is_learner, gets_entry) in [(false, true), (false, false), (true, true), (true, false)] {
        let mut world = World::formed(3);
        if is_learner {
            world.change(1, vec![Change::demote(3)]);
            world.run(&[ALL], 3);
        }
        let removed = world.change(3, vec![Change::remove(3)]);
        let paused = intercept(&mut world, |it| matches!(it, ChangeMessage::Paused));
        world.deliver(paused);
        let step = intercept(&mut world, is_step);
        world.deliver(step);
        if !gets_entry {
            world.run(&[&[1, 2]], 1);
        }
        world.run_until(|world| world.is_done(removed));
        assert!(world.has_succeeded(removed), "{:?}", world.outcome(removed));
    }
}

#[test]
fn a_change_outlasts_the_leader_that_it_began_with() {
    let mut world = World::formed(3);
    let added = world.change(2, vec![voter(4)]);
    world.run(&[ALL], 5);
    world.crash(1);
    world.add(options(4, &[])).unwrap();
    world.run(&[&[2, 3, 4]], 44);
    assert!(world.has_succeeded(added), "{:?}", world.outcome(added));
    assert_eq!(voters(&world, 3), [1, 2, 3, 4]);
}

#[test]
fn a_step_that_arrives_after_another_change_is_not_made() {
    let mut world = World::formed(3);
    let added = world.change(2, vec![learner(4)]);
    let late = intercept(&mut world, is_step);
    world.run_until(|world| world.has_succeeded(added));
    let removed = world.change(1, vec![Change::remove(4)]);
    world.run_until(|world| world.has_succeeded(removed));
    world.deliver(late);
    world.run(&[ALL], 5);
    assert_eq!(world.node(1).replica.as_ref().unwrap().members().len(), 3);
}

#[test]
fn the_copy_of_a_refused_step_is_not_made_after_its_call_was_rejected() {
    let mut world = World::formed(3);
    world.crash(3);
    let demoted = world.change(2, vec![Change::demote(1)]);
    let step = intercept(&mut world, is_step);
    world.deliver(step.clone());
    world.run(&[&[1, 2]], 50);
    assert_eq!(world.code(demoted), (Code::Timeout, Outcome::Rejected));
    world.restart(3).unwrap();
    world.run(&[ALL], 10);
    world.deliver(step);
    world.run(&[ALL], 10);
    assert_eq!(voters(&world, 1), ALL);
}

#[test]
fn a_deadline_with_a_step_unanswered_gives_an_unknown_outcome() {
    let mut world = World::formed(3);
    let added = world.change(2, vec![learner(4)]);
    intercept(&mut world, is_step);
    world.run(&[&[1, 3], &[2]], 50);
    assert_eq!(world.code(added), (Code::Timeout, Outcome::Unknown));
}

#[test]
fn a_change_that_the_leader_keeps_refusing_is_shown_there_and_has_no_later_effect() {
    let mut world = World::formed(3);
    world.crash(3);
    let removed = world.change(2, vec![Change::remove(1)]);
    world.run(&[&[1, 2]], 20);
    let pending =
        |world: &World| world.node(1).replica.as_ref().unwrap().condition().pending_change;
    assert!(pending(&world).starts_with("remove node 1: "), "{}", pending(&world));
    let write = world.propose(1, "it has not paused");
    world.run(&[&[1, 2]], 30);
    assert!(world.has_succeeded(write));
    assert_eq!(world.code(removed), (Code::Timeout, Outcome::Rejected));
    world.restart(3).unwrap();
    world.run(&[ALL], 30);
    assert_eq!((voters(&world, 1), pending(&world)), (ALL.to_vec(), String::new()));
}

#[test]
fn an_earlier_entry_that_a_follower_gets_late_does_not_complete_its_change() {
    let mut world = World::formed(3);
    for step in [learner(4), Change::remove(4)] {
        world.change(1, vec![step]);
        world.run(&[&[1, 3]], 2);
    }
    let added = world.change(2, vec![learner(4)]);
    world.run_until(|world| world.has_succeeded(added));
    assert_eq!(world.node(1).replica.as_ref().unwrap().members().len(), 4);
}

#[test]
fn a_change_of_a_member_that_is_removed_meanwhile_is_not_made() {
    let mut world = World::formed(3);
    let added = world.change(2, vec![voter(4)]);
    world.run(&[ALL], 5);
    world.change(1, vec![Change::remove(2)]);
    world.run(&[ALL], 20);
    assert_eq!(world.code(added).0, Code::Removed);
    world.add(options(4, &[])).unwrap();
    world.run(&[&[1, 2, 3, 4]], 20);
    assert_eq!(voters(&world, 1), [1, 3]);
}

#[test]
fn a_timeout_says_whether_the_new_voter_is_still_catching_up() {
    for (runs, code) in [(true, Code::MembershipBusy), (false, Code::Timeout)] {
        let mut world = World::formed(3);
        if runs {
            world.add(options(4, &[])).unwrap();
        }
        let added = world.change(2, vec![voter(4)]);
        let nodes: Vec<NodeId> = world.nodes.keys().copied().collect();
        while !world.is_done(added) {
            for node_id in &nodes {
                world.tick(*node_id);
            }
            for node_id in ALL.iter() {
                while world.work(*node_id) {}
            }
            world.settle_without_machines();
        }
        assert_eq!(world.code(added), (code, Outcome::Rejected));
    }
}

#[test]
fn a_member_that_is_removed_leaves_no_proposal_with_an_unknown_outcome() {
    for (asked, old) in [(1, 1), (1, 3), (2, 1), (3, 3)] {
        let mut world = World::formed(3);
        let removed = world.change(asked, vec![Change::remove(old)]);
        let mut writes = Vec::new();
        while world.status(old).failure.is_none() {
            writes.push(world.propose(old, "x"));
            for node_id in 1..=3 {
                world.tick(node_id);
                world.sync(node_id);
                world.work(node_id);
            }
            for it in std::mem::take(&mut world.network) {
                world.deliver(it);
            }
        }
        world.run_until(|world| world.has_succeeded(removed));
        let (applied, failed): (Vec<u64>, Vec<u64>) =
            writes.into_iter().partition(|write| world.has_succeeded(*write));
        for write in failed {
            assert_eq!(world.code(write), (Code::Removed, Outcome::Rejected), "node {old}");
        }
        assert_eq!(world.applied(2).len(), applied.len());
    }
}

#[test]
fn a_pause_ends_by_itself_if_the_leader_dies() {
    let mut world = World::formed(3);
    world.change(1, vec![Change::remove(3)]);
    intercept(&mut world, |it| matches!(it, ChangeMessage::Paused));
    world.crash(1);
    let early = world.propose(3, "early");
    world.run(&[&[2, 3]], 2 * election_ticks(&world));
    let late = world.propose(3, "late");
    world.run(&[&[2, 3]], 30);
    assert!(world.has_succeeded(early) && world.has_succeeded(late));
    assert_eq!(world.applied(3), ["early", "late"]);
}

#[test]
fn a_learner_whose_transfers_all_fail_is_not_catching_up() {
    let mut world = World::formed(3);
    world.propose(1, "a");
    world.settle();
    world.snapshot_all();
    world.add(options(4, &[])).unwrap();
    let mut code = Code::MembershipBusy;
    // As `raftctl add` and the catalog do, for as long as it catches up.
    for _ in 0..10 {
        let call = world.change(1, vec![voter(4)]);
        while !world.is_done(call) {
            for id in 1..=4 {
                world.tick(id);
            }
            for _ in 0..5 {
                for id in 1..=4 {
                    world.sync(id);
                    world.work(id);
                    world.read(id);
                    for send in std::mem::take(&mut world.node_mut(id).sends) {
                        world
                            .step(id, ReplicaEvent::SnapshotSent { to: send.to, succeeded: false });
                    }
                }
                while let Some(packet) = world.network.pop_front() {
                    world.deliver(packet);
                }
            }
        }
        code = world.code(call).0;
        if code != Code::MembershipBusy {
            break;
        }
    }
    assert_eq!(code, Code::Timeout);
}
