//! Tests of snapshots of in-memory state machines through the public API: when they are taken,
//! which part of the log is deleted after them, how a node starts from one, how one is sent to a
//! peer, and what happens when saving, sending or restoring fails.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::time::Duration;

use bytes::Bytes;

use crate::support::proxy::Proxy;
use crate::support::{
    Behaviour, Folder, Hook, Member, TIMEOUT, callback, change, cluster_to_grow, cluster_with,
    eventually, group_options, keeping_nothing, leader, members_of, node_options, propose,
    propose_many, read, recorder, reopen, same_texts, status, take_snapshot,
};
use libraft::machine::{
    AppliedEntry, Apply, ConcurrentStateMachine, Machine, MachineError, MachineKind, MachineResult,
    Opened, PreparedSnapshot, Reply, Request, RequestHandler, Saved, SnapshotReader, SnapshotSaver,
    SnapshotWriter,
};
use libraft::{Code, Group, GroupEvent, GroupOptions, InitialMember, Node};

const IN_MEMORY_KINDS: [MachineKind; 2] = [MachineKind::InMemory, MachineKind::Concurrent];

fn on_demand() -> GroupOptions {
    keeping_nothing(group_options(&[]))
}

fn of_kind(kind: MachineKind) -> Behaviour {
    Behaviour { kind, ..Behaviour::default() }
}

#[test]
fn a_snapshot_is_taken_after_so_many_entries_and_the_log_before_it_is_forgotten() {
    let folder = Folder::new();
    let limits = |options| GroupOptions {
        snapshot_entries: 50,
        retained_entries: 10,
        snapshot_log_bytes: 0,
        ..options
    };
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), limits);
    let (sender, group_events) = mpsc::channel();
    let listener = move |group_event| {
        let _ = sender.send(group_event);
    };
    members[0].group.set_listener(Some(Box::new(listener))).unwrap();
    propose_many(&members[0].group, "entry", 120);
    let (first, snapshot) = eventually("a second snapshot", || {
        let status = status(&members[0].group);
        (status.snapshot_index > 100).then_some((status.first_index, status.snapshot_index))
    });
    assert_eq!(first, snapshot - 10 + 1, "ten entries are kept behind the snapshot");
    // The listener is called for each snapshot, on another thread.
    let mut heard = 0;
    while heard < snapshot {
        if let GroupEvent::SnapshotTaken { index, .. } = group_events.recv_timeout(TIMEOUT).unwrap()
        {
            assert!(index > heard);
            heard = index;
        }
    }
}

#[test]
fn a_snapshot_is_taken_after_so_many_bytes_of_log() {
    let folder = Folder::new();
    let limits = |options| GroupOptions {
        snapshot_entries: 0,
        snapshot_log_bytes: 64 << 10,
        retained_entries: 0,
        ..options
    };
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), limits);
    let text = "x".repeat(10 << 10);
    for _ in 0..5 {
        propose(&members[0].group, &text).unwrap();
    }
    assert_eq!(status(&members[0].group).first_index, 2, "50 KiB are below the limit");
    for _ in 0..5 {
        propose(&members[0].group, &text).unwrap();
    }
    eventually("a snapshot", || (status(&members[0].group).first_index > 5).then_some(()));
}

#[test]
fn a_snapshot_on_demand_is_of_everything_applied_and_completes_with_its_index() {
    for kind in IN_MEMORY_KINDS {
        let folder = Folder::new();
        let members = cluster_with(&folder, 3, |_| of_kind(kind), keeping_nothing);
        for member in &members {
            let completion = propose(&member.group, "entry").unwrap();
            let index = take_snapshot(&member.group).unwrap();
            assert!(index >= completion.index, "{index} is before {}", completion.index);
            let status = status(&member.group);
            assert_eq!(status.snapshot_index, index);
            assert_eq!(status.first_index, index + 1);
        }
    }
}

#[test]
fn a_restarted_node_starts_from_its_snapshot_and_applies_only_the_tail() {
    for kind in IN_MEMORY_KINDS {
        let folder = Folder::new();
        let members = cluster_with(&folder, 1, |_| of_kind(kind), keeping_nothing);
        propose_many(&members[0].group, "before", 20);
        let snapshot = take_snapshot(&members[0].group).unwrap();
        propose_many(&members[0].group, "after", 3);
        let texts = members[0].probe.texts();
        members[0].node.close().wait().unwrap();

        let again = reopen(&folder, 1, on_demand(), of_kind(kind));
        again.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(again.probe.texts(), texts);
        assert_eq!(again.probe.restores(), 1);
        assert_eq!(again.probe.applied(), [snapshot + 1, snapshot + 2, snapshot + 3]);
        // A second restart, with a snapshot in between, restores the newer one.
        take_snapshot(&again.group).unwrap();
        again.node.close().wait().unwrap();
        let third = reopen(&folder, 1, on_demand(), of_kind(kind));
        third.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!((third.probe.texts(), third.probe.applied()), (texts, Vec::new()));
    }
}

