//! Tests of chains: with a power cut after each change to the disk, with another process that acts
//! before each call of the storage, and with archives that are damaged or foreign.

#![allow(clippy::disallowed_methods)]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use super::*;
use crate::disk::MemoryDisk;
use crate::machine::MachineKind;
use crate::replica::{ConfiguredRole, MemberRecord, Membership};
use crate::snapshot::writer::BlockSink;
use crate::snapshot::{Block, DirectoryStorage, Manifest, SnapshotPoint};
use crate::types::charter::with_generation;
use crate::types::error::{Code, Result};
use crate::types::ids::RaftId;
use crate::types::message::PeerIdentity;
use crate::types::storage::Storage;

const GROUP: GroupId = 3;
const PART_BYTES: u64 = 10_000;

fn open(disk: &MemoryDisk) -> Arc<dyn Storage> {
    Arc::new(DirectoryStorage::open(Arc::new(disk.clone()), 0).unwrap())
}

/// A replica that is backed up.
#[derive(Clone)]
struct Source {
    storage: Arc<dyn Storage>,
    cluster: &'static str,
    formation: Uuid,
    now_seconds: u64,
    /// How many blocks of the state never change. One more changes with each index.
    constant_parts: u64,
    /// Whether it adds states to a chain. Otherwise all its backups are made by [`BackupWriter`].
    adds_states: bool,
}

impl Source {
    /// Each of its chains has a full backup and one further state: see [`Source::add_state`].
    fn new(storage: Arc<dyn Storage>) -> Source {
        let formation = Uuid([0x88; 16]);
        Source {
            storage,
            cluster: "tests",
            formation,
            now_seconds: 1,
            constant_parts: 0,
            adds_states: true,
        }
    }

    fn in_memory() -> Source {
        Source::new(open(&MemoryDisk::new()))
    }

