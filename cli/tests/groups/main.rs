//! `raftctl` on nodes with many groups, with a catalog and without one.

mod all_groups;
mod backups;
mod catalog;
mod cluster;
#[path = "../generated/mod.rs"]
mod generated;
#[path = "../page/mod.rs"]
mod page;
mod placement;
mod recovery;
mod reference;
mod restore;
mod runbooks;
