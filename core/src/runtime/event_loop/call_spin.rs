//! Spins for the next call of the program, before the event loop sends commit updates and sleeps.
//!
//! A thread that makes sequential calls is back about 20 us after each completion. If the loop
//! slept immediately, it would send commit updates that the next entries make redundant, and the
//! thread would have to wake it. So the loop spins briefly, but only while the program does call at
//! such intervals.

use std::time::{Duration, Instant};

use crate::os::spin::AdaptiveSpin;
use crate::runtime::node::NodeHandle;

/// The maximum spin time. In measurements, 998 of 1,000 calls arrived within it.
const SPIN_MAX: Duration = Duration::from_micros(50);
/// A call within this time counts as quick. A sleeping loop would need as long to see it.
const QUICK: Duration = Duration::from_micros(100);
const STREAK: u32 = 16;

pub struct CallSpin {
    spin: AdaptiveSpin,
    /// When the last call completed, if there was none since.
    idle_since: Option<Instant>,
}

impl CallSpin {
    pub fn new() -> CallSpin {
        CallSpin { spin: AdaptiveSpin::new(QUICK, STREAK), idle_since: None }
    }

    /// The last call in flight has completed. Returns whether to spin for the next one.
    fn completed(&mut self, now: Instant) -> bool {
        self.idle_since = Some(now);
        self.spin.is_worthwhile()
    }

    /// The program has made a call.
    pub fn called(&mut self, now: Instant) {
        if let Some(since) = self.idle_since.take() {
            self.spin.waited(now.saturating_duration_since(since));
        }
    }

    /// Called when a completion leaves the program with no call in flight to that group. Returns
    /// whether another call has arrived.
    pub fn spin(&mut self, node: &NodeHandle) -> bool {
        let inbox = node.inbox();
        if inbox.has_pending() {
            return true;
        }
        if !self.completed(node.system().now()) {
            return false;
        }
        let came = node.system().spin(SPIN_MAX, &|| inbox.has_pending());
        if !came {
            self.spin.reset();
        }
        came
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods)]
mod tests {
    use super::*;

    /// Makes calls, each `pause` after the completion of the one before. Returns whether the loop
    /// spun every time.
    fn calls(call_spin: &mut CallSpin, count: u32, pause: Duration) -> bool {
        let now = Instant::now();
        (0..count).fold(true, |always, _| {
            let spins = call_spin.completed(now);
            call_spin.called(now + pause);
            always && spins
        })
    }

    #[test]
    fn it_begins_with_a_streak_of_quick_calls() {
        let mut call_spin = CallSpin::new();
        assert!(!calls(&mut call_spin, STREAK, QUICK));
        assert!(calls(&mut call_spin, 100, QUICK));
    }

    #[test]
    fn a_late_call_ends_it() {
        let mut call_spin = CallSpin::new();
        calls(&mut call_spin, STREAK, QUICK);
        calls(&mut call_spin, 1, QUICK + Duration::from_micros(1));
        assert!(!call_spin.completed(Instant::now()));
    }

    #[test]
    fn spinning_in_vain_ends_it_until_there_is_another_streak() {
        let mut call_spin = CallSpin::new();
        calls(&mut call_spin, STREAK, QUICK);
        assert!(call_spin.completed(Instant::now()));
        call_spin.spin.reset();
        assert!(!calls(&mut call_spin, STREAK, QUICK));
        assert!(call_spin.completed(Instant::now()));
    }

    #[test]
    fn calls_beside_others_say_nothing() {
        let mut call_spin = CallSpin::new();
        let now = Instant::now();
        (0..100).for_each(|_| call_spin.called(now));
        assert!(!call_spin.completed(now));
    }
}
