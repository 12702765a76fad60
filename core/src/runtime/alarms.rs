//! Timers that belong to no node, since a call such as `close` outlasts those of its node. Their
//! thread exists only while one is set.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};
use std::task::Wake;
use std::time::Instant;

use super::timers::{TimerId, Timers};
use crate::os::lock::Mutex;
use crate::os::process_local::ProcessLocal;
use crate::types::error::Result;

static CLOCK: ProcessLocal<Mutex<Weak<AlarmClock>>> = ProcessLocal::new();

/// The timers that the alarms share. The last alarm closes them.
struct AlarmClock(Arc<Timers>);

/// Dropping it cancels its action.
pub(crate) struct Alarm {
    clock: Arc<AlarmClock>,
    id: TimerId,
}

struct Action(Mutex<Option<Box<dyn FnOnce() + Send>>>);

impl Alarm {
    /// **Errors**: `ResourceExhausted`.
    pub(crate) fn set(at: Instant, action: Box<dyn FnOnce() + Send>) -> Result<Alarm> {
        let mut shared = CLOCK.get().lock();
        let clock =
            shared.upgrade().unwrap_or_else(|| Arc::new(AlarmClock(Timers::without_node())));
        *shared = Arc::downgrade(&clock);
        drop(shared);
        clock.0.start()?;
        let id = clock.0.set(at, Arc::new(Action(Mutex::new(Some(action)))).into())?;
        Ok(Alarm { clock, id })
    }
}

impl Wake for Action {
    fn wake(self: Arc<Action>) {
        let action = self.0.lock().take();
        if action.is_some_and(|action| catch_unwind(AssertUnwindSafe(action)).is_err()) {
            tracing::error!("a completion callback panicked");
        }
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        self.clock.0.cancel(self.id);
    }
}

impl Drop for AlarmClock {
    fn drop(&mut self) {
        self.0.close();
    }
}
