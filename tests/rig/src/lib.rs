//! The rig for clusters of processes, shared by the tests, the demo and the benchmarks.
//!
//! The rig owns processes, ports and log files. Its user supplies the command that runs a node, and
//! speaks that program's protocol. See docs/internals/testing.md.

pub mod bench;
mod cluster;
mod port;
mod process;

use std::time::{Duration, Instant};

pub use cluster::{Cluster, log_tail};
pub use port::Port;
pub use process::{Process, die_with_parent, dies_with_parent};

/// How long an expected event may take. This is generous, because the host may be busy.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Calls `attempt` every `interval` until it succeeds. After `timeout`, returns its last error.
pub fn poll<T, E>(
    timeout: Duration,
    interval: Duration,
    mut attempt: impl FnMut() -> Result<T, E>,
) -> Result<T, E> {
    let started = Instant::now();
    loop {
        match attempt() {
            Err(_) if started.elapsed() < timeout => std::thread::sleep(interval),
            result => return result,
        }
    }
}
