//! Effects, times and keys, when other mechanisms begin or fail at the same moment.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::leader_transfer::machine_fails;
use super::random::Chance;
use super::world::*;
use crate::machine::MachineKind;
use crate::options::GroupOptions;
use crate::replica::*;
use crate::types::charter::{Charter, Site};
use crate::types::error::{Code, Outcome};
use crate::types::ids::{Index, NodeId};

const ALL: &[NodeId] = &[1, 2, 3];

fn formed_with(change: impl Fn(&mut ReplicaOptions)) -> World {
    let mut world = World::default();
    for node_id in ALL {
        let mut options = options(*node_id, ALL);
        change(&mut options);
        world.add(options).unwrap();
    }
    world.settle();
    world.elect(1);
    world
}

fn evaluating(machine_kind: MachineKind) -> World {
    formed_with(|options| {
        options.evaluates_from = Some(0);
        options.machine_kind = machine_kind;
    })
}

fn key(id: u128) -> Option<EntryKey> {
    Some(EntryKey::given(id).with_digest(1))
}

fn ask(world: &mut World, node_id: NodeId, text: &str, key: Option<EntryKey>) -> u64 {
    let payload = Payload::from(Bytes::copy_from_slice(text.as_bytes()));
    let call = world.call(node_id);
    let proposals = vec![(payload.with_key(key.map(Box::new)), call)];
    let event = ReplicaEvent::Propose { proposals, timeout_ticks: 1_000, expected_term: None };
    world.step(node_id, event);
    call
}

/// Each effect names the number of entries in the state from which it was computed.
fn assert_effects_fit(world: &World, node_id: NodeId) {
    let applied = world.applied(node_id);
    for (count, effect) in applied.iter().enumerate() {
        assert!(effect.ends_with(&format!("@{count}")), "node {node_id} has {applied:?}");
    }
}

/// Runs all nodes. `evaluate` hangs if `is_bad` says so of a request. Returns the nodes that hang.
fn run_with_bad_request(
    world: &mut World,
    ticks: u64,
    is_bad: fn(&Bytes) -> bool,
    mut hit: BTreeSet<NodeId>,
) -> BTreeSet<NodeId> {
    for _ in 0..ticks {
        for &node_id in ALL {
            if hit.contains(&node_id) {
                world.step(node_id, ReplicaEvent::EvaluationObserved);
            }
            world.tick(node_id);
        }
        for _ in 0..20 {
            for &node_id in ALL {
                world.sync(node_id);
                world.read(node_id);
                if let Some(MachineWork::Evaluate { batch }) = world.node(node_id).work.front()
                    && batch.requests.iter().any(is_bad)
                {
                    hit.insert(node_id);
                }
                if !hit.contains(&node_id) {
                    world.work(node_id);
                }
            }
            while let Some(packet) = world.network.pop_front() {
                world.deliver(packet);
            }
        }
    }
    hit
}

#[test]
fn a_request_of_a_caller_that_hangs_costs_one_member() {
    let mut world = evaluating(MachineKind::InMemory);
    ask(&mut world, 2, "bad", None);
    let hit = run_with_bad_request(&mut world, 400, |it| it == "bad", BTreeSet::new());
    assert_eq!(hit.len(), 1, "{hit:?}");
}

#[test]
fn a_leader_rejects_a_slow_batch_before_it_hands_over() {
    let mut world = evaluating(MachineKind::InMemory);
    world.run(&[ALL], 3);
    let call = ask(&mut world, 1, "slow", None);
    let replica = world.node_mut(1).replica.as_mut().unwrap();
    for _ in 0..100 {
        replica.step(ReplicaEvent::EvaluationObserved);
    }
    // No drain lies between the last of those and the tick.
    world.tick(1);
    world.run(&[ALL], 40);
    assert_eq!(world.code(call), (Code::EvaluateFailed, Outcome::Rejected));
}

#[test]
fn a_wake_up_that_hangs_does_not_stop_every_member() {
    let mut world = evaluating(MachineKind::InMemory);
    for node_id in ALL {
        world.node_mut(*node_id).wake_at_ms = Some(5);
        world.node_mut(*node_id).time_ms = 5;
    }
    let hit = run_with_bad_request(&mut world, 400, Bytes::is_empty, BTreeSet::new());
    assert_eq!(hit.len(), 2, "{hit:?}");
    let healthy = 6 - hit.iter().sum::<NodeId>();
    let call = ask(&mut world, healthy, "a", None);
    run_with_bad_request(&mut world, 5, Bytes::is_empty, hit);
    assert!(world.has_succeeded(call));
    world.run(&[ALL], 100);
    assert_eq!(world.applied(healthy), ["a@0", "@1"]);
}

#[test]
fn a_request_that_hangs_is_rejected_even_if_a_snapshot_is_asked_for_meanwhile() {
    let mut world = evaluating(MachineKind::InMemory);
    ask(&mut world, 2, "a", None);
    world.settle();
    ask(&mut world, 2, "bad", None);
    let hit = run_with_bad_request(&mut world, 2, |it| it == "bad", BTreeSet::new());
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    let hit = run_with_bad_request(&mut world, 400, |it| it == "bad", hit);
    assert_eq!(hit.len(), 1, "{hit:?}");
}

