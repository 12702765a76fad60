//! Tests of nodes that keep their checkpoint in a store of the program.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, mpsc};

use libraft::{
    CheckpointStore, Code, Completion, Error, GroupOptions, Node, NodeOptions, Result, stopped,
};

use crate::support::{
    Behaviour, Folder, Member, Messages, TIMEOUT, callback, eventually, group_options,
    keeping_nothing, leader, members_of, node_options, propose, read, same_texts, start, status,
    take_snapshot, transfer,
};

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// A store in memory. It checks the library's side of the contract, and has faults on request.
#[derive(Default)]
pub struct Store {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    rows: Rows,
    /// What a power cut would leave.
    synced: Rows,
    /// The method that is faulty.
    fault: Option<(&'static str, Fault)>,
    /// `first` has no fault for the rows that the node checks every second, as if they were cached.
    has_cache: bool,
    /// Only the thread that starts groups meets the fault, not a checkpoint that is still due.
    spares_checkpoints: bool,
    /// How many calls have met the fault.
    faulty_calls: usize,
    /// Every `write` and `sync` fails once this many have succeeded.
    changes_max: Option<usize>,
    changes: usize,
    /// A `write` of entries fails with `NoSpace` if the store would grow beyond this.
    bytes_max: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    Fails(Code),
    /// Every tenth call fails.
    Flaky,
    Panics,
    Hangs,
}

impl Store {
    fn with(rows: Rows) -> Arc<Store> {
        let state = Mutex::new(State { synced: rows.clone(), rows, ..State::default() });
        Arc::new(Store { state, changed: Condvar::new() })
    }

    /// What a power cut leaves of it.
    pub fn after_power_cut(&self) -> Arc<Store> {
        Store::with(self.state().synced.clone())
    }

