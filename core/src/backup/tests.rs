//! Tests of backups, removals and prunes with a power cut after each disk operation, and of
//! archives with backups of other groups and clusters.

#![allow(clippy::disallowed_methods)]

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::Arc;

use bytes::Bytes;

use super::archive::{block_name, Archive};
use super::*;
use crate::disk::MemoryDisk;
use crate::machine::MachineKind;
use crate::replica::{ConfiguredRole, Member, Membership};
use crate::snapshot::{Block, DirectoryStorage, SnapshotPoint};
use crate::types::error::{Code, Error};
use crate::types::ids::{RaftId, Uuid};
use crate::types::message::PeerIdentity;

const GROUP: GroupId = 3;
/// A time at which the marks of dead processes have expired.
const LATER_SECONDS: u64 = 10_000_000_000;

struct At(u64);

impl BackupContext for At {
    fn check_not_cancelled(&self) -> Result<()> {
        Ok(())
    }

    fn unix_seconds(&self) -> u64 {
        self.0
    }
}

fn open(disk: &MemoryDisk) -> Arc<dyn Storage> {
    Arc::new(DirectoryStorage::open(Arc::new(disk.clone()), 0).expect("the archive opens"))
}

/// Backs up a state that shares a block with the previous and the next backup.
fn back_up(archive: &Arc<dyn Storage>, index: Index, now: u64) -> Result<Backup> {
    back_up_cluster("tests", archive, index, now)
}

fn membership() -> Membership {
    let node = PeerIdentity { node_id: 1, incarnation: Uuid([1; 16]) };
    let mut membership = Membership::new(RaftId::new(2));
    membership.members.push(Member::new(RaftId::new(1), node, "host:1", ConfiguredRole::Voter));
    membership
}

fn back_up_cluster(
    cluster: &str,
    archive: &Arc<dyn Storage>,
    index: Index,
    now: u64,
) -> Result<Backup> {
    let parts = [0, index / 10, index / 10 + 1];
    back_up_parts(cluster, archive, (GROUP, index), &parts, Box::new(At(now)))
}

/// Each part is a block.
pub(super) fn back_up_parts(
    cluster: &str,
    archive: &Arc<dyn Storage>,
    (group_id, index): (GroupId, Index),
    parts: &[u64],
    context: Box<dyn BackupContext>,
) -> Result<Backup> {
    let (snapshot, membership) = (Uuid([index as u8; 16]), membership().to_bytes());
    let point = SnapshotPoint { group_id, snapshot, index, term: 1, membership };
    let origin = Origin {
        cluster: cluster.to_string(),
        formation: Uuid([1; 16]),
        machine_kind: MachineKind::InMemory,
        made_at_seconds: context.unix_seconds(),
    };
    let number =
        Archive::new(&**archive).places(group_id)?.last().map_or(1, |place| place.number + 1);
    let mut writer =
        BackupWriter::begin(archive.clone(), snapshot, origin, point, number, context, None)?;
    for &part in parts {
        let content = vec![part as u8; 1000];
        let block = Block::of(&content);
        if !writer.add(block)? {
            writer.put(block.hash, &content)?;
        }
    }
    writer.finish()
}

/// The results that the program saw before the disk stopped.
#[derive(Default)]
struct Told {
    made: Vec<Index>,
    /// Backups whose removal has started.
    removing: Vec<Index>,
    removed: Vec<Index>,
}

impl Told {
    fn history(&mut self, archive: &Arc<dyn Storage>) -> Result<()> {
        for index in [10, 20, 30] {
            back_up(archive, index, 0)?;
            self.made.push(index);
        }
        for index in [10, 20] {
            self.removing.push(index);
            remove(&**archive, GROUP, index)?;
            self.removed.push(index);
            prune(&**archive, &mut |_, _| ())?;
        }
        back_up(archive, 40, 0)?;
        self.made.push(40);
        Ok(())
    }

