//! Tests of state machines that answer requests later, from another thread. This way an event loop,
//! or an interpreter with a global lock, does not need a library thread for each callback.

use std::io::{Read, Write};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::JoinHandle;

use crate::support::{
    Folder, TIMEOUT, callback, eventually, group_options, keeping_nothing, members_of,
    node_options, propose, propose_many, status, take_snapshot,
};
use bytes::Bytes;
use libraft::machine::{
    AppliedEntry, Apply, EntryResult, Machine, MachineError, MachineKind, MachineResult, Opened,
    PreparedSnapshot, Reply, Request, RequestHandler, Saved, SnapshotReader, SnapshotSaver,
    SnapshotWriter, StateMachine,
};
use libraft::{Code, DirectoryStorage, Group, GroupOptions, InitialMember, Node, Outcome};

/// Passes every request to the program's thread, and returns at once.
struct Deferring {
    kind: MachineKind,
    requests: mpsc::Sender<Request>,
}

impl RequestHandler for Deferring {
    fn kind(&self) -> MachineKind {
        self.kind
    }

    fn handle(&mut self, request: Request) {
        // If the program's thread has ended, the request is dropped here without an answer.
        let _ = self.requests.send(request);
    }
}

pub fn deferring(kind: MachineKind) -> (Machine, mpsc::Receiver<Request>) {
    let (requests, receiver) = mpsc::channel();
    (Machine::deferred(Deferring { kind, requests }), receiver)
}

/// The program's own thread. It owns the state.
struct Program {
    thread: JoinHandle<Vec<Bytes>>,
    names: Arc<Mutex<Vec<&'static str>>>,
}

impl Program {
    /// Answers all requests in order, until the state machine is dropped. `state` and
    /// `applied_index` are what an on-disk state machine has kept.
    fn start(requests: mpsc::Receiver<Request>, state: Vec<Bytes>, applied_index: u64) -> Program {
        let names = Arc::new(Mutex::new(Vec::new()));
        let of_thread = names.clone();
        let thread = std::thread::spawn(move || {
            let mut state = state;
            for request in requests {
                of_thread.lock().unwrap().push(name(&request));
                answer(request, &mut state, applied_index);
            }
            state
        });
        Program { thread, names }
    }

    fn saw(&self, name: &str) -> bool {
        self.names.lock().unwrap().contains(&name)
    }

    /// Returns the final state. The state machine must have been dropped, or this blocks forever.
    fn end(self) -> Vec<Bytes> {
        self.thread.join().unwrap()
    }
}

fn name(request: &Request) -> &'static str {
    match request {
        Request::Open(_) => "open",
        Request::Apply(_) => "apply",
        Request::Sync(_) => "sync",
        Request::Query(..) => "query",
        Request::Evaluate(..) => "evaluate",
        Request::PrepareSnapshot(_) => "prepare",
        Request::SaveSnapshot(..) => "save",
        Request::RestoreSnapshot(..) => "restore",
    }
}

pub fn answer(request: Request, state: &mut Vec<Bytes>, applied_index: u64) {
    match request {
        Request::Open(reply) => reply.send(Ok(Opened { applied_index })),
        Request::Apply(request) => {
            let entries: Vec<Bytes> =
                request.entries.iter().map(|entry| Bytes::copy_from_slice(&entry.data)).collect();
            state.extend(entries.iter().cloned());
            request.reply.send(Ok(entries.into_iter().map(Ok).collect()));
        }
        Request::Sync(reply) => reply.send(Ok(())),
        Request::Query(data, reply) => reply.send(Ok(data)),
        Request::Evaluate(..) => unreachable!(),
        Request::PrepareSnapshot(reply) => reply.send(Ok(View(state.clone()).into_saver())),
        Request::SaveSnapshot(mut writer, reply) => {
            reply.send(write(state, &mut *writer).map(|()| writer.finish()))
        }
        Request::RestoreSnapshot(mut reader, reply) => {
            let mut bytes = String::new();
            let read = reader.read_to_string(&mut bytes);
            *state = bytes.lines().map(|line| Bytes::copy_from_slice(line.as_bytes())).collect();
            reply.send(read.map(|_| ()).map_err(Into::into));
        }
    }
}

