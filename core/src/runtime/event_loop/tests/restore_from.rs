//! A new group that starts from a backup, with a power cut after every single change to its disk.

use std::io::Read;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::*;
use crate::backup::Backup;
use crate::machine::{
    AppliedEntry, Machine, MachineResult, OnDiskStateMachine, PreparedSnapshot, SnapshotReader,
    SnapshotWriter, StateMachine,
};
use crate::os::lock::Mutex;
use crate::snapshot::DirectoryStorage;
use crate::types::ids::Index;
use crate::types::problem::ProblemKind;
use crate::types::storage::Storage;

/// Runs each background job synchronously, so that every run changes the disk in the same order.
#[derive(Default)]
struct OneThread(OperatingSystem);

impl System for OneThread {
    fn now(&self) -> Instant {
        self.0.now()
    }

    fn spawn(&self, name: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()> {
        // The last backup waits for the event loop.
        if name == "libraft-task" {
            return self.0.spawn(name, body);
        }
        // The schedule of backups would never return.
        if name != "libraft-timer" {
            body();
        }
        Ok(())
    }

    fn sleep(&self, _: Duration) {
        std::thread::yield_now();
    }
}

/// Its state is the concatenation of everything that it has applied.
struct Text(Arc<Mutex<Vec<u8>>>);

impl StateMachine for Text {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let mut text = self.0.lock();
        for entry in entries {
            text.extend_from_slice(&entry.data);
        }
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        writer.write_all(&self.0.lock()).unwrap();
        Ok(())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut text = Vec::new();
        let read = reader.read_to_end(&mut text);
        *self.0.lock() = text;
        Ok(read.map(drop)?)
    }
}

/// The durable state of an on-disk state machine.
#[derive(Clone, Default)]
struct State {
    index: Index,
    text: Vec<u8>,
}

impl PreparedSnapshot for State {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        writer.write_all(&self.index.to_le_bytes())?;
        Ok(writer.write_all(&self.text)?)
    }
}

/// [`Text`] as an on-disk state machine. A power cut loses what it has applied since its last sync
/// or restore.
struct TextOnDisk {
    text: Text,
    index: Index,
    durable: Arc<Mutex<State>>,
}

impl TextOnDisk {
    fn state(&self) -> State {
        State { index: self.index, text: self.text.0.lock().clone() }
    }
}

impl OnDiskStateMachine for TextOnDisk {
    type Snapshot = State;

    fn open(&mut self) -> MachineResult<u64> {
        let State { index, text } = self.durable.lock().clone();
        self.index = index;
        *self.text.0.lock() = text;
        Ok(index)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        self.index = entries.last().map_or(self.index, |entry| entry.index);
        self.text.apply(entries)
    }

    fn sync(&mut self) -> MachineResult<()> {
        *self.durable.lock() = self.state();
        Ok(())
    }

    fn prepare_snapshot(&mut self) -> MachineResult<State> {
        Ok(self.state())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut index = [0; 8];
        let mut text = Vec::new();
        reader.read_exact(&mut index)?;
        reader.read_to_end(&mut text)?;
        self.index = Index::from_le_bytes(index);
        *self.text.0.lock() = text;
        self.sync()
    }
}

/// The disks of a node, which lose their power together.
#[derive(Default)]
struct Disks {
    /// Holds the log and the snapshots.
    disk: MemoryDisk,
    /// Holds the node's identity.
    data: MemoryDisk,
    /// Holds the state of an on-disk state machine.
    state: Option<Arc<Mutex<State>>>,
}

impl Disks {
    fn crash(&self, seed: u64) -> Disks {
        let state = self.state.as_ref().map(|state| Arc::new(Mutex::new(state.lock().clone())));
        Disks { disk: self.disk.crash(seed), data: self.data.crash(seed), state }
    }
}

/// A node with one group.
struct Member {
    stepped: Stepped,
    group: Group,
    text: Arc<Mutex<Vec<u8>>>,
}

fn is_stuck(group: &Group) -> Option<Error> {
    let warning = group.status().ok()?.warning?;
    let kind = warning.problem.as_ref()?.kind;
    matches!(kind, ProblemKind::BackupUnavailable | ProblemKind::AwaitsRestore).then_some(warning)
}

impl Member {
    fn start(disks: &Disks, restore_from: Option<Arc<dyn Storage>>) -> Result<Member> {
        Member::start_with(disks, GroupOptions { restore_from, ..Stepped::group_options() })
    }

