//! Changes of the membership, and of leadership.

use std::collections::BTreeSet;

use super::world::{World, learner, options, options_with};
use crate::machine::MachineKind;
use crate::replica::{MachineWork, Membership, ReplicaEvent, ReplicaOptions};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Outcome};
use crate::types::ids::{FEATURE_LEVEL, NodeId, Uuid};
use crate::types::status::{MemberRole, Role};

fn voter(node_id: NodeId) -> Change {
    Change { kind: ChangeKind::AddVoter, ..learner(node_id) }
}

fn roles(world: &World, node_id: NodeId) -> Vec<(u64, NodeId, MemberRole)> {
    let members = world.node(node_id).replica.as_ref().unwrap().members();
    members.iter().map(|member| (member.raft_id, member.node_id, member.role)).collect()
}

/// Three members that require an operator to replace an emptied node.
pub(super) fn without_returns() -> World {
    let mut world = World::default();
    for node_id in 1..=3 {
        let off = |group: &mut crate::GroupOptions| group.refuse_emptied_nodes = true;
        world.add(options_with(node_id, &[1, 2, 3], off)).unwrap();
    }
    world.settle();
    world.elect(1);
    world
}

/// Three voters and an empty node 4, which waits to be added.
fn with_newcomer() -> World {
    let mut world = World::formed(3);
    world.propose(1, "before");
    world.settle();
    world.add(options(4, &[])).unwrap();
    world
}

#[test]
fn a_node_joins_as_a_learner_and_is_promoted_once_it_has_caught_up() {
    let mut world = with_newcomer();
    assert_eq!(world.status(4).role, Role::Forming);
    let added = world.change(1, vec![learner(4)]);
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(added).is_ok());
    assert_eq!(world.status(4).role, Role::Learner);
    assert_eq!(world.status(4).raft_id, 4);
    assert_eq!(world.applied(4), ["before"]);
    let promoted = world.change(1, vec![Change::promote(4)]);
    for _ in 0..3 {
        world.settle();
    }
    assert!(world.outcome(promoted).is_ok());
    for node_id in 1..=4 {
        assert_eq!(
            roles(&world, node_id)[3],
            (4, 4, MemberRole::Voter),
            "as node {node_id} sees it"
        );
    }
    let call = world.propose(4, "of the newcomer");
    world.settle();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_learner_that_has_everything_is_promoted_though_the_leader_only_probes_it() {
    let mut world = with_newcomer();
    world.change(1, vec![learner(4)]);
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(4), ["before"]);
    world.step(1, ReplicaEvent::Unreachable { node_id: 4 });
    let promoted = world.change(1, vec![Change::promote(4)]);
    for _ in 0..3 {
        world.settle();
    }
    assert!(world.outcome(promoted).is_ok());
}

#[test]
fn a_node_that_is_to_vote_counts_only_once_it_has_caught_up() {
    let mut world = World::formed(2);
    world.propose(1, "before");
    world.settle();
    // Node 3 runs, but the group was not started there. It reports its incarnation, but never
    // joins.
    let added = world.change(1, vec![voter(3)]);
    for _ in 0..5 {
        world.settle();
    }
    assert!(!world.is_done(added));
    assert_eq!(roles(&world, 1)[2], (3, 3, MemberRole::Learner));
    let call = world.propose(1, "two of two are enough");
    world.quiesce();
    assert!(world.outcome(call).is_ok());
    world.add(options(3, &[])).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(added).is_ok(), "{:?}", world.outcome(added));
    assert_eq!(roles(&world, 3)[2], (3, 3, MemberRole::Voter));
}

#[test]
fn a_voter_that_never_comes_stays_a_learner_and_the_error_says_what_is_missing() {
    let mut world = World::formed(2);
    let added = world.change(1, vec![voter(3)]);
    for _ in 0..40 {
        world.settle();
    }
    assert_eq!(world.code(added), (Code::Timeout, Outcome::Rejected));
    let message = &world.outcome(added).as_ref().unwrap_err().message;
    assert!(message.contains("node 3 at host3:1 does not answer"), "{message}");
    assert_eq!(roles(&world, 1)[2], (3, 3, MemberRole::Learner));
    // A second call continues from there.
    world.add(options(3, &[])).unwrap();
    let again = world.change(1, vec![voter(3)]);
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(again).is_ok());
}

