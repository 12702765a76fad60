//! Whether the attempts to give a new voter its state get anywhere.
//!
//! A transfer may take hours, so it pauses the timeout of a membership change. But one that always
//! fails at the same place, or whose snapshot can never be restored, must not do so for ever.
//!
//! An *attempt* is a transfer and the restore that follows it, or the repetition of a restore. It
//! either *gets further* than all earlier ones, or is *wasted*. That is known only when its
//! transfer is over, since an on-disk state machine begins each transfer at its first byte.

use crate::replica::data::event::Position;

#[derive(Clone, Copy, Debug, Default)]
pub struct Attempts {
    best: Best,
    stage: Stage,
    /// The length of the current attempt, unless it has got further.
    current_ticks: Option<u64>,
    /// The length of the wasted attempts since the last that got further.
    wasted_ticks: u64,
    has_gained: bool,
}

/// What the transfers that are over have reached.
#[derive(Clone, Copy, Debug, Default)]
struct Best {
    bytes: u64,
    held_bytes: u64,
    /// The least that the receiver lacked, among the transfers that failed after their last byte.
    lacking_bytes: Option<u64>,
    has_succeeded: bool,
}

impl Best {
    /// The held bytes show the gains of a slow receiver, which is behind by what the sockets
    /// buffer. At the end of the snapshot only the lacking bytes count: the other two grow with the
    /// state, even if the receiver refuses each snapshot.
    fn is_passed_by(&self, position: Position) -> bool {
        !self.has_succeeded
            && match position.is_at_end {
                true => self.lacking_bytes.is_none_or(|bytes| lacking_bytes(position) < bytes),
                false => position.bytes > self.bytes || position.held_bytes > self.held_bytes,
            }
    }

    fn add(&mut self, position: Position) {
        if self.is_passed_by(position) {
            // A transfer that got further without reaching the end had a longer snapshot.
            self.lacking_bytes = position.is_at_end.then(|| lacking_bytes(position));
        }
        self.bytes = self.bytes.max(position.bytes);
        self.held_bytes = self.held_bytes.max(position.held_bytes);
    }
}

fn lacking_bytes(position: Position) -> u64 {
    position.bytes.saturating_sub(position.held_bytes)
}

/// Of the current attempt.
#[derive(Clone, Copy, Debug, Default)]
enum Stage {
    Sending(Position),
    #[default]
    Sent,
    Restoring,
    Restored,
}

impl Attempts {
    /// 0 while the running transfer is ahead of all earlier ones.
    pub fn wasted_ticks(&self) -> u64 {
        match self.stage {
            Stage::Sending(position) if self.best.is_passed_by(position) => 0,
            _ => self.wasted_ticks,
        }
    }

    /// Called at every tick while a transfer runs.
    pub fn on_sending(&mut self, position: Position) {
        self.begin_transfer();
        self.stage = Stage::Sending(position);
        self.count_tick();
    }

    /// Whether the receiver has kept more of the snapshot since the last call. The pauses between
    /// the attempts would otherwise add up to any timeout.
    pub fn take_gain(&mut self) -> bool {
        std::mem::take(&mut self.has_gained)
    }

    pub fn on_sent(&mut self, succeeded: bool) {
        let position = self.begin_transfer();
        if succeeded && !self.best.has_succeeded || self.best.is_passed_by(position) {
            (self.current_ticks, self.wasted_ticks) = (None, 0);
            self.has_gained |= position.held_bytes > self.best.held_bytes;
        }
        self.best.add(position);
        self.best.has_succeeded |= succeeded;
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

    /// Begins an attempt, unless a transfer is running. Returns the position of the transfer.
    fn begin_transfer(&mut self) -> Position {
        if let Stage::Sending(position) = self.stage {
            return position;
        }
        self.begin(Stage::Sending(Position::default()));
        Position::default()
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

    /// The wasted ticks after each of these failed transfers, which take two ticks each.
    fn wasted_after(
        attempts: &mut Attempts,
        transfers: &[(u64, u64)],
        is_at_end: bool,
    ) -> Vec<u64> {
        let fail = |&(held_bytes, bytes)| {
            attempts.on_sending(Position { bytes, held_bytes, is_at_end: false });
            attempts.on_sending(Position { bytes, held_bytes, is_at_end });
            attempts.on_sent(false);
            attempts.wasted_ticks()
        };
        transfers.iter().map(fail).collect()
    }

    #[test]
    fn a_growing_snapshot_that_is_refused_at_its_end_gets_no_further() {
        let mut attempts = Attempts::default();
        assert_eq!(wasted_after(&mut attempts, &[(0, 100), (100, 110)], true), [0, 0]);
        assert!(attempts.take_gain());
        let growing = [(110, 130), (130, 145), (145, 170)];
        assert_eq!(wasted_after(&mut attempts, &growing, true), [0, 2, 4]);
        assert!(!attempts.take_gain());
    }

    #[test]
    fn a_snapshot_that_has_grown_since_it_failed_at_its_end_can_get_further() {
        let mut attempts = Attempts::default();
        wasted_after(&mut attempts, &[(0, 10), (10, 10)], true);
        let interrupted = [(10, 200), (200, 400), (400, 600)];
        assert_eq!(wasted_after(&mut attempts, &interrupted, false), [0; 3]);
        let buffered = [(600, 900), (700, 900), (800, 900)];
        assert_eq!(wasted_after(&mut attempts, &buffered, true), [0; 3]);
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
