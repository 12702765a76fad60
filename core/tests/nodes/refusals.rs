//! Entries that `apply` refuses.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use libraft::machine::{
    AppliedEntry, EntryResult, MachineResult, Refusal, SnapshotReader, SnapshotWriter,
};
use libraft::{Code, ErrorKind, Machine, Outcome, StateMachine};

use crate::clients::{alone, serving};
use crate::support::*;

/// Refuses the entries that begin with `!`, with the rest as the message. Counts all.
struct Refusing(Arc<AtomicU64>);

impl StateMachine<EntryResult> for Refusing {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<EntryResult>> {
        self.0.fetch_add(entries.len() as u64, Ordering::Relaxed);
        let result = |entry: &AppliedEntry| match entry.data.strip_prefix(b"!") {
            Some(message) => Err(Refusal::new(String::from_utf8_lossy(message))),
            None => Ok(entry.data.clone()),
        };
        Ok(entries.iter().map(result).collect())
    }

    fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(())
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

#[test]
fn a_refusal_reaches_a_member_and_a_client_once_and_fails_no_other_entry() {
    let folder = Folder::new();
    let node = serving(&folder, 1);
    let applied = Arc::new(AtomicU64::new(0));
    let machine = Machine::in_memory(Refusing(applied.clone()));
    let group = node.start_group(alone(&node, 1), machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    let client = libraft::Client::connect([folder.address(1)], "").unwrap();

    let mut batch = group.propose_batch(["before", "!no funds", "after"]).wait().unwrap();
    for refused in [
        batch.remove(1),
        group.propose("!no funds").wait(),
        client.propose(1, "!no funds").timeout(TIMEOUT).wait(),
    ] {
        let error = refused.unwrap_err();
        assert_eq!((error.code, error.outcome), (Code::EntryRefused, Outcome::Applied));
        assert_eq!((error.kind(), error.retriable()), (ErrorKind::Refused, false));
        assert_eq!(error.message, "no funds");
    }
    assert_eq!(Vec::from_iter(batch.into_iter().map(|it| it.unwrap().result)), ["before", "after"]);
    assert_eq!(applied.load(Ordering::Relaxed), 5);

    let long = client.propose(1, format!("!{}", "€".repeat(2_000))).timeout(TIMEOUT).wait();
    assert_eq!(long.unwrap_err().message, "€".repeat(Refusal::MESSAGE_BYTES_MAX / 3));
    let last = client.propose(1, "last").timeout(TIMEOUT).wait().unwrap();
    assert_eq!((last.index, last.term), (status(&group).last_index, status(&group).term));
}
