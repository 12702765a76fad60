//! A member whose state is the list of everything it has applied. It reads commands from
//! its standard input:
//!
//! - `put <text> <n>`: proposes the text, a space and n more bytes; prints
//!   `done <text> <index> <term> <ms>`, `rejected <text> <code>` or `unknown <text> <code>`.
//! - `dump`: after a linearizable read, prints `entry <text>` for each entry and then
//!   `end <count>`; or `failed <why>`.
//! - `status`: prints
//!   `status <role> <term> <leader> <first index> <last index> <applied index> <formation>`. The
//!   leader is 0 if it is unknown.
//! - `node`: prints
//!   `node <connected peers> <refused frames> <refused connections> <full> <failure> <memory>`. The
//!   failure is `-` or a code, and the memory is the peak allocation since the last `node`, in KiB.
//! - `client on`, `client off`: starts or stops a client that proposes continuously; prints
//!   `client`. The client prints `proposed <text>` before each proposal.
//! - `keys <keys>`: sets the cluster keys; prints `keys`.
//! - `health`: prints `health` and the problems of the node, if it has any.
//! - `snapshot`, `backup`: takes one; prints the command and `done`, `later` or the error.
//!
//! It reads these environment variables:
//!
//! - `LIST_MEMBER_SIGPIPE=default`: SIGPIPE kills it, as it does a C program.
//! - `LIST_MEMBER_KEY`: the cluster key.
//! - `LIST_MEMBER_JOINS`: it starts the group without initial members.
//! - `LIST_MEMBER_DEFECT`: its state machine fails on a poisoned entry.
//! - `LIST_MEMBER_COMPARES`: the members compare their states. With `differs`, its own differs.
//! - `LIST_MEMBER_MISCOUNTS`: its state machine returns wrong results.
//! - `LIST_MEMBER_SNAPSHOTS`: its `snapshot_directory`.
//! - `LIST_MEMBER_LOG`: it logs at level info to standard error.
//! - `LIST_MEMBER_KEEPS_LOG`: the size of its log never triggers a snapshot.
//! - `LIST_MEMBER_SMALL`: its journal and entry cache are small, it takes snapshots only on
//!   request, and it dials host names. Its health includes the first error that it has logged. It
//!   prints `again` whenever it retries to open its node.

use std::io::BufRead;
use std::path::PathBuf;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use libraft::logging::{LogLevel, LogRecord, set_log_listener};
use libraft::{
    Code, Credentials, DirectoryStorage, Error, Group, GroupOptions, InitialMember, Node,
    NodeOptions, Outcome,
};
use libraft_processes::allocated::{Counting, take_peak_bytes};
use libraft_processes::machine::{Applied, List};
use libraft_processes::monotonic_ms;

/// The time between two proposals of the client.
const CLIENT_INTERVAL: Duration = Duration::from_millis(10);

const OPEN_ATTEMPTS_MAX: u32 = 50_000;

static FIRST_ERROR: OnceLock<String> = OnceLock::new();

#[global_allocator]
static ALLOCATOR: Counting = Counting;

fn main() {
    if std::env::var_os("LIST_MEMBER_SIGPIPE").is_some_and(|action| action == "default") {
        // SAFETY: no handler is installed, and no other thread runs yet.
        unsafe { libc::signal(libc::SIGPIPE, libc::SIG_DFL) };
    }
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let Err(error) = run(&arguments) {
        println!("failed {error}");
        std::process::exit(1);
    }
}