#[test]
fn a_change_whose_leader_is_replaced_while_it_adds_learners_goes_on() {
    let mut world = World::formed(3);
    let added = world.change(1, vec![voter(4)]);
    // The entry that adds the learner reaches nodes 2 and 3. Then node 1 is cut off until another
    // one leads.
    world.sync(1);
    world.settle_without(1);
    while ![2, 3].iter().any(|node_id| world.status(*node_id).role == Role::Leader) {
        world.tick(2);
        world.tick(3);
        world.settle_without(1);
    }
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(roles(&world, 1)[3], (4, 4, MemberRole::Learner), "the new leader committed it");
    world.add(options(4, &[])).unwrap();
    world.run_until(|world| world.is_done(added));
    assert!(world.has_succeeded(added), "{:?}", world.outcome(added));
    assert_eq!(roles(&world, 1)[3], (4, 4, MemberRole::Voter));
}

#[test]
fn a_change_that_a_snapshot_may_contain_is_answered_when_the_snapshot_comes() {
    let mut world = World::formed(3);
    let changed = world.change(1, vec![Change::set_address(2, "elsewhere:1")]);
    world.sync(1);
    world.settle_without(1);
    while ![2, 3].iter().any(|node_id| world.status(*node_id).role == Role::Leader) {
        world.tick(2);
        world.tick(3);
        world.settle_without(1);
    }
    for node_id in [2, 3] {
        let completion = world.call(node_id);
        world.step(node_id, ReplicaEvent::TakeSnapshot { completion });
    }
    world.settle_without(1);
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.code(changed), (Code::OutcomeLost, Outcome::Unknown));
}

#[test]
fn a_healthy_voter_is_not_removed_while_the_group_needs_it() {
    let mut world = World::formed(5);
    world.crash(4);
    world.crash(5);
    for _ in 0..5 {
        world.settle();
    }
    let removed = world.change(1, vec![Change::remove(3)]);
    for _ in 0..20 {
        world.settle();
    }
    assert_eq!(world.code(removed), (Code::Timeout, Outcome::Rejected));
    let message = &world.outcome(removed).as_ref().unwrap_err().message;
    assert!(
        message.contains("node 4 at host4:1 does not answer") && message.contains("node 5 at"),
        "{message}"
    );
    // A voter that is away can be removed, and then the healthy one too.
    let removed = world.change(1, vec![Change::remove(5)]);
    world.settle();
    assert!(world.outcome(removed).is_ok());
    let forced = world.change(1, vec![Change::remove(3).forced()]);
    world.settle();
    assert!(world.outcome(forced).is_ok(), "whoever forces it knows better");
}

#[test]
fn removing_a_wiped_node_again_does_not_remove_the_one_that_replaced_it() {
    let mut world = World::formed(3);
    world.crash(3);
    let old = Uuid([3; 16]);
    let new = Uuid([33; 16]);
    world.add(ReplicaOptions { incarnation: new, ..options(3, &[]) }).unwrap();
    world.change(1, vec![Change::add_learner(3, "host3:1").of(new)]);
    for _ in 0..5 {
        world.settle();
    }
    let either = world.change(1, vec![Change::remove(3)]);
    assert_eq!(world.code(either), (Code::MembershipInvalid, Outcome::Rejected));
    let message = world.outcome(either).as_ref().unwrap_err().message.clone();
    assert!(message.contains(&old.to_string()) && message.contains(&new.to_string()), "{message}");
    let removed = world.change(1, vec![Change::remove(3).of(old)]);
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(removed).is_ok());
    let again = world.change(1, vec![Change::remove(3).of(old)]);
    world.settle();
    assert_eq!(world.code(again), (Code::UnknownMember, Outcome::Rejected));
    assert_eq!(roles(&world, 1).len(), 3);
}

#[test]
fn a_lone_voter_sends_its_learner_no_term_that_a_power_cut_can_take_back() {
    let mut world = World::formed(1);
    world.change(1, vec![learner(2)]);
    world.add(options(2, &[])).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    world.crash(1);
    world.restart(1).unwrap();
    while world.status(1).role != Role::Leader {
        world.tick(1);
    }
    // Nothing of the new term is durable on the voter's disk, but all its messages arrive.
    world.propose(1, "lost");
    while let Some(packet) = world.network.pop_front() {
        world.deliver(packet);
        world.sync(2);
    }
    world.crash(1);
    world.restart(1).unwrap();
    world.elect(1);
    world.propose(1, "kept");
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(1), ["kept"]);
    assert_eq!(world.applied(2), ["kept"]);
}

