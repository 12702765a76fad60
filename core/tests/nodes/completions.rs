//! Tests that every call completes exactly once, and that completions not yet delivered count
//! against the limits.

use std::net::TcpListener;
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

use crate::support::{
    Behaviour, Folder, TIMEOUT, callback, cluster, eventually, group_options, members_of,
    node_options, propose, recorder,
};
use libraft::Bytes;
use libraft::machine::{
    Apply, Machine, MachineKind, MachineResult, Opened, PreparedSnapshot, Reply, Request,
    RequestHandler, SnapshotWriter,
};
use libraft::{Change, Code, GroupOptions, Node, Outcome};

/// Answers `apply` at once. Answers `open` at once if `opens` is set; otherwise it leaves the reply
/// in `opening` for the test.
#[derive(Default)]
struct Sluggard {
    opens: bool,
    opening: Arc<Mutex<Option<Reply<Opened>>>>,
}

impl RequestHandler for Sluggard {
    fn kind(&self) -> MachineKind {
        MachineKind::Concurrent
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) if self.opens => reply.send(Ok(Opened::default())),
            Request::Open(reply) => *self.opening.lock().unwrap() = Some(reply),
            Request::Apply(Apply { entries, reply }) => {
                reply.send(Ok(vec![Ok(Bytes::new()); entries.len()]))
            }
            Request::PrepareSnapshot(reply) => reply.send(Ok(Panics.into_saver())),
            _ => {}
        }
    }
}

struct Panics;

impl PreparedSnapshot for Panics {
    fn save(self, _writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        panic!("on purpose");
    }
}

#[test]
fn a_membership_change_that_still_asks_the_new_node_completes_when_its_group_stops() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    // Accepts connections, but never sends anything.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let add = |node_id| {
        let (callback, receiver) = callback();
        let change = Change::add_learner(node_id, address.clone());
        members[0].group.change_membership(vec![change]).on_complete(callback).unwrap();
        receiver
    };
    let waiting: Vec<_> = (2..10).map(add).collect();
    members[0].group.stop().wait().unwrap();
    for receiver in waiting {
        let error = receiver.recv_timeout(TIMEOUT).expect("it completes").unwrap_err();
        assert_eq!((error.code, error.outcome), (Code::Stopped, Outcome::Rejected));
    }
}

#[test]
fn a_membership_change_that_still_asks_the_new_node_completes_when_its_node_closes() {
    // If the close did not cut these connections, each would block for the five seconds that a node
    // has to answer. A busy host may occasionally be that slow, but not every time.
    let mut trials = (0..10).map(|_| time_to_close_while_a_new_node_is_asked());
    assert!(trials.any(|took| took < Duration::from_secs(4)));
}

fn time_to_close_while_a_new_node_is_asked() -> Duration {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let add = |node_id| {
        let (callback, receiver) = callback();
        let change = Change::add_voter(node_id, address.clone());
        members[0].group.change_membership(vec![change]).on_complete(callback).unwrap();
        receiver
    };
    let waiting: Vec<_> = (2..10).map(add).collect();
    // One of the new nodes is being asked for its identity now.
    let asked = silent.accept().unwrap();
    let started = Instant::now();
    members[0].node.close().wait().unwrap();
    let took = started.elapsed();
    drop(asked);
    for receiver in waiting {
        let error = receiver.recv_timeout(TIMEOUT).expect("it completes").unwrap_err();
        assert_eq!((error.code, error.outcome), (Code::Closed, Outcome::Rejected));
    }
    took
}

#[test]
fn uncollected_completions_count_against_the_limit_on_what_is_pending() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let members = members_of(std::slice::from_ref(&node));
    let options = GroupOptions { pending_count_max: 10, ..group_options(&members) };
    let group = node.start_group(options, machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    let (release, released) = mpsc::channel::<()>();
    group
        .propose(b"blocks the completion thread")
        .on_complete(move |_| {
            let _ = released.recv();
        })
        .unwrap();
    eventually("the first entry to be applied", || (probe.texts().len() == 1).then_some(()));
    let mut accepted = Vec::new();
    // Each entry is applied, but the completion thread is blocked, so no completion is delivered.
    for _ in 0..20 {
        let (callback, receiver) = callback();
        if group.propose(b"x").on_complete(callback).is_ok() {
            accepted.push(receiver);
        }
        eventually("the entry", || (probe.texts().len() > accepted.len()).then_some(()));
    }
    assert!((9..=10).contains(&accepted.len()), "{} were accepted", accepted.len());
    release.send(()).unwrap();
    for receiver in accepted {
        receiver.recv_timeout(TIMEOUT).unwrap().unwrap();
    }
    eventually("room for another proposal", || propose(&group, "y").ok());
    eventually("nothing to be pending", || {
        let status = group.status().unwrap();
        (status.pending_proposals == 0 && status.pending_bytes == 0).then_some(())
    });
}

