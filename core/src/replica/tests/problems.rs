//! What a replica reports about its health, in each role.

use super::leader_transfer::{live, live_losing, machine_fails};
use super::world::{World, learner, options, options_with, space};
use crate::log::LogAdmission;
use crate::replica::{HealthCondition, MachineWork, ReplicaEvent, ReplicaOptions};
use crate::types::change::Change;
use crate::types::error::{Code, Error, Outcome};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::problem::ProblemKind;
use crate::types::status::Role;

fn condition(world: &World, node_id: NodeId) -> HealthCondition {
    world.node(node_id).replica.as_ref().unwrap().condition()
}

fn problems(world: &World, node_id: NodeId) -> String {
    let lines = condition(world, node_id).problems.into_iter().map(|problem| problem.message);
    Vec::from_iter(lines).join("\n")
}

/// The kind and the detail of the only problem.
#[track_caller]
fn only(world: &World, node_id: NodeId) -> (ProblemKind, String) {
    match &condition(world, node_id).problems[..] {
        [problem] => (problem.kind, problem.detail.clone()),
        others => panic!("node {node_id} says: {others:?}"),
    }
}

#[track_caller]
fn assert_says(world: &World, node_id: NodeId, part: &str) {
    let problems = problems(world, node_id);
    assert!(problems.contains(part), "node {node_id} says: {problems}");
}

fn running(count: u64) -> World {
    let mut world = World::formed(count);
    world.propose(1, "a");
    live(&mut world, 30, &[], &[]);
    world
}

#[test]
fn members_under_steady_load_are_healthy_and_each_may_stop() {
    let mut world = running(3);
    for _ in 0..50 {
        world.propose(2, "a");
        live(&mut world, 2, &[3], &[2]);
        for node_id in 1..=3 {
            let expected = HealthCondition {
                can_stop: true,
                failures_tolerated: 1,
                can_progress: true,
                ..HealthCondition::default()
            };
            assert_eq!(condition(&world, node_id), expected);
        }
        live(&mut world, 1, &[], &[]);
    }
}

#[test]
fn a_new_leader_is_not_behind_while_it_applies_its_first_proposals() {
    for count in [1, 3] {
        let mut world = World::of(count);
        world.quiesce();
        world.elect(1);
        world.propose(1, "a");
        world.settle_without_machines();
        assert_eq!(problems(&world, 1), "", "before its first tick");
        world.tick(1);
        assert_eq!(problems(&world, 1), "", "after it");
    }
}

#[test]
fn a_leader_that_commits_nothing_names_the_members_that_hold_it_up_and_its_followers_know() {
    let mut world = running(5);
    world.step(3, space(LogAdmission::Full));
    world.crash(5);
    world.propose(1, "waits");
    live(&mut world, 15, &[4], &[]);
    assert_eq!(
        only(&world, 1).1,
        "this node leads the group, but node 3 has no space for its log; node 4 has a disk that does not answer; \
         node 5 does not answer (its connection is still open)"
    );
    let stall = &condition(&world, 2).problems[0];
    assert_eq!((stall.kind, stall.node_id), (ProblemKind::Stalled, Some(1)));
    live(&mut world, 2, &[], &[]);
    assert_eq!(problems(&world, 1) + &problems(&world, 2), "");
}

#[test]
fn a_member_that_has_restarted_is_not_healthy_before_it_has_caught_up() {
    let mut world = running(3);
    world.crash(3);
    world.propose(1, "missed");
    live(&mut world, 3, &[], &[]);
    let applied_index = world.restart_without_machine(3).unwrap();
    assert_says(&world, 3, "no leader");
    // It gets heartbeats, but no entries.
    world.step(3, space(LogAdmission::Behind));
    live(&mut world, 2, &[], &[]);
    assert_eq!(only(&world, 3).0, ProblemKind::Opening);
    world.step(3, ReplicaEvent::MachineOpened { applied_index, keys: None });
    live(&mut world, 2, &[], &[]);
    assert_eq!(
        only(&world, 3),
        (ProblemKind::Lags, "this node has applied the log up to index 3 of 4".into())
    );
    assert!(!condition(&world, 3).can_progress);
    world.step(3, space(LogAdmission::Admitted));
    live(&mut world, 2, &[], &[]);
    assert_eq!(problems(&world, 3), "");
}

