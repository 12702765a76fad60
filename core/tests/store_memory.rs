//! Measures the resident memory of a store. This is a separate program, since other tests would
//! count too.

#![cfg(target_os = "linux")]

mod support;

use libraft::store::{Operation, Txn};
use libraft::{GroupOptions, Store};
use support::{Folder, eventually, node_options};

const HISTORY_BYTES: usize = 96 << 20;

fn resident_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim_end_matches("kB").trim().parse::<usize>().unwrap() << 10
}

#[test]
fn the_memory_of_the_history_returns_to_the_system_when_it_is_compacted() {
    let folder = Folder::new();
    let members = GroupOptions::new(1).with_initial_members([(1, folder.address(1))]);
    let store = Store::open(node_options(&folder, 1), members).unwrap();
    for value_bytes in [2 << 10, 256 << 10] {
        let value = vec![7; value_bytes];
        let keys = (256 << 10) / value_bytes;
        let rewrite = Txn::new().then((0..keys).map(|key| Operation::put(key.to_string(), &value)));
        for _ in 0..HISTORY_BYTES / (keys * value_bytes) {
            store.txn(rewrite.clone()).wait().unwrap();
        }
        let revision = store.revision().wait().unwrap();
        let peak = resident_bytes();
        store.compact(revision).wait().unwrap();
        let has_shrunk = || (resident_bytes() < peak - HISTORY_BYTES * 3 / 4).then_some(());
        eventually(&format!("the return of values of {value_bytes} bytes"), has_shrunk);
    }
    store.close().wait().unwrap();
}
