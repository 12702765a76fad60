//! What only a file can meet: power cuts, damage, a full disk, and another data directory.

use super::*;
use crate::disk::MemoryDisk;
use crate::store::state::StateSnapshot;
use crate::store::state::tests::{Log, Random, file_on};
use crate::store::{Command, Operation, VALUE_BYTES_MAX};

fn sync(log: &Log) -> Result<()> {
    let commit = log.state.write().commit_file()?;
    commit.map_or(Ok(()), UnsyncedCommit::sync)
}

fn file_of(disk: &MemoryDisk) -> (std::path::PathBuf, u64) {
    let [file] = &disk.files()[..] else { panic!("{:?}", disk.files()) };
    file.clone()
}

/// Random entries, and the snapshot after each of them.
fn history(seed: u64, count: usize) -> (Vec<crate::Bytes>, Vec<Vec<u8>>) {
    let mut random = Random(seed);
    let mut log = Log::in_memory();
    let mut entries = Vec::new();
    let mut snapshots = vec![log.bytes()];
    while entries.len() < count {
        let Ok(data) = random.command(&log).encode() else { continue };
        log.apply_data(&data);
        entries.push(data);
        snapshots.push(log.bytes());
    }
    (entries, snapshots)
}

#[test]
fn a_power_cut_at_any_write_leaves_the_state_of_the_last_sync_or_of_the_next() {
    let (entries, snapshots) = history(1, 120);
    // Returns the last index that was durable.
    let run = |disk: &MemoryDisk| {
        let mut synced = 0;
        let _ = (|| -> Result<()> {
            let mut log = Log::open(disk)?;
            for (index, data) in (1..).zip(&entries) {
                log.apply_data(data);
                log.sweep();
                if index == 70 {
                    let restored = file_on(disk).restore(&snapshots[70][..], 70, || ())?;
                    log.state = crate::os::lock::RwLock::new(restored);
                    synced = index;
                } else if index % 30 == 0 {
                    sync(&log)?;
                    synced = index;
                }
            }
            Ok(())
        })();
        synced
    };
    let whole = MemoryDisk::new();
    assert_eq!(run(&whole), 120);
    for operations in 0..whole.operations() {
        let disk = MemoryDisk::new();
        disk.stop_after(operations);
        let synced = run(&disk);
        let mut log = Log::open(&disk.crash(operations)).unwrap();
        let index = log.index as usize;
        assert!(index >= synced && log.bytes() == snapshots[index], "{operations}: {index}");
        for data in &entries[index..] {
            log.apply_data(data);
            log.sweep();
        }
        assert!(log.bytes() == snapshots[120], "{operations}: after {index}");
    }
}

#[test]
fn a_changed_bit_is_reported_or_does_not_matter() {
    let (entries, snapshots) = history(2, 200);
    let disk = MemoryDisk::new();
    let mut log = Log::open(&disk).unwrap();
    for data in &entries {
        log.apply_data(data);
    }
    sync(&log).unwrap();
    drop(log);
    let (path, length) = file_of(&disk);
    let mut reported = 0;
    for offset in (0..length).step_by(509).chain(0..64).chain(4096..4200) {
        let disk = disk.image();
        disk.damage(&path, offset, offset as u32 % 8).unwrap();
        let read = Log::open(&disk).and_then(|log| {
            let mut bytes = Vec::new();
            let snapshot = StateSnapshot::of(&log.state.read());
            let _ = snapshot.write(&log.state, &mut bytes);
            let checked = log.state.read().keyspace.check();
            checked.map(|()| bytes)
        });
        match read {
            Ok(bytes) => assert!(bytes == snapshots[200], "{offset}"),
            Err(error) => {
                assert!(error.code == Code::Corrupted, "{offset}: {error}");
                reported += 1;
            }
        }
    }
    assert!(reported > 100, "{reported}");
}

#[test]
fn a_file_that_has_lost_its_end_is_damaged() {
    let disk = MemoryDisk::new();
    drop(Log::open(&disk).unwrap());
    for length in [10_000, 100, 0] {
        let disk = disk.image();
        disk.open(&file_of(&disk).0, OpenMode::ReadWrite).unwrap().set_len(length).unwrap();
        assert_eq!(Log::open(&disk).err().unwrap().code, Code::Corrupted, "{length}");
    }
}

