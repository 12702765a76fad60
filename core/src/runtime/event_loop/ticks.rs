//! The clock of the event loop.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::super::machine::save_activity::Activity;
use super::groups::Stage;
use super::EventLoop;
use crate::replica::{ConditionKey, Event};

/// The most by which each group that is awake may postpone a tick.
///
/// Thousands of groups that are awake at once can send more heartbeats than the nodes can handle.
/// The queues would then grow until elections begin, which keep the groups awake for good. So the
/// clock of an overloaded node runs slow instead.
const DELAY_PER_GROUP_MAX: Duration = Duration::from_micros(50);

/// A node is *crowded* if a tick takes longer than its period divided by this. The heartbeats that
/// follow take several times as long.
const CROWDED_PARTS: u32 = 20;
/// A crowded node opens and wakes queued groups this many times more slowly. Each further group
/// would delay all others, which then stay awake for longer, and send more heartbeats.
const CROWDED_SLOWDOWN: usize = 4;

pub(super) struct Ticks {
    started: Instant,
    next: Instant,
    /// Ticks since the start.
    count: u64,
    is_crowded: bool,
}

impl Ticks {
    pub(super) fn new(now: Instant) -> Ticks {
        Ticks { started: now, next: now, count: 0, is_crowded: false }
    }

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// How many queued groups to take on at a time, if `most` suit a node that is not crowded.
    pub(super) fn pace(&self, most: usize) -> usize {
        most.div_ceil(if self.is_crowded { CROWDED_SLOWDOWN } else { 1 })
    }

    pub(super) fn until_next(&self, now: Instant) -> Duration {
        self.next.saturating_duration_since(now)
    }

    /// Returns whether a tick is due, and counts it. A paused process gets one tick, not a burst,
    /// so that it can hear from its peers before it suspects them.
    fn take(&mut self, now: Instant, period: Duration) -> bool {
        if now < self.next {
            return false;
        }
        self.next += period;
        if self.next <= now {
            self.next = now + period;
        }
        self.count += 1;
        true
    }

    /// Postpones the next tick if this one, which has just ended, took long. The answers to its
    /// heartbeats take about twice as long.
    fn finish(&mut self, now: Instant, begun: Instant, period: Duration, delay_max: Duration) {
        let length = now.saturating_duration_since(begun);
        self.next = self.next.max(now + delay_max.min(2 * length));
        // Only the groups that are awake count, not a pause of the process.
        self.is_crowded = length.min(delay_max) > period / CROWDED_PARTS;
    }
}

impl EventLoop {
    /// Runs the per-tick work, if a tick is due.
    pub(super) fn tick(&mut self) {
        let now = self.now();
        if self.network.has_backlog() && now < self.ticks.next + self.delay_max() {
            // The loop is busy, not stuck.
            return self.node.note_tick(now);
        }
        let late = now.saturating_duration_since(self.ticks.next + self.delay_max());
        let period = Duration::from_millis(self.node.options.tick_ms);
        if !self.ticks.take(now, period) {
            return;
        }
        self.tick_space();
        self.retry_after_shortages(now);
        if self.node.wants_free_space.swap(false, Ordering::Relaxed) {
            self.log.measure_free_space();
        }
        self.disk.maintenance_due();
        self.node.machine_snapshots.tick(now);
        self.check_stored_snapshots(now);
        if late < self.node.options.election_timeout() || self.ticks.count == 1 {
            self.report_hanging_disk();
        } else {
            // A disk that hangs does not stop the ticks, so the next one would report it.
            tracing::info!(
                node = self.node.identity.node_id,
                "this node has not run for {:.1} s: its process may have been paused",
                late.as_secs_f64()
            );
        }
        self.node.budget.tick();
        if let Some(security) = &self.node.security {
            security.warn_of_expiry(self.node.system.unix_seconds());
        }
        if self.ticks.count % self.node.options.election_ticks == 0 {
            self.detect_returned_nodes();
            self.balance_leaders();
            let mut histograms = self.node.round_trips.lock();
            for (node_id, length) in self.network.round_trips() {
                histograms.entry(node_id).or_default().observe(length);
            }
        }
        self.report_dial_failures();
        *self.node.missed_groups.lock() =
            self.missed_groups.current(self.ticks.count, self.node.options.election_ticks);
        self.check_sendings(now);
        self.check_receptions(now);
        self.check_dropped_transfers(now);
        self.tick_starts();
        self.tick_groups(now);
        if self.sleepers.awake.is_empty() {
            self.shrink_buffers();
        }
        self.tick_sleepers();
        self.ticks.finish(self.now(), now, period, self.delay_max());
        self.node.note_tick(now);
        self.publish_node();
    }

