//! Tests with a clock that only the test advances.

use std::collections::BTreeMap;
use std::sync::mpsc;

use super::*;
use crate::os::lock::Condvar;
use crate::runtime::supervisor::HANGS_AFTER;
use crate::runtime::supervisor::tests::{ManualSystem, supervisor};

/// A faulty storage implementation.
#[derive(Default)]
struct Defective {
    objects: Mutex<BTreeMap<String, Vec<u8>>>,
    hangs: Mutex<bool>,
    answers: Condvar,
    has_blocked: AtomicBool,
    returned: Mutex<Option<mpsc::Sender<()>>>,
}

impl Defective {
    fn set_hanging(&self, hangs: bool) {
        *self.hangs.lock() = hangs;
        self.answers.notify_all();
    }

    fn wait(&self) {
        let mut hangs = self.hangs.lock();
        self.has_blocked.store(*hangs, Ordering::Relaxed);
        while *hangs {
            hangs = self.answers.wait(hangs);
        }
    }
}

impl Storage for Defective {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.wait();
        assert!(!name.ends_with("panic"), "a defect of the program");
        self.objects.lock().insert(name.to_string(), content.to_vec());
        Ok(())
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.wait();
        if name.ends_with("long") {
            content.resize(OBJECT_BYTES_MAX + 1, 0);
            return Ok(true);
        }
        content.extend(self.objects.lock().get(name).into_iter().flatten());
        Ok(self.objects.lock().contains_key(name))
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.wait();
        self.objects.lock().remove(name);
        if let Some(returned) = &*self.returned.lock() {
            let _ = returned.send(());
        }
        Ok(())
    }

    /// Ignores the prefix.
    fn list(&self, _: &str) -> Result<Vec<String>> {
        Ok(self.objects.lock().keys().cloned().collect())
    }
}

fn defective() -> (Arc<ManualSystem>, Arc<Defective>, ProgramStorage) {
    let (system, supervisor) = supervisor();
    let storage = Arc::new(Defective::default());
    let called =
        ProgramStorage::new(storage.clone(), &supervisor, Lane::Storage, &NodeOptions::default());
    (system, storage, called.with_prefix("node-1/".to_string()))
}

/// Makes a call that hangs in `storage`, lets `length` pass, and returns the error.
fn error_after(
    length: Duration,
    system: &ManualSystem,
    storage: &Defective,
    call: impl FnOnce() -> Result<()> + Send,
) -> Error {
    storage.set_hanging(true);
    std::thread::scope(|scope| {
        let caller = scope.spawn(call);
        while !storage.has_blocked.swap(false, Ordering::Relaxed) {
            assert!(!caller.is_finished(), "the storage was not called");
            std::thread::yield_now();
        }
        system.advance(length);
        caller.join().unwrap().unwrap_err()
    })
}

#[test]
fn a_call_that_does_not_return_fails_in_time_and_the_next_ones_sooner() {
    let (system, storage, called) = defective();
    called.put("a", b"1").unwrap();
    let error = error_after(WAIT_MAX, &system, &storage, || called.put("b", b"2"));
    assert_eq!(error.code, Code::Timeout);
    assert!(error.message.contains("`put` of node-1/b has not returned"), "{error}");
    let soon = NodeOptions::default().election_timeout();
    for number in 1..ABANDONED_MAX {
        let error = error_after(soon, &system, &storage, || called.put(&number.to_string(), b""));
        assert_eq!(error.code, Code::Timeout);
    }
    assert_eq!(called.get("a", &mut Vec::new()).unwrap_err().code, Code::Busy);
    storage.set_hanging(false);
    let mut content = Vec::new();
    while called.get("a", &mut content).is_err() {
        std::thread::yield_now();
    }
    assert_eq!(content, b"1");
}

#[test]
fn archives_that_hang_do_not_cost_more_and_more_threads() {
    let (system, storage, called) = defective();
    let archive = |storage| {
        ProgramStorage::new(storage, &called.supervisor, Lane::Archive, &NodeOptions::default())
    };
    for _ in 0..ABANDONED_MAX {
        let hanging = archive(storage.clone());
        let error = error_after(WAIT_MAX, &system, &storage, || hanging.put("a", b""));
        assert_eq!(error.code, Code::Timeout);
    }
    let another = archive(Arc::<Defective>::default());
    assert_eq!(another.put("a", b"").unwrap_err().code, Code::Busy);
    called.list("").unwrap();
    storage.set_hanging(false);
    while another.put("a", b"").is_err() {
        std::thread::yield_now();
    }
}

#[test]
fn an_object_is_not_put_again_while_an_old_call_may_still_remove_it() {
    let (system, storage, called) = defective();
    called.put("a", b"1").unwrap();
    let (sender, removed) = mpsc::channel();
    *storage.returned.lock() = Some(sender);
    assert_eq!(error_after(WAIT_MAX, &system, &storage, || called.remove("a")).code, Code::Timeout);
    let error = called.put("a", b"1").unwrap_err();
    assert!(error.message.contains("must wait until `remove` of node-1/a returns"), "{error}");
    storage.set_hanging(false);
    removed.recv().unwrap();
    while called.put("a", b"1").is_err() {
        std::thread::yield_now();
    }
    assert!(called.get("a", &mut Vec::new()).unwrap());
}

#[test]
fn panics_and_nonsense_become_errors() {
    let (_, storage, called) = defective();
    let error = called.put("panic", b"").unwrap_err();
    assert!(error.message.contains("`put` panicked for node-1/panic"), "{error}");
    let error = called.get("long", &mut Vec::new()).unwrap_err();
    assert!(error.message.contains("more than any object has"), "{error}");
    called.put("a/1", b"").unwrap();
    assert_eq!(called.list("a/").unwrap(), ["a/1"]);
    storage.objects.lock().insert("node-2/a/2".to_string(), Vec::new());
    let error = called.list("a/").unwrap_err();
    assert!(
        error.message.contains("\"node-2/a/2\", which does not begin with that prefix"),
        "{error}"
    );
}

#[test]
fn the_end_of_a_node_does_not_wait_for_a_storage_that_hangs() {
    let (system, storage, called) = defective();
    called.supervisor.begin_close();
    let error = error_after(HANGS_AFTER, &system, &storage, || called.put("a", b""));
    assert_eq!(error.code, Code::Timeout);
    assert!(called.supervisor.awaited().is_some(), "it gets time to notice its cancellation");
    system.advance(HANGS_AFTER);
    called.supervisor.join();
    assert_eq!(called.supervisor.running_callback().unwrap().label(), "put");
    assert_eq!(called.put("b", b"").unwrap_err().code, Code::Closed);
    storage.set_hanging(false);
}

#[test]
fn the_objects_of_a_node_have_a_prefix_that_a_person_can_read() {
    let identity = DirectoryIdentity {
        cluster: "Orders.EU".to_string(),
        node_id: 7,
        incarnation: crate::types::ids::Uuid([1; 16]),
        boot_counter: 1,
        format_version: crate::directory::FORMAT_VERSION,
        openings: Vec::new(),
    };
    let prefix = prefix_of(&identity);
    assert_eq!(prefix, "snapshots/orders-eu/7-01010101-0101-0101-0101-010101010101/");
}
