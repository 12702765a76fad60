//! Minimum disk space: a node with a small state needs little, and keeps serving on a 256 MiB disk.

use std::fs;
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use libraft::catalog::{Catalog, CatalogGroup, GroupFactory, GroupSpec};
use libraft::machine::{MachineError, MachineResult};
use libraft::{Code, Group, GroupOptions, Machine, Node, NodeOptions, stopped};
use libraft_rig::poll;

use libraft_processes::counter::{Counter, TIMEOUT, alone, count, node_options};
use libraft_processes::fresh_directory;
use libraft_processes::tmpfs::{Tmpfs, in_own_namespace};

const MIB: u64 = 1 << 20;

fn bytes_below(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap());
    let bytes = entries.map(|entry| {
        if entry.file_type().unwrap().is_dir() {
            bytes_below(&entry.path())
        } else {
            entry.metadata().unwrap().len()
        }
    });
    bytes.sum()
}

#[test]
fn a_counter_takes_little_space() {
    let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "small-counter");
    assert_eq!(count(&directory, 100, 1, 1), 100);
    let bytes = bytes_below(&directory);
    assert!(bytes < 100 * MIB, "a counter takes {} MiB", bytes / MIB);
    let _ = fs::remove_dir_all(&directory);
}

#[test]
fn a_disk_of_256_mib_is_never_full_for_good() {
    in_own_namespace("small_disk::a_disk_of_256_mib_is_never_full_for_good", || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "small-disk").join("member");
        let _disk = Tmpfs::mount(&directory, 256 * MIB);
        // More than the disk's capacity, and the same again after a restart.
        let once = 400 * MIB;
        assert_eq!(count(&directory, 400, 64, 16 << 10), once);
        assert_eq!(count(&directory, 400, 64, 16 << 10), 2 * once);
    });
}

#[test]
fn a_node_starts_on_a_full_disk_and_is_refused_without_harm_if_it_has_no_reserve() {
    let name =
        "small_disk::a_node_starts_on_a_full_disk_and_is_refused_without_harm_if_it_has_no_reserve";
    in_own_namespace(name, || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "full-start").join("member");
        let disk = Tmpfs::mount(&directory, 256 * MIB);
        let start = || {
            let node = Node::open(node_options(&directory)).unwrap();
            let group = node.start_group(alone(), Counter::default()).unwrap();
            (node, group)
        };
        let (node, group) = start();
        group.wait_ready(TIMEOUT).wait().unwrap();
        let mut sum = 0;
        while bytes_below(&directory.join("log/values")) == 0 {
            sum += group.propose(&[1; 1000]).wait().map(|_| 1000).unwrap();
        }
        node.close().wait().unwrap();
        disk.fill();
        let (node, _) = start();
        let is_full = || node.status().unwrap().full.then_some(()).ok_or("it is not full");
        poll(TIMEOUT, Duration::from_millis(10), is_full).unwrap();
        let has_reserve = || {
            let bytes = directory.join("log/reserve").metadata().unwrap().len();
            (bytes > 16 * MIB).then_some(()).ok_or("nothing is reserved for the next start")
        };
        poll(TIMEOUT, Duration::from_millis(10), has_reserve).unwrap();
        node.close().wait().unwrap();
        // The other program takes whatever the node has released.
        disk.fill();
        start().0.close().wait().unwrap();

        // There is room for the identity, but not for the copy of sled.
        disk.clear();
        fs::remove_file(directory.join("log/reserve")).unwrap();
        fs::write(directory.join("gap"), [1; 4096]).unwrap();
        disk.fill();
        fs::remove_file(directory.join("gap")).unwrap();
        assert_eq!(Node::open(node_options(&directory)).unwrap_err().code, Code::NoSpace);
        disk.clear();
        assert_eq!(count(&directory, 1, 1, 1), sum + 1);
    });
}

/// sled writes while it opens, so space can run out before its copy, during it, or afterwards.
#[test]
fn a_start_loses_nothing_wherever_it_runs_out_of_space() {
    in_own_namespace("small_disk::a_start_loses_nothing_wherever_it_runs_out_of_space", || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "short-start").join("member");
        let disk = Tmpfs::mount(&directory, 256 * MIB);
        let mut sum = 0;
        while bytes_below(&directory.join("log/values")) == 0 {
            sum = count(&directory, 10, 100, 1000);
        }
        let sled = directory.join("log/sled");
        let database = || {
            let generations = fs::read_dir(&sled).unwrap().map(|entry| entry.unwrap().path());
            fs::read(generations.max().unwrap().join("db")).unwrap()
        };
        let copy_bytes = database().len();
        // Each small file that a start writes takes a block.
        let extras = (0..12).chain((4..15).map(|power| 1 << power)).map(|blocks| blocks * 4096);
        let with_copy = extras.map(|bytes| copy_bytes + bytes);
        for free_bytes in [0, 4096, copy_bytes / 2].into_iter().chain(with_copy) {
            let _ = fs::remove_file(directory.join("log/reserve"));
            fs::write(directory.join("gap"), vec![1; free_bytes]).unwrap();
            disk.fill();
            fs::remove_file(directory.join("gap")).unwrap();
            let before = database();
            let started = Node::open(node_options(&directory)).and_then(|it| it.close().wait());
            disk.clear();
            let Err(error) = started else {
                assert!(free_bytes > copy_bytes, "sled was opened without room for its copy");
                continue;
            };
            assert_eq!(error.code, Code::NoSpace, "with {free_bytes} bytes: {error}");
            assert!(database() == before, "with {free_bytes} bytes, sled was changed: {error}");
        }
        assert_eq!(count(&directory, 1, 1, 1), sum + 1);
    });
}

