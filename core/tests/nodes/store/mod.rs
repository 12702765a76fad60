//! The store on real nodes. Its state machine has unit tests, and the simulator adds faults.
//! This module is compiled twice, for stores in memory and on disk.

mod clients;
mod keys;
mod leases;
mod locks;
mod neighbours;
mod sharing;
mod slow_commits;
mod watches;

use std::time::Duration;

use libraft::store::{Limits, Revision};
use libraft::{GroupOptions, ProblemKind, Role, Store};

use crate::support::{Folder, TIMEOUT, eventually, node_options};

/// Long enough that a busy host does not cost a lease.
const LONG_TTL: Duration = Duration::from_secs(60);

fn options(folder: &Folder, count: u64) -> GroupOptions {
    let store_directory = module_path!().ends_with("on_disk").then(|| folder.node(100));
    GroupOptions { store_directory, ..options_of_any_group(folder, count) }
}

fn options_of_any_group(folder: &Folder, count: u64) -> GroupOptions {
    let members = (1..=count).map(|node_id| (node_id, folder.address(node_id)));
    let proposal_timeout_ms = TIMEOUT.as_millis() as u64;
    GroupOptions { proposal_timeout_ms, retained_entries: 0, ..GroupOptions::new(1) }
        .with_initial_members(members)
}

fn open(folder: &Folder, node_id: u64, count: u64) -> Store {
    Store::open(node_options(folder, node_id), options(folder, count)).unwrap()
}

fn alone(folder: &Folder) -> Store {
    open(folder, 1, 1)
}

fn three(folder: &Folder) -> [Store; 3] {
    let stores = [1, 2, 3].map(|node_id| open(folder, node_id, 3));
    for store in stores.iter() {
        store.wait_ready(TIMEOUT).wait().unwrap();
    }
    stores
}

/// The position of a leader.
fn leader(stores: &[Store]) -> usize {
    let leads = |store: &Store| store.group().unwrap().status().unwrap().role == Role::Leader;
    eventually("an election", || stores.iter().position(leads))
}

fn put(store: &Store, key: &str, value: &str) -> Revision {
    store.put(key, value).wait().unwrap()
}

fn text(store: &Store, key: &str) -> Option<String> {
    let item = store.get(key).wait().unwrap();
    item.map(|item| String::from_utf8(item.value.to_vec()).unwrap())
}

fn problems(store: &Store) -> Vec<ProblemKind> {
    store.health().wait().unwrap().problems.iter().map(|problem| problem.kind).collect()
}

fn limit(store: &Store, limits: impl FnOnce(&mut Limits)) {
    let mut changed = store.status().wait().unwrap().limits;
    limits(&mut changed);
    store.set_limits(changed).wait().unwrap();
}