    fn archive(&self) -> Archive<'_> {
        Archive::new(&*self.storage)
    }

    fn attempt(&self, index: Index) -> Result<Option<Backup>> {
        let baseline = BackupBaseline::read(self.archive(), self.cluster, GROUP, None)?;
        let node = PeerIdentity { node_id: 1, incarnation: Uuid([1; 16]) };
        let mut membership = Membership::new(RaftId::new(2));
        membership.has_predecessor = true;
        baseline.check(self.formation, index, &membership)?;
        membership.members.push(MemberRecord::new(
            RaftId::FIRST,
            node,
            "host:1",
            ConfiguredRole::Voter,
        ));
        let snapshot = Uuid([index as u8; 16]);
        let membership = membership.to_bytes();
        let point =
            SnapshotPoint { group_id: GROUP, snapshot, index, term: 1, membership, keys_bytes: 0 };
        let origin = BackupOrigin {
            cluster: self.cluster.to_string(),
            formation: self.formation,
            machine_kind: MachineKind::InMemory,
            data: Bytes::from_static(b"tenant"),
            made_at_seconds: self.now_seconds,
        };
        let mut parts = Vec::from_iter((0..self.constant_parts).map(|it| part(200 + it)));
        // It grows, so that one increment of a state without constant parts ends its chain.
        parts.push(part(index));
        let listing = baseline.listing();
        let last_chain = listing.chains().rfind(|it| !listing.is_deleted(it.generation()));
        if let Some((_, base)) = baseline.tip(self.formation)
            && self.adds_states
            && Some(base.path.chain) == last_chain
            && base.increments_bytes <= base.full_bytes
        {
            return self.add_state(base, origin, point, &parts);
        }
        let storage = self.storage.clone();
        let proceed = Box::new(|| Ok(()));
        let mut writer =
            BackupWriter::begin(storage, [].into(), &baseline, snapshot, origin, point, proceed)?;
        for part in &parts {
            writer.take(part)?;
        }
        writer.finish()
    }

    /// Continues a chain as the release candidates do at feature level 1: with a state that shares
    /// the blocks of `base`. Archives have such chains, and they need no log.
    fn add_state(
        &self,
        base: &BackupManifest,
        origin: BackupOrigin,
        point: SnapshotPoint,
        parts: &[Vec<u8>],
    ) -> Result<Option<Backup>> {
        let chain = base.path.chain;
        let present = Vec::from_iter(self.archive().listing(chain)?.blocks(chain));
        let objects = self.archive().objects(chain)?;
        let blocks = Arc::new(Vec::from_iter(parts.iter().map(|part| Block::of(part))));
        let mut written_bytes = 0;
        for (block, part) in blocks.iter().zip(parts) {
            if !present.contains(&block.hash) {
                objects.put_block(&block.hash, part)?;
                written_bytes += part.len() as u64;
            }
        }
        objects.sync()?;
        let path = BackupPath {
            index: point.index,
            number: base.path.number + 1,
            made_at_seconds: origin.made_at_seconds,
            id: crc32c::crc32c(&point.snapshot.0),
            ..base.path
        };
        let stream_bytes = parts.iter().map(|part| part.len() as u64).sum();
        let snapshot = Manifest { point, stream_bytes, blocks, files: None, entries_bytes: 0 };
        let mut manifest = BackupManifest::full(path, origin, snapshot, written_bytes);
        let own_bytes = manifest.full_bytes - stream_bytes;
        manifest.increments_bytes = base.increments_bytes + written_bytes + own_bytes;
        manifest.full_bytes = base.full_bytes;
        objects.put_manifest(&manifest)?;
        objects.sync()?;
        confirm(self.archive(), &[manifest])
    }

    fn back_up(&self, index: Index) -> Backup {
        self.attempt(index).unwrap().expect("nothing comes in between")
    }

    fn retain(&self, backups: u64, days: u64) -> Result<()> {
        self.apply(Retention { backups, days, ..Retention::default() })
    }

    fn apply(&self, retention: Retention) -> Result<()> {
        let listing = self.archive().listing(GROUP)?;
        let newest = listing.paths().rfind(|it| it.chain.formation == self.formation).unwrap();
        let mut verifications = VerificationCache::default();
        verifications.verify(self.archive(), &listing, newest, &|| Ok(()))?;
        retention.apply(self.archive(), listing, newest, &mut verifications, &|| Ok(()))
    }

    fn indexes(&self) -> Vec<Index> {
        self.archive().listing(GROUP).unwrap().paths().map(|path| path.index).collect()
    }

    fn newest(&self) -> Option<Index> {
        self.archive().newest(GROUP, None).unwrap().map(|backup| backup.index)
    }

    fn damage(&self) -> String {
        let damage = verify(&*self.storage, &mut |_, _| ()).unwrap();
        damage.into_iter().map(|error| error.message).collect()
    }

    fn of_generation(&self, generation: u64) -> Source {
        Source { formation: with_generation(self.formation, generation), ..self.clone() }
    }

    /// The same replica, which sees another process act before its call with this number. Also
    /// returns whether that call was made.
    fn interrupted(
        &self,
        call: usize,
        act: impl Fn(&Source) + Send + Sync + 'static,
    ) -> (Source, impl Fn() -> bool) {
        let count = Arc::new(AtomicUsize::new(0));
        let other = self.clone();
        let counted = count.clone();
        let hook = move || {
            if counted.fetch_add(1, SeqCst) == call {
                act(&other);
            }
        };
        let storage = Arc::new(Hooked(self.storage.clone(), hook));
        (Source { storage, ..self.clone() }, move || count.load(SeqCst) > call)
    }
}

fn part(number: u64) -> Vec<u8> {
    vec![number as u8; (PART_BYTES + number) as usize]
}

/// The name of the block that only the state of this backup has.
fn own_block(backup: &Backup) -> String {
    format!("{ROOT}{}/{}", backup.chain, Block::of(&part(backup.index)).hash)
}

struct Hooked<F>(Arc<dyn Storage>, F);

impl<F: Fn() + Send + Sync + 'static> Storage for Hooked<F> {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.1();
        self.0.put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.1();
        self.0.get(name, content)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.1();
        self.0.remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.1();
        self.0.list(prefix)
    }
}

