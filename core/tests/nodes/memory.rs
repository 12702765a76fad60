//! Tests of `memory_bytes_max`, which the groups of a node share.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, RwLock, mpsc};
use std::time::Duration;

use libraft::machine::MachineError;
use libraft::{Code, Group, GroupOptions, InitialMember, Node, NodeOptions, Store};

use crate::groups::start;
use crate::support::{
    Behaviour, Folder, Hook, Messages, TIMEOUT, eventually, group_options, members_of,
    node_options, recorder, status,
};

/// On a node with 1 MiB, it exceeds a group's share for batches.
static LARGE_ENTRY: [u8; 40 << 10] = [1; 40 << 10];
/// There, it exceeds a group's share for pending proposals.
static LARGE_CALL: [u8; 200 << 10] = [1; 200 << 10];

fn open(folder: &Folder, memory_bytes_max: u64) -> Node {
    // Health reports a wait after an election timeout.
    let options = NodeOptions { memory_bytes_max, election_ticks: 50, ..node_options(folder, 1) };
    // The log asks for no snapshots, which would pause the groups.
    Node::open(NodeOptions { segment_bytes: 16 << 20, ..options }).unwrap()
}

fn alone(node: &Node, group_id: u64) -> GroupOptions {
    GroupOptions { group_id, ..group_options(&members_of(std::slice::from_ref(node))) }
}

fn start_with(node: &Node, group_id: u64, before_apply: Hook) -> Group {
    let behaviour = Behaviour { before_apply: Some(before_apply), ..Behaviour::default() };
    let group = node.start_group(alone(node, group_id), recorder(behaviour).0).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    group
}

#[test]
fn busy_groups_share_the_memory_of_their_node_and_leave_room_for_a_quiet_one() {
    const PENDING_BYTES_MAX: u64 = 1 << 20;
    let folder = Folder::new();
    let node = open(&folder, 4 * PENDING_BYTES_MAX);
    let mut members = members_of(std::slice::from_ref(&node));
    let (quiet, _) = start(&node, &members, 1);
    // These never form, so their proposals stay pending.
    members.push(InitialMember { node_id: 2, address: folder.address(2) });
    let busy = [2, 3, 4, 5].map(|group_id| start(&node, &members, group_id).0);
    let fill = |group: &Group| group.propose(&[0; 1024]).on_complete(drop);
    while busy.iter().filter(|group| fill(group).is_ok()).count() > 0 {
        let pending_bytes: u64 = busy.iter().map(|it| it.status().unwrap().pending_bytes).sum();
        assert!(pending_bytes <= PENDING_BYTES_MAX);
    }
    for group in &busy {
        assert!(fill(group).unwrap_err().message.contains("`memory_bytes_max`"));
        assert!(group.status().unwrap().pending_bytes > PENDING_BYTES_MAX / 6);
    }
    quiet.propose_batch(vec![[0; 1024]; 64]).wait().unwrap();
    quiet.propose(&[0; PENDING_BYTES_MAX as usize / 2]).wait().unwrap();

    for group in &busy[1..] {
        group.stop().wait().unwrap();
    }
    fill(&busy[0]).unwrap();
}

