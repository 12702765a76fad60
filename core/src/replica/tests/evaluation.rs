//! Requests, effects, the leader's time and the alarm. `Machine::evaluate` in `world.rs` says what
//! each request does.

use bytes::Bytes;

use super::leader_transfer::machine_fails;
use super::world::*;
use crate::log::LogAdmission;
use crate::options::GroupOptions;
use crate::replica::*;
use crate::types::error::{Code, Error, Outcome};
use crate::types::ids::{Index, NodeId};
use crate::types::status::Role;

const ALL: &[NodeId] = &[1, 2, 3];
const FAILED: (Code, Outcome) = (Code::EvaluateFailed, Outcome::Rejected);

fn formed_with(count: u64, change: impl Fn(&mut ReplicaOptions)) -> World {
    let initial = Vec::from_iter(1..=count);
    let mut world = World::default();
    for node_id in &initial {
        let mut options = options(*node_id, &initial);
        change(&mut options);
        world.add(options).unwrap();
    }
    world.settle();
    world.elect(1);
    world
}

fn evaluating(count: u64) -> World {
    formed_with(count, |options| options.evaluates_from = Some(0))
}

fn given(id: u128, digest: u64) -> Option<EntryKey> {
    Some(EntryKey::given(id).with_digest(digest))
}

impl World {
    /// Makes the requests in one step, with a long timeout.
    fn request<const N: usize>(
        &mut self,
        node_id: NodeId,
        requests: [(&str, Option<EntryKey>); N],
    ) -> [u64; N] {
        let mut proposals = Vec::new();
        let calls = requests.map(|(text, key)| {
            let payload = Payload::from(Bytes::copy_from_slice(text.as_bytes()));
            let call = self.call(node_id);
            proposals.push((payload.with_key(key.map(Box::new)), call));
            call
        });
        let event = ReplicaEvent::Propose { proposals, timeout_ticks: 1_000, expected_term: None };
        self.step(node_id, event);
        calls
    }

    fn plain<const N: usize>(&mut self, node_id: NodeId, texts: [&str; N]) -> [u64; N] {
        self.request(node_id, texts.map(|text| (text, None)))
    }

    fn result(&self, call: u64) -> &str {
        str::from_utf8(&self.outcome(call).as_ref().unwrap().result).unwrap()
    }

    fn is_evaluating(&self, node_id: NodeId) -> bool {
        matches!(self.node(node_id).work.front(), Some(MachineWork::Evaluate { .. }))
    }

    /// Runs until a node has a batch to evaluate, and takes that away from it. Returns the node.
    fn hold_evaluation(&mut self) -> (NodeId, MachineWork) {
        let find = |world: &World| world.nodes.keys().copied().find(|it| world.is_evaluating(*it));
        self.run_until(|world| find(world).is_some());
        let node_id = find(self).unwrap();
        (node_id, self.node_mut(node_id).work.pop_front().unwrap())
    }

    fn assert_states(&self, nodes: &[NodeId], effects: &[&str]) {
        for node_id in nodes {
            assert_eq!(self.applied(*node_id), effects, "on node {node_id}");
        }
    }
}

#[test]
fn the_requests_of_all_members_become_one_effect_and_each_caller_gets_its_own_result() {
    let mut world = evaluating(3);
    let [first] = world.plain(1, ["a"]);
    let [of_two, refused] = world.plain(2, ["b", "no"]);
    let [of_three] = world.plain(3, ["c"]);
    world.quiesce();
    assert_eq!([first, of_two, of_three].map(|it| world.result(it)), ["a@0", "b@1", "c@1"]);
    let refusal = world.outcome(refused).as_ref().unwrap_err();
    assert_eq!((refusal.code, &*refusal.message), (Code::EntryRefused, "no@1"));
    world.assert_states(ALL, &["a@0", "b@1,c@1"]);
}