/// Closes node `away` of three, and lets the others compact the entries that it missed.
/// Returns the other two.
fn leave_behind(folder: &Folder, away: u64, kind: MachineKind) -> Vec<Member> {
    let mut members = cluster_with(folder, 3, |_| of_kind(kind), keeping_nothing);
    propose(&members[0].group, "seen by all").unwrap();
    members.remove(away as usize - 1).node.close().wait().unwrap();
    eventually("a leader of two", || propose(&members[0].group, "missed").ok());
    propose_many(&members[1].group, "missed too", 10);
    for member in &members {
        read(&member.group).unwrap();
        take_snapshot(&member.group).unwrap();
    }
    members
}

#[test]
fn a_follower_that_was_away_too_long_catches_up_by_a_snapshot() {
    for kind in IN_MEMORY_KINDS {
        let folder = Folder::new();
        let others = leave_behind(&folder, 3, kind);
        let back = reopen(&folder, 3, on_demand(), of_kind(kind));
        back.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(back.probe.texts(), others[0].probe.texts());
        assert_eq!(back.probe.restores(), 1);
        assert!(status(&back.group).first_index > 10);
        // It is a full member again: it and one other member are a majority.
        others[0].node.close().wait().unwrap();
        eventually("a proposal at the one that was away", || propose(&back.group, "new").ok());
        same_texts(&others[1].probe, &back.probe);
        // After a restart it starts from the snapshot that it received.
        back.node.close().wait().unwrap();
        let again = reopen(&folder, 3, on_demand(), of_kind(kind));
        again.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(again.probe.texts(), others[1].probe.texts());
    }
}

#[test]
fn a_concurrent_machine_is_saved_while_entries_are_still_applied() {
    let folder = Folder::new();
    let (entered, has_entered) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    let hook: Hook = Box::new(move || {
        let _ = entered.send(());
        released.recv().map_err(|_| MachineError::new("the test is over"))
    });
    let before_save = Mutex::new(Some(Arc::new(Mutex::new(hook))));
    let behaviour = |_| Behaviour {
        kind: MachineKind::Concurrent,
        before_save: before_save.lock().unwrap().take(),
        ..Behaviour::default()
    };
    let members = cluster_with(&folder, 1, behaviour, keeping_nothing);
    let before = propose(&members[0].group, "before").unwrap().index;
    let (callback, taken) = crate::support::callback();
    members[0].group.take_snapshot().on_complete(callback).unwrap();
    has_entered.recv_timeout(TIMEOUT).unwrap();
    propose_many(&members[0].group, "meanwhile", 5);
    assert!(taken.try_recv().is_err(), "the snapshot is still being written");
    release.send(()).unwrap();
    let snapshot = taken.recv_timeout(TIMEOUT).unwrap().unwrap().index;
    assert_eq!(snapshot, before);
    members[0].node.close().wait().unwrap();

    let again = reopen(&folder, 1, on_demand(), of_kind(MachineKind::Concurrent));
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.applied().len(), 5, "what came meanwhile is not in the snapshot");
    assert_eq!(again.probe.texts(), members[0].probe.texts());
}

#[test]
fn a_save_that_fails_is_reported_and_the_group_continues() {
    for kind in IN_MEMORY_KINDS {
        let folder = Folder::new();
        let fails = Arc::new(AtomicBool::new(true));
        let behaviour = |_| {
            let fails = fails.clone();
            let hook: Hook = Box::new(move || {
                if fails.load(Ordering::SeqCst) {
                    Err(MachineError::new("the state is out of reach"))
                } else {
                    Ok(())
                }
            });
            Behaviour { before_save: Some(Arc::new(Mutex::new(hook))), ..of_kind(kind) }
        };
        let members = cluster_with(&folder, 1, behaviour, keeping_nothing);
        propose(&members[0].group, "one").unwrap();
        let error = take_snapshot(&members[0].group).unwrap_err();
        assert_eq!(error.code, Code::SaveFailed);
        assert!(error.message.contains("the state is out of reach"), "{}", error.message);
        let before = status(&members[0].group);
        assert!(before.failure.is_none());
        assert_eq!(before.first_index, 2, "nothing is forgotten without a snapshot");
        propose(&members[0].group, "two").unwrap();
        fails.store(false, Ordering::SeqCst);
        take_snapshot(&members[0].group).unwrap();
        members[0].node.close().wait().unwrap();
        let again = reopen(&folder, 1, on_demand(), of_kind(kind));
        again.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(again.probe.texts(), ["one", "two"]);
    }
}

