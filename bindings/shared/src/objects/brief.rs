//! Applies brief effects without the language, on any thread.

use std::sync::Arc;

use libraft::Bytes;
use libraft::internals::lock::Mutex;
use libraft::machine::{AppliedEntry, Apply, Request};

use super::machine::ObjectMachine;
use super::state::Change;

/// The most bytes of effects in a brief request.
const EFFECT_BYTES_MAX: usize = 4 << 10;
/// The largest record that a brief effect updates. An update copies the whole record.
const RECORD_BYTES_MAX: usize = 64 << 10;

/// The state of an object, which the handler of its requests shares with the language.
#[derive(Clone)]
pub struct SharedObject(pub Arc<Mutex<ObjectMachine>>);

impl SharedObject {
    /// Whether the entries are effects that an event loop may apply.
    pub fn is_brief(&self, entries: &[AppliedEntry]) -> bool {
        self.0.try_lock().is_some_and(|machine| are_brief(&machine, entries))
    }

    /// Answers a request to apply such entries, and returns any other.
    pub fn apply_if_brief(&self, request: Request) -> Option<Request> {
        match request {
            Request::Apply(Apply { entries, reply }) if are_brief(&self.0.lock(), &entries) => {
                let effects = entries.iter().map(|entry| (entry.index, &entry.data[..]));
                let applied = self.0.lock().apply(effects);
                reply.send(applied.map(|()| vec![Ok(Bytes::new()); entries.len()]));
                None
            }
            other => Some(other),
        }
    }
}

fn are_brief(machine: &ObjectMachine, entries: &[AppliedEntry]) -> bool {
    entries.iter().map(|entry| entry.data.len()).sum::<usize>() <= EFFECT_BYTES_MAX
        && machine.is_settled()
        && entries.iter().all(|entry| entry.is_effect && is_brief(&entry.data))
}

fn is_brief(mut effect: &[u8]) -> bool {
    while !effect.is_empty() {
        let is_brief = match Change::decode(&mut effect) {
            Some(Change::Update { delta, .. }) => delta.new_bytes() <= RECORD_BYTES_MAX,
            Some(Change::Clear { .. } | Change::Part(_) | Change::Class(_)) | None => false,
            Some(_) => true,
        };
        if !is_brief {
            return false;
        }
    }
    true
}
