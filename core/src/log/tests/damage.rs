//! Tests with damaged files: the log recovers everything, or the error names file and offset.

use std::path::Path;

use super::{Random, entries, open};
use crate::disk::{Disk, MemoryDisk, OpenMode};
use crate::log::*;
use crate::types::ids::RaftId;

/// A log with two groups, overwritten entries, and several segments, some of them recycled.
fn written(is_sealed: bool) -> MemoryDisk {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk, 1).unwrap();
    let a = log.create_group(1);
    let b = log.create_group(2);
    for round in 0..60 {
        log.append(a, entries(round * 4 + 1, 6, round / 10 + 1, 700), true);
        log.append(
            b,
            Record::HardState(HardState { term: round, vote: RaftId::new(1), commit: 1 }),
            true,
        );
        log.barrier().unwrap();
        if round < 50 {
            log.maintain().unwrap();
        }
    }
    if is_sealed {
        log.close().unwrap();
    }
    disk.crash(1)
}

fn describe(disk: &MemoryDisk) -> Result<String> {
    let (log, groups) = open(disk, 2)?;
    let mut text = format!("{groups:?}");
    for group in &groups {
        text += &format!("{:?}", log.read_all(group)?);
    }
    Ok(text)
}

fn files(disk: &MemoryDisk) -> Vec<(String, u64)> {
    let folder = Path::new("journal");
    let names = disk.list(folder).unwrap().into_iter();
    names
        .map(|name| {
            let length = disk.open(&folder.join(&name), OpenMode::Read).unwrap().len().unwrap();
            (name, length)
        })
        .collect()
}

#[test]
fn a_flipped_bit_anywhere_in_a_sealed_journal_is_harmless_or_named() {
    let disk = written(true);
    let intact = describe(&disk).unwrap();
    let mut random = Random(1);
    let mut harmless = 0;
    let mut named = 0;
    for (name, length) in files(&disk) {
        let path = Path::new("journal").join(&name);
        // In every block, flip a bit near the start, where the headers are, and one anywhere.
        for block in 0..length / 4096 {
            for within in [random.below(64), random.below(4096)] {
                let offset = block * 4096 + within;
                let bit = random.below(8) as u32;
                let damaged = disk.crash(1);
                damaged.damage(&path, offset, bit).unwrap();
                match describe(&damaged) {
                    Ok(text) => {
                        assert!(text == intact, "{name}, offset {offset}, bit {bit}");
                        harmless += 1;
                    }
                    Err(error) => {
                        assert_eq!(error.code, Code::Corrupted, "{error}");
                        assert!(error.message.contains(&name), "{error}: {name}");
                        assert!(error.message.contains("at offset"), "{error}");
                        named += 1;
                    }
                }
            }
        }
    }
    assert!(harmless > 20 && named > 50, "{harmless}, {named}");
}

#[test]
fn damage_to_the_very_last_batch_of_an_unsealed_journal_passes_for_a_torn_write() {
    let disk = written(false);
    let (log, groups) = open(&disk, 2).unwrap();
    let newest = log.live.back().unwrap();
    let path = newest.segment.file.path.clone();
    disk.damage(&path, newest.end - 4096, 0).unwrap();
    let (_, after) = open(&disk, 3).unwrap();
    assert_eq!(groups[1].hard_state.term - 1, after[1].hard_state.term);
}

#[test]
fn after_a_torn_write_the_log_continues_in_a_new_segment_and_recovers_again() {
    let disk = written(false);
    let (log, _) = open(&disk, 2).unwrap();
    let newest = log.live.back().unwrap();
    let path = newest.segment.file.path.clone();
    let end = newest.end;
    disk.damage(&path, end - 4096, 0).unwrap();
    let (mut log, groups) = open(&disk, 3).unwrap();
    let lsn = log.status().appended_lsn;
    log.append(groups[1].log_id, Record::Meta(bytes::Bytes::from_static(b"after")), true);
    log.barrier().unwrap();
    assert_ne!(log.live.back().unwrap().segment.file.path, path);
    let (log, groups) = open(&disk.crash(5), 4).unwrap();
    assert_eq!(log.status().appended_lsn, lsn + 1);
    assert_eq!(&groups[1].meta[..], b"after");
    // A discarded batch stays discarded, even if it becomes readable again.
    disk.damage(&path, end - 4096, 0).unwrap();
    let outcome = open(&disk.crash(5), 5);
    assert!(outcome.is_err() || &outcome.unwrap().1[1].meta[..] == b"after");
}