/// Arguments: node id, directory, snapshot entries, quick (0 or 1), tick in milliseconds, then
/// `<id>=<address>` of all initial members.
fn run(arguments: &[String]) -> Result<(), Box<dyn std::error::Error>> {
    let [node_id, directory, snapshot_entries, quick, tick_ms, members @ ..] = arguments else {
        return Err("arguments are missing".into());
    };
    let node_id: u64 = node_id.parse()?;
    let mut initial_members = Vec::new();
    for member in members {
        let (id, address) = member.split_once('=').ok_or("a member is <id>=<address>")?;
        initial_members.push(InitialMember { node_id: id.parse()?, address: address.to_string() });
    }
    let own = initial_members.iter().find(|member| member.node_id == node_id);
    let listen_address = own.ok_or("this node is no initial member")?.address.clone();
    let is_set = |name: &str| std::env::var_os(name).is_some();
    if is_set("LIST_MEMBER_JOINS") {
        initial_members.clear();
    }
    let is_printed = is_set("LIST_MEMBER_LOG");
    let is_small = is_set("LIST_MEMBER_SMALL");
    if is_printed || is_small {
        let listen = move |record: &LogRecord| {
            if is_small && record.level == LogLevel::Error && !record.message.contains("is full") {
                FIRST_ERROR.get_or_init(|| format!("it has logged an error: {}", record.message));
            }
            if is_printed {
                // This panics on a full disk, as in many programs. The node must keep running.
                eprintln!("{:?} {}", record.level, record.message);
            }
        };
        set_log_listener(LogLevel::Info, Some(Arc::new(listen)))?;
    }
    let mut node_options = NodeOptions {
        cluster: "tests".to_string(),
        node_id,
        directory: PathBuf::from(directory),
        listen_address,
        cluster_key: std::env::var("LIST_MEMBER_KEY").unwrap_or_default(),
        tick_ms: tick_ms.parse()?,
        segment_bytes: 2 << 20,
        ..NodeOptions::default()
    };
    let mut group_options = GroupOptions {
        group_id: 7,
        initial_members,
        snapshot_entries: snapshot_entries.parse()?,
        retained_entries: 100,
        proposal_timeout_ms: 5_000,
        ..GroupOptions::default()
    };
    if is_set("LIST_MEMBER_KEEPS_LOG") {
        group_options.snapshot_log_bytes = 0;
    }
    if is_set("LIST_MEMBER_COMPARES") {
        group_options.state_comparison_interval_ms = 500;
    }
    if let Some(directory) = std::env::var_os("LIST_MEMBER_SNAPSHOTS") {
        node_options.snapshot_directory = PathBuf::from(directory).into();
    }
    if is_small {
        make_small(&mut node_options, &mut group_options);
    }
    let mut attempts = 0..if is_small { OPEN_ATTEMPTS_MAX } else { 0 };
    let node = loop {
        match Node::open(node_options.clone()) {
            Err(error) if is_temporary(&error) && attempts.next().is_some() => {
                println!("again");
                std::thread::sleep(Duration::from_millis(2));
            }
            opened => break opened?,
        }
    };
    let (mut list, applied) = List::new(quick == "1");
    list.is_defective = is_set("LIST_MEMBER_DEFECT");
    list.differs = std::env::var_os("LIST_MEMBER_COMPARES").is_some_and(|how| how == "differs");
    list.miscounts = is_set("LIST_MEMBER_MISCOUNTS");
    let group = node.start_group(group_options, list)?;
    println!("ready");
    serve(&node, &group, &applied, directory)?;
    Ok(node.close().wait()?)
}

fn make_small(node: &mut NodeOptions, group: &mut GroupOptions) {
    node.segment_bytes = 1 << 20;
    node.segments_max = 2;
    group.entry_cache_bytes = 1 << 16;
    group.snapshot_log_bytes = 0;
    group.retained_entries = 0;
    for member in &mut group.initial_members {
        member.address = member.address.replace("127.0.0.1", "localhost");
    }
}

/// An I/O error is not retriable by itself, but the tests inject only temporary ones.
fn is_temporary(error: &Error) -> bool {
    error.retriable() || error.code == Code::Io && error.message.contains("Input/output error")
}

fn print_outcome<T>(call: &str, result: Result<T, Error>) {
    match result {
        Ok(_) => println!("{call} done"),
        Err(error) if is_temporary(&error) => println!("{call} later"),
        Err(error) => println!("{call} {:?}: {error}", error.code),
    }
}