#[test]
fn a_start_on_a_full_disk_does_not_make_snapshots_frequent_for_good() {
    let name = "small_disk::a_start_on_a_full_disk_does_not_make_snapshots_frequent_for_good";
    in_own_namespace(name, || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "refilled").join("member");
        let disk = Tmpfs::mount(&directory, 512 * MIB);
        count(&directory, 1, 1, 1);
        disk.fill();
        let node = Node::open(node_options(&directory)).unwrap();
        let group = node.start_group(alone(), Counter::default()).unwrap();
        disk.clear();
        group.wait_ready(TIMEOUT).wait().unwrap();
        // Until the node has noticed the space, 12 MiB are several snapshots.
        let until = Instant::now() + TIMEOUT;
        loop {
            let before = group.take_snapshot().wait().unwrap().index;
            let is_written = (0..12).all(|_| group.propose(&[1; 1_000_000]).wait().is_ok());
            if is_written && group.status().unwrap().snapshot_index <= before {
                break;
            }
            assert!(Instant::now() < until, "{:?}", group.status());
        }
        node.close().wait().unwrap();
    });
}

#[test]
fn a_group_that_is_started_while_the_disk_is_full_knows_it() {
    in_own_namespace("small_disk::a_group_that_is_started_while_the_disk_is_full_knows_it", || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "late-group").join("member");
        let _disk = Tmpfs::mount(&directory, 256 * MIB);
        let node = Node::open(node_options(&directory)).unwrap();
        let keeps_all =
            GroupOptions { group_id: 2, snapshot_entries: 0, snapshot_log_bytes: 0, ..alone() };
        let other = node.start_group(keeps_all, Counter::default()).unwrap();
        other.wait_ready(TIMEOUT).wait().unwrap();
        let until = Instant::now() + TIMEOUT;
        // Maintenance may find room once more after the disk was reported full. Then try again.
        let warning = (3..).find_map(|group_id| {
            // When a large entry is refused, there may still be room for small ones.
            let mut bytes = 100_000;
            while !node.status().unwrap().full {
                assert!(Instant::now() < until, "the disk is never full: {:?}", node.status());
                let (sender, receiver) = mpsc::channel();
                other
                    .propose(&vec![b'x'; bytes])
                    .on_complete(move |result| sender.send(result.is_ok()).unwrap())
                    .unwrap();
                let is_applied = receiver.recv_timeout(TIMEOUT).unwrap();
                bytes = if is_applied { (2 * bytes).min(100_000) } else { 1 };
            }
            let options = GroupOptions { group_id, ..alone() };
            let group = node.start_group(options, Counter::default()).unwrap();
            while node.status().unwrap().full && group.status().unwrap().warning.is_none() {
                assert!(Instant::now() < until, "the group does not notice: {:?}", group.status());
                std::thread::sleep(Duration::from_millis(10));
            }
            group.status().unwrap().warning
        });
        assert_eq!(warning.unwrap().code, libraft::Code::NoSpace);
        node.close().wait().unwrap();
    });
}

#[test]
fn an_entry_that_never_fits_does_not_keep_the_log_full() {
    in_own_namespace("small_disk::an_entry_that_never_fits_does_not_keep_the_log_full", || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "large-entry").join("member");
        let _disk = Tmpfs::mount(&directory, 256 * MIB);
        let options = NodeOptions { free_bytes_min: 160 * MIB, ..node_options(&directory) };
        let node = Node::open(options).unwrap();
        let options = GroupOptions { proposal_bytes_max: 32 * MIB, ..alone() };
        let group = node.start_group(options, Counter::default()).unwrap();
        group.wait_ready(TIMEOUT).wait().unwrap();
        let refusal = group.propose(&vec![b'x'; 32 << 20]).wait().unwrap_err();
        assert_eq!(refusal.code, libraft::Code::NoSpace, "{refusal}");
        let until = Instant::now() + TIMEOUT;
        for warns in [true, false] {
            while group.status().unwrap().warning.is_some() != warns {
                assert!(Instant::now() < until, "{:?}", group.status());
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        node.close().wait().unwrap();
    });
}