struct View(Vec<Bytes>);

impl PreparedSnapshot for View {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        write(&self.0, writer)
    }
}

fn write(state: &[Bytes], writer: &mut dyn Write) -> MachineResult<()> {
    for entry in state {
        writer.write_all(entry)?;
        writer.write_all(b"\n")?;
    }
    Ok(())
}

fn open(folder: &Folder) -> (Node, Vec<InitialMember>) {
    let node = Node::open(node_options(folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    (node, members)
}

fn start(
    node: &Node,
    members: &[InitialMember],
    group_id: u64,
    kind: MachineKind,
) -> (Group, mpsc::Receiver<Request>) {
    let (machine, requests) = deferring(kind);
    let options = GroupOptions { group_id, ..keeping_nothing(group_options(members)) };
    (node.start_group(options, machine).unwrap(), requests)
}

#[test]
fn every_kind_of_request_may_be_answered_later_from_another_thread() {
    for kind in [MachineKind::InMemory, MachineKind::Concurrent, MachineKind::OnDisk] {
        let folder = Folder::new();
        let (node, members) = open(&folder);
        let (group, requests) = start(&node, &members, 1, kind);
        let program = Program::start(requests, Vec::new(), 0);
        propose_many(&group, "entry", 50);
        take_snapshot(&group).unwrap();
        let last = propose(&group, "last").unwrap().index;
        let saves = match kind {
            MachineKind::InMemory => "save",
            MachineKind::Concurrent => "prepare",
            MachineKind::OnDisk => "sync",
        };
        assert!(program.saw(saves), "{saves}");
        node.close().wait().unwrap();
        let state = program.end();
        let expected: Vec<String> = (0..50).map(|number| format!("entry {number}")).collect();
        let texts: Vec<&str> = state.iter().map(|e| std::str::from_utf8(e).unwrap()).collect();
        assert_eq!(texts[..50], expected, "in the order in which they were proposed");

        let (node, _) = open(&folder);
        let (group, requests) = start(&node, &[], 1, kind);
        let (kept, index) = match kind {
            MachineKind::OnDisk => (state.clone(), last),
            _ => (Vec::new(), 0),
        };
        let program = Program::start(requests, kept, index);
        group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(program.saw("restore"), kind != MachineKind::OnDisk);
        node.close().wait().unwrap();
        assert_eq!(program.end(), state);
    }
}

#[test]
fn nothing_else_is_asked_of_a_machine_before_it_has_answered() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let (group, requests) = start(&node, &members, 1, MachineKind::InMemory);
    let next = || requests.recv_timeout(TIMEOUT).unwrap();
    answer(next(), &mut Vec::new(), 0);
    let (first, first_done) = callback();
    group.propose(b"first").on_complete(first).unwrap();
    let Request::Apply(applying) = next() else { panic!("an apply was expected") };
    let (second, second_done) = callback();
    group.propose(b"second").on_complete(second).unwrap();
    // The group keeps working in the meantime: it commits, and its status advances.
    eventually("the second to be committed", || {
        let status = status(&group);
        (status.commit_index > applying.entries[0].index).then_some(())
    });
    let (snapshot, snapshot_done) = callback();
    group.take_snapshot().on_complete(snapshot).unwrap();
    assert!(requests.try_recv().is_err(), "the machine was asked for two things at once");
    applying.reply.send(Ok(vec![Ok(Bytes::from_static(b"one"))]));
    assert_eq!(&first_done.recv_timeout(TIMEOUT).unwrap().unwrap().result[..], b"one");
    let mut state = Vec::new();
    for expected in ["apply", "save"] {
        let request = next();
        assert_eq!(name(&request), expected);
        assert!(requests.try_recv().is_err(), "the machine was asked for two things at once");
        answer(request, &mut state, 0);
    }
    assert_eq!(&second_done.recv_timeout(TIMEOUT).unwrap().unwrap().result[..], b"second");
    snapshot_done.recv_timeout(TIMEOUT).unwrap().unwrap();
}

#[test]
fn a_node_closes_while_a_request_of_each_kind_is_unanswered() {
    for wanted in ["open", "apply", "save", "prepare", "sync"] {
        let folder = Folder::new();
        let (node, members) = open(&folder);
        let kind = match wanted {
            "prepare" => MachineKind::Concurrent,
            "sync" => MachineKind::OnDisk,
            _ => MachineKind::InMemory,
        };
        let (group, requests) = start(&node, &members, 1, kind);
        if wanted != "open" {
            answer(requests.recv_timeout(TIMEOUT).unwrap(), &mut Vec::new(), 0);
            group.wait_ready(TIMEOUT).wait().unwrap();
        }
        let (proposal, proposed) = callback();
        group.propose(b"entry").on_complete(proposal).unwrap();
        let (snapshot, taken) = callback();
        group.take_snapshot().on_complete(snapshot).unwrap();
        let kept = loop {
            let request = requests.recv_timeout(TIMEOUT).unwrap();
            if name(&request) == wanted {
                break request;
            }
            answer(request, &mut Vec::new(), 0);
        };
        node.close().wait().unwrap();
        for done in [proposed, taken] {
            if let Err(error) = done.recv_timeout(TIMEOUT).unwrap() {
                // The snapshot may have been requested before the group had formed.
                let expected = [Code::Closed, Code::Stopped, Code::Forming];
                assert!(expected.contains(&error.code), "{wanted}: {error}");
            }
        }
        // An answer after the close is ignored.
        answer(kept, &mut Vec::new(), 0);
        open(&folder).0.close().wait().unwrap();
    }
}

#[test]
fn an_on_disk_machine_is_opened_again_only_after_its_last_request_was_answered() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let (group, requests) = start(&node, &members, 1, MachineKind::OnDisk);
    answer(requests.recv_timeout(TIMEOUT).unwrap(), &mut Vec::new(), 0);
    group.wait_ready(TIMEOUT).wait().unwrap();
    group.propose("entry").on_complete(drop).unwrap();
    let applying = requests.recv_timeout(TIMEOUT).unwrap();
    assert_eq!(name(&applying), "apply");
    node.close().wait().unwrap();

    let node = open(&folder).0;
    let (_group, requests) = start(&node, &members, 1, MachineKind::OnDisk);
    // Groups start in order, so the first one would have been opened before this one is ready.
    let (other, other_requests) = start(&node, &members, 2, MachineKind::OnDisk);
    let _program = Program::start(other_requests, Vec::new(), 0);
    other.wait_ready(TIMEOUT).wait().unwrap();
    assert!(requests.try_recv().is_err(), "it was opened while an entry was being applied");
    answer(applying, &mut Vec::new(), 0);
    assert_eq!(name(&requests.recv_timeout(TIMEOUT).unwrap()), "open");
}

