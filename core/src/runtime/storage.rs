//! Opens a node's stored data: its log and its snapshots.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::snapshots::program_storage::{ProgramStorage, prefix_of};
use super::snapshots::watched_storage::WatchedStorage;
use super::supervisor::{Lane, Supervisor};
use super::system::System;
use super::system::random::Random;
use super::watched_store::WatchedStore;
use crate::deliberate::{Bug, is_on};
use crate::directory::{
    DirectoryIdentity, DirectoryOpening, Mark, Presence, Recoveries, UnfinishedPlan,
    check_snapshot_owner,
};
use crate::disk::Disk;
use crate::log::{
    CheckpointPlace, Log, LogOptions, ProgramStore, Record, RecoveredGroup, check_journal_exists,
};
use crate::options::NodeOptions;
use crate::replica::HeldGroup;
use crate::snapshot::{BlockSizes, DirectoryStorage, FileSetDisk, SnapshotStore};
use crate::transport::RollbackDetector;
use crate::types::error::Result;
use crate::types::ids::{GroupId, NodeId};

/// The log keeps records of the node itself under this id, which no group has.
const OWN_RECORDS: GroupId = 0;

/// The disks of a node.
pub(super) struct Disks {
    /// The root of the data directory.
    pub(super) data: Arc<dyn Disk>,
    pub(super) log: Arc<dyn Disk>,
    pub(super) snapshots: Arc<dyn Disk>,
    /// The place of the checkpoint, unless the program has a store of its own.
    pub(super) checkpoint: CheckpointPlace,
}

/// A node's data on its disks and in its snapshot storage.
pub(super) struct NodeStorage {
    pub(super) data: Arc<dyn Disk>,
    pub(super) presence: Presence,
    pub(super) recoveries: Recoveries,
    pub(super) log: Log,
    pub(super) checkpoint_store: Option<Arc<WatchedStore>>,
    /// The records of the node itself.
    pub(super) own: RecoveredGroup,
    pub(super) recovered: Vec<RecoveredGroup>,
    pub(super) snapshots: Arc<SnapshotStore>,
    /// Their disk, unless the program has a storage of its own.
    pub(super) snapshot_disk: Option<Arc<dyn Disk>>,
    pub(super) supervisor: Arc<Supervisor>,
}

impl NodeStorage {
    pub(super) fn open(
        options: &NodeOptions,
        identity: &DirectoryIdentity,
        disks: Disks,
        block_sizes: BlockSizes,
        salt_seed: u64,
        system: Arc<dyn System>,
    ) -> Result<NodeStorage> {
        let supervisor = Supervisor::new(system, options.snapshot_transfers_max as usize);
        let data = disks.data;
        UnfinishedPlan(&*data).check_absent()?;
        if let Some(mark) = Mark::find(&*data)?
            && !is_on(Bug::StartWithAMarkedDirectory)
        {
            return Err(mark.refusal(&*data));
        }
        let recoveries = Recoveries::load(&*data)?;
        let watch = |store| Arc::new(WatchedStore::new(store, supervisor.clone()));
        let checkpoint_store = options.checkpoint_store.clone().map(watch);
        let checkpoint = checkpoint_store.clone().map_or(disks.checkpoint, |store| {
            CheckpointPlace::Program(ProgramStore { store, owner: identity.store_owner() })
        });
        let log_options = LogOptions {
            segment_bytes: options.segment_bytes,
            segments_max: options.segments_max as usize,
            free_bytes_min: options.free_bytes_min,
            salt_seed,
            checkpoint,
        };
        let presence = Presence::of(&data, &disks.log)?;
        if !identity.openings.is_empty() {
            check_journal_exists(disks.log.clone())?;
        }
        let (mut log, mut recovered) = Log::open(disks.log, log_options)?;
        log.keep_oldest(&mut recovered);
        let own = recovered.iter().position(|group| group.group_id == OWN_RECORDS);
        let mut own = match own {
            Some(position) => recovered.swap_remove(position),
            None => RecoveredGroup::new(log.create_group(OWN_RECORDS), OWN_RECORDS),
        };
        forget_former_peers(&mut log, &mut own, &recovered);
        let snapshot_disk = options.snapshot_storage.is_none().then(|| disks.snapshots.clone());
        let snapshots = match options.snapshot_storage.clone() {
            Some(storage) => {
                let storage = ProgramStorage::new(storage, &supervisor, Lane::Storage, options)
                    .with_prefix(prefix_of(identity));
                // The first tick begins to read it.
                SnapshotStore::open_later(Arc::new(storage), &recovered, block_sizes)
            }
            None => {
                // Snapshots free space in the log, so they may use some of the space that the log
                // leaves free.
                let free_bytes_min = log.free_bytes_min() / 2;
                let disk = disks.snapshots.clone();
                let files = Some(FileSetDisk { disk: disk.clone(), free_bytes_min });
                let identity = identity.clone();
                let storage = DirectoryStorage::open_exclusively(disks.snapshots, free_bytes_min)?
                    .owned(move || check_snapshot_owner(&*disk, &identity));
                let storage = WatchedStorage { storage, supervisor: supervisor.clone() };
                SnapshotStore::open_with_files(Arc::new(storage), files, &recovered, block_sizes)?
            }
        };
        snapshots.set_compression(options.snapshot_compression);
        Ok(NodeStorage {
            data,
            presence,
            recoveries,
            log,
            checkpoint_store,
            own,
            recovered,
            snapshots: Arc::new(snapshots),
            snapshot_disk,
            supervisor,
        })
    }

    /// The opening of the data directory that begins now.
    pub(super) fn opening(&self, random: &mut Random) -> DirectoryOpening {
        DirectoryOpening { number: random.next(), position: self.log.status().durable_lsn }
    }
}

/// Discards the positions of nodes that no longer share a group with this one, since nothing here
/// relies on their promises. Otherwise a node that was recovered from an older copy could never add
/// this one again.
fn forget_former_peers(log: &mut Log, own: &mut RecoveredGroup, groups: &[RecoveredGroup]) {
    // A group with damaged records reports that when it starts. Its members are unknown, so keep
    // all positions.
    let Ok(held) = groups.iter().map(HeldGroup::of).collect::<Result<Vec<_>>>() else { return };
    let members = held.iter().flat_map(|group| &group.members);
    let members: BTreeSet<NodeId> = members.map(|member| member.node_id).collect();
    let memory = RollbackDetector::filter_records(&own.meta, |node_id| members.contains(&node_id));
    if memory.len() < own.meta.len() {
        own.meta = memory.into();
        log.append(own.log_id, Record::Meta(own.meta.clone()), false);
    }
}
