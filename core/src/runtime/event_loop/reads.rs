//! Reads entries for a lagging follower or state machine, on a background thread, since the disk
//! may be slow.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raft::eraftpb::Entry;

use crate::log::{Log, LogId};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::{Lane, catch_panic};
use crate::types::error::Result;
use crate::types::ids::Index;

/// No read begins while the results in the inbox have this size. A read returns at least one entry,
/// so a loop that waits for a sync could otherwise find one of any size for each group.
const UNCLAIMED_BYTES_MAX: u64 = 16 << 20;

/// The bytes that were read, and that the event loop has yet to take.
#[derive(Clone, Default)]
pub struct UnclaimedReads(Arc<AtomicU64>);

impl UnclaimedReads {
    /// The result arrives as a command, and must then be claimed.
    pub fn begin(
        &self,
        node: &NodeHandle,
        log: &Log,
        key: GroupKey,
        log_id: LogId,
        (low, high, bytes_max): (Index, Index, u64),
    ) {
        let reader = log.reader(log_id);
        let inbox = node.inbox().clone();
        let unclaimed = self.clone();
        let lane = match node.checkpoint_store() {
            Some(_) if log.is_checkpointed(log_id, low) => Lane::StoreRead,
            _ => Lane::LogRead,
        };
        node.supervisor().run(lane, "a read of the log", move |_| {
            let read = || catch_panic("reading the log", || reader.read(low, high, bytes_max));
            // This fails only after close, when the result is no longer needed.
            let _ = inbox.command(match unclaimed.read(read) {
                Some(entries) => LoopCommand::EntriesRead { key, low, entries },
                None => LoopCommand::ReadPostponed { key, low, high, bytes_max },
            });
        });
    }

    /// `None` if the read must be postponed.
    fn read(&self, read: impl FnOnce() -> Result<Vec<Entry>>) -> Option<Result<Vec<Entry>>> {
        let entries = (self.0.load(Ordering::Relaxed) < UNCLAIMED_BYTES_MAX).then(read)?;
        self.0.fetch_add(data_bytes(&entries), Ordering::Relaxed);
        Some(entries)
    }

    pub fn claim(&self, entries: &Result<Vec<Entry>>) {
        let bytes = data_bytes(entries);
        let unclaimed_bytes = self.0.fetch_sub(bytes, Ordering::Relaxed);
        assert!(bytes <= unclaimed_bytes, "each read is claimed once");
    }
}

fn data_bytes(entries: &Result<Vec<Entry>>) -> u64 {
    entries.iter().flatten().map(|entry| entry.data.len() as u64).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_pause_until_the_event_loop_takes_a_result() {
        let unclaimed = UnclaimedReads::default();
        let entry = Entry { data: vec![0; 6 << 20].into(), ..Entry::default() };
        let read = || unclaimed.read(|| Ok(vec![entry.clone()]));
        let results: Vec<_> = (0..10).filter_map(|_| read()).collect();
        assert_eq!(results.len(), 3);
        unclaimed.claim(&results[0]);
        assert!(read().is_some() && read().is_none());
    }
}