    pub fn new() -> Arc<Store> {
        Store::with(Rows::new())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn rows(&self) -> Rows {
        self.state().rows.clone()
    }

    fn bytes(&self) -> usize {
        self.state().rows.values().map(Vec::len).sum()
    }

    fn set_fault(&self, fault: Option<(&'static str, Fault)>) {
        self.state().fault = fault;
        self.changed.notify_all();
    }

    fn enter(&self, method: &'static str) -> Result<MutexGuard<'_, State>> {
        let mut state = self.state();
        let is_spared =
            state.spares_checkpoints && std::thread::current().name() != Some("libraft-opener");
        if let Some((_, fault)) = state.fault.filter(|(name, _)| *name == method && !is_spared) {
            state.faulty_calls += 1;
            match fault {
                Fault::Fails(code) => return Err(Error::rejected(code, "out of order")),
                Fault::Flaky if state.faulty_calls % 10 != 0 => {}
                Fault::Flaky => return Err(Error::rejected(Code::Io, "out of order")),
                Fault::Panics => {
                    drop(state);
                    std::panic::resume_unwind(Box::new("out of order"));
                }
                Fault::Hangs => {
                    state = self.changed.wait_while(state, |s| s.fault.is_some()).unwrap()
                }
            }
        }
        if method != "first" {
            if state.changes_max == Some(state.changes) {
                return Err(Error::rejected(Code::Io, "the power is off"));
            }
            state.changes += 1;
        }
        Ok(state)
    }
}

impl CheckpointStore for Store {
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        let is_cached = self.state().has_cache && keys.start[0] == 0;
        let state = if is_cached { self.state() } else { self.enter("first")? };
        assert!(keys.start < keys.end && !keys.start.is_empty() && keys.end.len() <= 32);
        let found = state.rows.range(keys.start.to_vec()..keys.end.to_vec()).next();
        Ok(found.map(|(key, value)| (key.clone(), value.clone())))
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()> {
        let mut state = self.enter("write")?;
        assert!(deleted.iter().all(|keys| keys.start < keys.end));
        assert!(puts.windows(2).all(|pair| pair[0].0 < pair[1].0));
        assert!(
            puts.iter()
                .all(|(key, value)| key.len() <= 32 && (1..=64 << 10).contains(&value.len()))
        );
        let is_kept = |key: &Vec<u8>| !deleted.iter().any(|keys| keys.contains(&&key[..]));
        let kept = state.rows.iter().filter(|(key, _)| is_kept(key)).map(|(_, value)| value.len());
        let added: usize = puts.iter().map(|(_, value)| value.len()).sum();
        if state.bytes_max.is_some_and(|max| added > 10_000 && kept.sum::<usize>() + added > max) {
            return Err(Error::rejected(Code::NoSpace, "the volume is full"));
        }
        state.rows.retain(|key, _| is_kept(key));
        state.rows.extend(puts.iter().map(|(key, value)| (key.to_vec(), value.to_vec())));
        Ok(())
    }

    fn sync(&self) -> Result<()> {
        let mut state = self.enter("sync")?;
        state.synced = state.rows.clone();
        Ok(())
    }
}

/// The journal has two segments of 1 MiB, so entries reach the store soon.
fn options(folder: &Folder, node_id: u64, store: &Arc<Store>) -> NodeOptions {
    let checkpoint_store = Some(store.clone() as Arc<dyn CheckpointStore>);
    NodeOptions { checkpoint_store, segments_max: 2, ..node_options(folder, node_id) }
}

fn run(node: Node, group: GroupOptions) -> Member {
    start(node, keeping_nothing(group), Behaviour::default())
}

fn cluster(folder: &Folder, stores: &[Arc<Store>]) -> Vec<Member> {
    let open = |(store, node_id)| Node::open(options(folder, node_id, store)).unwrap();
    let nodes: Vec<Node> = stores.iter().zip(1..).map(open).collect();
    let group = group_options(&members_of(&nodes));
    let members: Vec<Member> = nodes.into_iter().map(|node| run(node, group.clone())).collect();
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    members
}

fn alone(folder: &Folder, store: &Arc<Store>) -> Member {
    cluster(folder, std::slice::from_ref(store)).remove(0)
}

fn restart(folder: &Folder, node_id: u64, store: &Arc<Store>) -> Member {
    run(Node::open(options(folder, node_id, store)).unwrap(), group_options(&[]))
}

fn close(member: Member) -> Vec<String> {
    member.node.close().wait().unwrap();
    member.probe.texts()
}

/// Proposes about 4 MiB, which is twice the journal.
fn fill(member: &Member) -> Result<()> {
    let first = member.probe.applied().len();
    (first..first + 14).try_for_each(|number| {
        propose(&member.group, &format!("{number:09} ").repeat(30_000)).map(drop)
    })
}

/// Proposes as much without waiting, since a faulty store makes entries wait for the journal.
fn begin_to_fill(member: &Member) -> Vec<mpsc::Receiver<Result<Completion>>> {
    let begin = |number| {
        let (callback, receiver) = callback();
        let entry = format!("{number:09} ").repeat(30_000);
        member.group.propose(entry.as_bytes()).on_complete(callback).unwrap();
        receiver
    };
    (0..14).map(begin).collect()
}

/// Fills the log, and waits until a part of that is in the store.
fn spill(member: &Member, store: &Store) {
    let before = store.bytes();
    fill(member).unwrap();
    eventually("a checkpoint", || (store.bytes() > before + (1 << 20)).then_some(()));
}

fn wait_for_problem(node: &Node, words: &str) {
    let has_it = || node.health().unwrap().messages().iter().any(|problem| problem.contains(words));
    eventually(words, || has_it().then_some(()));
}

fn wait_until_healthy(node: &Node) {
    eventually("good health", || node.health().unwrap().healthy.then_some(()));
}

fn copy_folder(from: &Path, to: &Path) {
    let _ = std::fs::remove_dir_all(to);
    crate::support::copy_tree(from, to).unwrap();
}

/// Checks that a node and each call for a stopped node refuse `options`, and give safe advice.
#[track_caller]
fn assert_refused(options: &NodeOptions, words: &str) {
    let errors = [
        stopped::inspect(options).unwrap_err(),
        Node::open(options.clone()).unwrap_err(),
        stopped::inventory(options).unwrap_err(),
        stopped::forget_group(options, 1, true).unwrap_err(),
    ];
    for error in errors {
        assert_eq!(error.code, Code::WrongIdentity, "{error}");
        assert!(error.message.contains(words), "{error}");
        assert!(error.message.contains("delete nothing"), "{error}");
    }
}

/// The same for a node with a store that holds `rows`, which must stay unchanged.
#[track_caller]
fn assert_store_refused(folder: &Folder, rows: Rows, words: &str) {
    let store = Store::with(rows);
    assert_refused(&options(folder, 1, &store), words);
    assert_eq!(store.state().changes, 0);
}

#[test]
fn a_log_outlives_its_journal_in_what_the_store_has_synced_and_leaves_it_when_compacted() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    spill(&member, &store);
    let texts = close(member);
    assert!(!folder.node(1).join("log/sled").exists());
    let store = Store::with(store.state().synced.clone());
    let member = restart(&folder, 1, &store);
    read(&member.group).unwrap();
    assert!(member.probe.texts() == texts);
    eventually("an empty store", || {
        propose(&member.group, &"x".repeat(300_000)).unwrap();
        take_snapshot(&member.group).unwrap();
        (store.bytes() < 10_000).then_some(())
    });
}

#[test]
fn an_empty_foreign_or_older_store_is_refused_and_the_right_one_still_works() {
    let folder = Folder::new();
    let store = Store::new();
    close(alone(&folder, &store));
    assert_store_refused(&folder, Rows::new(), "store is empty");
    let earlier_opening = store.rows();
    let member = restart(&folder, 1, &store);
    let earlier_position = store.rows();
    spill(&member, &store);
    spill(&member, &store);
    let texts = close(member);
    assert_store_refused(&folder, earlier_opening, "is older than");
    assert_store_refused(&folder, earlier_position, "ends at journal position 0");
    assert_store_refused(&folder, Rows::from([(b"user/1".to_vec(), vec![1])]), "other data");
    // The same cluster and node id, but another incarnation.
    let other_folder = Folder::new();
    let other_store = Store::new();
    close(alone(&other_folder, &other_store));
    assert_store_refused(&folder, other_store.rows(), "another incarnation of this node");
    let other_node = Store::new();
    Node::open(options(&other_folder, 2, &other_node)).unwrap().close().wait().unwrap();
    assert_store_refused(&folder, other_node.rows(), "belongs to node 2 of cluster 'tests'");
    let member = restart(&folder, 1, &store);
    read(&member.group).unwrap();
    assert!(member.probe.texts() == texts);
}

#[test]
fn an_older_copy_of_the_directory_is_refused_with_the_current_store() {
    let folder = Folder::new();
    let store = Store::new();
    let directory = folder.node(1);
    let stopped_copy = folder.node(8);
    let running_copy = folder.node(9);
    close(alone(&folder, &store));
    copy_folder(&directory, &stopped_copy);
    let store_copy = Store::with(store.rows());
    let member = restart(&folder, 1, &store);
    propose(&member.group, "before the copy").unwrap();
    // Maintenance may create and rename files meanwhile.
    eventually("a copy", || {
        let _ = std::fs::remove_dir_all(&running_copy);
        crate::support::copy_tree(&directory, &running_copy).ok()
    });
    spill(&member, &store);
    close(member);
    copy_folder(&running_copy, &directory);
    assert_store_refused(&folder, store.rows(), "and the journal ends at");
    copy_folder(&stopped_copy, &directory);
    assert_store_refused(&folder, store.rows(), "is newer than");
    // The two copies belong together. Once they have run, they have another history.
    close(restart(&folder, 1, &store_copy));
    assert_store_refused(&folder, store.rows(), "another copy");
}

#[test]
fn an_emptied_directory_is_refused_with_its_old_store_and_starts_with_a_new_one() {
    let folder = Folder::new();
    let store = Store::new();
    close(alone(&folder, &store));
    std::fs::remove_dir_all(folder.node(1)).unwrap();
    let error = Node::open(options(&folder, 1, &store)).unwrap_err();
    assert!(error.code == Code::WrongIdentity && error.message.contains("new, empty"), "{error}");
    close(alone(&folder, &Store::new()));
}

#[test]
fn a_directory_cannot_change_between_sled_and_a_store() {
    let folder = Folder::new();
    let store = Store::new();
    Node::open(node_options(&folder, 1)).unwrap().close().wait().unwrap();
    assert_store_refused(&folder, Rows::new(), "open it without `checkpoint_store`");
    Node::open(node_options(&folder, 1)).unwrap().close().wait().unwrap();
    Node::open(options(&folder, 2, &store)).unwrap().close().wait().unwrap();
    assert_refused(&node_options(&folder, 2), "set `checkpoint_store`");
    Node::open(options(&folder, 2, &store)).unwrap().close().wait().unwrap();
}

#[test]
fn an_opening_that_ends_at_any_change_of_the_store_can_be_repeated() {
    for (is_first, loses_unsynced) in [(true, true), (true, false), (false, true), (false, false)] {
        let folder = Folder::new();
        let mut store = Store::new();
        if !is_first {
            close(alone(&folder, &store));
        }
        // Each attempt starts from what the one before has left.
        for changes_max in [0, 1, 2, 2, 0, 1, 2] {
            let left = if loses_unsynced { store.state().synced.clone() } else { store.rows() };
            store = Store::with(left);
            store.state().changes_max = Some(changes_max);
            let error = Node::open(options(&folder, 1, &store)).unwrap_err();
            assert!(error.message.contains("the power is off"), "{error}");
        }
        close(alone(&folder, &Store::with(store.rows())));
    }
}

#[test]
fn failed_reads_and_a_shortage_are_reported_and_end_without_a_restart() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    let fails = Fault::Fails(Code::Io);
    let is_short = Fault::Fails(Code::ResourceExhausted);
    for (method, fault) in [("first", fails), ("first", Fault::Panics), ("write", is_short)] {
        let bytes = store.bytes();
        let calls = store.state().faulty_calls;
        store.set_fault(Some((method, fault)));
        let proposals = begin_to_fill(&member);
        eventually("many retries", || (store.state().faulty_calls > calls + 5).then_some(()));
        wait_for_problem(&member.node, &format!("`{method}` of the checkpoint store failed"));
        wait_for_problem(&member.node, "out of order");
        store.set_fault(None);
        for done in proposals.iter() {
            done.recv_timeout(TIMEOUT).unwrap().unwrap();
        }
        eventually("a checkpoint", || (store.bytes() > bytes + (1 << 20)).then_some(()));
        wait_until_healthy(&member.node);
    }
    let texts = close(member);
    // A group that starts needs its entries.
    let node = Node::open(options(&folder, 1, &store)).unwrap();
    store.set_fault(Some(("first", fails)));
    let member = run(node, group_options(&[]));
    wait_for_problem(&member.node, "`first` of the checkpoint store failed");
    store.set_fault(None);
    member.group.wait_ready(TIMEOUT).wait().unwrap();
    read(&member.group).unwrap();
    assert!(member.probe.texts() == texts);
    // Closing does not wait for the store to work again.
    store.set_fault(Some(("first", fails)));
    begin_to_fill(&member);
    wait_for_problem(&member.node, "`first` of the checkpoint store failed");
    close(member);
}

#[test]
fn reads_that_fail_now_and_then_do_not_stop_the_checkpoints_of_many_groups() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    store.set_fault(Some(("first", Fault::Flaky)));
    let initial = group_options(&members_of(std::slice::from_ref(&member.node)));
    let start = |group_id| run(member.node.clone(), GroupOptions { group_id, ..initial.clone() });
    let _others: Vec<Member> = (2..20).map(start).collect();
    spill(&member, &store);
}

#[test]
fn a_full_store_refuses_entries_until_it_has_space_again() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    store.set_fault(Some(("write", Fault::Fails(Code::NoSpace))));
    assert_eq!(fill(&member).unwrap_err().code, Code::NoSpace);
    wait_for_problem(&member.node, "`write` of the checkpoint store failed");
    let problems = member.node.health().unwrap().messages();
    assert!(!problems.iter().any(|problem| problem.contains("disk")), "{problems:?}");
    store.set_fault(None);
    wait_until_healthy(&member.node);
    fill(&member).unwrap();
    let texts = close(member);
    let member = restart(&folder, 1, &Store::with(store.state().synced.clone()));
    read(&member.group).unwrap();
    assert!(member.probe.texts() == texts);
}

