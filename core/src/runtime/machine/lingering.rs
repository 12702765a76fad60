//! The state machines that linger after their groups have stopped.
//!
//! A group stops without waiting for an answer, so the program may still be applying entries. If
//! the group started again meanwhile, an on-disk state machine would report an index that is about
//! to change, and the entries would be applied twice. If it were deleted, its state would return.
//! So both wait. The node may be closed and opened again in between, which is why the table belongs
//! to the process. Other processes are kept out of the directory meanwhile.
//!
//! A factory's `delete` is guarded in the same way: a late one would erase the id's next group.
//! If its end cannot be observed, it *fences* the id for the life of the process.

use std::collections::BTreeMap;

use crate::machine::{Fence, MachineKind, StateGuard};
use crate::os::lock::Mutex;
use crate::os::process_local::ProcessLocal;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Uuid};

/// Identifies the state of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::runtime) struct StateId {
    /// See [`System::process`](super::super::system::System::process).
    pub(in crate::runtime) process: u64,
    pub(in crate::runtime) incarnation: Uuid,
    pub(in crate::runtime) group_id: GroupId,
}

#[derive(Default)]
struct Guarded {
    guards: usize,
    is_on_disk: bool,
    is_fenced: bool,
    waiters: Vec<Box<dyn FnOnce() + Send>>,
}

static GUARDED: ProcessLocal<Mutex<BTreeMap<StateId, Guarded>>> = ProcessLocal::new();

struct Guard(StateId);

impl Fence for Guard {
    fn fence(&self) {
        let mut table = GUARDED.get().lock();
        let Some(guarded) = table.get_mut(&self.0).filter(|it| !it.is_fenced) else { return };
        (guarded.is_fenced, guarded.is_on_disk) = (true, true);
        drop(table);
        tracing::warn!(group = self.0.group_id, "{}", describe_fence(self.0));
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let mut table = GUARDED.get().lock();
        // A forked child has a new table.
        let Some(guarded) = table.get_mut(&self.0) else { return };
        guarded.guards -= 1;
        let is_free = guarded.guards == 0 && !guarded.is_fenced;
        let released = if is_free { table.remove(&self.0) } else { None };
        drop(table);
        released.into_iter().flat_map(|it| it.waiters).for_each(|waiter| waiter());
    }
}

/// Records that the program may use the state until the result is dropped.
pub(in crate::runtime) fn guard(state: StateId, kind: MachineKind) -> StateGuard {
    let mut table = GUARDED.get().lock();
    let guarded = table.entry(state).or_default();
    guarded.guards += 1;
    guarded.is_on_disk |= kind == MachineKind::OnDisk;
    StateGuard::new(Guard(state))
}

pub(in crate::runtime) fn is_guarded(state: StateId) -> bool {
    GUARDED.get().lock().get(&state).is_some_and(|it| it.guards > 0)
}

pub(in crate::runtime) fn check_not_fenced(state: StateId) -> Result<()> {
    if GUARDED.get().lock().get(&state).is_some_and(|it| it.is_fenced) {
        return Err(Error::rejected(Code::OpenFailed, describe_fence(state)));
    }
    Ok(())
}

fn describe_fence(state: StateId) -> String {
    format!(
        "a failed `delete` of group {} has left work behind, which could erase a new state: to \
         run a group with this id on this node again, restart the process",
        state.group_id
    )
}

/// The guarded states of a node's on-disk state machines, and its fenced ones.
pub(in crate::runtime) fn on_disk(process: u64, incarnation: Uuid) -> Vec<StateId> {
    let [first, last] =
        [0, GroupId::MAX].map(|group_id| StateId { process, incarnation, group_id });
    let table = GUARDED.get().lock();
    table.range(first..=last).filter(|(_, it)| it.is_on_disk).map(|(state, _)| *state).collect()
}

/// Returns whether the state is guarded or fenced. If so, `waiter` is called when it is neither.
pub(in crate::runtime) fn wait(state: StateId, waiter: impl FnOnce() + Send + 'static) -> bool {
    let mut table = GUARDED.get().lock();
    table.get_mut(&state).map(|guarded| guarded.waiters.push(Box::new(waiter))).is_some()
}
