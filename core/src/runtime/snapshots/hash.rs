//! Hashes a state machine's state, to compare it with those of other members.

use std::io::{self, Write};
use std::sync::Arc;

use super::saves::save;
use super::{MachineSnapshots, prepare, save_failed};
use crate::machine::lent::Lent;
use crate::machine::{MachineKind, MachineResult, Reply, Request, Saved, SnapshotWriter};
use crate::replica::StateHash;
use crate::runtime::calls::inbox::MachineAnswer;
use crate::runtime::machine::queue::MachineQueue;
use crate::runtime::supervisor::Lane;
use crate::types::error::Result;

#[derive(Default)]
struct StateHasher(blake3::Hasher);

impl StateHasher {
    fn finish(&self) -> StateHash {
        *self.0.finalize().as_bytes()
    }
}

impl Write for StateHasher {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SnapshotWriter for StateHasher {
    fn is_comparison(&self) -> bool {
        true
    }
}

impl MachineSnapshots {
    pub(in crate::runtime) fn hash_state(&self, queue: &Arc<MachineQueue>) {
        match queue.kind {
            MachineKind::InMemory => hash_exclusively(queue),
            MachineKind::Concurrent | MachineKind::OnDisk => self.hash_beside_apply(queue),
        }
    }

    fn hash_beside_apply(&self, queue: &Arc<MachineQueue>) {
        let supervisor = self.supervisor.clone();
        let submit = move |queue: Arc<MachineQueue>, prepared: Result<_>| {
            let label = format!("the state comparison of group {}", queue.group_id);
            supervisor.run(Lane::Save, label, move |job| {
                let result = prepared
                    .and_then(|prepared| save(job, StateHasher::default(), &queue, prepared))
                    .and_then(|(hasher, saved)| saved.map(|()| hasher.finish()));
                queue.notify_event_loop(MachineAnswer::StateHashed(result));
            });
        };
        prepare(queue, || None, submit);
    }
}

fn hash_exclusively(queue: &Arc<MachineQueue>) {
    let hasher = Lent::new(StateHasher::default());
    let for_program = hasher.share();
    let queue_of_reply = queue.clone();
    let reply = Reply::new(move |saved: MachineResult<Saved>| {
        let queue = queue_of_reply;
        let hasher = hasher.take_back();
        let saved = saved.map(drop).map_err(|error| save_failed("save_snapshot", &queue, &error));
        let result: Result<StateHash> = saved.and(hasher).map(|hasher| hasher.finish());
        queue.answered(Some(MachineAnswer::StateHashed(result)));
    });
    queue.call(Request::SaveSnapshot(for_program, reply));
}
