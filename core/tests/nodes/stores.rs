//! Stores that move between memory and disk, lose their files, or belong to a catalog.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use libraft::catalog::GroupSpec;
use libraft::store::{KeyRange, LockOptions, Operation, Query, Txn};
use libraft::{
    Catalog, ClientRole, Code, DirectoryStorage, GroupOptions, Node, NodeOptions, Store,
};

use crate::support::{Folder, TIMEOUT, eventually, node_options};

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    InMemory,
    OnDisk,
}
use Kind::{InMemory, OnDisk};

fn directory(folder: &Folder, node_id: u64) -> PathBuf {
    folder.node(100 + node_id)
}

fn files(folder: &Folder, node_id: u64) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory(folder, node_id)).into_iter().flatten();
    entries.map(|entry| entry.unwrap().path()).collect()
}

fn options(folder: &Folder, node_id: u64, count: u64, kind: Kind) -> GroupOptions {
    let members = (1..=count).map(|node_id| (node_id, folder.address(node_id)));
    GroupOptions {
        store_directory: (kind == OnDisk).then(|| directory(folder, node_id)),
        proposal_timeout_ms: TIMEOUT.as_millis() as u64,
        retained_entries: 0,
        ..GroupOptions::new(1).with_initial_members(members)
    }
}

fn open(folder: &Folder, node_id: u64, count: u64, kind: Kind) -> Store {
    Store::open(node_options(folder, node_id), options(folder, node_id, count, kind)).unwrap()
}

fn filled(folder: &Folder, kind: Kind) -> [Store; 3] {
    folder.expect_elections();
    let stores = [1, 2, 3].map(|node_id| open(folder, node_id, 3, kind));
    for number in 0..20 {
        write(&stores[0], number);
    }
    for store in &stores {
        assert_eq!(count(store), 20);
        store.group().unwrap().take_snapshot().wait().unwrap();
    }
    stores
}

fn write(store: &Store, number: u8) {
    let put = Txn::from(Operation::put([number], vec![number; 20_000]));
    store.txn(put.with_idempotency_key([number])).wait().unwrap();
}

/// Reads all values.
fn count(store: &Store) -> usize {
    store.wait_ready(TIMEOUT).wait().unwrap();
    let items = store.range(KeyRange::all()).wait().unwrap().items;
    assert!(items.iter().all(|item| item.value == item.key.repeat(20_000)));
    items.len()
}

fn failure(store: &Store) -> libraft::Error {
    eventually("the failure", || store.group().unwrap().status().unwrap().failure)
}

fn wait_until_it_votes(store: &Store) {
    eventually("its vote", || {
        let members = store.group().unwrap().members().unwrap();
        let all_vote = members.iter().all(|it| it.role == libraft::MemberRole::Voter);
        (members.len() == 3 && all_vote && store.ready().wait().unwrap()).then_some(())
    });
}

#[test]
fn a_member_refuses_the_other_kind_and_loses_nothing() {
    for (kind, other, words) in [(InMemory, OnDisk, "in memory"), (OnDisk, InMemory, "on disk")] {
        let folder = Folder::new();
        folder.expect_elections();
        let store = open(&folder, 1, 1, kind);
        write(&store, 1);
        store.close().wait().unwrap();
        let store = open(&folder, 1, 1, other);
        let error = store.wait_ready(TIMEOUT).wait().unwrap_err();
        assert!(error.message.contains(words), "{error}");
        store.close().wait().unwrap();
        assert_eq!(count(&open(&folder, 1, 1, kind)), 1);
    }
}

#[test]
fn a_store_moves_to_disk_and_back_member_by_member_with_its_history() {
    let folder = Folder::with_key();
    let mut stores = filled(&folder, InMemory);
    let past = Query::new(KeyRange::all()).with_revision(11);
    let mut written = 20;
    for kind in [OnDisk, InMemory] {
        for (store, node_id) in stores.iter_mut().zip(1..) {
            store.close().wait().unwrap();
            fs::remove_dir_all(folder.node(node_id)).unwrap();
            *store = open(&folder, node_id, 3, kind);
            wait_until_it_votes(store);
            write(store, written);
            written += 1;
            assert_eq!(count(store), written as usize);
            assert_eq!(store.range(past.clone()).wait().unwrap().count, 10);
        }
    }
}

#[test]
fn a_backup_of_one_kind_restores_the_other() {
    for (kind, other) in [(InMemory, OnDisk), (OnDisk, InMemory)] {
        let folder = Folder::new();
        let archive = Arc::new(DirectoryStorage::at(folder.node(9)).unwrap());
        let store = open(&folder, 1, 1, kind);
        write(&store, 1);
        store.group().unwrap().backup(archive.clone()).wait().unwrap();

        let later = Folder::new();
        later.expect_elections();
        let restoring =
            GroupOptions { restore_from: Some(archive), ..options(&later, 1, 1, other) };
        let restored = Store::open(node_options(&later, 1), restoring).unwrap();
        write(&restored, 2);
        restored.close().wait().unwrap();
        assert_eq!(count(&open(&later, 1, 1, other)), 2);
    }
}

#[test]
fn a_member_whose_store_directory_was_emptied_gets_the_keys_back() {
    let folder = Folder::new();
    let stores = filled(&folder, OnDisk);
    stores[2].close().wait().unwrap();
    fs::remove_dir_all(directory(&folder, 3)).unwrap();
    assert_eq!(count(&open(&folder, 3, 3, OnDisk)), 20);
}