#[test]
fn a_chain_of_states_that_share_their_blocks_is_read_and_is_removed_only_whole() {
    let source = Source { constant_parts: 3, ..Source::in_memory() };
    let made: Vec<Backup> = (1..=7).map(|index| source.back_up(index)).collect();
    let parts: Vec<u64> = made.iter().map(|it| it.written_bytes / PART_BYTES).collect();
    assert_eq!(parts, [4, 1, 1, 1, 1, 4, 1]);
    source.archive().remove(&made[0].chain).unwrap();
    assert_eq!((source.indexes(), source.damage()), (vec![6, 7], String::new()));
    assert_eq!(source.archive().remove(&made[6].name).unwrap_err().code, Code::InvalidArgument);
    assert_eq!(source.archive().describe(&made[6].name).unwrap(), made[6]);
    assert_eq!((&*made[6].data, made[6].voters), (&b"tenant"[..], 1));
}

#[test]
fn each_state_begins_a_chain_that_needs_no_earlier_one() {
    let earlier = Source { constant_parts: 3, ..Source::in_memory() };
    let shared = [1, 2].map(|index| earlier.back_up(index));
    let source = Source { adds_states: false, ..earlier };
    let made = [3, 4].map(|index| source.back_up(index));
    assert!(made.iter().all(|it| it.written_bytes == it.bytes));
    for backup in [&shared[1], &made[0]] {
        source.archive().remove(&backup.chain).unwrap();
    }
    assert_eq!((source.indexes(), source.damage()), (vec![4], String::new()));
}

#[test]
fn a_power_cut_costs_no_backup_that_was_made_and_brings_back_none_that_was_removed() {
    // The last backup that was reported as made, and the first one that may still exist.
    let history = |source: &Source, told: &mut (Index, Index)| -> Result<()> {
        for index in 1..=5 {
            told.0 = source.attempt(index)?.unwrap().index;
            source.retain(1, 0)?;
            told.1 = source.indexes()[0];
        }
        Ok(())
    };
    let whole = MemoryDisk::new();
    history(&Source::new(open(&whole)), &mut (0, 0)).unwrap();
    assert_eq!(Source::new(open(&whole)).indexes(), [5]);
    for stop_after in 0..whole.operations() {
        let disk = MemoryDisk::new();
        let mut told = (0, 0);
        disk.stop_after(stop_after);
        let _ = history(&Source::new(open(&disk)), &mut told);
        for seed in 0..8 {
            let when = format!("a power cut after {stop_after} changes, seed {seed}");
            let source = Source::new(open(&disk.crash(seed)));
            assert!(source.newest().unwrap_or(0) >= told.0, "{when}");
            assert!(source.indexes().iter().all(|index| *index >= told.1), "{when}");
            assert!(source.newest().is_none() || source.damage().is_empty(), "{when}");
            if seed > 0 {
                continue;
            }
            // Nothing is left behind for good.
            for index in 6..=9 {
                source.back_up(index);
            }
            source.retain(1, 0).unwrap();
            assert!(source.storage.list(ROOT).unwrap().len() <= 4, "{when}");
        }
    }
}

#[test]
fn a_slow_backup_neither_displaces_newer_ones_nor_is_damaged_by_their_retention() {
    // It is the first backup, an increment, or the beginning of another chain.
    for (earlier, later) in (0..3).flat_map(|earlier| (1..5).map(move |later| (earlier, later))) {
        for call in 0.. {
            let source = Source::in_memory();
            for index in 1..=earlier {
                source.back_up(index);
            }
            let (slow, was_reached) = source.interrupted(call, move |other| {
                for index in 21..=20 + later {
                    other.back_up(index);
                }
                other.retain(1, 0).unwrap();
            });
            let made = slow.attempt(10).ok().flatten();
            if !was_reached() {
                break;
            }
            let when = format!("{earlier} earlier and {later} later backups, call {call}");
            assert_eq!(source.newest(), Some(20 + later), "{when}");
            assert_eq!(source.damage(), "", "{when}");
            assert!(made.is_none_or(|it| source.archive().describe(&it.name).is_ok()), "{when}");
        }
    }
}

#[test]
fn a_backup_during_a_removal_by_hand_is_intact_or_gone() {
    for call in 0.. {
        let source = Source { constant_parts: 3, ..Source::in_memory() };
        source.back_up(1);
        let (remover, was_reached) = source.interrupted(call, |other| drop(other.attempt(2)));
        remover.archive().remove(&GROUP.to_string()).unwrap();
        assert!(source.newest().is_none() || source.damage().is_empty(), "call {call}");
        if !was_reached() {
            break;
        }
    }
}