#[test]
fn a_full_store_gets_its_space_back_from_a_snapshot() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    spill(&member, &store);
    close(member);
    // Snapshots are automatic, but these entries are too few for a routine one.
    let group = GroupOptions { snapshot_entries: 1_000, ..keeping_nothing(group_options(&[])) };
    let member =
        start(Node::open(options(&folder, 1, &store)).unwrap(), group, Behaviour::default());
    let bytes = store.bytes();
    store.state().bytes_max = Some(bytes);
    let entry = "x".repeat(300_000);
    for _ in 0..30 {
        eventually("space for an entry", || match propose(&member.group, &entry) {
            Err(error) if error.code == Code::NoSpace => None,
            outcome => Some(outcome.unwrap()),
        });
    }
    assert!(status(&member.group).snapshot_index > 0);
}

#[test]
fn a_group_that_cannot_read_its_entries_does_not_stop_the_other_groups() {
    for fault in [Fault::Fails(Code::Io), Fault::Hangs] {
        let folder = Folder::new();
        let store = Store::new();
        let member = alone(&folder, &store);
        spill(&member, &store);
        let texts = close(member);
        let node = Node::open(options(&folder, 1, &store)).unwrap();
        let initial = group_options(&members_of(std::slice::from_ref(&node)));
        let other = run(node.clone(), GroupOptions { group_id: 2, ..initial });
        other.group.wait_ready(TIMEOUT).wait().unwrap();
        store.state().spares_checkpoints = true;
        store.set_fault(Some(("first", fault)));
        let abandoned = run(node.clone(), group_options(&[]));
        eventually("a read", || (store.state().faulty_calls > 0).then_some(()));
        propose(&other.group, "meanwhile").unwrap();
        abandoned.group.stop().wait().unwrap();
        let member = run(node, group_options(&[]));
        wait_for_problem(&member.node, "the group is still starting");
        wait_for_problem(&member.node, "`first`");
        store.set_fault(None);
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        read(&member.group).unwrap();
        assert!(member.probe.texts() == texts);
    }
}

