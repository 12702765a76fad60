//! `raftctl check-disk`: checks whether a disk is suitable for a log.

use std::ffi::CString;
use std::fs::{self, OpenOptions};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::json;

use crate::bench::Outcome;

/// How many writes are measured. Each is one block, as most writes of a log are.
const WRITES: usize = 400;
const BLOCK: [u8; 4096] = [0x5a; 4096];
/// No disk completes a durable write faster than this. A faster answer comes from a volatile cache.
const QUICKEST: Duration = Duration::from_micros(8);
/// Slower syncs make every client write slow.
const SLOW: Duration = Duration::from_millis(10);

/// Unsuitable file systems, by their magic number in `statfs(2)`, and the reason for each.
const UNFIT: [(i64, &str, &str); 8] = [
    (0x6969, "NFS", "a network file system"),
    (0xff53_4d42, "CIFS", "a network file system"),
    (0xfe53_4d42, "SMB2", "a network file system"),
    (0x517b, "SMB", "a network file system"),
    (0x00c3_6400, "Ceph", "a network file system"),
    (0x6573_5546, "FUSE", "a user-space file system, which may not honor fdatasync"),
    (0x0102_1994, "tmpfs", "memory, which is lost when the host restarts"),
    (0x0102_1997, "9P", "a file system of another host"),
];

pub fn check(directory: &Path, is_json: bool) -> Outcome<()> {
    let mut problems = Vec::new();
    let kind = file_system(directory)?;
    if let Some((_, name, what)) = UNFIT.iter().find(|(number, ..)| *number == kind) {
        problems.push(format!("this is {name}, {what}: a log needs a local disk"));
    }
    let cache = write_cache(directory);
    let times = measure(directory)?;
    let (median, worst) = (times[WRITES / 2], times[WRITES * 99 / 100]);
    if median < QUICKEST {
        problems.push(format!(
            "a write takes {} us: no disk is that quick. A power cut may lose what is acknowledged, unless the disk has a battery",
            median.as_micros()
        ));
    }
    if median > SLOW {
        problems.push(format!(
            "a write takes {} ms: every write of your users waits for that",
            median.as_millis()
        ));
    }
    if is_json {
        println!(
            "{}",
            json!({
                "write_p50_us": median.as_micros() as u64,
                "write_p99_us": worst.as_micros() as u64,
                "write_cache": cache,
                "problems": problems,
            })
        );
    } else {
        println!(
            "a write of 4 KiB with fdatasync: {} us, and 1% take {} us or more",
            median.as_micros(),
            worst.as_micros()
        );
        match cache.as_deref() {
            Some("write back") => {
                println!("the disk has a cache, which the system flushes with each fdatasync")
            }
            Some(_) => println!("the disk reports no volatile write cache"),
            None => {}
        }
        problems.iter().for_each(|problem| println!("! {problem}"));
    }
    match problems.len() {
        0 => Ok(()),
        _ => Err(format!("{} is not fit for a log", directory.display()).into()),
    }
}

/// Returns how long each write took, in ascending order.
fn measure(directory: &Path) -> Outcome<Vec<Duration>> {
    let path = directory.join(format!("raftctl-check-{}", std::process::id()));
    let file = OpenOptions::new().write(true).create_new(true).open(&path)?;
    // Unlinked now, so that nothing is left however this process exits.
    fs::remove_file(&path)?;
    // Preallocate the blocks, as a journal does.
    file.write_all_at(&vec![0; BLOCK.len() * WRITES], 0)?;
    file.sync_all()?;
    let mut times = Vec::with_capacity(WRITES);
    for number in 0..WRITES {
        let begun = Instant::now();
        file.write_all_at(&BLOCK, (number * BLOCK.len()) as u64)?;
        file.sync_data()?;
        times.push(begun.elapsed());
    }
    times.sort_unstable();
    Ok(times)
}

/// The magic number of a directory's file system.
pub fn file_system(directory: &Path) -> Outcome<i64> {
    let path = CString::new(directory.as_os_str().as_bytes())?;
    let mut found = std::mem::MaybeUninit::<libc::statfs>::uninit();
    // SAFETY: the path ends with a zero byte and `found` is valid for writing.
    if unsafe { libc::statfs(path.as_ptr(), found.as_mut_ptr()) } != 0 {
        let error = std::io::Error::last_os_error();
        return Err(format!("cannot inspect {}: {error}", directory.display()).into());
    }
    // SAFETY: `statfs` succeeded and filled it in.
    let found = unsafe { found.assume_init() };
    #[allow(clippy::unnecessary_cast)] // The type differs between systems.
    let number = found.f_type as i64;
    Ok(number)
}

/// The disk's cache mode according to the system: `write back` or `write through`.
fn write_cache(directory: &Path) -> Option<String> {
    let device = fs::metadata(directory).ok()?.dev();
    let (major, minor) = (libc::major(device), libc::minor(device));
    let block = format!("/sys/dev/block/{major}:{minor}");
    // A partition has no queue of its own, but its disk has.
    let places = [format!("{block}/queue/write_cache"), format!("{block}/../queue/write_cache")];
    let found = places.iter().find_map(|place| fs::read_to_string(place).ok())?;
    Some(found.trim().to_string())
}