    fn start_with(disks: &Disks, options: GroupOptions) -> Result<Member> {
        let Disks { disk, data, state } = disks;
        let disks = [data.clone(), disk.clone(), disk.clone()];
        let stepped = Stepped::open_on(disks, Arc::new(OneThread::default()))?;
        let text: Arc<Mutex<Vec<u8>>> = Arc::default();
        let machine = match state.clone() {
            Some(durable) => {
                Machine::on_disk(TextOnDisk { text: Text(text.clone()), index: 0, durable })
            }
            None => Machine::in_memory(Text(text.clone())),
        };
        let group = stepped.program.start_group(options, machine)?;
        let mut member = Member { stepped, group, text };
        let (ready, is_ready) = callback();
        member.group.read_index().timeout(Duration::from_secs(60)).on_complete(ready)?;
        // It would try again after a fault, for as long as the disk has no power.
        member.stepped.result_unless(&is_ready, || is_stuck(&member.group))?;
        Ok(member)
    }

    fn propose(&mut self, data: &[u8]) -> Result<Completion> {
        let (callback, receiver) = callback();
        self.group.propose(data).on_complete(callback)?;
        self.stepped.result(&receiver)
    }

    fn back_up(&mut self, archive: &Arc<dyn Storage>) -> Backup {
        let (sender, receiver) = mpsc::channel();
        let done = move |result| {
            let _ = sender.send(result);
        };
        self.group.backup(archive.clone()).on_complete(done).unwrap();
        for _ in 0..TURNS_MAX {
            if let Some(barrier) = self.stepped.turn() {
                self.stepped.run(barrier);
            }
            if let Ok(result) = receiver.try_recv() {
                return result.unwrap();
            }
        }
        panic!("the backup does not end");
    }
}

#[test]
fn a_power_cut_while_a_new_group_begins_with_a_backup_costs_nothing() {
    cut_the_power_at_every_step(Disks::default);
}

#[test]
fn a_power_cut_while_an_on_disk_machine_begins_with_a_backup_costs_nothing() {
    cut_the_power_at_every_step(|| Disks { state: Some(Arc::default()), ..Disks::default() });
}

#[test]
fn a_new_group_does_not_form_empty_beside_its_backups() {
    let archive = DirectoryStorage::open(Arc::new(MemoryDisk::new()), 0).unwrap();
    let archive: Arc<dyn Storage> = Arc::new(archive);
    let options = GroupOptions { backup_to: Some(archive.clone()), ..Stepped::group_options() };
    Member::start_with(&Disks::default(), options.clone()).unwrap().back_up(&archive);
    let error = Member::start_with(&Disks::default(), options).err().expect("it waits");
    assert_eq!(error.problem.unwrap().kind, ProblemKind::AwaitsRestore);
}

fn cut_the_power_at_every_step(new_disks: fn() -> Disks) {
    let archive = DirectoryStorage::open(Arc::new(MemoryDisk::new()), 0).unwrap();
    let archive: Arc<dyn Storage> = Arc::new(archive);
    let mut old = Member::start(&new_disks(), None).unwrap();
    for number in 0..300_u32 {
        old.propose(&number.to_le_bytes()).unwrap();
    }
    old.back_up(&archive);
    let saved = old.text.lock().clone();

    let begin = |disks: &Disks| -> Result<Completion> {
        let mut member = Member::start(disks, Some(archive.clone()))?;
        assert_eq!(*member.text.lock(), saved);
        member.propose(b"after")
    };
    let whole = new_disks();
    begin(&whole).unwrap();
    let operations = whole.disk.operations();
    assert!(operations > 50, "{operations}");
    for stop_after in 0..operations {
        let disks = new_disks();
        disks.disk.stop_after(stop_after);
        let was_written = begin(&disks).is_ok();
        for seed in [2 * stop_after, 2 * stop_after + 1] {
            let when = format!("a power cut after {stop_after} changes, seed {seed}");
            let again = Member::start(&disks.crash(seed), Some(archive.clone()));
            let mut again = again.unwrap_or_else(|error| panic!("{when}: {error}"));
            let text = again.text.lock().clone();
            let rest = text.strip_prefix(&*saved).unwrap_or_else(|| panic!("{when}: {text:?}"));
            assert!(rest == b"after" || rest.is_empty() && !was_written, "{when}: {rest:?}");
            again.propose(b"more").unwrap_or_else(|error| panic!("{when}: {error}"));
        }
    }
}
