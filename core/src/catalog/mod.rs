//! Experimental: groups that are created, moved and deleted while the cluster runs.
//!
//! The catalog is an ordinary group that every node runs. It records which other groups exist, and
//! which nodes have their replicas. Each node starts the groups that the catalog gives it, and
//! deletes those that it takes away.
//!
//! ```
//! use libraft::catalog::{CatalogGroup, GroupFactory, GroupSpec};
//! use libraft::machine::*;
//! use libraft::{Bytes, Catalog, GroupOptions, Machine, Node, NodeOptions};
//! # struct Room;
//! # impl StateMachine for Room {
//! #     fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
//! #         Ok(vec![Bytes::new(); entries.len()])
//! #     }
//! #     fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> { Ok(()) }
//! #     fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> { Ok(()) }
//! # }
//!
//! struct Rooms;
//!
//! impl GroupFactory for Rooms {
//!     fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
//!         Ok((GroupOptions::new(group.group_id), Room.into()))
//!     }
//!
//!     fn delete(&self, _: &CatalogGroup) -> MachineResult<()> {
//!         Ok(()) // A room has no files.
//!     }
//! }
//!
//! # let directory = &std::env::temp_dir().join(format!("libraft-catalog-{}", std::process::id()));
//! let node = Node::open(NodeOptions::new("chat", 1, directory))?;
//! let voters = GroupOptions::new(1).with_initial_members([(1, "127.0.0.1:0")]);
//! let catalog = Catalog::start(&node, voters, Rooms)?;
//!
//! catalog.create_group(GroupSpec::new(7, [1])).wait()?;
//! node.group(7).unwrap().propose("hello").wait()?;
//! catalog.delete_group(7).wait()?;
//! node.close().wait()?;
//! # std::fs::remove_dir_all(directory).unwrap();
//! # Ok::<(), libraft::Error>(())
//! ```
//!
//! `docs/guides/groups.md` is the guide, and `docs/internals/protocol.md` says why it is safe.

// Time and threads come from the `Scheduler`, so the simulator runs this code unchanged.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

// From the top down: what a program holds, and what a recovery does; the calls; what each node does
// with its own replicas; creations and restores; the archive; what the leader of a group does, a
// member that is probed, and questions to the nodes; what these share; and the replicated state.
mod handle;
pub(crate) mod rebuild;

mod calls;
mod replicas;
mod stores;

mod creation;
mod restore;

mod archive;

mod placement;
mod probe;
mod survey;

mod agent;
mod due;
mod machine;
mod planner;
mod state;
mod transit;

mod group;

#[cfg(feature = "internals")]
#[doc(hidden)]
pub use calls::{CatalogRequest, HANDLER_NAME};
pub use group::{
    CatalogGroup, DATA_BYTES_MAX, DeferredFactory, GroupFactory, GroupSpec, MEMBERS_MAX,
};
pub use handle::Catalog;
#[cfg(feature = "internals")]
#[doc(hidden)]
pub use planner::{Availability, PlacementPlanner, Zones};
#[cfg(feature = "internals")]
#[doc(hidden)]
pub use restore::{BackupSelection, RestoreAction};
pub(crate) use state::{Eviction, RebuiltRecord};
