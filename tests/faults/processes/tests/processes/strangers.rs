//! Tests that a flood of unauthenticated connections leaks nothing in a node with TLS.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use libraft::internals::security::Security;
use libraft::{Credentials, Node, NodeOptions, generate_cluster_key};
use libraft_processes::allocated::{Counting, take_peak_bytes};
use libraft_processes::attacker::Attacker;
use libraft_processes::counter::node_options;
use libraft_processes::fresh_directory;
use libraft_processes::isolation::in_own_process;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

const SEGMENT_BYTES: u64 = 1 << 20;
const STRANGERS: usize = 5000;
/// More than a node's limit, so that it drops the oldest.
const AT_ONCE: usize = 240;
/// The table of connections stays at its largest size. A leak of 53 bytes per
/// connection exceeds this.
const KEPT_BYTES_MAX: usize = 256 << 10;

#[test]
fn memory_and_descriptors_come_back_after_a_flood() {
    in_own_process("strangers::memory_and_descriptors_come_back_after_a_flood", || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "strangers");
        let cluster_key = generate_cluster_key().unwrap();
        let options =
            NodeOptions { cluster_key, segment_bytes: SEGMENT_BYTES, ..node_options(&directory) };
        let node = Node::open(options).unwrap();
        // The buffer with which the log prepares its first three segments would hide a leak.
        until(|| {
            let bytes = node.status().unwrap().journal_bytes;
            (bytes >= 3 * SEGMENT_BYTES, format!("the journal has {bytes} bytes"))
        });
        let bytes = allocated_bytes();
        let sockets = open_sockets();

        flood(&node.status().unwrap().address);

        until(|| {
            let now = allocated_bytes();
            let open = open_sockets();
            let seen = format!("{bytes} bytes and {sockets} sockets before, {now} and {open} now");
            (now <= bytes + KEPT_BYTES_MAX && open <= sockets, seen)
        });
        node.close().wait().unwrap();
        let _ = std::fs::remove_dir_all(&directory);
    });
}

/// Waits for a condition, which also describes what it observed.
fn until(condition: impl Fn() -> (bool, String)) {
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let (holds, seen) = condition();
        if holds {
            return println!("{seen}");
        }
        assert!(Instant::now() < deadline, "{seen}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// The clients stay silent, begin a handshake, or send garbage. Returns when the node has
/// dropped them all.
fn flood(address: &str) {
    let credentials = Credentials::ClusterKey(generate_cluster_key().unwrap());
    let session = Security::new(&credentials, "", "tests", 2).unwrap().dialed().unwrap();
    let hello = session.to_send();
    let kinds = [&[], hello, &hello[..hello.len() / 2], &[7; 9000]];
    let mut open = VecDeque::new();
    for bytes in kinds.iter().cycle().take(STRANGERS) {
        let mut stranger = Attacker::connect(address);
        stranger.send(bytes);
        open.push_back(stranger);
        if open.len() == AT_ONCE {
            open.pop_front().unwrap().is_dropped("the oldest stranger");
        }
    }
    for stranger in open {
        stranger.is_dropped("one of the last strangers");
    }
}

/// Files do not count: the log opens some in the background.
fn open_sockets() -> usize {
    let descriptors = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
    let targets = descriptors.filter_map(|entry| entry.path().read_link().ok());
    targets.filter(|target| target.to_string_lossy().starts_with("socket:")).count()
}

fn allocated_bytes() -> usize {
    // Resets the peak to the current allocation.
    take_peak_bytes();
    take_peak_bytes()
}
