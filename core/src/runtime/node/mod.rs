//! An open node: it owns the parts below the event loop, and knows their health.

mod backups;
mod closing;
mod handle;
pub(super) mod health;
mod inventory;
mod monitor;
mod program_files;

pub(crate) use handle::NodeHandle;
pub(super) use handle::{FRAME_BYTES_MAX, NodeParts};
pub(super) use inventory::GroupInventory;