/// Runs commands until the standard input ends.
fn serve(
    node: &Node,
    group: &Group,
    applied: &Applied,
    directory: &str,
) -> Result<(), Box<dyn std::error::Error>> {
    let mut client: Option<Client> = None;
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        match line.split_once(' ') {
            Some(("put", what)) => {
                let (text, bytes) = what.split_once(' ').ok_or("a put is <text> <n>")?;
                put(group, text, bytes.parse()?);
            }
            Some(("client", state)) => {
                if let Some(client) = client.take() {
                    client.stop();
                }
                if state == "on" {
                    client = Some(Client::start(group.clone(), node.status()?.node_id));
                }
                println!("client");
            }
            Some(("keys", keys)) => {
                node.set_credentials(&Credentials::ClusterKey(keys.to_string()))?;
                println!("keys");
            }
            _ if line == "health" => {
                let problems = node.health()?.problems.into_iter();
                let mut problems = Vec::from_iter(problems.map(|problem| problem.message));
                problems.extend(FIRST_ERROR.get().cloned());
                println!("health {}", problems.join("; "));
            }
            _ if line == "snapshot" => print_outcome(&line, group.take_snapshot().wait()),
            _ if line == "backup" => {
                let archive = DirectoryStorage::at(format!("{directory}-archive"));
                print_outcome(&line, archive.and_then(|it| group.backup(Arc::new(it)).wait()));
            }
            _ if line == "dump" => dump(group, applied),
            _ if line == "status" => status(group),
            _ if line == "node" => node_status(node),
            _ => return Err(format!("'{line}' is not understood").into()),
        }
    }
    Ok(())
}

/// Proposes without waiting for answers, so that one slow proposal does not hide that the
/// group works again.
struct Client {
    running: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

impl Client {
    fn start(group: Group, node_id: u64) -> Client {
        let (running, stopped) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            while stopped.recv_timeout(CLIENT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let text = format!("at{}-{node_id}", monotonic_ms());
                println!("proposed {text}");
                put(&group, &text, 0);
            }
        });
        Client { running, thread }
    }

    fn stop(self) {
        drop(self.running);
        self.thread.join().expect("the client does not panic");
    }
}

fn put(group: &Group, text: &str, padding_bytes: usize) {
    let name = text.to_string();
    let accepted = group
        .propose(format!("{text} {}", " ".repeat(padding_bytes)).as_bytes())
        .on_complete(move |result| match result {
            Ok(done) => println!("done {name} {} {} {}", done.index, done.term, monotonic_ms()),
            Err(error) => print_failure(&name, &error),
        });
    if let Err(error) = accepted {
        print_failure(text, &error);
    }
}

fn print_failure(name: &str, error: &Error) {
    let word = if error.outcome == Outcome::Rejected { "rejected" } else { "unknown" };
    println!("{word} {name} {:?}", error.code);
}

fn dump(group: &Group, applied: &Applied) {
    let (sender, receiver) = mpsc::channel();
    let asked = group.read_index().on_complete(move |result| {
        let _ = sender.send(result);
    });
    let answer = asked.and_then(|()| {
        receiver.recv_timeout(Duration::from_secs(60)).unwrap_or_else(|_| {
            Err(Error::rejected(libraft::Code::Timeout, "the read did not complete"))
        })
    });
    if let Err(error) = answer {
        println!("failed {error}");
        return;
    }
    let entries = applied.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).clone();
    let mut text = String::new();
    for entry in &entries {
        let entry = String::from_utf8_lossy(entry);
        text.push_str(&format!("entry {}\n", entry.split(' ').next().unwrap_or_default()));
    }
    print!("{text}");
    println!("end {}", entries.len());
}

fn status(group: &Group) {
    match group.status() {
        Ok(status) => println!(
            "status {:?} {} {} {} {} {} {}",
            status.role,
            status.term,
            status.leader.map_or(0, |leader| leader.node_id),
            status.first_index,
            status.last_index,
            status.applied_index,
            status.formation
        ),
        Err(error) => println!("failed {error}"),
    }
}

fn node_status(node: &Node) {
    match node.status() {
        Ok(status) => println!(
            "node {} {} {} {} {} {}",
            status.connected_peers,
            status.refused_frames,
            status.refused_connections,
            status.full,
            status.failure.map_or("-".to_string(), |error| format!("{:?}", error.code)),
            take_peak_bytes() >> 10
        ),
        Err(error) => println!("failed {error}"),
    }
}
