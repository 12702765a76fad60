//! Storages for snapshots: those that programs write in JavaScript, and the ready-made one.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::sync::Arc;
use std::thread::{self, ThreadId};
use std::time::Duration;

use libraft::lock::Mutex;
use libraft::storage::OBJECT_BYTES_MAX;
use libraft::{backup, Cancellation, Code, Error, Result, Storage};
use napi::bindgen_prelude::BigInt;
use napi_derive::napi;

use crate::error::caught;
use crate::mailbox::{CallId, Item, Mailbox};
use crate::options::id;

/// Identifies a storage in JavaScript.
pub type StorageId = u32;

/// Identifies one of the calls of a storage.
pub type CallNumber = u32;

/// How often a call that waits for JavaScript checks whether it was cancelled.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A call of a method of a storage.
pub enum StorageCall {
    Put { name: String, content: Vec<u8> },
    Get { name: String },
    Remove { name: String },
    List { prefix: String },
    Sync,
}

/// What a method of a storage returns.
pub enum Answer {
    /// Nothing. From `get` this means that there is no such object.
    Done,
    Object(Vec<u8>),
    Names(Vec<String>),
}

/// Answers a call. If it is dropped, the call fails.
pub type StorageReply = SyncSender<Result<Answer>>;

/// A storage that the program wrote in JavaScript. Its methods block until JavaScript has answered.
pub struct JsStorage {
    mailbox: Arc<Mailbox>,
    id: StorageId,
    /// The thread that runs JavaScript, which would wait for itself here.
    thread: ThreadId,
    next_call: AtomicU32,
}

impl JsStorage {
    /// Call this on the environment's own thread.
    pub fn new(mailbox: Arc<Mailbox>, id: StorageId) -> JsStorage {
        JsStorage { mailbox, id, thread: thread::current().id(), next_call: AtomicU32::new(0) }
    }

    fn call(&self, call: StorageCall) -> Result<Answer> {
        if thread::current().id() == self.thread {
            let message = "a storage cannot be used on the thread that must run its methods";
            return Err(Error::rejected(Code::WouldDeadlock, message));
        }
        let (reply, answer) = mpsc::sync_channel(1);
        let number = self.next_call.fetch_add(1, Ordering::Relaxed);
        self.mailbox.post(Item::StorageCalled(self.id, number, call, reply));
        let cancellation = Cancellation::of_storage_call();
        while !cancellation.is_cancelled() {
            match answer.recv_timeout(LOOK_EVERY) {
                Ok(result) => return result,
                Err(RecvTimeoutError::Timeout) => (),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        self.mailbox.post(Item::StorageCallCancelled(self.id, number));
        // The core must know when the method has ended: until then it may still change its object.
        answer.recv().unwrap_or_else(|_| {
            let message = "the node was closed, or its JavaScript environment ended, meanwhile";
            Err(Error::rejected(Code::Closed, message))
        })
    }
}

impl Storage for JsStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.call(StorageCall::Put { name: name.to_owned(), content: content.to_vec() }).map(drop)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let answer = self.call(StorageCall::Get { name: name.to_owned() })?;
        let Answer::Object(object) = answer else { return Ok(false) };
        *content = object;
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.call(StorageCall::Remove { name: name.to_owned() }).map(drop)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        match self.call(StorageCall::List { prefix: prefix.to_owned() })? {
            Answer::Names(names) => Ok(names),
            _ => Err(Error::rejected(Code::Internal, "`list` was answered without names")),
        }
    }

    fn sync(&self) -> Result<()> {
        self.call(StorageCall::Sync).map(drop)
    }
}

impl Drop for JsStorage {
    fn drop(&mut self) {
        self.mailbox.post(Item::StorageDropped(self.id));
    }
}

/// Checks the length of what `get` returned, before it is copied.
pub fn object(bytes: &[u8]) -> Result<Answer> {
    if bytes.len() > OBJECT_BYTES_MAX {
        let message = format!(
            "`get` of the storage returned {} bytes, but no object has more than {OBJECT_BYTES_MAX}",
            bytes.len()
        );
        return Err(Error::rejected(Code::Corrupted, message));
    }
    Ok(Answer::Object(bytes.to_vec()))
}

