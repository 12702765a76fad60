//! A node freezes, moves, restarts or is removed while it receives the snapshots of all groups.
//! Their transfers must end soon, since each holds a thread and perhaps a view of the state.

use libraft::Change;
use libraft::internals::runtime::TRANSFER_SILENCE_MIN;

use crate::event::{SECOND, Time};
use crate::observation::{Judge, Violation};
use crate::world::World;

/// A transfer outlives its reason by at most this long: the limit on silence, on a slow clock.
const ENDS_WITHIN: Time = TRANSFER_SILENCE_MIN.as_secs() * SECOND + 5 * SECOND;
/// How long an emptied node may wait for its first snapshot. The operator may never add it.
const BEGINS_WITHIN: Time = 20 * SECOND;

#[derive(Clone, Copy, Debug)]
enum Disturbance {
    Freezes,
    FreezesAndIsRemoved,
    /// Its name resolves to another host, and the old one answers nothing.
    Moves,
    /// A proxy keeps the connections of its transfers open.
    RestartsBehindAProxy,
    /// It keeps running, but a firewall drops the connections of its transfers.
    LosesItsTransfers,
}

use Disturbance::*;

impl World {
    /// Empties a node of a healed world, and disturbs it once snapshots arrive there.
    pub fn disturb_receiver(&mut self, node: usize, judge: &mut dyn Judge) {
        if !self.can_lose(node) {
            return;
        }
        self.crash(node, false, SECOND);
        self.wipe(node);
        let until = self.now() + BEGINS_WITHIN;
        let mut transfers = Vec::new();
        while transfers.is_empty() && self.now() < until && !self.is_broken() {
            self.drive(1, judge);
            transfers = self.hub.core().transfers_to(node);
        }
        if !transfers.is_empty() {
            let all =
                [Freezes, FreezesAndIsRemoved, Moves, RestartsBehindAProxy, LosesItsTransfers];
            let disturbance = self.random.pick(&all).copied().unwrap_or(Freezes);
            self.disturb(node, disturbance);
            self.run_for(ENDS_WITHIN, judge);
            if transfers.iter().any(|transfer| self.hub.core().is_held_by_dialer(*transfer)) {
                let what = format!("a transfer goes on although node {} {disturbance:?}", node + 1);
                self.hub.break_rule(Violation { rule: "transfer", what });
            }
        }
        self.wait_until_equal(judge);
    }

    fn disturb(&mut self, node: usize, disturbance: Disturbance) {
        self.hub.note(|| format!("node {} {disturbance:?} during its transfers", node + 1));
        self.hub.count(match disturbance {
            Freezes => "receivers that freeze",
            FreezesAndIsRemoved => "receivers that are removed",
            Moves => "receivers that move",
            RestartsBehindAProxy => "receivers that restart behind a proxy",
            LosesItsTransfers => "receivers whose transfers are dropped",
        });
        match disturbance {
            Freezes | FreezesAndIsRemoved => {
                self.pause(node, ENDS_WITHIN + SECOND);
            }
            Moves | RestartsBehindAProxy => {
                self.hub.core().sever(node, matches!(disturbance, Moves));
                self.crash(node, false, self.election_timeout() / 4);
            }
            LosesItsTransfers => self.hub.core().sever(node, false),
        }
        if matches!(disturbance, FreezesAndIsRemoved) {
            let place = self.nodes[node].place();
            for group in 0..self.groups.len() {
                let Some(led) = self.led(group) else { continue };
                let removal = Change::remove(place.node_id).of(place.incarnation);
                self.change(group, &led, "removals of receivers", vec![removal]);
            }
        }
    }
}
