//! The open directory of a stopped node, and the repairs on it.

use std::path::Path;
use std::sync::Arc;

use crate::directory::{
    Access, Directory, DirectoryClaim, DirectoryIdentity, Mark, Places, UnfinishedPlan, check_user,
};
use crate::disk::{Disk, FileSystem};
use crate::log::{
    CheckpointPlace, Log, LogOptions, LogStatus, ProgramStore, RecoveredGroup, SLED_FOLDER,
    check_journal_exists, check_sled_usable,
};
use crate::options::NodeOptions;
use crate::replica::{
    HeldGroup, is_tombstone, may_keep_skipped, tombstone, undeleted_state, with_undeleted_state,
};
use crate::snapshot::{BlockSizes, DirectoryStorage, FileSetDisk, SnapshotStore};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, RawRaftId, Term, Uuid};
use crate::types::status::Member;

/// The id under which the log keeps the node's own records. No group has this id.
const OWN_RECORDS: GroupId = 0;
/// How many bytes of entries are read at once.
const READ_BYTES: u64 = 4 << 20;

/// The open directory of a stopped node. No node can open it meanwhile. Close it after a repair:
/// it describes the groups as they were opened.
pub struct StoppedNode {
    pub(super) identity: DirectoryIdentity,
    /// The root of the data directory.
    pub(super) data: Arc<dyn Disk>,
    pub(super) log: Log,
    /// The logs of all groups as they were opened, tombstones included, by ascending id.
    pub(super) logs: Vec<RecoveredGroup>,
    pub(super) snapshots: SnapshotStore,
    pub(super) snapshot_disk: Arc<dyn Disk>,
    /// Released last. `None` in the simulator.
    directory: Option<Directory>,
}

/// A group in the directory of a stopped node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StoppedGroup {
    /// The group's id.
    pub group_id: GroupId,
    /// The number of this node's replica within the group; 0 if it waits to be added.
    pub raft_id: RawRaftId,
    /// Identifies the formation of the group.
    pub formation: Uuid,
    /// The formations that the group had before it was recovered from the loss of its majority.
    pub former_formations: Vec<Uuid>,
    /// The members, as far as this node knows. Their progress is not known.
    pub members: Vec<Member>,
    /// The replica's current term.
    pub term: Term,
    /// The last entry known to be committed. Later entries may be committed too.
    pub commit_index: Index,
    /// The first entry in the log; `last_index + 1` if the log is empty.
    pub first_index: Index,
    /// The last entry in the log, or in the snapshot before it.
    pub last_index: Index,
    /// The term of that entry.
    pub last_term: Term,
    /// The index and size in bytes of each snapshot in the snapshot directory, oldest first.
    pub snapshots: Vec<(Index, u64)>,
    /// Whether the state machine needs a snapshot to start, and the directory has none that the log
    /// continues. The state is then lost, unless the program has a `snapshot_storage`.
    pub lacks_snapshot: bool,
    /// Whether a state that this node has stored may have the effect of a skipped entry. A recovery
    /// continues from such a state if there is no other.
    pub may_keep_skipped: bool,
    /// The generation that a catalog has given the group; 0 if none has created it.
    pub generation: u64,
}

impl StoppedNode {
    /// Opens the directory as the node itself would. That completes operations that a crash
    /// interrupted, and changes nothing else. A `ReadOnlyNode` changes nothing at all.
    ///
    /// **Errors**: `NotFound` if there is no node; `DirectoryInUse` if it is running;
    /// `PermissionDenied` if this process is root and the node ran as another user, who could not
    /// read the files that root would create; any error from [`crate::Node::open`].
    pub fn open(options: &NodeOptions) -> Result<StoppedNode> {
        check_user(&options.directory)?;
        let directory = open_directory(Access::Write, options)?;
        let checkpoint = match program_store(options, &directory) {
            Some(store) => CheckpointPlace::Program(store),
            None => CheckpointPlace::Sled(directory.log_directory().join(SLED_FOLDER)),
        };
        StoppedNode::load(directory, checkpoint)
    }

    pub(super) fn load(directory: Directory, checkpoint: CheckpointPlace) -> Result<StoppedNode> {
        let data = directory.disk(directory.path());
        let snapshots = directory.disk(&directory.snapshot_directory());
        let options = LogOptions { checkpoint, ..LogOptions::default() };
        let node = StoppedNode::on_disks(data, directory.log_disk(), snapshots, options)?;
        Ok(StoppedNode { directory: Some(directory), ..node })
    }

