//! Tests with a storage that is slow to put or delete an object.

#![allow(clippy::disallowed_methods)]

use std::io::{Read, Write};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use bytes::Bytes;

use super::*;
use crate::disk::MemoryDisk;
use crate::os::lock::Mutex;
use crate::snapshot::{BlockSizes, DirectoryStorage, SnapshotPoint};
use crate::types::error::Result;
use crate::types::ids::{Index, Uuid};
use crate::types::storage::Storage;

const GROUP: u64 = 3;
const SMALL: BlockSizes =
    BlockSizes { bytes_min: 64, bytes_average: 256, bytes_max: 1024, chunk_bytes: 256 };
/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(60);

/// On the first call with this prefix, such as `remove blocks/`, signals the test and blocks until
/// it is released.
struct Slow {
    storage: DirectoryStorage,
    prefix: &'static str,
    begins: SyncSender<()>,
    resumed: Mutex<Option<Receiver<()>>>,
}

impl Slow {
    fn delay(&self, call: &str) {
        let resumed = self.resumed.lock().take_if(|_| call.starts_with(self.prefix));
        if let Some(resumed) = resumed {
            self.begins.send(()).unwrap();
            resumed.recv_timeout(TIMEOUT).unwrap();
        }
    }
}

impl Storage for Slow {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.delay(&format!("put {name}"));
        self.storage.put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.storage.get(name, content)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.delay(&format!("remove {name}"));
        self.storage.remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.storage.list(prefix)
    }

    fn sync(&self) -> Result<()> {
        self.storage.sync()
    }
}

/// A store with a slow call, the channel that signals its start, and the channel
/// that releases it.
fn slow(prefix: &'static str) -> (SnapshotStore, Receiver<()>, SyncSender<()>) {
    let (begins, begun) = mpsc::sync_channel(1);
    let (resume, resumed) = mpsc::sync_channel(1);
    let storage = DirectoryStorage::open_exclusively(Arc::new(MemoryDisk::new()), 0).unwrap();
    let resumed = Mutex::new(Some(resumed));
    let storage = Arc::new(Slow { storage, prefix, begins, resumed });
    (SnapshotStore::open(storage, &[], SMALL).unwrap(), begun, resume)
}

/// Signals each time that a thread begins to wait for another.
fn waits_of(store: &SnapshotStore) -> Receiver<()> {
    let (waits, waiting) = mpsc::channel();
    store.wait_with(move |signal| {
        waits.send(()).unwrap();
        signal.wait(Duration::MAX);
    });
    waiting
}

fn point(index: Index) -> SnapshotPoint {
    let snapshot = Uuid([index as u8; 16]);
    let membership = Bytes::from_static(b"members");
    SnapshotPoint { group_id: GROUP, snapshot, index, term: 1, membership, keys_bytes: 0 }
}

fn put(store: &SnapshotStore, index: Index, content: &[u8]) {
    let mut writer = store.begin(point(index)).unwrap();
    writer.write_all(content).unwrap();
    writer.finish(Ok(())).unwrap();
}

#[test]
fn a_snapshot_waits_for_the_deletion_of_a_block_that_it_needs() {
    let (store, begun, resume) = slow("remove blocks/");
    let waiting = waits_of(&store);
    put(&store, 10, b"first");
    let deleting = store.clone();
    let deleting = thread::spawn(move || put(&deleting, 20, b"second"));
    begun.recv_timeout(TIMEOUT).unwrap();
    let writing = store.clone();
    let writing = thread::spawn(move || put(&writing, 30, b"first"));
    waiting.recv_timeout(TIMEOUT).expect("it waits for the storage");
    resume.send(()).unwrap();
    deleting.join().unwrap();
    writing.join().unwrap();
    let mut content = Vec::new();
    store.open_newest(GROUP).unwrap().read_to_end(&mut content).unwrap();
    assert_eq!(content, b"first");
}

#[test]
fn a_block_that_two_snapshots_need_is_not_put_twice_at_once() {
    let (store, begun, resume) = slow("put blocks/");
    let waiting = waits_of(&store);
    thread::scope(|scope| {
        scope.spawn(|| {
            // Of another group, since a newer snapshot would make this one outdated.
            let mut writer =
                store.begin(SnapshotPoint { group_id: GROUP + 1, ..point(10) }).unwrap();
            writer.write_all(b"same").unwrap();
            writer.finish(Ok(())).unwrap();
        });
        begun.recv_timeout(TIMEOUT).unwrap();
        scope.spawn(|| put(&store, 20, b"same"));
        waiting.recv_timeout(TIMEOUT).expect("it waits for the first put");
        resume.send(()).unwrap();
    });
    let mut content = Vec::new();
    store.open_newest(GROUP).unwrap().read_to_end(&mut content).unwrap();
    assert_eq!(content, b"same");
}

#[test]
fn whoever_does_not_need_the_storage_does_not_wait_while_it_deletes() {
    for prefix in ["remove blocks/", "remove manifests/", "remove partial/"] {
        let (store, begun, resume) = slow(prefix);
        put(&store, 10, b"first");
        // A partly received snapshot becomes garbage once there is a newer one.
        drop(store.begin_received(point(15)).unwrap());
        let deleting = store.clone();
        let deleting = thread::spawn(move || put(&deleting, 20, b"second"));
        begun.recv_timeout(TIMEOUT).unwrap();
        let (answers, answered) = mpsc::channel();
        // The event loop calls these.
        let asking = thread::spawn(move || {
            store.forget(GROUP, point(15).snapshot);
            answers.send(store.newest(GROUP).unwrap().unwrap().point.index).unwrap();
        });
        assert_eq!(answered.recv_timeout(TIMEOUT), Ok(20), "during {prefix}");
        resume.send(()).unwrap();
        deleting.join().unwrap();
        asking.join().unwrap();
    }
}