#[test]
fn an_emptied_node_is_healthy_only_once_it_votes() {
    let mut world = running(3);
    world.crash(3);
    live(&mut world, 12, &[], &[]);
    let incarnation = Uuid([33; 16]);
    world.add(ReplicaOptions { incarnation, ..options(3, &[]) }).unwrap();
    assert_says(&world, 3, "waits to be added");
    let peer = PeerIdentity { node_id: 3, incarnation };
    world.step(1, ReplicaEvent::NodeReturned { peer, address: "host3:1".to_string() });
    let mut has_waited_for_its_vote = false;
    for _ in 0..40 {
        live(&mut world, 1, &[], &[]);
        has_waited_for_its_vote |= condition(&world, 3)
            .problems
            .first()
            .is_some_and(|it| it.kind == ProblemKind::Returning);
        assert_eq!(problems(&world, 3).is_empty(), world.status(3).role == Role::Follower);
    }
    assert!(has_waited_for_its_vote && problems(&world, 3).is_empty());
}

#[test]
fn a_learner_notices_that_its_leader_is_gone() {
    let mut world = running(2);
    world.add(options(3, &[])).unwrap();
    world.change(1, vec![learner(3)]);
    live(&mut world, 10, &[], &[]);
    assert_eq!(problems(&world, 3), "");
    world.crash(1);
    world.step(3, ReplicaEvent::ConnectionLost { node_id: 1 });
    live(&mut world, 12, &[], &[]);
    assert_eq!(
        only(&world, 3),
        (ProblemKind::NoLeader, "node 1 at host1:1 has stopped sending heartbeats".into())
    );
    // Without a leader it cannot tell whether a voter still counts on it, from before a demotion.
    assert!(!condition(&world, 3).can_stop && !condition(&world, 2).can_stop);
    live(&mut world, 12, &[], &[]);
    assert_eq!(world.status(3).leader, None, "clients are not sent to a leader that is gone");
    assert_eq!(
        only(&world, 3),
        (ProblemKind::NoLeader, "node 1 at host1:1 has stopped sending heartbeats".into())
    );
}

#[test]
fn a_change_on_a_node_without_a_leader_is_refused_with_the_cause() {
    let mut world = running(2);
    world.add(options(3, &[])).unwrap();
    world.crash(1);
    live(&mut world, 30, &[], &[]);
    for (node_id, cause) in [(2, "node 1 at host1:1 has stopped sending"), (3, "waits to be added")]
    {
        let call = world.change(node_id, vec![learner(4)]);
        live(&mut world, 50, &[], &[]);
        let message = &world.outcome(call).as_ref().unwrap_err().message;
        assert!(message.contains(cause), "{message}");
    }
}

#[test]
fn a_follower_whose_messages_do_not_reach_the_leader_says_why() {
    let mut world = running(3);
    world.step(
        3,
        ReplicaEvent::DialFailures {
            failures: [(1, "no route".to_string())].into(),
            silent: [].into(),
        },
    );
    live_losing(&mut world, 15, &[], &[], &mut |packet| packet.from == 3);
    assert_eq!(only(&world, 3), (ProblemKind::Unheard, "no route".into()));
}

#[test]
fn no_voter_may_stop_while_the_others_are_no_working_majority() {
    let mut world = running(3);
    let can_stop = |world: &World| [1, 2, 3].map(|node_id| condition(world, node_id).can_stop);
    world.step(3, space(LogAdmission::Full));
    live(&mut world, 3, &[], &[]);
    assert_eq!(can_stop(&world), [false, false, true]);
    world.step(3, space(LogAdmission::Admitted));
    for node_id in [2, 3] {
        machine_fails(&mut world, node_id);
    }
    live(&mut world, 3, &[], &[]);
    assert_eq!(can_stop(&world), [false, true, true], "no other member could lead");
}

#[test]
fn a_follower_does_not_allow_its_stop_by_what_it_heard_before_another_member_stopped() {
    let mut world = running(3);
    world.crash(3);
    world.step(2, ReplicaEvent::ConnectionLost { node_id: 3 });
    assert!(!condition(&world, 2).can_stop);
}

#[test]
fn a_forming_group_names_only_the_node_that_is_missing() {
    let mut world = World::of(3);
    world.crash(3);
    live(&mut world, 5, &[], &[]);
    assert_eq!(
        only(&world, 1),
        (
            ProblemKind::Forming,
            "node 3 at host3:1 has not been reached, or has not started this group".into()
        )
    );
}

