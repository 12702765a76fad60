//! Limits the writes that a member has in flight. The others wait here, in order, and not in the
//! group's own queue. Renewals pass by, but nothing passes an entry in the log. So a member has no
//! more in flight than it has completed in about the last election timeout.
//!
//! Small and large writes have a queue each, so that taking a lock does not wait for all of a bulk.
//! Linearizable reads have a third, so that they leave the group's limits to the writes, and do not
//! all complete in one turn of the event loop. Long reads have a fourth, so that they neither pile
//! up their items nor keep timers waiting. Those of readers have a fifth: locks and watches need
//! long reads too, and must not wait for a reader's. Reads of a file have a sixth, so that a disk
//! that hangs takes few of the node's threads.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_channel::oneshot;

use crate::os::lock::Mutex;
use crate::{ClientRole, Code, Error, GroupOptions, Result};

const SMALL_BYTES_MAX: u64 = 4 << 10;
const IN_FLIGHT_MAX: CallLoad = CallLoad { count: 4096, bytes: 4 << 20 };
/// What may be in flight in addition to the bytes that have completed recently.
const IN_FLIGHT_BYTES_MIN: u64 = 64 << 10;
const FILE_READS_MAX: CallLoad = CallLoad { count: 8, bytes: 0 };
const LONG_READS_MAX: CallLoad = CallLoad { count: 4, bytes: 0 };

#[derive(Clone, Copy, Default)]
struct CallLoad {
    count: u64,
    bytes: u64,
}

impl CallLoad {
    /// A single write may exceed the limit.
    fn has_room(self, bytes: u64, max: CallLoad) -> bool {
        self.count == 0 || (self.count < max.count && self.bytes + bytes <= max.bytes)
    }

    fn add(&mut self, bytes: u64) {
        *self = CallLoad { count: self.count + 1, bytes: self.bytes + bytes };
    }

    fn remove(&mut self, bytes: u64) {
        *self = CallLoad { count: self.count - 1, bytes: self.bytes - bytes };
    }
}

pub(super) struct CallAdmission {
    small: Arc<AdmissionQueue>,
    large: Arc<AdmissionQueue>,
    reads: Arc<AdmissionQueue>,
    long_reads: Arc<AdmissionQueue>,
    long_reads_of_readers: Arc<AdmissionQueue>,
    file_reads: Arc<AdmissionQueue>,
}

struct AdmissionQueue {
    in_flight_max: CallLoad,
    waiting_max: CallLoad,
    state: Mutex<QueueLoad>,
}

#[derive(Default)]
struct QueueLoad {
    in_flight: CallLoad,
    /// The bytes of the writes that have completed. They fade with age.
    recent_bytes: u64,
    waiting: CallLoad,
    waiters: VecDeque<(u64, oneshot::Sender<Permit>)>,
}

/// Counts a call as in flight, until it is dropped.
pub(super) struct Permit {
    /// `None` if it was never delivered, and has been taken back.
    queue: Option<Arc<AdmissionQueue>>,
    bytes: u64,
}

impl CallAdmission {
    pub fn new(options: &GroupOptions) -> CallAdmission {
        let pending =
            CallLoad { count: options.pending_count_max, bytes: options.pending_bytes_max };
        let in_flight_max = CallLoad {
            count: IN_FLIGHT_MAX.count.min(pending.count / 3),
            bytes: IN_FLIGHT_MAX.bytes.min(pending.bytes / 3),
        };
        let queue = |in_flight_max| {
            Arc::new(AdmissionQueue {
                in_flight_max,
                waiting_max: pending,
                state: Mutex::default(),
            })
        };
        let [small, large, reads] = [in_flight_max; 3].map(queue);
        let [long_reads, long_reads_of_readers] = [LONG_READS_MAX; 2].map(queue);
        let file_reads = queue(FILE_READS_MAX);
        CallAdmission { small, large, reads, long_reads, long_reads_of_readers, file_reads }
    }