#[test]
fn no_answer_of_a_leader_that_is_cut_off_reaches_a_caller() {
    for request in ["a", "read", "no", "fail"] {
        let mut world = evaluating(3);
        let [call] = world.plain(1, [request]);
        world.run(&[&[1], &[2, 3]], 60);
        assert!(!world.is_done(call), "{request}");
        world.plain(2, ["b"]);
        world.run(&[&[1], &[2, 3]], 5);
        world.run(&[ALL], 30);
        let answer = world.outcome(call).clone();
        let answer = answer.map_or_else(|it| it.message.into(), |it| it.result);
        let expected =
            if request == "fail" { "as requested".into() } else { format!("{request}@1") };
        assert_eq!(answer, expected);
    }
}

#[test]
fn requests_that_are_not_answered_come_again_in_their_order() {
    let mut world = evaluating(3);
    let calls = world.plain(2, ["a", "last", "last", "b"]);
    world.quiesce();
    assert_eq!(calls.map(|it| world.result(it)), ["a@0", "last@0", "last@1", "b@2"]);
}

#[test]
fn a_request_that_fails_is_rejected_alone_and_keeps_its_key() {
    let mut world = evaluating(3);
    let [a, b, failed, c] =
        world.request(2, [("a", None), ("b", None), ("fail", given(1, 1)), ("c", None)]);
    world.quiesce();
    assert_eq!(world.code(failed), FAILED);
    assert!(!world.outcome(failed).as_ref().unwrap_err().retriable());
    assert!([a, b, c].iter().all(|call| world.has_succeeded(*call)));
    let [again] = world.request(3, [("d", given(1, 2))]);
    world.quiesce();
    assert!(world.has_succeeded(again));
}

#[test]
fn a_batch_that_is_too_large_is_divided_and_a_single_request_is_rejected() {
    let mut world = evaluating(3);
    let calls = world.plain(1, ["large", "large"]);
    world.quiesce();
    assert_eq!(calls.map(|it| world.result(it)), ["large@0", "large@1"]);

    let mut world = formed_with(3, |options| {
        options.evaluates_from = Some(0);
        options.group_mut().proposal_bytes_max = 1 << 10;
    });
    let [large, small] = world.plain(2, ["large", "a"]);
    world.quiesce();
    assert_eq!(world.code(large), (Code::TooLarge, Outcome::Rejected));
    assert_eq!(world.result(small), "a@0");
}

#[test]
fn a_key_is_evaluated_once_also_within_a_batch_and_belongs_to_its_first_call() {
    let mut world = evaluating(3);
    let requests =
        [("a", given(1, 1)), ("a", given(1, 1)), ("b", given(1, 2)), ("no", given(2, 3))];
    let [first, repeated, other, _] = world.request(2, requests);
    world.quiesce();
    assert_eq!(world.outcome(repeated).as_ref().unwrap(), world.outcome(first).as_ref().unwrap());
    assert_eq!(world.code(other), (Code::IdempotencyConflict, Outcome::Rejected));

    world.snapshot_all();
    world.crash(3);
    world.restart(3).unwrap();
    world.run(&[ALL], 5);
    let [repeated, refused] = world.request(3, [("a", given(1, 1)), ("no", given(2, 3))]);
    world.quiesce();
    assert_eq!(world.result(repeated), "a@0");
    assert_eq!(world.outcome(refused).as_ref().unwrap_err().message, "no@1");
    world.assert_states(ALL, &["a@0"]);
}

#[test]
fn the_keys_of_one_batch_count_towards_the_limit() {
    let mut world = formed_with(3, |options| {
        options.evaluates_from = Some(0);
        options.group_mut().idempotency_keys_max = 2;
    });
    let [.., third] =
        world.request(1, [("a", given(1, 1)), ("b", given(2, 1)), ("c", given(3, 1))]);
    world.quiesce();
    assert_eq!(world.code(third), (Code::QuotaExceeded, Outcome::Rejected));
    world.assert_states(ALL, &["a@0,b@0"]);
}

#[test]
fn an_effect_is_not_appended_after_its_leader_has_lost_and_regained_its_place() {
    let mut world = evaluating(3);
    let [call] = world.plain(3, ["a"]);
    world.hold_evaluation();
    world.elect_by_transfer(2);
    world.run(&[ALL], 5);
    assert_eq!(world.result(call), "a@0");
    world.elect_by_transfer(1);
    let [next] = world.plain(3, ["b"]);
    world.quiesce();
    let stale = crate::machine::Evaluation::new(vec![Ok("a@0".into())], "a@0");
    world.step(1, ReplicaEvent::Evaluated { result: Ok(stale) });
    world.quiesce();
    assert_eq!(world.result(next), "b@1");
    world.assert_states(ALL, &["a@0", "b@1"]);
}