#[test]
fn a_chain_that_is_removed_during_a_verification_is_no_damage() {
    for call in 0.. {
        let source = Source::in_memory();
        for index in 1..=3 {
            source.back_up(index);
        }
        let (reader, was_reached) = source.interrupted(call, |other| other.retain(1, 0).unwrap());
        assert_eq!(reader.damage(), "", "call {call}");
        if !was_reached() {
            break;
        }
    }
}

#[test]
fn a_formation_that_was_replaced_never_becomes_the_newest_whatever_the_clocks_say() {
    for (has_backup, call) in [false, true].into_iter().flat_map(|it| (1..9).map(move |n| (it, n)))
    {
        let old = Source { now_seconds: 9_000_000, ..Source::in_memory() };
        if has_backup {
            old.back_up(40);
        }
        // Of two formations with one number, this one would lose.
        let new = Source { formation: Uuid([0x11; 16]), now_seconds: 5, ..old.clone() };
        let successor = new.clone();
        let (slow, was_reached) = old.interrupted(call, move |_| {
            successor.back_up(7);
        });
        let _ = slow.attempt(50);
        if was_reached() {
            assert_eq!(old.newest(), Some(7), "call {call}");
            assert!(!has_backup || old.attempt(60).unwrap_err().message.contains("been replaced"));
            for index in 8..=11 {
                new.back_up(index);
            }
            new.retain(1, 0).unwrap();
            assert_eq!(old.indexes().contains(&40), has_backup, "only its own are removed");
        }
    }
}

#[test]
fn the_backups_of_a_deleted_generation_stay_but_are_never_the_newest() {
    let plain = Source::in_memory();
    let archive = plain.archive();
    let first = plain.of_generation(5);
    let second = plain.of_generation(9);
    let deleted = first.back_up(30);
    assert!(archive.has_backups(GROUP).unwrap() && !archive.has_backups(GROUP + 30).unwrap());
    archive.note_deletion(GROUP, 7).unwrap();
    assert!(!archive.describe(&deleted.name).unwrap().is_deleted, "7 may be of another history");
    first.back_up(30);
    archive.note_deletion(GROUP, 5).unwrap();
    assert!(!archive.has_backups(GROUP).unwrap() && plain.newest().is_none());
    assert!(archive.describe(&deleted.name).unwrap().is_deleted);
    assert_eq!(archive.generation_max(GROUP).unwrap(), 7);
    assert_eq!(first.attempt(31).unwrap_err().code, Code::InvalidArgument);

    assert_eq!(second.back_up(2).generation, 9);
    assert_eq!((plain.newest(), archive.generation_max(GROUP).unwrap()), (Some(2), 9));
    plain.back_up(1);
    archive.note_deletion(GROUP, 9).unwrap();
    assert_eq!(plain.newest(), Some(1), "no catalog deletes generation 0");
    archive.remove(&GROUP.to_string()).unwrap();
    assert_eq!((archive.groups().unwrap(), archive.generation_max(GROUP).unwrap()), (vec![], 9));
}

#[test]
fn only_the_deletion_of_a_successor_makes_leftovers_of_earlier_backups() {
    let source = Source::in_memory().of_generation(5);
    let archive = source.archive();
    source.back_up(1);
    archive.note_deletion(GROUP, 7_000).unwrap();
    assert!(!archive.has_only_leftovers(GROUP).unwrap());
    archive.admit(GROUP, source.of_generation(7_000).formation).unwrap();
    assert!(archive.has_only_leftovers(GROUP).unwrap());
}

#[test]
fn another_cluster_is_refused_even_if_the_newest_manifest_is_damaged() {
    let source = Source::in_memory();
    let other = Source { cluster: "other", formation: Uuid([0x99; 16]), ..source.clone() };
    source.back_up(1);
    source.storage.put(&format!("{ROOT}{}", source.back_up(2).name), b"rotten").unwrap();
    let before = source.storage.list(ROOT).unwrap();
    assert!(other.attempt(3).unwrap_err().message.contains("belongs to another cluster"));
    assert_eq!(source.storage.list(ROOT).unwrap(), before);
}

