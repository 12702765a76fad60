//! A new group that begins with a backup, while the power is cut after every single change of its disk.

use std::io::{Read, Write};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::*;
use crate::backup::Backup;
use crate::machine::{MachineKind, MachineResult, Opened, PreparedSnapshot};
use crate::os::lock::Mutex;
use crate::os::stream::Stream;
use crate::runtime::system::Dial;
use crate::snapshot::DirectoryStorage;
use crate::types::ids::Index;
use crate::types::storage::Storage;

/// Runs each background job at once, so that every run changes the disk in the same order.
#[derive(Default)]
struct OneThread(OperatingSystem);

impl System for OneThread {
    fn now(&self) -> Instant {
        self.0.now()
    }

    fn spawn(&self, _: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()> {
        body();
        Ok(())
    }

    fn sleep(&self, length: Duration) {
        self.0.sleep(length);
    }

    fn spin(&self, _: Duration, came: &dyn Fn() -> bool) -> bool {
        came()
    }

    fn dial(
        &self,
        own: &crate::wire::PeerInfo,
        dial: &Dial<'_>,
        connected: &mut dyn FnMut(&dyn Stream) -> Result<()>,
    ) -> Result<(Box<dyn Stream>, PeerIdentity)> {
        self.0.dial(own, dial, connected)
    }
}

/// Its state is everything that it has applied, one after the other.
struct Text(Arc<Mutex<Vec<u8>>>);

impl StateMachine for Text {
    fn apply(&mut self, request: Apply) {
        let mut text = self.0.lock();
        request.entries.iter().for_each(|entry| text.extend_from_slice(&entry.data));
        request.reply.send(Ok(vec![Bytes::new(); request.entries.len()]));
    }

    fn save_snapshot(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<()>) {
        writer.write_all(&self.0.lock()).unwrap();
        drop(writer);
        reply.send(Ok(()));
    }

    fn restore_snapshot(&mut self, mut reader: SnapshotReader, reply: Reply<()>) {
        let mut text = Vec::new();
        let read = reader.read_to_end(&mut text);
        *self.0.lock() = text;
        reply.send(read.map(drop).map_err(Into::into));
    }
}

/// What an on-disk machine has made durable.
#[derive(Clone, Default)]
struct State {
    index: Index,
    text: Vec<u8>,
}

impl PreparedSnapshot for State {
    fn save(self: Box<Self>, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        writer.write_all(&self.index.to_le_bytes())?;
        Ok(writer.write_all(&self.text)?)
    }
}

/// [`Text`] as an on-disk machine. A power cut takes what it has applied since its last sync or restore.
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

impl StateMachine for TextOnDisk {
    fn kind(&self) -> MachineKind {
        MachineKind::OnDisk
    }

    fn open(&mut self, reply: Reply<Opened>) {
        let State { index, text } = self.durable.lock().clone();
        (self.index, *self.text.0.lock()) = (index, text);
        reply.send(Ok(Opened { applied_index: index }));
    }

    fn apply(&mut self, request: Apply) {
        self.index = request.entries.last().map_or(self.index, |entry| entry.index);
        self.text.apply(request);
    }

    fn sync(&mut self, reply: Reply<()>) {
        *self.durable.lock() = self.state();
        reply.send(Ok(()));
    }

    fn prepare_snapshot(&mut self, reply: Reply<Box<dyn PreparedSnapshot>>) {
        reply.send(Ok(Box::new(self.state())));
    }

    fn save_snapshot(&mut self, _: Box<dyn SnapshotWriter>, _: Reply<()>) {
        unreachable!("an on-disk machine prepares its snapshots");
    }

    fn restore_snapshot(&mut self, mut reader: SnapshotReader, reply: Reply<()>) {
        let (mut index, mut text) = ([0; 8], Vec::new());
        if let Err(error) =
            reader.read_exact(&mut index).and_then(|()| reader.read_to_end(&mut text))
        {
            return reply.send(Err(error.into()));
        }
        (self.index, *self.text.0.lock()) = (Index::from_le_bytes(index), text);
        self.sync(reply);
    }
}

/// The disks of a node, which lose their power together.
#[derive(Default)]
struct Disks {
    /// Has the log and the snapshots.
    disk: MemoryDisk,
    /// Has the identity of the node.
    data: MemoryDisk,
    /// Has the state of the machine, if that is on disk.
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

impl Member {
    fn start(disks: &Disks, restore_from: Option<Arc<dyn Storage>>) -> Result<Member> {
        let Disks { disk, data, state } = disks;
        let disks = [data.clone(), disk.clone(), disk.clone()];
        let stepped = Stepped::open_on(disks, Arc::new(OneThread::default()))?;
        let text: Arc<Mutex<Vec<u8>>> = Arc::default();
        let options = GroupOptions { restore_from, ..Stepped::group_options() };
        let machine: Box<dyn StateMachine> = match state.clone() {
            Some(durable) => Box::new(TextOnDisk { text: Text(text.clone()), index: 0, durable }),
            None => Box::new(Text(text.clone())),
        };
        let group = stepped.program.start_group(options, machine)?;
        let mut member = Member { stepped, group, text };
        let (ready, is_ready) = completer();
        member.group.wait_ready_async(Duration::from_secs(60), ready)?;
        member.stepped.result(&is_ready)?;
        Ok(member)
    }

    fn propose(&mut self, data: &[u8]) -> Result<Completion> {
        let (completer, receiver) = completer();
        self.group.propose(data, completer)?;
        self.stepped.result(&receiver)
    }

    fn back_up(&mut self, archive: &Arc<dyn Storage>) -> Backup {
        let (sender, receiver) = mpsc::channel();
        let done = move |result| drop(sender.send(result));
        self.group.backup(archive.clone(), Box::new(done)).unwrap();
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

fn cut_the_power_at_every_step(new_disks: fn() -> Disks) {
    let archive = DirectoryStorage::open(Arc::new(MemoryDisk::new()), 0).unwrap();
    let archive: Arc<dyn Storage> = Arc::new(archive);
    let mut old = Member::start(&new_disks(), None).unwrap();
    (0..300_u32).for_each(|number| drop(old.propose(&number.to_le_bytes()).unwrap()));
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