#[test]
fn a_follower_that_has_lost_only_its_link_to_the_leader_does_not_blame_the_third_member() {
    let mut world = running(3);
    let failures = [(1, "timed out".to_string())].into();
    world.step(3, ReplicaEvent::DialFailures { failures, silent: [].into() });
    let call = world.propose(3, "waits");
    let mut has_reported = false;
    for _ in 0..200 {
        let is_cut = |from, to| from + to == 4;
        live_losing(&mut world, 1, &[], &[], &mut |packet| is_cut(packet.from, packet.to));
        let problems = condition(&world, 3).problems;
        let Some(problem) = problems.iter().find(|it| it.kind == ProblemKind::NoLeader) else {
            continue;
        };
        assert_eq!(problem.detail, "node 1 at host1:1 cannot be reached (timed out)");
        assert_eq!(problem.node_id, Some(1));
        has_reported = true;
    }
    assert!(has_reported && world.is_done(call));
}

#[test]
fn a_call_that_times_out_has_the_problem_that_delays_it() {
    let mut world = running(3);
    for node_id in [1, 2] {
        world.crash(node_id);
    }
    let call = world.propose(3, "waits");
    live(&mut world, 200, &[], &[]);
    let error = world.outcome(call).clone().unwrap_err();
    assert_eq!(error.problem.map(|problem| problem.kind), Some(ProblemKind::NoLeader));
}

#[test]
fn a_failed_machine_is_not_said_to_be_opening() {
    let mut world = running(3);
    machine_fails(&mut world, 3);
    live(&mut world, 30, &[], &[]);
    assert!(world.status(3).warning.is_none(), "{:?}", world.status(3).warning);
    assert_eq!(only(&world, 3), (ProblemKind::GroupFailed, "a defect of the program".into()));
}

#[test]
fn a_snapshot_that_fails_is_a_warning_and_is_repeated_without_new_entries() {
    let mut world = World::default();
    world.add(options_with(1, &[1], |group| group.snapshot_log_bytes = 100)).unwrap();
    world.settle();
    world.propose(1, &"a".repeat(100));
    world.sync(1);
    world.work(1);
    let work = world.node_mut(1).work.pop_front();
    assert!(matches!(work, Some(MachineWork::TakeSnapshot { .. })));
    let result = Err(Error::rejected(Code::SaveFailed, "no memory"));
    world.step(1, ReplicaEvent::SnapshotTaken { result });
    live(&mut world, 20, &[], &[]);
    assert_eq!(
        only(&world, 1),
        (ProblemKind::SnapshotsFail, "the log is not compacted: no memory".into())
    );
    assert_eq!(world.status(1).warning.unwrap().code, Code::SaveFailed);
    live(&mut world, 40, &[], &[]);
    assert_eq!((problems(&world, 1), world.status(1).first_index), (String::new(), 4));
}

#[test]
fn a_change_that_waits_is_shown_with_its_cause_and_has_no_effect_once_it_is_cancelled() {
    let mut world = running(3);
    world.crash(3);
    let request = crate::replica::ChangeRequest::new(vec![Change::remove(2)], 50);
    let call = world.call(1);
    let cancellation = request.cancellation.clone();
    world.step(1, ReplicaEvent::ChangeMembership { request, completion: call });
    live(&mut world, 15, &[], &[]);
    let pending = condition(&world, 1).pending_change;
    assert!(
        pending.starts_with("remove node 2: ")
            && pending.contains("node 3 at host3:1 does not answer"),
        "{pending}"
    );
    cancellation.cancel();
    world.tick(1);
    assert_eq!(
        (world.code(call).1, &*condition(&world, 1).pending_change),
        (Outcome::Rejected, "")
    );
    world.restart(3).unwrap();
    live(&mut world, 20, &[], &[]);
    assert_eq!(world.status(2).role, Role::Follower);
}

#[test]
fn a_member_whose_proposals_wait_for_long_is_not_healthy_although_its_leader_is() {
    let mut world = running(3);
    let call = world.propose(2, "is lost on its way");
    let lose_proposals = |world: &mut World, ticks| {
        for _ in 0..ticks {
            for node_id in 1..=3 {
                world.tick(node_id);
            }
            world.network.retain(|packet| packet.envelope.raft_type().is_some());
            world.quiesce();
        }
    };
    lose_proposals(&mut world, 25);
    assert_eq!(problems(&world, 2), "");
    lose_proposals(&mut world, 20);
    assert_eq!(
        only(&world, 2),
        (ProblemKind::ProposalsWait, "node 1 leads the group, and has not answered yet".into())
    );
    live(&mut world, 10, &[], &[]);
    assert!(world.is_done(call) && problems(&world, 2).is_empty());
}

