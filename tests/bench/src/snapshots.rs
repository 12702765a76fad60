//! `make bench-snapshots`: how quickly a state reaches a new member, how much is sent after a
//! small change, and what a backup costs. For comparison, it measures this host's loopback
//! device and disk.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use libraft::internals::disk::{DirectWriter, Disk, FileSystem, OpenMode};
use libraft::internals::snapshot::DirectoryStorage;
use libraft::machine::{
    AppliedEntry, Machine, MachineResult, OnDiskStateMachine, SnapshotReader, SnapshotWriter,
    StateMachine,
};
use libraft::{
    Backup, Change, Completion, Group, GroupEvent, GroupOptions, InitialMember, Node, NodeOptions,
    Storage,
};
use raftctl::bench::disk::disk_mib_per_second;
use raftctl::bench::figures::median;
use raftctl::bench::folder::Folder;
use raftctl::bench::histogram::Histogram;

use crate::Outcome;
use crate::memory::memory_bytes;

const MIB: usize = 1 << 20;
const PAGE_BYTES: usize = 4096;
const PATIENCE: Duration = Duration::from_secs(600);
const SNAPSHOTS_PER_SECOND: f64 = 100.0;
const IN_FLIGHT: usize = 256;
const TURNS: usize = 21;
const TURN_TIME: Duration = Duration::from_secs(1);
/// How long proposals are measured while nothing else happens.
const QUIET_TIME: Duration = Duration::from_secs(5);

pub fn run(directory: &Path, state_mib: u64) -> Outcome<()> {
    let folder = Folder::on_disk(directory)?;
    let state_bytes = state_mib as usize * MIB;
    let loopback = loopback_mib_s(state_bytes)?;
    let disk = disk_mib_per_second(folder.path(), state_bytes)?;
    let floor = loopback.min(disk);
    println!(
        "a state of {state_mib} MiB in memory; loopback {loopback:.0} MiB/s, disk {disk:.0} MiB/s"
    );

    let relay = Relay::start()?;
    let leader = Member::open(folder.path(), 1, state_bytes, None)?;
    leader.change_page(0)?;
    leader.take_snapshot()?;

    let proposer = Proposer::start(&leader.group);
    thread::sleep(QUIET_TIME);
    println!("small proposals without a transfer: {}", proposer.stop()?);
    join(&leader, folder.path(), 2, state_bytes, floor, 0)?;
    join(&leader, folder.path(), 3, state_bytes, floor, 50)?;

    // Node 4 is down while the state changes, and the leader compacts the log.
    let mut away = Member::open(folder.path(), 4, state_bytes, Some(&relay))?;
    leader.add(4, &relay.address)?;
    away.wait_ready()?;
    let pages = (state_bytes / PAGE_BYTES) as u64;
    let one_percent = (pages / 100).max(1);
    let changes: [(&str, Vec<u64>); 3] = [
        ("one page changed", vec![1]),
        ("1% changed in one place", (pages / 2..pages / 2 + one_percent).collect()),
        ("1% of the pages changed, anywhere", (0..one_percent).map(|i| i * 100 % pages).collect()),
    ];
    for (what, changed) in changes {
        // While a member receives a snapshot, the leader retains the log after it. The next
        // snapshot releases it.
        leader.take_snapshot()?;
        away.node.close().wait()?;
        for page in &changed {
            leader.change_page(*page)?;
        }
        leader.take_snapshot()?;
        let before = relay.bytes.load(Ordering::Relaxed);
        away = Member::open(folder.path(), 4, state_bytes, Some(&relay))?;
        away.wait_ready()?;
        let sent = relay.bytes.load(Ordering::Relaxed) - before;
        let share = sent as f64 * 100.0 / state_bytes as f64;
        println!("{what}: {:.1} MiB sent, {share:.1}%", sent as f64 / MIB as f64);
    }

    compare_with_metadata_snapshots(&leader.node)?;

    let disk = Arc::new(FileSystem::new(folder.path().join("archive")));
    let archive: Arc<dyn Storage> = Arc::new(DirectoryStorage::open(disk, 0)?);
    for what in ["first backup", "backup of an unchanged state"] {
        let begun = Instant::now();
        let backup = leader.back_up(&archive)?;
        let written = backup.written_bytes as f64 / MIB as f64;
        let seconds = begun.elapsed();
        println!("{what}: {written:.1} MiB written, {:.2} s", seconds.as_secs_f64());
    }
    Ok(())
}