    fn check(&self, archive: &dyn Storage, when: &str) {
        let mut damage = verify(archive, &mut |_, _| ()).expect("the archive can be read");
        damage.retain(|error| !(self.made.is_empty() && error.message.contains("has no backup")));
        assert!(damage.is_empty(), "{when}: {damage:?}");
        let listed: Vec<Index> = list(archive)
            .expect("the archive can be read")
            .into_iter()
            .map(|archived| archived.expect("it is whole").backup.index)
            .collect();
        for index in &self.made {
            let is_kept = listed.contains(index) || self.removing.contains(index);
            assert!(is_kept, "{when}: the backup at {index} is lost, and {listed:?} are there");
        }
        let is_gone = |index: &Index| !listed.contains(index);
        assert!(self.removed.iter().all(is_gone), "{when}: {listed:?} are there again");
    }
}

#[test]
fn a_power_cut_costs_no_backup_that_was_made_and_brings_back_none_that_was_removed() {
    let whole = MemoryDisk::new();
    Told::default().history(&open(&whole)).expect("nothing goes wrong");
    let operations = whole.operations();
    assert!(operations > 50, "{operations}");
    for stop_after in 0..operations {
        let (disk, mut told) = (MemoryDisk::new(), Told::default());
        disk.stop_after(stop_after);
        // Not necessarily an error: a failure to remove a mark is not reported.
        let _ = told.history(&open(&disk));
        for seed in 0..3 {
            let when = format!("a power cut after {stop_after} changes, seed {seed}");
            let archive = open(&disk.crash(seed));
            told.check(&*archive, &when);
            let made = back_up(&archive, 50, LATER_SECONDS);
            assert!(made.is_ok(), "{when}: {made:?}");
            told.check(&*archive, &when);
        }
    }
}

#[test]
fn the_manifest_of_another_group_or_cluster_is_refused_under_the_name_of_a_backup() {
    let storage = open(&MemoryDisk::new());
    back_up(&storage, 10, 0).unwrap();
    let archive = Archive::new(&*storage);
    let place = archive.places(GROUP).unwrap().remove(0);
    let own = archive.read_manifest(&place).unwrap();
    let (mut of_group, mut of_formation, mut of_cluster) = (own.clone(), own.clone(), own);
    of_group.snapshot.point.group_id += 1;
    of_formation.origin.formation = Uuid([2; 16]);
    of_cluster.origin.cluster = "others".to_string();
    for other in [of_group, of_formation, of_cluster] {
        storage.put(&place.name(), &other.encode()).unwrap();
        let why = find(&*storage, GROUP, 0, false).unwrap_err().message;
        assert!(why.contains("the manifest of another backup"), "{why}");
    }
    let why = archive.restorable("tests", GROUP + 1, 0).unwrap_err().message;
    assert!(why.contains("no backup of group 4"), "{why}");
}

#[test]
fn backups_of_two_clusters_in_one_archive_are_never_taken_for_each_other() {
    let storage = open(&MemoryDisk::new());
    let restored = |cluster| Archive::new(&*storage).restorable(cluster, GROUP, 0);
    back_up(&storage, 10, 0).unwrap();
    assert_eq!(restored("new").unwrap().index, 10, "a new cluster may have another name");
    let refusal = back_up_cluster("others", &storage, 20, 0).unwrap_err();
    assert!(refusal.message.contains("belongs to another cluster"), "{refusal}");
    // Somebody copies two archives into one.
    let (other, mut content) = (open(&MemoryDisk::new()), Vec::new());
    back_up_cluster("others", &other, 20, 0).unwrap();
    for name in other.list("").unwrap() {
        other.get(&name, &mut content).unwrap();
        storage.put(&name, &content).unwrap();
    }
    assert_eq!(["tests", "others"].map(|cluster| restored(cluster).unwrap().index), [10, 20]);
    let errors = [
        restored("new").unwrap_err(),
        find(&*storage, GROUP, 0, false).unwrap_err(),
        remove(&*storage, GROUP, 10).unwrap_err(),
    ];
    assert!(errors.iter().all(|error| error.message.contains("several clusters")), "{errors:?}");
}