#[test]
fn a_leader_whose_snapshots_fail_lets_a_member_lead_that_can_send_one() {
    let mut world = World::default();
    for node_id in 1..=3 {
        world
            .add(options_with(node_id, &[1, 2, 3], |group| group.snapshot_log_bytes = 100))
            .unwrap();
    }
    live(&mut world, 5, &[], &[]);
    // At twice the limit, the leader does not let a follower save first.
    world.propose(1, &"a".repeat(200));
    world.settle_without_machines();
    world.work(1);
    world.node_mut(1).work.clear();
    let result = Err(Error::rejected(Code::SaveFailed, "no memory"));
    world.step(1, ReplicaEvent::SnapshotTaken { result });
    // Its offer before the save has begun a cooldown of one election timeout.
    live(&mut world, 15, &[], &[]);
    assert_eq!(world.status(1).role, Role::Follower);
}

fn set_unreadable(world: &World, node_id: NodeId, is_unreadable: bool) {
    world.node(node_id).log.lock().unwrap().is_unreadable = is_unreadable;
}

#[test]
fn a_leader_that_cannot_read_its_log_says_so_and_lets_a_member_lead_that_can() {
    let mut world = World::default();
    for node_id in 1..=3 {
        world.add(options_with(node_id, &[1, 2, 3], |group| group.entry_cache_bytes = 1)).unwrap();
    }
    live(&mut world, 5, &[], &[]);
    world.crash(3);
    world.propose(1, "missed");
    live(&mut world, 5, &[], &[]);
    set_unreadable(&world, 1, true);
    world.restart(3).unwrap();
    live(&mut world, 3, &[], &[]);
    assert_says(&world, 1, "the cable is loose");
    live(&mut world, 60, &[], &[]);
    assert_eq!(world.status(1).role, Role::Follower);
    assert_eq!(world.applied(3), ["missed"]);
    assert_eq!(problems(&world, 1), "", "nothing needs the entries any more");
}

#[test]
fn a_leader_whose_read_hangs_says_so_and_lets_another_member_lead() {
    let mut world = World::formed(3);
    world.step(1, ReplicaEvent::ReadHangs { does_hang: true });
    live(&mut world, 30, &[], &[]);
    assert_says(&world, 1, "reads of the log hang");
    assert_eq!(world.status(1).role, Role::Follower);
    world.step(1, ReplicaEvent::ReadHangs { does_hang: false });
    assert_eq!(problems(&world, 1), "");
}

fn set_slow(world: &World, node_id: NodeId, is_slow: bool) {
    world.node(node_id).log.lock().unwrap().is_slow = is_slow;
}

/// Five voters, of which node 5 is down, and nodes 3 and 4 lack an entry that is not cached. The
/// `slow` nodes do not finish reading it.
fn needing_a_read(slow: &[NodeId]) -> World {
    let mut world = World::default();
    let all = [1, 2, 3, 4, 5];
    for node_id in all {
        world.add(options_with(node_id, &all, |group| group.entry_cache_bytes = 1)).unwrap();
    }
    live(&mut world, 5, &[], &[]);
    for node_id in [3, 4] {
        world.crash(node_id);
    }
    world.propose(1, "missed");
    live(&mut world, 5, &[], &[]);
    for node_id in slow {
        set_slow(&world, *node_id, true);
    }
    for node_id in [3, 4] {
        world.restart(node_id).unwrap();
    }
    live(&mut world, 30, &[], &[]);
    assert_eq!(problems(&world, 1), "", "it still commits");
    world.crash(5);
    world
}

#[test]
fn a_leader_whose_slow_reads_stall_the_group_says_so_and_lets_another_member_lead() {
    let mut world = needing_a_read(&[1]);
    live(&mut world, 60, &[], &[]);
    assert_says(&world, 1, "the log is read too slowly");
    assert!(world.serves(&[1, 2, 3, 4]));
    set_slow(&world, 1, false);
    live(&mut world, 15, &[], &[]);
    assert_eq!(problems(&world, 1), "");
}

#[test]
fn members_that_all_read_slowly_let_one_of_them_finish() {
    let mut world = needing_a_read(&[1, 2]);
    let term = world.status(1).term;
    // A read takes four election timeouts.
    let mut ages = [0, 0];
    for _ in 0..400 {
        for (age, node_id) in ages.iter_mut().zip(1..) {
            *age = if world.node(node_id).reads.is_empty() { 0 } else { *age + 1 };
            if *age == 40 {
                set_slow(&world, node_id, false);
                world.read(node_id);
                set_slow(&world, node_id, true);
                *age = 0;
            }
        }
        live(&mut world, 1, &[], &[]);
    }
    assert_eq!(world.applied(3), ["missed"]);
    assert!(world.status(1).term - term <= 8);
}

