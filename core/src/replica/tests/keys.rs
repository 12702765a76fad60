//! Idempotency keys: what reaches `apply`, and what its caller gets.

use bytes::Bytes;

use super::world::*;
use crate::replica::data::entry::KeyTick;
use crate::replica::*;
use crate::types::error::{Code, Outcome};
use crate::types::ids::{Index, NodeId};

/// With ticks of 100 ms.
const WINDOW_TICKS: u64 = 20;

fn given(id: u128) -> EntryKey {
    EntryKey::given(id)
}

fn formed_with(options: impl Fn(NodeId) -> ReplicaOptions) -> World {
    let mut world = World::default();
    for node_id in 1..=3 {
        world.add(options(node_id)).unwrap();
    }
    world.settle();
    world.elect(1);
    world
}

fn with_limits(keys_max: u64) -> World {
    formed_with(|node_id| {
        options_with(node_id, &[1, 2, 3], |group| {
            group.idempotency_window_ms = 100 * WINDOW_TICKS;
            group.idempotency_keys_max = keys_max;
        })
    })
}

impl World {
    /// Makes the proposals in one step, and lets the group apply them.
    fn propose_keyed<const N: usize>(
        &mut self,
        node_id: NodeId,
        entries: [(&str, EntryKey); N],
    ) -> [u64; N] {
        let mut proposals = Vec::new();
        let calls = entries.map(|(text, key)| {
            let payload = Payload::from(Bytes::copy_from_slice(text.as_bytes()));
            let call = self.call(node_id);
            proposals.push((payload.with_key(Some(key.into())), call));
            call
        });
        self.step(
            node_id,
            ReplicaEvent::Propose { proposals, timeout_ticks: 50, expected_term: None },
        );
        self.quiesce();
        calls
    }

    fn tick_count(&self) -> usize {
        self.node(1).log.lock().unwrap().entries.iter().filter_map(KeyTick::of).count()
    }

    fn index_of(&self, call: u64) -> Index {
        self.outcome(call).as_ref().unwrap().index
    }

    fn assert_all_applied(&self, texts: &[&str]) {
        for node_id in 1..=3 {
            assert_eq!(self.applied(node_id), texts, "on node {node_id}");
        }
    }
}

#[test]
fn a_repetition_gets_the_first_completion_in_the_same_batch_and_on_another_member() {
    let mut world = World::formed(3);
    let long = "b".repeat(100_000);
    let [first, same_batch] = world.propose_keyed(2, [("a", given(1)), (&long, given(1))]);
    let [elsewhere, _] = world.propose_keyed(3, [("c", given(1)), (&long, given(2))]);
    world.assert_all_applied(&["a", &long]);
    for repeated in [same_batch, elsewhere] {
        assert_eq!(world.outcome(repeated).as_ref().ok(), world.outcome(first).as_ref().ok());
    }
    assert_eq!(world.outcome(first).as_ref().unwrap().result, "a");
}

#[test]
fn a_proposal_keeps_its_key_when_a_new_leader_replaces_its_entry() {
    let mut world = World::formed(3);
    world.propose_keyed(1, [("a", given(1))]);
    let call = world.call(2);
    let proposals = vec![(Payload::from(Bytes::from("b")).with_key(Some(given(1).into())), call)];
    world.step(2, ReplicaEvent::Propose { proposals, timeout_ticks: 500, expected_term: None });
    world.crash(1);
    world.run(&[&[2, 3]], 60);
    assert_eq!(world.outcome(call).as_ref().unwrap().result, "a");
    assert_eq!(world.applied(2), ["a"]);
}

#[test]
fn the_leader_appends_a_tick_ahead_of_a_key_and_one_that_frees_it_and_no_other() {
    let mut world = with_limits(10);
    world.propose(2, "a");
    world.run(&[&[1, 2, 3]], 50);
    assert_eq!(world.tick_count(), 0);
    world.propose_keyed(2, [("b", given(1))]);
    world.propose_keyed(1, [("c", given(2))]);
    world.propose(2, "d");
    let keys_bytes = |world: &World| {
        [1, 2, 3].map(|it| world.node(it).replica.as_ref().unwrap().memory().keys_bytes)
    };
    world.run(&[&[1, 2, 3]], WINDOW_TICKS);
    assert_eq!(world.tick_count(), 1);
    assert!(!keys_bytes(&world).contains(&0));
    world.run(&[&[1, 2, 3]], 5 * WINDOW_TICKS);
    assert_eq!(world.tick_count(), 2);
    assert_eq!(keys_bytes(&world), [0; 3]);
}

