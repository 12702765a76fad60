//! Tests of the one budget for the logs of a node. No group here reaches a limit of its own.

use std::sync::{Arc, Mutex};

use crate::support::{
    Behaviour, Folder, Forgetful, Hook, TIMEOUT, eventually, group_options, members_of,
    node_options, propose, recorder, status, take_snapshot,
};
use libraft::machine::{Machine, MachineError, MachineKind};
use libraft::{Group, GroupOptions, Node, NodeOptions};

const ENTRY_BYTES: usize = 64 << 10;
/// The budget of a node with a journal of 8 MiB, in entries. A group's own limit is half as much.
const BUDGET: u64 = 64;

/// Every other group has its state on disk.
fn machine_of(group_id: u64) -> Machine {
    match group_id % 2 {
        0 => recorder(Behaviour { kind: MachineKind::OnDisk, ..Behaviour::default() }).0,
        _ => Forgetful.into(),
    }
}

fn open(folder: &Folder, node_id: u64, segments_max: u64) -> Node {
    Node::open(NodeOptions { segments_max, ..node_options(folder, node_id) }).unwrap()
}

fn options_of(nodes: &[Node], group_id: u64) -> GroupOptions {
    GroupOptions { group_id, ..group_options(&members_of(nodes)) }
}

fn write(group: &Group, entries: u64) {
    group.wait_ready(TIMEOUT).wait().unwrap();
    for _ in 0..entries {
        propose(group, &"x".repeat(ENTRY_BYTES)).unwrap();
    }
}

/// The entries in the logs, apart from the one with which each begins.
fn held(groups: &[Group]) -> u64 {
    groups.iter().map(status).map(|it| it.last_index.saturating_sub(it.first_index)).sum()
}

/// A group forms with a snapshot at index 1.
fn has_saved(group: &Group) -> bool {
    status(group).snapshot_index > 1
}

fn await_budget(groups: &[Group]) {
    eventually("logs within the budget", || (held(groups) <= BUDGET).then_some(()));
}

#[test]
fn the_groups_with_the_most_log_free_it_on_every_member_and_a_quiet_one_is_left_alone() {
    let folder = Folder::new();
    let nodes = [1, 2, 3].map(|node_id| open(&folder, node_id, 8));
    let groups = nodes.each_ref().map(|node| {
        let start = |id| node.start_group(options_of(&nodes, id), machine_of(id)).unwrap();
        Vec::from_iter((1..=9).map(start))
    });
    write(&groups[0][0], 1);
    for group in &groups[0][1..] {
        write(group, 20);
    }
    for groups in &groups {
        let last = groups.last().unwrap();
        eventually("the last entry", || (status(last).applied_index > 20).then_some(()));
        await_budget(groups);
        assert!(!has_saved(&groups[0]));
    }
}

#[test]
fn idle_groups_free_their_entries_after_a_restart_with_a_smaller_budget() {
    for is_retained in [false, true] {
        let folder = Folder::new();
        let run = |segments_max| {
            let nodes = [open(&folder, 1, segments_max)];
            let start = |id| nodes[0].start_group(options_of(&nodes, id), Forgetful).unwrap();
            let groups = Vec::from_iter((1..=8).map(start));
            for group in groups.iter() {
                write(group, 0);
            }
            (nodes, groups)
        };
        let ([node], groups) = run(64);
        for group in &groups {
            write(group, 20);
            if is_retained {
                take_snapshot(group).unwrap();
            }
        }
        assert!(held(&groups) >= 160);
        let saved = Vec::from_iter(groups.iter().map(|group| status(group).snapshot_index));
        node.close().wait().unwrap();
        let (_node, groups) = run(8);
        await_budget(&groups);
        let is_same = groups.iter().map(|group| status(group).snapshot_index).eq(saved);
        assert_eq!(is_same, is_retained, "retained entries need no further snapshot");
    }
}

#[test]
fn groups_that_cannot_free_their_log_neither_stop_the_others_nor_hurry_them() {
    let folder = Folder::new();
    let nodes = [open(&folder, 1, 8)];
    let start = |options, machine: Machine| nodes[0].start_group(options, machine).unwrap();
    let unlimited = GroupOptions { snapshot_log_bytes: 0, ..options_of(&nodes, 100) };
    let unlimited = start(unlimited, Forgetful.into());
    write(&unlimited, 2 * BUDGET);
    for group_id in 101..=104 {
        let fails: Hook = Box::new(|| Err(MachineError::new("it cannot be saved")));
        let before_save = Some(Arc::new(Mutex::new(fails)));
        let machine = recorder(Behaviour { before_save, ..Behaviour::default() }).0;
        write(&start(options_of(&nodes, group_id), machine), 30);
    }
    let groups = Vec::from_iter((1..=9).map(|id| start(options_of(&nodes, id), machine_of(id))));
    write(&groups[0], 1);
    for group in &groups[1..] {
        write(group, 20);
    }
    await_budget(&groups);
    assert!(!has_saved(&groups[0]) && !has_saved(&unlimited));
}
