//! A store whose entries take long, as they do with a slow disk or a slow link.

use std::sync::{Arc, Mutex, RwLock};

use libraft::machine::{AppliedEntry, ConcurrentStateMachine, MachineResult, SnapshotReader};
use libraft::store::*;
use libraft::{Bytes, Code, Machine, Node};

use super::*;

#[derive(Default)]
struct Gate {
    /// Entries wait while it is locked for writing.
    lock: RwLock<()>,
    /// The transactions and renewals that were applied.
    passed: Mutex<Vec<Command>>,
}

struct Gated(StoreMachine, Arc<Gate>);

impl ConcurrentStateMachine for Gated {
    type Snapshot = StoreSnapshot;

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        drop(self.1.lock.read());
        let commands = entries.iter().map(|entry| Command::decode(&entry.data).unwrap());
        let calls = commands.filter(|it| matches!(it, Command::Txn { .. } | Command::Renew(_)));
        self.1.passed.lock().unwrap().extend(calls);
        self.0.apply(entries)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<StoreSnapshot> {
        self.0.prepare_snapshot()
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.0.restore_snapshot(reader)
    }
}

impl libraft::OnDiskStateMachine for Gated {
    type Snapshot = StoreSnapshot;

    fn open(&mut self) -> MachineResult<libraft::Index> {
        libraft::OnDiskStateMachine::open(&mut self.0)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        ConcurrentStateMachine::apply(self, entries)
    }

    fn sync(&mut self) -> MachineResult<()> {
        libraft::OnDiskStateMachine::sync(&mut self.0)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<StoreSnapshot> {
        ConcurrentStateMachine::prepare_snapshot(self)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        ConcurrentStateMachine::restore_snapshot(self, reader)
    }
}

fn gated(folder: &Folder) -> (Node, Store, Arc<Gate>) {
    let node = Node::open(node_options(folder, 1)).unwrap();
    let gate = Arc::<Gate>::default();
    let wrap = |machine| match options(folder, 1).store_directory {
        Some(_) => Machine::on_disk(Gated(machine, gate.clone())),
        None => Machine::concurrent(Gated(machine, gate.clone())),
    };
    let store = Store::start_with(&node, options(folder, 1), wrap).unwrap();
    store.wait_ready(TIMEOUT).wait().unwrap();
    (node, store, gate)
}

#[test]
fn a_slow_attempt_is_not_repeated_and_its_success_counts() {
    let folder = Folder::new();
    folder.expect_elections();
    let (node, store, gate) = gated(&folder);
    let delay = 5 * node.election_timeout();
    let lease = store.lease(10 * LONG_TTL, Renewal::Manual).wait().unwrap();
    let unrenewed = store.lease(10 * LONG_TTL, Renewal::Manual).wait().unwrap();

    let closed = gate.lock.write().unwrap();
    let keyed = Txn::from(Operation::put("key", "")).with_idempotency_key("once");
    let keyed = store.txn(keyed).submit().unwrap();
    assert_eq!(lease.renew().timeout(delay).wait().unwrap_err().code, Code::Timeout);
    drop(closed);

    keyed.wait().unwrap();
    eventually("the renewal", || (unrenewed.valid_for() < lease.valid_for()).then_some(()));
    assert!(lease.valid_for() <= lease.ttl() * 9 / 10 - delay / 2, "it counts from its sending");
    put(&store, "last", "");
    assert_eq!(gate.passed.lock().unwrap().len(), 3);
}

#[test]
fn a_renewal_that_succeeds_after_the_loss_does_not_count() {
    let folder = Folder::new();
    let (_node, store, gate) = gated(&folder);
    let lease = store.lease(Duration::from_secs(3), Renewal::Automatic).wait().unwrap();
    let closed = gate.lock.write().unwrap();
    lease.lost().wait().unwrap();
    drop(closed);
    put(&store, "after the renewals", "");
    assert_eq!(lease.valid_for(), Duration::ZERO);
}

#[test]
fn small_writes_wait_for_one_large_write_until_more_have_proved_to_be_fast() {
    let folder = Folder::new();
    let (_node, store, gate) = gated(&folder);
    let large_writes_before_a_small_one = || {
        let closed = gate.lock.write().unwrap();
        let put = |bytes| store.put("key", vec![0; bytes]).submit().unwrap();
        let puts: Vec<_> = [500_000; 6].into_iter().chain([1]).map(put).collect();
        drop(closed);
        let revisions: Vec<_> = puts.into_iter().map(|put| put.wait().unwrap()).collect();
        revisions.iter().filter(|revision| **revision < revisions[6]).count()
    };
    assert_eq!(large_writes_before_a_small_one(), 1);
    assert!(large_writes_before_a_small_one() > 1);
}
