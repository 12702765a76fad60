//! A store beside other groups on its node.

use std::sync::{Arc, RwLock};

use libraft::{Node, NodeOptions};

use super::*;
use crate::support::{Behaviour, recorder};

#[test]
fn a_store_serves_while_more_state_machines_block_than_the_node_has_threads() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let gate = Arc::new(RwLock::new(()));
    let start = |group_id| {
        let gate = gate.clone();
        let pass = Box::new(move || gate.read().map(drop).or(Ok(())));
        let (machine, _) = recorder(Behaviour { before_apply: Some(pass), ..Behaviour::default() });
        let options = GroupOptions { group_id, ..options_of_any_group(&folder, 1) };
        node.start_group(options, machine).unwrap()
    };
    let groups: Vec<_> = (2..300).map(start).collect();
    for group in &groups {
        group.wait_ready(TIMEOUT).wait().unwrap();
    }
    let _closed = gate.write().unwrap();
    for group in &groups {
        let index = group.status().unwrap().commit_index;
        group.propose(b"entry").on_complete_quick(drop).unwrap();
        eventually("the commit", || (group.status().unwrap().commit_index > index).then_some(()));
    }
    let store = Store::start(&node, options(&folder, 1)).unwrap();
    assert_eq!(put(&store, "key", "value"), 2);
}

#[test]
fn writes_wait_for_the_share_of_memory_that_a_stuck_neighbour_leaves() {
    let folder = Folder::new();
    let small = NodeOptions { memory_bytes_max: 16 << 20, ..node_options(&folder, 1) };
    let node = Node::open(small).unwrap();
    let store = Store::start(&node, options(&folder, 1)).unwrap();
    let unformed = GroupOptions { group_id: 2, ..options_of_any_group(&folder, 2) };
    let stuck = node.start_group(unformed, recorder(Behaviour::default()).0).unwrap();
    while stuck.propose(&[1; 100_000]).on_complete_quick(drop).is_ok() {}

    let put = |number| store.put(format!("{number}"), vec![1; 100_000]).submit().unwrap();
    let puts: Vec<_> = (0..100).map(put).collect();
    for put in puts {
        assert!(put.wait().unwrap() > 1);
    }

    store.put("larger than its share", vec![1; 2 << 20]).wait().unwrap();
}

#[test]
fn reads_leave_the_pending_calls_of_the_group_to_writes() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options = GroupOptions { pending_count_max: 90, ..options(&folder, 1) };
    let store = Store::start(&node, options).unwrap();
    put(&store, "key", "");
    let frozen = crate::support::freeze(&node);
    let pending = || store.group().unwrap().status().unwrap().pending_proposals;
    let mut reads = Vec::new();
    eventually("reads that wait", || {
        reads.extend([(); 60].map(|()| store.get("key").submit().unwrap()));
        (pending() >= 30).then_some(())
    });
    let pending = pending();
    drop(frozen);
    assert!(pending < 40, "{pending} calls are pending");
    for read in reads {
        read.wait().unwrap();
    }
}