    /// Opens a node whose folders are the roots of these disks. The caller keeps others out.
    pub fn on_disks(
        data: Arc<dyn Disk>,
        log: Arc<dyn Disk>,
        snapshot_disk: Arc<dyn Disk>,
        options: LogOptions,
    ) -> Result<StoppedNode> {
        let identity = find_identity(&*data)?;
        if !identity.openings.is_empty() {
            check_journal_exists(log.clone())?;
        }
        let (mut log, mut logs) = Log::open(log, options)?;
        log.keep_oldest(&mut logs);
        let storage = Arc::new(DirectoryStorage::open_exclusively(snapshot_disk.clone(), 0)?);
        let files = Some(FileSetDisk { disk: snapshot_disk.clone(), free_bytes_min: 0 });
        let snapshots =
            SnapshotStore::open_with_files(storage, files, &logs, BlockSizes::default())?;
        logs.retain(|group| group.group_id != OWN_RECORDS);
        logs.sort_by_key(|group| group.group_id);
        Ok(StoppedNode { identity, data, log, logs, snapshots, snapshot_disk, directory: None })
    }

    pub fn identity(&self) -> &DirectoryIdentity {
        &self.identity
    }

    /// The mark that keeps the node from starting, if a member has reported its directory as rolled
    /// back, copied or lost.
    pub fn mark(&self) -> Result<Option<Mark>> {
        Mark::find(&*self.data)
    }

    /// Lets a marked node start again. If it really lacks votes or entries, its groups can lose
    /// acknowledged writes. A member that remembers a later state of the node marks it again.
    /// Durable on return.
    pub fn lift_mark(&mut self) -> Result<()> {
        Mark::lift(&*self.data)
    }

    pub fn groups(&self) -> Result<Vec<StoppedGroup>> {
        self.replicas().map(|group| self.describe(group)).collect()
    }

    fn replicas(&self) -> impl Iterator<Item = &RecoveredGroup> {
        self.logs.iter().filter(|group| !is_tombstone(group))
    }

    /// The groups whose replicas a catalog has deleted here, and whose states the program has yet
    /// to delete. Their ids do not start until it has, or until they are
    /// [forgotten](StoppedNode::forget_group).
    pub fn undeleted_states(&self) -> Vec<GroupId> {
        let undeleted = self.logs.iter().filter(|group| undeleted_state(group).is_some());
        undeleted.map(|group| group.group_id).collect()
    }

    fn describe(&self, group: &RecoveredGroup) -> Result<StoppedGroup> {
        let snapshots = self.snapshots.list(group.group_id);
        let last_term = group.terms.last().map_or(group.compacted_term, |(term, _)| *term);
        let held = HeldGroup::of(group)?;
        let has_one_from = |min| {
            snapshots
                .iter()
                .any(|manifest| (min..=group.last_index).contains(&manifest.point.index))
        };
        Ok(StoppedGroup {
            group_id: group.group_id,
            raft_id: held.raft_id.raw(),
            generation: held.generation,
            formation: held.formation,
            former_formations: held.predecessors,
            members: held.members,
            term: group.hard_state.term,
            commit_index: group.hard_state.commit.max(group.compacted_index),
            first_index: group.compacted_index + 1,
            last_index: group.last_index,
            last_term,
            snapshots: snapshots
                .iter()
                .map(|manifest| (manifest.point.index, manifest.stream_bytes))
                .collect(),
            lacks_snapshot: held.snapshot_index_min.is_some_and(|min| !has_one_from(min)),
            // A log that cannot be read is reported by `verify`, and cannot be recovered.
            may_keep_skipped: may_keep_skipped(group, &*self.log.reader(group.log_id))
                .unwrap_or(false),
        })
    }

    /// Reads and verifies every entry and every block of every snapshot; opening the node has
    /// verified the rest. Returns an error for each damaged part. Calls `progress` with the
    /// bytes read so far.
    pub fn verify(&self, progress: &mut dyn FnMut(u64)) -> Vec<Error> {
        let mut damage = Vec::new();
        let mut bytes = 0;
        for group in self.replicas() {
            let reader = self.log.reader(group.log_id);
            let mut next = group.compacted_index + 1;
            while next <= group.last_index {
                match reader.read(next, group.last_index + 1, READ_BYTES) {
                    Ok(entries) => {
                        next += entries.len() as u64;
                        bytes += entries.iter().map(|entry| entry.data.len() as u64).sum::<u64>();
                        progress(bytes);
                    }
                    Err(error) => {
                        damage.push(error);
                        break;
                    }
                }
            }
            damage.extend(self.snapshots.newest(group.group_id).err());
            for manifest in self.snapshots.list(group.group_id) {
                let read = self.read_snapshot(group, manifest.point.snapshot, &mut |more| {
                    bytes += more;
                    progress(bytes);
                });
                damage.extend(read.err());
            }
        }
        damage
    }

    fn read_snapshot(
        &self,
        group: &RecoveredGroup,
        snapshot: Uuid,
        progress: &mut dyn FnMut(u64),
    ) -> Result<()> {
        let mut reader = self.snapshots.open_reader(group.group_id, snapshot)?;
        let is_to_be_restored = group.unrestored.is_some_and(|(id, _)| id == snapshot);
        if reader.manifest().files.is_some() && !is_to_be_restored {
            // Its files belong to the state machine, and only its keys are still needed.
            return reader.read_keys().map(drop);
        }
        while let Some(block) = reader.next_block()? {
            progress(block.len() as u64);
        }
        Ok(())
    }

