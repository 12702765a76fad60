//! Helpers for the tests of the public API.

// Every test file is a separate program, and none of them uses everything here.
#![allow(dead_code)]

pub mod file_machine;
pub mod log;
pub mod membership;
pub mod proxy;

use std::io::Read as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use libraft::machine::{
    AppliedEntry, ConcurrentStateMachine, Machine, MachineKind, MachineResult, OnDiskStateMachine,
    PreparedSnapshot, SnapshotReader, SnapshotWriter, StateMachine,
};
use libraft::{
    Change, Completion, Error, Group, GroupEvent, GroupOptions, GroupStatus, InitialMember, Node,
    NodeOptions, Role,
};

/// A timeout far longer than any operation needs, since the host may be busy.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// An election timeout of 20 s, so that a busy host or a slow sync does not cause a leader change.
/// A new group does not wait for it, and neither does one whose leader closes.
const LONG_ELECTION_TICKS: u64 = 2000;
/// For tests that wait for an election timeout. They must expect a new leader at any time.
const SHORT_ELECTION_TICKS: u64 = 50;

/// A folder that is deleted at the end of the test, and the addresses of the nodes in it.
pub struct Folder {
    path: PathBuf,
    number: u64,
    /// The key of its nodes; empty if their connections are plain.
    cluster_key: String,
    election_ticks: AtomicU64,
}

impl Folder {
    pub fn new() -> Folder {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("api-{}-{number}", std::process::id());
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir_all(&path).expect("the test's folder can be made");
        Folder {
            path,
            number,
            cluster_key: String::new(),
            election_ticks: LONG_ELECTION_TICKS.into(),
        }
    }

    /// For nodes with encrypted connections.
    pub fn with_key() -> Folder {
        let cluster_key = libraft::generate_cluster_key().expect("the system has random numbers");
        let mut folder = Folder::new();
        folder.cluster_key = cluster_key;
        folder
    }

    /// Gives a short election timeout to the nodes that are opened from now on.
    pub fn expect_elections(&self) {
        self.election_ticks.store(SHORT_ELECTION_TICKS, Ordering::Relaxed);
    }

    /// For a test that waits for two election timeouts, but must keep its leader.
    pub fn halve_election_timeout(&self) {
        self.election_ticks.store(LONG_ELECTION_TICKS / 2, Ordering::Relaxed);
    }

    pub fn node(&self, node_id: u64) -> PathBuf {
        self.path.join(format!("node-{node_id}"))
    }

    /// The address of a node, which stays the same after a restart. All of 127.0.0.0/8 is local to
    /// this host, so each test process can have a unique address.
    pub fn address(&self, node_id: u64) -> String {
        let process = u64::from(std::process::id());
        let high = 1 + (process >> 8) % 250;
        let low = process & 255;
        format!("127.{high}.{low}.{}:{}", node_id % 250 + 1, 20_000 + self.number)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

pub fn node_options(folder: &Folder, node_id: u64) -> NodeOptions {
    NodeOptions {
        cluster: "tests".to_string(),
        node_id,
        directory: folder.node(node_id),
        listen_address: folder.address(node_id),
        cluster_key: folder.cluster_key.clone(),
        tick_ms: 10,
        election_ticks: folder.election_ticks.load(Ordering::Relaxed),
        segment_bytes: 1 << 20,
        ..NodeOptions::default()
    }
}

/// Called by a test's state machine at a certain point. An error makes the callback fail.
pub type Hook = Box<dyn FnMut() -> MachineResult<()> + Send>;

/// What a test's state machine does besides recording entries.
#[derive(Default)]
pub struct Behaviour {
    pub kind: MachineKind,
    pub quick: bool,
    /// Called before each apply.
    pub before_apply: Option<Hook>,
    /// Called before the state is written to a snapshot; concurrently with `apply` if the state
    /// machine is concurrent.
    pub before_save: Option<Arc<Mutex<Hook>>>,
    pub before_restore: Option<Hook>,
    /// Only for one on disk.
    pub before_open: Option<Hook>,
}

/// A state that stays small.
pub struct Forgetful;

impl StateMachine for Forgetful {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(b"state")?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        Ok(reader.read_exact(&mut [0; 5])?)
    }
}

/// A state machine that keeps all applied entries in memory. The result of an entry is
/// the entry itself.
pub struct Recorder {
    state: Arc<Mutex<State>>,
    behaviour: Behaviour,
    _dropped: mpsc::Sender<()>,
}

#[derive(Default)]
pub struct State {
    /// All entries that the state machine's state consists of.
    pub entries: Vec<Bytes>,
    /// The indexes of the entries that were applied since the last restore.
    pub applied: Vec<u64>,
    pub restores: usize,
}

/// What a test can observe of a state machine.
pub struct Probe {
    state: Arc<Mutex<State>>,
    dropped: mpsc::Receiver<()>,
}

impl Probe {
    pub fn texts(&self) -> Vec<String> {
        let state = self.state();
        state.entries.iter().map(|entry| String::from_utf8_lossy(entry).into_owned()).collect()
    }

