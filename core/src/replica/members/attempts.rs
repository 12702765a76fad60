//! Whether the attempts to give a new voter its state get anywhere.
//!
//! A transfer may take hours, so it pauses the timeout of a membership change. But one that always
//! fails at the same place, or whose snapshot can never be restored, must not do so for ever.
//!
//! An *attempt* is a transfer and the restore that follows it, or the repetition of a restore.
//!
//! It *gets further* if it passes more of the snapshot than any earlier one, or finds more of it at
//! the receiver. The first alone would miss the gains of a slow receiver, which is behind by what
//! the sockets buffer. Otherwise the attempt is *wasted*. That is known only when it is over, since
//! an on-disk state machine begins each transfer at its first byte.

use crate::replica::data::event::Position;

#[derive(Clone, Copy, Debug, Default)]
pub struct Attempts {
    /// Both are `u64::MAX` once a transfer has succeeded.
    bytes_max: u64,
    held_bytes_max: u64,
    stage: Stage,
    /// The length of the current attempt, unless it has got further.
    current_ticks: Option<u64>,
    /// The length of the wasted attempts since the last that got further.
    wasted_ticks: u64,
    /// The length of the first snapshot that was sent to its end. Bytes beyond that do not count: a
    /// state that grows would get further for ever, although each of its transfers fails.
    end_bytes: Option<u64>,
    has_gained: bool,
}

/// Of the current attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    Sending,
    #[default]
    Sent,
    Restoring,
    Restored,
}

impl Attempts {
    pub fn wasted_ticks(&self) -> u64 {
        self.wasted_ticks
    }

    /// Called at every tick while a transfer runs.
    pub fn on_sending(&mut self, position: Position) {
        self.end_bytes = self.end_bytes.or(position.is_at_end.then_some(position.bytes));
        let end_bytes = self.end_bytes.unwrap_or(u64::MAX);
        let held_bytes = position.held_bytes.min(end_bytes);
        self.has_gained |= held_bytes > self.held_bytes_max;
        self.reach(position.bytes.min(end_bytes), held_bytes);
        self.count_tick();
    }

    /// Whether the receiver has kept more of the snapshot since the last call. The pauses between
    /// the attempts would otherwise add up to any timeout.
    pub fn take_gain(&mut self) -> bool {
        std::mem::take(&mut self.has_gained)
    }

    pub fn on_sent(&mut self, succeeded: bool) {
        let bytes = if succeeded { u64::MAX } else { 0 };
        self.reach(bytes, bytes);
        self.stage = Stage::Sent;
    }

    /// Called at every tick with what the member reports.
    pub fn on_report(&mut self, is_restoring: bool) {
        match (self.stage, is_restoring) {
            (Stage::Sent, true) => self.stage = Stage::Restoring,
            (Stage::Restoring, false) => self.stage = Stage::Restored,
            (Stage::Restored, true) => self.begin(Stage::Restoring),
            _ => {}
        }
    }

    pub fn count_tick(&mut self) {
        self.current_ticks = self.current_ticks.map(|ticks| ticks + 1);
    }

    fn begin(&mut self, stage: Stage) {
        self.stage = stage;
        self.wasted_ticks += self.current_ticks.replace(0).unwrap_or(0);
    }

    fn reach(&mut self, bytes: u64, held_bytes: u64) {
        if self.stage != Stage::Sending {
            self.begin(Stage::Sending);
        }
        if bytes > self.bytes_max || held_bytes > self.held_bytes_max {
            self.bytes_max = self.bytes_max.max(bytes);
            self.held_bytes_max = self.held_bytes_max.max(held_bytes);
            (self.current_ticks, self.wasted_ticks) = (None, 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_that_is_repeated_gets_no_further() {
        let (mut attempts, mut wasted) = (Attempts::default(), Vec::new());
        attempts.on_sent(true);
        for _ in 0..4 {
            for _ in 0..10 {
                attempts.on_report(true);
                attempts.count_tick();
            }
            attempts.on_report(false);
            wasted.push(attempts.wasted_ticks());
        }
        assert_eq!(wasted, [0, 0, 10, 20]);
    }

    #[test]
    fn a_growing_snapshot_whose_transfers_fail_at_the_end_gets_no_further() {
        let (mut attempts, mut seen) = (Attempts::default(), Vec::new());
        for (held_bytes, bytes) in [(0, 100), (100, 200), (200, 400), (400, 800)] {
            attempts.on_sending(Position { bytes, held_bytes, is_at_end: true });
            attempts.on_sent(false);
            seen.push((attempts.take_gain(), attempts.wasted_ticks()));
        }
        assert_eq!(seen, [(false, 0), (true, 0), (false, 0), (false, 1)]);
    }

    #[test]
    fn a_growing_snapshot_that_is_never_restored_gets_no_further() {
        let (mut attempts, mut wasted) = (Attempts::default(), Vec::new());
        for bytes in [100, 110, 120, 130] {
            attempts.on_sending(Position { bytes, held_bytes: bytes - 10, is_at_end: false });
            attempts.on_sent(true);
            // The restore.
            (0..9).for_each(|_| attempts.count_tick());
            wasted.push(attempts.wasted_ticks());
        }
        assert_eq!(wasted, [0, 0, 10, 20]);
    }
}