#[test]
fn a_key_lasts_for_its_window_and_is_then_new_to_a_call_but_bars_a_retry() {
    let mut world = with_limits(10);
    let before = world.status(1).applied_index;
    world.propose_keyed(1, [("a", given(1))]);
    for _ in 0..WINDOW_TICKS {
        world.run(&[&[1, 2, 3]], 1);
        world.propose_keyed(2, [("early", EntryKey { begun_after: before, ..given(1) })]);
    }
    world.assert_all_applied(&["a"]);
    world.run(&[&[1, 2, 3]], WINDOW_TICKS);
    let [retry] = world.propose_keyed(2, [("retry", EntryKey { begun_after: before, ..given(1) })]);
    assert_eq!(world.code(retry), (Code::OutcomeLost, Outcome::Rejected));
    let begun_after = world.status(2).applied_index;
    world.propose_keyed(2, [("new", EntryKey { begun_after, ..given(1) })]);
    world.assert_all_applied(&["a", "new"]);
}

#[test]
fn a_full_table_refuses_new_keys_and_forgets_none_early() {
    let mut world = with_limits(2);
    let [first, _, refused, repeated] = world
        .propose_keyed(2, [("a", given(1)), ("b", given(2)), ("c", given(3)), ("d", given(1))]);
    assert_eq!(world.code(refused), (Code::QuotaExceeded, Outcome::Rejected));
    assert_eq!(world.index_of(repeated), world.index_of(first));
    world.run(&[&[1, 2, 3]], 2 * WINDOW_TICKS);
    world.propose_keyed(3, [("c", given(3))]);
    world.assert_all_applied(&["a", "b", "c"]);
}

#[test]
fn a_generated_key_takes_one_place_and_each_of_its_calls_bars_the_earlier_ones() {
    let mut world = with_limits(1);
    let call = |sequence| EntryKey { sequence, ..given(7) };
    let [.., late, last, repeated] = world.propose_keyed(
        2,
        [("1", call(1)), ("3", call(3)), ("2", call(2)), ("4", call(4)), ("again", call(4))],
    );
    world.assert_all_applied(&["1", "3", "4"]);
    assert_eq!(world.code(late), (Code::OutcomeLost, Outcome::Rejected));
    assert_eq!(world.index_of(repeated), world.index_of(last));
}

#[test]
fn a_snapshot_carries_the_keys_and_their_results_to_a_restart_and_to_a_member_that_lags() {
    for options in [options, on_disk] {
        let mut world = formed_with(|node_id| options(node_id, &[1, 2, 3]));
        world.crash(3);
        world.propose_keyed(1, [("a", given(1))]);
        world.run(&[&[1, 2]], 30);
        for node_id in [1, 2] {
            world.sync_machine(node_id);
        }
        world.snapshot_all();
        world.propose_keyed(1, [("b", given(2))]);
        world.sync_machine(2);
        world.crash(2);
        for node_id in [2, 3] {
            world.restart(node_id).unwrap();
            world.run(&[&[1, 2, 3]], 30);
            let [call, _] = world.propose_keyed(node_id, [("c", given(1)), ("d", given(2))]);
            assert_eq!(world.outcome(call).as_ref().unwrap().result, "a");
        }
        world.assert_all_applied(&["a", "b"]);
    }
}

#[test]
fn a_state_on_disk_whose_stored_keys_are_lost_gets_those_of_another_member() {
    let mut world = World::formed_on_disk(3);
    world.propose_keyed(1, [("a", given(1))]);
    world.sync_machine(3);
    world.snapshot_all();
    world.crash(3);
    world.node_mut(3).store.clear();
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 30);
    let [call] = world.propose_keyed(3, [("b", given(1))]);
    assert_eq!(world.outcome(call).as_ref().unwrap().result, "a");
    world.assert_all_applied(&["a"]);
}

#[test]
fn a_keyed_proposal_is_not_made_and_holds_up_no_other_while_a_member_is_too_old() {
    let mut world = formed_with(|node_id| ReplicaOptions {
        feature_level: if node_id == 3 { 1 } else { 2 },
        ..options(node_id, &[1, 2, 3])
    });
    let [keyed] = world.propose_keyed(2, [("a", given(1))]);
    assert_eq!(world.code(keyed), (Code::NewerFormat, Outcome::Rejected));
    world.propose(2, "b");
    world.quiesce();
    world.crash(3);
    world.node_mut(3).options.feature_level = 2;
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 10);
    world.propose_keyed(2, [("c", given(1))]);
    world.assert_all_applied(&["b", "c"]);
}

#[test]
fn a_group_of_new_members_takes_keys_although_one_has_died_as_it_formed() {
    let mut world = World::of(3);
    world.run_until(|world| (1..=3).all(|it| !world.status(it).formation.is_nil()));
    world.crash(3);
    world.run(&[&[1, 2]], 40);
    let [call] = world.propose_keyed(2, [("a", given(1))]);
    assert!(world.has_succeeded(call));
}

