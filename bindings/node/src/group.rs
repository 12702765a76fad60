//! A group. Every method with a `call` completes that call once, through the mailbox, even if it
//! fails at once.

use std::sync::Arc;
use std::time::Duration;

use libraft::backup::ArchivedBackup;
use libraft::{Backup, Change, Completion, Group, GroupEvent, Pending, Result};
use napi::bindgen_prelude::{BigInt, Either};
use napi_derive::napi;

use crate::error::NativeError;
use crate::interface::status::{NativeGroupStatus, NativeMember};
use crate::machine::HostId;
use crate::mailbox::{CallId, Item, Mailbox};
use crate::options::{id, invalid, NativeChange};
use crate::storage::NativeStorage;

#[napi]
pub struct NativeGroup {
    group: Group,
    host: HostId,
    mailbox: Arc<Mailbox>,
}

#[napi]
impl NativeGroup {
    pub(crate) fn new(group: Group, host: HostId, mailbox: Arc<Mailbox>) -> NativeGroup {
        NativeGroup { group, host, mailbox }
    }

    #[napi(catch_unwind)]
    pub fn wait_ready(&self, call: u32, timeout_ms: f64) {
        let timeout = Duration::from_millis(timeout_ms as u64);
        self.start(call, Ok(self.group.read_index_within(timeout)));
    }

    #[napi(catch_unwind)]
    pub fn wait_for_room(&self, call: u32, timeout_ms: f64) {
        let timeout = Duration::from_millis(timeout_ms as u64);
        self.start(call, Ok(self.group.wait_for_room(timeout)));
    }

    /// Makes proposals that complete one by one. Entry i lies between `offsets[i]` and `offsets[i +
    /// 1]` of `data`.
    #[napi(catch_unwind)]
    pub fn propose(&self, calls: &[u32], data: &[u8], offsets: &[u32]) {
        for (call, bounds) in calls.iter().zip(offsets.windows(2)) {
            let entry = data.get(bounds[0] as usize..bounds[1] as usize);
            let entry = entry.ok_or_else(|| invalid("the proposal lies outside of its buffer"));
            self.start(*call, entry.map(|entry| self.group.propose(entry)));
        }
    }

    /// Makes proposals that complete together.
    #[napi(catch_unwind)]
    pub fn propose_batch(&self, call: u32, data: &[u8], offsets: &[u32]) {
        let offsets: Vec<usize> = offsets.iter().map(|offset| *offset as usize).collect();
        let mailbox = self.mailbox.clone();
        let done = move |results| {
            mailbox.post(match results {
                Ok(results) => Item::BatchCompleted(call, results),
                Err(error) => Item::Failed(call, error),
            });
        };
        if let Err(error) = self.group.propose_packed(data, &offsets).on_complete_quick(done) {
            self.mailbox.post(Item::Failed(call, error));
        }
    }

    #[napi(catch_unwind)]
    pub fn read_index(&self, call: u32) {
        self.start(call, Ok(self.group.read_index()));
    }

    #[napi(catch_unwind)]
    pub fn change_membership(&self, call: u32, changes: Vec<NativeChange>) {
        let changes: Result<Vec<Change>> =
            changes.into_iter().map(NativeChange::into_change).collect();
        self.start(call, changes.map(|changes| self.group.change_membership(changes)));
    }

    #[napi(catch_unwind)]
    pub fn transfer_leadership(&self, call: u32, to: BigInt) {
        self.start(call, id("to", &to).map(|to| self.group.transfer_leadership(to)));
    }

    #[napi(catch_unwind)]
    pub fn take_snapshot(&self, call: u32) {
        self.start(call, Ok(self.group.take_snapshot()));
    }

    #[napi(catch_unwind)]
    pub fn backup(&self, call: u32, archive: &NativeStorage) {
        let mailbox = self.mailbox.clone();
        let done = move |result: Result<Backup>| {
            mailbox.post(match result {
                Ok(backup) => Item::Backup(call, backup),
                Err(error) => Item::Failed(call, error),
            });
        };
        if let Err(error) = self.group.backup(archive.storage.clone()).on_complete(done) {
            self.mailbox.post(Item::Failed(call, error));
        }
    }

