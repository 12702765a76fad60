//! Offers a fetched backup to its replica, and deletes the snapshots that a replica has refused.

use std::sync::Arc;

use super::groups::{Groups, HostedGroup};
use crate::replica::{Fetch, Fetched, InitialState, ReplicaEvent};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::Lane;
use crate::types::error::Result;
use crate::types::ids::Uuid;

/// Reads the archives of a group that has not formed, on a background thread.
pub fn fetch(node: &Arc<NodeHandle>, hosted: &HostedGroup, fetch: Fetch) {
    let of_job = node.clone();
    let group = hosted.handle().clone();
    let kind = hosted.queue().kind;
    node.supervisor().run(Lane::Fetch, "the search for a backup, or its copy", move |_| {
        let fetched = of_job.backups().archives_of(&group).fetch(&fetch, kind);
        // This fails only after close, when the result is no longer needed.
        let _ = of_job.command(LoopCommand::FetchedBackup { key: group.key, fetched });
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
        result => groups.step(key, ReplicaEvent::Fetched { result }),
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