#[test]
fn members_that_are_impaired_only_while_they_lead_take_turns_less_and_less_often() {
    let mut world = running(2);
    let term = world.status(1).term;
    let mut led_at = [0, -100];
    for tick in 0..1_000 {
        for (led_at, node_id) in led_at.iter_mut().zip(1..) {
            if world.status(node_id).role == Role::Leader {
                *led_at = tick;
            }
            world.step(node_id, ReplicaEvent::ReadHangs { does_hang: tick - *led_at < 10 });
        }
        live(&mut world, 1, &[], &[]);
    }
    let elections = world.status(1).term - term;
    // Each has cooldowns of 1, 2, 4 and so on.
    assert!((3..=14).contains(&elections), "{elections} in 100 election timeouts");
}

#[test]
fn a_member_whose_log_is_repaired_leads_soon_if_the_group_waits_for_that() {
    for repaired in [1, 2] {
        let mut world = needing_a_read(&[1, 2]);
        for node_id in [1, 2] {
            set_unreadable(&world, node_id, true);
            set_slow(&world, node_id, false);
        }
        live(&mut world, 600, &[], &[]);
        set_unreadable(&world, repaired, false);
        live(&mut world, 100, &[], &[]);
        assert_eq!(world.applied(3), ["missed"]);
    }
}

#[test]
fn a_leader_that_stops_transfers_leadership_although_no_member_can_read_its_log() {
    let mut world = World::formed(3);
    for node_id in [3, 2, 1] {
        world.step(node_id, ReplicaEvent::ReadHangs { does_hang: true });
        live(&mut world, 10, &[], &[]);
    }
    assert_eq!(world.status(1).role, Role::Leader);
    world.step(1, ReplicaEvent::PrepareToStop);
    world.quiesce();
    assert_eq!(world.status(1).role, Role::Follower);
}

#[test]
fn a_state_machine_gets_its_entries_once_the_log_can_be_read_again() {
    let mut world = running(1);
    world.crash(1);
    world.restart(1).unwrap();
    set_unreadable(&world, 1, true);
    live(&mut world, 60, &[], &[]);
    assert_says(&world, 1, "the cable is loose");
    set_unreadable(&world, 1, false);
    live(&mut world, 60, &[], &[]);
    assert_eq!((world.applied(1), problems(&world, 1)), (vec!["a".to_string()], String::new()));
}

#[test]
fn a_voter_that_stops_is_not_counted_although_its_machine_has_failed() {
    let mut world = running(3);
    machine_fails(&mut world, 3);
    live(&mut world, 5, &[], &[]);
    assert!(condition(&world, 2).can_stop);
    world.step(3, ReplicaEvent::PrepareToStop);
    live(&mut world, 5, &[], &[]);
    assert!(!condition(&world, 2).can_stop);
}

pub fn cannot_dial(world: &mut World, from: NodeId, to: &[NodeId]) {
    let failures = to.iter().map(|to| (*to, "connection refused".to_string())).collect();
    world.step(from, ReplicaEvent::DialFailures { failures, silent: [].into() });
}

#[test]
fn voters_that_cannot_connect_to_each_other_are_named_and_tolerate_no_loss_of_the_leader() {
    let mut world = running(3);
    cannot_dial(&mut world, 2, &[3]);
    live(&mut world, 4, &[], &[]);
    assert_eq!([1, 2, 3].map(|node_id| condition(&world, node_id).failures_tolerated), [0; 3]);
    assert_eq!(problems(&world, 2), "", "node 3 may just have restarted");
    live(&mut world, 12, &[], &[]);
    assert_says(&world, 2, "this node cannot connect to node 3 at host3:1 (connection refused)");
    assert_says(&world, 3, "node 2 cannot connect to this node at host3:1");
    assert!(condition(&world, 3).problems.iter().all(|problem| problem.is_warning()));
    let leader = world.node(1).replica.as_ref().unwrap();
    let mut members = leader.members();
    leader.fill_in_progress(&mut members);
    assert!(members[1].problem.starts_with("cannot connect to node 3 at host3:1"), "{members:?}");
    cannot_dial(&mut world, 2, &[]);
    live(&mut world, 4, &[], &[]);
    assert_eq!(problems(&world, 2) + &problems(&world, 3), "");
    assert_eq!(condition(&world, 1).failures_tolerated, 1);
}

