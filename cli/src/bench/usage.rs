//! What the members have used, according to the kernel.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::result::CliResult;

/// The unit of the counters in `/sys/dev/block`, whatever the device.
const SECTOR_BYTES: f64 = 512.0;

pub struct Usage {
    /// User and system time.
    pub cpu_seconds: f64,
    /// What the processes caused to be written. `None` if the kernel does not account for I/O.
    pub written_bytes: Option<f64>,
    /// What the device has written, for any process. `None` if the file system names no device.
    pub device_bytes: Option<f64>,
}

impl Usage {
    /// The totals of these processes so far, and of the device that holds `directory`.
    pub fn of(process_ids: &[u32], directory: &Path) -> CliResult<Usage> {
        let cpu_seconds: Option<f64> = process_ids.iter().copied().map(cpu_seconds).sum();
        Ok(Usage {
            cpu_seconds: cpu_seconds.ok_or("cannot read the CPU time of a member in /proc")?,
            written_bytes: process_ids.iter().copied().map(written_bytes).sum(),
            device_bytes: device_bytes(directory),
        })
    }

    pub fn since(&self, before: &Usage) -> Usage {
        let growth = |now: Option<f64>, before: Option<f64>| Some(now? - before?);
        Usage {
            cpu_seconds: self.cpu_seconds - before.cpu_seconds,
            written_bytes: growth(self.written_bytes, before.written_bytes),
            device_bytes: growth(self.device_bytes, before.device_bytes),
        }
    }
}

fn cpu_seconds(process_id: u32) -> Option<f64> {
    let stat = fs::read_to_string(format!("/proc/{process_id}/stat")).ok()?;
    // `utime` and `stime` are fields 14 and 15. The second is the name, which may contain spaces.
    let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    let ticks: Option<f64> = times.map(|ticks| ticks.parse::<f64>().ok()).sum();
    // SAFETY: a call without pointers.
    Some(ticks? / unsafe { libc::sysconf(libc::_SC_CLK_TCK) } as f64)
}

fn written_bytes(process_id: u32) -> Option<f64> {
    let io = fs::read_to_string(format!("/proc/{process_id}/io")).ok()?;
    let field = |name| io.lines().find_map(|line| line.strip_prefix(name)?.parse::<f64>().ok());
    // Pages that were deleted before they were written back never reached the disk.
    Some(field("write_bytes: ")? - field("cancelled_write_bytes: ")?)
}

fn device_bytes(directory: &Path) -> Option<f64> {
    let device = fs::metadata(directory).ok()?.dev();
    let major = libc::major(device);
    let minor = libc::minor(device);
    let stat = fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/stat")).ok()?;
    Some(stat.split_whitespace().nth(6)?.parse::<f64>().ok()? * SECTOR_BYTES)
}