#[test]
fn a_member_whose_data_directory_was_emptied_keeps_its_file_until_that_is_moved_away() {
    let folder = Folder::with_key();
    let stores = filled(&folder, OnDisk);
    stores[2].close().wait().unwrap();
    fs::remove_dir_all(folder.node(3)).unwrap();
    let store = open(&folder, 3, 3, OnDisk);
    assert!(failure(&store).message.contains("another data directory"), "{}", failure(&store));
    store.close().wait().unwrap();
    let [file] = &files(&folder, 3)[..] else { panic!("it has one file") };
    fs::remove_file(file).unwrap();
    let store = open(&folder, 3, 3, OnDisk);
    wait_until_it_votes(&store);
    assert_eq!(count(&store), 20);
}

#[test]
fn a_damaged_file_stops_only_its_member_which_returns_without_it() {
    let folder = Folder::new();
    let stores = filled(&folder, OnDisk);
    stores[2].close().wait().unwrap();
    let [file] = &files(&folder, 3)[..] else { panic!("it has one file") };
    let mut content = fs::read(file).unwrap();
    let value = content.windows(1000).position(|bytes| bytes == [7; 1000]).unwrap();
    content[value] = 8;
    fs::write(file, content).unwrap();

    let store = open(&folder, 3, 3, OnDisk);
    assert_eq!(store.get([7]).wait().unwrap_err().code, Code::Corrupted);
    assert!(failure(&store).message.contains("is damaged"), "{}", failure(&store));
    write(&stores[0], 20);
    store.close().wait().unwrap();
    fs::remove_file(file).unwrap();
    assert_eq!(count(&open(&folder, 3, 3, OnDisk)), 21);
}

/// Runs a catalog of one node until it is ready, and creates the store `new` in it.
fn run_catalog(folder: &Folder, kind: Kind, new: Option<u64>) -> libraft::Result<()> {
    let node = Node::open(node_options(folder, 1)).unwrap();
    let started = Catalog::start_stores(&node, options(folder, 1, 1, kind));
    if let Ok(catalog) = &started {
        catalog.wait_ready(TIMEOUT).wait().unwrap();
        if let Some(group_id) = new {
            catalog.create_group(GroupSpec::new(group_id, [1])).wait().unwrap();
        }
    }
    node.close().wait().unwrap();
    started.map(drop)
}

#[test]
fn the_node_of_a_catalog_refuses_to_drop_its_store_directory() {
    let folder = Folder::with_key();
    run_catalog(&folder, InMemory, None).unwrap();
    run_catalog(&folder, OnDisk, None).unwrap();
    let error = run_catalog(&folder, InMemory, None).unwrap_err();
    assert_eq!(error.code, Code::InvalidArgument);
    assert!(error.message.contains("with `store_directory`"), "{error}");
    run_catalog(&folder, OnDisk, Some(7)).unwrap();
}

#[test]
fn the_node_of_a_catalog_refuses_a_store_directory_once_it_has_stores() {
    let folder = Folder::with_key();
    run_catalog(&folder, InMemory, Some(7)).unwrap();
    let error = run_catalog(&folder, OnDisk, None).unwrap_err();
    assert!(error.message.contains("without `store_directory`"), "{error}");
    run_catalog(&folder, InMemory, Some(8)).unwrap();
}

#[test]
fn without_a_record_of_its_store_directory_a_node_goes_by_the_stores_that_it_has() {
    let folder = Folder::with_key();
    run_catalog(&folder, OnDisk, Some(7)).unwrap();
    fs::remove_file(folder.node(1).join("stores-on-disk")).unwrap();
    assert_eq!(run_catalog(&folder, InMemory, None).unwrap_err().code, Code::InvalidArgument);
    run_catalog(&folder, OnDisk, None).unwrap();
    assert!(folder.node(1).join("stores-on-disk").exists());
}

#[test]
fn a_catalog_gives_each_store_a_folder_and_a_client_follows_one_with_its_watch_and_lock() {
    let folder = Folder::with_key();
    folder.expect_elections();
    let hosts = [1, 2, 3].map(|node_id| {
        let node = NodeOptions { clients_max: 10, ..node_options(&folder, node_id) };
        let node = Node::open(node).unwrap();
        let catalog = Catalog::start_stores(&node, options(&folder, node_id, 3, OnDisk));
        (node, catalog.unwrap())
    });
    let catalog = &hosts[0].1;
    catalog.wait_ready(TIMEOUT).wait().unwrap();
    catalog.create_group(GroupSpec::new(7, [1])).wait().unwrap();
    catalog.create_group(GroupSpec::new(8, [1]).with_data("memory")).wait().unwrap();
    assert_eq!(files(&folder, 1).len(), 1);

    let cluster_key = node_options(&folder, 1).cluster_key;
    let role = ClientRole::Write;
    let key = libraft::generate_client_key(&cluster_key, "tests", "web", role, 60 * TIMEOUT);
    let key = key.unwrap();
    for group_id in [7, 8] {
        let client = Store::connect([folder.address(3)], &key, group_id).unwrap();
        assert_eq!(count(&client), 0);
        let mut watch = client.watch(KeyRange::between([0], [9])).wait().unwrap();
        let lock = client.lock("job", LockOptions::default().with_ttl(TIMEOUT)).wait().unwrap();
        for (from, to) in [(1, 2), (2, 3)] {
            write(&client, from as u8);
            catalog.move_replica(group_id, from, to).wait().unwrap();
        }
        write(&client, 3);
        for number in 1..=3 {
            let event = eventually("the event", || watch.next_timeout(TIMEOUT)?.ok());
            assert_eq!(event.item.key, [number][..]);
        }
        assert!(lock.unlock().wait().unwrap());
        assert_eq!(count(&client), 3);
    }
    assert_eq!(files(&folder, 3).len(), 1);
    catalog.delete_group(7).wait().unwrap();
    eventually("the deletions", || (1..=3).all(|it| files(&folder, it).is_empty()).then_some(()));
}