    pub fn applied(&self) -> Vec<u64> {
        self.state().applied.clone()
    }

    pub fn restores(&self) -> usize {
        self.state().restores
    }

    fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().expect("no machine panics while it holds its state")
    }

    /// Removes the last entry from the state, as memory corruption or a bug in `apply` could.
    pub fn lose_last(&self) {
        self.state().entries.pop();
    }

    /// Whether the state machine was dropped.
    pub fn is_dropped(&self) -> bool {
        matches!(self.dropped.try_recv(), Err(mpsc::TryRecvError::Disconnected))
    }
}

pub fn recorder(behaviour: Behaviour) -> (Machine, Probe) {
    let state = Arc::new(Mutex::new(State::default()));
    let (sender, dropped) = mpsc::channel();
    let recorder = Recorder { state: state.clone(), behaviour, _dropped: sender };
    let machine = match recorder.behaviour.kind {
        MachineKind::InMemory => Machine::in_memory(recorder),
        MachineKind::Concurrent => Machine::concurrent(recorder),
        MachineKind::OnDisk => Machine::on_disk(recorder),
    };
    (machine, Probe { state, dropped })
}

impl StateMachine for Recorder {
    fn quick(&self) -> bool {
        self.behaviour.quick
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        if let Some(before_apply) = &mut self.behaviour.before_apply {
            before_apply()?;
        }
        let results: Vec<Bytes> =
            entries.iter().map(|entry| Bytes::copy_from_slice(&entry.data)).collect();
        let mut state = self.state.lock().expect("it is not poisoned");
        state.entries.extend(results.iter().cloned());
        state.applied.extend(entries.iter().map(|entry| entry.index));
        drop(state);
        Ok(results)
    }

    /// Its entries, joined by `data`.
    fn query(&self, data: &[u8]) -> MachineResult<Bytes> {
        assert!(data != b"panic", "a bug");
        Ok(self.view().entries.join(data).into())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        self.view().save(writer)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        if let Some(before_restore) = &mut self.behaviour.before_restore {
            before_restore()?;
        }
        let mut saved = Vec::new();
        reader.read_to_end(&mut saved)?;
        let mut entries = Vec::new();
        let mut rest = &saved[..];
        while let Some((length, behind)) = rest.split_first_chunk::<4>() {
            let (entry, behind) = behind.split_at(u32::from_le_bytes(*length) as usize);
            entries.push(Bytes::copy_from_slice(entry));
            rest = behind;
        }
        let mut state = self.state.lock().expect("it is not poisoned");
        state.entries = entries;
        state.applied.clear();
        state.restores += 1;
        drop(state);
        Ok(())
    }
}

impl ConcurrentStateMachine for Recorder {
    type Snapshot = View;

    fn quick(&self) -> bool {
        self.behaviour.quick
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        StateMachine::apply(self, entries)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<View> {
        Ok(self.view())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        StateMachine::restore_snapshot(self, reader)
    }
}

/// It keeps nothing, like a state machine whose disk is lost at each restart.
impl OnDiskStateMachine for Recorder {
    type Snapshot = View;

    fn quick(&self) -> bool {
        self.behaviour.quick
    }

    fn open(&mut self) -> MachineResult<u64> {
        self.behaviour.before_open.as_mut().map_or(Ok(()), |hook| hook()).map(|()| 0)
    }

