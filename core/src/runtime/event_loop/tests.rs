//! Tests of calls that arrive while the disk is busy or has failed. Each turn and each barrier is
//! run by hand.

mod defects;
mod restore_from;

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::Duration;

use super::TurnOutcome;
use super::stepped::{Environment, SteppedNode};
use crate::Bytes;
use crate::api::group::Group;
use crate::api::node::Node;
use crate::directory::{DirectoryClaim, claim};
use crate::disk::MemoryDisk;
use crate::log::Barrier;
use crate::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter, StateMachine};
use crate::options::{GroupOptions, InitialMember, NodeOptions};
use crate::replica::PeerIdentity;
use crate::runtime::system::{OperatingSystem, System};
use crate::snapshot::BlockSizes;
use crate::transport::{TcpSockets, TransportOptions};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::message::Completion;

const ADDRESS: &str = "127.0.0.1:1";
/// So that a small state has several blocks.
const SMALL_BLOCKS: BlockSizes =
    BlockSizes { bytes_min: 64, bytes_average: 256, bytes_max: 1024, chunk_bytes: 256 };
/// Far more turns than anything here needs. None sleeps longer than a tick.
const TURNS_MAX: usize = 10_000;

/// A state machine without any state.
struct Stateless;

impl StateMachine for Stateless {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(())
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

/// A node, and the disk of its log.
struct Stepped {
    /// What the program holds.
    program: Node,
    node: SteppedNode,
    log_disk: MemoryDisk,
}

impl Stepped {
    fn open() -> Stepped {
        let system = Arc::new(OperatingSystem::default());
        Stepped::open_on([(); 3].map(|()| MemoryDisk::new()), system).unwrap()
    }

    fn open_on(disks: [MemoryDisk; 3], system: Arc<dyn System>) -> Result<Stepped> {
        let [data_disk, log_disk, snapshot_disk] = disks;
        let claim_by =
            DirectoryClaim { cluster: "orders", node_id: 1, new_incarnation: Uuid([1; 16]) };
        let identity = claim(&data_disk, None, &snapshot_disk, &claim_by)?;
        let peer = PeerIdentity { node_id: 1, incarnation: identity.incarnation };
        let (sockets, waker) = TcpSockets::bind(&mut TransportOptions::new("orders", peer))?;
        let environment = Environment {
            identity,
            data_disk: Arc::new(data_disk),
            log_disk: Arc::new(log_disk.clone()),
            snapshot_disk: Arc::new(snapshot_disk),
            block_sizes: SMALL_BLOCKS,
            sockets: Box::new(sockets),
            address: ADDRESS.to_string(),
            waker: Box::new(waker),
            system,
            seed: 1,
        };
        let options = NodeOptions {
            node_id: 1,
            tick_ms: 1,
            segment_bytes: 64 << 10,
            ..NodeOptions::default()
        };
        let node = SteppedNode::open(options, environment)?;
        Ok(Stepped { program: Node::of_stepped(&node), node, log_disk })
    }

    fn group_options() -> GroupOptions {
        let initial_members = vec![InitialMember { node_id: 1, address: ADDRESS.to_string() }];
        GroupOptions { group_id: 1, initial_members, ..GroupOptions::default() }
    }

    fn start_group(&self) -> Group {
        self.program.start_group(Stepped::group_options(), Stateless).unwrap()
    }

    /// Runs a turn and the resulting work of other threads, but not the barrier.
    fn turn(&mut self) -> Option<Barrier> {
        let turn = self.node.turn();
        while let Some(work) = self.node.next_machine_work() {
            work();
        }
        while let Some(work) = self.node.next_deliveries() {
            work();
        }
        match turn {
            TurnOutcome::Barrier(barrier) => Some(barrier),
            _ => None,
        }
    }

    fn run(&mut self, barrier: Barrier) {
        self.node.barrier_done(barrier.run());
    }

    fn result(&mut self, receiver: &Receiver<Result<Completion>>) -> Result<Completion> {
        self.result_unless(receiver, || None)
    }

