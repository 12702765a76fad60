//! Scheduled prunes beside backups, with their calls to the archive in a seeded order.

#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

use super::tests::back_up_parts;
use super::*;
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Error};

const NOW: u64 = 1_000_000;

struct Random(BlockHash);

impl Random {
    fn new(seed: u64) -> Random {
        Random(BlockHash::of(&seed.to_le_bytes()))
    }

    fn below(&mut self, end: u64) -> u64 {
        self.0 = BlockHash::of(&self.0 .0);
        u64::from(self.0 .0[0]) % end
    }
}

/// An archive that lets one of its clients run at a time.
struct Turns {
    state: Mutex<State>,
    changed: Condvar,
}

impl Turns {
    fn new(seed: u64, refuses_lists_of_candidates: bool) -> Arc<Turns> {
        let (objects, clients, current) = Default::default();
        let (random, turn_calls) = (Random::new(seed), 2 + seed % 12);
        let state =
            State { objects, clients, current, random, turn_calls, refuses_lists_of_candidates };
        Arc::new(Turns { state: Mutex::new(state), changed: Condvar::new() })
    }
}

struct State {
    objects: BTreeMap<String, Vec<u8>>,
    clients: Vec<u64>,
    current: u64,
    random: Random,
    /// One in this many calls ends a turn.
    turn_calls: u64,
    /// In half of the runs, only until the first block is removed.
    refuses_lists_of_candidates: bool,
}

impl State {
    fn switch(&mut self) {
        let position = self.random.below(self.clients.len().max(1) as u64);
        self.current = self.clients.get(position as usize).copied().unwrap_or(0);
    }
}

/// Client 0 takes no turns.
struct Client(Arc<Turns>, u64);

impl Client {
    fn turn(&self) -> MutexGuard<'_, State> {
        let Client(turns, id) = self;
        let wait = |state| turns.changed.wait_while(state, |it: &mut State| it.current != *id);
        let mut state = wait(turns.state.lock().unwrap()).unwrap();
        let turn_calls = state.turn_calls;
        if state.random.below(turn_calls) == 0 {
            state.switch();
            turns.changed.notify_all();
        }
        wait(state).unwrap()
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let mut state = self.0.state.lock().unwrap();
        state.clients.retain(|id| *id != self.1);
        state.switch();
        self.0.changed.notify_all();
    }
}

impl Storage for Client {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        let mut state = self.turn();
        if state.refuses_lists_of_candidates && name.contains("marks/") && !content.is_empty() {
            return Err(Error::rejected(Code::NoSpace, "full"));
        }
        state.objects.insert(name.to_string(), content.to_vec());
        Ok(())
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        Ok(self.turn().objects.get(name).map(|found| content.clone_from(found)).is_some())
    }

    fn remove(&self, name: &str) -> Result<()> {
        let mut state = self.turn();
        state.objects.remove(name);
        if name.starts_with("backup-blocks/") && state.turn_calls % 2 == 0 {
            state.refuses_lists_of_candidates = false;
        }
        Ok(())
    }

    /// Like `readdir`, it is sure to have only the names that exist throughout the call.
    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let mut names = Vec::from_iter(self.turn().objects.keys().cloned());
        let state = &mut *self.turn();
        names.retain(|name| {
            name.starts_with(prefix)
                && (state.objects.contains_key(name) || state.random.below(2) == 0)
        });
        Ok(names)
    }
}

struct Schedule;

impl BackupContext for Schedule {
    fn check_not_cancelled(&self) -> Result<()> {
        Ok(())
    }

    fn unix_seconds(&self) -> u64 {
        // A clock that jumps to and fro makes many calls renew their marks.
        thread_local!(static READINGS: Cell<u64> = const { Cell::new(0) });
        NOW + 60 * (READINGS.replace(READINGS.get() + 1) % 7)
    }

    fn has_schedule(&self) -> bool {
        true
    }
}

fn prune_as(archive: &dyn Storage, node_id: u64, group_id: GroupId, round: u64) -> Result<Pruned> {
    let (id, owner) =
        (Uuid([(16 * node_id + round) as u8; 16]), Owner::new("tests", node_id, group_id));
    let mark = Mark::new(Work::Prune, id, Some(owner), NOW);
    prune_beside_backups(archive, &Schedule, mark, &PATIENT)
}

