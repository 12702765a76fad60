//! What a leader knows about the health of the members, and its automatic leadership transfers.

use super::world::{Packet, World, learner, options, options_with, space};
use crate::log::LogAdmission;
use crate::replica::{MachineWork, PeerMessage, ReplicaEvent};
use crate::types::change::Change;
use crate::types::error::{Code, Error, Outcome};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::status::Role;

/// Runs the cluster for `ticks`, except for the disks in `hung_disks` and the state machines in
/// `stuck_machines`.
pub fn live(world: &mut World, ticks: u64, hung_disks: &[NodeId], stuck_machines: &[NodeId]) {
    live_losing(world, ticks, hung_disks, stuck_machines, &mut |_| false);
}

/// Like `live`, on a network that loses some packets.
pub fn live_losing(
    world: &mut World,
    ticks: u64,
    hung_disks: &[NodeId],
    stuck_machines: &[NodeId],
    is_lost: &mut dyn FnMut(&Packet) -> bool,
) {
    let nodes: Vec<NodeId> = world.nodes.keys().copied().collect();
    for _ in 0..ticks {
        for node_id in &nodes {
            world.tick(*node_id);
        }
        for _ in 0..20 {
            for node_id in &nodes {
                if !hung_disks.contains(node_id) {
                    world.sync(*node_id);
                }
                if !stuck_machines.contains(node_id) {
                    world.work(*node_id);
                }
                world.read(*node_id);
                world.transfer(*node_id);
            }
            while let Some(packet) = world.network.pop_front() {
                if !is_lost(&packet) {
                    world.deliver(packet);
                }
            }
        }
    }
}

pub fn leader(world: &World) -> Option<NodeId> {
    let runs = |node_id: &NodeId| world.node(*node_id).replica.is_some();
    let leads = |node_id: &NodeId| runs(node_id) && world.status(*node_id).role == Role::Leader;
    world.nodes.keys().copied().find(leads)
}

fn failures_tolerated(world: &World) -> u64 {
    world.nodes[&1].replica.as_ref().unwrap().condition().failures_tolerated
}

#[test]
fn a_voter_that_is_down_or_has_a_bad_disk_counts_as_failed() {
    let mut world = World::formed(7);
    live(&mut world, 30, &[], &[]);
    assert_eq!(failures_tolerated(&world), 3);
    world.crash(7);
    live(&mut world, 30, &[], &[]);
    assert_eq!(failures_tolerated(&world), 2, "one is down");
    world.step(6, space(LogAdmission::Full));
    live(&mut world, 3, &[], &[]);
    assert_eq!(failures_tolerated(&world), 1, "and one is full");
    world.propose(1, "a");
    live(&mut world, 30, &[5], &[]);
    assert_eq!(failures_tolerated(&world), 0, "and one hangs");
    world.step(6, space(LogAdmission::Admitted));
    live(&mut world, 30, &[], &[]);
    assert_eq!(failures_tolerated(&world), 2);
}

#[test]
fn a_voter_that_is_a_little_slower_than_the_others_does_not_count_as_failed() {
    let mut world = World::formed(3);
    for _ in 0..20 {
        world.propose(1, "a");
        live(&mut world, 5, &[3], &[]);
        assert_eq!(failures_tolerated(&world), 1);
        live(&mut world, 1, &[], &[]);
    }
}

#[test]
fn a_leader_whose_disk_hangs_transfers_leadership_and_the_others_serve() {
    let mut world = World::formed(3);
    world.propose(1, "on its way to the disk");
    live(&mut world, 30, &[1], &[]);
    let successor = leader(&world).expect("somebody leads");
    assert_ne!(successor, 1);
    assert_eq!(world.status(successor).term, 3, "one election was enough");
    let call = world.propose(successor, "served");
    live(&mut world, 3, &[1], &[]);
    assert!(world.outcome(call).is_ok());
    // When its disk responds again, the node is an ordinary follower.
    live(&mut world, 30, &[], &[]);
    assert_eq!(leader(&world), Some(successor));
    assert_eq!(world.applied(1), ["on its way to the disk", "served"]);
}