/// A storage that runs something else before its call of this number.
struct Interleaved {
    storage: Arc<dyn Storage>,
    before_call: usize,
    calls: AtomicUsize,
    meanwhile: Box<dyn Fn() + Send + Sync>,
}

impl Interleaved {
    fn call(&self) -> &dyn Storage {
        if self.calls.fetch_add(1, SeqCst) == self.before_call {
            (self.meanwhile)();
        }
        &*self.storage
    }
}

impl Storage for Interleaved {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.call().put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.call().get(name, content)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.call().remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.call().list(prefix)
    }
}

#[test]
fn of_two_clusters_whose_first_backups_overlap_one_gets_the_archive() {
    for before_call in 0.. {
        let (storage, successes) = (open(&MemoryDisk::new()), Arc::new(AtomicUsize::new(0)));
        let (shared, counted) = (storage.clone(), successes.clone());
        let meanwhile = Box::new(move || {
            counted.fetch_add(back_up_cluster("others", &shared, 20, 1).iter().count(), SeqCst);
        });
        let interleaved = Arc::new(Interleaved {
            storage: storage.clone(),
            before_call,
            calls: 0.into(),
            meanwhile,
        });
        let own = back_up(&(interleaved.clone() as Arc<dyn Storage>), 10, 1);
        assert_eq!(own.iter().count() + successes.load(SeqCst), 1, "call {before_call}: {own:?}");
        assert_eq!(list(&*storage).unwrap().len(), 1, "call {before_call}");
        assert_eq!(storage.list("backup-marks/").unwrap(), [""; 0]);
        if interleaved.calls.load(SeqCst) <= before_call {
            return;
        }
    }
}

#[test]
fn a_stray_file_among_the_drafts_does_not_stop_a_prune() {
    let storage = open(&MemoryDisk::new());
    back_up(&storage, 10, 0).and_then(|_| back_up(&storage, 30, 0)).unwrap();
    storage.put("backup-drafts/desktop-ini", b"stray").unwrap();
    remove(&*storage, GROUP, 10).unwrap();
    assert_eq!(prune(&*storage, &mut |_, _| ()).unwrap(), 2);
}

#[test]
fn the_claim_of_a_backup_that_has_died_expires() {
    let storage = open(&MemoryDisk::new());
    storage.put("backup-marks/claim-0123456789abcdef-01-1000", b"").unwrap();
    let refusal = back_up(&storage, 10, 4600).unwrap_err();
    assert!(refusal.message.contains("claim-0123456789abcdef-"), "{refusal}");
    back_up(&storage, 10, 4601).unwrap();
}

#[test]
fn keeping_the_last_rows_of_the_list_keeps_that_many_states() {
    let storage = open(&MemoryDisk::new());
    for index in [10, 10, 20, 20, 30, 30, 30] {
        back_up(&storage, index, 0).unwrap();
    }
    let indexes = || {
        let backups = list(&*storage).unwrap();
        Vec::from_iter(backups.into_iter().map(|found| found.unwrap().backup.index))
    };
    for index in indexes().into_iter().rev().skip(2) {
        remove(&*storage, GROUP, index).unwrap();
    }
    assert_eq!(indexes(), [20, 30]);
}

/// An archive with backups at the indexes 10 and 20, and the name and manifest of the latter.
fn two_backups() -> (Arc<dyn Storage>, String, BackupManifest) {
    let storage = open(&MemoryDisk::new());
    back_up(&storage, 10, 0).unwrap();
    back_up(&storage, 20, 0).unwrap();
    let place = Archive::new(&*storage).places(GROUP).unwrap().remove(1);
    let manifest = Archive::new(&*storage).read_manifest(&place).unwrap();
    (storage, place.name(), manifest)
}

fn damage_of(storage: &Arc<dyn Storage>) -> String {
    let damage = verify(&**storage, &mut |_, _| ()).unwrap();
    Vec::from_iter(damage.into_iter().map(|error| error.message)).join("\n")
}

