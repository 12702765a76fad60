//! The state machines of a world: one type for all three kinds.

use std::io::{Read, Write};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use libraft::internals::disk::{Disk, MemoryDisk};
use libraft::internals::ids::{GroupId, Index};
use libraft::machine::{
    Alarm, AppliedEntry, Apply, MachineError, MachineKind, MachineResult, Opened, PreparedSnapshot,
    QueryHandler, Reply, Request, RequestHandler, Saved, SnapshotReader, SnapshotSaver,
    SnapshotWriter,
};

use crate::behaviour::{Behaviour, MachineShape};
use crate::client::Caller;
use crate::event::{MS, Time};
use crate::hub::NodeRun;
use crate::large_state::{check_filler, write_filler};
use crate::linked_files::{LinkedFiles, as_folder};
use crate::moments::Moment;
use crate::observation::{Observation, Violation};
use crate::random::Random;
use crate::registers::{Payload, Registers, is_unchecked};
use crate::store::{HostedStore, PreparedStore};
use crate::trace::Trace;

/// The padding of a saved state consists of sections of this size.
const SECTION_BYTES: usize = 4096;
/// The error message of `apply` for [`Payload::POISON`].
pub const POISONED: &str = "the command is poisoned";

/// The registers of a running state machine, which clients may read.
pub type Shared = Arc<Mutex<Registers>>;

/// The state that an on-disk state machine keeps on its own disk.
#[derive(Clone, Default)]
pub struct Store {
    states: Arc<Mutex<Vec<Registers>>>,
    /// Has the file of a hosted store.
    disk: MemoryDisk,
}

impl Store {
    fn lock(&self) -> MutexGuard<'_, Vec<Registers>> {
        lock(&self.states)
    }

    fn newest(&self) -> Registers {
        self.lock().last().cloned().unwrap_or_default()
    }

    fn put(&self, registers: Registers) {
        let mut states = self.lock();
        if states.is_empty() {
            states.push(Default::default());
        }
        states.push(registers);
    }

    /// After a sync, a crash can leave only the newest state.
    fn sync(&self) {
        let newest = self.newest();
        *self.lock() = vec![newest];
    }

    /// Deletes the state, durably.
    pub fn delete(&self) {
        self.lock().clear();
    }

    /// The store after a crash. If the power failed too, any state since the last sync may be left.
    pub fn after_crash(&self, random: Option<&mut Random>) -> Store {
        let states = self.lock();
        let (kept, disk) = match random {
            Some(random) => (random.pick(&states).cloned(), self.disk.crash(random.clone().next())),
            None => (states.last().cloned(), self.disk.image()),
        };
        Store { states: Arc::new(Mutex::new(kept.into_iter().collect())), disk }
    }
}

/// See the module.
pub struct RegisterMachine {
    pub run: NodeRun,
    pub group_id: GroupId,
    /// From the version that every program of the world has, to the newest that it understands.
    pub versions: RangeInclusive<u64>,
    pub shape: MachineShape,
    pub behaviour: Behaviour,
    pub shared: Shared,
    pub store: Store,
    pub caller: Caller,
    /// Without them, a restore only reads.
    pub files: Option<LinkedFiles>,
    /// In a store world: the store, which gets the same entries and is part of each snapshot.
    pub hosted: Option<HostedStore>,
    pub activity: Arc<Mutex<Activity>>,
    pub alarm: Alarm,
}

/// What a query must not meet.
#[derive(Default)]
pub struct Activity {
    /// The request that has not been answered yet.
    unanswered: Option<&'static str>,
    /// Those that the handler for concurrent queries has not answered yet.
    concurrent_queries: usize,
    /// A restore has begun, and none has succeeded since.
    is_half_restored: bool,
}

impl RegisterMachine {
    fn is_on_disk(&self) -> bool {
        self.shape.kind == MachineKind::OnDisk
    }

    pub fn disk_of_hosted(&self) -> Option<Arc<dyn Disk>> {
        self.is_on_disk().then(|| Arc::new(self.store.disk.clone()) as _)
    }

    pub(crate) fn registers(&self) -> Registers {
        lock(&self.shared).clone()
    }