#[test]
fn the_last_voter_takes_over_once_its_disk_has_answered() {
    let mut world = World::formed(2);
    world.change(1, vec![Change::demote(1)]);
    // Until both logs have the entry that leaves the joint configuration, and before the leader
    // knows that.
    while world.node(2).durable.last_index() < 4 {
        world.sync(1);
        let packet = world.network.pop_front().expect("the change goes on");
        world.deliver(packet);
        world.sync(2);
    }
    // The next entry reaches node 2, whose disk no longer responds.
    world.propose(1, "last");
    world.sync(1);
    while let Some(packet) = world.network.pop_front() {
        world.deliver(packet);
        world.sync(1);
    }
    world.crash(1);
    for _ in 0..40 {
        world.tick(2);
    }
    assert_eq!(world.status(2).role, Role::Follower);
    world.settle();
    assert_eq!(world.status(2).role, Role::Leader);
    assert_eq!(world.applied(2), ["last"]);
}

#[test]
fn a_learner_that_lags_is_promoted_when_it_has_caught_up() {
    let mut world = with_newcomer();
    world.crash(4);
    let added = world.change(1, vec![learner(4)]);
    world.settle();
    assert!(world.outcome(added).is_ok());
    let promoted = world.change(1, vec![Change::promote(4)]);
    world.settle();
    assert!(!world.is_done(promoted));
    // Other changes do not have to wait for this one.
    let other = world.change(1, vec![Change::set_address(2, "elsewhere:1")]);
    world.settle();
    assert!(world.outcome(other).is_ok());
    world.add(options(4, &[])).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(promoted).is_ok());
}

#[test]
fn a_group_of_one_grows_to_three() {
    let mut world = World::of(1);
    world.quiesce();
    for node_id in [2, 3] {
        world.add(options(node_id, &[])).unwrap();
        let call = world.change(1, vec![voter(node_id)]);
        for _ in 0..5 {
            world.settle();
        }
        assert!(world.outcome(call).is_ok(), "{:?}", world.outcome(call));
    }
    world.propose(3, "x");
    world.settle();
    assert_eq!(world.applied(2), ["x"]);
    assert_eq!(roles(&world, 3).len(), 3);
}

#[test]
fn a_person_replaces_an_emptied_node_in_one_change() {
    let mut world = without_returns();
    world.propose(1, "kept");
    world.settle();
    world.crash(3);
    let incarnation = Uuid([33; 16]);
    world.add(ReplicaOptions { incarnation, ..options(3, &[]) }).unwrap();
    let address = "host3:2".to_string();
    let added = world.change(1, vec![Change::add_learner(3, address).of(incarnation)]);
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(added).is_ok());
    assert_eq!(roles(&world, 1).len(), 4, "both lives of node 3");
    let peers: BTreeSet<_> = world.node(1).peers.iter().map(|(peer, _)| peer.node_id).collect();
    assert_eq!(peers.len(), 2, "but one connection to it");
    let steps = vec![Change::promote(3), Change::remove(3).of(Uuid([3; 16]))];
    let replaced = world.change(1, steps);
    for _ in 0..3 {
        world.settle();
    }
    assert!(world.outcome(replaced).is_ok());
    let expected =
        [(1, 1, MemberRole::Voter), (2, 2, MemberRole::Voter), (4, 3, MemberRole::Voter)];
    assert_eq!(roles(&world, 3), expected);
    assert_eq!(world.applied(3), ["kept"]);
}

#[test]
fn a_removed_replica_stops_and_says_so() {
    let mut world = World::formed(3);
    let removed = world.change(1, vec![Change::remove(3)]);
    world.settle();
    assert!(world.outcome(removed).is_ok());
    for _ in 0..30 {
        world.settle();
    }
    assert_eq!(world.status(3).role, Role::Stopped);
    assert_eq!(world.status(3).failure.unwrap().code, Code::Removed);
    assert_eq!(world.status(1).role, Role::Leader, "and disturbs nobody");
    let late = world.propose(3, "x");
    assert_eq!(world.code(late), (Code::Removed, Outcome::Rejected));
}

