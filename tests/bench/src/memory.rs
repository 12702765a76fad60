//! The memory of a process, according to the kernel.

use std::fs;

use crate::Outcome;

/// A figure of a process's memory, such as `VmRSS:`.
pub fn memory_bytes(process_id: u32, name: &str) -> Outcome<f64> {
    let status = fs::read_to_string(format!("/proc/{process_id}/status"))?;
    let kib = status.lines().find_map(|line| line.strip_prefix(name)?.strip_suffix("kB"));
    Ok(kib.ok_or(format!("/proc has no {name}"))?.trim().parse::<f64>()? * 1024.0)
}