#[test]
fn a_torn_first_batch_does_not_reappear_when_the_next_use_of_its_file_is_torn_too() {
    let disk = written(true);
    let (mut log, groups) = open(&disk, 2).unwrap();
    log.append(groups[1].log_id, Record::Meta(vec![0; 3_000].into()), true);
    log.barrier().unwrap();
    let path = log.live.back().unwrap().segment.file.path.clone();
    // One sector of zeros has not reached the disk.
    let disk = disk.crash(1);
    let offset = 4096 + 2048;
    disk.damage(&path, offset, 0).unwrap();
    let recovered = describe(&disk).unwrap();

    // Of the file's next use only that sector does, which is padding.
    let disk = disk.crash(2);
    disk.open(&path, OpenMode::ReadWrite).unwrap().write_at(&[0; 512], offset).unwrap();
    assert!(describe(&disk).unwrap() == recovered, "the discarded record is back");
}

#[test]
fn a_free_segment_whose_header_was_damaged_survives_a_power_cut_at_its_next_use() {
    let disk = written(false);
    let (log, _) = open(&disk, 2).unwrap();
    for free in log.ready.iter() {
        disk.damage(&free.path, 1, 0).unwrap();
    }
    drop(log);
    for (operations, seed) in (1..8).flat_map(|count| (0..16).map(move |seed| (count, seed))) {
        let disk = disk.crash(1);
        let (mut log, groups) = open(&disk, 3).unwrap();
        log.append(groups[1].log_id, Record::Meta(bytes::Bytes::from_static(b"after")), true);
        disk.stop_after(operations);
        drop(log.barrier());
        if let Err(error) = open(&disk.crash(seed), 4) {
            panic!("after {operations} operations, with seed {seed}: {error}");
        }
    }
}

#[test]
fn a_segment_that_reads_as_zeros_is_named() {
    let disk = written(true);
    let (log, _) = open(&disk.crash(1), 2).unwrap();
    for live in &log.live {
        let damaged = disk.crash(1);
        let segment = &live.segment.file;
        let file = damaged.open(&segment.path, OpenMode::ReadWrite).unwrap();
        file.write_at(&vec![0; segment.bytes as usize], 0).unwrap();
        let error = open(&damaged, 3).err().expect("its records are lost");
        assert_eq!(error.code, Code::Corrupted, "{error}");
        assert!(error.message.contains(&*segment.display), "{error}");
    }
}

#[test]
fn a_sealed_segment_that_reads_as_zeros_after_its_header_is_named() {
    let disk = written(true);
    let (log, _) = open(&disk.crash(1), 2).unwrap();
    let last = log.live.back().unwrap();
    // All but the seal itself, which is the last block.
    for offset in (4096..last.end - 4096).step_by(4096) {
        let damaged = disk.crash(1);
        let segment = &last.segment.file;
        let file = damaged.open(&segment.path, OpenMode::ReadWrite).unwrap();
        // The position of the seal is recorded again at each start.
        drop(open(&damaged, 2).unwrap());
        file.write_at(&vec![0; (segment.bytes - offset) as usize], offset).unwrap();
        let error = open(&damaged, 3).err().expect("its records are lost");
        assert!(error.message.contains(&*segment.display), "{error}");
    }
}

fn with_one_sealed_segment() -> (MemoryDisk, segment::SegmentFile) {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk, 1).unwrap();
    log.create_group(1);
    log.barrier().unwrap();
    let segment = log.live.back().unwrap().segment.file.clone();
    log.close().unwrap();
    (disk, segment)
}

#[test]
fn the_loss_of_a_seal_with_its_data_is_noticed_at_the_first_start() {
    let (disk, segment) = with_one_sealed_segment();
    segment.write(&vec![0; segment.bytes as usize - 4096], 4096).unwrap();
    let error = open(&disk.image(), 2).err().expect("its records are lost");
    assert!(error.message.contains(&format!("{} is damaged at", segment.display)), "{error}");
}