#[test]
fn a_replica_that_missed_its_removal_is_notified() {
    let mut world = World::formed(3);
    world.crash(3);
    let removed = world.change(1, vec![Change::remove(3)]);
    world.run_until(|world| world.has_succeeded(removed));
    world.restart(3).unwrap();
    for _ in 0..30 {
        world.settle();
    }
    assert_eq!(world.status(3).role, Role::Stopped);
    assert_eq!(world.status(3).failure.unwrap().code, Code::Removed);
    assert_eq!(world.status(1).term, 2, "nobody's term moved");
}

#[test]
fn a_leader_that_gives_up_its_vote_is_replaced_without_an_election_timeout() {
    for count in [2, 3, 5] {
        for (change, role) in
            [(Change::remove(1), Role::Stopped), (Change::demote(1), Role::Learner)]
        {
            let mut world = World::formed(count);
            let changed = world.change(1, vec![change]);
            world.quiesce();
            assert_eq!(world.status(1).role, role);
            world.tick(1);
            world.tick(2);
            let call = world.propose(2, "goes on");
            world.quiesce();
            let leader = world.status(2).leader.map(|leader| leader.node_id);
            assert!(leader.is_some_and(|leader| leader != 1), "{count} members, {role:?}");
            assert!(world.has_succeeded(call));
            world.settle();
            assert!(world.has_succeeded(changed));
        }
    }
}

#[test]
fn a_new_leader_leaves_the_joint_configuration_of_the_old_one() {
    let mut world = World::formed(3);
    let call = world.change(1, vec![Change::demote(3)]);
    // Until the joint configuration is committed. The leader fails before the group has left it.
    for _ in 0..100 {
        let joint = |id| roles(&world, id).iter().any(|(_, _, role)| *role == MemberRole::Outgoing);
        if joint(2) {
            break;
        }
        for node_id in 1..=3 {
            world.sync(node_id);
        }
        if let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        } else {
            world.tick(1);
        }
    }
    world.crash(1);
    assert!(world.lost.contains(&call) || world.is_done(call));
    for _ in 0..60 {
        world.settle();
    }
    let expected =
        [(1, 1, MemberRole::Voter), (2, 2, MemberRole::Voter), (3, 3, MemberRole::Learner)];
    // Node 3 is no longer a voter, so node 2 needs node 1 to make progress.
    world.restart(1).unwrap();
    for _ in 0..60 {
        world.settle();
    }
    assert_eq!(roles(&world, 2), expected);
    assert_eq!(roles(&world, 3), expected);
}

#[test]
fn impossible_changes_are_refused() {
    let mut world = World::formed(3);
    let cases = [
        (vec![Change::promote(2)], Code::MembershipInvalid),
        (vec![Change::promote(9)], Code::UnknownMember),
        (vec![Change::remove(9)], Code::UnknownMember),
        (vec![learner(2)], Code::MembershipInvalid),
        ((1..=3).map(Change::remove).collect(), Code::MembershipInvalid),
        (vec![Change::set_address(2, String::new())], Code::MembershipInvalid),
    ];
    for (change, code) in cases {
        for node_id in [1, 2] {
            let call = world.change(node_id, change.clone());
            world.settle();
            assert_eq!(world.code(call), (code, Outcome::Rejected), "{change:?}");
        }
    }
}

#[test]
fn an_address_changes_without_changing_who_votes() {
    let mut world = World::formed(3);
    let address = "elsewhere:9".to_string();
    let call = world.change(1, vec![Change::set_address(2, address)]);
    world.settle();
    assert!(world.outcome(call).is_ok());
    let members = world.node(3).replica.as_ref().unwrap().members();
    assert_eq!(members[1].address, "elsewhere:9");
    let peers = &world.node(3).peers;
    assert!(peers.iter().any(|(peer, address)| peer.node_id == 2 && address == "elsewhere:9"));
}

#[test]
fn leadership_is_transferred_and_held_proposals_follow() {
    let mut world = World::formed(3);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TransferLeadership { to: 2, completion, timeout_ticks: 50 });
    let held = world.propose(1, "held");
    for _ in 0..3 {
        world.settle();
    }
    assert!(world.outcome(completion).is_ok());
    assert_eq!(world.status(2).role, Role::Leader);
    assert!(world.outcome(held).is_ok(), "{:?}", world.outcome(held));
}

