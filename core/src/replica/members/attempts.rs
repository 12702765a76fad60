//! Whether the attempts to give a new voter its state get anywhere.
//!
//! A transfer may take hours, so it pauses the timeout of a membership change. But one that always
//! fails at the same place, or whose snapshot can never be restored, must not do so for ever.
//!
//! An *attempt* lasts from the start of one transfer to that of the next, and so includes the
//! restore. It is *wasted* if it gets no further into the snapshot than an earlier one. That is
//! known only when it is over, since an on-disk state machine begins each at its first byte.

#[derive(Clone, Copy, Debug, Default)]
pub struct Attempts {
    /// `u64::MAX` once a transfer has succeeded.
    furthest_bytes: u64,
    is_sending: bool,
    /// The length of the current attempt, unless it has got further.
    current_ticks: Option<u64>,
    /// The length of the wasted attempts since the last that got further.
    wasted_ticks: u64,
}

impl Attempts {
    pub fn wasted_ticks(&self) -> u64 {
        self.wasted_ticks
    }

    /// Called at every tick while a transfer runs.
    pub fn on_sending(&mut self, bytes: u64) {
        self.reach(bytes);
        self.count_tick();
    }

    pub fn on_sent(&mut self, succeeded: bool) {
        self.reach(if succeeded { u64::MAX } else { 0 });
        self.is_sending = false;
    }

    pub fn count_tick(&mut self) {
        self.current_ticks = self.current_ticks.map(|ticks| ticks + 1);
    }

    fn reach(&mut self, bytes: u64) {
        if !std::mem::replace(&mut self.is_sending, true) {
            self.wasted_ticks += self.current_ticks.replace(0).unwrap_or(0);
        }
        if bytes > self.furthest_bytes {
            (self.furthest_bytes, self.current_ticks, self.wasted_ticks) = (bytes, None, 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_growing_snapshot_that_is_never_restored_gets_no_further() {
        let (mut attempts, mut wasted) = (Attempts::default(), Vec::new());
        for bytes in [100, 110, 120, 130] {
            attempts.on_sending(bytes);
            attempts.on_sent(true);
            // The restore.
            (0..9).for_each(|_| attempts.count_tick());
            wasted.push(attempts.wasted_ticks());
        }
        assert_eq!(wasted, [0, 0, 10, 20]);
    }
}
