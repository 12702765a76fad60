//! An application storage: an in-memory object store that may fail, be slow or hang.
//!
//! Its objects survive a node's crash. The world decides which objects are lost or damaged.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use libraft::Storage;
use libraft::internals::error::{Code, Error, Result};

use crate::cluster::CLUSTER;
use crate::event::{MS, SECOND, Time};
use crate::hub::NodeRun;
use crate::machine::lock;
use crate::observation::Place;
use crate::random::Random;
use crate::system::sleep;

/// A slow store never answers one in this many calls.
const LOST_ONCE_IN: u64 = 8;

/// Clones share the same store.
#[derive(Clone)]
pub struct ObjectStore(Arc<Mutex<State>>);

struct State {
    random: Random,
    objects: BTreeMap<String, Vec<u8>>,
    fails_until: Time,
    slow_until: Time,
    /// No call returns.
    is_silent: bool,
    /// It deletes no blocks.
    keeps_blocks: bool,
    /// How many calls have not returned.
    running: u64,
}

impl ObjectStore {
    pub fn new(random: Random) -> ObjectStore {
        let (objects, fails_until, slow_until, running) = Default::default();
        let is_silent = false;
        let keeps_blocks = false;
        let state =
            State { random, objects, fails_until, slow_until, is_silent, keeps_blocks, running };
        ObjectStore(Arc::new(Mutex::new(state)))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.0)
    }

    /// Another store with the same objects.
    pub fn image(&self) -> ObjectStore {
        let image = ObjectStore::new(self.lock().random.clone());
        image.lock().objects = self.lock().objects.clone();
        image
    }

    pub fn fail_until(&self, end: Time) {
        self.lock().fails_until = end;
    }

    pub fn slow_down_until(&self, end: Time) {
        self.lock().slow_until = end;
    }

    pub fn set_silent(&self, is_silent: bool) {
        self.lock().is_silent = is_silent;
    }

    /// Whether it refuses to delete blocks.
    pub fn set_keeping(&self, keeps_blocks: bool) {
        self.lock().keeps_blocks = keeps_blocks;
    }

    /// Whether it has answered all calls. Nodes abandon a slow call, but it may still take effect.
    pub fn is_idle(&self) -> bool {
        self.lock().running == 0
    }

    pub fn heal(&self) {
        let mut state = self.lock();
        state.fails_until = 0;
        state.slow_until = 0;
        state.is_silent = false;
    }

    /// The objects of a place, by name without the common prefix.
    pub fn objects_of(&self, place: Place) -> BTreeMap<String, Vec<u8>> {
        let prefix = prefix_of(place);
        let state = self.lock();
        let own = state.objects.iter();
        own.filter_map(|(name, content)| {
            Some((name.strip_prefix(&prefix)?.to_string(), content.clone()))
        })
        .collect()
    }

    /// Loses an object.
    pub fn lose(&self, place: Place, name: &str) {
        self.lock().objects.remove(&format!("{}{name}", prefix_of(place)));
    }

    /// Flips a bit in an object.
    pub fn damage(&self, place: Place, name: &str, offset: u64, bit: u32) {
        let mut state = self.lock();
        let object = state.objects.get_mut(&format!("{}{name}", prefix_of(place)));
        if let Some(byte) = object.and_then(|object| object.get_mut(offset as usize)) {
            *byte ^= 1 << bit;
        }
    }

    /// Begins a call. Returns its duration, and whether it fails.
    fn begin(&self, now: Time) -> (Time, bool) {
        let mut state = self.lock();
        state.running += 1;
        let fails = now < state.fails_until && !state.random.once_in(4);
        let delay = if now >= state.slow_until {
            0
        } else if state.random.once_in(LOST_ONCE_IN) {
            3600 * SECOND
        } else {
            state.random.skewed(1, 60_000) * MS
        };
        (delay, fails)
    }
}

/// The prefix that the library adds to the names of a node's objects.
fn prefix_of(Place { node_id, incarnation }: Place) -> String {
    format!("snapshots/{CLUSTER}/{node_id}-{incarnation}/")
}

/// An object store as seen by one run of a node.
pub struct CalledStore {
    pub store: ObjectStore,
    pub run: NodeRun,
}

impl CalledStore {
    fn call<T>(
        &self,
        name: &str,
        act: impl FnOnce(&mut BTreeMap<String, Vec<u8>>) -> T,
    ) -> Result<T> {
        let mut core = self.run.hub.core();
        core.counters.count("calls of object stores");
        core.trace.bytes(name.as_bytes());
        let now = core.now;
        drop(core);
        let (delay, fails) = self.store.begin(now);
        if delay > 0 {
            sleep(&self.run, Duration::from_micros(delay));
        }
        while self.store.lock().is_silent && !self.run.is_over() {
            sleep(&self.run, Duration::from_secs(1));
        }
        let fails = fails || self.run.is_over();
        let mut state = self.store.lock();
        // A failed call may still have taken effect.
        let acts = !fails || state.random.once_in(2);
        let result = acts.then(|| act(&mut state.objects));
        state.running -= 1;
        drop(state);
        match result {
            Some(result) if !fails => Ok(result),
            _ => {
                self.run.hub.count("failed calls of object stores");
                Err(Error::rejected(Code::Io, "the object store is out of order"))
            }
        }
    }
}

impl Storage for CalledStore {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.call(name, |objects| {
            objects.insert(name.to_string(), content.to_vec());
        })
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let found = self.call(name, |objects| objects.get(name).cloned())?;
        let is_there = found.is_some();
        *content = found.unwrap_or_default();
        Ok(is_there)
    }

    fn remove(&self, name: &str) -> Result<()> {
        if self.store.lock().keeps_blocks && name.contains("/blocks/") {
            self.run.hub.count("blocks that a storage did not delete");
            return Err(Error::rejected(Code::PermissionDenied, "nobody may delete this"));
        }
        self.call(name, |objects| {
            objects.remove(name);
        })
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.call(prefix, |objects| {
            objects.keys().filter(|name| name.starts_with(prefix)).cloned().collect()
        })
    }
}

/// The store as the world itself reads it: at once, and without faults.
impl Storage for ObjectStore {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.lock().objects.insert(name.to_string(), content.to_vec());
        Ok(())
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let state = self.lock();
        let Some(found) = state.objects.get(name) else { return Ok(false) };
        content.clone_from(found);
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.lock().objects.remove(name);
        Ok(())
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        Ok(self.lock().objects.keys().filter(|name| name.starts_with(prefix)).cloned().collect())
    }
}
