//! Tests of nodes that keep their snapshots in an application storage.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, mpsc};

use libraft::internals::snapshot::DirectoryStorage;
use libraft::machine::{MachineKind, Request};
use libraft::{
    Code, Error, Group, GroupEvent, GroupOptions, InitialMember, Node, NodeOptions, Result, Storage,
};

use crate::pending::{answer, deferring};
use crate::support::{
    Behaviour, Folder, Member, Messages, TIMEOUT, eventually, group_options, hear, keeping_nothing,
    leader, listen, members_of, node_options, propose, propose_many, recorder, same_texts, status,
    take_snapshot, transfer,
};

/// A storage that responds only while the test allows it.
struct Gate {
    storage: DirectoryStorage,
    is_shut: Mutex<bool>,
    opened: Condvar,
    /// `get` and `put` fail for blocks.
    is_out_of_order: AtomicBool,
    /// `get` finds no block.
    is_forgetful: AtomicBool,
    /// How often it has failed.
    failures: AtomicUsize,
}

impl Gate {
    fn new(folder: &Folder) -> Arc<Gate> {
        let storage = DirectoryStorage::at(bucket(folder)).unwrap();
        let (is_shut, opened, is_out_of_order, is_forgetful, failures) = Default::default();
        Arc::new(Gate { storage, is_shut, opened, is_out_of_order, is_forgetful, failures })
    }

    fn set_shut(&self, is_shut: bool) {
        *self.is_shut.lock().unwrap() = is_shut;
        self.opened.notify_all();
    }

    fn check(&self, name: &str) -> Result<()> {
        if name.contains("/blocks/") && self.is_out_of_order.load(Ordering::Relaxed) {
            self.failures.fetch_add(1, Ordering::Relaxed);
            return Err(Error::rejected(Code::Io, "503 Service Unavailable"));
        }
        Ok(())
    }

    fn storage(&self) -> &DirectoryStorage {
        let is_shut = self.is_shut.lock().unwrap();
        drop(self.opened.wait_while(is_shut, |is_shut| *is_shut).unwrap());
        &self.storage
    }
}

impl Storage for Gate {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.check(name)?;
        self.storage().put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.check(name)?;
        let is_lost = name.contains("/blocks/") && self.is_forgetful.load(Ordering::Relaxed);
        Ok(!is_lost && self.storage().get(name, content)?)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.storage().remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.storage().list(prefix)
    }

    fn sync(&self) -> Result<()> {
        self.storage().sync()
    }
}

/// The snapshot location that the nodes of a test share.
fn bucket(folder: &Folder) -> PathBuf {
    folder.node(0)
}

fn open(folder: &Folder, node_id: u64, storage: &Arc<Gate>) -> Node {
    let storage: Arc<dyn Storage> = storage.clone();
    let options = node_options(folder, node_id);
    Node::open(NodeOptions { snapshot_storage: Some(storage), ..options }).unwrap()
}

fn start(node: Node, members: &[InitialMember], kind: MachineKind) -> Member {
    let (machine, probe) = recorder(Behaviour { kind, ..Behaviour::default() });
    let options = keeping_nothing(group_options(members));
    let group = node.start_group(options, machine).unwrap();
    Member { node, group, probe }
}

