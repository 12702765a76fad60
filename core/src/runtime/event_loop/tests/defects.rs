//! A violated invariant, or another panic of the library, on each thread of a real node.

use std::path::PathBuf;
use std::time::Instant;

use super::*;
use crate::log::Log;
use crate::machine::Machine;
use crate::runtime::calls::inbox::{LoopCommand, NewMachine};
use crate::runtime::machine::queue::{MachineQueue, QueuedWork};
use crate::runtime::supervisor::Lane;

/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Answers each entry with the number of entries so far.
struct Counter(u8);

impl StateMachine for Counter {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let count = |_| {
            self.0 += 1;
            Bytes::from(vec![self.0])
        };
        Ok(entries.iter().map(count).collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        writer.write_all(&[self.0]).unwrap();
        Ok(())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        std::io::Read::read_exact(reader, std::slice::from_mut(&mut self.0)).unwrap();
        Ok(())
    }
}

/// A node whose group has acknowledged two entries, the first of which is in a snapshot.
struct Serving {
    directory: PathBuf,
    node: Node,
    group: Group,
}

impl Serving {
    fn new(name: &str) -> Serving {
        let directory = std::env::temp_dir().join(format!("libraft-{name}-{}", std::process::id()));
        let serving = Serving::open(directory);
        serving.group.propose(b"first").wait().unwrap();
        serving.group.take_snapshot().wait().unwrap();
        serving.group.propose(b"second").wait().unwrap();
        serving
    }

    fn open(directory: PathBuf) -> Serving {
        let options = NodeOptions {
            cluster: "orders".to_string(),
            node_id: 1,
            directory: directory.clone(),
            listen_address: "127.0.0.1:0".to_string(),
            segment_bytes: 1 << 20,
            ..NodeOptions::default()
        };
        let node = Node::open(options).unwrap();
        let group = node.start_group(Stepped::group_options(), Counter(0)).unwrap();
        group.wait_ready(TIMEOUT).wait().unwrap();
        Serving { directory, node, group }
    }

    /// The next proposal is so large that the standby thread runs the loop during its barrier.
    fn damage_log(&self, damage: fn(&mut Log)) {
        self.node.handle().command(LoopCommand::DamageLog(damage)).unwrap();
        self.group.propose(&vec![0; 512 << 10]).wait().unwrap_err();
    }

    fn group_failure(&self) -> Error {
        let end = Instant::now() + TIMEOUT;
        loop {
            if let Err(error) = self.group.read_index().wait() {
                return error;
            }
            assert!(Instant::now() < end, "the group still serves");
        }
    }

    /// Closes the node, which reports `failure`, and finds exactly the acknowledged entries.
    fn reopen(self, failure: Option<Code>) {
        let (closed, has_closed) = mpsc::channel();
        let node = self.node.clone();
        std::thread::spawn(move || closed.send(node.close().wait()).unwrap());
        let result = has_closed.recv_timeout(TIMEOUT).expect("close returns");
        assert_eq!(result.err().map(|error| error.code), failure);
        assert_eq!(self.node.status().unwrap().failure.map(|error| error.code), failure);
        let reopened = Serving::open(self.directory);
        assert_eq!(reopened.group.propose(b"third").wait().unwrap().result[..], [3]);
        reopened.node.close().wait().unwrap();
        std::fs::remove_dir_all(reopened.directory).unwrap();
    }
}

#[test]
fn a_violation_in_the_log_closes_the_node_and_loses_nothing() {
    let serving = Serving::new("violation-on-loop");
    serving.damage_log(Log::skip_a_position);
    serving.reopen(Some(Code::Panicked));
}

#[test]
fn a_violation_in_a_barrier_closes_the_node_and_loses_nothing() {
    let serving = Serving::new("violation-in-barrier");
    serving.damage_log(Log::move_the_writer_ahead);
    serving.reopen(Some(Code::Panicked));
}

#[test]
fn a_violation_in_the_snapshot_store_takes_the_node_out_of_service() {
    let serving = Serving::new("violation-in-snapshots");
    serving.node.handle().snapshots().unpin_newest(1);
    let error = serving.group_failure();
    assert!(error.message.contains("each pin is released once"), "{error}");
    serving.reopen(Some(Code::Internal));
}

#[test]
fn a_job_that_panics_takes_the_node_out_of_service() {
    let serving = Serving::new("panic-in-job");
    serving.node.handle().supervisor().run(Lane::Save, "a save", |_| panic!("on purpose"));
    assert_eq!(serving.group_failure().code, Code::Panicked);
    serving.reopen(Some(Code::Panicked));
}

#[test]
fn a_panic_of_the_library_on_a_thread_that_applies_fails_only_its_group() {
    let serving = Serving::new("panic-in-task");
    let node = serving.node.handle();
    // A second queue of the group, since the first belongs to the event loop.
    let queue = Arc::new(MachineQueue::new(
        &node.group(1).unwrap(),
        node.program_files().owner(),
        NewMachine::new(Machine::from(Stateless)),
        node.inbox().clone(),
        node.machine_threads().clone(),
        node.system().clone(),
    ));
    queue.push(QueuedWork::task(|_| panic!("on purpose")));
    assert_eq!(serving.group_failure().code, Code::Panicked);
    let (dropped, is_dropped) = mpsc::channel();
    queue.close(Box::new(move || dropped.send(()).unwrap()));
    is_dropped.recv_timeout(TIMEOUT).unwrap();
    serving.reopen(None);
}