/// A prepared snapshot whose save is deferred too. It holds a token until it is dropped.
struct DeferredView {
    requests: mpsc::Sender<Request>,
    _token: Arc<()>,
}

impl SnapshotSaver for DeferredView {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        self.requests.send(Request::SaveSnapshot(writer, reply)).unwrap();
    }
}

/// Starts a group, and applies two entries.
fn start_with_entries(
    node: &Node,
    members: &[InitialMember],
    group_id: u64,
    kind: MachineKind,
) -> (Group, mpsc::Receiver<Request>) {
    let (group, requests) = start(node, members, group_id, kind);
    answer(requests.recv_timeout(TIMEOUT).unwrap(), &mut Vec::new(), 0);
    group.wait_ready(TIMEOUT).wait().unwrap();
    for entry in ["first", "second"] {
        let proposed = group.propose(entry).submit().unwrap();
        answer(requests.recv_timeout(TIMEOUT).unwrap(), &mut Vec::new(), 0);
        proposed.wait().unwrap();
    }
    (group, requests)
}

/// Returns the next request to save the state. A prepared snapshot holds `token`.
fn next_save(
    requests: &mpsc::Receiver<Request>,
    token: &Arc<()>,
) -> (Box<dyn SnapshotWriter>, Reply<Saved>) {
    match requests.recv_timeout(TIMEOUT).unwrap() {
        Request::SaveSnapshot(writer, reply) => (writer, reply),
        Request::PrepareSnapshot(reply) => {
            let (requests, saves) = mpsc::channel();
            reply.send(Ok(Box::new(DeferredView { requests, _token: token.clone() })));
            next_save(&saves, token)
        }
        other => panic!("{other:?} came instead of a save"),
    }
}