#[test]
fn starts_that_hang_and_are_given_up_occupy_one_thread_and_their_calls_time_out() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    spill(&member, &store);
    close(member);
    let node = Node::open(options(&folder, 1, &store)).unwrap();
    store.state().spares_checkpoints = true;
    store.set_fault(Some(("first", Fault::Hangs)));
    for _ in 0..3 {
        let impatient = GroupOptions { proposal_timeout_ms: 300, ..group_options(&[]) };
        let member = run(node.clone(), impatient);
        assert_eq!(take_snapshot(&member.group).unwrap_err().code, Code::Timeout);
        eventually("a read", || (store.state().faulty_calls > 0).then_some(()));
        member.group.stop().wait().unwrap();
    }
    assert_eq!(store.state().faulty_calls, 1);
    store.set_fault(None);
    read(&run(node, group_options(&[])).group).unwrap();
}

/// Nodes 1 and 2. Node 1 leads, and only its store has the entries that node 3 lacks.
fn without_node_3(folder: &Folder, stores: &[Arc<Store>; 3]) -> Vec<Member> {
    let mut members = cluster(folder, stores);
    if leader(&members) != 0 {
        transfer(&members[leader(&members)].group, 1).unwrap();
    }
    close(members.remove(2));
    // The leader starts again, so that the entries are not in its cache.
    spill(&members[0], &stores[0]);
    close(members.remove(0));
    members.insert(0, restart(folder, 1, &stores[0]));
    same_texts(&members[0].probe, &members[1].probe);
    eventually("the transfer", || transfer(&members[leader(&members)].group, 1).ok());
    members
}