fn failing_restore(kind: MachineKind) -> Behaviour {
    let hook: Hook = Box::new(|| Err(MachineError::new("the shelf is full")));
    Behaviour { before_restore: Some(hook), ..of_kind(kind) }
}

#[test]
fn a_restore_that_fails_stops_the_group_on_that_node_only_until_it_is_opened_again() {
    let folder = Folder::new();
    let kind = MachineKind::InMemory;
    let others = leave_behind(&folder, 3, kind);
    // It receives the leader's snapshot, but restoring it fails.
    let back = reopen(&folder, 3, on_demand(), failing_restore(kind));
    let failure = eventually("the failure", || status(&back.group).failure);
    assert_eq!(failure.code, Code::RestoreFailed);
    assert!(failure.message.contains("the shelf is full"), "{}", failure.message);
    assert_eq!(propose(&back.group, "refused").unwrap_err().code, Code::RestoreFailed);
    eventually("the others", || propose(&others[0].group, "goes on").ok());
    back.node.close().wait().unwrap();
    // The snapshot is kept, so each start tries to restore it again.
    let second = reopen(&folder, 3, on_demand(), failing_restore(kind));
    assert_eq!(second.group.wait_ready(TIMEOUT).wait().unwrap_err().code, Code::RestoreFailed);
    second.node.close().wait().unwrap();
    let third = reopen(&folder, 3, on_demand(), of_kind(kind));
    third.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(third.probe.texts(), others[0].probe.texts());
}

#[test]
fn a_restore_of_the_nodes_own_snapshot_that_fails_is_what_waiting_for_the_group_returns() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), keeping_nothing);
    propose(&members[0].group, "one").unwrap();
    take_snapshot(&members[0].group).unwrap();
    members[0].node.close().wait().unwrap();
    let again = reopen(&folder, 1, on_demand(), failing_restore(MachineKind::InMemory));
    let error = again.group.wait_ready(TIMEOUT).wait().unwrap_err();
    assert_eq!(error.code, Code::RestoreFailed);
    assert!(error.message.contains("the shelf is full"), "{}", error.message);
    again.node.close().wait().unwrap();
    let third = reopen(&folder, 1, on_demand(), Behaviour::default());
    third.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(third.probe.texts(), ["one"]);
}

#[test]
fn a_transfer_that_is_cut_in_the_middle_is_made_again() {
    let folder = Folder::new();
    let members = cluster_to_grow(&folder, Behaviour::default(), keeping_nothing);
    let text = "x".repeat(1 << 20);
    for _ in 0..4 {
        propose(&members[0].group, &text).unwrap();
    }
    take_snapshot(&members[0].group).unwrap();
    // The connection to the new member goes through a proxy, which cuts it twice after two of
    // the four megabytes.
    let proxy = Proxy::start(&folder.address(102), &folder.address(2), 2, 2 << 20);
    let options = libraft::NodeOptions {
        advertised_address: proxy.address.clone(),
        ..node_options(&folder, 2)
    };
    let node = Node::open(options).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let group = node.start_group(on_demand(), machine).unwrap();
    let add = libraft::Change::add_learner(2, proxy.address.clone());
    let interruptions = Arc::new(Mutex::new(Vec::new()));
    let heard = interruptions.clone();
    let listener = move |group_event| {
        if let GroupEvent::SnapshotInterrupted { node_id: 2, total_bytes, code, .. } = group_event {
            heard.lock().unwrap().push((total_bytes > 4 << 20, code));
        }
    };
    members[0].group.set_listener(Some(Box::new(listener))).unwrap();
    change(&members[0].group, vec![add]).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(probe.texts(), members[0].probe.texts());
    assert_eq!(proxy.cuts(), 2);
    assert_eq!(*interruptions.lock().unwrap(), [(true, Code::Unreachable); 2]);
    node.close().wait().unwrap();
    members[0].node.close().wait().unwrap();
}