#[test]
fn the_first_entry_of_a_group_of_a_catalog_has_the_time() {
    let site = |node_id: NodeId| Site {
        node_id,
        incarnation: [node_id as u8; 16],
        address: format!("host{node_id}:1"),
    };
    let founders = (1..=3).map(site).collect();
    let charter = Charter { generation: 5, founders, ..Charter::default() };
    let mut world = World::default();
    for &node_id in ALL {
        let charter = Some(charter.clone().into());
        let options = ReplicaOptions { charter, catalog_feature_level: 3, ..options(node_id, &[]) };
        world.add(options).unwrap();
        world.node_mut(node_id).time_ms = 7;
    }
    ask(&mut world, 1, "first", None);
    world.run(&[ALL], 40);
    ask(&mut world, 1, "later", None);
    world.settle();
    assert_eq!(world.node(1).machine.times_ms, [7, 7]);
}

/// Node 1 applies "poison", and the others fail at it.
fn apply_poison(world: &mut World) -> Index {
    ask(world, 1, "poison", None);
    world.work(1);
    world.settle_without_machines();
    machine_fails(world, 2);
    machine_fails(world, 3);
    world.quiesce();
    world.status(1).last_index
}

fn skip(world: &mut World, index: Index) {
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    world.settle();
    assert!(world.has_succeeded(completion));
}

#[test]
fn a_recovery_with_a_skipped_effect_does_not_reject_a_call_from_before_it() {
    let mut world = evaluating(MachineKind::InMemory);
    ask(&mut world, 1, "before", key(1));
    world.settle();
    let index = apply_poison(&mut world);
    world.snapshot_all();
    skip(&mut world, index);
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1]], 30);
    let repeated = ask(&mut world, 1, "before", key(1));
    world.run(&[&[1]], 5);
    assert_eq!(world.applied(1), ["before@0", "poison@1"]);
    assert_eq!(world.outcome(repeated).as_ref().unwrap().result, "before@0");
}

#[test]
fn a_power_cut_after_a_recovery_with_a_skipped_effect_applies_no_effect_to_another_state() {
    let mut world = evaluating(MachineKind::OnDisk);
    ask(&mut world, 1, "before", None);
    world.settle();
    let index = apply_poison(&mut world);
    world.sync_machine(1);
    ask(&mut world, 1, "unsynced", None);
    world.settle();
    skip(&mut world, index);
    // Only the process stops, so the state keeps what it has not synced.
    let machine = world.node(1).machine.clone();
    world.recover(1);
    world.node_mut(1).machine = machine;
    world.restart(1).unwrap();
    world.run(&[&[1]], 30);
    let call = ask(&mut world, 1, "after", None);
    world.run(&[&[1]], 5);
    assert_eq!(world.outcome(call).as_ref().unwrap().result, "after@3");
    world.crash(1);
    world.restart(1).unwrap();
    world.run(&[&[1]], 30);
    assert_effects_fit(&world, 1);
}

#[test]
fn a_recovered_voter_that_loses_its_keys_decides_as_its_learner_does() {
    let mut world = World::formed_on_disk(3);
    ask(&mut world, 1, "a", key(1));
    world.settle();
    world.sync_machine(1);
    world.snapshot_all();
    world.crash(2);
    world.crash(3);
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1]], 30);
    world.add(on_disk(4, &[])).unwrap();
    world.change(1, vec![learner(4)]);
    world.run(&[&[1, 4]], 60);
    assert_eq!(world.applied(4), ["a"]);
    world.crash(1);
    world.node_mut(1).store.clear();
    world.restart(1).unwrap();
    world.run(&[&[1, 4]], 100);
    ask(&mut world, 1, "a", key(1));
    world.run(&[&[1, 4]], 30);
    assert_eq!(world.applied(1), world.applied(4));
}

