//! The one time at which a state machine wants to be woken.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use super::standing::Standing;
use crate::os::lock::Mutex;

/// The time of an alarm that is not set.
pub(crate) const NEVER: u64 = u64::MAX;

/// Experimental: lets a state machine ask to be woken. It keeps one, and returns a clone from
/// [`alarm`](super::StateMachine::alarm).
///
/// **Threads**: any thread may use it, also inside a callback. It never blocks.
#[derive(Clone)]
pub struct Alarm(Arc<AlarmState>);

struct AlarmState {
    time_ms: AtomicU64,
    /// Tells the event loop of an earlier time. It finds a later one when the earlier has come.
    on_earlier: Mutex<Option<Box<dyn Fn() + Send>>>,
    standing: OnceLock<Mutex<Standing>>,
}

impl Alarm {
    /// An alarm that is not set.
    pub fn new() -> Alarm {
        Alarm(Arc::new(AlarmState {
            time_ms: AtomicU64::new(NEVER),
            on_earlier: Mutex::default(),
            standing: OnceLock::new(),
        }))
    }

    /// Asks for an entry without data once the leader's clock has reached `time_ms`, in
    /// milliseconds since the Unix epoch. A state machine that evaluates gets an empty request
    /// instead. Either may be a tick late (`tick_ms`), and needs feature level 3.
    ///
    /// Call it on every member, from the state: only the leader acts on it. The last call wins,
    /// and `None` cancels. The time is cleared just before `restore_snapshot`, and before `apply`
    /// gets the entry or the effect that it has asked for.
    pub fn wake_at(&self, time_ms: impl Into<Option<u64>>) {
        let time_ms = time_ms.into().unwrap_or(NEVER);
        if time_ms < self.0.time_ms.swap(time_ms, Ordering::SeqCst)
            && let Some(notify) = &*self.0.on_earlier.lock()
        {
            notify();
        }
    }

    /// The time that it is set to, for tests of a state machine.
    pub fn time_ms(&self) -> Option<u64> {
        Some(self.0.time_ms.load(Ordering::SeqCst)).filter(|time_ms| *time_ms != NEVER)
    }

    /// Call it before the group starts, or in a callback: the replica reads it after each.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn set_standing(&self, standing: Standing) {
        *self.0.standing.get_or_init(Mutex::default).lock() = standing;
    }

    pub(crate) fn standing(&self) -> Option<Standing> {
        self.0.standing.get().map(|standing| standing.lock().clone())
    }

    /// Clears the time, unless it is later than `time_ms`.
    pub(crate) fn clear_up_to(&self, time_ms: u64) {
        let cleared = |set| (set <= time_ms).then_some(NEVER);
        // It fails if the time is later.
        let _ = self.0.time_ms.try_update(Ordering::SeqCst, Ordering::SeqCst, cleared);
    }

    pub(crate) fn on_earlier(&self, notify: impl Fn() + Send + 'static) {
        *self.0.on_earlier.lock() = Some(Box::new(notify));
    }
}

impl Default for Alarm {
    fn default() -> Alarm {
        Alarm::new()
    }
}

impl fmt::Debug for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Alarm").field(&self.time_ms()).finish()
    }
}
