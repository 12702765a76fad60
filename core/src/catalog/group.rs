//! A group as the program sees it in the catalog.

use serde::{Deserialize, Serialize};

use crate::machine::{MachineError, MachineResult, Reply};
use crate::{Bytes, Code, Error, GroupId, GroupOptions, Machine, NodeId, Result};

/// The longest `data` of a group.
pub const DATA_BYTES_MAX: usize = 4 << 10;
/// The most members of a group in a catalog.
pub const MEMBERS_MAX: usize = 15;

/// Supplies the state machines of the groups that the catalog gives this node, and deletes their
/// states.
///
/// **Threads**: each call has a thread of the library, and may block, but must not wait for a call
/// of the library. Up to 32 run at once, never two for one group id. Closing the node waits for
/// them.
///
/// **Errors**: an error or a panic fails the node's health, and the call is repeated.
pub trait GroupFactory: Send + Sync + 'static {
    /// Returns the options and the state machine of a group that is about to start on this node,
    /// after its creation, a move, or a restart of the node. The options have the group's id, and
    /// neither `initial_members` nor `restore_from`. Without `backup_to`, the group gets the
    /// catalog's options for backups.
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)>;

    /// Deletes the state of a group that was deleted or moved away, durably. Its state machine has
    /// been dropped, and its log and snapshots are gone. The id does not start on this node again
    /// until this has succeeded.
    ///
    /// It is repeated after a crash, and also called if the group never started here. So a state
    /// that does not exist is no error.
    fn delete(&self, group: &CatalogGroup) -> MachineResult<()>;
}

/// A [`GroupFactory`] that may answer later, from any thread. Closing the node does not wait for
/// such an answer.
pub trait DeferredFactory: Send + Sync + 'static {
    /// See [`GroupFactory::start`]. The group starts within [`Reply::send`].
    fn request_start(&self, group: CatalogGroup, reply: Reply<(GroupOptions, Machine)>);

    /// See [`GroupFactory::delete`]. Until the answer, no other process opens the directory. An
    /// asynchronous failure bars the id: see [the contract](crate::machine#the-contract).
    fn request_delete(&self, group: CatalogGroup, reply: Reply<()>);
}

impl<F: GroupFactory> DeferredFactory for F {
    fn request_start(&self, group: CatalogGroup, reply: Reply<(GroupOptions, Machine)>) {
        reply.send(self.start(&group));
    }

    fn request_delete(&self, group: CatalogGroup, reply: Reply<()>) {
        reply.send(self.delete(&group).map_err(MachineError::synchronous));
    }
}

/// The fields of a [`GroupSpec`] that every program must set.
#[allow(dead_code)] // Only the generator reads it.
const REQUIRED: &[&str] = &["group_id"];

/// A group that is to be created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct GroupSpec {
    /// Its id, which no other group of the cluster has, in the catalog or outside.
    pub group_id: GroupId,
    /// The nodes of its voters. Each is a member of the catalog, and a majority must run. Without
    /// any, the catalog chooses the nodes that run and have the fewest replicas.
    pub members: Vec<NodeId>,
    /// Application-defined bytes that every node can read, such as the kind of the group or its
    /// range of keys. At most 4 KiB. They never change.
    pub data: Bytes,
    /// The version of its state machine from the first entry on. It rises later, as that of any
    /// group: see `machine_version` in [`GroupOptions`].
    pub machine_version: u64,
    /// The name of a backup in the catalog's `backup_to`, with whose state the group begins. It may
    /// be of another group id. The group has at least the backup's `machine_version`, and the
    /// backup's `data` if it is given none. Without a name, the group begins empty.
    pub backup: String,
    /// How many nodes the catalog chooses if `members` names none, at most 15.
    pub voters: u64,
}

impl Default for GroupSpec {
    fn default() -> GroupSpec {
        GroupSpec {
            group_id: 0,
            members: Vec::new(),
            data: Bytes::new(),
            machine_version: 0,
            backup: String::new(),
            voters: 3,
        }
    }
}

impl GroupSpec {
    /// A group with these members, and no data. Without members, the catalog chooses them.
    pub fn new(group_id: GroupId, members: impl IntoIterator<Item = NodeId>) -> GroupSpec {
        GroupSpec { group_id, members: members.into_iter().collect(), ..GroupSpec::default() }
    }

    /// Sets `voters`.
    pub fn with_voters(self, voters: u64) -> GroupSpec {
        GroupSpec { voters, ..self }
    }

    /// Sets `data`.
    pub fn with_data(self, data: impl Into<Bytes>) -> GroupSpec {
        GroupSpec { data: data.into(), ..self }
    }

    /// Sets `backup`.
    pub fn with_backup(self, name: impl Into<String>) -> GroupSpec {
        GroupSpec { backup: name.into(), ..self }
    }
}

/// What the catalog records of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct CatalogGroup {
    /// The group's id.
    pub group_id: GroupId,
    /// Higher than that of any earlier group of the catalog, and less than 2^48.
    pub generation: u64,
    /// The nodes that have its voters, or are to get them, in ascending order. Empty in
    /// [`GroupFactory::delete`].
    pub members: Vec<NodeId>,
    /// The nodes that keep their replicas until a move is complete.
    pub leaving: Vec<NodeId>,
    /// Whether exactly `members` vote. False while the group forms, moves, or takes an emptied node
    /// back.
    pub settled: bool,
    /// Why the last attempt to settle has failed; empty if none has. It is repeated.
    pub problem: String,
    /// The `data` with which it was created.
    pub data: Bytes,
    /// Whether a recovery has found no replica with its state. It then has no members, until it is
    /// created again from a backup, or deleted.
    pub lost: bool,
}

/// Sorts a list of members.
pub(super) fn checked(mut members: Vec<NodeId>) -> Result<Vec<NodeId>> {
    members.sort_unstable();
    let message = match members.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => format!("`members` names node {} twice", pair[0]),
        None if (1..=MEMBERS_MAX).contains(&members.len()) => return Ok(members),
        None => {
            format!("`members` names {} nodes, but must name 1 to {MEMBERS_MAX}", members.len())
        }
    };
    Err(Error::rejected(Code::InvalidArgument, message))
}