/// For `make bench-interfaces`: a transfer of a random state, and a backup of half as much text,
/// each as a multiple of the time of a direct write and sync of its size.
pub fn run_briefly(directory: &Path, state_mib: u64) -> Outcome<()> {
    let show = |what: &str, mib: u64, time: Duration, folder: &Path| -> Outcome<()> {
        let floors: Outcome<_> = (0..3).map(|_| direct_write_seconds(folder, mib)).collect();
        let seconds = time.as_secs_f64();
        println!("{what}, {mib} MiB: {seconds:.2} s ({:.1})", seconds / median(floors?));
        Ok(())
    };
    let state_bytes = state_mib as usize * MIB;
    {
        let folder = Folder::on_disk(directory)?;
        let leader = Member::with_state(folder.path(), 1, Pages::new(state_bytes), None)?;
        leader.change_page(0)?;
        leader.take_snapshot()?;
        let member = Member::open(folder.path(), 2, 0, None)?;
        let begun = Instant::now();
        leader.add(2, &member.address)?;
        member.wait_ready()?;
        let restored = begun.elapsed();
        let arrived = *member.times.first_restore.get().ok_or("no snapshot was sent")? - begun;
        show("a snapshot is on the disk of a new member", state_mib, arrived, folder.path())?;
        show("that member has restored it", state_mib, restored, folder.path())?;
    }
    let folder = Folder::on_disk(directory)?;
    let leader = Member::with_state(folder.path(), 1, Pages::of_text(state_bytes / 2), None)?;
    leader.change_page(0)?;
    leader.take_snapshot()?;
    let archive: Arc<dyn Storage> = Arc::new(DirectoryStorage::at(folder.path().join("archive"))?);
    let begun = Instant::now();
    leader.back_up(&archive)?;
    show("a backup of text", state_mib / 2, begun.elapsed(), folder.path())
}

fn direct_write_seconds(folder: &Path, mib: u64) -> Outcome<f64> {
    let disk = FileSystem::new(folder.to_path_buf());
    let path = Path::new("direct");
    let file = disk.open(path, OpenMode::CreateNew)?;
    // This also commits the deletion of earlier data, which is not to be measured.
    file.sync()?;
    let mut writer = DirectWriter::default();
    writer.attach(&disk, path, &*file);
    let part = vec![0x5a; MIB];
    let begun = Instant::now();
    writer.write(&*file, (0..mib).map(|_| &part[..]), mib as usize * MIB, 0)?;
    file.sync()?;
    let seconds = begun.elapsed().as_secs_f64();
    disk.delete(path)?;
    Ok(seconds)
}

/// Measures the cost of snapshots for an on-disk state machine that syncs its own state, where they
/// only allow log compaction.
fn compare_with_metadata_snapshots(node: &Node) -> Outcome<()> {
    let start = |group_id, snapshot_entries| -> Outcome<Group> {
        let status = node.status()?;
        let own = InitialMember { node_id: status.node_id, address: status.address };
        let options = GroupOptions {
            group_id,
            initial_members: vec![own],
            snapshot_entries,
            ..GroupOptions::default()
        };
        let group = node.start_group(options, Machine::on_disk(Durable))?;
        group.wait_ready(PATIENCE).wait()?;
        Ok(group)
    };
    let without = start(2, 0)?;
    // The first measurement is slow: the files of the journal are still being filled.
    proposals_per_second(&without)?;
    let per_second = proposals_per_second(&without)?;
    let with = start(3, (per_second / SNAPSHOTS_PER_SECOND).max(1.0) as u64)?;
    let taken = Arc::new(AtomicU64::new(0));
    let count = taken.clone();
    with.set_listener(Some(Box::new(move |event| {
        if let GroupEvent::SnapshotTaken { .. } = event {
            count.fetch_add(1, Ordering::Relaxed);
        }
    })))?;
    // Alternate, since other programs use the host too.
    let mut rates = [Vec::new(), Vec::new()];
    let begun = taken.load(Ordering::Relaxed);
    for _ in 0..TURNS {
        rates[0].push(proposals_per_second(&without)?);
        rates[1].push(proposals_per_second(&with)?);
    }
    let snapshots =
        (taken.load(Ordering::Relaxed) - begun) as f64 / (TURNS as f64 * TURN_TIME.as_secs_f64());
    // The speed of the host drifts by more than the difference, so each turn is compared with
    // the previous one.
    let ratios = rates[0].iter().zip(&rates[1]).map(|(without, with)| with / without).collect();
    let [without, with, ratio] = [rates[0].clone(), rates[1].clone(), ratios].map(median);
    println!(
        "{snapshots:.0} snapshots of metadata per second: {with:.0} proposals/s, without them {without:.0}, {:+.1}%",
        (ratio - 1.0) * 100.0
    );
    Ok(())
}