#[test]
fn a_leader_whose_store_cannot_be_read_serves_and_later_supplies_a_lagging_member() {
    let folder = Folder::new();
    let stores = [Store::new(), Store::new(), Store::new()];
    let members = without_node_3(&folder, &stores);
    stores[0].set_fault(Some(("first", Fault::Fails(Code::Timeout))));
    let lagging = restart(&folder, 3, &stores[2]);
    wait_for_problem(&members[0].node, "`first` of the checkpoint store failed");
    propose(&members[0].group, "meanwhile").unwrap();
    stores[0].set_fault(None);
    same_texts(&lagging.probe, &members[0].probe);
}

#[test]
fn a_store_that_fails_only_for_entries_is_reported_until_it_can_read_them() {
    for heals in [true, false] {
        let folder = Folder::new();
        let stores = [Store::new(), Store::new(), Store::new()];
        let members = without_node_3(&folder, &stores);
        let node = &members[0].node;
        let store = &stores[0];
        store.state().has_cache = true;
        store.set_fault(Some(("first", Fault::Fails(Code::Timeout))));
        let lagging = restart(&folder, 3, &stores[2]);
        same_texts(&lagging.probe, &members[1].probe);
        // Node 1 no longer leads, and nothing needs the entries.
        wait_for_problem(node, "`first` of the checkpoint store keeps failing");
        let is_reported = || node.health().unwrap().messages().concat().contains("keeps failing");
        let calls = store.state().faulty_calls;
        store.set_fault((!heals).then_some(("first", Fault::Fails(Code::Corrupted))));
        if heals {
            eventually("the end of the report", || (!is_reported()).then_some(()));
        } else {
            // Maintenance may meet the damage first.
            let has_failed = || node.status().unwrap().failure.is_some();
            let is_probed = || store.state().faulty_calls > calls + 2;
            eventually("more probes", || (is_probed() || has_failed()).then_some(()));
            assert!(is_reported() || has_failed());
        }
    }
}