#[test]
fn a_batch_is_evaluated_again_if_the_log_grows_meanwhile() {
    let mut world = evaluating(3);
    let [call] = world.plain(2, ["a"]);
    let (_, held) = world.hold_evaluation();
    world.change(1, vec![learner(4)]);
    world.quiesce();
    let last_index = world.status(1).last_index;
    world.node_mut(1).work.push_back(held);
    world.work(1);
    assert!(world.is_evaluating(1) && world.status(1).last_index == last_index);
    world.quiesce();
    assert_eq!(world.result(call), "a@0");
}

#[test]
fn a_leader_whose_evaluate_hangs_rejects_the_batch_and_hands_over() {
    let mut world = evaluating(3);
    let hung = world.plain(2, ["a", "b"]);
    let (_, held) = world.hold_evaluation();
    let [waiting] = world.plain(3, ["c"]);
    let timeout_ticks = GroupOptions::default().evaluate_timeout_ms / 100;
    for tick in 0..timeout_ticks + 30 {
        assert_eq!(world.is_done(hung[0]), tick > timeout_ticks);
        world.step(1, ReplicaEvent::EvaluationObserved);
        world.run(&[ALL], 1);
    }
    assert_eq!(hung.map(|call| world.code(call)), [FAILED; 2]);
    assert_ne!(world.status(1).role, Role::Leader);
    assert_eq!(world.result(waiting), "c@0");
    world.node_mut(1).work.push_back(held);
    world.run(&[ALL], 5);
    world.assert_states(ALL, &["c@0"]);
}

#[test]
fn a_request_is_not_sent_to_a_third_leader_after_two_have_died_with_it() {
    let kill: fn(&mut World, NodeId) = World::crash;
    for die in [kill, machine_fails] {
        let mut world = formed_with(5, |options| {
            options.evaluates_from = Some(0);
            options.group_mut().priority = -(options.node.node_id as i64);
        });
        let [call] = world.plain(5, ["a"]);
        for _ in 0..2 {
            let (leader, _) = world.hold_evaluation();
            assert_ne!(leader, 5);
            die(&mut world, leader);
        }
        world.run_until(|world| world.is_done(call));
        assert_eq!(world.code(call), FAILED);
        world.assert_states(&[5], &[]);
    }
}

#[test]
fn transfers_of_the_leadership_do_not_count_as_deaths() {
    let mut world = evaluating(5);
    let [call] = world.plain(5, ["a"]);
    for next in [2, 3, 4] {
        let (leader, _) = world.hold_evaluation();
        let completion = world.call(leader);
        let transfer = ReplicaEvent::TransferLeadership { to: next, completion, timeout_ticks: 50 };
        world.step(leader, transfer);
    }
    world.run_until(|world| world.is_done(call));
    assert_eq!(world.result(call), "a@0");
}

#[test]
fn the_members_that_a_client_has_lost_count_as_deaths_only_if_as_many_terms_have_passed() {
    let mut world = evaluating(3);
    let begun_after = world.status(1).applied_index;
    let attempt = |world: &mut World, id| {
        let key = EntryKey { begun_after, lost_members: 2, ..EntryKey::given(id) };
        let [call] = world.request(3, [("a", Some(key))]);
        world.quiesce();
        call
    };
    world.elect_by_transfer(2);
    let call = attempt(&mut world, 1);
    assert!(world.has_succeeded(call));
    world.elect_by_transfer(1);
    let call = attempt(&mut world, 2);
    assert_eq!(world.code(call), FAILED);
}

#[test]
fn a_request_that_returns_before_its_second_leader_is_replaced_reaches_no_third() {
    let mut world = evaluating(3);
    let begun_after = world.status(1).applied_index;
    world.elect_by_transfer(2);
    let key = EntryKey { begun_after, lost_members: 2, ..EntryKey::given(1) };
    super::leader_transfer::machine_fails(&mut world, 2);
    world.network.clear();
    let [call] = world.request(3, [("a", Some(key))]);
    world.run(&[&[1, 2, 3]], 60);
    assert_eq!(world.code(call), FAILED);
}

