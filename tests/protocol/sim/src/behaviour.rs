//! How the application's callbacks behave in a world: fast or slow, synchronous or deferred,
//! reentrant, failing.

use std::time::Duration;

use libraft::internals::ids::Index;
use libraft::machine::MachineKind;

use crate::event::{MS, Time};
use crate::hub::NodeRun;
use crate::random::Random;
use crate::settings::Fault;
use crate::system::sleep;

/// Frequencies: each behaviour occurs once in this many calls, or never if 0.
#[derive(Clone, Debug, Default)]
pub struct Behaviour {
    pub slow_once_in: u64,
    pub failing_once_in: u64,
    pub pending_once_in: u64,
    pub reentrant_once_in: u64,
    /// `evaluate` fails, hangs or answers wrongly. Unless this is 0, it also refuses some swaps.
    pub troubled_once_in: u64,
    /// `apply` succeeds on the poisoned command that makes it fail on other nodes.
    pub applies_poison: bool,
}

impl Behaviour {
    pub fn drawn(random: &mut Random, has: &dyn Fn(Fault) -> bool) -> Behaviour {
        let mut often = |fault: Fault, least: u64, most: u64| {
            let once_in = random.between(least, most);
            if has(fault) { once_in } else { 0 }
        };
        Behaviour {
            slow_once_in: often(Fault::SlowCallback, 10, 100),
            failing_once_in: often(Fault::FailingCallback, 100, 1000),
            pending_once_in: often(Fault::PendingCallback, 2, 20),
            reentrant_once_in: often(Fault::Reentrant, 5, 50),
            troubled_once_in: 0,
            applies_poison: false,
        }
    }

    fn draw(run: &NodeRun, once_in: u64, what: &'static str) -> bool {
        let mut core = run.hub.core();
        let drawn = core.random.once_in(once_in);
        if drawn {
            core.counters.count(what);
        }
        drawn
    }

    /// Sometimes blocks the thread for a while.
    pub fn maybe_block(&self, run: &NodeRun) {
        if !run.is_over() && Behaviour::draw(run, self.slow_once_in, "slow callbacks") {
            let length = run.hub.core().random.skewed(1, 2_000);
            sleep(run, Duration::from_millis(length));
        }
    }

    /// Where callbacks are slow, every save may be too, so that leaders hand over.
    pub fn maybe_save_slowly(&self, run: &NodeRun) {
        let once_in = if self.slow_once_in % 2 == 0 { self.slow_once_in.min(1) } else { 0 };
        if !run.is_over() && Behaviour::draw(run, once_in, "slow saves") {
            let length = run.hub.core().random.between(200, 1_500);
            sleep(run, Duration::from_millis(length));
        }
    }

    pub fn fails(&self, run: &NodeRun) -> bool {
        run.is_over() || Behaviour::draw(run, self.failing_once_in, "failing callbacks")
    }

    pub fn calls_back(&self, run: &NodeRun) -> bool {
        !run.is_over() && Behaviour::draw(run, self.reentrant_once_in, "re-entrant calls")
    }

    /// The delay until a request is answered; `None` if it is answered immediately.
    pub fn answers_after(&self, run: &NodeRun) -> Option<Time> {
        let pending = Behaviour::draw(run, self.pending_once_in, "pending callbacks");
        pending.then(|| run.hub.core().random.skewed(1, 1_000) * MS / 2)
    }
}

/// The kind of state machines that a group has, on all nodes.
#[derive(Clone, Debug)]
pub struct MachineShape {
    pub kind: MachineKind,
    pub quick: bool,
    /// The size of the padding after the registers in a saved state.
    pub padding: usize,
    /// Each save writes some unique bytes, even if the state is the same.
    pub varies: bool,
    /// A state that is streamed begins with this much filler: see `large_state.rs`.
    pub filler_mib: u64,
    /// The index to which the group was restored. Entries up to it are replayed from a backup.
    pub restored_index: Index,
    /// The programs of this `machine_version` and later ones evaluate.
    pub evaluates_from: Option<u64>,
    /// Some swaps set an alarm.
    pub has_alarm: bool,
}

impl MachineShape {
    pub fn drawn(random: &mut Random) -> MachineShape {
        let kinds = [MachineKind::InMemory, MachineKind::Concurrent, MachineKind::OnDisk];
        let kind = *random.pick(&kinds).unwrap_or(&MachineKind::InMemory);
        let quick = random.once_in(2);
        let padding = random.skewed(1, 200_000) as usize;
        let varies = random.once_in(4);
        MachineShape {
            kind,
            quick,
            padding,
            varies,
            filler_mib: 0,
            restored_index: 0,
            evaluates_from: None,
            has_alarm: false,
        }
    }
}