#[test]
fn a_leader_whose_store_hangs_lets_another_member_lead() {
    let folder = Folder::new();
    let stores = [Store::new(), Store::new(), Store::new()];
    let members = cluster(&folder, &stores);
    let hanging = leader(&members);
    stores[hanging].set_fault(Some(("first", Fault::Hangs)));
    eventually("another leader", || (leader(&members) != hanging).then_some(()));
    stores[hanging].set_fault(None);
    wait_until_healthy(&members[hanging].node);
    stores[hanging].set_fault(Some(("first", Fault::Fails(Code::Io))));
    wait_for_problem(&members[hanging].node, "`first` of the checkpoint store keeps failing");
    stores[hanging].set_fault(None);
    wait_until_healthy(&members[hanging].node);
}

#[test]
fn a_failed_write_or_sync_is_final_and_loses_nothing() {
    let fails = Fault::Fails(Code::Busy);
    let is_full = Fault::Fails(Code::NoSpace);
    for fault in [("write", fails), ("write", Fault::Panics), ("sync", is_full)] {
        let folder = Folder::new();
        let store = Store::new();
        let member = alone(&folder, &store);
        store.set_fault(Some(fault));
        let _ = fill(&member);
        let failure = eventually("the failure", || member.node.status().unwrap().failure);
        assert_eq!(failure.code, Code::StorageFailed);
        assert!(failure.message.contains(&format!("`{}` of the checkpoint store", fault.0)));
        assert!(member.node.close().wait().is_err());
        assert_eq!(store.state().faulty_calls, 1, "it is not retried");
        let again = restart(&folder, 1, &Store::with(store.state().synced.clone()));
        read(&again.group).unwrap();
        assert!(again.probe.texts().starts_with(&member.probe.texts()));
    }
}

#[test]
fn a_store_that_is_emptied_under_a_running_node_takes_it_out_of_service() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    // Only the owner row goes, as if another node had taken the store.
    store.state().rows.remove(&[0, 1][..]).unwrap();
    let changes = store.state().changes;
    wait_for_problem(&member.node, "was emptied, replaced or given to another node");
    assert!(fill(&member).is_err());
    assert_eq!(store.state().changes, changes);
}