    /// Sometimes blocks for a while, but never on the event loop.
    pub(crate) fn maybe_block(&self) {
        self.behaviour.maybe_block(&self.run);
    }

    pub(crate) fn failure(&self) -> Option<MachineError> {
        self.behaviour.fails(&self.run).then(|| MachineError::new("the callback fails on purpose"))
    }

    /// Answers a request, now or later.
    pub(crate) fn answer<T: Send + 'static>(&self, reply: Reply<T>, result: MachineResult<T>) {
        self.answer_after(self.behaviour.answers_after(&self.run), reply, result);
    }

    pub(crate) fn answer_after<T: Send + 'static>(
        &self,
        delay: Option<Time>,
        reply: Reply<T>,
        result: MachineResult<T>,
    ) {
        // The work is done; only the answer is late.
        let result = result.map_err(MachineError::synchronous);
        let activity = self.activity.clone();
        let send = move || {
            lock(&activity).unanswered = None;
            reply.send(result);
        };
        match delay {
            Some(delay) => self.run.later(delay, send),
            None => send(),
        }
    }

    /// Answers late, so that a crash can come between the replay of a backup and its end.
    fn answer_replay<T: Send + 'static>(&self, reply: Reply<T>, results: T) {
        if !self.run.is_over() {
            self.run.hub.core().reach(Moment::Replay, self.run.node);
        }
        let activity = self.activity.clone();
        self.run.later(5 * MS, move || {
            lock(&activity).unanswered = None;
            reply.send(Ok(results));
        });
    }

    /// A query overlaps no request that changes the state, and never sees half a state.
    pub(crate) fn begin(&self, name: &'static str) {
        let mut activity = lock(&self.activity);
        let what = match (name, activity.unanswered.replace(name)) {
            ("query", Some(other)) | (other, Some("query")) => format!("overlaps `{other}`"),
            ("query", _) if activity.is_half_restored => "follows a failed restore".to_string(),
            ("restore", _) if activity.concurrent_queries > 0 => "overlaps `restore`".to_string(),
            _ => return activity.is_half_restored |= name == "restore",
        };
        self.report_query(&what);
    }

    fn report_query(&self, what: &str) {
        if !self.run.is_over() {
            let what = format!("a query of group {} at {} {what}", self.group_id, self.run.place);
            self.run.hub.break_rule(Violation { rule: "query", what });
        }
    }

    fn apply_one(&self, entry: AppliedEntry) -> Bytes {
        if !self.versions.contains(&entry.machine_version) {
            let AppliedEntry { index, machine_version, .. } = entry;
            let place = self.run.place;
            let versions = &self.versions;
            let what = format!(
                "{place} expects {versions:?}, and entry {index} has version {machine_version}"
            );
            self.run.hub.break_rule(Violation { rule: "version", what });
        }
        let mut registers = lock(&self.shared);
        self.require_origin(&registers, &entry);
        let result = registers.apply(entry.index, entry.term, &entry.data);
        self.follow_alarm(&mut registers, &entry);
        let hash = registers.hash;
        drop(registers);
        let place = self.run.place;
        let group_id = self.group_id;
        if !is_unchecked(&entry.data) {
            self.run.observe(move |see| {
                see(&Observation::Applied { place, group_id, entry: &entry, result, hash });
            });
        }
        Bytes::copy_from_slice(&result.to_le_bytes())
    }

    /// Serializes the current state.
    fn save(&self) -> Vec<u8> {
        let registers = self.registers();
        let bytes = self.saved_bytes(&registers);
        let place = self.run.place;
        let group_id = self.group_id;
        let content = hash_of(&bytes);
        let applied = registers.swapped;
        let hash = registers.hash;
        self.run.observe(move |see| {
            see(&Observation::Saved { place, group_id, applied, hash, content });
        });
        bytes
    }

    /// The registers, followed by padding. A quarter of the padding changes with every entry; the
    /// rest is constant.
    fn saved_bytes(&self, registers: &Registers) -> Vec<u8> {
        let state = registers.encode();
        let mut bytes = (state.len() as u32).to_le_bytes().to_vec();
        bytes.extend_from_slice(&state);
        // Written at both ends, so that a mixture of two saves matches neither.
        let of_this_save = (self.run.id << 40 ^ self.run.hub.core().now).to_le_bytes();
        let of_this_save = if self.shape.varies { &of_this_save[..] } else { &[] };
        bytes.extend(of_this_save);
        let mut padding = Vec::new();
        for section in 0..(self.shape.padding / SECTION_BYTES) as u64 {
            let seed = if section % 4 == 0 { registers.hash } else { section };
            let mut filler = Random::new(seed);
            // Every other section can be compressed.
            let mask = if section % 2 == 0 { u64::MAX } else { 0x0f0f_0f0f_0f0f_0f0f };
            let words = (0..SECTION_BYTES / 8).flat_map(|_| (filler.next() & mask).to_le_bytes());
            padding.extend(words);
        }
        bytes.extend(if self.is_on_disk() { as_folder(&padding) } else { padding });
        bytes.extend(of_this_save);
        bytes
    }
}