#[test]
fn an_archive_without_a_manifest_fails_its_verification() {
    let (storage, ..) = two_backups();
    assert_eq!(damage_of(&storage), "");
    storage.list("backups/").unwrap().iter().for_each(|name| storage.remove(name).unwrap());
    assert_eq!(damage_of(&storage), "the archive has no backup");
}

#[test]
fn a_renamed_manifest_is_named_and_no_older_backup_takes_its_place() {
    let renamings: [fn(&str) -> String; 3] = [
        |name| format!("{name}.old"),
        |name| name.replace("backups/", "backups/saved/"),
        |name| name.replace("/3-2-20-", "/3-0-20-"),
    ];
    for rename in renamings {
        let (storage, name, manifest) = two_backups();
        let restored = |index| Archive::new(&*storage).restorable("tests", GROUP, index);
        storage.put(&rename(&name), &manifest.encode()).unwrap();
        assert_eq!(restored(0).unwrap().index, 20, "a copy hides nothing");
        storage.remove(&name).unwrap();
        let advice = format!("Rename it to {}", storage.display(&name));
        let messages = [
            damage_of(&storage),
            restored(0).unwrap_err().message,
            find(&*storage, GROUP, 0, false).unwrap_err().message,
            prune(&*storage, &mut |_, _| ()).unwrap_err().message,
            list(&*storage).unwrap().into_iter().find_map(Result::err).unwrap().message,
        ];
        assert!(messages.iter().all(|message| message.contains(&advice)), "{messages:?}");
        assert_eq!(restored(10).unwrap().index, 10);
    }
}

#[test]
fn a_file_that_is_no_manifest_fails_the_verification_but_not_a_restore() {
    let (storage, ..) = two_backups();
    storage.put("backups/.DS_Store", b"something").unwrap();
    assert!(damage_of(&storage).contains(".DS_Store is not named as a backup"));
    assert_eq!(Archive::new(&*storage).restorable("tests", GROUP, 0).unwrap().index, 20);
}

#[test]
fn a_manifest_that_cannot_be_restored_fails_the_verification() {
    fn lengthen(manifest: &mut BackupManifest, block: Block) {
        let block = Block { bytes: block.bytes + 1, ..block };
        Arc::make_mut(&mut manifest.snapshot.blocks).push(block);
        manifest.snapshot.stream_bytes += u64::from(block.bytes);
    }
    type Spoil = fn(&mut BackupManifest);
    let cases: [(Spoil, &str); 4] = [
        (|it| it.snapshot.point.membership = Bytes::from_static(b"garbage"), "membership"),
        (
            |it| {
                let mut newer = membership();
                newer.feature_level = u32::MAX;
                it.snapshot.point.membership = newer.to_bytes();
            },
            "feature level",
        ),
        (|it| lengthen(it, it.snapshot.blocks[0]), "one block with two lengths"),
        // Only the older backup has this block.
        (|it| lengthen(it, Block::of(&[1; 1000])), "Keep that file"),
    ];
    for (spoil, expected) in cases {
        let (storage, name, mut manifest) = two_backups();
        spoil(&mut manifest);
        storage.put(&name, &manifest.encode()).unwrap();
        assert!(damage_of(&storage).contains(expected), "{}", damage_of(&storage));
        assert!(find(&*storage, GROUP, 0, true).unwrap_err().message.contains(expected));
    }
}

#[test]
fn a_mark_that_is_dated_in_the_future_does_not_block_backups() {
    let storage = open(&MemoryDisk::new());
    storage.put(&format!("backup-marks/prune-0-{LATER_SECONDS}"), b"").unwrap();
    assert_eq!(back_up(&storage, 10, LATER_SECONDS - 60).unwrap_err().code, Code::Busy);
    back_up(&storage, 10, 1_000).unwrap();
}

#[test]
fn a_prune_whose_mark_was_taken_for_stale_stops() {
    let (storage, ..) = two_backups();
    [10, 20].into_iter().for_each(|index| remove(&*storage, GROUP, index).unwrap());
    let mut meanwhile = |removed, _| {
        if removed == 1 {
            back_up(&storage, 20, LATER_SECONDS).unwrap();
        }
    };
    assert_eq!(prune(&*storage, &mut meanwhile).unwrap_err().code, Code::Timeout);
    assert_eq!(damage_of(&storage), "");
}

