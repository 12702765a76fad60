//! Tests of nodes that keep their log on a file system of the program.

#[path = "../../../tests/faults/storage/src/adaptor.rs"]
mod adaptor;

use std::sync::Arc;

use libraft::internals::disk::MemoryDisk;
use libraft::{Code, InitialMember, Node, NodeOptions, stopped};

use crate::checkpoint_stores::Store;
use crate::support::{
    Behaviour, Folder, Member, TIMEOUT, eventually, group_options, node_options, propose, start,
};

/// The journal has two segments of 1 MiB, so they are soon recycled.
fn options(folder: &Folder, disk: &MemoryDisk, store: &Arc<Store>) -> NodeOptions {
    NodeOptions {
        log_file_system: Some(adaptor::adapted(disk.clone())),
        checkpoint_store: Some(store.clone()),
        segments_max: 2,
        ..node_options(folder, 1)
    }
}

fn run(options: NodeOptions) -> Member {
    let mut group = group_options(&[]);
    group.initial_members = vec![InitialMember::new(1, "127.0.0.1:0")];
    let member = start(Node::open(options).unwrap(), group, Behaviour::default());
    member.group.wait_ready(TIMEOUT).wait().unwrap();
    member
}

fn entry(number: usize) -> String {
    format!("{number:09} ").repeat(10_000)
}

#[test]
fn what_was_acknowledged_survives_power_cuts_of_the_adaptor() {
    let folder = Folder::new();
    let mut disk = MemoryDisk::new();
    let mut store = Store::new();
    let mut acknowledged = 0;
    for seed in 0..12 {
        let member = run(options(&folder, &disk, &store));
        let found = member.probe.texts();
        assert!((acknowledged..=acknowledged + 1).contains(&found.len()), "seed {seed}");
        assert!(found.iter().enumerate().all(|(at, text)| *text == entry(at)), "seed {seed}");
        acknowledged = found.len();
        disk.stop_after(seed * 5);
        while propose(&member.group, &entry(acknowledged)).is_ok() {
            acknowledged += 1;
        }
        let _ = member.node.close().wait();
        disk = disk.crash(seed);
        store = store.after_power_cut();
    }
    assert!(acknowledged > 40, "the journal was recycled");
}

#[test]
fn only_calls_that_have_the_adaptor_open_the_node() {
    let folder = Folder::new();
    let disk = MemoryDisk::new();
    let with = options(&folder, &disk, &Store::new());
    let member = run(with.clone());
    let index = propose(&member.group, "kept").unwrap().index;
    member.node.close().wait().unwrap();
    assert!(!with.directory.join("log").exists());

    let like_raftctl = node_options(&folder, 1);
    for error in
        [stopped::verify(&like_raftctl).unwrap_err(), Node::open(like_raftctl).unwrap_err()]
    {
        assert_eq!(error.code, Code::WrongIdentity);
        assert!(error.message.contains("`log_file_system`"), "{error}");
    }
    let empty = Some(adaptor::adapted(MemoryDisk::new()));
    let error = Node::open(NodeOptions { log_file_system: empty, ..with.clone() }).unwrap_err();
    assert_eq!(error.code, Code::WrongIdentity);
    let error = Node::open(NodeOptions { checkpoint_store: None, ..with.clone() }).unwrap_err();
    assert!(error.message.contains("needs a `checkpoint_store`"), "{error}");

    let operations = disk.operations();
    assert_eq!(stopped::inspect(&with).unwrap().groups[0].last_index, index);
    stopped::verify(&with).unwrap();
    assert_eq!(disk.operations(), operations, "an inspection writes nothing");
    stopped::forget_group(&with, 1, true).unwrap();
    assert!(stopped::inspect(&with).unwrap().groups.is_empty());
}

#[test]
fn a_full_adaptor_refuses_proposals_until_it_has_space_again() {
    let folder = Folder::new();
    let disk = MemoryDisk::new();
    let member = run(NodeOptions { segments_max: 64, ..options(&folder, &disk, &Store::new()) });
    disk.set_capacity(Some(disk.used_bytes()));
    let refusal = (0..500).find_map(|number| propose(&member.group, &entry(number)).err());
    assert_eq!(refusal.map(|error| error.code), Some(Code::NoSpace));
    disk.set_capacity(None);
    eventually("space", || propose(&member.group, "again").ok());
}
