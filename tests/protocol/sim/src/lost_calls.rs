//! A call completes soon after its node can reach a working leader again.

use crate::event::{MS, SECOND, Time};
use crate::network::Link;
use crate::observation::{Judge, Violation};
use crate::world::World;

/// The timeout of the calls. A usual one would end a stranded call, and so hide it.
const TIMEOUT_MS: u64 = 120_000;
/// How long the transport may take to notice a dead connection, or to repeat a failed dial.
const RECONNECTS_WITHIN: Time = 5 * SECOND;
const COMPLETES_WITHIN_ELECTIONS: u64 = 5;

impl World {
    /// A member of an idle group makes calls while it is cut off, and perhaps afterwards.
    pub fn cut_off_calls(&mut self, judge: &mut dyn Judge) {
        let replicas = self.replicas();
        let Some(&(group, node)) = self.random.pick(&replicas) else { return };
        let options = &mut self.groups[group].options;
        options.proposal_timeout_ms = TIMEOUT_MS;
        let group_id = options.group_id;
        self.stop_group(node, group_id, MS);
        self.run_for(SECOND, judge);
        self.wait_until_all_serve(judge);
        let Some(run) = self.nodes[node].run().cloned() else { return };

        self.hub.count("members cut off with their calls");
        let lasts = self.random.between(10 * MS, 8 * SECOND);
        self.cut_off(node, lasts);
        for _ in 0..2 {
            self.caller.swap(&run, group_id, None, None);
            self.caller.read(&run, group_id, None, None);
            self.run_for(lasts / 2, judge);
        }
        self.hub.core().net.heal(Time::MAX);
        if self.random.once_in(2) {
            self.caller.swap(&run, group_id, None, None);
        }

        let within = RECONNECTS_WITHIN + COMPLETES_WITHIN_ELECTIONS * self.election_timeout();
        let until = self.now() + within;
        while self.caller.pending() > 0 && !self.is_broken() {
            if self.now() > until {
                let place = run.place;
                let ms = within / MS;
                let what = format!("a call at {place} is pending {ms} ms after its partition");
                return self.hub.break_rule(Violation { rule: "stranded call", what });
            }
            self.drive(1, judge);
        }
        self.wait_until_equal(judge);
    }

    /// Drops what a node sends, what it receives, or both. Its connections may also be reset.
    fn cut_off(&mut self, node: usize, lasts: Time) {
        let directions = self.random.between(1, 3);
        let resets = self.random.once_in(2);
        let mut core = self.hub.core();
        let until = core.now + lasts;
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            for (from, to, direction) in [(node, other, 1), (other, node, 2)] {
                let blocked = directions & direction != 0;
                *core.net.link(from, to) = Link { blocked, until, ..Link::default() };
            }
            if resets {
                for connection in core.connections_between(node, other) {
                    core.close(connection, lasts);
                }
            }
        }
    }
}