fn noon(day: u64) -> u64 {
    day * 86_400 + 43_200
}

/// An archive with backups 10, 20, ... that were made on `days`.
fn made_on(days: &[u64]) -> Arc<dyn Storage> {
    let storage = open(&MemoryDisk::new());
    for (day, number) in days.iter().zip(1..) {
        back_up(&storage, 10 * number, noon(*day)).unwrap();
    }
    storage
}

fn places(storage: &dyn Storage) -> Vec<Place> {
    Archive::new(storage).places(GROUP).unwrap()
}

/// Applies a retention at noon of `today`, and returns the indexes that are left.
fn retain(storage: &dyn Storage, backups: u64, days: u64, today: u64) -> Vec<Index> {
    let (all, now, mut verdicts) = (places(storage), At(noon(today)), Verdicts::default());
    let expired = Retention { backups, days }.expired(storage, &all, &now, &mut verdicts).unwrap();
    remove_expired(storage, &all, &expired, &now).unwrap();
    places(storage).iter().map(|place| place.index).collect()
}

fn retained(backups: u64, kept_days: u64, days: &[u64], today: u64) -> Vec<Index> {
    retain(&*made_on(days), backups, kept_days, today)
}

#[test]
fn a_retention_keeps_the_newest_backups_and_the_last_one_of_each_day() {
    let days = [100, 101, 101, 102, 102, 102, 102];
    assert_eq!(retained(0, 0, &days, 102).len(), 7);
    assert_eq!(retained(2, 0, &days, 102), [60, 70]);
    assert_eq!(retained(0, 1, &days, 102), [30, 70]);
    assert_eq!(retained(2, 3, &days, 102), [10, 30, 60, 70]);
    assert_eq!(retained(0, 1, &[100, 107, 114, 121, 128], 128), [30, 40, 50], "twice as many");
}

#[test]
fn a_wrong_clock_costs_no_daily_backup() {
    assert_eq!(retained(1, 3, &[100, 101, 102], 9000), [10, 20, 30], "it is ahead");
    assert_eq!(retained(1, 3, &[100, 101, 102, 9000], 9000), [10, 20, 30, 40], "and backs up");
    assert_eq!(retained(1, 3, &[100, 9000, 9001, 101, 102], 102).len(), 5, "it was corrected");
    assert_eq!(retained(1, 3, &[100, 101, 102, 1], 1), [10, 20, 30, 40], "it is behind");
}

#[test]
fn a_clock_that_jumps_twice_and_is_corrected_costs_no_daily_backup() {
    for jumps in [[101, 100], [100, 101], [103, 103], [112, 122], [103, 99], [1, 9000]] {
        let storage = made_on(&[100, 101, 102]);
        for (day, number) in jumps.into_iter().chain([102]).zip(4..) {
            back_up(&storage, 10 * number, noon(day)).unwrap();
            assert_eq!(retain(&*storage, 1, 3, day)[..3], [10, 20, 30], "{jumps:?} on {day}");
        }
    }
}

#[test]
fn a_damaged_backup_takes_the_place_of_no_intact_one() {
    let damaged = |days: &[u64]| {
        let storage = made_on(days);
        // The backups 30 and 40 have this block.
        storage.put(&block_name(&Block::of(&[4; 1000]).hash), b"junk").unwrap();
        storage
    };
    assert_eq!(retain(&*damaged(&[100; 5]), 2, 0, 100), [20, 30, 40, 50]);
    assert_eq!(retain(&*damaged(&[100; 6]), 2, 0, 100), [50, 60]);
    assert_eq!(retain(&*damaged(&[100, 100, 100, 100, 101]), 1, 1, 101), [20, 30, 40, 50]);
}