/// A storage as JavaScript passes it to the library. JavaScript may also use it here.
#[napi]
pub struct NativeStorage {
    pub(crate) storage: Arc<dyn Storage>,
    mailbox: Arc<Mailbox>,
    jobs: Arc<Mutex<Jobs>>,
}

/// What JavaScript does with a storage. It may block, so it runs on a thread, one job at a time.
#[derive(Default)]
struct Jobs {
    waiting: VecDeque<Job>,
    is_running: bool,
}

/// Returns the result for JavaScript.
type Job = Box<dyn FnOnce(&dyn Storage) -> Item + Send>;

#[napi]
impl NativeStorage {
    pub(crate) fn new(storage: Arc<dyn Storage>, mailbox: Arc<Mailbox>) -> NativeStorage {
        NativeStorage { storage, mailbox, jobs: Arc::default() }
    }

    #[napi(catch_unwind)]
    pub fn put(&self, call: u32, name: String, bytes: &[u8]) {
        let content = bytes.to_vec();
        self.run(call, move |storage| {
            storage.put(&name, &content)?;
            Ok(Item::Done(call))
        });
    }

    #[napi(catch_unwind)]
    pub fn get(&self, call: u32, name: String) {
        self.run(call, move |storage| {
            let mut content = Vec::new();
            let found = storage.get(&name, &mut content)?;
            Ok(if found { Item::Chunk(call, content) } else { Item::Done(call) })
        });
    }

    #[napi(catch_unwind)]
    pub fn remove(&self, call: u32, name: String) {
        self.run(call, move |storage| {
            storage.remove(&name)?;
            Ok(Item::Done(call))
        });
    }

    #[napi(catch_unwind)]
    pub fn list(&self, call: u32, prefix: String) {
        self.run(call, move |storage| Ok(Item::Names(call, storage.list(&prefix)?)));
    }

    #[napi(catch_unwind)]
    pub fn sync(&self, call: u32) {
        self.run(call, move |storage| {
            storage.sync()?;
            Ok(Item::Done(call))
        });
    }

    #[napi(catch_unwind)]
    pub fn find_backup(&self, call: u32, group_id: BigInt, before_index: BigInt, verify: bool) {
        self.run(call, move |archive| {
            let (group_id, before) = (id("groupId", &group_id)?, id("beforeIndex", &before_index)?);
            Ok(match backup::find(archive, group_id, before, verify)? {
                Some(backup) => Item::Backup(call, backup),
                None => Item::Done(call),
            })
        });
    }

    #[napi(catch_unwind)]
    pub fn remove_backup(&self, call: u32, group_id: BigInt, index: BigInt) {
        self.run(call, move |archive| {
            backup::remove(archive, id("groupId", &group_id)?, id("index", &index)?)?;
            Ok(Item::Done(call))
        });
    }

    #[napi(catch_unwind)]
    pub fn list_backups(&self, call: u32) {
        self.run(call, move |archive| Ok(Item::BackupList(call, backup::list(archive)?)));
    }

    #[napi(catch_unwind)]
    pub fn prune_backups(&self, call: u32) {
        self.run(call, move |archive| {
            Ok(Item::Pruned(call, backup::prune(archive, &mut |_, _| ())?))
        });
    }

    fn run(&self, call: CallId, job: impl FnOnce(&dyn Storage) -> Result<Item> + Send + 'static) {
        let mut jobs = self.jobs.lock();
        if !jobs.is_running {
            let (storage, mailbox, jobs) =
                (self.storage.clone(), self.mailbox.clone(), self.jobs.clone());
            let body = move || work(&*storage, &mailbox, &jobs);
            let spawned = thread::Builder::new().name("libraft-storage".to_owned()).spawn(body);
            if let Err(error) = spawned {
                let error = Error::of_system("cannot start a thread", &error);
                return self.mailbox.post(Item::Failed(call, error));
            }
        }
        jobs.is_running = true;
        jobs.waiting.push_back(Box::new(move |storage| {
            caught(|| job(storage)).unwrap_or_else(|error| Item::Failed(call, error))
        }));
    }
}

/// Does jobs until none is left.
fn work(storage: &dyn Storage, mailbox: &Mailbox, jobs: &Mutex<Jobs>) {
    loop {
        let mut locked = jobs.lock();
        let Some(job) = locked.waiting.pop_front() else {
            locked.is_running = false;
            return;
        };
        drop(locked);
        mailbox.post(job(storage));
    }
}
