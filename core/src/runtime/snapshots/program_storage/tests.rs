//! Tests with an accelerated clock, so that timeouts do not take half a minute.

use std::sync::mpsc;

use super::super::super::system::OperatingSystem;
use super::*;
use crate::os::lock::Condvar;

/// For tests in which calls hang.
const FASTER: u32 = 100;

struct FastSystem {
    faster: u32,
    real: OperatingSystem,
    begun: Instant,
}

impl System for FastSystem {
    fn now(&self) -> Instant {
        self.begun + (self.real.now() - self.begun) * self.faster
    }

    fn spawn(&self, name: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()> {
        self.real.spawn(name, body)
    }

    fn sleep(&self, length: Duration) {
        self.real.sleep(length / self.faster);
    }

    fn spin(&self, most: Duration, came: &dyn Fn() -> bool) -> bool {
        self.real.spin(most, came)
    }
}

/// A faulty storage implementation.
#[derive(Default)]
struct Defective {
    objects: Mutex<BTreeMap<String, Vec<u8>>>,
    hangs: Mutex<bool>,
    answers: Condvar,
    returned: Mutex<Option<mpsc::Sender<()>>>,
}

impl Defective {
    fn set_hanging(&self, hangs: bool) {
        *self.hangs.lock() = hangs;
        self.answers.notify_all();
    }

    fn wait(&self) {
        let mut hangs = self.hangs.lock();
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

fn defective(faster: u32) -> (Arc<Defective>, ProgramStorage) {
    let real = OperatingSystem::default();
    let begun = real.now();
    let storage = Arc::new(Defective::default());
    let system = Arc::new(FastSystem { faster, real, begun });
    let called = ProgramStorage::new(storage.clone(), "node-1/".to_string(), system);
    (storage, called)
}

#[test]
fn a_call_that_does_not_return_fails_in_time_and_the_next_ones_sooner() {
    let (storage, called) = defective(FASTER);
    called.put("a", b"1").unwrap();
    storage.set_hanging(true);
    let begun = called.system.now();
    let error = called.put("b", b"2").unwrap_err();
    assert_eq!(error.code, Code::Timeout);
    assert!(error.message.contains("`put` of node-1/b has not returned"), "{error}");
    assert!(called.system.now() - begun >= WAIT_MAX);
    for number in 1..ABANDONED_MAX {
        assert_eq!(called.put(&number.to_string(), b"").unwrap_err().code, Code::Timeout);
    }
    let error = called.get("a", &mut Vec::new()).unwrap_err();
    assert_eq!(error.code, Code::Busy);
    assert!(error.message.contains("`put` of node-1/b"), "it names the calls: {error}");
    storage.set_hanging(false);
    let mut content = Vec::new();
    while called.get("a", &mut content).is_err() {
        std::thread::yield_now();
    }
    assert_eq!(content, b"1");
    called.close();
}

#[test]
fn archives_that_hang_do_not_cost_more_and_more_threads() {
    let begun = OperatingSystem::default().now();
    let new_system = move || -> Arc<dyn System> {
        Arc::new(FastSystem { faster: FASTER, real: OperatingSystem::default(), begun })
    };
    let storages = ProgramStorages::new(Box::new(new_system));
    let hanging: Vec<Arc<Defective>> = (0..ABANDONED_MAX).map(|_| Arc::default()).collect();
    for archive in &hanging {
        archive.set_hanging(true);
        let called = storages.add(archive.clone(), String::new());
        assert_eq!(called.put("a", b"").unwrap_err().code, Code::Timeout);
    }
    let another = storages.add(Arc::<Defective>::default(), String::new());
    let error = another.put("a", b"").unwrap_err();
    assert_eq!(error.code, Code::Busy);
    assert!(error.message.contains("those of other archives"), "{error}");
    storages.add(Arc::<Defective>::default(), "node-1/".to_string()).put("a", b"").unwrap();
    hanging.iter().for_each(|archive| archive.set_hanging(false));
    while another.put("a", b"").is_err() {
        std::thread::yield_now();
    }
}

#[test]
fn an_object_is_not_put_again_while_an_old_call_may_still_remove_it() {
    let (storage, called) = defective(FASTER);
    called.put("a", b"1").unwrap();
    let (sender, removed) = mpsc::channel();
    *storage.returned.lock() = Some(sender);
    storage.set_hanging(true);
    assert_eq!(called.remove("a").unwrap_err().code, Code::Timeout);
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
    let (storage, called) = defective(1);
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
    let (storage, called) = defective(FASTER);
    storage.set_hanging(true);
    let begun = called.system.now();
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| called.put("a", b""));
        while called.threads.is_idle() {
            std::thread::yield_now();
        }
        called.begin_close();
        assert_eq!(waiting.join().unwrap().unwrap_err().code, Code::Timeout);
    });
    called.close();
    assert!(called.system.now() - begun < WAIT_MAX);
    assert_eq!(called.put("b", b"").unwrap_err().code, Code::Closed);
    storage.set_hanging(false);
}

#[test]
fn the_objects_of_a_node_have_a_prefix_that_a_person_can_read() {
    let identity = Identity {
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
