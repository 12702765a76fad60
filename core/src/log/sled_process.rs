//! Keeps a forked child away from sled, if an ancestor has used it.
//!
//! sled 0.34 has state for the whole process, which is private and cannot be reset:
//!
//! - All writes, and the scan at every opening, run on one thread pool, whatever the configuration.
//!   Its seven threads start once and never end. A child has none of them, but the pool still
//!   counts them as idle and starts no others, so the first job waits forever.
//! - Every batch holds one global lock, which stays locked in a child that is forked meanwhile.
//! - parking_lot's global table of waiters points into the stacks of the pool's threads, which the
//!   C library reuses for the child's threads.
//! - crossbeam-epoch's global collector frees nothing while a thread that was not copied is pinned,
//!   and would otherwise run the parent's deferred work in the child.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::os::fork::fork_generation;
use crate::types::error::{Code, Error, Result};

const UNUSED: u64 = u64::MAX;
/// The fork generation of the process that has used sled.
static OWNER: AtomicU64 = AtomicU64::new(UNUSED);

/// Fails with `Forked` if sled would hang in this process.
pub(crate) fn check_sled_usable() -> Result<()> {
    if [UNUSED, fork_generation()].contains(&OWNER.load(Ordering::SeqCst)) {
        return Ok(());
    }
    Err(Error::rejected(
        Code::Forked,
        "the process that this one was forked from had opened a node: fork before opening any, or \
         exec in the child",
    ))
}

/// Must precede the first call into sled. Children that are forked later cannot use sled.
pub(super) fn claim_sled() -> Result<()> {
    check_sled_usable()?;
    OWNER.store(fork_generation(), Ordering::SeqCst);
    Ok(())
}
