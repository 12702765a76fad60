//! Worlds whose programs evaluate. Their `evaluate` draws its answers, so no two runs agree.
//!
//! A skip voids the effects that follow the poison, although their callers may have got results.
//! So a leader that has applied the poison at first refuses all swaps, with effects that the checks
//! ignore. If it is still asked after a while, the group keeps the poison, and nobody skips it.

use bytes::Bytes;

use libraft::internals::ids::GroupId;
use libraft::machine::{
    AppliedEntry, Batch, Evaluation, MachineError, MachineResult, Refusal, Reply,
};

use crate::effect::{Effect, Origin, refusal_of};
use crate::event::{MS, SECOND, Time};
use crate::hub::Core;
use crate::machine::RegisterMachine;
use crate::observation::Violation;
use crate::random::Random;
use crate::registers::{Payload, Registers};
use crate::settings::{Fault, WITNESS_SEEDS};
use crate::world::{Plan, World};

/// The worlds evaluate whose seed is a multiple of this, unless they have a store.
const EVALUATING_EVERY: u64 = 4;
/// The `machine_version` of the first upgrade.
const ADOPTED_VERSION: u64 = 2;
const TIMEOUT_MS: u64 = 1_000;
/// More than `proposal_bytes_max`.
const EXCESS_BYTES: usize = 20 << 10;
/// How long the operator has for a skip, once a leader evaluates with the poison.
const SKIPPED_WITHIN: Time = 10 * SECOND;

impl World {
    /// In some worlds, lets most groups evaluate. All other worlds draw no number for this.
    pub fn give_evaluation(&mut self, seed: u64) {
        let is_able = self.stores.is_none() && !self.has_large_state();
        if !is_able || seed % EVALUATING_EVERY != 0 || !self.swarm.allows(Fault::Evaluation) {
            return;
        }
        let mut random = Random::new(seed ^ 0xe7a1);
        self.hub.count("evaluate: worlds");
        self.swarm.add(Fault::Evaluation);
        let troubled_once_in = random.skewed(4, 60);
        for node in &mut self.nodes {
            node.behaviour.troubled_once_in = troubled_once_in;
        }
        // A catalog's programs are never upgraded.
        if self.ledger.is_none() {
            let adopts = random.once_in(3);
            for plan in &mut self.groups {
                plan.draw_evaluation(&mut random, if adopts { ADOPTED_VERSION } else { 0 });
            }
            if adopts {
                self.swarm.add(Fault::Upgrade);
            }
            if random.once_in(3) {
                self.swarm.add(Fault::Skip);
                self.swarm.add(Fault::Skip);
                // It gets the leadership when the others have failed.
                self.nodes[self.groups[0].initial[0]].behaviour.applies_poison = true;
            }
        }
        if seed > WITNESS_SEEDS && self.has(Fault::IdempotencyKey) {
            let groups = self.groups.iter_mut().map(|plan| &mut plan.options);
            self.caller.use_keys(&mut self.random, groups);
        }
        self.evaluations = Some(random);
    }

    /// All members have the same state. If that has the poison, nobody will skip it.
    pub fn keep_common_poison(&self) {
        for (group, plan) in self.groups.iter().enumerate() {
            if plan.shape.evaluates_from.is_some() && self.registers_of(group).is_poisoned() {
                self.hub.core().poison_kept_from.insert(plan.options.group_id, (0, true));
            }
        }
    }
}

impl Plan {
    pub fn draw_evaluation(&mut self, random: &mut Random, first_version: u64) {
        self.options.evaluate_timeout_ms = TIMEOUT_MS;
        let evaluates = !random.once_in(8);
        self.shape.evaluates_from = evaluates.then_some(first_version);
        self.shape.has_alarm = !evaluates || random.once_in(2);
    }
}

impl Core {
    /// Whether all programs apply the poison of a group, and the operator does not skip it.
    pub fn keeps_poison(&self, group_id: GroupId) -> bool {
        self.poison_kept_from.get(&group_id).is_some_and(|(_, is_kept)| *is_kept)
    }

    /// A leader evaluates with the poison. Returns whether a skip may still void its effect.
    fn may_void(&mut self, group_id: GroupId) -> bool {
        let first = (self.now + SKIPPED_WITHIN, false);
        let (from, is_kept) = self.poison_kept_from.entry(group_id).or_insert(first);
        *is_kept = self.now >= *from;
        !*is_kept
    }
}

