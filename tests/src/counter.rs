//! A counter on a single node: the smallest possible state, with a log as long as a test needs.

use std::io::{Read, Write};
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use libraft::machine::{Apply, Reply, SnapshotReader, SnapshotWriter};
use libraft::{BatchCompleter, GroupOptions, InitialMember, Node, NodeOptions, StateMachine};

pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Counts the bytes of all entries.
#[derive(Default)]
pub struct Counter(u64);

impl StateMachine for Counter {
    fn apply(&mut self, work: Apply) {
        let Apply { entries, reply, .. } = work;
        let results = entries.iter().map(|entry| {
            self.0 += entry.data.len() as u64;
            self.0.to_le_bytes().to_vec().into()
        });
        reply.send(Ok(results.collect()));
    }

    fn save_snapshot(&mut self, mut stream: Box<dyn SnapshotWriter>, reply: Reply<()>) {
        reply.send(stream.write_all(&self.0.to_le_bytes()).map_err(Into::into));
    }

    fn restore_snapshot(&mut self, mut stream: SnapshotReader, reply: Reply<()>) {
        let mut bytes = [0; 8];
        let read = stream.read_exact(&mut bytes);
        self.0 = u64::from_le_bytes(bytes);
        reply.send(read.map_err(Into::into));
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
    let group = node.start_group(alone(), Box::new(Counter::default())).unwrap();
    group.wait_ready(TIMEOUT).unwrap();
    let (data, offsets) = (vec![b'x'; count * bytes], (0..=count).map(|at| at * bytes));
    let offsets: Vec<usize> = offsets.collect();
    let (mut sum, mut left) = (0, rounds * count);
    let until = Instant::now() + 4 * TIMEOUT;
    while left > 0 {
        let status = (node.status().unwrap(), group.status().unwrap());
        assert!(Instant::now() < until, "{left} entries are left: {status:?}");
        let (sender, receiver) = mpsc::channel();
        let done = BatchCompleter::new(move |results| sender.send(results).unwrap());
        let offsets = &offsets[..=count.min(left)];
        group.propose_batch(&data[..offsets[offsets.len() - 1]], offsets, done).unwrap();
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
    node.close().unwrap();
    sum
}