/// Backs up on each of `days`, each time with a retention. Returns the indexes that are left.
fn retained_in_turn(kept_days: u64, days: &[u64]) -> Vec<Index> {
    let (storage, mut left) = (open(&MemoryDisk::new()), Vec::new());
    for (day, number) in days.iter().zip(1..) {
        back_up(&storage, 10 * number, noon(*day)).unwrap();
        left = retain(&*storage, 1, kept_days, *day);
    }
    left
}

#[test]
fn the_daily_backups_that_were_made_last_stay_whatever_their_dates() {
    let was_slow = [500, 501, 502, 503, 504, 140, 141, 142, 508];
    assert_eq!(retained_in_turn(4, &was_slow), [10, 20, 30, 40, 50, 60, 70, 80, 90]);
    let is_fast_again = [465, 466, 467, 468, 137, 138, 139, 140, 505];
    assert_eq!(retained_in_turn(3, &is_fast_again), [30, 40, 50, 60, 70, 80, 90]);
}

#[test]
fn clocks_that_take_turns_neither_push_out_daily_backups_nor_fill_the_archive() {
    let days = [&[100, 101, 102][..], &[468, 103].repeat(10)].concat();
    assert_eq!(retained_in_turn(2, &days), [10, 20, 30, 40, 190, 200, 210, 220, 230]);
    let corrected = [100, 9000, 102, 103, 104, 105, 106];
    assert_eq!(retained_in_turn(2, &corrected), [50, 60, 70]);
}

#[test]
fn days_with_only_damaged_backups_push_out_no_intact_one() {
    let storage = made_on(&[100, 101, 102, 103, 104, 105, 106, 107]);
    // The backups 40 to 70 have these blocks.
    for part in [5, 7] {
        storage.put(&block_name(&Block::of(&[part; 1000]).hash), b"junk").unwrap();
    }
    assert_eq!(retain(&*storage, 1, 2, 107), [10, 20, 30, 40, 50, 60, 70, 80]);
}

#[test]
fn a_backup_whose_manifest_was_damaged_after_its_verification_does_not_count() {
    let (storage, mut verdicts) = (made_on(&[100; 4]), Verdicts::default());
    let all = places(&*storage);
    all.iter().for_each(|place| verdicts.add_intact(place));
    storage.put(&all[2].name(), b"junk").unwrap();
    let expired = Retention { backups: 2, days: 0 }.expired(&*storage, &all, &At(0), &mut verdicts);
    assert_eq!(expired.unwrap(), all[..1]);
}

#[test]
fn an_unreadable_manifest_does_not_stop_the_retention() {
    let storage = made_on(&[100; 4]);
    let faulty = Faulty::new(&storage, "failed get", &places(&*storage)[0].name(), 0);
    assert_eq!(retain(&faulty, 1, 1, 100), [10, 40]);
}

#[test]
fn one_bad_read_does_not_make_a_block_damaged() {
    for fault in ["get", "failed get"] {
        let ((storage, _, manifest), mut damaged) = (two_backups(), BTreeSet::new());
        let faulty = Faulty::new(&storage, fault, "backup-blocks/", 0);
        verify_blocks(&faulty, &manifest, &At(0), &mut damaged).unwrap();
        assert!(damaged.is_empty());
    }
}

/// A storage whose calls of `method` for names with `prefix` go wrong once, after `skipped` calls.
struct Faulty {
    storage: Arc<dyn Storage>,
    fault: (&'static str, String),
    skipped: usize,
    calls: AtomicUsize,
}

impl Faulty {
    fn new(storage: &Arc<dyn Storage>, method: &'static str, prefix: &str, skipped: usize) -> Self {
        let fault = (method, prefix.to_string());
        Faulty { storage: storage.clone(), fault, skipped, calls: 0.into() }
    }