#[test]
fn a_follower_whose_disk_hangs_neither_campaigns_nor_disturbs_the_leader() {
    let mut world = World::formed(3);
    world.propose(1, "a");
    live(&mut world, 100, &[3], &[]);
    assert_eq!(leader(&world), Some(1));
    assert_eq!(world.status(3).role, Role::Follower);
    // It does not campaign without a leader either, since it could not vote for itself.
    world.crash(1);
    live(&mut world, 100, &[3], &[]);
    assert_eq!(world.status(3).role, Role::Follower);
}

#[test]
fn while_all_disks_hang_no_leader_is_elected() {
    let mut world = World::formed(3);
    world.propose(1, "a");
    live(&mut world, 100, &[1, 2, 3], &[]);
    assert_eq!((leader(&world), world.status(1).term), (Some(1), 2));
    live(&mut world, 1, &[], &[]);
    assert_eq!(world.applied(3), ["a"]);
}

#[test]
fn a_leader_whose_disk_is_full_transfers_leadership() {
    let mut world = World::formed(3);
    world.step(1, space(LogAdmission::Full));
    live(&mut world, 30, &[], &[]);
    let successor = leader(&world).expect("somebody leads");
    assert_ne!(successor, 1);
    // Now the disks of the other two fill up, one after the other.
    let third = 5 - successor;
    world.step(third, space(LogAdmission::Full));
    live(&mut world, 3, &[], &[]);
    world.step(successor, space(LogAdmission::Full));
    live(&mut world, 60, &[], &[]);
    assert_eq!(leader(&world), Some(successor), "with all disks full there is nothing to gain");
}

#[test]
fn a_leader_that_lacks_resources_transfers_leadership_to_a_member_that_does_not() {
    let mut world = World::formed(3);
    world.step(1, ReplicaEvent::Shortage { is_short: true });
    live(&mut world, 3, &[], &[]);
    world.step(1, ReplicaEvent::Shortage { is_short: false });
    live(&mut world, 30, &[], &[]);
    assert_eq!(leader(&world), Some(1), "a brief shortage moves nothing");
    for node_id in 1..=3 {
        world.step(node_id, ReplicaEvent::Shortage { is_short: true });
    }
    live(&mut world, 60, &[], &[]);
    let short = leader(&world).expect("somebody leads");
    live(&mut world, 60, &[], &[]);
    assert_eq!(leader(&world), Some(short), "there is nothing to gain");
    let recovered = short % 3 + 1;
    world.step(recovered, ReplicaEvent::Shortage { is_short: false });
    live(&mut world, 60, &[], &[]);
    assert_eq!(leader(&world), Some(recovered));
}

#[test]
fn a_member_that_waits_for_space_does_not_say_that_its_disk_hangs() {
    let mut world = World::formed(3);
    world.propose(1, "admitted, but the disk has no room for it");
    live(&mut world, 3, &[3], &[]);
    for (admission, code) in
        [(LogAdmission::Behind, Code::Timeout), (LogAdmission::Full, Code::NoSpace)]
    {
        world.step(3, space(admission));
        live(&mut world, 30, &[3], &[]);
        assert_eq!(world.status(3).warning.map(|warning| warning.code), Some(code));
    }
}

#[test]
fn a_member_without_space_for_a_snapshot_has_a_warning_until_it_has_caught_up() {
    let mut world = World::formed(3);
    let index = world.status(3).last_index + 1;
    let error = Error::rejected(Code::NoSpace, "0 bytes are free");
    world.step(3, ReplicaEvent::SnapshotNotStored { index, error });
    live(&mut world, 30, &[], &[]);
    assert_eq!(world.status(3).warning.map(|warning| warning.code), Some(Code::NoSpace));
    world.propose(1, "a");
    live(&mut world, 3, &[], &[]);
    assert!(world.status(3).warning.is_none());
}