    fn result_unless(
        &mut self,
        receiver: &Receiver<Result<Completion>>,
        failure: impl Fn() -> Option<Error>,
    ) -> Result<Completion> {
        for _ in 0..TURNS_MAX {
            failure().map_or(Ok(()), Err)?;
            if let Some(barrier) = self.turn() {
                self.run(barrier);
            }
            match receiver.try_recv() {
                Ok(result) => return result,
                Err(TryRecvError::Empty) => {}
                Err(TryRecvError::Disconnected) => panic!("the call was dropped"),
            }
        }
        panic!("the call does not complete");
    }

    /// A group that serves, and a barrier that makes its next entry durable.
    fn serving_group(&mut self) -> (Group, Barrier) {
        let group = self.start_group();
        let (ready, is_ready) = callback();
        group.read_index().on_complete(ready).unwrap();
        self.result(&is_ready).unwrap();
        group.propose(b"x").on_complete(callback().0).unwrap();
        let barrier = self.turn().expect("the entry must become durable");
        (group, barrier)
    }
}

fn callback() -> (impl FnOnce(Result<Completion>) + Send, Receiver<Result<Completion>>) {
    let (sender, receiver) = mpsc::channel();
    // Some tests ignore the result.
    (
        move |result| {
            let _ = sender.send(result);
        },
        receiver,
    )
}

/// A call that waits for room in a group whose last records are not durable yet, and the barrier
/// that it waits for.
fn wait_for_room_in_a_restarted_group(
    timeout: Duration,
) -> (Stepped, Barrier, Receiver<Result<Completion>>) {
    let mut stepped = Stepped::open();
    let (group, barrier) = stepped.serving_group();
    group.stop().on_complete(drop).unwrap();
    assert!(stepped.turn().is_none(), "one barrier at a time");
    let group = stepped.start_group();
    let (callback, receiver) = callback();
    group.wait_for_room(timeout).on_complete(callback).unwrap();
    assert!(stepped.turn().is_none(), "one barrier at a time");
    assert_eq!(receiver.try_recv().err(), Some(TryRecvError::Empty), "the call waits");
    (stepped, barrier, receiver)
}

#[test]
fn a_call_waits_for_room_while_its_group_waits_for_the_disk() {
    let (mut stepped, barrier, receiver) =
        wait_for_room_in_a_restarted_group(Duration::from_secs(60));
    stepped.run(barrier);
    stepped.result(&receiver).unwrap();
}

#[test]
fn a_call_that_waits_for_room_fails_with_the_disk_that_its_group_waits_for() {
    let (mut stepped, barrier, receiver) =
        wait_for_room_in_a_restarted_group(Duration::from_secs(60));
    stepped.log_disk.fail_writes(true);
    stepped.run(barrier);
    assert_eq!(stepped.result(&receiver).unwrap_err().code, Code::StorageFailed);
}

#[test]
fn a_call_that_waits_for_room_times_out_while_its_group_waits_for_the_disk() {
    let (mut stepped, _barrier, receiver) =
        wait_for_room_in_a_restarted_group(Duration::from_millis(500));
    assert_eq!(stepped.result(&receiver).unwrap_err().code, Code::Timeout);
}

#[test]
fn records_that_arrive_during_a_barrier_of_no_group_do_not_wait_for_a_tick() {
    let mut stepped = Stepped::open();
    let barrier = stepped.turn().expect("the node records its opening");
    let _group = stepped.start_group();
    for _ in 0..10 {
        assert!(stepped.turn().is_none(), "one barrier at a time");
    }
    stepped.run(barrier);
    assert_eq!(stepped.node.sleep_for(), Duration::ZERO);
    assert!(stepped.turn().is_some(), "the group's first records must become durable");
}

#[test]
fn a_proposal_that_arrives_as_the_disk_fails_reports_the_failure_and_not_a_full_disk() {
    let mut stepped = Stepped::open();
    let (group, barrier) = stepped.serving_group();
    stepped.log_disk.fail_writes(true);
    stepped.run(barrier);
    let (callback, receiver) = callback();
    group.propose(b"y").on_complete(callback).unwrap();
    assert_eq!(stepped.result(&receiver).unwrap_err().code, Code::StorageFailed);
}