#[test]
fn no_older_backup_takes_the_place_of_one_that_is_damaged_or_renamed() {
    for suffix in ["", ".bak", "-1", "moved"] {
        let source = Source::in_memory();
        let first = source.back_up(1);
        let mut content = Vec::new();
        let name = format!("{ROOT}{}", source.back_up(2).name);
        source.storage.get(&name, &mut content).unwrap();
        source.storage.remove(&name).unwrap();
        let name = match suffix {
            "moved" => name.replace("manifest-2-", "manifest-5-"),
            _ => name + suffix,
        };
        content[20] ^= u8::from(suffix.is_empty());
        source.storage.put(&name, &content).unwrap();
        let error = source.archive().newest(GROUP, None).unwrap_err();
        assert!(error.code == Code::Corrupted && error.message.contains(&name), "{error}");
        assert!(source.damage().contains(&name) && source.archive().has_backups(GROUP).unwrap());
        source.archive().verify_backup(&first.name).unwrap();
    }
}

#[test]
fn files_that_are_not_ours_and_copies_of_ours_are_ignored() {
    let source = Source::in_memory();
    assert_eq!(source.damage(), "the archive has no backup");
    let Backup { chain, name, .. } = source.back_up(1);
    let names = [format!("{chain}/manifest-notes"), format!("{name} (copy)"), ".DS_Store".into()];
    for name in names.into_iter().chain(["3/.snapshot/manifest-9-1".into()]) {
        source.storage.put(&format!("{ROOT}{name}"), b"").unwrap();
    }
    assert_eq!(source.damage(), "");
    assert_eq!(source.newest(), Some(1));
    for name in ["", "../identity", "3/deleted-1"] {
        assert_eq!(source.archive().describe(name).unwrap_err().code, Code::NotFound);
        assert_eq!(source.archive().remove(name).unwrap_err().code, Code::NotFound);
    }
}

#[test]
fn a_chain_that_has_lost_a_part_is_not_continued() {
    for is_manifest in [false, true] {
        let source = Source { constant_parts: 3, ..Source::in_memory() };
        let first = source.back_up(1);
        if is_manifest {
            source.storage.put(&format!("{ROOT}{}", first.name), b"rotten").unwrap();
        } else {
            source.storage.remove(&own_block(&first)).unwrap();
        }
        let baseline = BackupBaseline::read(source.archive(), source.cluster, GROUP, None).unwrap();
        assert!(baseline.tip(source.formation).is_none());
        let second = source.back_up(1);
        assert!(second.chain != first.chain && second.written_bytes == second.bytes);
        assert_eq!(source.archive().newest(GROUP, None).unwrap(), Some(second));
    }
}

#[test]
fn a_full_backup_that_has_failed_is_resumed() {
    let source = Source { constant_parts: 3, ..Source::in_memory() };
    source.storage.remove(&format!("{ROOT}{}", source.back_up(1).name)).unwrap();
    assert_eq!(source.back_up(2).written_bytes / PART_BYTES, 1);
}

/// Backups 1, 2, ... that were made on `days`, two in each chain.
fn made_on(days: &[u64]) -> (Source, Vec<Backup>) {
    let source = Source::in_memory();
    let on = |day: &u64| Source { now_seconds: day * 86_400 + 43_200, ..source.clone() };
    let made = days.iter().zip(1..).map(|(day, index)| on(day).back_up(index)).collect();
    (source, made)
}

#[test]
fn a_span_of_time_stays_restorable_and_a_tenth_more_however_a_clock_jumps() {
    let first_kept = |wrong: std::ops::Range<u64>, error: i64| {
        let on = |day: u64| day.strict_add_signed(if wrong.contains(&day) { error } else { 0 });
        let (source, _) = made_on(&Vec::from_iter((1001..=1040).map(on)));
        source.apply(Retention { span_ms: 20 * 86_400_000, ..Retention::default() }).unwrap();
        source.indexes()[0]
    };
    assert_eq!(first_kept(0..0, 0), 17);
    for error in [-365, -3, -1, 1, 3, 365] {
        for wrong in [1040..1041, 1036..1041, 1030..1033, 1001..1025] {
            let first = first_kept(wrong.clone(), error);
            assert!((13..=20).contains(&first), "{first}, if {wrong:?} are off by {error}");
        }
    }
}