#[test]
fn a_stored_snapshot_of_a_member_in_memory_lets_a_state_on_disk_skip_no_entry() {
    let mut world = formed_with(|node_id| on_disk(node_id, &[1, 2, 3]));
    world.propose_keyed(1, [("first", given(1))]);
    for _ in 0..2 {
        world.sync_machine(3);
        world.snapshot_all();
    }
    world.propose_keyed(1, [("second", given(2))]);
    let index = world.status(3).last_index;
    world.crash(3);
    // It had arrived, but was not restored yet. It does not say which entries the state lacks.
    let applied_index = world.restart_without_machine(3).unwrap();
    let keys = Some(Box::new(StoredKeys { index, ..StoredKeys::default() }));
    world.step(3, ReplicaEvent::MachineOpened { applied_index, keys });
    world.run(&[&[1, 2, 3]], 80);
    assert_eq!(world.applied(3), ["first", "second"]);
}

#[test]
fn a_key_with_other_bytes_is_a_conflict_unless_it_was_stored_below_level_3() {
    let mut world = formed_with(|node_id| ReplicaOptions {
        feature_level: if node_id == 3 { 2 } else { 3 },
        ..options(node_id, &[1, 2, 3])
    });
    let key = |id, digest| given(id).with_digest(digest);
    let [old] = world.propose_keyed(2, [("old", key(1, 1))]);
    world.snapshot_all();
    world.crash(3);
    world.node_mut(3).options.feature_level = 3;
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 30);
    world.propose_keyed(2, [("charge", key(2, 1))]);
    world.snapshot_all();
    world.crash(2);
    world.restart(2).unwrap();
    world.run(&[&[1, 2, 3]], 5);
    let [any, refund] = world.propose_keyed(2, [("any", key(1, 2)), ("refund", key(2, 2))]);
    assert_eq!(world.index_of(any), world.index_of(old));
    assert_eq!(world.code(refund), (Code::IdempotencyConflict, Outcome::Rejected));
    world.assert_all_applied(&["old", "charge"]);
}

#[test]
fn a_snapshot_has_the_results_that_apply_had_yet_to_return_when_it_was_queued() {
    let mut world = with_limits(10);
    let payload = Payload::from(Bytes::from("a")).with_key(Some(given(1).into()));
    let proposals = vec![(payload, world.call(1))];
    world.step(1, ReplicaEvent::Propose { proposals, timeout_ticks: 50, expected_term: None });
    world.settle_without_machines();
    world.snapshot_all();
    world.crash(2);
    world.restart(2).unwrap();
    world.run(&[&[1, 2, 3]], 5);
    let [call] = world.propose_keyed(2, [("a", given(1))]);
    assert_eq!(world.outcome(call).as_ref().unwrap().result, "a");
}

#[test]
fn a_state_on_disk_that_is_behind_its_stored_keys_gets_only_what_they_let_pass() {
    let mut world = formed_with(|node_id| {
        let mut options = on_disk(node_id, &[1, 2, 3]);
        options.group_mut().retained_entries = 5;
        options
    });
    let generated = |sequence| EntryKey { sequence, ..given(7) };
    world.propose_keyed(1, [("a", given(1)); 8]);
    world.propose_keyed(1, [("b", given(2))]);
    let stored = world.node(1).machine.clone();
    let calls = [("c", generated(1)), ("c", generated(1)), ("d", generated(2)), ("a", given(1))];
    world.propose_keyed(1, calls);
    for node_id in 1..=3 {
        world.sync_machine(node_id);
    }
    world.snapshot_all();
    for node_id in 1..=3 {
        // It has stored no index for its last entries.
        world.node_mut(node_id).machine_durable = stored.clone();
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    world.run(&[&[1, 2, 3]], 60);
    let [call] = world.propose_keyed(2, [("a", given(1))]);
    assert!(world.has_succeeded(call));
    world.assert_all_applied(&["a", "b", "c", "d"]);
}

#[test]
fn a_recovery_continues_a_state_on_disk_whose_keys_every_member_has_lost() {
    let mut world = World::formed_on_disk(3);
    world.propose_keyed(1, [("a", given(1))]);
    world.sync_machine(1);
    world.snapshot_all();
    world.propose_keyed(1, [("b", given(2)), ("b", given(2))]);
    world.node_mut(1).store.clear();
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1]], 30);
    world.crash(2);
    world.crash(3);
    let [repeated, new] = world.propose_keyed(1, [("b", given(2)), ("c", given(3))]);
    assert!(world.has_succeeded(repeated) && world.has_succeeded(new));
    assert_eq!(world.applied(1), ["a", "b", "c"]);
    world.crash(1);
    world.restart(1).unwrap();
    assert!(world.serves(&[1]));
}