    fn strikes(&self, method: &str, name: &str) -> bool {
        (method == self.fault.0 && name.starts_with(&self.fault.1))
            && self.calls.fetch_add(1, SeqCst) == self.skipped
    }
}

impl Storage for Faulty {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        if self.strikes("put", name) {
            return Err(Error::rejected(Code::Io, "503"));
        }
        self.storage.put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        if self.strikes("failed get", name) {
            return Err(Error::rejected(Code::Io, "input/output error"));
        }
        let exists = self.storage.get(name, content)?;
        if self.strikes("get", name) {
            content.pop();
        }
        Ok(exists)
    }

    fn remove(&self, name: &str) -> Result<()> {
        if self.strikes("remove", name) {
            return Err(Error::rejected(Code::Io, "connection timed out"));
        }
        self.storage.remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        if self.strikes("list", prefix) {
            return Ok(Vec::new());
        }
        self.storage.list(prefix)
    }
}

#[test]
fn one_bad_read_of_a_manifest_costs_no_backup() {
    for skipped in 0..8 {
        let storage = Faulty::new(&made_on(&[100, 101, 102, 102, 102]), "get", "backups/", skipped);
        let left = retain(&storage, 1, 2, 102);
        assert!([10, 20, 50].iter().all(|index| left.contains(index)), "{skipped}: {left:?}");
    }
}

#[test]
fn a_retention_removes_nothing_once_a_backup_that_it_counted_on_is_gone() {
    let storage = made_on(&[100; 3]);
    let all = places(&*storage);
    remove(&*storage, GROUP, 30).unwrap();
    remove_expired(&*storage, &all, &all[..1], &At(0)).unwrap();
    assert_eq!(places(&*storage), all[..2]);
}

#[test]
fn one_empty_listing_of_the_manifests_costs_no_block() {
    for skipped in 0..3 {
        let (storage, ..) = two_backups();
        let faulty = Faulty::new(&storage, "list", "backups/", skipped);
        assert_eq!(prune(&faulty, &mut |_, _| ()).unwrap(), 0);
    }
}

#[test]
fn a_removal_that_has_failed_may_arrive_for_twenty_minutes_even_if_it_was_repeated() {
    let (storage, ..) = two_backups();
    remove(&*storage, GROUP, 10).unwrap();
    let faulty = Faulty::new(&storage, "remove", "backup-blocks/", 0);
    let prune =
        |id| prune_beside_backups(&faulty, &At(5000), scheduled_mark(id), &prune_tests::PATIENT);
    assert_eq!(prune(1).unwrap_err().code, Code::Io);
    assert_eq!(back_up(&storage, 11, 5000).unwrap_err().code, Code::Busy);
    assert_eq!(prune(2).unwrap(), Pruned::All);
    assert_eq!(Archive::new(&*storage).blocks().unwrap().len(), 3);
    assert_eq!(back_up(&storage, 11, 6200).unwrap_err().code, Code::Busy);
    back_up(&storage, 30, 6200).expect("it does not need the block");
    back_up(&storage, 11, 6201).unwrap();
}

#[test]
fn one_listing_that_misses_the_mark_of_a_prune_does_not_admit_a_backup() {
    let (storage, ..) = two_backups();
    storage.put("backup-marks/prune-0-5000", b"").unwrap();
    let faulty: Arc<dyn Storage> = Arc::new(Faulty::new(&storage, "list", "backup-marks/", 0));
    assert_eq!(back_up(&faulty, 30, 5000).unwrap_err().code, Code::Busy);
}

#[test]
fn a_listing_that_stalls_does_not_make_a_new_record_expire() {
    let ((storage, ..), hash) = (two_backups(), Block::of(&[1; 1000]).hash);
    let record = pending::Removal::new(hash, Uuid([9; 16]), 9000).name;
    storage.put(&record, b"").unwrap();
    let stalling = Faulty::new(&storage, "list", "backup-marks/", usize::MAX);
    let clock = || if stalling.calls.load(SeqCst) == 0 { 5000 } else { 9000 };
    Mark::put(&stalling, Work::Backup, Uuid([1; 16]), &clock).unwrap();
    assert!(storage.list("backup-marks/").unwrap().contains(&record));
}