    /// Deletes this node's data for a group. If the group has formed, a tombstone remains: the node
    /// never forms the group again, and can only join as a new member. Durable on return.
    ///
    /// For an [undeleted state](StoppedNode::undeleted_states), it records that the caller has
    /// deleted it. That needs `even_if_formed` too.
    ///
    /// **Errors**: `GroupNotFound`; `MembershipInvalid` if the group has formed and
    /// `even_if_formed` is not set, because its members may depend on this node's
    /// votes and entries.
    pub fn forget_group(&mut self, group_id: GroupId, even_if_formed: bool) -> Result<()> {
        UnfinishedPlan(&*self.data).check_absent()?;
        let group = self.log_of(group_id).cloned();
        if let Some(group) = group.as_ref().filter(|group| undeleted_state(group).is_some()) {
            return self.forget_undeleted_state(group, even_if_formed);
        }
        let group = group.filter(|group| !is_tombstone(group)).ok_or_else(|| {
            let message = format!("this node holds nothing of group {group_id}");
            Error::rejected(Code::GroupNotFound, message)
        })?;
        let tombstone = tombstone(&group)?;
        if !even_if_formed && tombstone.is_some() {
            let message = format!(
                "group {group_id} has formed, and its members may depend on what this node holds. \
                 If it was removed from the group, repeat \
                 this with --force (`force` in a program). If this node is its only member, that \
                 deletes the group"
            );
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        self.log.forget_group(&group, tombstone);
        self.logs.retain(|group| group.group_id != group_id);
        self.sync()?;
        self.snapshots.remove_group(group_id)
    }

    fn forget_undeleted_state(&mut self, group: &RecoveredGroup, is_deleted: bool) -> Result<()> {
        let RecoveredGroup { group_id, log_id, ref meta, .. } = *group;
        if !is_deleted {
            let message = format!(
                "the log of group {group_id} is deleted, but the program has yet to delete its \
                 state. The catalog has it do that when the node runs, unless `health` says \
                 otherwise. In that case delete the state, and repeat this with --force (`force` \
                 in a program)"
            );
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        let tombstone = with_undeleted_state(Some(meta), self.identity.incarnation, None)?;
        self.snapshots.remove_group(group_id)?;
        self.log.set_tombstone(group_id, Some(log_id), tombstone);
        self.logs.retain(|group| group.group_id != group_id);
        self.sync()
    }

    pub(super) fn log_of(&self, group_id: GroupId) -> Option<&RecoveredGroup> {
        let position = self.logs.binary_search_by_key(&group_id, |group| group.group_id);
        position.ok().map(|position| &self.logs[position])
    }

    pub(super) fn sync(&mut self) -> Result<()> {
        if let Some(barrier) = self.log.begin_barrier() {
            let finished = barrier.run();
            self.log.finish_barrier(finished)?;
        }
        let LogStatus { durable_lsn, appended_lsn, .. } = self.log.status();
        if durable_lsn < appended_lsn {
            return Err(Error::rejected(
                Code::NoSpace,
                "the disk of the log is full: free space, and run the command again",
            ));
        }
        Ok(())
    }

    /// Releases the directory for the node.
    pub fn close(self) -> Result<()> {
        self.log.close()?;
        self.directory.map_or(Ok(()), Directory::release)
    }
}

/// The program's checkpoint store, if it has one.
pub(super) fn program_store(options: &NodeOptions, directory: &Directory) -> Option<ProgramStore> {
    let store = options.checkpoint_store.clone()?;
    Some(ProgramStore { store, owner: directory.identity().store_owner() })
}

fn find_identity(data: &dyn Disk) -> Result<DirectoryIdentity> {
    DirectoryIdentity::find(data)?.ok_or_else(|| {
        let place = data.display(Path::new(""));
        Error::rejected(Code::NotFound, format!("{place} is not the data directory of a node"))
    })
}

pub(super) fn open_directory(access: Access, options: &NodeOptions) -> Result<Directory> {
    options.check_log_place()?;
    if options.checkpoint_store.is_none() {
        check_sled_usable()?;
    }
    let path = &options.directory;
    let log_directory = options.log_directory.as_deref();
    let snapshot_directory = options.snapshot_directory.as_deref();
    let identity = find_identity(&FileSystem::new(path.to_path_buf()))?;
    // Opening would create a folder whose name is mistyped.
    if let Some(folder) =
        [log_directory, snapshot_directory].into_iter().flatten().find(|folder| !folder.exists())
    {
        let message =
            format!("{} does not exist: check the path, and mount its volume", folder.display());
        return Err(Error::rejected(Code::NotFound, message));
    }
    let DirectoryIdentity { cluster, node_id, incarnation, .. } = identity;
    let cluster = if options.cluster.is_empty() { &cluster } else { &options.cluster };
    let node_id = if options.node_id == 0 { node_id } else { options.node_id };
    let claim = DirectoryClaim { cluster, node_id, new_incarnation: incarnation };
    Directory::open_for(access, Places::of(options), &claim)
}
