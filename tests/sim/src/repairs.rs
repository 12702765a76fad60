//! What an operator does to a healed world: an upgrade of the program, and the repairs of `docs/operations.md`.

mod lost_majority;
mod poison;

use crate::event::{Event, Time, MS};
use crate::heal::{Demand, PROGRESS_WITHIN};
use crate::observation::Judge;
use crate::random::Random;
use crate::world::World;

/// The `machine_version` of the upgraded program. Groups begin with 0 or 1.
const NEW_VERSION: u64 = 2;
/// These clients have other numbers than those of the world's first half, which may still have a call to make.
const CLIENTS: std::ops::Range<usize> = 10..13;

/// See the module.
#[derive(Clone, Copy, Debug)]
pub enum Repair {
    Upgrade,
    SkipEntry,
    RecoverMajority,
}

impl Repair {
    pub fn drawn(random: &mut Random) -> Option<Repair> {
        let all = [Repair::Upgrade, Repair::SkipEntry, Repair::RecoverMajority];
        all.get(random.below(4) as usize).copied()
    }
}

impl World {
    pub fn repair(&mut self, repair: Repair, judge: &mut dyn Judge) {
        self.hub.note(|| format!("operator: {repair:?}"));
        match repair {
            Repair::Upgrade => self.upgrade(judge),
            Repair::SkipEntry => self.skip_poisoned_entry(judge),
            Repair::RecoverMajority => self.recover_majority(judge),
        }
        self.wait_for(&|world| world.not_deleted(), judge);
    }

    /// Nodes get the new program one after the other, while clients write. Then all groups must use its version.
    fn upgrade(&mut self, judge: &mut dyn Judge) {
        self.start_clients();
        for node in 0..self.nodes.len() {
            self.install_new_program(node);
            self.run_up_to(2_000 * MS, judge);
        }
        self.wait_for(&|world| world.not_upgraded(), judge);
        self.hub.count("upgrades of the program");
        let node = self.random.below(self.nodes.len() as u64) as usize;
        if self.can_lose(node) {
            // It comes back empty, and with the old program, which must get no entry of the new version.
            self.crash(node, false, 100 * MS);
            self.wipe(node);
            self.nodes[node].machine_version = 0;
            self.run_up_to(8_000 * MS, judge);
            self.install_new_program(node);
        }
        // What is applied again must have the version that it had.
        self.restart_all(judge);
    }

    fn install_new_program(&mut self, node: usize) {
        self.nodes[node].machine_version = NEW_VERSION;
        self.restart(node, 100 * MS);
    }

    fn not_upgraded(&self) -> Option<String> {
        let is_old = |group: &usize| {
            let status = self.led(*group).and_then(|led| led.group.status().ok());
            status.is_none_or(|status| status.machine_version != NEW_VERSION)
        };
        let group = (0..self.groups.len()).find(is_old)?;
        Some(format!("group {} does not use the new version", group + 1))
    }

    fn start_clients(&mut self) {
        self.quiet = false;
        CLIENTS.for_each(|client| self.hub.core().after(0, Event::Client { client }));
    }

    /// Kills a node, or cuts its power.
    fn restart(&mut self, node: usize, after: Time) {
        let power = self.random.once_in(2);
        self.crash(node, power, after);
    }

    fn restart_all(&mut self, judge: &mut dyn Judge) {
        (0..self.nodes.len()).for_each(|node| self.restart(node, 100 * MS));
        self.wait_until_all_serve(judge);
    }

    /// Every member must complete a swap and a read. Then the clients stop, and all states must be equal.
    pub fn wait_until_all_serve(&mut self, judge: &mut dyn Judge) {
        let probes = self.probes();
        self.wait_for(&|world| world.not_replaced(), judge);
        self.wait_for(&|world| world.not_probed(&probes, None), judge);
        self.wait_for(&|world| world.not_equal(), judge);
    }

    fn wait_for(&mut self, demand: &Demand<'_>, judge: &mut dyn Judge) {
        self.demand(&[demand], self.now() + PROGRESS_WITHIN, judge);
    }

    /// Lets the world run for a random time.
    fn run_up_to(&mut self, longest: Time, judge: &mut dyn Judge) {
        let length = self.random.below(longest);
        self.run_for(length, judge);
    }
}