#[test]
fn a_broken_link_counts_only_as_far_as_an_election_may_need_it() {
    let mut world = running(5);
    cannot_dial(&mut world, 2, &[3]);
    live(&mut world, 4, &[], &[]);
    assert_eq!(condition(&world, 1).failures_tolerated, 2);
    cannot_dial(&mut world, 2, &[3, 4, 5]);
    live(&mut world, 4, &[], &[]);
    assert_eq!(condition(&world, 1).failures_tolerated, 1);
    world.crash(2);
    cannot_dial(&mut world, 3, &[2]);
    live(&mut world, 30, &[], &[]);
    assert_eq!(problems(&world, 3), "", "a voter that is down is no problem of the others");
}

#[test]
fn saves_for_a_member_are_a_warning_only_while_they_keep_failing() {
    let mut world = running(3);
    let error = Error::rejected(Code::SaveFailed, "no memory");
    for _ in 0..5 {
        world.step(1, ReplicaEvent::StreamFailed { error: error.clone() });
    }
    live(&mut world, 12, &[], &[]);
    assert_eq!(problems(&world, 1), "", "the failures took no time");
    world.step(1, ReplicaEvent::StreamFailed { error });
    live(&mut world, 60, &[], &[]);
    assert_says(&world, 1, "cannot send its state to a member that needs it: no memory");
    live(&mut world, 60, &[], &[]);
    assert_eq!(problems(&world, 1), "");
}

#[test]
fn a_node_that_has_forgotten_its_group_says_so() {
    let mut world = running(3);
    for node_id in 1..=3 {
        world.forget(node_id);
    }
    world.restart(1).unwrap();
    assert_says(&world, 1, "the group was forgotten here");
}

/// Three voters and the learner 55, which shares its bit in the reports of links with node 2.
fn with_colliding_ids() -> World {
    let mut world = running(3);
    for node_id in 4..=55 {
        world.add(options(node_id, &[])).unwrap();
        let added = world.change(1, vec![learner(node_id)]);
        world.run(&[&[1, 2, 3, node_id]], 12);
        assert!(world.has_succeeded(added));
        if node_id < 55 {
            let removed = world.change(1, vec![Change::remove(node_id)]);
            world.run(&[&[1, 2, 3, node_id]], 12);
            assert!(world.has_succeeded(removed));
        }
    }
    assert_eq!(world.status(55).raft_id, 55);
    world
}

#[test]
fn a_voter_that_is_down_is_not_mistaken_for_another() {
    let mut world = with_colliding_ids();
    let promoted = world.change(1, vec![Change::promote(55)]);
    world.run(&[&[1, 2, 3, 55]], 12);
    assert!(world.has_succeeded(promoted));
    for node_id in 1..=3 {
        cannot_dial(&mut world, node_id, &[55]);
    }
    world.run(&[&[1, 2, 3]], 60);
    assert_eq!(problems(&world, 2) + &problems(&world, 3), "");
    world.step(1, ReplicaEvent::Drain { is_drained: true });
    world.run(&[&[1, 2, 3]], 12);
    assert!(world.status(1).leader.is_some_and(|leader| leader.node_id != 1));
}

#[test]
fn a_learner_that_is_down_breaks_no_link_between_voters() {
    let mut world = with_colliding_ids();
    for node_id in 1..=3 {
        cannot_dial(&mut world, node_id, &[55]);
    }
    world.run(&[&[1, 2, 3]], 200);
    let said = problems(&world, 2) + &problems(&world, 3);
    assert_eq!((said.as_str(), condition(&world, 1).failures_tolerated), ("", 1));

    cannot_dial(&mut world, 3, &[2, 55]);
    world.run(&[&[1, 2, 3]], 200);
    assert!(!condition(&world, 1).can_stop, "it hides no broken link either");
}

/// Node 2's store has one outage, as a follower. Meanwhile the leadership moves to node 5 and back
/// up to twice. Two election timeouts after its end, the leader's reads stall the group.
#[test]
fn one_outage_of_a_follower_is_no_relapse() {
    let mut waits = Vec::new();
    for moves in 0..3 {
        let mut world = World::default();
        let all = [1, 2, 3, 4, 5];
        for node_id in all {
            world.add(options_with(node_id, &all, |group| group.entry_cache_bytes = 1)).unwrap();
        }
        live(&mut world, 5, &[], &[]);
        world.step(2, ReplicaEvent::ReadHangs { does_hang: true });
        live(&mut world, 5, &[], &[]);
        for to in [5, 1].repeat(moves) {
            world.elect_by_transfer(to);
            live(&mut world, 5, &[], &[]);
        }
        world.step(2, ReplicaEvent::ReadHangs { does_hang: false });
        for node_id in [3, 4] {
            world.crash(node_id);
        }
        world.propose(1, "missed");
        live(&mut world, 20, &[], &[]);
        set_slow(&world, 1, true);
        world.step(1, ReplicaEvent::ReadHangs { does_hang: true });
        world.crash(5);
        for node_id in [3, 4] {
            world.restart(node_id).unwrap();
        }
        let mut ticks = 0;
        while world.applied(3).is_empty() && ticks < 2000 {
            live(&mut world, 1, &[], &[]);
            ticks += 1;
        }
        waits.push(ticks / 10);
    }
    assert!(waits.iter().all(|wait| *wait < 10), "election timeouts without commits: {waits:?}");
}

