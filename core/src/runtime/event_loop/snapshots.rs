//! Saves the state of a running group for a backup or a transfer, and deletes the snapshots that
//! its replica has refused.
//!
//! The replica's effects must have been executed first: it assumes that all work that it has
//! produced is in the state machine's queue.

use std::sync::Arc;

use super::groups::{Groups, HostedGroup, Stage};
use crate::machine::MachineKind;
use crate::replica::{Event, Fetch, Fetched, InitialState};
use crate::runtime::calls::backup_call::BackupCall;
use crate::runtime::calls::completions::{Call, Callback};
use crate::runtime::calls::inbox::Command;
use crate::runtime::calls::saving_state::SavingState;
use crate::runtime::calls::GroupKey;
use crate::runtime::machine::queue::Work;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::Lane;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;

/// Continues a backup after its linearizable read.
pub fn back_up(node: &NodeHandle, groups: &mut Groups, key: GroupKey, mut call: Box<BackupCall>) {
    // If the group has stopped, the call is dropped, which fails it.
    let Some(hosted) = groups.get_mut(key) else { return };
    let no_state = || {
        let message = "this replica has no state yet: wait until the group is ready";
        Err(Error::rejected(Code::Forming, message))
    };
    let point = hosted.current_point();
    let replica = match hosted.stage() {
        Stage::Running(replica) => replica,
        Stage::Queued | Stage::WaitingForDisk | Stage::Opening => return call.finish(no_state()),
        Stage::Failed => return,
    };
    let Some(point) = point else { return call.finish(no_state()) };
    let formation = replica.status().formation;
    if let Err(error) = replica.check_not_diverged().and_then(|()| call.admit(formation, &point)) {
        return call.finish(Err(error));
    }
    let is_sound = |index| replica.are_states_consistent_at(index);
    if let Some(backup) = call.unchanged(&point, |index| replica.term_of(index), is_sound) {
        return call.finish(Ok(backup));
    }
    let kind = hosted.queue().kind;
    let backups = node.backups().clone();
    if kind == MachineKind::OnDisk {
        let write = Work::task(move |queue| backups.write_state(queue, call, point));
        return hosted.queue().push(write);
    }
    let newest = node.snapshots().newest(point.group_id).ok().flatten();
    match newest.filter(|newest| newest.point.index >= point.index) {
        // The group started from this backup, and has had no leader yet. A copy would list no
        // members, and could not be restored.
        Some(newest) if newest.point.membership.is_empty() => return call.finish(no_state()),
        Some(_) => return backups.copy_newest(call, kind),
        None => {}
    }
    if let Err(error) = hosted.handle().reserve(1, 0) {
        return call.finish(Err(error));
    }
    let callback = Callback::quick(move |taken| match taken {
        Ok(_) => backups.copy_newest(call, kind),
        Err(error) => call.finish(Err(error)),
    });
    let completion = Call::One { callback, bytes: 0 };
    groups.step(key, Event::TakeSnapshot { completion });
}

/// Asks an on-disk state machine to save its current state, unless that is already saved.
pub fn save_state(node: &NodeHandle, hosted: &mut HostedGroup, saving: SavingState) {
    let point = hosted.current_point();
    if hosted.replica().is_some_and(|replica| !replica.has_open_machine()) {
        return saving.end_too_early();
    }
    let Some(point) = point else { return };
    let newest = node.snapshots().newest(point.group_id).ok().flatten();
    let is_saved = newest.is_some_and(|newest| newest.point.index >= point.index);
    if hosted.queue().kind == MachineKind::OnDisk && !is_saved {
        let (snapshots, group) = (node.machine_snapshots().clone(), hosted.handle().clone());
        hosted
            .queue()
            .push(Work::task(move |queue| snapshots.save_state(queue, group, saving, point)));
    }
}

/// Reads the archives of a group that has not formed, on a background thread.
pub fn fetch(node: &Arc<NodeHandle>, hosted: &HostedGroup, fetch: Fetch) {
    let (of_job, group, kind) = (node.clone(), hosted.handle().clone(), hosted.queue().kind);
    node.supervisor().run(Lane::Fetch, "the search for a backup, or its copy", move |_| {
        let fetched = of_job.archives_of(&group).fetch(&fetch, kind);
        // This fails only after close, when the result is no longer needed.
        let _ = of_job.command(Command::FetchedBackup { key: group.key, fetched });
    });
}

pub fn on_fetched(node: &NodeHandle, groups: &mut Groups, key: GroupKey, result: Result<Fetched>) {
    let Some(hosted) = groups.get_mut(key) else { return };
    match result {
        // The snapshot is deleted unless the group begins with it. If another one is kept, the
        // replica has joined a leader meanwhile.
        Ok(Fetched::Backup(InitialState { snapshot, .. })) if !hosted.offer(snapshot) => {
            delete_if_unused(node, hosted, snapshot);
        }
        result => groups.step(key, Event::Fetched { result }),
    }
}

/// Deletes a received snapshot. The replica may still use one that arrived twice.
pub fn delete_if_unused(node: &NodeHandle, hosted: &HostedGroup, snapshot: Uuid) {
    if hosted.uses(snapshot) {
        return;
    }
    let store = node.snapshots().clone();
    // Forget it immediately, so that nothing offers it again while it is being deleted.
    store.forget(hosted.id(), snapshot);
    node.supervisor().run(Lane::Save, "the deletion of snapshots", move |_| {
        if let Err(error) = store.collect() {
            tracing::warn!(%error, "an unneeded snapshot was not deleted");
        }
    });
}
