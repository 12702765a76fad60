//! A state reaches a new member although both sides are killed repeatedly. Each transfer resumes
//! where the previous one stopped.
//!
//! `LIBRAFT_KILLED_MIB` (192) is the size of the state, `LIBRAFT_KILLS` (4) how often a member is
//! killed, and `LIBRAFT_KILLED_BYTES_PER_SECOND` (0, no limit) the leader's send rate.

#[path = "../../../core/tests/support/proxy.rs"]
#[allow(dead_code)]
mod proxy;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use libraft_tests::process::Process;
use libraft_tests::random::Random;
use proxy::Proxy;

const TIMEOUT: Duration = Duration::from_secs(300);
/// The allowed cost of one interruption: a block, plus what the system had buffered. Much more is
/// resent if either side forgets what has arrived.
const LOST_BYTES_MAX: u64 = 20 << 20;

fn number(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().expect("it is a number"))
}

fn address(number: u64) -> String {
    let process = std::process::id();
    format!("127.{}.{}.{number}:7002", 1 + (process >> 8) % 250, process & 255)
}

struct Members<'a> {
    directory: &'a Path,
    state_bytes: u64,
    bytes_per_second: u64,
}

impl Members<'_> {
    fn start(&self, node_id: u64) -> Process {
        let directory = self.directory.join(format!("node-{node_id}"));
        let (bytes, how, limit) = match node_id {
            1 if directory.exists() => (self.state_bytes, "again", self.bytes_per_second),
            1 => (self.state_bytes, "first", self.bytes_per_second),
            _ => (0, "joins", 0),
        };
        let directory = directory.display().to_string();
        // The new member is reached through the proxy, which counts the bytes.
        let advertised = if node_id == 1 { address(1) } else { address(3) };
        let (node_id, listens, how) = (node_id.to_string(), address(node_id), how.to_string());
        let arguments =
            [node_id, directory, bytes.to_string(), how, listens, advertised, limit.to_string()];
        let mut process = Process::start(env!("CARGO_BIN_EXE_stream_member"), &arguments);
        let line = process.read_line(TIMEOUT).expect("the member opens");
        assert!(!line.starts_with("failed"), "{line}");
        process
    }
}

#[test]
fn a_state_arrives_although_both_sides_are_killed_and_little_is_sent_twice() {
    let state_bytes = number("LIBRAFT_KILLED_MIB", 192) << 20;
    let kills = number("LIBRAFT_KILLS", 4);
    let bytes_per_second = number("LIBRAFT_KILLED_BYTES_PER_SECOND", 0);
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR"))
        .join(format!("snapshot-kills-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&directory);
    std::fs::create_dir_all(&directory).expect("the test's directory can be made");

    let members = Members { directory: &directory, state_bytes, bytes_per_second };
    let proxy = Proxy::start(&address(3), &address(2), 0, usize::MAX);
    let (mut leader, mut joiner) = (members.start(1), members.start(2));
    assert!(leader.send_line(&format!("add 2={}", address(3))));
    let line = leader.read_line(TIMEOUT).expect("the leader adds the member");
    assert!(line.starts_with("added "), "{line}");

    let mut random = Random::new(state_bytes + kills);
    for kill in 0..kills {
        // In the last quarter of its part of the state, so that there is much to lose.
        let part = state_bytes / (kills + 1);
        let at = part * (kill + 1) - random.below(part / 4);
        let (mut before, mut since) = (0, Instant::now());
        while proxy.bytes() < at {
            if proxy.bytes() != before {
                (before, since) = (proxy.bytes(), Instant::now());
            }
            assert!(since.elapsed() < TIMEOUT, "nothing moves after {before} bytes");
            std::thread::sleep(Duration::from_millis(1));
        }
        if kill % 2 == 0 {
            drop(leader);
            leader = members.start(1);
        } else {
            drop(joiner);
            joiner = members.start(2);
        }
    }
    assert!(joiner.send_line("restored"));
    let patience =
        TIMEOUT + Duration::from_secs(state_bytes.checked_div(bytes_per_second).unwrap_or(0));
    let line = joiner.read_line(patience).expect("the state arrives");
    assert_eq!(line, format!("restored {state_bytes}"));
    let sent = proxy.bytes();
    println!("{kills} kills: {} of {} MiB sent", sent >> 20, state_bytes >> 20);
    assert!(
        sent < state_bytes + state_bytes / 100 + kills * LOST_BYTES_MAX,
        "{sent} bytes were sent"
    );
    drop((leader, joiner));
    let _ = std::fs::remove_dir_all(&directory);
}