#[test]
fn a_save_that_returns_early_when_it_is_cancelled_is_no_snapshot() {
    for kind in [MachineKind::InMemory, MachineKind::Concurrent] {
        let folder = Folder::new();
        let (node, members) = open(&folder);
        let (group, requests) = start_with_entries(&node, &members, 1, kind);
        group.take_snapshot().on_complete(drop).unwrap();
        let (mut writer, reply) = next_save(&requests, &Arc::default());
        writer.write_all(b"first\n").unwrap();
        group.stop().wait().unwrap();
        assert!(reply.is_cancelled());
        assert!(writer.write_all(b"second\n").is_err(), "its stream has failed");
        reply.send(Ok(writer.finish()));
        // A snapshot of another group is saved after that one would have been.
        let (other, other_requests) = start(&node, &members, 2, kind);
        let _program = Program::start(other_requests, Vec::new(), 0);
        propose(&other, "entry").unwrap();
        take_snapshot(&other).unwrap();
        node.close().wait().unwrap();

        let node = open(&folder).0;
        let (group, requests) = start(&node, &members, 1, kind);
        let program = Program::start(requests, Vec::new(), 0);
        group.wait_ready(TIMEOUT).wait().unwrap();
        node.close().wait().unwrap();
        assert_eq!(program.end(), ["first", "second"], "{kind:?}");
    }
}

#[test]
fn a_group_is_forgotten_only_after_its_prepared_snapshot_was_released() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let token = Arc::default();
    let (group, requests) = start_with_entries(&node, &members, 1, MachineKind::Concurrent);
    group.take_snapshot().on_complete(drop).unwrap();
    let saving = next_save(&requests, &token);
    group.stop().wait().unwrap();
    let refusal = node.forget_group(1).wait().unwrap_err();
    assert!(refusal.message.contains("a callback of its state machine"), "{refusal}");
    drop(saving);
    eventually("the deletion", || node.forget_group(1).wait().ok());
    assert_eq!(Arc::strong_count(&token), 1);
}

#[test]
fn unanswered_saves_of_stopped_groups_block_neither_other_groups_nor_the_close() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let token = Arc::default();
    let mut unanswered = Vec::new();
    // More than there are threads for snapshots.
    for group_id in 1..=6 {
        let (group, requests) =
            start_with_entries(&node, &members, group_id, MachineKind::Concurrent);
        group.take_snapshot().on_complete(drop).unwrap();
        unanswered.push(next_save(&requests, &token));
        group.stop().wait().unwrap();
    }
    node.close().submit().unwrap().wait_timeout(TIMEOUT).expect("it does not hang").unwrap();
    assert_eq!(Arc::strong_count(&token), 7, "the program may still use its prepared snapshots");
    drop(unanswered);
    assert_eq!(Arc::strong_count(&token), 1);
}