#[test]
fn a_new_member_gets_the_existing_snapshot_and_the_leaders_machine_need_not_save_again() {
    let folder = Folder::new();
    let saves = Arc::new(AtomicUsize::new(0));
    let behaviour = |_| {
        let saves = saves.clone();
        let hook: Hook = Box::new(move || {
            saves.fetch_add(1, Ordering::SeqCst);
            Ok(())
        });
        Behaviour { before_save: Some(Arc::new(Mutex::new(hook))), ..Behaviour::default() }
    };
    let members = cluster_to_grow(&folder, behaviour(1), keeping_nothing);
    propose_many(&members[0].group, "before", 20);
    take_snapshot(&members[0].group).unwrap();
    propose_many(&members[0].group, "after", 20);
    let node = Node::open(node_options(&folder, 2)).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let group = node.start_group(on_demand(), machine).unwrap();
    change(&members[0].group, vec![libraft::Change::add_voter(2, folder.address(2))]).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(probe.texts(), members[0].probe.texts());
    assert_eq!((probe.restores(), saves.load(Ordering::SeqCst)), (1, 1));
}

#[test]
fn a_snapshot_can_be_asked_for_while_the_group_forms_and_is_refused() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let own = InitialMember { node_id: 1, address: folder.address(1) };
    let absent = InitialMember { node_id: 2, address: folder.address(2) };
    let (machine, _probe) = recorder(Behaviour::default());
    let group = node.start_group(group_options(&[own, absent]), machine).unwrap();
    assert_eq!(take_snapshot(&group).unwrap_err().code, Code::Forming);
}

#[test]
fn snapshots_under_load_never_disturb_what_is_replicated() {
    let folder = Folder::new();
    let limits = |options| GroupOptions { snapshot_entries: 20, retained_entries: 5, ..options };
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), limits);
    let leading = leader(&members);
    propose_many(&members[leading].group, "entry", 300);
    for member in &members {
        read(&member.group).unwrap();
        assert_eq!(member.probe.texts().len(), 300);
        assert_eq!(member.probe.texts(), members[leading].probe.texts());
        eventually("compaction", || (status(&member.group).first_index > 200).then_some(()));
    }
    for member in &members {
        member.node.close().wait().unwrap();
    }
    let again: Vec<Member> = (1..=3)
        .map(|node_id| reopen(&folder, node_id, limits(group_options(&[])), Behaviour::default()))
        .collect();
    for member in &again {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(member.probe.texts(), members[leading].probe.texts());
        // The log already began after index 200, so the snapshot covers at least the
        // entries up to there.
        assert!(member.probe.applied().len() < 110, "it started from its snapshot");
    }
}

#[test]
fn a_quick_machine_answers_in_order_when_snapshots_take_it_to_another_thread_and_back() {
    let folder = Folder::new();
    let limits = |options| GroupOptions { snapshot_entries: 20, retained_entries: 50, ..options };
    let quick = |_| Behaviour { quick: true, ..Behaviour::default() };
    let members = cluster_with(&folder, 3, quick, limits);
    let leading = leader(&members);
    let (sender, results) = mpsc::channel();
    let propose = |number: usize| {
        let sender = sender.clone();
        let text = format!("entry {number}");
        let expected = text.clone();
        members[leading]
            .group
            .propose(text.as_bytes())
            .on_complete_quick(move |result| {
                let _ = sender.send((expected, result));
            })
            .unwrap();
    };
    let count = 20_000;
    let in_flight = 40;
    for number in 0..in_flight {
        propose(number);
    }
    for number in in_flight..count + in_flight {
        let (expected, result) = results.recv_timeout(TIMEOUT).unwrap();
        assert_eq!(result.unwrap().result, expected.as_bytes());
        if number < count {
            propose(number);
        }
    }
    for member in &members {
        read(&member.group).unwrap();
        assert_eq!(member.probe.texts().len(), count);
    }
}

/// Whether a prepared snapshot is released while the state machine applies an entry.
#[derive(Default)]
struct Overlap {
    is_applying: Mutex<bool>,
    changed: Condvar,
    was_released_beside: AtomicBool,
}

struct Overlapping(Arc<Overlap>);

struct View(Arc<Overlap>);

impl SnapshotSaver for View {
    /// Finishes while an entry is being applied.
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        let is_applying = self.0.is_applying.lock().unwrap();
        drop(self.0.changed.wait_while(is_applying, |is_applying| !*is_applying).unwrap());
        reply.send(Ok(writer.finish()));
    }
}

impl Drop for View {
    fn drop(&mut self) {
        let is_applying = *self.0.is_applying.lock().unwrap();
        self.0.was_released_beside.fetch_or(is_applying, Ordering::SeqCst);
        self.0.changed.notify_all();
    }
}

