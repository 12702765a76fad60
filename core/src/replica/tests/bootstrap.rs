//! How the initial members come to begin with the same state, when their archive has backups.

use std::sync::Arc;

use super::world::{Machine, StoredSnapshot, World, options_with};
use crate::disk::MemoryDisk;
use crate::replica::{Fetched, InitialState, ReplicaEvent, ReplicaOptions, SnapshotMeta};
use crate::snapshot::DirectoryStorage;
use crate::types::charter::{Charter, Site};
use crate::types::error::{Code, Error};
use crate::types::ids::{NodeId, Uuid};
use crate::types::problem::ProblemKind;
use crate::types::status::Role;

const ALL: [NodeId; 3] = [1, 2, 3];

fn with_archive(node_id: NodeId) -> ReplicaOptions {
    let archive = DirectoryStorage::open(Arc::new(MemoryDisk::new()), 0).unwrap();
    options_with(node_id, &ALL, |group| group.backup_to = Some(Arc::new(archive)))
}

/// Answers a node's request, if it has one. The state of a backup is its name.
fn read_archive(world: &mut World, node_id: NodeId) {
    let Some(fetch) = world.node_mut(node_id).fetch.take() else { return };
    let result = match fetch.backup {
        None => Ok(Fetched::Undecided),
        Some(name) if name == "damaged" => Err(Error::rejected(Code::Corrupted, "it is damaged")),
        Some(name) => {
            let snapshot = Uuid([name.as_bytes()[0]; 16]);
            let index = 40;
            let term = 3;
            let received = SnapshotMeta { snapshot, index, term, membership: Default::default() };
            let entries = vec![(index, name.into())];
            let machine = Machine { applied_index: index, entries, ..Machine::default() };
            world
                .node_mut(node_id)
                .store
                .insert(snapshot, StoredSnapshot { keys: Default::default(), received, machine });
            let state = InitialState {
                snapshot,
                index,
                term,
                last_user_index: None,
                machine_version: 0,
                feature_level: 1,
            };
            Ok(Fetched::Backup(state))
        }
    };
    world.step(node_id, ReplicaEvent::Fetched { result });
}

fn run(world: &mut World, nodes: &[NodeId]) {
    for _ in 0..40 {
        for node_id in nodes {
            read_archive(world, *node_id);
        }
        world.run(&[nodes], 1);
    }
}

fn waiting() -> World {
    let mut world = World::default();
    for node_id in ALL {
        world.add(with_archive(node_id)).unwrap();
    }
    run(&mut world, &ALL);
    world
}

fn choose(world: &mut World, node_id: NodeId, backup: &str) -> u64 {
    let completion = world.call(node_id);
    world.step(node_id, ReplicaEvent::Begin { backup: backup.to_string(), completion });
    completion
}

fn problems(world: &World, node_id: NodeId) -> Vec<ProblemKind> {
    let condition = world.node(node_id).replica.as_ref().unwrap().condition();
    condition.problems.iter().map(|problem| problem.kind).collect()
}

fn assert_all_begin_with(world: &mut World, state: &[&str]) {
    run(world, &ALL);
    for node_id in ALL {
        assert_eq!(problems(world, node_id), [], "node {node_id}");
        assert_eq!(world.applied(node_id), state, "node {node_id}");
    }
}

#[test]
fn a_group_waits_beside_its_backups_until_one_member_is_told_how_to_begin() {
    for (backup, state) in [("b", &["b"][..]), ("", &[])] {
        let mut world = waiting();
        for id in ALL.iter() {
            assert_eq!(problems(&world, *id), [ProblemKind::AwaitsRestore]);
        }
        let call = choose(&mut world, 2, backup);
        assert_all_begin_with(&mut world, state);
        assert!(world.outcome(call).is_ok());

        let again = choose(&mut world, 2, "other");
        assert_eq!(world.outcome(again).as_ref().unwrap_err().code, Code::GroupExists);
        assert_all_begin_with(&mut world, state);
    }
}

#[test]
fn an_old_member_that_starts_beside_a_restored_group_is_only_a_warning() {
    for backup in ["b", ""] {
        let mut world = World::formed(3);
        for node_id in [1, 2] {
            world.crash(node_id);
            world.nodes.remove(&node_id);
            let mut options = with_archive(node_id);
            options.incarnation = Uuid([node_id as u8 * 11; 16]);
            options.group_mut().initial_members.truncate(2);
            world.add(options).unwrap();
        }
        run(&mut world, &[1, 2]);
        choose(&mut world, 1, backup);
        run(&mut world, &[1, 2]);

        world.run(&[&ALL], 100);
        for node_id in [1, 2] {
            assert_eq!(problems(&world, node_id), [ProblemKind::InactiveSecondGroup]);
        }
        world.run(&[&[1, 2]], 200);
        assert_eq!(problems(&world, 1), []);
    }
}