    /// **Errors**: `Busy` if too many are waiting.
    pub async fn admit_read(&self) -> Result<Permit> {
        self.reads.admit(0).await
    }

    /// **Errors**: `Busy` if too many are waiting.
    pub async fn admit_long_read(&self, role: ClientRole) -> Result<Permit> {
        let is_reader = role == ClientRole::Read;
        let queue = if is_reader { &self.long_reads_of_readers } else { &self.long_reads };
        queue.admit(0).await
    }

    /// **Errors**: `Busy` if too many are waiting.
    pub async fn admit_file_read(&self) -> Result<Permit> {
        self.file_reads.admit(0).await
    }

    /// **Errors**: `Busy` if too many writes are waiting.
    pub async fn admit(&self, bytes: u64) -> Result<Permit> {
        self.queue_of(bytes).admit(bytes).await
    }

    /// `None` if the write would have to wait.
    pub fn try_admit(&self, bytes: u64) -> Option<Permit> {
        let queue = self.queue_of(bytes);
        queue.take_room(&mut queue.state.lock(), bytes)
    }

    /// Lets the completed writes fade, at a rate that leaves about those of the last `window`.
    pub fn advance(&self, elapsed: Duration, window: Duration) {
        let kept = window.saturating_sub(elapsed).div_duration_f64(window);
        for queue in [&self.small, &self.large] {
            let mut state = queue.state.lock();
            state.recent_bytes = (state.recent_bytes as f64 * kept) as u64;
        }
    }

    fn queue_of(&self, bytes: u64) -> &Arc<AdmissionQueue> {
        if bytes <= SMALL_BYTES_MAX { &self.small } else { &self.large }
    }
}

impl AdmissionQueue {
    async fn admit(self: &Arc<AdmissionQueue>, bytes: u64) -> Result<Permit> {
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
            state.waiters.push_back((bytes, sender));
            admitted
        };
        admitted.await.map_err(|_| busy(CallLoad::default()))
    }

    fn has_room(&self, state: &QueueLoad, bytes: u64) -> bool {
        let bytes_max = self.in_flight_max.bytes.min(IN_FLIGHT_BYTES_MIN + state.recent_bytes);
        state.in_flight.has_room(bytes, CallLoad { bytes: bytes_max, ..self.in_flight_max })
    }

    fn take_room(self: &Arc<AdmissionQueue>, state: &mut QueueLoad, bytes: u64) -> Option<Permit> {
        (state.waiters.is_empty() && self.has_room(state, bytes)).then(|| {
            state.in_flight.add(bytes);
            Permit { queue: Some(self.clone()), bytes }
        })
    }

    fn release(self: &Arc<AdmissionQueue>, bytes: u64) {
        let mut state = self.state.lock();
        state.in_flight.remove(bytes);
        state.recent_bytes += bytes;
        loop {
            let fits = |(bytes, _): &(u64, _)| self.has_room(&state, *bytes);
            if !state.waiters.front().is_some_and(fits) {
                return;
            }
            let Some((bytes, sender)) = state.waiters.pop_front() else { return };
            state.waiting.remove(bytes);
            state.in_flight.add(bytes);
            drop(state);
            let undelivered = sender.send(Permit { queue: Some(self.clone()), bytes }).err();
            state = self.state.lock();
            // Its call has timed out. Dropping the permit would recurse, once for each such call.
            if let Some(mut permit) = undelivered {
                permit.queue = None;
                state.in_flight.remove(bytes);
            }
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if let Some(queue) = self.queue.take() {
            queue.release(self.bytes);
        }
    }
}

fn busy(CallLoad { count, bytes }: CallLoad) -> Error {
    let message = format!(
        "{count} calls of {bytes} bytes are waiting (`pending_count_max`, `pending_bytes_max`): \
         wait for earlier calls before making more"
    );
    Error::rejected(Code::Busy, message)
}