impl RequestHandler for Overlapping {
    fn kind(&self) -> MachineKind {
        MachineKind::Concurrent
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            Request::PrepareSnapshot(reply) => reply.send(Ok(Box::new(View(self.0.clone())))),
            Request::Apply(Apply { entries, reply }) => {
                // Gives the snapshot thread time to save and release.
                let mut is_applying = self.0.is_applying.lock().unwrap();
                *is_applying = true;
                self.0.changed.notify_all();
                let (mut is_applying, _) =
                    self.0.changed.wait_timeout(is_applying, Duration::from_millis(300)).unwrap();
                *is_applying = false;
                drop(is_applying);
                reply.send(Ok(entries.iter().map(|_| Ok(Bytes::new())).collect()));
            }
            _ => {}
        }
    }
}

#[test]
fn a_prepared_snapshot_is_released_between_two_callbacks_and_never_beside_one() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let overlap = Arc::new(Overlap::default());
    let machine = libraft::Machine::deferred(Overlapping(overlap.clone()));
    let group = node.start_group(group_options(&members), machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&group, "something to save").unwrap();
    let (taken, result) = callback();
    group.take_snapshot().on_complete(taken).unwrap();
    propose(&group, "beside").unwrap();
    result.recv_timeout(TIMEOUT).unwrap().unwrap();
    node.close().wait().unwrap();
    assert_eq!(Arc::strong_count(&overlap), 1, "everything was released");
    assert!(!overlap.was_released_beside.load(Ordering::SeqCst));
}

/// Its saves write nothing while the value is `Some(false)`, and end once it is `None`.
#[derive(Clone)]
struct Paced(Arc<Mutex<Option<bool>>>);

impl ConcurrentStateMachine for Paced {
    type Snapshot = Paced;

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn prepare_snapshot(&mut self) -> MachineResult<Paced> {
        Ok(self.clone())
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

impl PreparedSnapshot for Paced {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        loop {
            let Some(writes) = *self.0.lock().unwrap() else { return Ok(()) };
            writer.write_all(if writes { b"x" } else { b"" })?;
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Starts a group of one with a short `snapshot_transfer_timeout_ms`.
fn start_paced(node: &Node, machine: &Paced, group_id: u64, comparison_interval_ms: u64) -> Group {
    let mut options = group_options(&members_of(std::slice::from_ref(node)));
    options.group_id = group_id;
    options.snapshot_transfer_timeout_ms = 1_000;
    options.state_comparison_interval_ms = comparison_interval_ms;
    let group = node.start_group(options, Machine::concurrent(machine.clone())).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&group, "saved").unwrap();
    group
}

#[test]
fn a_save_behind_comparisons_fails_the_health_only_while_they_hang() {
    let folder = Folder::new();
    let machine = Paced(Arc::new(Mutex::new(Some(false))));
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let _groups = Vec::from_iter((1..=4).map(|id| start_paced(&node, &machine, id, 100)));
    let queued = start_paced(&node, &Paced(Arc::default()), 5, 0);
    let error = eventually("the comparisons to take all threads", || {
        propose(&queued, "saved").unwrap();
        take_snapshot(&queued).err()
    });
    assert_eq!(error.code, Code::Timeout, "{error}");
    assert!(!node.health().unwrap().healthy);
    *machine.0.lock().unwrap() = Some(true);
    eventually("good health", || node.health().unwrap().healthy.then_some(()));
    *machine.0.lock().unwrap() = None;
}

#[test]
fn saves_that_hang_fail_the_health_and_those_queued_behind_them_until_they_write_again() {
    let folder = Folder::new();
    let machine = Paced(Arc::new(Mutex::new(Some(false))));
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let start = |group_id| start_paced(&node, &machine, group_id, 0);
    // These take all threads.
    let groups = Vec::from_iter((1..=4).map(start));
    for group in groups.iter() {
        assert_eq!(take_snapshot(group).unwrap_err().code, Code::Timeout);
    }
    let queued = start(5);
    let (done, outcome) = callback();
    queued.take_snapshot().on_complete(done).unwrap();
    assert_eq!(outcome.recv_timeout(TIMEOUT).unwrap().unwrap_err().code, Code::Timeout);
    assert!(!node.health().unwrap().healthy);
    *machine.0.lock().unwrap() = Some(true);
    eventually("good health", || node.health().unwrap().healthy.then_some(()));
    *machine.0.lock().unwrap() = None;
}