fn cluster(folder: &Folder, storage: &Arc<Gate>) -> Vec<Member> {
    let nodes: Vec<Node> = (1..=3).map(|node_id| open(folder, node_id, storage)).collect();
    let members = members_of(&nodes);
    let start = |node| start(node, &members, MachineKind::InMemory);
    let started: Vec<Member> = nodes.into_iter().map(start).collect();
    for member in &started {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    started
}

fn names_in(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[test]
fn nodes_share_a_storage_and_each_starts_from_its_own_snapshots() {
    let folder = Folder::new();
    let storage = Gate::new(&folder);
    let members = cluster(&folder, &storage);
    propose_many(&members[0].group, "before", 5);
    for member in &members {
        same_texts(&member.probe, &members[0].probe);
        take_snapshot(&member.group).unwrap();
    }
    let texts = members[0].probe.texts();
    for member in members {
        member.node.close().wait().unwrap();
    }
    let of_nodes = bucket(&folder).join("snapshots/tests");
    assert_eq!(names_in(&of_nodes).len(), 3, "each node has names of its own");
    for name in names_in(&of_nodes) {
        assert_eq!(names_in(&of_nodes.join(name).join("manifests")).len(), 1);
    }
    assert!(!folder.node(1).join("snapshots/manifests").exists());
    for node_id in 1..=3 {
        let again = start(open(&folder, node_id, &storage), &[], MachineKind::InMemory);
        eventually("the restore", || (again.probe.texts() == texts).then_some(()));
        assert_eq!(again.probe.restores(), 1);
    }
}

#[test]
fn two_clusters_with_the_same_ids_share_a_storage_and_each_keeps_its_own_state() {
    let clusters = [("orchard", Folder::new()), ("garden", Folder::new())];
    let storage: Arc<dyn Storage> = Gate::new(&clusters[0].1);
    let alone = |name: &str, folder| {
        let cluster = name.to_string();
        let snapshot_storage = Some(storage.clone());
        let options = NodeOptions { cluster, snapshot_storage, ..node_options(folder, 1) };
        let members = [InitialMember { node_id: 1, address: options.listen_address.clone() }];
        let member = start(Node::open(options).unwrap(), &members, MachineKind::InMemory);
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        member
    };
    for (name, folder) in &clusters {
        let member = alone(name, folder);
        propose(&member.group, name).unwrap();
        eventually("a snapshot", || take_snapshot(&member.group).ok());
        member.node.close().wait().unwrap();
    }
    for (name, folder) in &clusters {
        assert_eq!(alone(name, folder).probe.texts(), [*name]);
    }
}

#[test]
fn while_the_storage_hangs_a_node_opens_and_votes_and_only_machines_that_need_it_wait() {
    let folder = Folder::new();
    let storage = Gate::new(&folder);
    let mut members = cluster(&folder, &storage);
    propose(&members[0].group, "before").unwrap();
    same_texts(&members[2].probe, &members[0].probe);
    take_snapshot(&members[2].group).unwrap();
    members.remove(2).node.close().wait().unwrap();
    storage.set_shut(true);
    let again = start(open(&folder, 3, &storage), &[], MachineKind::InMemory);
    // The group now needs the vote and the acknowledgements of the node that waits.
    members.remove(0).node.close().wait().unwrap_or_else(|error| panic!("{error}"));
    eventually("a leader of two", || propose(&members[0].group, "meanwhile").ok());
    assert_eq!(again.probe.restores(), 0);
    // A group without a snapshot needs no storage, nor does a state machine that
    // keeps its own state.
    for (group_id, kind) in [(2, MachineKind::InMemory), (3, MachineKind::OnDisk)] {
        let (machine, _probe) = recorder(Behaviour { kind, ..Behaviour::default() });
        let alone = members_of(std::slice::from_ref(&again.node));
        let options = GroupOptions { group_id, ..keeping_nothing(group_options(&alone)) };
        let group = again.node.start_group(options, machine).unwrap();
        propose(&group, "at once").unwrap();
        if kind == MachineKind::OnDisk {
            take_snapshot(&group).unwrap();
            assert!(status(&group).first_index > 2, "its log is compacted without the storage");
        }
    }
    storage.set_shut(false);
    same_texts(&again.probe, &members[0].probe);
    assert_eq!(again.probe.restores(), 1);
}

#[test]
fn a_restore_during_which_the_storage_fails_is_repeated_until_it_succeeds() {
    let folder = Folder::new();
    let storage = Gate::new(&folder);
    let node = open(&folder, 1, &storage);
    let alone = members_of(std::slice::from_ref(&node));
    let member = start(node, &alone, MachineKind::InMemory);
    propose(&member.group, "kept").unwrap();
    take_snapshot(&member.group).unwrap();
    member.node.close().wait().unwrap();
    storage.is_out_of_order.store(true, Ordering::Relaxed);
    let again = start(open(&folder, 1, &storage), &[], MachineKind::InMemory);
    let has_failed = || (storage.failures.load(Ordering::Relaxed) > 0).then_some(());
    eventually("a restore that fails", has_failed);
    let warning = eventually("the warning", || status(&again.group).warning);
    assert!(warning.message.contains("503 Service Unavailable"), "{warning}");
    storage.is_out_of_order.store(false, Ordering::Relaxed);
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.texts(), ["kept"]);
    assert!(status(&again.group).warning.is_none());
}

/// Nodes 1 and 2, which have compacted an entry that node 3 lacks.
fn without_node_3(folder: &Folder, storages: &[Arc<Gate>; 3]) -> Vec<Member> {
    let nodes = Vec::from_iter(storages.iter().zip(1..).map(|(it, id)| open(folder, id, it)));
    let initial = members_of(&nodes);
    let run = |node| start(node, &initial, MachineKind::InMemory);
    let mut members = Vec::from_iter(nodes.into_iter().map(run));
    for member in members.iter() {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    members.remove(2).node.close().wait().unwrap();
    for member in &members {
        propose(&member.group, "missed").unwrap();
    }
    for member in &members {
        take_snapshot(&member.group).unwrap();
    }
    members
}

/// Node 3 catches up, although the leader's storage has a fault.
fn catches_up_despite(fault: fn(&Gate)) {
    let folder = Folder::new();
    // The leader gives way after its transfers have failed for an election timeout.
    folder.expect_elections();
    let storages = [Gate::new(&folder), Gate::new(&folder), Gate::new(&folder)];
    let members = without_node_3(&folder, &storages);
    fault(&storages[leader(&members)]);
    let returned = start(open(&folder, 3, &storages[2]), &[], MachineKind::InMemory);
    same_texts(&returned.probe, &members[0].probe);
}

#[test]
fn a_leader_that_cannot_read_its_snapshot_lets_another_member_send_one() {
    catches_up_despite(|storage| storage.is_out_of_order.store(true, Ordering::Relaxed));
}

#[test]
fn a_leader_whose_storage_loses_every_block_lets_another_member_send_a_snapshot() {
    catches_up_despite(|storage| storage.is_forgetful.store(true, Ordering::Relaxed));
}

#[test]
fn a_transfer_that_hangs_on_the_leader_is_a_warning_and_is_repeated_afterwards() {
    let folder = Folder::new();
    let storages = [(); 3].map(|()| Gate::new(&folder));
    let members = without_node_3(&folder, &storages);
    let ahead = leader(&members);
    // The follower stays away, so nothing commits without node 3.
    for at in [1 - ahead, ahead] {
        members[at].node.close().wait().unwrap();
    }
    folder.expect_elections();
    let run = |at: usize| {
        let options = keeping_nothing(group_options(&[]));
        let options = GroupOptions { snapshot_transfer_timeout_ms: 1_000, ..options };
        let node = open(&folder, at as u64 + 1, &storages[at]);
        crate::support::start(node, options, Behaviour::default())
    };
    let sender = run(ahead);
    same_texts(&sender.probe, &members[ahead].probe);
    storages[ahead].set_shut(true);
    let returned = run(2);
    let says_why = |warning: &Error| warning.message.contains("has supplied no data");
    eventually("the warning", || status(&sender.group).warning.filter(says_why));
    storages[ahead].set_shut(false);
    same_texts(&returned.probe, &sender.probe);
}

#[test]
fn a_member_gives_up_the_transfer_of_a_former_leader_that_sends_nothing() {
    let folder = Folder::new();
    let storages = [(); 3].map(|()| Gate::new(&folder));
    let members = without_node_3(&folder, &storages);
    let hanging = leader(&members);
    storages[hanging].set_shut(true);
    folder.expect_elections();
    let returned = start(open(&folder, 3, &storages[2]), &[], MachineKind::InMemory);
    let events = listen(&returned.group);
    let has_begun = || status(&returned.group).received_snapshot_total_bytes > 0;
    eventually("the transfer", || has_begun().then_some(()));
    transfer(&members[hanging].group, 2 - hanging as u64).unwrap();
    let former = hanging as u64 + 1;
    hear(&events, |event| {
        matches!(event, GroupEvent::SnapshotInterrupted { node_id, .. } if *node_id == former)
            .then_some(())
    });
    same_texts(&returned.probe, &members[0].probe);
    storages[hanging].set_shut(false);
}

#[test]
fn a_member_that_cannot_store_the_snapshot_that_it_needs_says_why() {
    let folder = Folder::new();
    let storages = [Gate::new(&folder), Gate::new(&folder), Gate::new(&folder)];
    let members = without_node_3(&folder, &storages);
    storages[2].is_out_of_order.store(true, Ordering::Relaxed);
    let returned = start(open(&folder, 3, &storages[2]), &[], MachineKind::InMemory);
    let warning = eventually("the warning", || status(&returned.group).warning);
    assert!(warning.message.contains("503 Service Unavailable"), "{warning}");
    storages[2].is_out_of_order.store(false, Ordering::Relaxed);
    same_texts(&returned.probe, &members[0].probe);
    eventually("its end", || status(&returned.group).warning.is_none().then_some(()));
}

#[test]
fn a_node_is_not_healthy_while_its_storage_hangs() {
    let folder = Folder::new();
    let storage = Gate::new(&folder);
    let node = open(&folder, 1, &storage);
    let alone = members_of(std::slice::from_ref(&node));
    // It keeps applying while it is saved, so nothing else reveals the problem.
    let member = start(node, &alone, MachineKind::Concurrent);
    propose(&member.group, "kept").unwrap();
    let health = || member.node.health().unwrap();
    eventually("health", || health().healthy.then_some(()));
    storage.set_shut(true);
    let (callback, _result) = crate::support::callback();
    member.group.take_snapshot().on_complete(callback).unwrap();
    let hangs = |problem: &String| problem.contains("the snapshot storage hangs: `");
    eventually("the problem", || health().messages().iter().any(hangs).then_some(()));
    assert!(member.node.metrics().unwrap().contains("\nlibraft_healthy{cluster=\"tests\"} 0\n"));
    storage.set_shut(false);
    eventually("health", || health().healthy.then_some(()));
}

#[test]
fn a_node_whose_storage_hangs_releases_its_directory_but_its_close_fails() {
    let folder = Folder::new();
    let storage = Gate::new(&folder);
    let node = open(&folder, 1, &storage);
    let members = members_of(std::slice::from_ref(&node));
    let member = start(node, &members, MachineKind::InMemory);
    propose(&member.group, "kept").unwrap();
    take_snapshot(&member.group).unwrap();
    storage.set_shut(true);
    // `save_snapshot` hangs in the storage, which blocks the state machine.
    let (callback, _result) = crate::support::callback();
    propose(&member.group, "in the log").unwrap();
    member.group.take_snapshot().on_complete(callback).unwrap();
    eventually("the call", || {
        let messages = member.node.health().unwrap().messages();
        messages.iter().any(|it| it.contains("the snapshot storage hangs")).then_some(())
    });
    let error = member.node.close().wait().unwrap_err();
    assert!(error.code == Code::Timeout && error.message.contains("still runs"), "{error}");
    libraft::stopped::inspect(&node_options(&folder, 1)).unwrap();
    storage.set_shut(false);
    member.node.join();
    member.node.close().wait().unwrap();
    let again = start(open(&folder, 1, &storage), &[], MachineKind::InMemory);
    eventually("the state", || (again.probe.texts() == ["kept", "in the log"]).then_some(()));
}

/// A group with a snapshot, restarted with a state machine that answers later. Its next request is
/// the restore. `before` runs while it is stopped.
fn restarted(node: Node, before: impl FnOnce()) -> (Node, Group, mpsc::Receiver<Request>) {
    let members = members_of(std::slice::from_ref(&node));
    let Member { node, group, .. } = start(node, &members, MachineKind::InMemory);
    propose_many(&group, "entry", 10);
    take_snapshot(&group).unwrap();
    eventually("the compaction", || (status(&group).first_index > 5).then_some(()));
    group.stop().wait().unwrap();
    before();
    let (machine, requests) = deferring(MachineKind::InMemory);
    let group = node.start_group(group_options(&members), machine).unwrap();
    answer(requests.recv().unwrap(), &mut Vec::new(), 0);
    (node, group, requests)
}

#[test]
fn an_asynchronous_restore_sees_no_outage_of_the_storage() {
    let folder = Folder::new();
    let storage = Gate::new(&folder);
    let set_out_of_order = |is_out| storage.is_out_of_order.store(is_out, Ordering::Relaxed);
    let wait_for_failures = || {
        storage.failures.store(0, Ordering::Relaxed);
        eventually("retries", || (storage.failures.load(Ordering::Relaxed) >= 2).then_some(()));
    };
    let (_node, group, requests) = restarted(open(&folder, 1, &storage), || set_out_of_order(true));
    wait_for_failures();
    assert!(requests.try_recv().is_err(), "the restore began before the snapshot was verified");
    set_out_of_order(false);

    let restore = requests.recv().unwrap();
    set_out_of_order(true);
    std::thread::spawn(|| answer(restore, &mut Vec::new(), 0));
    wait_for_failures();
    set_out_of_order(false);
    group.wait_ready(TIMEOUT).wait().unwrap();
    eventually("the end of the warning", || status(&group).warning.is_none().then_some(()));
}

#[test]
fn an_asynchronous_restore_that_fails_is_not_repeated() {
    let folder = Folder::new();
    let storage = Gate::new(&folder);
    let (_node, group, requests) = restarted(open(&folder, 1, &storage), || ());
    let restore = requests.recv().unwrap();
    storage.is_forgetful.store(true, Ordering::Relaxed);
    answer(restore, &mut Vec::new(), 0);
    assert_eq!(group.wait_ready(TIMEOUT).wait().unwrap_err().code, Code::RestoreFailed);
    group.stop().wait().unwrap();
    assert_eq!(requests.iter().count(), 0);
}