#[test]
fn a_segment_that_was_cut_off_anywhere_is_named_with_the_place_unless_it_is_free() {
    let disk = written(true);
    let intact = describe(&disk.crash(1)).unwrap();
    let (log, _) = open(&disk.crash(1), 2).unwrap();
    let is_live = |path: &Path| log.live.iter().any(|live| live.segment.file.path == path);
    let mut random = Random(3);
    for (name, length) in files(&disk).into_iter().filter(|(name, _)| name.ends_with(".segment")) {
        let path = Path::new("journal").join(&name);
        for cut in [0, 1, 511, 512, 4096, random.below(length), length - 1] {
            let damaged = disk.crash(1);
            let file = damaged.open(&path, OpenMode::ReadWrite).unwrap();
            file.set_len(cut).unwrap();
            if !is_live(&path) {
                assert!(describe(&damaged).unwrap() == intact, "{name}, {cut}");
                continue;
            }
            let error = open(&damaged, 2).err().unwrap();
            assert_eq!(error.code, Code::Corrupted, "{error}");
            let place = format!("{name} is damaged at offset {cut}: ");
            assert!(error.message.contains(&place), "{error}");
        }
    }
}

#[test]
fn a_free_segment_that_was_cut_off_is_not_blamed_for_damage_in_the_last_one() {
    let disk = written(true);
    let (log, _) = open(&disk.crash(1), 2).unwrap();
    let last = &log.live.back().unwrap().segment.file;
    let (files, _) = SegmentFiles::open(Arc::new(disk.clone())).unwrap();
    let free = files.create(last.bytes, 0).unwrap();
    disk.open(&free.path, OpenMode::ReadWrite).unwrap().set_len(4096).unwrap();
    disk.open(&last.path, OpenMode::ReadWrite).unwrap().write_at(&[0; 4096], 4096).unwrap();
    let error = open(&disk, 2).err().expect("its records are lost");
    assert!(error.message.starts_with(&*last.display), "{error}");
}

#[test]
fn damage_to_all_files_of_the_journal_does_not_pass_for_a_new_log() {
    type Damage = fn(&dyn crate::disk::File, u64) -> std::io::Result<()>;
    let damages: [Damage; 2] =
        [|file, _| file.set_len(0), |file, bytes| file.write_at(&vec![0; bytes as usize], 0)];
    for damage in damages {
        let (disk, _) = with_one_sealed_segment();
        for (name, bytes) in files(&disk) {
            let file = disk.open(&Path::new("journal").join(name), OpenMode::ReadWrite).unwrap();
            damage(&*file, bytes).unwrap();
        }
        assert_eq!(open(&disk, 2).err().expect("its records are lost").code, Code::Corrupted);
    }
}

#[test]
fn a_sealed_segment_that_has_its_unused_header_again_is_named() {
    let (disk, segment) = with_one_sealed_segment();
    let files = SegmentFiles::open(Arc::new(disk.image())).unwrap().0;
    let mut header = vec![0; 4096];
    files.create(segment.bytes, 0).unwrap().read(&mut header, 0).unwrap();
    segment.write(&header, 0).unwrap();
    let error = open(&disk, 2).err().expect("its records are lost");
    assert!(error.message.contains(&*segment.display), "{error}");
}

#[test]
fn a_segment_is_named_if_the_first_record_to_replay_begins_in_it_and_ends_in_another() {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk, 1).unwrap();
    let log_id = log.create_group(1);
    log.barrier().unwrap();
    drop(log);
    for index in 1..12 {
        // Each opening begins a segment.
        let (mut log, _) = open(&disk, index + 2).unwrap();
        log.append(log_id, entries(index, 1, 1, 100_000), true);
        log.barrier().unwrap();
        log.maintain().unwrap();
        let oldest = &log.live.front().unwrap().segment.file;
        let damaged = disk.crash(1);
        // Free files may hold earlier batches, which would show where the gap is.
        for free in log.ready.iter() {
            damaged.damage(&free.path, 4096, 0).unwrap();
        }
        damaged.damage(&oldest.path, 4096, 0).unwrap();
        if let Err(error) = describe(&damaged) {
            assert!(error.message.contains(&*oldest.display), "{index}: {error}");
        }
    }
}

#[test]
fn a_missing_segment_is_named() {
    for is_sealed in [true, false] {
        let disk = written(is_sealed);
        let (log, _) = open(&disk.crash(1), 2).unwrap();
        assert!(log.live.len() > 2);
        for live in &log.live {
            let damaged = disk.crash(1);
            damaged.delete(&live.segment.file.path).unwrap();
            let error = open(&damaged, 3).err().unwrap();
            assert_eq!(error.code, Code::Corrupted, "{error}");
            let message = format!("{} is missing", live.segment.file.display);
            assert!(error.message.contains(&message), "{error}: {message}");
        }
    }
}

