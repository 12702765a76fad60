//! Whether the snapshot that is being taken makes progress, and what it waits for.

use std::sync::Arc;

use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::event::SaveQueue;

pub struct SaveProgress {
    /// When the snapshot began, wrote, or entered or left the queue.
    progressed_at: Tick,
    queued: Option<Queued>,
}

/// The snapshot waits for a saving thread.
struct Queued {
    /// When the work ahead of it last made progress.
    moved_at: Tick,
    holders: Arc<str>,
}

impl SaveProgress {
    pub fn at(now: Tick) -> SaveProgress {
        SaveProgress { progressed_at: now, queued: None }
    }

    pub fn on_queued(&mut self, now: Tick, SaveQueue { has_moved, holders }: SaveQueue) {
        let moved_at = match &self.queued {
            Some(_) if has_moved => now,
            Some(queued) => queued.moved_at,
            None => {
                self.progressed_at = now;
                now
            }
        };
        self.queued = Some(Queued { moved_at, holders });
    }

    /// For how long it has got no further. That matters to a member that waits for it.
    pub fn idle_ticks(&self, clock: &Clock) -> u64 {
        clock.since(self.progressed_at)
    }

    /// For how long the work ahead of it has not either. That tells a hang from a busy node.
    pub fn stuck_ticks(&self, clock: &Clock) -> u64 {
        clock.since(self.queued.as_ref().map_or(self.progressed_at, |queued| queued.moved_at))
    }

    pub fn is_queued(&self) -> bool {
        self.queued.is_some()
    }

    pub fn describe_wait(&self, clock: &Clock) -> String {
        let seconds = |ticks| clock.milliseconds(ticks) / 1000;
        let (idle, stuck) = (seconds(self.idle_ticks(clock)), seconds(self.stuck_ticks(clock)));
        let Some(Queued { holders, .. }) = &self.queued else {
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
