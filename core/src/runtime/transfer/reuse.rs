//! Saves the old state of an on-disk state machine before a snapshot arrives, so that only the
//! difference must be sent.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use super::registry::TransferRegistry;
use crate::machine::{MachineKind, SnapshotWriter};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::calls::saving_state::SavingState;
use crate::runtime::group_access::GroupAccess;
use crate::runtime::machine::queue::{MachineQueue, QueuedWork};
use crate::runtime::snapshots::prepare;
use crate::runtime::snapshots::saves::save;
use crate::runtime::snapshots::take::sync;
use crate::runtime::supervisor::{Lane, POLL_INTERVAL};
use crate::snapshot::{StatePoint, StoreWriter, io_error};
use crate::types::error::Result;

/// Asks an on-disk state machine to save its state to the snapshot store, or joins the save that is
/// running. Blocks until it is done, but at most for `wait_max` and while the transfer `is_wanted`;
/// the save then continues in the background, and helps the next transfer.
pub(super) fn save_old_state(
    transfers: &TransferRegistry,
    group: &GroupHandle,
    wait_max: Duration,
    is_wanted: impl Fn() -> bool,
) {
    let end = transfers.system.now() + wait_max;
    let may_wait =
        |end| transfers.system.now() < end && group.check_in_service().is_ok() && is_wanted();
    while may_wait(end) {
        let (saving, saved, end) = group.old_state_save.begin_or_join(end);
        if let Some(saving) = saving {
            // This fails only after close, when the request is no longer needed.
            let _ = transfers.inbox.command(LoopCommand::SaveState { key: group.key, saving });
        }
        while !saved.is_over() && may_wait(end) {
            transfers.system.wait(saved.ended(), POLL_INTERVAL);
        }
        if !saved.is_too_early() {
            return;
        }
        transfers.system.sleep(POLL_INTERVAL);
    }
}

/// The event loop's part: queues the save, unless the current state is already saved. The replica's
/// effects must have been executed.
pub fn begin_save(
    transfers: &Arc<TransferRegistry>,
    groups: &mut dyn GroupAccess,
    key: GroupKey,
    saving: SavingState,
) {
    let state = groups.current_point(key);
    let Some(group) = groups.group(key) else { return };
    if group.replica.is_some_and(|replica| !replica.has_open_machine()) {
        return saving.end_too_early();
    }
    let Some(state) = state else { return };
    let newest = transfers.store.newest(state.point.group_id).ok().flatten();
    let is_saved = newest.is_some_and(|it| {
        it.point.index >= state.point.index && !it.has_only_keys() && it.files.is_none()
    });
    if group.queue.kind == MachineKind::OnDisk && !is_saved {
        // Its keys replace the stored ones, which must never be ahead of the durable state.
        if !state.keys.is_empty() {
            group.queue.push(QueuedWork::task(|queue| sync(queue, |_| ())));
        }
        let transfers = transfers.clone();
        let handle = group.handle.clone();
        let task =
            QueuedWork::task(move |queue| save_state(&transfers, queue, handle, saving, state));
        group.queue.push(task);
    }
}

/// Saves the state, which `state` describes, to the store. Runs in the state machine's queue.
fn save_state(
    transfers: &TransferRegistry,
    queue: &Arc<MachineQueue>,
    group: Arc<GroupHandle>,
    saving: SavingState,
    state: StatePoint,
) {
    let store = transfers.store.clone();
    let supervisor = transfers.supervisor.clone();
    let submit = move |queue: Arc<MachineQueue>, prepared: Result<_>| {
        let label = format!("the save of the old state of group {}", queue.group_id);
        supervisor.run(Lane::Save, label, move |job| {
            let result = prepared.and_then(|prepared| {
                let of_blocks = job.clone();
                let (point, keys) = state.encode();
                let writer = store.begin(point)?.with_keys(keys);
                let writer = writer.reporting(move || of_blocks.progress());
                let writer = WhileInService { writer, group: group.clone() };
                let (writer, saved) = save(job, writer, &queue, prepared)?;
                writer.writer.finish(saved)
            });
            if let (Err(error), Ok(())) = (result, group.check_in_service()) {
                let group = queue.group_id;
                tracing::warn!(group, %error, "the old state is not reused: a snapshot arrives as a whole");
            }
            drop(saving);
        });
    };
    prepare(queue, || None, submit);
}

/// Ends a save, and so releases its view, once its replica has been removed or has failed. No
/// transfer waits for it then.
struct WhileInService {
    writer: StoreWriter,
    group: Arc<GroupHandle>,
}

impl Write for WhileInService {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.group.check_in_service().map_err(|error| io_error(&error))?;
        self.writer.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

impl SnapshotWriter for WhileInService {}