#[test]
fn a_leader_whose_machine_does_not_apply_transfers_leadership() {
    let mut world = World::formed(3);
    world.propose(1, "a");
    live(&mut world, 30, &[], &[1]);
    let successor = leader(&world).expect("somebody leads");
    assert_ne!(successor, 1);
    let call = world.propose(successor, "served");
    live(&mut world, 3, &[], &[1]);
    assert!(world.outcome(call).is_ok());
}

#[test]
fn the_member_with_the_highest_priority_leads_once_it_is_in_step() {
    let mut world = led_by_preferred_third();
    // Without node 3 the others continue, whatever their priorities are.
    world.crash(3);
    world.nodes.remove(&3);
    live(&mut world, 60, &[], &[]);
    let successor = leader(&world).expect("two of three elect one of them");
    let call = world.propose(successor, "without it");
    live(&mut world, 3, &[], &[]);
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_leader_that_is_about_to_stop_transfers_leadership_without_an_election_timeout() {
    let mut world = World::formed(3);
    world.step(1, ReplicaEvent::PrepareToStop);
    world.quiesce();
    let successor = leader(&world).expect("no time had to pass");
    assert_ne!(successor, 1);
    assert!(!is_transferring_leadership(&world, 1));
    // A leader without a successor transfers nothing, so shutdown does not wait for it.
    let mut alone = World::formed(1);
    alone.step(1, ReplicaEvent::PrepareToStop);
    assert!(!is_transferring_leadership(&alone, 1));
}

fn is_transferring_leadership(world: &World, node_id: u64) -> bool {
    world.node(node_id).replica.as_ref().unwrap().is_transferring_leadership()
}

#[test]
fn a_leader_does_not_hand_over_to_a_member_that_has_just_gone() {
    for (gone, left) in [(2, 3), (3, 2)] {
        let mut world = World::formed(3);
        world.crash(gone);
        world.step(1, ReplicaEvent::ConnectionLost { node_id: gone });
        world.step(1, ReplicaEvent::PrepareToStop);
        world.quiesce();
        assert_eq!(world.status(left).role, Role::Leader);
    }
}

#[test]
fn a_leader_transfers_leadership_to_a_member_that_has_connected_again() {
    let mut world = World::formed(2);
    world.step(1, ReplicaEvent::ConnectionLost { node_id: 2 });
    world.settle();
    world.step(1, ReplicaEvent::PrepareToStop);
    world.quiesce();
    assert_eq!(leader(&world), Some(2));
}

#[test]
fn a_leader_does_not_wait_for_a_successor_that_has_gone() {
    let mut world = World::formed(2);
    world.crash(2);
    world.step(1, ReplicaEvent::PrepareToStop);
    assert!(is_transferring_leadership(&world, 1));
    world.step(1, ReplicaEvent::ConnectionLost { node_id: 2 });
    assert!(!is_transferring_leadership(&world, 1));
}

#[test]
fn a_member_that_knows_no_leader_has_nothing_to_hand_over() {
    let mut world = World::formed(2);
    world.crash(1);
    world.crash(2);
    world.restart(2).unwrap();
    world.step(2, ReplicaEvent::PrepareToStop);
    assert!(!is_transferring_leadership(&world, 2));
}

pub fn machine_fails(world: &mut World, node_id: u64) {
    let error = Error::unknown(Code::ApplyFailed, "a defect of the program");
    world.step(node_id, ReplicaEvent::MachineFailed { error });
    // It receives no more work.
    world.node_mut(node_id).work.clear();
}

#[test]
fn a_member_whose_machine_has_failed_still_votes_and_acknowledges() {
    let mut world = World::formed(3);
    machine_fails(&mut world, 3);
    world.settle();
    let status = world.status(3);
    assert_eq!((status.role, status.failure.unwrap().code), (Role::Stopped, Code::ApplyFailed));
    let refused = world.propose(3, "x");
    assert_eq!(world.code(refused).0, Code::ApplyFailed);
    // Without node 2, the group needs node 3: for a commit, and for an election.
    world.crash(2);
    let call = world.propose(1, "needs node 3");
    world.settle();
    assert!(world.outcome(call).is_ok());
    world.restart(2).unwrap();
    world.settle();
    world.crash(1);
    world.await_leader();
    let call = world.propose(2, "elected by node 3");
    for _ in 0..20 {
        world.settle();
    }
    assert!(world.outcome(call).is_ok());
    assert_eq!(world.applied(2), ["needs node 3", "elected by node 3"]);
}

#[test]
fn a_leader_whose_machine_has_failed_lets_another_one_lead() {
    let mut world = World::formed(3);
    machine_fails(&mut world, 1);
    world.propose(2, "goes on");
    for _ in 0..20 {
        world.settle();
    }
    let leader = world.status(2).leader.expect("there is one");
    assert_ne!(leader.node_id, 1);
    assert_eq!(world.applied(2), ["goes on"]);
}

/// Tells a node with which others it exchanges no heartbeats.
fn is_cut_off(world: &mut World, node_id: NodeId, from: &[NodeId]) {
    let identity =
        |&node_id: &NodeId| PeerIdentity { node_id, incarnation: Uuid([node_id as u8; 16]) };
    let silent = from.iter().map(identity).collect();
    world.step(node_id, ReplicaEvent::DialFailures { failures: [].into(), silent });
}

#[test]
fn the_member_that_reaches_both_ends_of_a_cut_link_leads_whatever_its_priority() {
    let mut world = led_by_preferred_third();
    let mut is_lost = |packet: &Packet| packet.from + packet.to == 4;
    live_losing(&mut world, 10, &[], &[], &mut is_lost);
    is_cut_off(&mut world, 1, &[3]);
    is_cut_off(&mut world, 3, &[1]);
    live_losing(&mut world, 30, &[], &[], &mut is_lost);
    let term = world.status(2).term;
    let call = world.propose(1, "served");
    live_losing(&mut world, 200, &[], &[], &mut is_lost);
    assert!(world.has_succeeded(call));
    assert_eq!((leader(&world), world.status(2).term), (Some(2), term));
    for node_id in [1, 3] {
        is_cut_off(&mut world, node_id, &[]);
    }
    live(&mut world, 10, &[], &[]);
    assert_eq!(leader(&world), Some(3));
}

#[test]
fn a_node_that_fails_or_returns_for_one_member_before_the_other_moves_no_leader() {
    let mut world = World::formed(3);
    world.crash(3);
    for (node_id, silent) in [(1, &[3][..]), (2, &[3]), (2, &[]), (1, &[])] {
        is_cut_off(&mut world, node_id, silent);
        live(&mut world, 15, &[], &[]);
    }
    assert_eq!((leader(&world), world.status(1).term), (Some(1), 2));
}

#[test]
fn an_entry_that_blocks_all_state_machines_moves_no_leader() {
    let mut world = World::formed(3);
    world.propose(1, "a");
    world.tick(1);
    live(&mut world, 1, &[], &[1, 2, 3]);
    // The leader is the first to notice.
    for _ in 0..3 {
        world.tick(1);
    }
    live(&mut world, 60, &[], &[1, 2, 3]);
    assert_eq!((leader(&world), world.status(1).term), (Some(1), 2));
}

fn is_offer(packet: &Packet) -> bool {
    matches!(packet.envelope.body, PeerMessage::TimeoutNow { .. })
}

/// Three members, of which node 3 has the highest priority, and leads.
fn preferring_node_3() -> World {
    led_by_preferred_third()
}

#[test]
fn an_unhealthy_leader_passes_over_a_member_whose_machine_has_failed() {
    let mut world = World::formed(5);
    machine_fails(&mut world, 5);
    live(&mut world, 20, &[], &[]);
    world.step(1, space(LogAdmission::Full));
    live(&mut world, 15, &[], &[]);
    let call = world.propose(2, "a");
    live(&mut world, 3, &[], &[]);
    assert!(world.outcome(call).is_ok(), "{:?}", world.outcome(call));
}

#[test]
fn a_member_that_does_not_take_over_is_followed_by_another() {
    let mut world = World::formed(3);
    world.step(1, space(LogAdmission::Full));
    let mut first = None;
    let mut is_lost =
        |packet: &Packet| is_offer(packet) && *first.get_or_insert(packet.to) == packet.to;
    live_losing(&mut world, 30, &[], &[], &mut is_lost);
    assert_eq!(leader(&world), first.map(|first| 5 - first));
}

#[test]
fn a_voter_without_links_to_a_majority_is_not_offered_the_leadership() {
    let mut world = World::formed(5);
    is_cut_off(&mut world, 5, &[2, 3, 4]);
    for node_id in 2..=4 {
        world.step(node_id, ReplicaEvent::Drain { is_drained: true });
    }
    live(&mut world, 4, &[], &[]);
    world.step(1, ReplicaEvent::Drain { is_drained: true });
    live(&mut world, 4, &[], &[]);
    assert_eq!(leader(&world), Some(1));
    world.step(2, ReplicaEvent::Drain { is_drained: false });
    live(&mut world, 4, &[], &[]);
    assert_eq!(leader(&world), Some(2));
}

#[test]
fn a_voter_that_lacks_one_link_is_a_better_successor_than_a_drained_one() {
    let mut world = World::formed(5);
    is_cut_off(&mut world, 3, &[4, 5]);
    world.step(2, ReplicaEvent::Drain { is_drained: true });
    live(&mut world, 4, &[], &[]);
    world.step(1, ReplicaEvent::PrepareToStop);
    let mut offered = Vec::new();
    live_losing(&mut world, 4, &[], &[], &mut |packet| {
        offered.extend(is_offer(packet).then_some(packet.to));
        false
    });
    assert!(!offered.is_empty() && !offered.contains(&2), "{offered:?}");
}

#[test]
fn leaders_are_not_spread_to_a_voter_that_cannot_reach_another() {
    let mut world = World::formed(3);
    for (unreachable, expected) in [(&[3][..], 1), (&[], 2)] {
        is_cut_off(&mut world, 2, unreachable);
        live(&mut world, 4, &[], &[]);
        world.step(1, ReplicaEvent::Balance { to: 2 });
        live(&mut world, 4, &[], &[]);
        assert_eq!(leader(&world), Some(expected));
    }
}

#[test]
fn leaders_are_spread_while_the_preferred_member_cannot_lead() {
    let mut world = preferring_node_3();
    machine_fails(&mut world, 3);
    live(&mut world, 10, &[], &[]);
    let from = leader(&world).unwrap();
    world.step(from, ReplicaEvent::Balance { to: 3 - from });
    live(&mut world, 4, &[], &[]);
    assert_eq!(leader(&world), Some(3 - from));
}

#[test]
fn a_preferred_member_that_never_takes_over_is_asked_less_and_less_often() {
    let mut world = preferring_node_3();
    // A requested transfer would outrank the priority.
    world.step(3, ReplicaEvent::Drain { is_drained: true });
    live(&mut world, 3, &[], &[]);
    world.step(3, ReplicaEvent::Drain { is_drained: false });
    let mut offers = 0;
    live_losing(&mut world, 1_000, &[], &[], &mut |packet| {
        offers += u64::from(is_offer(packet));
        is_offer(packet)
    });
    assert!((3..=7).contains(&offers), "{offers} offers in 100 election timeouts");
    live(&mut world, 700, &[], &[]);
    assert_eq!(leader(&world), Some(3));
}

#[test]
fn a_preferred_member_whose_machine_has_failed_delays_no_proposal() {
    let mut world = preferring_node_3();
    machine_fails(&mut world, 3);
    live(&mut world, 3, &[], &[]);
    for _ in 0..100 {
        let call = world.propose(1, "a");
        world.quiesce();
        assert!(world.is_done(call));
        live(&mut world, 1, &[], &[]);
    }
}

#[test]
fn a_preferred_member_leads_only_once_its_machine_is_open_and_has_caught_up() {
    let mut world = preferring_node_3();
    world.propose(3, "a");
    world.crash(3);
    live(&mut world, 40, &[], &[]);
    world.propose(1, "b");
    live(&mut world, 3, &[], &[]);
    let term = world.status(1).term;
    let applied_index = world.restart_without_machine(3).unwrap();
    live(&mut world, 50, &[], &[]);
    world.step(3, ReplicaEvent::MachineOpened { applied_index, keys: None });
    live(&mut world, 50, &[], &[3]);
    assert_eq!(world.status(1).term, term);
    live(&mut world, 5, &[], &[]);
    assert_eq!((leader(&world), world.status(1).term), (Some(3), term + 1));
}

#[test]
fn a_leader_that_stops_passes_over_members_that_cannot_lead_or_go_away() {
    let mut world = World::formed(7);
    machine_fails(&mut world, 7);
    world.step(6, ReplicaEvent::PrepareToStop);
    live(&mut world, 2, &[], &[]);
    world.crash(5);
    world.step(1, ReplicaEvent::PrepareToStop);
    world.step(1, ReplicaEvent::ConnectionLost { node_id: 5 });
    assert!(is_transferring_leadership(&world, 1));
    world.quiesce();
    assert_eq!(leader(&world), Some(4));
}

#[test]
fn a_leader_that_removes_itself_is_followed_at_once_although_the_first_voter_cannot_lead() {
    let mut world = World::formed(4);
    machine_fails(&mut world, 2);
    live(&mut world, 2, &[], &[]);
    let call = world.change(1, vec![Change::remove(1)]);
    live(&mut world, 3, &[], &[]);
    assert!(world.outcome(call).is_ok(), "{:?}", world.outcome(call));
    assert!(matches!(leader(&world), Some(3 | 4)), "{:?}", leader(&world));
}

#[test]
fn a_transfer_to_a_member_that_cannot_lead_is_rejected_with_the_cause_and_delays_no_proposal() {
    let mut world = World::formed(3);
    machine_fails(&mut world, 3);
    live(&mut world, 2, &[], &[]);
    let transfer = world.call(1);
    world.step(
        1,
        ReplicaEvent::TransferLeadership { to: 3, completion: transfer, timeout_ticks: 20 },
    );
    let call = world.propose(1, "a");
    world.quiesce();
    assert!(world.outcome(call).is_ok());
    live(&mut world, 20, &[], &[]);
    let error = world.outcome(transfer).as_ref().unwrap_err();
    assert_eq!(error.outcome, Outcome::Rejected);
    assert_eq!(error.message, "node 3 cannot lead now: it has a failed state machine");
}

#[test]
fn a_new_leader_hears_from_the_target_of_a_transfer_before_it_makes_an_offer() {
    let drain: fn(&mut World) = |world| world.step(3, ReplicaEvent::Drain { is_drained: true });
    for (impair, cause) in [
        (drain, "node 3 is drained"),
        (|world| machine_fails(world, 3), "it has a failed state machine"),
    ] {
        let mut world = World::formed(3);
        impair(&mut world);
        live(&mut world, 4, &[], &[]);
        world.step(1, ReplicaEvent::Balance { to: 2 });
        world.quiesce();
        assert_eq!(leader(&world), Some(2));

        let completion = world.call(2);
        world.step(2, ReplicaEvent::TransferLeadership { to: 3, completion, timeout_ticks: 20 });
        world.quiesce();
        live_losing(&mut world, 21, &[], &[], &mut is_offer);
        let error = world.outcome(completion).as_ref().unwrap_err();
        assert!(error.outcome == Outcome::Rejected && error.message.contains(cause), "{error}");
    }
}

#[test]
fn a_transfer_is_not_refused_for_a_drain_that_has_just_ended() {
    let mut world = World::formed(3);
    world.step(3, ReplicaEvent::Drain { is_drained: true });
    live(&mut world, 4, &[], &[]);
    world.step(3, ReplicaEvent::Drain { is_drained: false });
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TransferLeadership { to: 3, completion, timeout_ticks: 20 });
    world.quiesce();
    assert!(world.outcome(completion).is_ok());
}

