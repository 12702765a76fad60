//! The calls that go through a [`Client`], which chooses their member. Each run of a node has one.

use std::time::Duration;

use libraft::internals::ids::GroupId;
use libraft::{Client, Completion, QueryAnswer};

use super::{Caller, Done, KEYS, value_of};
use crate::event::{MS, Time};
use crate::hub::NodeRun;
use crate::machine::lock;
use crate::node::Node;
use crate::observation::{Answer, CallId, Observation, Operation, Violation};
use crate::registers::Payload;

/// The group of a call.
#[derive(Clone, Copy)]
pub enum Target {
    Group(GroupId),
    /// Whichever generation of a catalog's id the client finds.
    Id(GroupId),
}

impl Caller {
    /// Makes a client's next call. It does not wait for it.
    pub fn next_routed_call(&self, node: &Node, target: Target, client: usize) {
        self.route(node, target, self.draw(10) < self.load.reads, None);
        self.next_turn_of(Some(client));
    }

    /// Queries a register, or swaps a value into it. Returns `false` if no completion will follow.
    pub fn route(&self, node: &Node, target: Target, is_read: bool, done: Option<Done>) -> bool {
        let (Some(running), Some(client)) = (&node.running, self.client_of(node)) else {
            return false;
        };
        let (Target::Group(id) | Target::Id(id)) = target;
        let key = self.draw(KEYS) as u8;
        let value = self.fresh_value();
        let operation =
            if is_read { Operation::Read { key } } else { Operation::Swap { key, value } };
        let run = running.run.clone();
        let timeout = (500 << self.draw(6)) * MS;
        let call = self.begin_routed(&run, target, operation, timeout);
        let data = Payload { call, key, value }.encode(self.drawn_padding());
        let pending = if is_read {
            // A call that is followed by another checks that the group serves, and must not wait.
            let after = lock(&self.table).answers.get(&id).cloned();
            let query = match after {
                Some(after) if done.is_none() && call % 4 == 0 => {
                    client.query_after(id, data, &after)
                }
                _ => client.query(id, data),
            };
            let caller = self.clone();
            query.map(move |answer| {
                let answer = answer?;
                caller.check_no_change_is_missed(id, &answer);
                Ok(Completion { result: answer.result, index: 0, term: 0 })
            })
        } else if done.is_some() {
            client.propose(id, data)
        } else {
            client.propose_with(id, data, self.drawn_options(&run, call))
        };
        // The client does not say which replicas it reaches. But its node's own counts the call.
        let own = running.node.group(id).and_then(|group| Some((group.status().ok()?, group)));
        // While it starts, that may also be a read of the search.
        let own = own.filter(|(status, _)| status.applied_index > 0);
        let caller = self.clone();
        let run_then = run.clone();
        let deliver = move |result: libraft::Result<Completion>| {
            if let Some(done) = done {
                done(&result);
            }
            caller.hub.count(match (&result, is_read) {
                (Ok(_), true) => "client: queries answered",
                (Ok(_), false) => "client: proposals applied",
                (Err(_), _) => "client: calls that fail",
            });
            let answer = result.map(|it| value_of(&it.result));
            caller.completed(&run_then, call, answer.map_or_else(Answer::Failed, Answer::Routed));
        };
        let pending = pending.timeout(Duration::from_micros(timeout));
        let submitted = self.submit(pending, deliver);
        if own.is_some_and(|(before, group)| {
            group.status().is_ok_and(|now| now.pending_proposals > before.pending_proposals)
        }) {
            let group_id = run.alias(id);
            run.observe(move |see| see(&Observation::Reached { call, group_id }));
        }
        self.accepted(&run, call, None, submitted)
    }

    /// A swap that one answer lacks must lie beyond that answer's index. Otherwise a query that
    /// waits after it would miss the change.
    fn check_no_change_is_missed(&self, id: GroupId, answer: &QueryAnswer) {
        let earlier = lock(&self.table).answers.insert(id, answer.clone());
        let Some(earlier) = earlier.filter(|it| it.formation == answer.formation) else { return };
        let last_swap = |answer: &QueryAnswer| value_of(&answer.result.slice(8..));
        for (one, other) in [(&earlier, answer), (answer, &earlier)] {
            let swap = last_swap(other);
            if last_swap(one) < swap && swap <= one.index {
                let what = format!("an answer of group {id} at {} lacks entry {swap}", one.index);
                self.hub.break_rule(Violation { rule: "query", what });
            }
        }
    }

    /// Closes all clients. The next call makes a new one.
    pub fn close_clients(&self) {
        let clients = std::mem::take(&mut lock(&self.table).clients);
        drop(clients);
    }

    fn client_of(&self, node: &Node) -> Option<Client> {
        let running = node.running.as_ref()?;
        if !node.serves() {
            return None;
        }
        let known = lock(&self.table).clients.get(&running.run.id).cloned();
        let client = known.or_else(|| running.node.client().ok())?;
        lock(&self.table).clients.entry(running.run.id).or_insert_with(|| client.clone());
        Some(client)
    }

    fn begin_routed(
        &self,
        run: &NodeRun,
        target: Target,
        operation: Operation,
        timeout: Time,
    ) -> CallId {
        let call = self.add_call(run, None);
        let place = run.place;
        self.set_timeout(call, run, None, timeout);
        run.observe(move |see| {
            see(&Observation::Routed { call, place, operation });
            if let Target::Group(group_id) = target {
                see(&Observation::Reached { call, group_id });
            }
        });
        call
    }
}
