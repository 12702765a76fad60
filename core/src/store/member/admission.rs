//! Limits the writes that a member has in flight. The others wait here, in order, and not in the
//! group's own queue. Renewals pass by, so overload does not delay them for long.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_channel::oneshot;

use crate::os::lock::Mutex;
use crate::{Code, Error, GroupOptions, Result};

const IN_FLIGHT_MAX: Load = Load { count: 4096, bytes: 4 << 20 };

#[derive(Clone, Copy, Default)]
struct Load {
    count: u64,
    bytes: u64,
}

impl Load {
    /// A single write may exceed the limit.
    fn has_room(self, bytes: u64, max: Load) -> bool {
        self.count == 0 || (self.count < max.count && self.bytes + bytes <= max.bytes)
    }

    fn add(&mut self, bytes: u64) {
        *self = Load { count: self.count + 1, bytes: self.bytes + bytes };
    }

    fn remove(&mut self, bytes: u64) {
        *self = Load { count: self.count - 1, bytes: self.bytes - bytes };
    }
}

pub(super) struct Admission {
    in_flight_max: Load,
    waiting_max: Load,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    in_flight: Load,
    waiting: Load,
    queue: VecDeque<(u64, oneshot::Sender<Permit>)>,
}

/// Counts a write as in flight, until it is dropped.
pub(super) struct Permit {
    /// `None` if it was never delivered, and has been taken back.
    admission: Option<Arc<Admission>>,
    bytes: u64,
}

impl Admission {
    pub fn new(options: &GroupOptions) -> Admission {
        let pending = Load { count: options.pending_count_max, bytes: options.pending_bytes_max };
        let in_flight_max = Load {
            count: IN_FLIGHT_MAX.count.min(pending.count / 2),
            bytes: IN_FLIGHT_MAX.bytes.min(pending.bytes / 2),
        };
        Admission { in_flight_max, waiting_max: pending, state: Mutex::default() }
    }

    /// **Errors**: `Busy` if too many writes are waiting.
    pub async fn admit(self: &Arc<Admission>, bytes: u64) -> Result<Permit> {
        let admitted = {
            let mut state = self.state.lock();
            if let Some(permit) = self.take_room(&mut state, bytes) {
                return Ok(permit);
            }
            if !state.waiting.has_room(bytes, self.waiting_max) {
                return Err(busy(state.waiting));
            }
            let (sender, admitted) = oneshot::channel();
            state.waiting.add(bytes);
            state.queue.push_back((bytes, sender));
            admitted
        };
        admitted.await.map_err(|_| busy(Load::default()))
    }

    /// `None` if the write would have to wait.
    pub fn try_admit(self: &Arc<Admission>, bytes: u64) -> Option<Permit> {
        self.take_room(&mut self.state.lock(), bytes)
    }

    fn take_room(self: &Arc<Admission>, state: &mut State, bytes: u64) -> Option<Permit> {
        (state.queue.is_empty() && state.in_flight.has_room(bytes, self.in_flight_max)).then(|| {
            state.in_flight.add(bytes);
            Permit { admission: Some(self.clone()), bytes }
        })
    }

    fn release(self: &Arc<Admission>, bytes: u64) {
        let mut state = self.state.lock();
        state.in_flight.remove(bytes);
        loop {
            let fits = |(bytes, _): &(u64, _)| state.in_flight.has_room(*bytes, self.in_flight_max);
            if !state.queue.front().is_some_and(fits) {
                return;
            }
            let Some((bytes, sender)) = state.queue.pop_front() else { return };
            state.waiting.remove(bytes);
            state.in_flight.add(bytes);
            drop(state);
            let undelivered = sender.send(Permit { admission: Some(self.clone()), bytes }).err();
            state = self.state.lock();
            // Its call has timed out. Dropping the permit would recurse, once for each such call.
            if let Some(mut permit) = undelivered {
                permit.admission = None;
                state.in_flight.remove(bytes);
            }
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if let Some(admission) = self.admission.take() {
            admission.release(self.bytes);
        }
    }
}

fn busy(Load { count, bytes }: Load) -> Error {
    let message = format!(
        "{count} writes of {bytes} bytes are waiting (`pending_count_max`, `pending_bytes_max`): \
         wait for earlier calls before making more"
    );
    Error::rejected(Code::Busy, message)
}
