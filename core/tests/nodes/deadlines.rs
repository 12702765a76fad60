//! Tests of callbacks that take long, or never complete.

use std::io::Read;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::{
    Behaviour, Folder, Hook, TIMEOUT, callback, eventually, group_options, members_of,
    node_options, propose, recorder,
};
use libraft::Bytes;
use libraft::machine::{
    AppliedEntry, Apply, Machine, MachineKind, MachineResult, Opened, Reply, Request,
    RequestHandler, SnapshotReader, SnapshotWriter, StateMachine,
};
use libraft::{Code, Group, GroupOptions, Node};

/// Never answers `restore_snapshot`.
#[derive(Default)]
struct Dreamer {
    asked: Vec<Reply<()>>,
}

impl RequestHandler for Dreamer {
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            Request::Apply(Apply { entries, reply }) => {
                reply.send(Ok(vec![Ok(Bytes::new()); entries.len()]))
            }
            Request::SaveSnapshot(writer, reply) => reply.send(Ok(writer.finish())),
            Request::RestoreSnapshot(_, reply) => self.asked.push(reply),
            _ => {}
        }
    }
}

/// Reads its snapshot slowly, one byte at a time.
struct Slow;

const SLOW_BYTES: usize = 20;
const SLOW_PAUSE: Duration = Duration::from_millis(50);

impl StateMachine for Slow {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let results = entries.iter().map(|_| Default::default()).collect();
        Ok(results)
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&[7; SLOW_BYTES])?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        for _ in 0..SLOW_BYTES {
            std::thread::sleep(SLOW_PAUSE);
            reader.read_exact(&mut [0])?;
        }
        Ok(())
    }
}

#[test]
fn a_restore_that_keeps_reading_takes_as_long_as_it_needs() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let group = node.start_group(group_options(&members), Slow).unwrap();
    propose(&group, "x").unwrap();
    let (taken, result) = callback();
    group.take_snapshot().on_complete(taken).unwrap();
    result.recv_timeout(TIMEOUT).unwrap().unwrap();
    group.stop().wait().unwrap();

    // A trial may fail on a busy host. If the timeout applied to the whole restore, all would fail.
    let snapshot_restore_timeout_ms = (SLOW_BYTES as u64 / 2) * SLOW_PAUSE.as_millis() as u64;
    let options =
        GroupOptions { group_id: 1, snapshot_restore_timeout_ms, ..GroupOptions::default() };
    let is_restored = (0..5).any(|_| {
        let group = node.start_group(options.clone(), Slow).unwrap();
        let ready = group.wait_ready(TIMEOUT).wait();
        group.stop().wait().unwrap();
        ready.is_ok()
    });
    assert!(is_restored);
    node.close().wait().unwrap();
}

#[test]
fn the_time_that_a_restore_waits_behind_other_work_does_not_count() {
    const RESTORE_TIMEOUT: Duration = Duration::from_millis(300);
    let folder = Folder::new();
    let options = |group_id| GroupOptions {
        snapshot_restore_timeout_ms: RESTORE_TIMEOUT.as_millis() as u64,
        ..GroupOptions::new(group_id)
    };
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let group_ids = 1..=16;
    for group_id in group_ids.clone() {
        let options = GroupOptions { group_id, ..group_options(&members) };
        let group = node.start_group(options, recorder(Behaviour::default()).0).unwrap();
        propose(&group, "x").unwrap();
        group.take_snapshot().wait().unwrap();
        group.stop().wait().unwrap();
    }

    // A trial may fail on a busy host. If the wait counted, all would fail.
    let only_thread = Arc::new(Mutex::new(()));
    let start = |group_id| {
        let only_thread = only_thread.clone();
        let before_restore: Option<Hook> = Some(Box::new(move || {
            let _turn = only_thread.lock();
            std::thread::sleep(RESTORE_TIMEOUT / 6);
            Ok(())
        }));
        let (machine, _) = recorder(Behaviour { before_restore, ..Behaviour::default() });
        node.start_group(options(group_id), machine).unwrap()
    };
    eventually("a start without a failure", || {
        let groups: Vec<Group> = group_ids.clone().map(start).collect();
        let are_ready = groups.iter().all(|group| group.wait_ready(TIMEOUT).wait().is_ok());
        for group in &groups {
            group.stop().wait().unwrap();
        }
        are_ready.then_some(())
    });
}

#[test]
fn a_restore_that_does_not_end_in_time_takes_its_group_out_of_service_and_close_does_not_wait() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let (machine, _probe) = recorder(Behaviour::default());
    let group = node.start_group(group_options(&members), machine).unwrap();
    propose(&group, "x").unwrap();
    let (taken, result) = callback();
    group.take_snapshot().on_complete(taken).unwrap();
    result.recv_timeout(TIMEOUT).unwrap().unwrap();
    node.close().wait().unwrap();

    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options =
        GroupOptions { group_id: 1, snapshot_restore_timeout_ms: 50, ..GroupOptions::default() };
    let group = node.start_group(options, Machine::deferred(Dreamer::default())).unwrap();
    let error = group.wait_ready(TIMEOUT).wait().unwrap_err();
    assert_eq!(error.code, Code::RestoreFailed);
    assert!(error.message.contains("50 ms"), "{}", error.message);
    node.close().wait().unwrap();
}