impl RequestHandler for RegisterMachine {
    fn kind(&self) -> MachineKind {
        self.shape.kind
    }

    fn quick(&self) -> bool {
        self.shape.quick
    }

    fn restores_asynchronously(&self) -> bool {
        false
    }

    fn evaluates_from(&self) -> Option<u64> {
        self.shape.evaluates_from.filter(|first| first <= self.versions.end())
    }

    fn alarm(&self) -> Option<Alarm> {
        self.shape.has_alarm.then(|| self.alarm.clone())
    }

    /// In every other run of a node.
    fn concurrent_queries(&self) -> Option<QueryHandler> {
        if self.shape.kind == MachineKind::InMemory || self.run.id % 2 == 1 {
            return None;
        }
        let reader = RegisterMachine {
            run: self.run.clone(),
            group_id: self.group_id,
            versions: self.versions.clone(),
            shape: self.shape.clone(),
            behaviour: self.behaviour.clone(),
            shared: self.shared.clone(),
            store: self.store.clone(),
            caller: self.caller.clone(),
            files: None,
            hosted: None,
            activity: self.activity.clone(),
            alarm: self.alarm.clone(),
        };
        Some(QueryHandler::deferred(move |data, reply| reader.query_concurrently(&data, reply)))
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => self.open(reply),
            Request::Apply(request) => self.apply(request),
            Request::Sync(reply) => self.sync(reply),
            Request::Query(data, reply) => self.query(&data, reply),
            Request::Evaluate(batch, reply) => self.evaluate(&batch, reply),
            Request::PrepareSnapshot(reply) => self.prepare_snapshot(reply),
            Request::SaveSnapshot(writer, reply) => self.save_snapshot(writer, reply),
            Request::RestoreSnapshot(reader, reply) => self.restore_snapshot(reader, reply),
        }
    }
}

impl RegisterMachine {
    fn open(&mut self, reply: Reply<Opened>) {
        self.maybe_block();
        if let Some(failure) = self.failure() {
            return self.answer(reply, Err(failure));
        }
        let registers = if self.is_on_disk() { self.store.newest() } else { Default::default() };
        let place = self.run.place;
        let group_id = self.group_id;
        let kind = self.shape.kind;
        let mut applied_index = registers.applied;
        let applied = registers.swapped;
        if let (Some(hosted), MachineKind::OnDisk) = (&mut self.hosted, kind) {
            applied_index = applied_index.max(hosted.open(applied));
        }
        self.resume_alarm(&registers);
        *lock(&self.shared) = registers;
        self.run.observe(move |see| {
            see(&Observation::MachineOpened { place, group_id, kind, applied })
        });
        self.answer(reply, Ok(Opened { applied_index }));
    }

    fn query(&mut self, data: &[u8], reply: Reply<Bytes>) {
        self.begin("query");
        self.answer(reply, self.read(data));
    }

