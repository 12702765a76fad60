//! Tests that a call gets from one thread of a node to the next without the help of a tick, and
//! that a thread which blocks on the way holds up no other group.

use std::sync::mpsc;

use crate::support::{
    Behaviour, Folder, TIMEOUT, group_options, members_of, node_options, recorder,
};
use libraft::{Group, GroupOptions, Node, NodeOptions};

/// A node whose first tick comes when a test has timed out.
fn node_without_ticks(folder: &Folder, apply_threads: u64) -> Node {
    Node::open(NodeOptions { tick_ms: 60_000, apply_threads, ..node_options(folder, 1) }).unwrap()
}

fn start(node: &Node, group_id: u64) -> Group {
    let options = group_options(&members_of(std::slice::from_ref(node)));
    let options = GroupOptions { group_id, proposal_timeout_ms: 600_000, ..options };
    let group = node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    assert!(is_applied(&group));
    group
}

/// Its completion is quick, and so does not wait for another.
fn is_applied(group: &Group) -> bool {
    let (sender, receiver) = mpsc::channel();
    let send = move |result: Result<_, _>| drop(sender.send(result));
    group.propose(b"x").on_complete_quick(send).unwrap();
    receiver.recv_timeout(TIMEOUT / 2).map(Result::unwrap).is_ok()
}

fn is_apply_thread() -> bool {
    std::thread::current().name() == Some("libraft-apply")
}

/// Each completion makes the next proposal, and every other one is quick. Each reports whether it
/// is an ordinary one on an apply thread.
fn propose_in_a_chain(group: Group, left: usize, report: mpsc::Sender<bool>) {
    let is_quick = left % 2 == 0;
    let next = group.clone();
    let go_on = move |result: Result<_, _>| {
        result.unwrap();
        report.send(!is_quick && is_apply_thread()).unwrap();
        if left > 1 {
            propose_in_a_chain(next, left - 1, report);
        }
    };
    let proposal = group.propose(b"x");
    if is_quick {
        proposal.on_complete_quick(go_on).unwrap();
    } else {
        proposal.on_complete(go_on).unwrap();
    }
}

#[test]
fn calls_that_completions_make_need_no_tick_and_complete_on_the_apply_thread() {
    let folder = Folder::new();
    let node = node_without_ticks(&folder, 2);
    let groups = [start(&node, 1), start(&node, 2)];
    for chains in [1, 2, 16] {
        let (report, reports) = mpsc::channel();
        for chain in 0..chains {
            propose_in_a_chain(groups[chain % 2].clone(), 300, report.clone());
        }
        let next = |_| reports.recv_timeout(TIMEOUT / 2).expect("no wake-up is lost");
        let on_apply_thread: Vec<bool> = (0..300 * chains).map(next).collect();
        assert!(chains > 1 || on_apply_thread.contains(&true));
    }
}

#[test]
fn a_completion_that_blocks_keeps_no_group_from_applying() {
    for apply_threads in [1, 2] {
        let folder = Folder::new();
        let node = node_without_ticks(&folder, apply_threads);
        let groups = [start(&node, 1), start(&node, 2)];
        for _ in 0..50 {
            let (report, reported) = mpsc::channel();
            let own = groups.clone();
            let blocks = move |_| report.send(own.iter().all(is_applied)).unwrap();
            groups[0].propose(b"x").on_complete(blocks).unwrap();
            assert!(reported.recv_timeout(TIMEOUT).unwrap(), "{apply_threads} apply threads");
        }
    }
}