fn proposals_per_second(group: &Group) -> Outcome<f64> {
    let (sender, done) = mpsc::channel();
    let propose = || {
        let sender = sender.clone();
        group.propose(b"0123456789abcdef").on_complete_quick(move |result| {
            let _ = sender.send(result);
        })
    };
    for _ in 0..IN_FLIGHT {
        propose()?;
    }
    let begun = Instant::now();
    let mut count = 0;
    while begun.elapsed() < TURN_TIME {
        done.recv()??;
        count += 1;
        propose()?;
    }
    let seconds = begun.elapsed().as_secs_f64();
    for _ in 0..IN_FLIGHT {
        done.recv()??;
    }
    Ok(f64::from(count) / seconds)
}

/// An on-disk state machine whose state is durable immediately, because it has none.
struct Durable;

impl OnDiskStateMachine for Durable {
    type Snapshot = Vec<u8>;

    fn open(&mut self) -> MachineResult<u64> {
        Ok(0)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn sync(&mut self) -> MachineResult<()> {
        Ok(())
    }

    fn prepare_snapshot(&mut self) -> MachineResult<Vec<u8>> {
        Ok(Vec::new())
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

/// A new member joins during sequential small proposals. `limit_mib_s` is 0 for no limit.
fn join(
    leader: &Member,
    folder: &Path,
    node_id: u64,
    state_bytes: usize,
    floor: f64,
    limit_mib_s: u64,
) -> Outcome<()> {
    leader.node.limit_snapshots(limit_mib_s * MIB as u64, 0);
    let term = leader.group.status()?.term;
    let member = Member::open(folder, node_id, state_bytes, None)?;
    let proposer = Proposer::start(&leader.group);
    leader.times.saving_ns.store(0, Ordering::Relaxed);
    let begun = Instant::now();
    let (joined, growth_kib) = with_memory_growth_kib(|| {
        leader.add(node_id, &member.address).and_then(|()| member.wait_ready())
    })?;
    let ready = begun.elapsed();
    let latencies = proposer.stop()?;
    joined?;
    // The restore begins when the snapshot is verified and durable.
    let arrived = *member.times.first_restore.get().ok_or("the member got no snapshot")? - begun;
    let limit =
        if limit_mib_s > 0 { format!(", at most {limit_mib_s} MiB/s") } else { String::new() };
    println!("a new member joins{limit}:");
    for (what, time) in
        [("the snapshot is on its disk", arrived), ("its machine has restored it", ready)]
    {
        let seconds = time.as_secs_f64();
        let speed = state_bytes as f64 / MIB as f64 / seconds;
        let share = speed * 100.0 / floor;
        println!(
            "  {what}: {seconds:.1} s, {speed:.0} MiB/s, {share:.0}% of the slower of loopback and disk"
        );
    }
    let elections = leader.group.status()?.term - term;
    println!("  small proposals meanwhile: {latencies}; {elections} elections");
    println!(
        "  the leader's machine stood still for a save: {} ms; both sides together grew by {} MiB",
        leader.times.saving_ns.load(Ordering::Relaxed) / 1_000_000,
        growth_kib >> 10
    );
    leader.remove(node_id)?;
    member.node.close().wait()?;
    Ok(())
}

/// Runs `work`, and also returns the peak growth of this process's resident memory meanwhile.
fn with_memory_growth_kib<T>(work: impl FnOnce() -> T) -> Outcome<(T, u64)> {
    let peak_kib = || memory_bytes(std::process::id(), "VmHWM:").map(|bytes| bytes as u64 / 1024);
    // This resets the peak to the current resident size.
    std::fs::write("/proc/self/clear_refs", "5")
        .map_err(|error| format!("cannot write /proc/self/clear_refs: {error}"))?;
    let before = peak_kib()?;
    let result = work();
    Ok((result, peak_kib()?.saturating_sub(before)))
}

/// Makes sequential small proposals, and records their latencies.
struct Proposer {
    is_over: Arc<AtomicBool>,
    thread: thread::JoinHandle<Histogram>,
}

impl Proposer {
    fn start(group: &Group) -> Proposer {
        let is_over = Arc::new(AtomicBool::new(false));
        let group = group.clone();
        let over = is_over.clone();
        let thread = thread::spawn(move || {
            let mut latencies = Histogram::default();
            while !over.load(Ordering::Relaxed) {
                let begun = Instant::now();
                if propose(&group, &[]).is_ok() {
                    latencies.record(begun.elapsed().as_nanos() as u64);
                }
            }
            latencies
        });
        Proposer { is_over, thread }
    }

    /// Returns the latencies as text.
    fn stop(self) -> Outcome<String> {
        self.is_over.store(true, Ordering::Relaxed);
        let latencies = self.thread.join().map_err(|_| "the proposer panicked")?;
        let p99 = latencies.quantile_us(0.99);
        let longest = latencies.quantile_us(1.0);
        Ok(format!("p99 {:.1} ms, longest {:.1} ms", p99 / 1000.0, longest / 1000.0))
    }
}

/// A node with its group.
struct Member {
    node: Node,
    group: Group,
    address: String,
    times: Arc<MachineTimes>,
}

impl Member {
    /// Opens a node. The first one forms the group, and the others wait to be added.
    fn open(
        folder: &Path,
        node_id: u64,
        state_bytes: usize,
        relay: Option<&Relay>,
    ) -> Outcome<Member> {
        // The others begin empty, as a new process does.
        let pages = Pages::new(if node_id == 1 { state_bytes } else { 0 });
        Member::with_state(folder, node_id, pages, relay)
    }

    fn with_state(
        folder: &Path,
        node_id: u64,
        pages: Pages,
        relay: Option<&Relay>,
    ) -> Outcome<Member> {
        let listen_address = address(node_id);
        let address = relay.map_or(&listen_address, |relay| &relay.address).clone();
        if let Some(relay) = relay {
            relay.set_target(&listen_address)?;
        }
        let node = Node::open(NodeOptions {
            cluster: "bench".to_string(),
            node_id,
            directory: folder.join(format!("node-{node_id}")),
            listen_address,
            advertised_address: address.clone(),
            ..NodeOptions::default()
        })?;
        let own = InitialMember { node_id, address: address.clone() };
        let options = GroupOptions {
            group_id: 1,
            // Snapshots are taken only on request, and the log up to them is compacted immediately.
            snapshot_entries: 0,
            snapshot_log_bytes: 0,
            retained_entries: 0,
            ..GroupOptions::default()
        };
        if node_id == 1 {
            // A group of one grows only when it is started without initial members.
            let alone = GroupOptions { initial_members: vec![own], ..options.clone() };
            let formed = node.start_group(alone, Pages::new(0))?;
            formed.wait_ready(PATIENCE).wait()?;
            formed.stop().wait()?;
        }
        let times = pages.times.clone();
        let group = node.start_group(options, pages)?;
        if node_id == 1 {
            group.wait_ready(PATIENCE).wait()?;
        }
        Ok(Member { node, group, address, times })
    }

    fn wait_ready(&self) -> Outcome<()> {
        Ok(self.group.wait_ready(PATIENCE).wait()?)
    }

    fn change_page(&self, page: u64) -> Outcome<()> {
        propose(&self.group, &page.to_le_bytes()).map(drop)
    }

    fn take_snapshot(&self) -> Outcome<()> {
        Ok(self.group.take_snapshot().wait().map(drop)?)
    }

    fn add(&self, node_id: u64, address: &str) -> Outcome<()> {
        let change = vec![Change::add_learner(node_id, address)];
        Ok(self.group.change_membership(change).wait().map(drop)?)
    }

    fn remove(&self, node_id: u64) -> Outcome<()> {
        let change = vec![Change::remove(node_id)];
        Ok(self.group.change_membership(change).wait().map(drop)?)
    }

    fn back_up(&self, archive: &Arc<dyn Storage>) -> Outcome<Backup> {
        Ok(self.group.backup(archive.clone()).wait()?)
    }
}

/// An entry with no page number changes nothing.
fn propose(group: &Group, page: &[u8]) -> Outcome<Completion> {
    let entry = [b"p", page].concat();
    Ok(group.propose(&entry).wait()?)
}

/// A state of pages with pseudorandom bytes, none of which repeats. An entry changes a page.
struct Pages {
    state: Vec<u8>,
    changes: u64,
    times: Arc<MachineTimes>,
}

#[derive(Default)]
struct MachineTimes {
    /// The total time spent saving snapshots, during which nothing is applied.
    saving_ns: AtomicU64,
    /// When it began to restore a snapshot for the first time.
    first_restore: OnceLock<Instant>,
}

impl Pages {
    fn new(bytes: usize) -> Pages {
        let mut pages = Pages { state: vec![0; bytes], changes: 0, times: Arc::default() };
        for page in 0..(bytes / PAGE_BYTES) as u64 {
            pages.fill(page, page);
        }
        pages
    }

    /// Words of a vocabulary of 4,096, in random order.
    fn of_text(bytes: usize) -> Pages {
        let mut pages = Pages::new(bytes);
        let letters = Vec::from_iter(pages.state.iter().take(8 << 12).map(|it| b'a' + it % 26));
        let words = letters.as_chunks::<8>().0;
        for place in pages.state.as_chunks_mut::<8>().0 {
            *place = words[u64::from_le_bytes(*place) as usize % words.len()];
            place[7] = b' ';
        }
        pages
    }

    fn fill(&mut self, page: u64, mut seed: u64) {
        let start = page as usize * PAGE_BYTES % self.state.len();
        for word in self.state[start..start + PAGE_BYTES].as_chunks_mut::<8>().0 {
            // SplitMix64.
            seed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let mut mixed = (seed ^ seed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
            word.copy_from_slice(&(mixed ^ mixed >> 31).to_le_bytes());
        }
    }
}

impl StateMachine for Pages {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        for entry in entries {
            if let Some(page) = entry.data.get(1..9).and_then(|page| page.try_into().ok()) {
                self.changes += 1;
                self.fill(u64::from_le_bytes(page), self.changes << 32);
            }
        }
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let begun = Instant::now();
        let saved = writer.write_all(&self.changes.to_le_bytes());
        let saved = saved.and_then(|()| writer.write_all(&self.state));
        self.times.saving_ns.fetch_add(begun.elapsed().as_nanos() as u64, Ordering::Relaxed);
        Ok(saved?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.times.first_restore.get_or_init(Instant::now);
        let mut changes = [0; 8];
        let read = reader.read_exact(&mut changes);
        self.changes = u64::from_le_bytes(changes);
        self.state = vec![0; reader.info().bytes as usize - changes.len()];
        Ok(read.and_then(|()| reader.read_exact(&mut self.state))?)
    }
}

/// Forwards connections to a node, and counts the bytes sent to it.
struct Relay {
    address: String,
    bytes: Arc<AtomicU64>,
    target: Arc<std::sync::Mutex<Option<SocketAddr>>>,
}

impl Relay {
    fn start() -> Outcome<Relay> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?.to_string();
        let relay = Relay { address, bytes: Arc::default(), target: Arc::default() };
        let bytes = relay.bytes.clone();
        let target = relay.target.clone();
        thread::spawn(move || {
            for inbound in listener.incoming().flatten() {
                let target = target.lock().map_or(None, |target| *target);
                let Some(Ok(outbound)) = target.map(TcpStream::connect) else { continue };
                // The threads end when one end closes its connection.
                if let (Ok(back), Ok(front)) = (outbound.try_clone(), inbound.try_clone()) {
                    let bytes = bytes.clone();
                    thread::spawn(move || pass(inbound, outbound, &bytes));
                    thread::spawn(move || pass(back, front, &AtomicU64::new(0)));
                }
            }
        });
        Ok(relay)
    }

    fn set_target(&self, address: &str) -> Outcome<()> {
        *self.target.lock().map_err(|_| "the relay panicked")? = Some(address.parse()?);
        Ok(())
    }
}

fn pass(mut from: TcpStream, mut to: TcpStream, bytes: &AtomicU64) {
    let mut buffer = vec![0; 256 << 10];
    while let Ok(read) = from.read(&mut buffer) {
        if read == 0 || to.write_all(&buffer[..read]).is_err() {
            break;
        }
        bytes.fetch_add(read as u64, Ordering::Relaxed);
    }
    // They may be closed already.
    let _ = (from.shutdown(std::net::Shutdown::Both), to.shutdown(std::net::Shutdown::Both));
}

/// A loopback address that is unique to this process.
fn address(node_id: u64) -> String {
    let process = std::process::id();
    format!("127.{}.{}.{node_id}:7001", 1 + (process >> 8) % 250, process & 255)
}

fn loopback_mib_s(bytes: usize) -> Outcome<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut sender = TcpStream::connect(listener.local_addr()?)?;
    let (mut receiver, _) = listener.accept()?;
    let begun = Instant::now();
    let sending = thread::spawn(move || {
        let buffer = vec![7; MIB];
        (0..bytes / MIB).try_for_each(|_| sender.write_all(&buffer))
    });
    std::io::copy(&mut receiver, &mut std::io::sink())?;
    sending.join().map_err(|_| "the sender panicked")??;
    Ok(bytes as f64 / MIB as f64 / begun.elapsed().as_secs_f64())
}