#[test]
fn a_full_disk_refuses_the_batch_and_later_requests_are_served() {
    let mut world = evaluating(3);
    let [own] = world.plain(1, ["a"]);
    let [forwarded] = world.plain(2, ["b"]);
    world.settle_without_machines();
    world.step(1, space(LogAdmission::Full));
    world.step(1, space(LogAdmission::Admitted));
    world.quiesce();
    for call in [own, forwarded] {
        assert_eq!(world.code(call), (Code::NoSpace, Outcome::Rejected));
    }
    let [call] = world.plain(2, ["c"]);
    world.hold_evaluation();
    world.step(1, ReplicaEvent::Evaluated { result: Err(Error::rejected(Code::NoSpace, "")) });
    let [next] = world.plain(3, ["d"]);
    world.quiesce();
    assert_eq!(world.code(call), (Code::NoSpace, Outcome::Rejected));
    assert_eq!(world.result(next), "d@0");
}

/// The leader applies "poison" and two effects after it. The others fail, and the group skips it.
fn skip_poison(world: &mut World) -> Index {
    world.plain(1, ["before"]);
    world.settle();
    world.plain(1, ["poison"]);
    world.work(1);
    world.settle_without_machines();
    let index = world.status(1).last_index;
    machine_fails(world, 2);
    machine_fails(world, 3);
    for request in [("a", given(1, 1)), ("read", None), ("b", None)] {
        let [call] = world.request(1, [request]);
        world.quiesce();
        assert!(world.has_succeeded(call));
    }
    world.settle();
    let log = world.node(1).replica.as_ref().unwrap().committed_log().unwrap();
    assert_eq!(log.count_effects_after(index).unwrap(), 2);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    world.settle();
    assert!(world.has_succeeded(completion));
    index
}

#[test]
fn skipping_an_effect_voids_those_that_were_computed_from_it() {
    let mut world = evaluating(3);
    skip_poison(&mut world);
    for node_id in [2, 3] {
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    world.run(&[ALL], 100);
    let [repeated, after] = world.request(2, [("a", given(1, 1)), ("after", None)]);
    world.run(&[ALL], 30);
    assert_eq!(world.code(repeated), (Code::ApplyFailed, Outcome::Rejected));
    assert_eq!(world.result(after), "after@1");
    world.assert_states(ALL, &["before@0", "after@1"]);
}

#[test]
fn a_wake_up_that_a_skip_has_voided_is_due_again() {
    let mut world = evaluating(3);
    world.plain(1, ["poison"]);
    world.work(1);
    world.settle_without_machines();
    let index = world.status(1).last_index;
    machine_fails(&mut world, 2);
    machine_fails(&mut world, 3);
    for node_id in ALL {
        world.node_mut(*node_id).time_ms = 500;
        world.node_mut(*node_id).wake_at_ms = Some(500);
    }
    world.run(&[ALL], 3);
    world.assert_states(&[1], &["poison@0", "@1"]);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    world.settle();
    for node_id in ALL {
        world.crash(*node_id);
    }
    for node_id in [2, 3] {
        world.restart(node_id).unwrap();
    }
    world.run(&[&[2, 3]], 100);
    world.assert_states(&[2, 3], &["@0"]);
}

#[test]
fn a_recovery_from_a_state_with_a_skipped_effect_voids_the_effects_of_other_states() {
    let mut world = evaluating(3);
    world.plain(1, ["before"]);
    world.settle();
    world.plain(1, ["poison"]);
    world.work(1);
    world.settle_without_machines();
    let index = world.status(1).last_index;
    machine_fails(&mut world, 2);
    machine_fails(&mut world, 3);
    world.snapshot_all();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    world.settle();
    for node_id in [2, 3] {
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    world.run(&[&[2, 3]], 60);
    let [call] = world.plain(2, ["after"]);
    world.run(&[&[2, 3]], 10);
    assert_eq!(world.result(call), "after@1");
    let last_index = world.outcome(call).as_ref().unwrap().index;
    // Node 1 gets the entries, but no state.
    for _ in 0..5 {
        world.tick(2);
        world.tick(3);
        world.settle_without_machines();
    }
    assert!(world.node(1).durable.recovered().last_index >= last_index);
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1]], 30);
    world.assert_states(&[1], &["before@0", "poison@1"]);
}

