//! State machines that ask to be woken. Some swaps set an alarm, which is a part of the state.

use libraft::machine::AppliedEntry;

use crate::effect::Effect;
use crate::event::{MS, SECOND};
use crate::machine::RegisterMachine;
use crate::observation::{Judge, Violation};
use crate::registers::{Payload, Registers};
use crate::system::WORLD_BEGINS;
use crate::world::World;

/// The registers with the time of the alarm, and with the earliest one since the last wake-up. A
/// leader may have acted on that before a later swap has moved it.
const ALARM: u8 = 254;
const EARLIEST: u8 = 253;
/// One of this many consecutive calls sets the alarm.
const SET_EVERY: u64 = 4;
const DELAY_MS_MAX: u64 = 4_000;

impl Registers {
    /// The Unix time at which this state wants to be woken.
    pub fn alarm_ms(&self) -> Option<u64> {
        self.values.get(&ALARM).copied()
    }
}

impl RegisterMachine {
    /// Calls `wake_at` only for a new time, and so relies on the library to clear the old one.
    pub(crate) fn follow_alarm(&self, registers: &mut Registers, entry: &AppliedEntry) {
        if !self.shape.has_alarm || entry.time_ms == 0 || Payload::is_poison(&entry.data) {
            return;
        }
        let effect = Effect::decode(&entry.data).unwrap_or_default();
        if effect.is_woken || entry.data.is_empty() {
            self.wake(registers, entry);
        }
        let swaps = effect.swaps.into_iter().map(|(swap, _)| swap);
        for swap in swaps.chain(Payload::decode(&entry.data)) {
            if swap.call % SET_EVERY == 0 {
                let time_ms = entry.time_ms + swap.value * 997 % DELAY_MS_MAX;
                registers.values.insert(ALARM, time_ms);
                let earliest = registers.values.entry(EARLIEST).or_insert(time_ms);
                *earliest = time_ms.min(*earliest);
                self.alarm.wake_at(time_ms);
            }
        }
    }

    fn wake(&self, registers: &mut Registers, entry: &AppliedEntry) {
        self.run.hub.count(if entry.is_effect { "alarms: requests" } else { "alarms: entries" });
        let AppliedEntry { index, time_ms, .. } = *entry;
        let earliest = registers.values.remove(&EARLIEST);
        if earliest.is_none_or(|earliest| earliest > time_ms) {
            let group_id = self.group_id;
            let what = format!("entry {index} wakes group {group_id} at {time_ms}: {earliest:?}");
            self.run.hub.break_rule(Violation { rule: "alarm", what });
        }
        match registers.alarm_ms() {
            Some(later) if later > time_ms => registers.values.insert(EARLIEST, later),
            _ => registers.values.remove(&ALARM),
        };
    }

    /// The state was opened or restored.
    pub(crate) fn resume_alarm(&self, registers: &Registers) {
        if let Some(time_ms) = registers.alarm_ms() {
            self.alarm.wake_at(time_ms);
        }
    }
}

impl World {
    /// An idle group is woken in time, although it sleeps until then.
    pub fn wake_sleeper(&mut self, group: usize, node: usize, judge: &mut dyn Judge) {
        let group_id = self.groups[group].options.group_id;
        let Some(run) = self.nodes[node].run().cloned() else { return };
        for _ in 0..SET_EVERY {
            self.caller.swap_padded(&run, group_id, None, Some(Box::new(|_| {})), 0);
        }
        self.run_for(SECOND, judge);
        let Some(alarm_ms) = self.registers_of(group).alarm_ms() else { return };
        let due_at = (alarm_ms - WORLD_BEGINS.as_millis() as u64) * MS;
        self.run_for(due_at.saturating_sub(self.now() + 100 * MS), judge);
        if self.awake_member(group_id).is_none() {
            self.hub.count("alarms: groups that sleep until then");
        }
        self.run_for(due_at.saturating_sub(self.now()), judge);
        let is_late = |world: &World| {
            let alarm_ms = world.registers_of(group).alarm_ms()?;
            Some(format!("group {group_id} is not woken for {alarm_ms}"))
        };
        self.require_within(self.election_timeout() / 2, &is_late, judge);
    }
}