#[test]
fn a_backup_fails_when_the_node_closes_although_its_request_is_unanswered() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let (group, requests) = start_with_entries(&node, &members, 1, MachineKind::OnDisk);
    let archive = Arc::new(DirectoryStorage::at(folder.node(99)).unwrap());
    let mut backup = group.backup(archive).submit().unwrap();
    let unanswered = requests.recv_timeout(TIMEOUT).unwrap();
    assert_eq!(name(&unanswered), "prepare");
    node.close().wait().unwrap();
    let error = backup.wait_timeout(TIMEOUT).expect("it completes").unwrap_err();
    assert_eq!(error.code, Code::Closed);
}

#[test]
fn a_request_that_is_dropped_fails_its_group_and_no_other() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let (healthy, healthy_requests) = start(&node, &members, 1, MachineKind::InMemory);
    let program = Program::start(healthy_requests, Vec::new(), 0);

    let (group, requests) = start(&node, &members, 2, MachineKind::InMemory);
    answer(requests.recv_timeout(TIMEOUT).unwrap(), &mut Vec::new(), 0);
    let (proposal, proposed) = callback();
    group.propose(b"entry").on_complete(proposal).unwrap();
    drop(requests.recv_timeout(TIMEOUT).unwrap());
    let error = proposed.recv_timeout(TIMEOUT).unwrap().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::ApplyFailed, Outcome::Unknown));
    assert!(error.message.contains("without an answer"), "{}", error.message);
    assert_eq!(propose(&group, "refused").unwrap_err().code, Code::ApplyFailed);

    let (third, requests) = start(&node, &members, 3, MachineKind::InMemory);
    drop(requests);
    assert_eq!(third.wait_ready(TIMEOUT).wait().unwrap_err().code, Code::OpenFailed);

    propose(&healthy, "goes on").unwrap();
    node.close().wait().unwrap();
    assert_eq!(program.end().len(), 1);
}

/// A quick state machine, so `apply` runs on the event loop. It blocks the loop there until the
/// test releases it.
struct Gate {
    entered: mpsc::Sender<()>,
    go: mpsc::Receiver<()>,
}

/// A reply to be sent by another thread, and its results.
type HandedOver = (Reply<Vec<EntryResult>>, Vec<EntryResult>);

/// A quick state machine that leaves its first request to another thread, and answers
/// the others at once.
struct Hasty {
    applied: u64,
    first: Option<mpsc::Sender<HandedOver>>,
}

impl StateMachine for Gate {
    fn quick(&self) -> bool {
        true
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        self.entered.send(()).unwrap();
        self.go.recv_timeout(TIMEOUT).unwrap();
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, _writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(())
    }

    fn restore_snapshot(&mut self, _reader: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

impl RequestHandler for Hasty {
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    fn quick(&self) -> bool {
        true
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            Request::Apply(Apply { entries, reply }) => {
                let before = self.applied;
                self.applied += entries.len() as u64;
                let results = (before + 1..=self.applied).map(|count| Ok(count.to_string().into()));
                match self.first.take() {
                    Some(first) => first.send((reply, results.collect())).unwrap(),
                    None => reply.send(Ok(results.collect())),
                }
            }
            _ => {}
        }
    }
}

#[test]
fn an_answer_from_another_thread_is_not_overtaken_by_that_of_the_next_request() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let start = |group_id, machine: Machine| {
        let options = GroupOptions { group_id, ..group_options(&members) };
        let group = node.start_group(options, machine).unwrap();
        group.wait_ready(TIMEOUT).wait().unwrap();
        group
    };
    // One blocking group has a lower id than the tested one, and one a higher id. So the loop
    // blocks before it reaches the tested group, in whichever order it handles them.
    let (entered, entering) = mpsc::channel();
    let mut gates = Vec::new();
    let mut gate = |group_id| {
        let (go, going) = mpsc::channel();
        let group =
            start(group_id, Machine::in_memory(Gate { entered: entered.clone(), go: going }));
        gates.push((group, go));
    };
    let (first, handed_over) = mpsc::channel();
    gate(1);
    let hasty = start(2, Machine::deferred(Hasty { applied: 0, first: Some(first) }));
    gate(3);
    let (done, first_result) = callback();
    hasty.propose(b"first").on_complete(done).unwrap();
    let (reply, results) = handed_over.recv_timeout(TIMEOUT).unwrap();