#[test]
fn a_program_adopts_evaluate_with_the_version_that_all_members_have() {
    let mut world = World::formed(3);
    for node_id in [3, 2, 1] {
        world.crash(node_id);
        let options = &mut world.node_mut(node_id).options;
        options.evaluates_from = Some(1);
        options.group_mut().machine_version = 1;
        world.restart(node_id).unwrap();
        for _ in 0..60 {
            world.plain(node_id, ["a"]);
            world.run(&[ALL], 1);
        }
    }
    let machine = &world.node(1).machine;
    let is_effect = machine.entries.iter().map(|(_, data)| data.contains(&b'@'));
    assert!(is_effect.eq(machine.versions.iter().map(|version| *version == 1)));
    assert_eq!((machine.versions.first(), machine.versions.last()), (Some(&0), Some(&1)));
}

#[test]
fn a_witness_of_level_2_holds_back_the_version_with_effects_and_not_the_proposals() {
    let mut world = formed_with(3, |options| {
        if options.node.node_id == 3 {
            options.feature_level = 2;
            *options.group_mut() =
                GroupOptions { witness: true, ..(*options.group).clone() }.for_its_kind();
        }
    });
    for node_id in [2, 1] {
        world.crash(node_id);
        let options = &mut world.node_mut(node_id).options;
        options.evaluates_from = Some(1);
        options.group_mut().machine_version = 1;
        world.restart(node_id).unwrap();
        world.run(&[ALL], 80);
    }
    let [command] = world.plain(2, ["a"]);
    world.settle();
    assert_eq!(world.result(command), "a");
    world.crash(3);
    world.node_mut(3).options.feature_level = 3;
    world.restart(3).unwrap();
    world.run(&[ALL], 80);
    let [request] = world.plain(2, ["b"]);
    world.settle();
    assert_eq!(world.result(request), "b@1");
}

#[test]
fn an_entry_has_the_time_of_the_leader_on_all_members_and_none_below_level_3() {
    for (feature_level, evaluates_from, time_ms) in [(3, None, 7), (3, Some(0), 7), (2, None, 0)] {
        let mut world = formed_with(3, |options| {
            options.evaluates_from = evaluates_from;
            options.feature_level = if options.node.node_id == 3 { feature_level } else { 3 };
        });
        world.node_mut(1).time_ms = 7;
        world.node_mut(2).time_ms = 3_600_007;
        for (node_id, text) in [(1, "a"), (2, "b"), (2, &"long".repeat(10_000))] {
            world.plain(node_id, [text]);
            world.quiesce();
        }
        for node_id in ALL {
            assert_eq!(world.node(*node_id).machine.times_ms, [time_ms; 3]);
        }
    }
}

#[test]
fn the_alarm_is_served_once_by_the_clock_of_whichever_member_leads() {
    for (evaluates_from, woken) in [(None, ""), (Some(0), "@0")] {
        let mut world = formed_with(3, |options| options.evaluates_from = evaluates_from);
        let set_clocks = |world: &mut World, nodes: &[NodeId], time_ms| {
            for node_id in nodes {
                world.node_mut(*node_id).time_ms = time_ms;
            }
            world.run(&[ALL], 3);
        };
        for node_id in ALL {
            world.node_mut(*node_id).wake_at_ms = Some(500);
        }
        set_clocks(&mut world, &[1], 499);
        set_clocks(&mut world, &[3], 9_000);
        world.assert_states(ALL, &[]);
        set_clocks(&mut world, &[2], 500);
        world.elect_by_transfer(2);
        world.elect_by_transfer(3);
        world.run(&[ALL], 30);
        world.assert_states(ALL, &[woken]);
        assert_eq!(world.node(1).machine.times_ms, [500]);
    }
}