#[test]
fn a_disk_that_is_too_small_is_named_at_the_opening() {
    in_own_namespace("small_disk::a_disk_that_is_too_small_is_named_at_the_opening", || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "tiny-disk").join("member");
        let _disk = Tmpfs::mount(&directory, 128 * MIB);
        let error = Node::open(node_options(&directory)).expect_err("it does not open");
        assert_eq!(error.code, libraft::Code::NoSpace);
        assert!(error.message.contains("needs one of 256 MiB at least"), "{error}");
    });
}

const UNDELETABLE: u64 = 8;

struct Counters;

impl GroupFactory for Counters {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        Ok((GroupOptions::new(group.group_id), Counter::default().into()))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        match group.group_id {
            UNDELETABLE => Err(MachineError::new("the volume is read-only")),
            _ => Ok(()),
        }
    }
}

fn fill_the_log(node: &Node, group: &Group) {
    for bytes in [64 << 10, 1] {
        let data = vec![1; bytes];
        while !group.propose(&data).wait().is_err_and(|it| it.code == Code::NoSpace) {}
    }
    while !node.status().unwrap().full {
        drop(group.propose(&[1]).wait());
    }
}

#[test]
fn a_lost_deletion_whose_data_did_not_fit_is_left_to_the_operator() {
    let name = "small_disk::a_lost_deletion_whose_data_did_not_fit_is_left_to_the_operator";
    in_own_namespace(name, || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "undeleted").join("member");
        let disk = Tmpfs::mount(&directory, 256 * MIB);
        let start = |catalog_id| {
            let node = Node::open(node_options(&directory)).unwrap();
            let options = GroupOptions::new(catalog_id).with_initial_members([(1, "127.0.0.1:0")]);
            (Catalog::start(&node, options, Counters).unwrap(), node)
        };
        let wait_for_problem = |node: &Node, text: &str| {
            let find =
                || node.health().unwrap().problems.into_iter().find(|it| it.message.contains(text));
            poll(TIMEOUT, Duration::from_millis(10), || find().ok_or(text)).unwrap();
        };
        let spec = GroupSpec::new(UNDELETABLE, [1]).with_data(vec![1; 129]);
        let (catalog, node) = start(1);
        catalog.create_group(spec.clone()).wait().unwrap();
        disk.fill();
        fill_the_log(&node, &node.group(UNDELETABLE).unwrap());
        catalog.delete_group(UNDELETABLE).on_complete(drop).unwrap();
        wait_for_problem(&node, "the volume is read-only");
        disk.clear();
        node.close().wait().unwrap();

        // A new catalog knows as little as one that is rebuilt without a copy.
        let (_, node) = start(2);
        assert_eq!(node.forget_group(UNDELETABLE).wait().unwrap_err().code, Code::Busy);
        node.close().wait().unwrap();
        stopped::forget_group(&node_options(&directory), UNDELETABLE, true).unwrap();
        let (catalog, node) = start(2);
        catalog.create_group(spec).wait().unwrap();
        node.close().wait().unwrap();
    });
}

#[test]
fn a_catalog_deletes_a_group_although_the_disk_is_full() {
    in_own_namespace("small_disk::a_catalog_deletes_a_group_although_the_disk_is_full", || {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "relieved").join("member");
        let disk = Tmpfs::mount(&directory, 256 * MIB);
        let listening = |node_id, directory: &Path| {
            let listen_address = "127.0.0.1:0".to_string();
            Node::open(NodeOptions { node_id, listen_address, ..node_options(directory) }).unwrap()
        };
        let address = |node: &Node| node.status().unwrap().address;
        let node = listening(1, &directory);
        let roomy = listening(2, &directory.with_file_name("roomy"));
        let options =
            GroupOptions::new(1).with_initial_members([(1, address(&node)), (2, address(&roomy))]);
        let [catalog, other] =
            [&node, &roomy].map(|it| Catalog::start(it, options.clone(), Counters).unwrap());
        catalog.wait_ready(TIMEOUT).wait().unwrap();
        catalog.create_group(GroupSpec::new(9, [1])).wait().unwrap();
        other.wait_ready(TIMEOUT).wait().unwrap();
        let group = node.group(9).unwrap();
        disk.fill();
        fill_the_log(&node, &group);
        let refused = catalog.create_group(GroupSpec::new(10, [1])).wait().unwrap_err();
        assert_eq!(refused.code, Code::NoSpace, "{refused}");
        // Nor may a node that has space use up what the deletion needs, after a heartbeat.
        let create = |group_id| other.create_group(GroupSpec::new(group_id, [2])).wait().err();
        let refused = (11..).find_map(create).unwrap();
        assert!(refused.message.contains("the logs of the nodes [1]"), "{refused}");
        catalog.delete_group(9).wait().unwrap();
        assert!(node.group(9).is_none());
        roomy.close().wait().unwrap();
        disk.clear();
        node.close().wait().unwrap();
    });
}
