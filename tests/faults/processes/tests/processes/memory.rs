//! How much of the host's memory a node takes: when it is idle, and with a log that does not fit
//! into its journal.

use std::time::{Duration, Instant};

use libraft::{GroupOptions, Node, NodeOptions};
use libraft_processes::cluster::{Cluster, Settings};
use libraft_processes::counter::{Counter, TIMEOUT, alone, count_watched, node_options};
use libraft_processes::isolation::in_own_process;
use libraft_processes::{fresh_directory, process_status};

/// In an optimised program, all resident memory counts: it must be less than 20 MiB. The code of an
/// unoptimised program is several times as large, so there only allocated memory counts, and 8 MiB
/// are reserved for the code.
const MEASURE: (&str, u64) =
    if cfg!(debug_assertions) { ("RssAnon", 12 << 10) } else { ("VmRSS", 20 << 10) };

#[test]
fn a_node_with_one_idle_group_has_less_than_20_mib_resident() {
    let (name, kib_max) = MEASURE;
    for members in [1, 3] {
        let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), &format!("memory-{members}"));
        let settings = Settings { members, ..Settings::default() };
        let mut cluster = Cluster::start(env!("CARGO_BIN_EXE_list_member"), &directory, settings);
        // The group has done some work and is idle now.
        for member in 0..members {
            cluster.put(member, 1_000);
        }
        cluster.settle();
        cluster.check();
        for member in 0..members {
            let kib = process_status(cluster.process_id(member), name);
            println!("member {} of {members}: {name} {kib} KiB", member + 1);
            assert!(kib < kib_max, "{name} is {kib} KiB, {kib_max} are allowed");
        }
        drop(cluster);
        let _ = std::fs::remove_dir_all(&directory);
    }
}

/// With small segments and large entries, most of the log is moved into sled. Without a limit, sled
/// would allocate memory as fast as it gets work, and the allocator returns little of it.
#[test]
fn a_log_of_gigabytes_that_is_moved_into_sled_takes_less_than_200_mib() {
    in_own_process(
        "memory::a_log_of_gigabytes_that_is_moved_into_sled_takes_less_than_200_mib",
        || {
            let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "memory-of-moves");
            let options = NodeOptions { segment_bytes: 16 << 20, ..node_options(&directory) };
            let rounds = 1920;
            let count = 64;
            let bytes = 16 << 10;
            let mut kib_max = 0;
            let sum = count_watched(options, [rounds, count, bytes], || {
                kib_max = kib_max.max(process_status(std::process::id(), "RssAnon"));
            });
            assert_eq!(sum, (rounds * count * bytes) as u64);
            println!("at most {} MiB", kib_max >> 10);
            assert!(kib_max < 200 << 10, "{} MiB are resident", kib_max >> 10);
            let _ = std::fs::remove_dir_all(&directory);
        },
    );
}

/// `LIBRAFT_BACKLOG_MIB=4096` sets the size of the backlog.
#[test]
fn a_backlog_takes_less_than_200_mib_and_its_space_comes_back_without_further_writes() {
    in_own_process(
        "memory::a_backlog_takes_less_than_200_mib_and_its_space_comes_back_without_further_writes",
        || {
            let mib: u64 = std::env::var("LIBRAFT_BACKLOG_MIB")
                .map_or(320, |text| text.parse().expect("a number of MiB"));
            let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "backlog");
            let open = || {
                let options = NodeOptions { segment_bytes: 8 << 20, ..node_options(&directory) };
                let node = Node::open(options).unwrap();
                let options = GroupOptions {
                    snapshot_entries: 0,
                    snapshot_log_bytes: 0,
                    retained_entries: 0,
                    ..alone()
                };
                let group = node.start_group(options, Counter::default()).unwrap();
                group.wait_ready(10 * TIMEOUT).wait().unwrap();
                (node, group)
            };
            let check_peak = |step: &str| {
                let peak_mib = process_status(std::process::id(), "VmHWM") >> 10;
                println!("{mib} MiB {step}: at most {peak_mib} MiB were resident");
                assert!(peak_mib < 200);
            };

            let (node, group) = open();
            let data = vec![b'x'; 1 << 20];
            let offsets = Vec::from_iter((0..=16).map(|at| at << 16));
            let mut left = 16 * mib as usize;
            while left > 0 {
                let offsets = &offsets[..=left.min(16)];
                let data = &data[..left.min(16) << 16];
                for result in group.propose_packed(data, offsets).wait().unwrap() {
                    match result {
                        Ok(_) => left -= 1,
                        Err(error) => assert!(error.retriable(), "{error}"),
                    }
                }
            }
            node.close().wait().unwrap();
            check_peak("written");

            let (node, group) = open();
            let sum = group.propose(b"x").wait().unwrap().result;
            assert_eq!(sum[..], ((mib << 20) + 1).to_le_bytes());
            let checkpoint_mib = || node.status().unwrap().checkpoint_bytes >> 20;
            assert!(checkpoint_mib() > mib * 3 / 4, "the backlog is not in the checkpoint");
            check_peak("applied after a restart");

            group.take_snapshot().wait().unwrap();
            let until = Instant::now() + TIMEOUT;
            while checkpoint_mib() > 100 {
                assert!(Instant::now() < until, "the checkpoint keeps {} MiB", checkpoint_mib());
                std::thread::sleep(Duration::from_millis(10));
            }
            node.close().wait().unwrap();
            check_peak("compacted");
            let _ = std::fs::remove_dir_all(&directory);
        },
    );
}