#[test]
fn members_that_find_no_backup_wait_for_the_one_that_does() {
    let mut world = World::default();
    for node_id in ALL {
        world.add(with_archive(node_id)).unwrap();
        world.drain(node_id);
    }
    for node_id in [1, 2] {
        world.node_mut(node_id).fetch.take().unwrap();
        world.step(node_id, ReplicaEvent::Fetched { result: Ok(Fetched::Nothing) });
    }
    run(&mut world, &ALL);
    let problem = &world.node(1).replica.as_ref().unwrap().condition().problems[0];
    assert!(problem.detail.starts_with("node 3 takes no part yet"), "{problem:?}");
    choose(&mut world, 1, "b");
    assert_all_begin_with(&mut world, &["b"]);
}

#[test]
fn another_backup_can_be_chosen_when_one_is_damaged() {
    let mut world = waiting();
    let call = choose(&mut world, 1, "damaged");
    run(&mut world, &ALL);
    assert_eq!(world.outcome(call).as_ref().unwrap_err().code, Code::Corrupted);
    assert_eq!(problems(&world, 3), [ProblemKind::BackupUnavailable]);
    choose(&mut world, 3, "b");
    assert_all_begin_with(&mut world, &["b"]);
}

/// Runs a few steps of a formation, and `disturb` after each number of them in turn.
fn at_every_step(disturb: impl Fn(&mut World, u64)) {
    for steps in 0..30 {
        let mut world = waiting();
        let call = choose(&mut world, 1, "a");
        for node_id in ALL.into_iter().cycle().take(steps) {
            read_archive(&mut world, node_id);
            world.sync(node_id);
            if let Some(packet) = world.network.pop_front() {
                world.deliver(packet);
            }
        }
        disturb(&mut world, call);
    }
}

#[test]
fn of_two_choices_the_group_begins_with_the_one_that_succeeds() {
    at_every_step(|world, first| {
        let second = choose(world, 3, "b");
        run(world, &ALL);
        assert_ne!(world.outcome(first).is_ok(), world.outcome(second).is_ok());
        let state = if world.outcome(first).is_ok() { "a" } else { "b" };
        assert_all_begin_with(world, &[state]);
    });
}

#[test]
fn a_choice_outlasts_a_power_cut_of_all_members_once_it_is_durable() {
    at_every_step(|world, _| {
        world.sync(1);
        for node_id in ALL {
            world.crash(node_id);
        }
        for node_id in ALL {
            world.restart(node_id).unwrap();
        }
        run(world, &ALL);
        assert_all_begin_with(world, &["a"]);
    });
}

#[test]
fn an_emptied_member_learns_that_its_group_exists_and_drops_a_mistaken_choice() {
    let emptied = |id, byte| ReplicaOptions { incarnation: Uuid([byte; 16]), ..with_archive(id) };
    let mut world = World::formed(3);
    world.add(emptied(3, 73)).unwrap();
    read_archive(&mut world, 3);
    let mistake = choose(&mut world, 3, "");
    run(&mut world, &ALL);
    assert_eq!(problems(&world, 3), [ProblemKind::NotJoined]);
    let again = choose(&mut world, 3, "b");
    for call in [mistake, again] {
        assert_eq!(world.outcome(call).as_ref().unwrap_err().code, Code::GroupExists);
    }

    world.network.clear();
    world.add(emptied(1, 71)).unwrap();
    world.add(emptied(2, 72)).unwrap();
    run(&mut world, &ALL);
    for id in ALL.iter() {
        assert_eq!(problems(&world, *id), [ProblemKind::AwaitsRestore]);
    }
}

#[test]
fn a_founder_serves_nothing_until_it_has_the_backup_of_its_charter() {
    let site = |node_id| {
        let address = format!("host{node_id}:1");
        Site { node_id, incarnation: [node_id as u8; 16], address }
    };
    let founders = ALL.map(site).to_vec();
    let charter = Charter { generation: 5, founders, backup: "b".into(), ..Charter::default() };
    let mut world = World::default();
    for node_id in ALL {
        let charter = Some(charter.clone().into());
        world.add(ReplicaOptions { charter, ..options_with(node_id, &[], |_| ()) }).unwrap();
    }
    world.run(&[&ALL], 40);
    for node_id in ALL.iter() {
        assert_eq!(world.status(*node_id).role, Role::Forming);
    }
    // The third one is too slow, and gets the state from the leader.
    run(&mut world, &[1, 2]);
    world.propose(1, "after");
    world.run(&[&ALL], 40);
    assert_all_begin_with(&mut world, &["b", "after"]);
}
