//! Proposals with idempotency keys. `keyed_deposits.rs` of the process tests adds kills.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use libraft::machine::{
    AppliedEntry, EntryResult, MachineKind, MachineResult, Refusal, SnapshotReader, SnapshotWriter,
};
use libraft::{ClientRole, Code, Completion, Error, Group, GroupOptions, Node, Outcome};
use libraft::{ProposeOptions, StateMachine};

use crate::backups::{back_up, open_archive};
use crate::clients::{alone, connect, serving};
use crate::support::*;

fn keyed(key: &str) -> ProposeOptions {
    ProposeOptions::new().with_idempotency_key(key)
}

fn propose_keyed(group: &Group, text: &str, key: &str) -> Result<Completion, Error> {
    group.propose_with(text, keyed(key)).timeout(TIMEOUT).wait()
}

/// Counts its entries, and refuses each.
struct Refuser(Arc<AtomicU64>);

impl StateMachine<EntryResult> for Refuser {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<EntryResult>> {
        let refuse =
            |_| Err(Refusal::new(format!("no {}", self.0.fetch_add(1, Ordering::Relaxed))));
        Ok(entries.iter().map(refuse).collect())
    }

    fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(())
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

#[test]
fn a_refusal_uses_up_its_key_and_is_the_result_of_every_repetition() {
    let folder = Folder::with_key();
    let node = serving(&folder, 1);
    let count = Arc::new(AtomicU64::new(0));
    let machine = libraft::Machine::in_memory(Refuser(count.clone()));
    let group = node.start_group(alone(&node, 1), machine).unwrap();
    let client = connect(&folder, &folder.address(1), ClientRole::Write);
    let first = propose_keyed(&group, "a", "key").unwrap_err();
    let again = client.propose_with(1, "a", keyed("key")).timeout(TIMEOUT).wait().unwrap_err();
    for error in [first, again] {
        assert_eq!((error.code, &*error.message), (Code::EntryRefused, "no 0"));
    }
    assert_eq!(count.load(Ordering::Relaxed), 1);
    let other = client.propose_with(1, "b", keyed("key")).timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!(other.code, Code::IdempotencyConflict);
    assert_eq!(propose_keyed(&group, "a", "").unwrap_err().code, Code::InvalidArgument);
}

#[test]
fn generated_keys_take_one_place_for_each_caller_and_a_full_table_refuses_the_next() {
    let folder = Folder::with_key();
    let node = serving(&folder, 1);
    let options = GroupOptions { idempotency_keys_max: 2, ..alone(&node, 1) };
    let member = start(node, options, Behaviour::default());
    let client = connect(&folder, &folder.address(1), ClientRole::Write);
    let generated = || ProposeOptions::new().with_idempotent(true);
    for _ in 0..50 {
        member.group.propose_with("a", generated()).timeout(TIMEOUT).wait().unwrap();
        client.propose_with(1, "b", generated()).timeout(TIMEOUT).wait().unwrap();
    }
    assert_eq!(member.probe.texts().len(), 100);
    let error = client.propose_with(1, "c", keyed("key")).timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::QuotaExceeded, Outcome::Rejected));
    assert!(error.retriable());
}

#[test]
fn a_key_expires_after_its_window() {
    let folder = Folder::new();
    let short = |options| GroupOptions { idempotency_window_ms: 1_000, ..options };
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), short);
    let begun = std::time::Instant::now();
    let first = propose_keyed(&members[0].group, "a", "key").unwrap();
    eventually("the expiry", || {
        std::thread::sleep(Duration::from_millis(300));
        propose_keyed(&members[1].group, "b", "key").ok().filter(|it| *it != first)
    });
    assert!(begun.elapsed() >= Duration::from_millis(1_000));
    assert_eq!(members[1].probe.texts(), ["a", "b"]);
}

#[test]
fn a_group_that_is_restored_from_a_backup_knows_its_keys_and_their_results() {
    for kind in [MachineKind::InMemory, MachineKind::Concurrent, MachineKind::OnDisk] {
        let folder = Folder::new();
        let behaviour = || Behaviour { kind, ..Behaviour::default() };
        let members = cluster(&folder, 1, |_| behaviour());
        propose_keyed(&members[0].group, "a", "before").unwrap();
        let archive = open_archive(&folder.node(9));
        back_up(&members[0].group, &archive).unwrap();
        propose_keyed(&members[0].group, "b", "after").unwrap();

        let node = Node::open(node_options(&folder, 2)).unwrap();
        let options = GroupOptions { restore_from: Some(archive), ..alone(&node, 1) };
        let restored = start(node, options, behaviour());
        assert_eq!(propose_keyed(&restored.group, "a", "before").unwrap().result, "a");
        let error = propose_keyed(&restored.group, "c", "before").unwrap_err();
        assert_eq!((error.code, error.outcome), (Code::IdempotencyConflict, Outcome::Rejected));
        propose_keyed(&restored.group, "b", "after").unwrap();
        assert_eq!(restored.probe.texts(), ["a", "b"], "{kind:?}");
    }
}

#[test]
fn a_backup_never_takes_the_keys_of_a_state_on_disk_for_a_state_in_memory() {
    let folder = Folder::new();
    let of_kind = |kind| Behaviour { kind, ..Behaviour::default() };
    let mut members = cluster(&folder, 3, |_| of_kind(MachineKind::OnDisk));
    propose_keyed(&members[0].group, "a", "key").unwrap();
    let at = (leader(&members) + 1) % 3;
    let follower = members.remove(at);
    read(&follower.group).unwrap();
    follower.group.take_snapshot().timeout(TIMEOUT).wait().unwrap();
    follower.node.close().wait().unwrap();
    let node = Node::open(node_options(&folder, at as u64 + 1)).unwrap();
    let follower = start(node, group_options(&[]), of_kind(MachineKind::InMemory));
    read(&follower.group).unwrap();

    let archive = open_archive(&folder.node(9));
    if let Err(error) = back_up(&follower.group, &archive) {
        return assert_eq!(error.code, Code::Busy);
    }
    let node = Node::open(node_options(&folder, 4)).unwrap();
    let options = GroupOptions { restore_from: Some(archive), ..alone(&node, 1) };
    let restored = start(node, options, of_kind(MachineKind::InMemory));
    read(&restored.group).unwrap();
    assert_eq!(restored.probe.texts(), ["a"]);
}

#[test]
fn the_keys_of_a_state_on_disk_are_no_snapshot_for_a_state_machine_in_memory() {
    let folder = Folder::new();
    for (kind, text) in [(MachineKind::OnDisk, "a"), (MachineKind::InMemory, "b")] {
        let member = cluster(&folder, 1, |_| Behaviour { kind, ..Behaviour::default() }).remove(0);
        propose_keyed(&member.group, text, text).unwrap();
        assert_eq!(member.probe.texts()[0], "a", "{kind:?}");
        member.group.take_snapshot().timeout(TIMEOUT).wait().unwrap();
        member.node.close().wait().unwrap();
    }
}