#[test]
fn a_new_leader_transfers_on_request_without_waiting_for_a_heartbeat() {
    let mut world = World::formed(3);
    for (from, to) in [(1, 2), (2, 3), (3, 1)] {
        let completion = world.call(from);
        world.step(from, ReplicaEvent::TransferLeadership { to, completion, timeout_ticks: 20 });
        world.quiesce();
        assert!(world.outcome(completion).is_ok());
    }
}

#[test]
fn the_learner_that_takes_the_vote_of_a_lost_member_is_one_that_is_well() {
    let mut world = World::default();
    for node_id in 1..=3 {
        world
            .add(options_with(node_id, &[1, 2, 3], |group| group.standby_after_ms = 2_000))
            .unwrap();
    }
    live(&mut world, 5, &[], &[]);
    for node_id in [4, 5] {
        world.add(options(node_id, &[])).unwrap();
        world.change(1, vec![learner(node_id)]);
        live(&mut world, 10, &[], &[]);
    }
    machine_fails(&mut world, 4);
    world.crash(3);
    live(&mut world, 60, &[], &[]);
    assert_eq!(world.status(5).role, Role::Follower);
}

#[test]
fn a_member_that_has_lost_its_state_gets_it_from_a_follower_if_the_leader_cannot_send_it() {
    let mut world = World::formed(3);
    world.propose(1, "a");
    world.settle();
    world.snapshot_all();
    world.crash(3);
    for node_id in [1, 3] {
        world.node_mut(node_id).store.clear();
    }
    world.restart(3).unwrap();
    live(&mut world, 40, &[], &[]);
    assert_eq!((leader(&world), world.applied(3)), (Some(1), vec!["a".to_string()]));
}

