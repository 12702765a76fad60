//! The disk on which a benchmark runs.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::Instant;

use crate::result::CliResult;

const MIB: usize = 1 << 20;
/// How much is written between two syncs when the disk is measured.
const DISK_STEP_BYTES: usize = 16 * MIB;

/// The disk's sequential rate: writes about `bytes` to a new file, and syncs after each step.
pub fn disk_mib_per_second(directory: &Path, bytes: usize) -> CliResult<f64> {
    let path = directory.join("sequential");
    let buffer = vec![0x5a; DISK_STEP_BYTES];
    let steps = bytes.div_ceil(DISK_STEP_BYTES);
    let mut file = File::create(&path)?;
    // This also commits the deletion of earlier data, which is not to be measured.
    file.sync_all()?;
    let begun = Instant::now();
    for _ in 0..steps {
        file.write_all(&buffer)?;
        file.sync_data()?;
    }
    let seconds = begun.elapsed().as_secs_f64();
    fs::remove_file(path)?;
    Ok((steps * DISK_STEP_BYTES / MIB) as f64 / seconds)
}