#[test]
fn a_time_that_a_clock_has_shown_twice_is_refused_with_its_indexes() {
    let before = |days: &[u64], day: u64| {
        let found = made_on(days).0.archive().before(GROUP, day * 86_400_000, 200 * 86_400_000);
        found.map(|backup| backup.unwrap().index).map_err(|error| error.message)
    };
    for (days, day, from, to) in
        [([100, 101, 103, 90], 102, 2, 4), ([100, 101, 90, 110], 105, 2, 3)]
    {
        let message = before(&days, day).unwrap_err();
        let indexes = [format!("from index {from} "), format!("to index {to} ")];
        assert!(indexes.iter().all(|it| message.contains(it)), "{message}");
    }
    for days in [&[100, 150, 151, 104][..], &[100, 9000, 9001, 104], &[100, 9000]] {
        assert!(before(days, 102).unwrap_err().contains("from index 1 "), "{days:?}");
    }
    assert!(before(&[100, 9000], 201).is_err());
    assert!(before(&[100, 9000, 101], 201).unwrap_err().contains("has not come yet"));
    assert_eq!(before(&[100, 103, 150, 104], 102), Ok(1), "the clock was still right");
    assert_eq!(before(&[100, 90, 110, 120], 115), Ok(3), "the clock is right again");
    assert_eq!(before(&[100, 9000, 101, 103], 102), Ok(3), "that date is impossible");
}

#[test]
fn the_first_chain_of_a_formation_can_outlast_the_retention() {
    let (source, _) = made_on(&[100; 5]);
    source.apply(Retention { backups: 1, keeps_first: true, ..Retention::default() }).unwrap();
    assert_eq!(source.indexes(), [1, 2, 5]);
}

fn retained(backups: u64, kept_days: u64, days: &[u64]) -> Vec<Index> {
    let (source, _) = made_on(days);
    source.retain(backups, kept_days).unwrap();
    assert_eq!(source.damage(), "");
    source.indexes()
}

#[test]
fn a_retention_keeps_the_chains_of_the_newest_backups_and_of_the_last_one_of_each_day() {
    let days = [99, 99, 100, 100, 101, 101, 102, 102, 102];
    assert_eq!(retained(0, 0, &days).len(), 9);
    assert_eq!(retained(1, 0, &days), [9]);
    assert_eq!(retained(2, 0, &days), [7, 8, 9]);
    assert_eq!(retained(0, 1, &days), [3, 4, 5, 6, 9], "and one day to spare");
    assert_eq!(retained(0, 2, &days), [1, 2, 3, 4, 5, 6, 9]);
    assert_eq!(retained(0, 1, &[100, 100, 9000]), [1, 2, 3], "age alone removes nothing");
    for wrong in [1, 9000] {
        assert_eq!(retained(0, 1, &[101, 101, 102, 102, wrong]), [1, 2, 3, 4, 5]);
        assert_eq!(retained(0, 1, &[101, 101, wrong, wrong, 102])[0], 1);
    }
}

#[test]
fn a_backup_can_be_chosen_by_its_time() {
    let (source, made) = made_on(&[100, 101, 102]);
    let before = |seconds| source.archive().newest(GROUP, Some(seconds)).unwrap();
    assert_eq!(before(made[2].made_at_seconds - 1).as_ref(), Some(&made[1]));
    assert_eq!(before(made[0].made_at_seconds - 1), None);
}

#[test]
fn a_damaged_backup_takes_the_place_of_no_intact_one() {
    for (backups, days, first_days) in [(2, 0, [98, 99, 100, 100]), (0, 1, [98, 98, 99, 100])] {
        let (source, made) = made_on(&[&first_days[..], &[101, 101, 102]].concat());
        for it in &made[4..6] {
            source.storage.put(&own_block(it), b"rotten").unwrap();
        }
        source.retain(backups, days).unwrap();
        assert_eq!(source.indexes(), [3, 4, 5, 6, 7]);
    }
}

#[test]
fn a_retention_does_not_count_on_a_backup_that_is_removed_while_it_reads() {
    let (source, made) = made_on(&[1; 5]);
    let remove = move |other: &Source| other.archive().remove(&made[2].chain).unwrap();
    // After a listing, and two reads for each of the two newest backups.
    source.interrupted(5, remove).0.retain(2, 0).unwrap();
    assert_eq!(source.indexes(), [1, 2, 5]);
}