#[test]
fn a_leader_that_sends_a_snapshot_transfers_leadership_late_and_after_a_slow_preparation_later() {
    // Returns the leader after node 1 was stuck for each of these numbers of election timeouts.
    let leader_after = |stalls: &[u64], prepares: bool| {
        let mut world = World::formed(3);
        let election_ticks = world.node(1).options.node.election_ticks;
        world.add(options(4, &[])).unwrap();
        world.change(1, vec![learner(4)]);
        let mut sends = Vec::new();
        let mut run = |world: &mut World, ticks, is_stuck: bool| {
            for _ in 0..ticks {
                for node_id in 1..=4 {
                    world.tick(node_id);
                }
                for node_id in [1, 2, 3, 4].repeat(8) {
                    world.sync(node_id);
                    while (node_id != 1 || !is_stuck) && world.work(node_id) {}
                    // The transfer never ends.
                    sends.append(&mut world.node_mut(node_id).sends);
                    for it in std::mem::take(&mut world.network) {
                        world.deliver(it);
                    }
                }
            }
        };
        run(&mut world, election_ticks, false);
        for elections in stalls {
            if prepares {
                world.step(1, ReplicaEvent::StreamPreparing);
            }
            world.propose(1, "waits");
            run(&mut world, elections * election_ticks, true);
            if prepares {
                world.step(1, ReplicaEvent::StreamPrepared);
            }
            run(&mut world, election_ticks, false);
        }
        leader(&world)
    };
    assert_eq!(leader_after(&[4, 4], false), Some(1));
    assert_eq!(leader_after(&[4, 7], true), Some(1));
    assert_ne!(leader_after(&[1, 7], true), Some(1));
}

