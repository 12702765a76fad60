//! Tests that a large state is saved, sent and restored with a constant amount of memory. This is a
//! separate program because it measures the whole process.

#[path = "../../tests/faults/processes/src/allocated.rs"]
mod allocated;
mod support;

use std::io::{Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use libraft::machine::{
    Apply, Machine, MachineError, MachineKind, MachineResult, Opened, PreparedSnapshot, Request,
    RequestHandler, SnapshotWriter,
};
use libraft::{Change, Node};
use support::{
    Folder, TIMEOUT, change, eventually, form_alone, group_options, keeping_nothing, node_options,
    propose,
};

#[global_allocator]
static ALLOCATOR: allocated::Counting = allocated::Counting;

const STATE_BYTES: u64 = 64 << 20;
/// How much more memory both ends together may use during the transfer, including all
/// buffers and threads.
const GROWTH_BYTES_MAX: usize = 40 << 20;
/// Odd, so that blocks do not end at chunk boundaries.
const BLOCK_BYTES: usize = 60_001;

/// A state machine with a large state, which is generated while it is saved.
struct Bulky {
    kind: MachineKind,
    restored_bytes: Arc<AtomicU64>,
}

/// Fills in the block of the state with this number. All blocks are different.
fn fill(block: &mut [u8], number: u64) {
    let (head, rest) = block.split_at_mut(8);
    head.copy_from_slice(&number.to_le_bytes());
    rest.fill(number as u8);
}

fn write_state(writer: &mut dyn Write) -> MachineResult<()> {
    let mut block = vec![0; BLOCK_BYTES];
    let mut left = STATE_BYTES;
    for number in 0.. {
        let count = left.min(BLOCK_BYTES as u64);
        if count == 0 {
            break;
        }
        fill(&mut block, number);
        writer.write_all(&block[..count as usize])?;
        left -= count;
    }
    Ok(())
}

fn check_state(reader: &mut dyn Read) -> MachineResult<u64> {
    let mut block = vec![0; BLOCK_BYTES];
    let mut expected = vec![0; BLOCK_BYTES];
    let mut total = 0;
    for number in 0.. {
        let count = (STATE_BYTES - total).min(BLOCK_BYTES as u64) as usize;
        fill(&mut expected, number);
        reader.read_exact(&mut block[..count])?;
        if block[..count] != expected[..count] {
            return Err(MachineError::new(format!("block {number} is not what was saved")));
        }
        total += count as u64;
        if total == STATE_BYTES {
            break;
        }
    }
    match reader.read(&mut block)? {
        0 => Ok(total),
        _ => Err(MachineError::new("the state is longer than what was saved")),
    }
}

impl RequestHandler for Bulky {
    fn kind(&self) -> MachineKind {
        self.kind
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            Request::Apply(Apply { entries, reply }) => {
                reply.send(Ok(vec![Ok(Bytes::new()); entries.len()]))
            }
            Request::Sync(reply) => reply.send(Ok(())),
            Request::Query(..) | Request::Evaluate(..) => unreachable!(),
            Request::PrepareSnapshot(reply) => reply.send(Ok(View.into_saver())),
            Request::SaveSnapshot(mut writer, reply) => {
                reply.send(write_state(&mut *writer).map(|()| writer.finish()))
            }
            Request::RestoreSnapshot(mut reader, reply) => {
                let checked = check_state(&mut reader);
                reply.send(checked.map(|bytes| self.restored_bytes.store(bytes, Ordering::SeqCst)));
            }
        }
    }
}

struct View;

impl PreparedSnapshot for View {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        write_state(writer)
    }
}

#[test]
fn sixty_four_mebibytes_of_state_reach_a_joiner_in_a_constant_amount_of_memory() {
    for kind in [MachineKind::InMemory, MachineKind::Concurrent, MachineKind::OnDisk] {
        let folder = Folder::new();
        let bulky = || {
            let restored_bytes = Arc::new(AtomicU64::new(0));
            (
                Machine::deferred(Bulky { kind, restored_bytes: restored_bytes.clone() }),
                restored_bytes,
            )
        };
        let node = Node::open(node_options(&folder, 1)).unwrap();
        let options = form_alone(&node, keeping_nothing(group_options(&[])));
        let group = node.start_group(options, bulky().0).unwrap();
        propose(&group, "entry").unwrap();
        let joiner = Node::open(node_options(&folder, 2)).unwrap();
        let (machine, restored_bytes) = bulky();
        let joining = joiner.start_group(keeping_nothing(group_options(&[])), machine).unwrap();

        allocated::take_peak_bytes();
        let before = allocated::take_peak_bytes();
        let address = folder.address(2);
        change(&group, vec![Change::add_learner(2, address)]).unwrap();
        joining.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(restored_bytes.load(Ordering::SeqCst), STATE_BYTES);
        let growth = allocated::take_peak_bytes() - before;
        assert!(growth < GROWTH_BYTES_MAX, "{kind:?}: {growth} bytes were needed");
        if kind == MachineKind::OnDisk {
            eventually("the library's copy of the state is deleted", || {
                (joiner.status().unwrap().snapshot_bytes == 0).then_some(())
            });
        }
        node.close().wait().unwrap();
        joiner.close().wait().unwrap();
    }
}