    fn delay_max(&self) -> Duration {
        DELAY_PER_GROUP_MAX.saturating_mul(self.sleepers.awake.len().try_into().unwrap_or(u32::MAX))
    }

    /// Ticks every replica that is awake, or lets it fall asleep.
    fn tick_groups(&mut self, now: Instant) {
        let mut effects = std::mem::take(&mut self.effects);
        let mut with_effects = Vec::new();
        let mut late = Vec::new();
        let mut save_queue = None;
        let ended_restores = std::mem::take(&mut self.ended_restores);
        let mut falling_asleep = Vec::new();
        for key in &self.sleepers.awake {
            let Some(hosted) = self.groups.get_mut(key) else { continue };
            if hosted.has_stalled_restore(now, ended_restores)
                || hosted.waiting_calls.is_late(self.ticks.count)
            {
                late.push(*key);
            }
            let may_sleep = !hosted.dirty && !hosted.has_deadline();
            let Stage::Running(replica) = &mut hosted.stage else { continue };
            let liveness = |node_id| self.sleepers.nodes.liveness(node_id);
            if let Some(terms) = may_sleep.then(|| replica.try_sleep(&liveness)).flatten() {
                falling_asleep.push((*key, terms));
                continue;
            }
            if replica.is_taking_snapshot() {
                match hosted.queue.save_activity.poll() {
                    Activity::Idle => {}
                    Activity::Progressed => replica.step(Event::SaveProgressed),
                    Activity::Queued => {
                        let poll =
                            || self.node.machine_snapshots.poll_saves(&self.node.storage_calls);
                        replica
                            .step(Event::SaveQueued(save_queue.get_or_insert_with(poll).clone()));
                    }
                }
            }
            replica.step(Event::Tick { jitter: self.random.next() });
            if hosted.dirty {
                continue;
            }
            hosted.memory.prepare(replica);
            replica.drain(&mut effects);
            hosted.memory.count(replica.memory());
            // Health can change without any event, and its descriptions include durations.
            let is_current = |(at, published): (u64, ConditionKey)| {
                let is_old = self.ticks.count - at >= self.node.options.election_ticks;
                published == replica.condition_key() && !(published.has_problems() && is_old)
            };
            if !effects.is_empty() || !hosted.published.is_some_and(is_current) {
                with_effects.push((*key, std::mem::take(&mut effects)));
            }
        }
        self.effects = effects;
        for (key, terms) in falling_asleep {
            self.fall_asleep(key, terms);
        }
        for (key, mut effects) in with_effects {
            self.execute(key, &mut effects);
            self.publish(key);
        }
        for key in late {
            self.check_restore(key, now);
            self.expire_waiting(key);
        }
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.now().saturating_duration_since(self.ticks.started).as_millis() as u64
    }

    pub(super) fn now(&self) -> Instant {
        self.node.system.now()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_tick_of_many_groups_slows_the_queues_and_only_until_the_next() {
        let (begun, ms) = (Instant::now(), Duration::from_millis);
        let mut ticks = Ticks::new(begun);
        let paces = [(1, 2_000), (20, 2_000), (1, 2_000), (20, 3)].map(|(length_ms, awake)| {
            ticks.finish(begun + ms(length_ms), begun, ms(100), awake * DELAY_PER_GROUP_MAX);
            ticks.pace(256)
        });
        assert_eq!(paces, [256, 64, 256, 256]);
    }
}