#[test]
fn a_member_that_cannot_restore_what_it_receives_asks_ever_less_often() {
    let mut world = World::formed(3);
    world.propose(1, "a");
    world.settle();
    world.snapshot_all();
    world.crash(3);
    world.node_mut(3).store.clear();
    world.restart(3).unwrap();
    let election_ticks = world.node(3).options.node.election_ticks;
    let mut restores = 0;
    for _ in 0..40 * election_ticks {
        live(&mut world, 1, &[], &[3]);
        while let Some(MachineWork::Restore { .. }) = world.node_mut(3).work.pop_front() {
            restores += 1;
            let error = crate::Error::rejected(Code::Corrupted, "a block is damaged");
            world.step(3, ReplicaEvent::StateLost { error, is_begun: false });
        }
    }
    assert_eq!(restores, 3);
    live(&mut world, 10 * election_ticks, &[], &[]);
    assert_eq!(world.applied(3), ["a"]);
}

#[test]
fn a_member_with_a_failed_machine_and_the_longest_log_campaigns_as_the_last_resort() {
    let mut world = World::formed(3);
    let error = crate::Error::unknown(Code::ApplyFailed, "a defect of the program");
    world.step(2, ReplicaEvent::MachineFailed { error });
    world.run(&[&[1, 2, 3]], 30);
    world.propose(1, "reaches only node 2");
    world.run(&[&[1, 2]], 0);
    world.crash(1);
    assert!(world.serves(&[2, 3]));
}