    fn sync(&mut self) -> MachineResult<()> {
        Ok(())
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        StateMachine::apply(self, entries)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<View> {
        Ok(self.view())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        StateMachine::restore_snapshot(self, reader)
    }
}

impl Recorder {
    fn view(&self) -> View {
        let entries = self.state.lock().expect("it is not poisoned").entries.clone();
        View { entries, before_save: self.behaviour.before_save.clone() }
    }
}

/// A point-in-time copy of a recorder's state.
pub struct View {
    entries: Vec<Bytes>,
    before_save: Option<Arc<Mutex<Hook>>>,
}

impl PreparedSnapshot for View {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        if let Some(before_save) = &self.before_save {
            let mut before_save = before_save.lock().expect("it is not poisoned");
            before_save()?;
        }
        for entry in &self.entries {
            writer.write_all(&(entry.len() as u32).to_le_bytes())?;
            writer.write_all(entry)?;
        }
        Ok(())
    }
}

/// Receives the result of a call.
pub type Callback = Box<dyn FnOnce(Result<Completion, Error>) + Send>;

/// A callback, and the receiver of its result.
pub fn callback() -> (Callback, mpsc::Receiver<Result<Completion, Error>>) {
    let (sender, receiver) = mpsc::channel();
    (
        Box::new(move |result| {
            let _ = sender.send(result);
        }),
        receiver,
    )
}

/// Proposes an entry, and waits until it is applied.
pub fn propose(group: &Group, text: &str) -> Result<Completion, Error> {
    let (callback, receiver) = callback();
    group.propose(text.as_bytes()).on_complete(callback)?;
    receiver.recv_timeout(TIMEOUT).expect("every accepted proposal completes")
}

/// Makes a linearizable read, and waits for it.
pub fn read(group: &Group) -> Result<Completion, Error> {
    let (callback, receiver) = callback();
    group.read_index().on_complete(callback)?;
    receiver.recv_timeout(TIMEOUT).expect("every accepted read completes")
}

/// Proposes `count` entries, one after the other.
pub fn propose_many(group: &Group, name: &str, count: usize) {
    for number in 0..count {
        propose(group, &format!("{name} {number}")).expect("the proposal is applied");
    }
}

/// A 1 MiB entry of pseudorandom bytes.
pub fn large(seed: u64) -> String {
    let mut state = seed;
    let mut next = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        char::from(b'a' + (state >> 40) as u8 % 26)
    };
    (0..1 << 20).map(|_| next()).collect()
}

/// Takes a snapshot, and waits for it. Returns its index.
pub fn take_snapshot(group: &Group) -> Result<u64, Error> {
    let (callback, receiver) = callback();
    group.take_snapshot().on_complete(callback)?;
    let completion = receiver.recv_timeout(TIMEOUT).expect("every snapshot that is asked for ends");
    completion.map(|completion| completion.index)
}

/// Changes the membership, and waits until the change is complete.
pub fn change(group: &Group, changes: Vec<Change>) -> Result<Completion, Error> {
    let (callback, receiver) = callback();
    group.change_membership(changes).on_complete(callback)?;
    receiver.recv_timeout(TIMEOUT).expect("every change that is accepted ends")
}

/// Asks the leader to transfer leadership to a node, and waits for the result.
pub fn transfer(group: &Group, to: u64) -> Result<Completion, Error> {
    let (callback, receiver) = callback();
    group.transfer_leadership(to).on_complete(callback)?;
    receiver.recv_timeout(TIMEOUT).expect("every transfer that is accepted ends")
}

pub fn status(group: &Group) -> GroupStatus {
    group.status().expect("the process did not fork")
}

/// Retries an attempt until it succeeds, as an application would.
pub fn eventually<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(value) = attempt() {
            return value;
        }
        assert!(Instant::now() < deadline, "{what} did not happen");
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// The events of a group from now on.
pub fn listen(group: &Group) -> mpsc::Receiver<GroupEvent> {
    let (sender, receiver) = mpsc::channel();
    let listener = move |group_event| {
        // This fails if the test has ended already.
        let _ = sender.send(group_event);
    };
    group.set_listener(Some(Box::new(listener))).unwrap();
    receiver
}

/// Waits for an event.
pub fn hear<T>(
    group_events: &mpsc::Receiver<GroupEvent>,
    wanted: impl Fn(&GroupEvent) -> Option<T>,
) -> T {
    loop {
        let group_event = group_events.recv_timeout(TIMEOUT).expect("the event comes");
        if let Some(found) = wanted(&group_event) {
            return found;
        }
    }
}

pub struct Member {
    pub node: Node,
    pub group: Group,
    pub probe: Probe,
}

/// Opens nodes 1 to `count`, with one group of which all are members.
pub fn cluster(folder: &Folder, count: u64, behaviour: impl Fn(u64) -> Behaviour) -> Vec<Member> {
    cluster_with(folder, count, behaviour, |options| options)
}

/// Like [`cluster`], but `options` may change the group's options.
pub fn cluster_with(
    folder: &Folder,
    count: u64,
    behaviour: impl Fn(u64) -> Behaviour,
    options: impl Fn(GroupOptions) -> GroupOptions,
) -> Vec<Member> {
    let nodes: Vec<Node> = (1..=count)
        .map(|node_id| Node::open(node_options(folder, node_id)).expect("the node opens"))
        .collect();
    let initial_members = members_of(&nodes);
    let members: Vec<Member> = nodes
        .into_iter()
        .zip(1..)
        .map(|(node, node_id)| {
            let options = options(group_options(&initial_members));
            start(node, options, behaviour(node_id))
        })
        .collect();
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().expect("the group forms");
    }
    members
}

/// Forms a group on one node, and stops it. Returns the options without initial members, with
/// which it may grow.
pub fn form_alone(node: &Node, options: GroupOptions) -> GroupOptions {
    let initial_members = members_of(std::slice::from_ref(node));
    let alone = GroupOptions { initial_members, ..options.clone() };
    let group = node.start_group(alone, recorder(Behaviour::default()).0).expect("it starts");
    group.wait_ready(TIMEOUT).wait().expect("the group forms");
    group.stop().wait().expect("the group stops");
    GroupOptions { initial_members: Vec::new(), ..options }
}