#[test]
fn a_completion_finds_room_for_the_next_call_under_a_limit_of_one() {
    fn next(group: libraft::Group, left: u32, quick: bool, done: mpsc::Sender<()>) {
        let again = group.clone();
        let deliver = move |result: Result<_, libraft::Error>| {
            result.unwrap();
            match left {
                0 => done.send(()).unwrap(),
                _ => next(again, left - 1, quick, done),
            }
        };
        let call = group.propose(b"again");
        if quick { call.on_complete_quick(deliver) } else { call.on_complete(deliver) }.unwrap();
    }
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let (machine, _probe) = recorder(Behaviour::default());
    let members = members_of(std::slice::from_ref(&node));
    let options = GroupOptions { pending_count_max: 1, ..group_options(&members) };
    let group = node.start_group(options, machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    for quick in [false, true] {
        let (sender, receiver) = mpsc::channel();
        next(group.clone(), 50, quick, sender);
        receiver.recv_timeout(TIMEOUT).unwrap();
    }
    let (sender, receiver) = mpsc::channel();
    let refused = group.propose_packed(b"ab", &[0, 1, 2]).on_complete(drop);
    assert_eq!(refused.unwrap_err().code, Code::TooLarge);
    group
        .propose_packed(b"..b..", &[2, 3])
        .on_complete(move |results| sender.send(results.unwrap().len()).unwrap())
        .unwrap();
    assert_eq!(receiver.recv_timeout(TIMEOUT).unwrap(), 1);
}

#[test]
fn calls_to_a_group_whose_machine_does_not_open_time_out_and_do_not_wait_for_ever() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let opening = Arc::new(Mutex::new(None));
    let machine = Machine::deferred(Sluggard { opens: false, opening: opening.clone() });
    let options = GroupOptions { proposal_timeout_ms: 50, ..group_options(&members) };
    let group = node.start_group(options, machine).unwrap();
    // The group accepts the proposal, and applies it once the state machine is open, so the outcome
    // is unknown. But if the timeout expires before a leader was elected, the proposal was never
    // appended and is rejected. In that case, retry.
    eventually("a proposal to be taken", || {
        let error = propose(&group, "x").unwrap_err();
        assert_eq!(error.code, Code::Timeout);
        (error.outcome == Outcome::Unknown).then_some(())
    });
    let error = group.wait_ready(Duration::from_millis(50)).wait().unwrap_err();
    assert_eq!(error.code, Code::Timeout);
    let reply = eventually("open to be called", || opening.lock().unwrap().take());
    reply.send(Ok(Opened::default()));
    group.wait_ready(TIMEOUT).wait().unwrap();
    // One sync may take longer than the group's timeout.
    eventually("a proposal to be applied", || propose(&group, "y").ok());
}

#[test]
fn the_longest_timeout_there_is_means_to_wait_and_not_to_panic() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    members[0].group.wait_ready(Duration::MAX).wait().unwrap();
}

#[test]
fn a_panic_in_saving_beside_apply_fails_that_snapshot_only_and_its_caller_hears_of_it() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let machine = Machine::deferred(Sluggard { opens: true, ..Sluggard::default() });
    let group = node.start_group(group_options(&members), machine).unwrap();
    propose(&group, "x").unwrap();
    for _ in 0..2 {
        let (taken, result) = callback();
        group.take_snapshot().on_complete(taken).unwrap();
        let error = result.recv_timeout(TIMEOUT).expect("it completes").unwrap_err();
        assert_eq!(error.code, Code::SaveFailed);
        assert!(error.message.contains("panic"), "{}", error.message);
    }
    propose(&group, "y").unwrap();
    node.close().wait().unwrap();
}