impl RegisterMachine {
    pub(crate) fn evaluate(&self, batch: &Batch, reply: Reply<Evaluation>) {
        self.begin("evaluate");
        if !self.shape.quick {
            self.maybe_block();
        }
        if let Some(failure) = self.failure() {
            return self.answer(reply, Err(failure));
        }
        let evaluation = self.compute(batch);
        if Effect::decode(&evaluation.effect).is_some_and(|effect| effect.is_provisional) {
            // The callers of a healed world repeat a refused swap at once.
            return self.answer_after(Some(100 * MS), reply, Ok(evaluation));
        }
        if !self.once_in(self.behaviour.troubled_once_in) {
            return self.answer(reply, Ok(evaluation));
        }
        let trouble = self.run.hub.core().random.below(8);
        if trouble > 0 {
            return self.answer(reply, self.spoil(evaluation, trouble));
        }
        self.run.hub.count("evaluate: hangs");
        let delay = self.run.hub.core().random.between(TIMEOUT_MS, 5 * TIMEOUT_MS) * MS;
        self.answer_after(Some(delay), reply, Ok(evaluation));
    }

    fn once_in(&self, count: u64) -> bool {
        self.run.hub.core().random.once_in(count)
    }

    fn spoil(&self, mut evaluation: Evaluation, trouble: u64) -> MachineResult<Evaluation> {
        let (what, result) = match trouble {
            1 => ("evaluate: host faults", Err(MachineError::host_fault("the disk is full"))),
            2 => {
                evaluation.results.clear();
                ("evaluate: no results", Ok(evaluation))
            }
            3 | 4 => {
                evaluation.effect = [&evaluation.effect[..], &[0; EXCESS_BYTES]].concat().into();
                ("evaluate: too large", Ok(evaluation))
            }
            _ => ("evaluate: failures", Err(MachineError::new("it fails on purpose"))),
        };
        self.run.hub.count(what);
        result
    }

    /// The poison is an effect of its own, so that a skip takes no swap with it.
    fn compute(&self, batch: &Batch) -> Evaluation {
        self.run.hub.count("evaluate: batches");
        if Payload::is_poison(&batch.requests[0]) {
            return Evaluation::new(vec![Ok(Bytes::new())], Payload::POISON.encode(0));
        }
        let mut registers = self.registers();
        let token = self.run.hub.core().random.next();
        let mut effect = Effect {
            origin: Origin::new(&registers, batch.index, batch.term, batch.time_ms),
            token,
            is_provisional: registers.is_poisoned() && self.run.hub.core().may_void(self.group_id),
            ..Effect::default()
        };
        let mut results = Vec::new();
        let mut padding = 0;
        for request in batch.requests.iter().take_while(|it| !Payload::is_poison(it)) {
            if !results.is_empty() && self.once_in(8) {
                self.run.hub.count("evaluate: batches answered in part");
                break;
            }
            if request.is_empty() {
                effect.is_woken = true;
                results.push(Ok(Bytes::new()));
                continue;
            }
            let swap = Payload::decode(request).expect("a request is passed unchanged");
            if effect.is_provisional || self.behaviour.troubled_once_in > 0 && self.once_in(10) {
                results.push(Err(Refusal::new(refusal_of(swap.call, batch.index, token))));
                continue;
            }
            let replaced = registers.values.insert(swap.key, swap.value).unwrap_or(0);
            effect.swaps.push((swap, replaced));
            results.push(Ok([replaced.to_le_bytes(), token.to_le_bytes()].concat().into()));
            padding += request.len() - Payload::BYTES;
        }
        let is_empty = effect.swaps.is_empty() && !effect.is_woken && !effect.is_provisional;
        Evaluation::new(results, if is_empty { Bytes::new() } else { effect.encode(padding) })
    }

    /// An effect is applied only to the very state from which it was computed.
    pub(crate) fn require_origin(&self, registers: &Registers, entry: &AppliedEntry) {
        let Some(effect) = Effect::decode(&entry.data) else { return };
        let is_adopted = self.shape.evaluates_from > Some(0);
        self.run.hub.count(match (effect.is_provisional, is_adopted) {
            (true, _) => "evaluate: effects of the poison applied",
            (false, true) => "evaluate: effects applied after an upgrade",
            (false, false) => "evaluate: effects applied",
        });
        let found = Origin::new(registers, entry.index, entry.term, entry.time_ms);
        if effect.origin != found {
            let place = self.run.place;
            let group_id = self.group_id;
            let origin = effect.origin;
            let what = format!("{place} applies in group {group_id} to {found:?}, not {origin:?}");
            self.run.hub.break_rule(Violation { rule: "effect", what });
        }
    }
}