/// Like [`cluster_with`] for one node, but its group accepts more members.
pub fn cluster_to_grow(
    folder: &Folder,
    behaviour: Behaviour,
    options: impl Fn(GroupOptions) -> GroupOptions,
) -> Vec<Member> {
    let node = Node::open(node_options(folder, 1)).expect("the node opens");
    let options = form_alone(&node, options(group_options(&[])));
    let member = start(node, options, behaviour);
    member.group.wait_ready(TIMEOUT).wait().expect("the group starts again");
    vec![member]
}

/// Opens a node, for the first time or again, and starts its group without initial members.
pub fn reopen(
    folder: &Folder,
    node_id: u64,
    options: GroupOptions,
    behaviour: Behaviour,
) -> Member {
    let node = Node::open(node_options(folder, node_id)).expect("the node opens");
    start(node, GroupOptions { initial_members: Vec::new(), ..options }, behaviour)
}

pub fn start(node: Node, options: GroupOptions, behaviour: Behaviour) -> Member {
    let (machine, probe) = recorder(behaviour);
    let group = node.start_group(options, machine).expect("the group starts");
    Member { node, group, probe }
}

/// Changes the options so that the group takes snapshots only on request, and then keeps no
/// older log entries.
pub fn keeping_nothing(options: GroupOptions) -> GroupOptions {
    GroupOptions { snapshot_entries: 0, snapshot_log_bytes: 0, retained_entries: 0, ..options }
}

pub fn group_options(initial_members: &[InitialMember]) -> GroupOptions {
    GroupOptions {
        group_id: 1,
        initial_members: initial_members.to_vec(),
        proposal_timeout_ms: 50_000,
        ..GroupOptions::default()
    }
}

pub fn members_of(nodes: &[Node]) -> Vec<InitialMember> {
    nodes
        .iter()
        .map(|node| {
            let status = node.status().expect("an open node has a status");
            InitialMember { node_id: status.node_id, address: status.address }
        })
        .collect()
}

pub fn leader(members: &[Member]) -> usize {
    eventually("the election of a leader", || {
        members.iter().position(|member| {
            member.group.status().is_ok_and(|status| status.role == Role::Leader)
        })
    })
}

/// Waits until two members have the same state.
pub fn same_texts(behind: &Probe, ahead: &Probe) {
    eventually("the same state on both members", || {
        (behind.texts() == ahead.texts()).then_some(())
    });
}

/// Blocks the event loop of a node in the state machine of a new group 2, until the result is
/// dropped. The node cannot close before that.
pub fn freeze(node: &Node) -> mpsc::Sender<()> {
    let (thaw, thawed) = mpsc::channel::<()>();
    let block: Hook = Box::new(move || {
        let _ = thawed.recv();
        Ok(())
    });
    let behaviour = Behaviour { quick: true, before_apply: Some(block), ..Behaviour::default() };
    let alone = group_options(&members_of(std::slice::from_ref(node)));
    let options = GroupOptions { group_id: 2, ..alone };
    let group = node.start_group(options, recorder(behaviour).0).expect("the group starts");
    group.wait_ready(TIMEOUT).wait().expect("it needs no other node");
    group.propose(b"freeze").on_complete(callback().0).expect("it is proposed");
    thaw
}

/// Copies the regular files and the folders in a folder.
pub fn copy_tree(from: &std::path::Path, to: &std::path::Path) -> std::io::Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        match entry.file_type()? {
            kind if kind.is_dir() => copy_tree(&entry.path(), &to.join(entry.file_name()))?,
            kind if kind.is_file() => {
                std::fs::copy(entry.path(), to.join(entry.file_name()))?;
            }
            _ => {}
        }
    }
    Ok(())
}

pub trait Messages {
    fn messages(&self) -> Vec<String>;
}

impl Messages for libraft::Health {
    fn messages(&self) -> Vec<String> {
        self.problems.iter().map(|problem| problem.message.clone()).collect()
    }
}

/// Waits until the node reports a problem of this kind.
pub fn await_problem(node: &libraft::Node, kind: libraft::ProblemKind) -> libraft::Problem {
    let find = || node.health().unwrap().problems.into_iter().find(|problem| problem.kind == kind);
    eventually(kind.sentence(), find)
}

/// Recovers the stopped node with these options as the single survivor.
pub fn recover(options: &NodeOptions, lost: &[u64]) {
    let inventory = libraft::stopped::inventory(options).unwrap();
    let plan = libraft::stopped::plan(&[inventory], lost).unwrap();
    libraft::stopped::apply(options, &plan).unwrap();
}