    // While the loop is blocked, make all the proposals that it will then commit and
    // apply in one turn.
    gates[0].0.propose(b"x").on_complete(callback().0).unwrap();
    entering.recv_timeout(TIMEOUT).unwrap();
    for (gate, _) in &gates {
        gate.propose(b"x").on_complete(callback().0).unwrap();
    }
    let (sender, batch_results) = mpsc::channel();
    hasty
        .propose_packed(b"abc", &[0, 1, 2, 3])
        .on_complete(move |results| sender.send(results.unwrap()).unwrap())
        .unwrap();
    gates[0].1.send(()).unwrap();
    // In that turn the loop blocks again. Answer the first request only now.
    entering.recv_timeout(TIMEOUT).unwrap();
    reply.send(Ok(results));
    for (_, go) in &gates {
        go.send(()).unwrap();
    }

    assert_eq!(first_result.recv_timeout(TIMEOUT).unwrap().unwrap().result, "1");
    let results = batch_results.recv_timeout(TIMEOUT).unwrap();
    let results: Vec<_> = results.into_iter().map(|result| result.unwrap().result).collect();
    assert_eq!(results, ["2", "3", "4"]);
    node.close().wait().unwrap();
}

#[test]
fn an_asynchronous_failure_bars_a_state_on_disk_also_after_its_group_has_stopped() {
    let folder = Folder::new();
    let (node, members) = open(&folder);
    let error = || MachineError::new("the query has timed out");
    for (group_id, kind, error, is_barred) in [
        (1, MachineKind::InMemory, error(), false),
        (2, MachineKind::OnDisk, error().synchronous(), false),
        (3, MachineKind::OnDisk, error(), true),
    ] {
        let (group, requests) = start(&node, &members, group_id, kind);
        let (_, _, reply) = requests.recv().unwrap().into_parts();
        group.stop().wait().unwrap();
        reply.fail(error);
        let options = GroupOptions { group_id, ..group_options(&members) };
        let refusal = node.start_group(options, deferring(kind).0).err();
        assert_eq!(refusal.map(|it| it.code), is_barred.then_some(Code::OpenFailed), "{group_id}");
    }
    assert_eq!(node.forget_group(3).wait().unwrap_err().code, Code::OpenFailed);
}

#[test]
fn a_replica_whose_state_machine_has_failed_keeps_voting() {
    for failing in ["open", "apply"] {
        let folder = Folder::new();
        folder.expect_elections();
        let nodes = [1, 2].map(|node_id| Node::open(node_options(&folder, node_id)).unwrap());
        let members = members_of(&nodes);
        let (healthy, requests) = start(&nodes[0], &members, 1, MachineKind::OnDisk);
        let _program = Program::start(requests, Vec::new(), 0);
        let (forming, requests) = start(&nodes[1], &members, 1, MachineKind::OnDisk);
        let _earlier = Program::start(requests, Vec::new(), 0);
        propose(&forming, "first").unwrap();
        forming.stop().wait().unwrap();
        let (failed, requests) = start(&nodes[1], &members, 1, MachineKind::OnDisk);
        // The failing request is dropped.
        for request in requests.iter().take_while(|request| name(request) != failing) {
            answer(request, &mut Vec::new(), 0);
        }
        eventually("the failure", || status(&failed).failure);
        propose(&healthy, "needs both votes").unwrap();
        failed.stop().wait().unwrap();
        assert_eq!(requests.iter().count(), 0, "there was work after a failed `{failing}`");
    }
}