#[test]
fn a_transfer_fails_if_another_node_takes_over() {
    let mut world = World::formed(5);
    world.settle();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TransferLeadership { to: 2, completion, timeout_ticks: 100 });
    // Node 2 asks for votes, and dies before the answers arrive.
    for _ in 0..2 {
        world.sync(2);
        for packet in std::mem::take(&mut world.network) {
            world.deliver(packet);
        }
    }
    world.crash(2);
    world.quiesce();
    world.elect(3);
    let message = &world.outcome(completion).as_ref().unwrap_err().message;
    assert!(message.contains("a node other than 2 took over"), "{message}");
}

fn led_by_preferred_third() -> World {
    let mut world = World::default();
    for node_id in 1..=3 {
        let priority = if node_id == 3 { 5 } else { 0 };
        world.add(options_with(node_id, &[1, 2, 3], |group| group.priority = priority)).unwrap();
    }
    live(&mut world, 30, &[], &[]);
    assert_eq!(leader(&world), Some(3));
    world
}

#[test]
fn offers_to_a_preferred_member_with_a_slow_disk_back_off() {
    let mut world = World::default();
    for id in 1..=3 {
        let set = |it: &mut crate::GroupOptions| it.priority = if id == 3 { 5 } else { 0 };
        world.add(options_with(id, &[1, 2, 3], set)).unwrap();
    }
    world.settle();
    live(&mut world, 30, &[], &[]);
    world.crash(3);
    world.run(&[&[1, 2]], 40);
    world.restart(3).unwrap();
    let is_offering = |world: &mut World, id| {
        let replica = world.node_mut(id).replica.as_mut().unwrap();
        replica.consensus_mut().is_some_and(|it| it.leads() && it.transferee().is_some())
    };
    // Each sync of node 3 takes three ticks, so it is fit after one, and unfit during the next.
    let mut syncing = 0;
    let mut blocked_ticks = 0;
    for now in 0..2000 {
        world.propose(1, "x");
        live(&mut world, 1, &[3], &[]);
        if now % 3 == 0 {
            let node = world.node_mut(3);
            let done: Vec<_> = node.unsynced.drain(..syncing).collect();
            for record in done.iter().flat_map(|it| &it.1) {
                node.durable.apply(record);
            }
            if let Some(it) = done.last() {
                world.step(3, ReplicaEvent::Persisted { number: it.0 });
            }
            syncing = world.node(3).unsynced.len();
        }
        let is_blocked = is_offering(&mut world, 1) || is_offering(&mut world, 2);
        blocked_ticks += u64::from(is_blocked || leader(&world).is_none());
    }
    assert!(blocked_ticks < 200, "no proposal was accepted for {blocked_ticks} of 2000 ticks");
}