#[test]
fn the_only_segment_is_named_when_it_is_missing() {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk, 1).unwrap();
    log.create_group(1);
    log.barrier().unwrap();
    let segment = log.live.back().unwrap().segment.file.clone();
    let damaged = disk.crash(1);
    damaged.delete(&segment.path).unwrap();
    let error = open(&damaged, 2).err().unwrap();
    assert!(error.message.contains(&*segment.display), "{error}");
}

/// The file `newest` names a segment before the segment is used, and the process may
/// die in between.
#[test]
fn a_segment_that_was_named_and_never_used_is_not_missed() {
    let disk = written(false);
    let (log, groups) = open(&disk, 2).unwrap();
    let sequence = log.live.back().unwrap().segment.header.sequence;
    let number = log.ready.front().unwrap().number;
    drop(log);
    let files = SegmentFiles::open(Arc::new(disk.clone())).unwrap().0;
    let named = newest::NewestSegment { sequence: sequence + 1, number, ..Default::default() };
    files.open_newest(named).unwrap();
    let (mut log, again) = open(&disk.crash(1), 3).unwrap();
    assert_eq!(format!("{groups:?}"), format!("{again:?}"));
    // Recovery must record another segment, because this file may be deleted from now on.
    assert_ne!(log.writer.as_ref().unwrap().newest, named);
    log.append(groups[0].log_id, Record::Meta(bytes::Bytes::from_static(b"after")), true);
    log.barrier().unwrap();
}

#[test]
fn the_last_segment_is_missed_after_a_kill_at_any_point_of_the_change_to_the_next() {
    for operations in 0.. {
        let disk = MemoryDisk::new();
        let (mut log, _) = open(&disk, 1).unwrap();
        let group = log.create_group(1);
        let meta = bytes::Bytes::from(vec![1; 3000]);
        log.maintain().unwrap();
        while log.live.back().is_none_or(|live| live.end < live.segment.file.bytes) {
            log.append(group, Record::Meta(meta.clone()), true);
            log.barrier().unwrap();
        }
        let last = log.live.back().unwrap().segment.file.clone();
        log.append(group, Record::Meta(meta), true);
        disk.stop_after(operations);
        let is_complete = log.barrier().is_ok();
        for is_opened_first in [false, true] {
            let damaged = disk.image();
            if is_opened_first {
                drop(open(&damaged, 2).unwrap());
            }
            let file = damaged.open(&last.path, OpenMode::ReadWrite).unwrap();
            file.write_at(&vec![0; last.bytes as usize], 0).unwrap();
            let error = open(&damaged, 3).err().expect("its records are lost");
            assert!(error.message.contains(&*last.display), "{operations}: {error}");
        }
        if is_complete {
            return assert_eq!(log.live.len(), 2);
        }
    }
}

#[test]
fn a_file_of_the_newest_segment_that_is_missing_or_damaged_is_made_anew() {
    let disk = written(true);
    let reopened = disk.crash(1);
    let intact = describe(&reopened).unwrap();
    let path = Path::new("journal/newest");
    let good = reopened.open(path, OpenMode::Read).unwrap();
    let mut sector = vec![0; 512];
    good.read_at(&mut sector, 0).unwrap();
    type Damage = fn(&MemoryDisk, &Path);
    let damages: [Damage; 4] = [
        |disk, path| disk.delete(path).unwrap(),
        |disk, path| disk.damage(path, 20, 3).unwrap(),
        // A different sequence and file number, so that the checksum does not match.
        |disk, path| {
            let file = disk.open(path, OpenMode::ReadWrite).unwrap();
            file.write_at(&[0x7f; 16], 16).unwrap();
        },
        |disk, path| disk.open(path, OpenMode::ReadWrite).unwrap().set_len(100).unwrap(),
    ];
    for damage in damages {
        let damaged = disk.crash(1);
        damage(&damaged, path);
        assert_eq!(describe(&damaged).unwrap(), intact);
        let mut made = vec![0; 512];
        damaged.crash(1).open(path, OpenMode::Read).unwrap().read_at(&mut made, 0).unwrap();
        assert!(made == sector);
    }
}

#[test]
fn a_checkpoint_that_lost_what_it_held_is_noticed() {
    let disk = written(true);
    disk.delete_dir(Path::new("checkpoint")).unwrap();
    let error = open(&disk, 2).err().unwrap();
    assert_eq!(error.code, Code::Corrupted, "{error}");
}
