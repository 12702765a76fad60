//! Tests of callbacks that take long, or never complete.

use std::io::{Read, Write};
use std::time::Duration;

use crate::support::{
    completer, group_options, members_of, node_options, propose, recorder, Behaviour, Folder,
    TIMEOUT,
};
use libraft::machine::{Apply, Reply, SnapshotReader, SnapshotWriter};
use libraft::{Code, GroupOptions, Node, StateMachine};

/// Never answers `restore_snapshot`.
#[derive(Default)]
struct Dreamer {
    asked: Vec<Reply<()>>,
}

impl StateMachine for Dreamer {
    fn apply(&mut self, request: Apply) {
        let results = request.entries.iter().map(|_| Default::default()).collect();
        request.reply.send(Ok(results));
    }

    fn save_snapshot(&mut self, _writer: Box<dyn SnapshotWriter>, reply: Reply<()>) {
        reply.send(Ok(()));
    }

    fn restore_snapshot(&mut self, _reader: SnapshotReader, reply: Reply<()>) {
        self.asked.push(reply);
    }
}

/// Reads its snapshot slowly, one byte at a time.
struct Slow;

const SLOW_BYTES: usize = 20;
const SLOW_PAUSE: Duration = Duration::from_millis(50);

impl StateMachine for Slow {
    fn apply(&mut self, request: Apply) {
        let results = request.entries.iter().map(|_| Default::default()).collect();
        request.reply.send(Ok(results));
    }

    fn save_snapshot(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<()>) {
        reply.send(writer.write_all(&[7; SLOW_BYTES]).map_err(Into::into));
    }

    fn restore_snapshot(&mut self, mut reader: SnapshotReader, reply: Reply<()>) {
        for _ in 0..SLOW_BYTES {
            std::thread::sleep(SLOW_PAUSE);
            if let Err(error) = reader.read_exact(&mut [0]) {
                return reply.send(Err(error.into()));
            }
        }
        reply.send(Ok(()));
    }
}

#[test]
fn a_restore_that_goes_on_reading_takes_as_long_as_it_needs() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let group = node.start_group(group_options(&members), Box::new(Slow)).unwrap();
    propose(&group, "x").unwrap();
    let (taken, result) = completer();
    group.take_snapshot(taken).unwrap();
    result.recv_timeout(TIMEOUT).unwrap().unwrap();
    group.stop().unwrap();

    // A trial may fail on a busy host. If the timeout applied to the whole restore, all would fail.
    let snapshot_restore_timeout_ms = (SLOW_BYTES as u64 / 2) * SLOW_PAUSE.as_millis() as u64;
    let options =
        GroupOptions { group_id: 1, snapshot_restore_timeout_ms, ..GroupOptions::default() };
    let is_restored = (0..5).any(|_| {
        let group = node.start_group(options.clone(), Box::new(Slow)).unwrap();
        let ready = group.wait_ready(TIMEOUT);
        group.stop().unwrap();
        ready.is_ok()
    });
    assert!(is_restored);
    node.close().unwrap();
}

#[test]
fn a_restore_that_does_not_end_in_time_takes_its_group_out_of_service_and_close_does_not_wait() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let (machine, _probe) = recorder(Behaviour::default());
    let group = node.start_group(group_options(&members), machine).unwrap();
    propose(&group, "x").unwrap();
    let (taken, result) = completer();
    group.take_snapshot(taken).unwrap();
    result.recv_timeout(TIMEOUT).unwrap().unwrap();
    node.close().unwrap();

    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options =
        GroupOptions { group_id: 1, snapshot_restore_timeout_ms: 50, ..GroupOptions::default() };
    let group = node.start_group(options, Box::new(Dreamer::default())).unwrap();
    let error = group.wait_ready(TIMEOUT).unwrap_err();
    assert_eq!(error.code, Code::RestoreFailed);
    assert!(error.message.contains("50 ms"), "{}", error.message);
    node.close().unwrap();
}