#[test]
fn a_log_is_replayed_in_batches_that_fit_the_memory_of_the_node() {
    let folder = Folder::new();
    let node = open(&folder, 1 << 20);
    let members = members_of(std::slice::from_ref(&node));
    let (group, _) = start(&node, &members, 1);
    group.propose_batch(vec![[1; 1024]; 1024]).wait().unwrap();
    group.stop().wait().unwrap();

    let (called, batches) = mpsc::channel();
    let count: Hook = Box::new(move || called.send(()).or(Ok(())));
    let (machine, _) = recorder(Behaviour { before_apply: Some(count), ..Behaviour::default() });
    let group = node.start_group(group_options(&members), machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    // A group's share for batches is a thirty-second of the node's memory.
    assert!(batches.try_iter().count() >= 32);
}

#[test]
fn state_machines_take_turns_with_large_entries_and_the_others_say_why_they_wait() {
    let folder = Folder::new();
    let node = open(&folder, 1 << 20);
    let gate = Arc::new(RwLock::new(()));
    let entered = Arc::new(AtomicUsize::new(0));
    let start_gated = |group_id| {
        let gate = gate.clone();
        let entered = entered.clone();
        let pass = move || {
            entered.fetch_add(1, Ordering::Relaxed);
            gate.read().map(drop).or(Ok(()))
        };
        start_with(&node, group_id, Box::new(pass))
    };
    let groups: Vec<Group> = (1..=8).map(start_gated).collect();
    let closed = gate.write().unwrap();
    let propose = |group: &Group| group.propose(&LARGE_ENTRY).submit().unwrap();
    let calls: Vec<_> = groups.iter().map(propose).collect();
    eventually("four groups to wait for memory, and four in `apply`", || {
        let problems = node.health().unwrap().messages();
        let waiting = problems.iter().filter(|it| it.contains("hold the memory"));
        (waiting.count() == 4 && entered.load(Ordering::Relaxed) == 4).then_some(())
    });

    for group in &groups {
        // These take the remaining turns for calls.
        let _ = group.propose(&LARGE_CALL).on_complete(drop);
    }

    // Neither a small entry nor the library's own state machine waits for them.
    start_with(&node, 9, Box::new(|| Ok(()))).propose(&[1; 8 << 10]).wait().unwrap();
    let store = Store::start(&node, alone(&node, 10)).unwrap();
    store.put("key", LARGE_CALL).wait().unwrap();
    assert_eq!(entered.load(Ordering::Relaxed), 4);

    drop(closed);
    for call in calls {
        call.wait().unwrap();
    }
}

#[test]
fn a_state_machine_that_fails_at_a_large_entry_passes_its_turn_on() {
    let folder = Folder::new();
    let node = open(&folder, 1 << 20);
    let fail = |group_id| {
        let group = start_with(&node, group_id, Box::new(|| Err(MachineError::new("no"))));
        assert_eq!(group.propose(&LARGE_ENTRY).wait().unwrap_err().code, Code::ApplyFailed);
        group
    };
    let _failed: Vec<Group> = (1..=8).map(fail).collect();
}

#[test]
fn a_large_call_gets_its_turn_beside_groups_that_make_one_after_another() {
    /// Each completion makes the next call, before any other thread can take the room.
    fn repeat(group: Group) {
        let next = group.clone();
        let _ = group.propose(&LARGE_CALL).on_complete_quick(move |_| repeat(next));
    }

    let folder = Folder::new();
    let node = open(&folder, 1 << 20);
    let quiet = start_with(&node, 1, Box::new(|| Ok(())));
    let slow = || {
        std::thread::sleep(Duration::from_millis(20));
        Ok(())
    };
    for group_id in 2..=5 {
        repeat(start_with(&node, group_id, Box::new(slow)));
    }

    eventually("its turn", || {
        let is_made = quiet.propose(&LARGE_CALL).wait().is_ok();
        quiet.wait_for_room(TIMEOUT).wait().unwrap();
        is_made.then_some(())
    });
    node.close().wait().unwrap();
}

#[test]
fn groups_without_a_leader_and_calls_that_were_given_up_leave_turns_for_the_others() {
    let folder = Folder::new();
    let node = open(&folder, 1 << 20);
    let healthy = start_with(&node, 1, Box::new(|| Ok(())));
    let mut members = members_of(std::slice::from_ref(&node));
    members.push(InitialMember { node_id: 2, address: folder.address(2) });
    let unformed: Vec<Group> = (2..20).map(|group_id| start(&node, &members, group_id).0).collect();
    for group in &unformed {
        if group.propose(&LARGE_CALL).on_complete(drop).is_err() {
            group.wait_for_room(TIMEOUT).on_complete(drop).unwrap();
        }
    }
    for _ in 0..20 {
        healthy.propose(&LARGE_CALL).wait().unwrap();
    }
}

#[test]
fn state_machines_that_are_stuck_leave_turns_for_the_calls_of_the_others() {
    let folder = Folder::new();
    let node = open(&folder, 1 << 20);
    let gate = Arc::new(RwLock::new(()));
    let start_stuck = |group_id| {
        let gate = gate.clone();
        start_with(&node, group_id, Box::new(move || gate.read().map(drop).or(Ok(()))))
    };
    let stuck: Vec<Group> = (1..=6).map(start_stuck).collect();
    let _closed = gate.write().unwrap();
    for group in &stuck {
        group.propose(b"small").on_complete(drop).unwrap();
    }
    eventually("health to report them", || {
        let problems = node.health().unwrap().messages();
        (problems.iter().filter(|it| it.contains("has applied nothing")).count() == 6).then_some(())
    });
    for group in &stuck {
        if group.propose(&LARGE_CALL).on_complete(drop).is_err() {
            group.wait_for_room(TIMEOUT).on_complete(drop).unwrap();
        }
    }
    start_with(&node, 7, Box::new(|| Ok(()))).propose(&LARGE_CALL).wait().unwrap();
}

#[test]
fn state_machines_that_save_do_not_hold_the_turns_of_the_others() {
    let folder = Folder::new();
    let node = open(&folder, 1 << 20);
    let gate = Arc::new(RwLock::new(()));
    let closed = gate.write().unwrap();
    let start_saving = |group_id| {
        let gate = gate.clone();
        let (begun, has_begun) = mpsc::channel();
        let pass: Hook = Box::new(move || {
            let _ = begun.send(());
            gate.read().map(drop).or(Ok(()))
        });
        let before_save = Some(Arc::new(Mutex::new(pass)));
        let (machine, _) = recorder(Behaviour { before_save, ..Behaviour::default() });
        let group = node.start_group(alone(&node, group_id), machine).unwrap();
        group.propose(b"small").wait().unwrap();
        group.take_snapshot().on_complete(drop).unwrap();
        has_begun.recv_timeout(TIMEOUT).unwrap();
        let index = status(&group).commit_index;
        let call = group.propose(&LARGE_ENTRY).submit().unwrap();
        eventually("the commit", || (status(&group).commit_index > index).then_some(()));
        (group, call)
    };
    let saving: Vec<_> = (1..=4).map(start_saving).collect();
    eventually("the pauses to count as long", || {
        let problems = node.health().unwrap().messages();
        (problems.iter().filter(|it| it.contains("has been saving")).count() == 4).then_some(())
    });
    for (group, _) in &saving {
        if group.propose(&LARGE_CALL).on_complete(drop).is_err() {
            group.wait_for_room(TIMEOUT).on_complete(drop).unwrap();
        }
    }
    let healthy = start_with(&node, 5, Box::new(|| Ok(())));
    healthy.propose(&LARGE_ENTRY).wait().unwrap();
    healthy.propose(&LARGE_CALL).wait().unwrap();
    drop(closed);
    for (_group, call) in saving {
        call.wait().unwrap();
    }
}