    fn query_concurrently(&self, data: &[u8], reply: Reply<Bytes>) {
        if lock(&self.activity).is_half_restored {
            self.report_query("sees half a state");
        }
        lock(&self.activity).concurrent_queries += 1;
        let answer = self.read(data);
        let activity = self.activity.clone();
        let send = move || {
            lock(&activity).concurrent_queries -= 1;
            reply.send(answer);
        };
        match self.behaviour.answers_after(&self.run) {
            Some(delay) => self.run.later(delay, send),
            None => send(),
        }
    }

    /// The data is that of a swap. Returns its register, and the index of the state's last swap.
    fn read(&self, data: &[u8]) -> MachineResult<Bytes> {
        self.maybe_block();
        if let Some(failure) = self.failure() {
            return Err(failure);
        }
        let Payload { call, key, .. } = Payload::decode(data).expect("a query is passed unchanged");
        let place = self.run.place;
        let group_id = self.group_id;
        let registers = self.registers();
        let applied = registers.swapped;
        let value = registers.read(key);
        self.run.observe(move |see| {
            see(&Observation::Queried { call, place, group_id, applied, value });
        });
        Ok([value.to_le_bytes(), applied.to_le_bytes()].concat().into())
    }

    fn apply(&mut self, request: Apply) {
        self.begin("apply");
        if !self.shape.quick {
            self.maybe_block();
        }
        if let Some(failure) = self.failure() {
            return self.answer(request.reply, Err(failure));
        }
        if let Some(files) = &mut self.files {
            files.ruin();
        }
        let Apply { entries, reply } = request;
        let poison = entries.iter().find(|entry| Payload::is_poison(&entry.data));
        if let Some(poison) = poison {
            let is_kept = self.run.hub.core().keeps_poison(self.group_id);
            // The operator restores beyond the poison only with programs that can apply it.
            if !self.behaviour.applies_poison
                && !is_kept
                && poison.index > self.shape.restored_index
            {
                self.run.hub.core().poisoned.insert((self.group_id, poison.index));
                return self.answer(reply, Err(MachineError::new(POISONED)));
            }
        }
        if self.run.hub.core().nodes[self.run.node].apply_fails {
            return self.answer(reply, Err(MachineError::new("the node is out of memory")));
        }
        let mut results: Vec<_> = entries.iter().map(|it| self.apply_one(it.clone())).collect();
        if let Some(Err(error)) = self.hosted.as_mut().map(|it| it.apply(&entries, &mut results)) {
            return self.answer(reply, Err(error));
        }
        // The file of a store has only what was synced.
        if self.is_on_disk() && self.hosted.is_none() {
            self.store.put(self.registers());
        }
        if entries.iter().any(|entry| entry.index <= self.shape.restored_index) {
            return self.answer_replay(reply, results.into_iter().map(Ok).collect());
        }
        if self.behaviour.calls_back(&self.run) {
            self.caller.call_back(&self.run, self.group_id);
        }
        self.answer(reply, Ok(results.into_iter().map(Ok).collect()));
    }

    fn sync(&mut self, reply: Reply<()>) {
        self.maybe_block();
        if let Some(failure) = self.failure() {
            return self.answer(reply, Err(failure));
        }
        if self.hosted.is_some() {
            self.store.put(self.registers());
        }
        self.store.sync();
        let synced = self.hosted.as_mut().map_or(Ok(()), HostedStore::sync);
        self.answer(reply, synced);
    }

    fn prepare_snapshot(&mut self, reply: Reply<Box<dyn SnapshotSaver>>) {
        if let Some(failure) = self.failure() {
            return self.answer(reply, Err(failure));
        }
        let bytes = self.save();
        let run = self.run.clone();
        let behaviour = self.behaviour.clone();
        let filler_mib = self.shape.filler_mib;
        let applied = lock(&self.shared).swapped;
        let hosted = self.hosted.as_mut().map(|hosted| hosted.prepare(applied)).transpose();
        let prepared = hosted.map(|hosted| Prepared { filler_mib, hosted, bytes, run, behaviour });
        self.answer(reply, prepared.map(Prepared::into_saver));
    }