fn with_states_behind_their_keys(repetitions: usize) -> World {
    let mut world = formed_with(|options| {
        options.machine_kind = MachineKind::OnDisk;
        options.group_mut().retained_entries = repetitions as u64 + 3;
    });
    for id in 10..20 {
        ask(&mut world, 1, "a", key(id));
    }
    world.settle();
    let stored = world.node(1).machine.clone();
    ask(&mut world, 1, "refused", key(2));
    for _ in 0..repetitions {
        ask(&mut world, 1, "refused", key(2));
        world.quiesce();
    }
    for &node_id in ALL {
        world.sync_machine(node_id);
    }
    world.snapshot_all();
    for &node_id in ALL {
        // It has stored no index for the entry that it has refused.
        world.node_mut(node_id).machine_durable = stored.clone();
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    world
}

#[test]
fn states_behind_their_keys_serve_after_a_recovery() {
    let mut world = with_states_behind_their_keys(1_030);
    world.recover(1);
    world.restart(1).unwrap();
    assert!(world.serves(&[1]));
}

#[test]
fn states_behind_their_keys_serve_after_few_repetitions() {
    assert!(with_states_behind_their_keys(5).serves(ALL));
}

#[test]
fn two_lost_connections_of_a_client_are_no_deaths_after_a_compaction() {
    let mut world = evaluating(MachineKind::InMemory);
    let begun_after = world.status(1).applied_index;
    let term = world.status(1).term;
    ask(&mut world, 1, "a", None);
    world.settle();
    world.snapshot_all();
    let key = EntryKey { begun_after, lost_members: 2, ..EntryKey::given(1) };
    let call = ask(&mut world, 3, "b", Some(key));
    world.settle();
    assert_eq!(world.status(1).term, term);
    world.outcome(call).as_ref().unwrap();
}

#[test]
fn a_skip_in_the_middle_of_a_batch_drops_its_effect() {
    for kind in [MachineKind::InMemory, MachineKind::OnDisk] {
        let mut world = evaluating(kind);
        let index = apply_poison(&mut world);
        world.settle();
        let call = ask(&mut world, 1, "a", None);
        let held = world.node_mut(1).work.pop_front().unwrap();
        skip(&mut world, index);
        world.node_mut(1).work.push_front(held);
        for node_id in [2, 3] {
            world.crash(node_id);
            world.restart(node_id).unwrap();
        }
        world.run(&[ALL], 150);
        // The state that its member gets may hide the outcome.
        match world.outcome(call) {
            Ok(completion) => assert_eq!(completion.result, "a@0"),
            Err(error) => assert_eq!(error.outcome, Outcome::Unknown),
        }
        assert!(world.serves(ALL));
        for node_id in ALL {
            assert_effects_fit(&world, *node_id);
            assert_eq!(world.applied(*node_id), world.applied(1));
        }
    }
}

#[test]
fn random_faults_in_the_middle_of_batches_keep_the_rule() {
    for seed in 0..30u64 {
        let has_witness = seed % 3 == 0;
        let mut world = formed_with(|options| {
            if has_witness && options.node.node_id == 3 {
                *options.group_mut() =
                    GroupOptions { witness: true, ..(*options.group).clone() }.for_its_kind();
                return;
            }
            options.evaluates_from = Some(0);
            if seed % 2 == 0 {
                options.machine_kind = MachineKind::OnDisk;
            }
        });
        let servers = if has_witness { &ALL[..2] } else { ALL };
        let mut chance = Chance::new(seed);
        let mut calls = Vec::new();
        for step in 0..1_500 {
            let node_id = 1 + chance.below(3);
            let server = servers[chance.below(servers.len() as u64) as usize];
            match chance.below(200) {
                0..8 => {
                    let id = 1 + chance.below(30);
                    let (text, key) = if chance.one_in(2) {
                        (format!("k{id}"), key(id.into()))
                    } else {
                        (format!("p{step}"), None)
                    };
                    calls.push((ask(&mut world, server, &text, key), text));
                }
                8 => {
                    world.crash(node_id);
                    world.restart(node_id).unwrap();
                }
                9 => {
                    let completion = world.call(node_id);
                    let to = server;
                    let event =
                        ReplicaEvent::TransferLeadership { to, completion, timeout_ticks: 50 };
                    world.step(node_id, event);
                }
                10 => {
                    if seed % 2 == 0 {
                        world.sync_machine(server);
                    } else {
                        let completion = world.call(server);
                        world.step(server, ReplicaEvent::TakeSnapshot { completion });
                    }
                }
                11..13 => drop(world.network.pop_front()),
                13..35 => world.tick(node_id),
                35..70 => drop(world.sync(node_id) | world.read(node_id) | world.transfer(node_id)),
                70..100 => drop(world.work(node_id)),
                _ => {
                    if let Some(packet) = world.network.pop_front() {
                        world.deliver(packet);
                    }
                }
            }
        }
        assert!(world.serves(&[3, 2, 1]), "seed {seed}");
        let applied = world.applied(1);
        for node_id in servers {
            assert_effects_fit(&world, *node_id);
            assert_eq!(world.applied(*node_id), applied, "seed {seed}");
        }
        let parts = Vec::from_iter(applied.iter().flat_map(|it| it.split(',')));
        for (call, text) in calls {
            let runs =
                Vec::from_iter(parts.iter().filter(|it| it.starts_with(&format!("{text}@"))));
            assert!(runs.len() <= 1, "seed {seed}: {runs:?}");
            assert!(world.is_done(call) || world.lost.contains(&call), "seed {seed}: {text}");
            if world.has_succeeded(call) {
                assert_eq!(world.outcome(call).as_ref().unwrap().result, **runs[0], "seed {seed}");
            } else if world.is_done(call) && text.starts_with('p') {
                let is_rejected = world.code(call).1 == Outcome::Rejected;
                assert!(!is_rejected || runs.is_empty(), "seed {seed}: {text}");
            }
        }
    }
}
