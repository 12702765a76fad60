//! Tests of entries that are larger than a journal segment, or than the whole journal usually is.

use std::sync::mpsc;

use crate::support::{
    Behaviour, Folder, Forgetful, TIMEOUT, callback, group_options, members_of, node_options,
    recorder,
};
use libraft::machine::Machine;
use libraft::{Group, GroupOptions, Node, NodeOptions};

/// The default limit for a proposal in bytes.
const LARGE_BYTES: usize = 8 << 20;

/// Starts a group on nodes with the smallest possible journal: usually four segments of 1 MiB.
fn groups(folder: &Folder, count: u64, machine: fn() -> Machine) -> Vec<(Node, Group)> {
    let open = |node_id| {
        let options = NodeOptions { segments_max: 2, ..node_options(folder, node_id) };
        Node::open(options).expect("the node opens")
    };
    let nodes: Vec<Node> = (1..=count).map(open).collect();
    let options =
        GroupOptions { snapshot_log_bytes: 4 << 20, ..group_options(&members_of(&nodes)) };
    let groups: Vec<(Node, Group)> = nodes
        .into_iter()
        .map(|node| {
            let group = node.start_group(options.clone(), machine()).expect("the group starts");
            (node, group)
        })
        .collect();
    for (_, group) in &groups {
        group.wait_ready(TIMEOUT).wait().expect("the group forms");
    }
    groups
}

#[test]
fn an_entry_larger_than_the_journal_is_replicated_from_every_member() {
    let folder = Folder::new();
    let entry = vec![7; LARGE_BYTES];
    for (_, group) in &groups(&folder, 3, || recorder(Behaviour::default()).0) {
        let (callback, receiver) = callback();
        group.propose(&entry).on_complete(callback).expect("the proposal is accepted");
        let completion = receiver.recv_timeout(TIMEOUT).expect("every proposal completes");
        assert_eq!(completion.expect("it is applied").result.len(), LARGE_BYTES);
    }
}

#[test]
fn a_burst_larger_than_the_journal_waits_and_is_not_refused() {
    let folder = Folder::new();
    // A state that kept the entries would be saved again each time that the journal is full.
    let groups = groups(&folder, 1, || Forgetful.into());
    let count = 200;
    let entry_bytes = 1 << 20;
    let data = vec![7; count * entry_bytes];
    let offsets: Vec<usize> = (0..=count).map(|position| position * entry_bytes).collect();
    let (sender, receiver) = mpsc::channel();
    groups[0]
        .1
        .propose_packed(&data, &offsets)
        .on_complete(move |results| {
            let _ = sender.send(results.unwrap());
        })
        .expect("the batch is accepted");
    let results = receiver.recv_timeout(TIMEOUT).expect("every batch completes");
    assert_eq!(results.len(), count);
    for result in results {
        result.expect("it is applied");
    }
}
