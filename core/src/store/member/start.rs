//! Starts a member, in memory or on disk.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::admission::CallAdmission;
use super::machine::AppliedStore;
use super::maintenance::StoreMaintenance;
use super::{StoreMachine, StoreMember};
use crate::disk::{Disk, FileSystem};
use crate::os::lock::Mutex;
use crate::store::command::MACHINE_VERSION;
use crate::store::state::StoreFile;
use crate::store::waiting::{Latch, detach};
use crate::store::{absolute, invalid};
use crate::{Group, GroupOptions, Machine, Node, Result, Scheduler};

/// A batch of renewals fits into this.
const PROPOSAL_BYTES_MIN: u64 = 4096;

/// A member whose group has yet to be started, with its state machine.
pub(crate) struct NewMember {
    node: Node,
    scheduler: Scheduler,
    is_on_disk: bool,
    applied: Arc<AppliedStore>,
}

impl NewMember {
    /// Completes the `options`. `disk` is their `store_directory`.
    pub(super) fn on(
        node: &Node,
        options: &mut GroupOptions,
        disk: Option<Arc<dyn Disk>>,
        wrap: impl FnOnce(StoreMachine) -> Machine,
    ) -> Result<(NewMember, Machine)> {
        if options.proposal_bytes_max < PROPOSAL_BYTES_MIN {
            return Err(invalid(format!(
                "`proposal_bytes_max` is {}, but a store needs {PROPOSAL_BYTES_MIN} for its leases",
                options.proposal_bytes_max
            )));
        }
        options.machine_version = options.machine_version.max(MACHINE_VERSION);
        let scheduler = node.scheduler()?;
        let applied = Arc::new(AppliedStore::new());
        let is_on_disk = disk.is_some();
        let file = disk.map(|disk| file_on(disk, node, options));
        let machine =
            wrap(StoreMachine { applied: applied.clone(), scheduler: scheduler.clone(), file });
        if is_on_disk != machine.is_on_disk() {
            return Err(invalid(
                "a store's state machine is on disk exactly if it has `store_directory`",
            ));
        }
        let member = NewMember { node: node.clone(), scheduler, is_on_disk, applied };
        Ok((member, machine.on_reserved_threads().private()))
    }

    /// For a catalog, which starts the group itself.
    pub fn of(node: &Node, options: &mut GroupOptions) -> Result<(NewMember, Machine)> {
        let disk = disk_of(options)?;
        NewMember::on(node, options, disk, StoreMachine::into_machine)
    }

    /// Serves until the group stops.
    pub fn serve(self, group: Group) -> Result<()> {
        self.begin(group, false).map(drop)
    }

    /// `is_shared` says that the node runs nothing else.
    pub(super) fn begin(self, group: Group, is_shared: bool) -> Result<Arc<StoreMember>> {
        let NewMember { node, scheduler, is_on_disk, applied } = self;
        let options = group.options();
        let member = Arc::new(StoreMember {
            scheduler,
            timeout: Duration::from_millis(options.proposal_timeout_ms),
            election_timeout: node.election_timeout(),
            node,
            proposal_bytes_max: options.proposal_bytes_max,
            is_shared,
            is_on_disk,
            admission: CallAdmission::new(options),
            group: group.clone(),
            applied,
            lease_deadlines: Mutex::default(),
            start_index: OnceLock::new(),
            replayed: Latch::default(),
            caught_up: Latch::default(),
            is_leaderless: AtomicBool::new(false),
            problems: Arc::default(),
            handlers: Mutex::default(),
        });
        match member.add_handlers() {
            Ok(handlers) if is_shared => *member.handlers.lock() = handlers,
            Ok(handlers) => member.applied.keep_until_end(handlers),
            Err(error) => return member.group.stop().on_complete_quick(drop).and(Err(error)),
        }
        detach(&member.scheduler, StoreMaintenance::run(member.clone()));
        Ok(member)
    }
}

/// Deletes the file that a store with these options has on a node. Blocks.
pub(crate) fn delete_file(node: &Node, options: &GroupOptions) -> Result<()> {
    disk_of(options)?.map_or(Ok(()), |disk| file_on(disk, node, options).delete())
}

pub(in crate::store) fn disk_of(options: &GroupOptions) -> Result<Option<Arc<dyn Disk>>> {
    options.check()?;
    let Some(directory) = options.store_directory.clone() else { return Ok(None) };
    Ok(Some(Arc::new(FileSystem::new(absolute(directory)?))))
}

fn file_on(disk: Arc<dyn Disk>, node: &Node, options: &GroupOptions) -> StoreFile {
    StoreFile::new(disk, node.directory_identity(), options.group_id, options.store_cache_bytes)
}

impl StoreMember {
    /// `is_shared` says that the node runs nothing else. **Errors**: those of
    /// [`Node::start_group`].
    pub fn start(
        node: &Node,
        mut options: GroupOptions,
        disk: Option<Arc<dyn Disk>>,
        is_shared: bool,
        wrap: impl FnOnce(StoreMachine) -> Machine,
    ) -> Result<Arc<StoreMember>> {
        let (member, machine) = NewMember::on(node, &mut options, disk, wrap)?;
        member.begin(node.start_group(options, machine)?, is_shared)
    }
}