#[test]
fn one_failed_removal_leaves_no_mark_of_a_backup_or_a_prune_by_hand() {
    let (storage, ..) = two_backups();
    let faulty =
        || Arc::new(Faulty::new(&storage, "remove", "backup-marks/", 0)) as Arc<dyn Storage>;
    prune(&*faulty(), &mut |_, _| ()).unwrap();
    back_up(&faulty(), 30, 5000).unwrap();
    assert_eq!(storage.list("backup-marks/").unwrap(), [""; 0]);
}

fn scheduled_mark(id: u8) -> Mark {
    Mark::new(Work::Prune, Uuid([id; 16]), Some(Owner::new("tests", 1, GROUP)), 5000)
}

#[test]
fn a_removal_is_not_over_because_its_block_is_gone() {
    let ((storage, ..), hash) = (two_backups(), Block::of(&[1; 1000]).hash);
    remove(&*storage, GROUP, 10).unwrap();
    let record = pending::Removal::new(hash, Uuid([9; 16]), 5000).name;
    storage.put(&record, b"").and_then(|()| storage.remove(&block_name(&hash))).unwrap();
    assert_eq!(back_up(&storage, 11, 8600).unwrap_err().code, Code::Busy);
    back_up(&storage, 11, 8601).unwrap();
}

#[test]
fn one_failed_put_of_its_mark_does_not_make_a_prune_exclude_backups() {
    let (storage, ..) = two_backups();
    scheduled_mark(9)
        .write_with(&Faulty::new(&storage, "put", "backup-marks/", 0), &BTreeSet::new(), &At(5000))
        .unwrap();
    back_up(&storage, 30, 5000).unwrap();
}

#[test]
fn a_prune_keeps_the_blocks_of_a_backup_by_hand_whose_manifest_may_still_arrive() {
    let (storage, ..) = two_backups();
    let faulty: Arc<dyn Storage> = Arc::new(Faulty::new(&storage, "put", "backups/", 0));
    back_up(&faulty, 30, 5000).unwrap_err();
    prune_beside_backups(&*storage, &At(5000), scheduled_mark(1), &prune_tests::PATIENT).unwrap();
    assert_eq!(back_up(&storage, 30, 5000).unwrap().written_bytes, 0);
}

#[test]
fn one_call_that_fails_does_not_end_a_prune() {
    let faults = [
        ("failed get", "backups/", Pruned::All, 3),
        ("remove", "backup-blocks/", Pruned::Partly, 4),
    ];
    for (method, prefix, outcome, blocks) in faults {
        let storage = made_on(&[100; 4]);
        [10, 20, 30].into_iter().for_each(|index| remove(&*storage, GROUP, index).unwrap());
        let faulty = Faulty::new(&storage, method, prefix, 0);
        let pruned =
            prune_beside_backups(&faulty, &At(5000), scheduled_mark(1), &prune_tests::PATIENT);
        assert_eq!(
            (pruned.unwrap(), Archive::new(&*storage).blocks().unwrap().len()),
            (outcome, blocks)
        );
    }
}

#[test]
fn a_backup_that_is_removed_during_a_verification_is_no_damage() {
    let storage = made_on(&[100; 5]);
    let mut meanwhile = |_, _| {
        [10, 20, 30, 40].into_iter().for_each(|index| remove(&*storage, GROUP, index).unwrap());
        prune(&*storage, &mut |_, _| ()).unwrap();
    };
    let damage = verify(&*storage, &mut meanwhile).unwrap();
    assert!(damage.is_empty(), "{damage:?}");
}

#[test]
fn a_full_directory_is_pruned_although_it_takes_no_more_blocks() {
    let disk = MemoryDisk::new();
    for index in [10, 30] {
        back_up(&open(&disk), index, 0).unwrap();
    }
    let full = DirectoryStorage::open(Arc::new(disk), u64::MAX).unwrap();
    assert_eq!(full.put("backup-blocks/more", b"more").unwrap_err().code, Code::NoSpace);
    remove(&full, GROUP, 10).unwrap();
    assert_eq!(prune(&full, &mut |_, _| ()).unwrap(), 2);
}