#[test]
fn a_steady_load_does_not_grow_the_file_even_while_a_snapshot_is_saved() {
    let disk = MemoryDisk::new();
    let mut log = Log::open(&disk).unwrap();
    let mut random = Random(3);
    let mut lengths = Vec::new();
    let mut _saving = None;
    for round in 0..24 {
        if round == 2 {
            _saving = Some(StateSnapshot::of(&log.state.read()));
        }
        for _ in 0..200 {
            let value = vec![7; [100, 3000, 70_000][random.below(20).saturating_sub(17) as usize]];
            log.txn(Operation::put(random.below(200).to_string(), value)).unwrap();
            let keyspace = &mut log.state.write().keyspace;
            let recent = keyspace.take_recent();
            keyspace.sweep(2 * recent.count, 2 * recent.bytes);
        }
        log.apply(Command::Compact(log.status().revision)).unwrap();
        sync(&log).unwrap();
        lengths.push(file_of(&disk).1);
    }
    assert!(lengths[8..].iter().max() <= lengths[..8].iter().max().map(|it| 2 * it).as_ref());
    assert!(lengths[23] < 10 << 20, "{lengths:?}");
}

#[test]
fn the_largest_values_are_kept_whole_and_a_scan_of_keys_reads_none() {
    let disk = MemoryDisk::new();
    let mut log = Log::open(&disk).unwrap();
    let value = Vec::from_iter((0..VALUE_BYTES_MAX).map(|at| (at % 251) as u8));
    for key in ["a", "b", "c"] {
        log.txn(Operation::put(key, &value)).unwrap();
    }
    sync(&log).unwrap();
    drop(log);
    let log = Log::open(&disk).unwrap();
    assert!(log.items_at(0).iter().all(|item| item.value == value));
    drop(log);

    let (path, _) = file_of(&disk);
    let mut content = Vec::new();
    disk.open(&path, OpenMode::Read).unwrap().read_all(&mut content, usize::MAX).unwrap();
    for (page, bytes) in content.chunks(4096).enumerate() {
        if bytes.windows(3).filter(|it| *it == [7, 8, 9]).count() > 10 {
            disk.damage(&path, page as u64 * 4096 + 2000, 0).unwrap();
        }
    }
    let mut log = Log::open(&disk).unwrap();
    let query = crate::store::Query::new(crate::store::KeyRange::all());
    for (keys_only, is_intact) in [(true, true), (false, false)] {
        log.txn(Operation::Get(query.clone().with_keys_only(keys_only))).unwrap();
        assert_eq!(log.state.read().keyspace.check().is_ok(), is_intact);
    }
}

#[test]
fn a_full_disk_is_named_and_costs_nothing_that_was_synced() {
    let disk = MemoryDisk::new();
    let mut log = Log::open(&disk).unwrap();
    log.txn(Operation::put("kept", "")).unwrap();
    sync(&log).unwrap();
    disk.set_capacity(Some(disk.used_bytes()));
    log.txn(Operation::put("large", vec![7; VALUE_BYTES_MAX])).unwrap();
    let error = sync(&log).unwrap_err();
    assert!(error.message.contains("free space"), "{error}");
    drop(log);
    disk.set_capacity(None);
    assert_eq!(Log::open(&disk).unwrap().items_at(0).len(), 1);
}

#[test]
fn the_file_of_another_data_directory_is_neither_used_nor_replaced() {
    let disk = MemoryDisk::new();
    drop(Log::open(&disk).unwrap());
    let open = |node_id, incarnation| {
        StoreFile::new(Arc::new(disk.clone()), (node_id, Uuid([incarnation; 16])), 1, 1 << 20)
            .open()
    };
    assert_eq!(open(1, 2).err().unwrap().code, Code::WrongIdentity);
    assert_eq!(disk.files().len(), 1);
    // Nodes that share a directory by mistake share no file.
    drop(open(11, 2).unwrap());
    assert_eq!(disk.files().len(), 2);
}
