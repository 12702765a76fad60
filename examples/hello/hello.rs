use std::io::Read;
use std::time::Duration;

use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter};
use libraft::{Bytes, GroupOptions, Node, NodeOptions, StateMachine};

/// The state: every entry adds one.
struct Counter(u64);

impl StateMachine for Counter {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let add_one = |_| {
            self.0 += 1;
            self.0.to_string().into()
        };
        Ok(entries.iter().map(add_one).collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&self.0.to_le_bytes())?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut bytes = [0; 8];
        reader.read_exact(&mut bytes)?;
        self.0 = u64::from_le_bytes(bytes);
        Ok(())
    }
}

fn main() -> libraft::Result<()> {
    let node = Node::open(NodeOptions::new("hello", 1, "hello-data"))?;
    let options = GroupOptions::new(1).with_initial_members([(1, "127.0.0.1:0")]);
    let group = node.start_group(options, Counter(0))?;
    group.wait_ready(Duration::from_secs(10)).wait()?;
    let done = group.propose("+1").wait()?; // or .await
    println!("the counter is {}", String::from_utf8_lossy(&done.result));
    node.close().wait()
}