#[test]
fn a_transfer_to_a_node_that_does_not_answer_fails_and_the_leader_continues() {
    let mut world = World::formed(3);
    world.crash(2);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TransferLeadership { to: 2, completion, timeout_ticks: 50 });
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.code(completion), (Code::Timeout, Outcome::Unknown));
    let call = world.propose(3, "x");
    world.settle();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_membership_that_was_not_recorded_is_found_in_the_log_at_the_start() {
    for is_commit_recorded in [true, false] {
        find_membership_in_log(is_commit_recorded);
    }
}

/// If the commit index was not recorded either, only the state machine knows that the entry was
/// committed.
fn find_membership_in_log(is_commit_recorded: bool) {
    let mut world = World::of(3);
    world.node_mut(3).options.machine_kind = MachineKind::OnDisk;
    world.settle();
    world.restart(3).unwrap();
    world.elect(1);
    let (membership, commit) = {
        let durable = &world.node(3).durable;
        (durable.membership.clone(), durable.hard_state.commit)
    };
    world.change(1, vec![learner(4)]);
    world.settle();
    world.propose(1, "after");
    world.settle();
    world.sync_machine(3);
    let before = roles(&world, 3);
    assert_eq!(before.len(), 4);
    world.crash(3);
    // Neither record triggers a sync, so a power cut may leave the older ones.
    let durable = &mut world.node_mut(3).durable;
    durable.membership = membership;
    if !is_commit_recorded {
        durable.hard_state.commit = commit;
    }
    *world.node(3).log.lock().unwrap() = world.node(3).durable.clone();
    world.restart(3).unwrap();
    assert_eq!(roles(&world, 3), before);
}

#[test]
fn a_snapshot_right_after_a_start_has_the_membership_of_its_index() {
    let mut world = World::default();
    world.add(options_with(1, &[1], |group| group.retained_entries = 100)).unwrap();
    world.quiesce();
    let added = world.change(1, vec![learner(2)]);
    let mut joint = None;
    while !world.is_done(added) {
        world.sync(1);
        let (index, bytes) = world.node(1).durable.membership.clone();
        if Membership::from_bytes(&bytes).is_ok_and(|membership| membership.is_joint()) {
            joint = Some((index, bytes));
        }
    }
    world.quiesce();
    let call = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion: call });
    world.quiesce();
    let index = world.outcome(call).as_ref().unwrap().index;
    world.crash(1);
    // The snapshot is in the store, but the power cut has lost the record of the newest membership.
    world.node_mut(1).durable.membership = joint.unwrap();
    world.restart(1).unwrap();
    assert_eq!(world.status(1).applied_index, index);
    let call = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion: call });
    let taken = world.node(1).work.iter().find_map(|work| match work {
        MachineWork::TakeSnapshot { index, membership, .. } => Some((*index, membership.clone())),
        _ => None,
    });
    let (taken_at, membership) = taken.unwrap();
    assert_eq!(taken_at, index);
    assert!(!Membership::from_bytes(&membership).unwrap().is_joint());
}

#[test]
fn a_group_uses_what_is_new_once_all_members_understand_it_and_refuses_older_ones_from_then_on() {
    let level_of = |world: &World, node_id| {
        let recovered = world.node(node_id).log.lock().unwrap().recovered();
        Membership::from_bytes(&recovered.membership).unwrap().feature_level
    };
    let with_level = |world: &mut World, node_id, level| {
        world.crash(node_id);
        world.node_mut(node_id).options.feature_level = level;
        let restarted = world.restart(node_id);
        world.settle();
        restarted
    };
    let mut world = World::formed(3);
    const NEXT: u32 = FEATURE_LEVEL + 1;
    with_level(&mut world, 1, NEXT).unwrap();
    with_level(&mut world, 3, NEXT).unwrap();
    for _ in 0..40 {
        world.settle();
    }
    assert_eq!(level_of(&world, 1), FEATURE_LEVEL, "node 2 does not understand more");
    with_level(&mut world, 2, NEXT).unwrap();
    for _ in 0..40 {
        world.settle();
    }
    for node_id in 1..=3 {
        assert_eq!(level_of(&world, node_id), NEXT, "as node {node_id} has it");
    }
    let error = with_level(&mut world, 3, FEATURE_LEVEL).unwrap_err();
    assert_eq!(error.code, Code::NewerFormat);
    assert!(error.message.contains("start the node with a newer one"), "{error}");
}