/// A single voter is asked for a snapshot, whose save has a limit of 3 s. Returns that call too.
fn begin_save() -> (World, u64) {
    let mut world = World::default();
    world.add(options_with(1, &[1], |group| group.snapshot_transfer_timeout_ms = 3_000)).unwrap();
    live(&mut world, 30, &[], &[]);
    world.propose(1, "saved");
    live(&mut world, 2, &[], &[]);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    (world, completion)
}

#[test]
fn a_save_is_reported_only_while_it_makes_no_progress() {
    let (mut world, completion) = begin_save();
    for _ in 0..5 {
        live(&mut world, 20, &[], &[1]);
        world.step(1, ReplicaEvent::SaveObserved { idle_ms: 0 });
    }
    // The process was paused, and the replica has not ticked meanwhile.
    world.step(1, ReplicaEvent::SaveObserved { idle_ms: 60_000 });
    live(&mut world, 1, &[], &[1]);
    assert!(!world.is_done(completion));
    live(&mut world, 34, &[], &[1]);
    assert_says(&world, 1, "the save of a snapshot has made no progress for 3 s");
    assert_eq!(world.code(completion), (Code::Timeout, Outcome::Unknown));
    live(&mut world, 2, &[], &[]);
    assert_eq!(problems(&world, 1), "");
}

#[test]
fn an_entry_that_does_not_fit_does_not_cause_a_snapshot_after_every_small_one() {
    let mut world = World::default();
    world.add(options_with(1, &[1], |group| group.snapshot_entries = 1_000)).unwrap();
    live(&mut world, 30, &[], &[]);
    let admission = LogAdmission::Admitted;
    let of_refused = LogAdmission::Full;
    world.step(1, ReplicaEvent::Space { admission, of_refused, is_low: true });
    for _ in 0..75 {
        world.propose(1, "small");
        live(&mut world, 1, &[], &[]);
        // The budget of a full disk takes whatever it is offered.
        let held = world.node(1).replica.as_ref().unwrap().held_log();
        if held.bytes() > 0 {
            world.step(1, ReplicaEvent::FreeLog { part: held.first_to_free() });
        }
    }
    assert_eq!(world.node(1).store.len(), 2);
}

/// One tick in which no message reaches node 3.
fn tick_without_reaching_third(world: &mut World) {
    for node_id in 1..=3 {
        world.tick(node_id);
    }
    while (1..=3).any(|id| world.sync(id) | world.work(id)) || !world.network.is_empty() {
        if let Some(packet) = world.network.pop_front().filter(|packet| packet.to != 3) {
            world.deliver(packet);
        }
    }
}

#[test]
fn a_voter_that_is_heard_but_not_reached_does_not_count() {
    let mut world = running(3);
    for _ in 0..20 {
        tick_without_reaching_third(&mut world);
    }
    for tick in 0..60 {
        tick_without_reaching_third(&mut world);
        assert_eq!(condition(&world, 1).failures_tolerated, 0, "at tick {tick}");
        assert!(!condition(&world, 2).can_stop, "at tick {tick}");
    }
}

#[test]
fn a_learner_that_is_heard_but_not_reached_is_not_promoted() {
    let mut world = running(3);
    let demoted = world.change(1, vec![crate::Change::demote(3)]);
    world.run_until(|world| world.has_succeeded(demoted));
    live(&mut world, 10, &[], &[]);
    for _ in 0..40 {
        tick_without_reaching_third(&mut world);
    }
    let promoted = world.change(1, vec![crate::Change::promote(3)]);
    for _ in 0..80 {
        tick_without_reaching_third(&mut world);
    }
    assert!(world.outcome(promoted).is_err());
}