    fn save_snapshot(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        let place = self.run.place;
        let group_id = self.group_id;
        let is_snapshot = !writer.is_comparison();
        let report = |is_saving| {
            self.run.observe(move |see| see(&Observation::Saving { place, group_id, is_saving }))
        };
        report(is_snapshot);
        self.maybe_block();
        self.behaviour.maybe_save_slowly(&self.run);
        report(false);
        if let Some(failure) = self.failure() {
            return self.answer(reply, Err(failure));
        }
        if reply.is_cancelled() {
            // As a careless program does: it returns early, and reports success.
            return self.answer(reply, Ok(writer.finish()));
        }
        let bytes = self.save();
        let written = writer.write_all(wanted(&bytes, &*writer)).map_err(MachineError::from);
        self.answer(reply, written.map(|()| writer.finish()));
    }

    fn restore_snapshot(&mut self, mut reader: SnapshotReader, reply: Reply<()>) {
        self.begin("restore");
        self.maybe_block();
        if let Some(failure) = self.failure() {
            return self.answer(reply, Err(failure));
        }
        let (of_hosted, bytes) = match self.read_saved(&mut reader) {
            Ok(parts) => parts,
            Err(error) => return self.answer(reply, Err(error.into())),
        };
        let Some(registers) = decode_saved(&bytes) else {
            return self.answer(reply, Err(MachineError::new("this is no saved state")));
        };
        let place = self.run.place;
        let group_id = self.group_id;
        let content = hash_of(&bytes);
        let applied: Index = registers.swapped;
        let hash: u64 = registers.hash;
        if self.is_on_disk() {
            self.store.put(registers.clone());
            self.store.sync();
        }
        self.resume_alarm(&registers);
        *lock(&self.shared) = registers;
        self.run.observe(move |see| {
            see(&Observation::Restored { place, group_id, applied, hash, content });
        });
        let hosted = self.hosted.as_mut().zip(of_hosted);
        let restored = hosted.map_or(Ok(()), |(hosted, saved)| hosted.restore(saved));
        lock(&self.activity).is_half_restored = restored.is_err();
        self.answer(reply, restored);
    }

    /// Returns the snapshot of the hosted store, if there is one, and the bytes after it.
    fn read_saved(
        &mut self,
        reader: &mut SnapshotReader,
    ) -> std::io::Result<(Option<SnapshotReader>, Vec<u8>)> {
        check_filler(reader, self.shape.filler_mib)?;
        let of_hosted = self.hosted.as_ref().map(|_| HostedStore::read(reader)).transpose()?;
        let mut bytes = Vec::new();
        if let (Some(files), MachineKind::OnDisk) = (&mut self.files, self.shape.kind) {
            files.read(&self.run, reader, &mut bytes)?;
        }
        reader.read_to_end(&mut bytes)?;
        Ok((of_hosted, bytes))
    }
}

pub fn hash_of(bytes: &[u8]) -> String {
    let mut trace = Trace::new();
    trace.bytes(bytes);
    trace.hash()
}

/// The bytes to write. The padding may differ between members, so it is omitted for a comparison.
fn wanted<'a>(bytes: &'a [u8], writer: &dyn SnapshotWriter) -> &'a [u8] {
    let length = bytes.first_chunk().map_or(0, |length| u32::from_le_bytes(*length) as usize);
    if writer.is_comparison() { &bytes[..4 + length] } else { bytes }
}

/// The registers in a saved state, which are followed by padding.
fn decode_saved(bytes: &[u8]) -> Option<Registers> {
    let length = u32::from_le_bytes(*bytes.first_chunk()?) as usize;
    Registers::decode(bytes.get(4..4 + length)?)
}

struct Prepared {
    filler_mib: u64,
    hosted: Option<PreparedStore>,
    bytes: Vec<u8>,
    run: NodeRun,
    behaviour: Behaviour,
}

impl PreparedSnapshot for Prepared {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        write_filler(writer, self.filler_mib)?;
        self.hosted.map_or(Ok(()), |hosted| hosted.save(writer))?;
        for piece in wanted(&self.bytes, writer).chunks(10_000) {
            self.behaviour.maybe_block(&self.run);
            if self.behaviour.fails(&self.run) {
                return Err(MachineError::new("the callback fails on purpose"));
            }
            writer.write_all(piece)?;
        }
        Ok(())
    }
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}
