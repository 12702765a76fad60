//! Shared by the multi-process tests: member processes, the check of their entries, and ways to
//! observe a process from outside.

use std::path::{Path, PathBuf};

pub mod allocated;
pub mod attacker;
pub mod c_program;
mod cargo;
pub mod check;
pub mod cluster;
pub mod counter;
pub mod disks;
pub mod failing_calls;
pub mod isolation;
pub mod machine;
pub mod order;
pub mod random;
pub mod shortages;
pub mod tmpfs;
pub mod trace;

/// An empty folder below `parent` for a test of this process.
pub fn fresh_directory(parent: &str, name: &str) -> PathBuf {
    let directory = Path::new(parent).join(format!("{name}-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&directory);
    std::fs::create_dir_all(&directory).expect("the test's directory can be made");
    directory
}

/// The time of a clock that all processes of this host share.
pub fn monotonic_ms() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call writes only to `time`.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &mut time) };
    time.tv_sec as u64 * 1000 + time.tv_nsec as u64 / 1_000_000
}

/// A number from `/proc/<id>/status`: bytes in KiB, or a mask in hexadecimal.
pub fn process_status(id: u32, name: &str) -> u64 {
    let text = std::fs::read_to_string(format!("/proc/{id}/status")).expect("the process runs");
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let value = line.unwrap_or_else(|| panic!("/proc/{id}/status has no {name}")).trim();
    let number = match value.strip_suffix(" kB") {
        Some(kib) => kib.parse().ok(),
        None => u64::from_str_radix(value, 16).ok(),
    };
    number.unwrap_or_else(|| panic!("{name} in /proc/{id}/status is '{value}'"))
}