    #[napi(catch_unwind)]
    pub fn status(&self) -> Either<NativeGroupStatus, NativeError> {
        match self.group.status() {
            Ok(status) => Either::A(status.into()),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn members(&self) -> Either<Vec<NativeMember>, NativeError> {
        match self.group.members() {
            Ok(members) => Either::A(members.into_iter().map(NativeMember::from).collect()),
            Err(error) => Either::B(error.into()),
        }
    }

    /// Delivers the group's events from now on, and after the last one `GroupEventsEnded` with this
    /// number. If `number` is 0, no more events are delivered.
    #[napi(catch_unwind)]
    pub fn listen(&self, number: u32) -> Option<NativeError> {
        let listener: Option<Box<dyn FnMut(GroupEvent) + Send>> = match number {
            0 => None,
            _ => {
                let mailbox = self.mailbox.clone();
                let listener = EventListener { mailbox, host: self.host, number };
                Some(Box::new(move |event| listener.on_event(event)))
            }
        };
        self.group.set_listener(listener).err().map(NativeError::from)
    }

    #[napi(catch_unwind)]
    pub fn stop(&self, call: u32) {
        let mailbox = self.mailbox.clone();
        if let Err(error) =
            self.group.stop().on_complete(move |result| mailbox.finish(call, result))
        {
            self.mailbox.finish(call, Err(error));
        }
    }

    fn start(&self, call: CallId, pending: Result<Pending<'_, Completion>>) {
        let mailbox = self.mailbox.clone();
        let complete = move |result| mailbox.complete(call, result);
        if let Err(error) = pending.and_then(|pending| pending.on_complete_quick(complete)) {
            self.mailbox.post(Item::Failed(call, error));
        }
    }
}

/// A backup of a group in an archive.
#[napi(object, object_from_js = false)]
pub struct NativeBackup {
    pub group_id: u64,
    pub index: u64,
    pub term: u64,
    pub bytes: f64,
    pub written_bytes: f64,
}

impl From<Backup> for NativeBackup {
    fn from(backup: Backup) -> NativeBackup {
        NativeBackup {
            group_id: backup.group_id,
            index: backup.index,
            term: backup.term,
            bytes: backup.bytes as f64,
            written_bytes: backup.written_bytes as f64,
        }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeArchivedBackup {
    pub cluster: String,
    pub formation: String,
    pub made_at_seconds: f64,
    pub backup: NativeBackup,
}

#[napi(object, object_from_js = false)]
pub struct NativeBackupList {
    pub backups: Vec<NativeArchivedBackup>,
    pub problems: Vec<String>,
}

impl From<Vec<Result<ArchivedBackup>>> for NativeBackupList {
    fn from(items: Vec<Result<ArchivedBackup>>) -> NativeBackupList {
        let (mut backups, mut problems) = (Vec::new(), Vec::new());
        for item in items {
            match item {
                Ok(item) => backups.push(NativeArchivedBackup {
                    cluster: item.cluster,
                    formation: item.formation.to_string(),
                    made_at_seconds: item.made_at_seconds as f64,
                    backup: item.backup.into(),
                }),
                Err(problem) => problems.push(problem.message),
            }
        }
        NativeBackupList { backups, problems }
    }
}

/// The core's listener for a group's events. The core drops it after the last event. That may be
/// later than the drop of the state machine, because events come from another thread.
struct EventListener {
    mailbox: Arc<Mailbox>,
    host: HostId,
    number: u32,
}

impl EventListener {
    fn on_event(&self, event: GroupEvent) {
        self.mailbox.post(Item::GroupEvent(self.host, event));
    }
}

impl Drop for EventListener {
    fn drop(&mut self) {
        self.mailbox.post(Item::GroupEventsEnded(self.host, self.number));
    }
}