#[test]
fn a_store_that_is_rolled_back_under_a_running_node_is_refused_then_and_later() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    spill(&member, &store);
    let earlier = store.rows();
    spill(&member, &store);
    store.state().rows = earlier;
    let _ = fill(&member);
    wait_for_problem(&member.node, "has lost batches while this node was running");
    assert!(member.node.close().wait().is_err());
    assert!(Node::open(options(&folder, 1, &store)).is_err());
}

#[test]
fn a_store_that_hangs_is_reported_and_keeps_only_its_directory_from_being_released() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    store.set_fault(Some(("write", Fault::Hangs)));
    begin_to_fill(&member);
    wait_for_problem(&member.node, "the checkpoint store hangs: `write`");
    read(&member.group).unwrap();
    let error = member.node.close().wait().unwrap_err();
    assert!(error.code == Code::StorageFailed && error.message.contains("hangs"), "{error}");
    let reopen = || Node::open(options(&folder, 1, &store));
    assert_eq!(reopen().unwrap_err().code, Code::DirectoryInUse);
    store.set_fault(None);
    let again = run(eventually("the release", || reopen().ok()), group_options(&[]));
    read(&again.group).unwrap();
    assert!(again.probe.texts().starts_with(&member.probe.texts()));
}

#[test]
fn closing_does_not_wait_for_a_read_that_hangs_while_a_group_starts() {
    let folder = Folder::new();
    let store = Store::new();
    let member = alone(&folder, &store);
    spill(&member, &store);
    close(member);
    let node = Node::open(options(&folder, 1, &store)).unwrap();
    store.set_fault(Some(("first", Fault::Hangs)));
    let member = run(node, group_options(&[]));
    wait_for_problem(&member.node, "the checkpoint store hangs: `first`");
    assert_eq!(member.node.close().wait().unwrap_err().code, Code::StorageFailed);
    assert!(member.probe.is_dropped());
    store.set_fault(None);
    eventually("the release", || stopped::verify(&options(&folder, 1, &store)).ok());
}

#[test]
fn a_group_is_inspected_recovered_and_forgotten_through_the_library() {
    let folder = Folder::new();
    let stores = [Store::new(), Store::new(), Store::new()];
    let members = cluster(&folder, &stores);
    spill(&members[0], &stores[0]);
    let one = options(&folder, 1, &stores[0]);
    let two = options(&folder, 2, &stores[1]);
    assert_eq!(stopped::inspect(&one).unwrap_err().code, Code::DirectoryInUse);
    let applied = status(&members[0].group).applied_index;
    let texts = members[0].probe.texts();
    for member in members {
        drop(close(member));
    }

    let changes = stores[0].state().changes;
    let found = stopped::inspect(&one).unwrap();
    stopped::verify(&one).unwrap();
    assert_eq!(stores[0].state().changes, changes);
    assert_eq!((&found.cluster[..], found.node_id, found.mark), ("tests", 1, None));
    let [group] = &found.groups[..] else { panic!("{:?}", found.groups) };
    assert_eq!((group.group_id, group.first_index, group.members.len()), (1, 2, 3));
    assert!(group.last_index >= applied);
    let mut rows = stores[0].rows();
    rows.last_entry().unwrap().get_mut()[0] ^= 1;
    let damage = stopped::verify(&options(&folder, 1, &Store::with(rows))).unwrap_err();
    assert_eq!(damage.code, Code::Corrupted, "{damage}");

    let mistaken = NodeOptions { node_id: 2, ..one.clone() };
    assert_eq!(stopped::inventory(&mistaken).unwrap_err().code, Code::WrongIdentity);
    crate::support::recover(&one, &[2, 3]);
    let member = restart(&folder, 1, &stores[0]);
    member.group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&member.group, "alone").unwrap();
    assert!(member.probe.texts().starts_with(&texts));

    assert_eq!(stopped::forget_group(&two, 1, false).unwrap_err().code, Code::MembershipInvalid);
    stopped::forget_group(&two, 1, true).unwrap();
    assert!(stopped::inspect(&two).unwrap().groups.is_empty());
}