#[test]
fn a_save_that_began_before_a_snapshot_was_lost_does_not_replace_it() {
    let mut world = World::formed(1);
    world.propose(1, "first");
    world.settle();
    world.snapshot_all();
    let snapshot = *world.node(1).store.keys().next().unwrap();
    world.propose(1, "second");
    world.settle();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.step(1, ReplicaEvent::SnapshotDamaged { snapshot });
    while !world.is_done(completion) {
        assert!(world.work(1));
    }
    assert_says(&world, 1, "is damaged or gone");
    world.settle();
    assert_eq!(problems(&world, 1), "");
}

#[test]
fn the_only_voter_that_has_its_state_durably_may_neither_stop_nor_be_removed() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    world.snapshot_all();
    let can_stop = |world: &World| {
        [1, 2, 3].map(|id| world.node(id).replica.as_ref().unwrap().condition().can_stop)
    };
    for (node_id, expected) in [(1, [false, true, true]), (2, [false; 3])] {
        world.step(node_id, ReplicaEvent::AuditFails { does_fail: true });
        live(&mut world, 5, &[], &[]);
        assert_eq!(can_stop(&world), expected);
    }
    let removal = world.change(1, vec![crate::Change::remove(3)]);
    live(&mut world, 100, &[], &[]);
    let error = world.outcome(removal).clone().unwrap_err();
    assert!(error.message.contains("node 3 may have the last usable snapshot"), "{error}");
}

#[test]
fn a_voter_that_is_down_does_not_count_as_the_one_that_keeps_a_snapshot() {
    let mut world = World::formed(4);
    world.propose(1, "kept");
    world.settle();
    world.snapshot_all();
    world.crash(4);
    for node_id in 1..=2 {
        world.step(node_id, ReplicaEvent::AuditFails { does_fail: true });
    }
    let removal = world.change(1, vec![crate::Change::remove(3)]);
    live(&mut world, 100, &[], &[]);
    let error = world.outcome(removal).clone().unwrap_err();
    assert!(error.message.contains("node 3 may have the last usable snapshot"), "{error}");
}

#[test]
fn a_slow_state_machine_does_not_hide_that_a_voter_has_lost_its_snapshot() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    world.snapshot_all();
    for node_id in 2..=3 {
        world.step(node_id, ReplicaEvent::AuditFails { does_fail: true });
    }
    live(&mut world, 5, &[], &[]);
    let removal = world.change(1, vec![crate::Change::remove(1)]);
    world.propose(1, "slow");
    live(&mut world, 100, &[], &[2, 3]);
    let error = world.outcome(removal).clone().unwrap_err();
    assert!(error.message.contains("node 1 may have the last usable snapshot"), "{error}");
}

#[test]
fn a_learner_that_has_the_last_snapshot_may_neither_stop_nor_be_removed() {
    let mut world = World::formed(4);
    world.change(1, vec![crate::Change::demote(3)]);
    live(&mut world, 20, &[], &[]);
    world.snapshot_all();
    // A voter that is down is not known to have one.
    world.crash(4);
    for node_id in 1..=2 {
        world.step(node_id, ReplicaEvent::AuditFails { does_fail: true });
    }
    live(&mut world, 30, &[], &[]);
    assert!(!world.node(3).replica.as_ref().unwrap().condition().can_stop);
    let removal = world.change(1, vec![crate::Change::remove(3)]);
    live(&mut world, 100, &[], &[]);
    let error = world.outcome(removal).clone().unwrap_err();
    assert!(error.message.contains("node 3 may have the last usable snapshot"), "{error}");
}

/// Node 3 seems fit whenever it has nothing to apply.
#[test]
fn a_preferred_member_whose_machine_keeps_getting_stuck_does_not_keep_taking_over() {
    let mut world = World::default();
    let all = [1, 2, 3];
    for node_id in all {
        let priority = i64::from(node_id == 3);
        world.add(options_with(node_id, &all, |group| group.priority = priority)).unwrap();
    }
    live(&mut world, 60, &[], &[]);
    assert_eq!(world.status(1).leader.map(|leader| leader.node_id), Some(3));
    let mut term_after_a_round = || {
        world.propose(1, "slow");
        live(&mut world, 30, &[], &[3]);
        live(&mut world, 40, &[], &[]);
        world.status(1).term
    };
    let terms: Vec<u64> = (0..12).map(|_| term_after_a_round()).collect();
    assert!(terms[0] < terms[1] && terms[11] - terms[6] <= 2, "{terms:?}");

    for node_id in [1, 2] {
        world.step(node_id, ReplicaEvent::Drain { is_drained: true });
    }
    live(&mut world, 30, &[], &[]);
    assert_eq!(world.status(1).leader.map(|leader| leader.node_id), Some(3), "a drain prevails");
}
