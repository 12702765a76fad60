//! The state machines that have got entries, and whose threads are yet to be woken.
//!
//! A thread is woken once the loop's lock is free, so that it can pass on its answer itself.
//! Entries that no call on this node waits for are applied after the barrier, which a peer does
//! wait for.

use std::sync::Arc;

use crate::runtime::machine::queue::MachineQueue;

#[derive(Default)]
pub struct Wakeups {
    awaited: Vec<Arc<MachineQueue>>,
    others: Vec<Arc<MachineQueue>>,
}

impl Wakeups {
    pub fn add(&mut self, queue: &Arc<MachineQueue>, is_awaited: bool) {
        let list = if is_awaited { &mut self.awaited } else { &mut self.others };
        list.push(queue.clone());
    }

    pub fn take_all(&mut self) -> DueWakeups {
        self.awaited.append(&mut self.others);
        self.take_before_barrier()
    }

    pub fn take_before_barrier(&mut self) -> DueWakeups {
        DueWakeups(std::mem::take(&mut self.awaited))
    }
}

#[must_use]
pub struct DueWakeups(Vec<Arc<MachineQueue>>);

impl DueWakeups {
    pub fn wake(self) {
        for queue in self.0 {
            queue.start();
        }
    }
}
