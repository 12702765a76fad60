//! Tests that automatic snapshots cost in proportion to the log.

use std::io;
use std::sync::mpsc::Receiver;

use crate::support::{
    Folder, TIMEOUT, change, eventually, form_alone, group_options, hear, listen, node_options,
    status, take_snapshot,
};
use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter, StateMachine};
use libraft::{Bytes, Change, Group, GroupEvent, GroupOptions, Node, NodeOptions};

/// More than the log of 100,000 small entries.
const STATE_BYTES: usize = 12 << 20;
const BATCH_ENTRIES: usize = 10_000;

struct Large;

impl StateMachine for Large {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&vec![7; STATE_BYTES])?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        Ok(io::copy(reader, &mut io::sink()).map(drop)?)
    }
}

/// The default journal has room for the log.
fn open(folder: &Folder, node_id: u64) -> Node {
    let segment_bytes = NodeOptions::default().segment_bytes;
    Node::open(NodeOptions { segment_bytes, ..node_options(folder, node_id) }).unwrap()
}

fn start(node: &Node, options: &GroupOptions) -> Group {
    let group = node.start_group(options.clone(), Large).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    group
}

fn write(group: &Group, batches: usize, entry_bytes: usize) {
    for _ in 0..batches {
        let results = group.propose_batch(vec![vec![0; entry_bytes]; BATCH_ENTRIES]).wait();
        assert!(results.unwrap().iter().all(Result::is_ok));
    }
}

fn next_snapshot(events: &Receiver<GroupEvent>) -> u64 {
    hear(events, |event| match event {
        GroupEvent::SnapshotTaken { index, .. } => Some(*index),
        _ => None,
    })
}

/// Exceeds the default `snapshot_entries` with little log, and then the size of the state.
fn assert_that_snapshots_wait_for_the_log(leader: &Group, members: &[&Group]) {
    let events = Vec::from_iter(members.iter().map(|member| listen(member)));
    write(leader, 11, 1);
    let small_end = status(leader).applied_index;
    write(leader, 1, STATE_BYTES / BATCH_ENTRIES);
    for events in &events {
        assert!(next_snapshot(events) > small_end);
    }
}

#[test]
fn by_default_a_state_is_saved_again_when_the_log_is_as_large_also_on_a_new_member() {
    let folder = Folder::new();
    let nodes = [1, 2].map(|node_id| open(&folder, node_id));
    let options = form_alone(&nodes[0], group_options(&[]));
    let leader = start(&nodes[0], &options);
    let events = listen(&leader);
    take_snapshot(&leader).unwrap();
    next_snapshot(&events);
    let learner = nodes[1].start_group(options, Large).unwrap();
    change(&leader, vec![Change::add_learner(2, folder.address(2))]).unwrap();
    learner.wait_ready(TIMEOUT).wait().unwrap();
    assert_that_snapshots_wait_for_the_log(&leader, &[&leader, &learner]);
}

#[test]
fn the_size_of_the_last_snapshot_counts_after_a_restart() {
    let folder = Folder::new();
    let node = open(&folder, 1);
    let options = form_alone(&node, group_options(&[]));
    take_snapshot(&start(&node, &options)).unwrap();
    node.close().wait().unwrap();
    let node = open(&folder, 1);
    let group = start(&node, &options);
    assert_that_snapshots_wait_for_the_log(&group, &[&group]);
}

#[test]
fn a_limit_that_the_program_has_chosen_holds_whatever_the_size_of_the_state() {
    let by_count = GroupOptions { snapshot_entries: 5_000, ..group_options(&[]) };
    let by_size = GroupOptions { snapshot_log_bytes: 100_000, ..group_options(&[]) };
    for options in [by_count, by_size] {
        let folder = Folder::new();
        let node = open(&folder, 1);
        let group = start(&node, &form_alone(&node, options));
        let first = take_snapshot(&group).unwrap();
        write(&group, 1, 1);
        eventually("a snapshot", || (status(&group).snapshot_index > first).then_some(()));
    }
}
