//! Whether the snapshot that is being taken makes progress, and what it waits for.

use std::sync::Arc;

use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::event::SaveReport;

pub struct SaveProgress {
    /// When the snapshot began, or it or the work ahead of it last made progress.
    moved_at: Tick,
    /// Since when it waits for a saving thread, and behind which work.
    queued: Option<(Tick, Arc<str>)>,
}

impl SaveProgress {
    pub fn at(now: Tick) -> SaveProgress {
        SaveProgress { moved_at: now, queued: None }
    }

    pub fn on_observed(&mut self, clock: &Clock, SaveReport { idle_ms, behind }: SaveReport) {
        // It never moves back, so the time for which the process was paused does not count.
        let moved_at = clock.now().saturating_sub(idle_ms / clock.milliseconds(1));
        self.moved_at = self.moved_at.max(moved_at);
        let since = self.queued.as_ref().map_or(clock.now(), |(since, _)| *since);
        self.queued = behind.map(|holders| (since, holders));
    }

    /// For how long it has got no further.
    fn idle_ticks(&self, clock: &Clock) -> u64 {
        clock.since(self.queued.as_ref().map_or(self.moved_at, |(since, _)| *since))
    }

    /// For how long the work ahead of it has not either. That tells a hang from a busy node.
    pub fn stuck_ticks(&self, clock: &Clock) -> u64 {
        clock.since(self.moved_at)
    }

    pub fn is_queued(&self) -> bool {
        self.queued.is_some()
    }

    pub fn describe_wait(&self, clock: &Clock) -> String {
        let seconds = |ticks| clock.milliseconds(ticks) / 1000;
        let (idle, stuck) = (seconds(self.idle_ticks(clock)), seconds(self.stuck_ticks(clock)));
        let Some((_, holders)) = &self.queued else {
            return format!("the save of a snapshot has made no progress for {idle} s");
        };
        let mut message = format!("a snapshot has waited {idle} s for a saving thread");
        if !holders.is_empty() {
            message.push_str(&format!(", behind {holders}"));
            if stuck > 0 {
                message.push_str(&format!("; that work has made no progress for {stuck} s"));
            }
        }
        message
    }
}
