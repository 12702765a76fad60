//! The on-disk state machines whose groups have stopped while a request was unanswered.
//!
//! A group stops without waiting for an answer, so the program may still be applying entries. If
//! the group started again meanwhile, `open` would report an index that is about to change, and the
//! entries would be applied twice. So `open` waits for the answer. The node may be closed and
//! opened again in between, which is why the table belongs to the process.

use std::collections::BTreeMap;

use crate::os::lock::Mutex;
use crate::os::process_local::ProcessLocal;
use crate::types::ids::{GroupId, Uuid};

/// Identifies the durable state of an on-disk state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::runtime) struct StateId {
    /// See [`System::process`](super::super::system::System::process).
    pub(in crate::runtime) process: u64,
    pub(in crate::runtime) incarnation: Uuid,
    pub(in crate::runtime) group_id: GroupId,
}

type Waiter = Box<dyn FnOnce() + Send>;

static UNANSWERED: ProcessLocal<Mutex<BTreeMap<StateId, Vec<Waiter>>>> = ProcessLocal::new();

/// Records that the program may change the state until [`remove`] is called.
pub(super) fn insert(state: StateId) {
    UNANSWERED.get().lock().entry(state).or_default();
}

/// Records the answer, and calls the waiters.
pub(super) fn remove(state: StateId) {
    let waiters = UNANSWERED.get().lock().remove(&state);
    waiters.into_iter().flatten().for_each(|waiter| waiter());
}

/// Returns whether a request is unanswered. If so, `waiter` is called after the answer.
pub(super) fn wait(state: StateId, waiter: impl FnOnce() + Send + 'static) -> bool {
    let mut unanswered = UNANSWERED.get().lock();
    unanswered.get_mut(&state).map(|waiters| waiters.push(Box::new(waiter))).is_some()
}
