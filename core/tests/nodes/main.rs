//! Tests of nodes and groups through the public Rust API. They are one test program, since each
//! further one takes seconds to link. Tests that limit or measure the whole process are separate
//! files beside this folder.

#[path = "../support/mod.rs"]
mod support;

mod addresses;
mod archives;
mod backups;
mod budget;
mod calls;
mod catalog;
mod checkpoint_stores;
mod client_networks;
mod clients;
mod comparisons;
mod completions;
mod concurrent_queries;
mod control;
mod damaged_snapshots;
mod deadlines;
mod directories;
mod dispatch;
mod evaluation;
mod file_systems;
mod groups;
mod hand_offs;
mod histories;
mod increments;
mod joining;
mod keys;
mod large_entries;
mod leader_events;
mod leaders;
mod linked_files;
mod log_file_systems;
mod membership;
mod memory;
mod on_disk;
mod options;
mod outsiders;
mod pending;
mod progress;
mod queries;
mod refusals;
mod removal;
mod returning;
mod runtime;
mod scheduled_backups;
mod schedulers;
mod sleep;
mod snapshot_costs;
mod snapshots;
mod stacks;
mod stopping;
mod storages;
mod store;
#[path = "store/mod.rs"]
#[allow(clippy::duplicate_mod)]
mod store_on_disk;
mod stores;
mod supplied_connections;
mod views;
mod witnesses;
