//! A counter on a single node: the smallest possible state, with a log as long as a test needs.

use std::io::Read;
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use libraft::Bytes;
use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter, StateMachine};
use libraft::{GroupOptions, InitialMember, Node, NodeOptions};

pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Counts the bytes of all entries.
#[derive(Default)]
pub struct Counter(u64);

impl StateMachine for Counter {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let results = entries.iter().map(|entry| {
            self.0 += entry.data.len() as u64;
            self.0.to_le_bytes().to_vec().into()
        });
        Ok(results.collect())
    }

    fn save_snapshot(&mut self, stream: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(stream.write_all(&self.0.to_le_bytes())?)
    }

    fn restore_snapshot(&mut self, stream: &mut SnapshotReader) -> MachineResult<()> {
        let mut bytes = [0; 8];
        let read = stream.read_exact(&mut bytes);
        self.0 = u64::from_le_bytes(bytes);
        Ok(read?)
    }
}

/// Makes a counter on a single node add `count` entries of `bytes` each, `rounds` times.
/// Returns the sum.
pub fn count(directory: &Path, rounds: usize, count: usize, bytes: usize) -> u64 {
    count_watched(node_options(directory), [rounds, count, bytes], || {})
}

pub fn node_options(directory: &Path) -> NodeOptions {
    NodeOptions {
        cluster: "tests".to_string(),
        node_id: 1,
        directory: directory.to_path_buf(),
        ..NodeOptions::default()
    }
}

/// A group that node 1 forms alone.
pub fn alone() -> GroupOptions {
    let alone = InitialMember { node_id: 1, address: "127.0.0.1:1".to_string() };
    GroupOptions { group_id: 1, initial_members: vec![alone], ..GroupOptions::default() }
}

/// Like `count`, but calls `watch` after every round.
pub fn count_watched(
    options: NodeOptions,
    [rounds, count, bytes]: [usize; 3],
    mut watch: impl FnMut(),
) -> u64 {
    let node = Node::open(options).unwrap();
    let group = node.start_group(alone(), Counter::default()).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    let data = vec![b'x'; count * bytes];
    let offsets = (0..=count).map(|at| at * bytes);
    let offsets: Vec<usize> = offsets.collect();
    let mut sum = 0;
    let mut left = rounds * count;
    let until = Instant::now() + 4 * TIMEOUT;
    while left > 0 {
        let status = (node.status().unwrap(), group.status().unwrap());
        assert!(Instant::now() < until, "{left} entries are left: {status:?}");
        let (sender, receiver) = mpsc::channel();
        let offsets = &offsets[..=count.min(left)];
        group
            .propose_packed(&data[..offsets[offsets.len() - 1]], offsets)
            .on_complete(move |results| sender.send(results.unwrap()).unwrap())
            .unwrap();
        for result in receiver.recv_timeout(TIMEOUT).unwrap() {
            match result {
                Ok(completion) => {
                    left -= 1;
                    sum = u64::from_le_bytes(completion.result[..].try_into().unwrap());
                }
                Err(error) => assert!(error.retriable(), "{error}"),
            }
        }
        watch();
    }
    node.close().wait().unwrap();
    sum
}