/// Retains one backup of a state whose blocks keep returning. Checks each before its removal.
fn back_up_in_turn(archive: &Arc<dyn Storage>, group_id: GroupId, seed: u64, is_exclusive: bool) {
    let (mut random, mut last) = (Random::new(4 * seed + group_id), None);
    for index in (1..=6).map(|round| 16 * group_id + round) {
        let parts = [(); 2].map(|()| random.below(10));
        match back_up_parts("tests", archive, (group_id, index), &parts, Box::new(Schedule)) {
            Ok(_) => {}
            // A prune has stalled in the middle of a removal.
            Err(error) if error.message.contains("removal was not answered") => continue,
            Err(error) if error.code == Code::Busy && is_exclusive => continue,
            Err(error) => panic!("seed {seed}: {error}"),
        }
        if let Some(last) = last.replace(index) {
            find(&**archive, group_id, index, true)
                .unwrap_or_else(|it| panic!("seed {seed}: {it}"));
            remove(&**archive, group_id, last).unwrap();
        }
    }
}

/// Two nodes back up, and two prune for these groups.
fn run(seed: u64, pruning: [GroupId; 2], refuses_lists_of_candidates: bool) {
    let turns = Turns::new(seed, refuses_lists_of_candidates);
    let client = |id| Arc::new(Client(turns.clone(), id)) as Arc<dyn Storage>;
    let archive = client(0);
    for (index, parts) in [(1, &[0, 1, 2, 3, 4, 5, 6, 7][..]), (2, &[99])] {
        back_up_parts("tests", &archive, (9, index), parts, Box::new(Schedule)).unwrap();
    }
    remove(&*archive, 9, 1).unwrap();
    turns.state.lock().unwrap().clients = vec![1, 2, 3, 4];
    turns.state.lock().unwrap().switch();
    std::thread::scope(|scope| {
        for (id, group_id) in (1..).zip(pruning) {
            let (backing_up, archive) = (client(id), client(id + 2));
            scope
                .spawn(move || back_up_in_turn(&backing_up, id, seed, refuses_lists_of_candidates));
            scope.spawn(move || {
                for round in 0..3 {
                    let pruned = prune_as(&*archive, id, group_id, round);
                    assert!(pruned.is_ok() || pruning[0] == pruning[1], "seed {seed}: {pruned:?}");
                }
            });
        }
    });
    let damage = verify(&*archive, &mut |_, _| ()).unwrap();
    assert!(damage.is_empty(), "seed {seed}: {damage:?}");
    assert_eq!(prune_as(&*archive, 5, 9, 0).unwrap(), Pruned::All, "seed {seed}");
    assert_eq!(archive.list("backup-marks/").unwrap(), [""; 0], "seed {seed}");
    let (archive, mut needed) = (Archive::new(&*archive), BTreeSet::new());
    for place in archive.all_places().unwrap() {
        needed.extend(
            archive.read_manifest(&place).unwrap().snapshot.blocks.iter().map(|it| it.hash),
        );
    }
    assert_eq!(archive.blocks().unwrap(), needed, "seed {seed}");
}

#[test]
fn backups_beside_prunes_succeed_and_stay_intact() {
    (0..200).for_each(|seed| run(seed, [1, 2], false));
}

#[test]
fn backups_stay_intact_while_two_leaders_end_each_others_prunes() {
    (200..300).for_each(|seed| run(seed, [9, 9], false));
}

#[test]
fn a_prune_that_cannot_list_its_candidates_excludes_backups() {
    (300..400).for_each(|seed| run(seed, [1, 2], true));
}

/// Calls a function at each pause.
pub(super) struct Pausing<F>(F);

pub(super) const PATIENT: Pausing<fn(u32) -> bool> = Pausing(|_| true);

impl<F: Fn(u32) -> bool> PruneSchedule for Pausing<F> {
    fn is_busy(&self, _: GroupId, _: Work) -> bool {
        true
    }

    fn on_begun(&self) {}

    fn on_progress(&self) {}

    fn pause(&self, count: u32) -> Result<bool> {
        Ok(self.0(count))
    }
}

#[test]
fn a_prune_that_waits_admits_backups_once_the_archive_has_space() {
    let turns = Turns::new(0, true);
    let archive: Arc<dyn Storage> = Arc::new(Client(turns.clone(), 0));
    let slow_backup = Mark::put(&*archive, Work::Backup, Uuid([7; 16]), &|| NOW).unwrap();
    let schedule = Pausing(|count| {
        turns.state.lock().unwrap().refuses_lists_of_candidates = false;
        if back_up_parts("tests", &archive, (1, 1), &[1], Box::new(Schedule)).is_ok() {
            assert!(count > 0, "the first mark is empty");
            slow_backup.discard(&*archive);
        }
        count < 10
    });
    let mark = Mark::new(Work::Prune, Uuid([8; 16]), Some(Owner::new("tests", 1, 9)), NOW);
    prune_beside_backups(&*archive, &Schedule, mark, &schedule).unwrap();
}
