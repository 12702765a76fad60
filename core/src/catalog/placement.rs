//! The leader of a group gives it the members that the catalog records, and then reports that it
//! has *settled*. So a move needs no caller, and survives any change of leader.
//!
//! Settling evicts the former members, so no leader may add them afterwards. Each attempt reads the
//! catalog, then confirms its term with a linearizable read of the group, and acts only in that
//! term. A later leader is therefore elected after that read of the catalog, and sees no older
//! record.

use std::sync::Arc;

use super::agent::Agent;
use super::state::{Command, Record, State};
use crate::runtime::Asker;
use crate::store::waiting::{detach, unless, Deadline};
use crate::types::charter::Site;
use crate::{
    Cancellation, Change, Code, Group, GroupId, Index, Member, MemberRole, NodeId, Result, Role,
    Term, Uuid,
};

/// How many groups a node moves to the same nodes at a time. Targets that are stuck hold up no
/// others.
const CHANGES_MAX: usize = 32;
/// How much of an error the catalog records.
const PROBLEM_CHARS_MAX: usize = 512;

/// Makes sure that a task attends to the group, if it runs here and has not settled.
pub fn begin(agent: &Arc<Agent>, group_id: GroupId) {
    if unsettled(agent, group_id).is_some() && agent.work.lock().settling.insert(group_id) {
        detach(&agent.scheduler, settle(agent.clone(), group_id));
    }
}

fn unsettled(agent: &Agent, group_id: GroupId) -> Option<(Group, Record)> {
    let record = agent.applied.state().record(group_id).filter(|it| !it.is_settled())?.clone();
    let group = agent.replica(group_id, |running| running == record.charter.generation)?;
    (!agent.applied.ended.is_set()).then_some((group, record))
}

async fn settle(agent: Arc<Agent>, group_id: GroupId) {
    let mut backoff = agent.backoff();
    while let Some((group, record)) = unsettled(&agent, group_id) {
        if let Some(term) = leader_term(&group) {
            let attempt = Attempt { agent: &agent, group: &group, term, revision: record.revision };
            if attempt.run().await.unwrap_or(false) {
                backoff = agent.backoff();
                continue;
            }
        }
        if backoff.pause().await.is_err() {
            return;
        }
    }
    agent.work.lock().settling.remove(&group_id);
    // The record may have changed since the last look.
    begin(&agent, group_id);
}

fn leader_term(group: &Group) -> Option<Term> {
    group.status().ok().filter(|status| status.role == Role::Leader).map(|status| status.term)
}

/// One step of the leader of `term` towards one revision of the record.
struct Attempt<'a> {
    agent: &'a Agent,
    group: &'a Group,
    term: Term,
    revision: Index,
}

/// The members of a record.
struct Wanted {
    /// With their current addresses.
    sites: Vec<Site>,
    /// Those that are yet to delete an earlier replica, which could join and would then be deleted.
    evicted: Vec<NodeId>,
}

impl Wanted {
    /// `None` if the group must wait for an eviction.
    fn next_steps(&self, members: &[Member]) -> Option<Vec<Change>> {
        let steps = plan(members, &self.sites);
        let is_blocked = added_by(&steps).iter().any(|node_id| self.evicted.contains(node_id));
        (self.evicted.is_empty() || !steps.is_empty() && !is_blocked).then_some(steps)
    }
}

/// Counts as one of the changes that add these nodes, until it is dropped.
struct Turn<'a> {
    agent: &'a Agent,
    added: Vec<NodeId>,
    /// At the last look: how far this change had come, and `Turns::advances`.
    seen: (u64, u64),
}

impl<'a> Turn<'a> {
    fn take(agent: &'a Agent, added: Vec<NodeId>) -> Option<Turn<'a>> {
        let changes = &mut agent.work.lock().changes;
        let turns = changes.entry(added.clone()).or_default();
        (turns.taken < CHANGES_MAX).then(|| {
            turns.taken += 1;
            Turn { agent, added, seen: (0, turns.advances) }
        })
    }

    /// Whether no change that adds these nodes has advanced since the last look. While one does,
    /// the others may be waiting for its snapshot transfer.
    fn is_stalled(&mut self, members: &[Member]) -> bool {
        let added = members.iter().filter(|member| self.added.contains(&member.node_id));
        let reached = added.map(|it| it.applied_index.wrapping_add(it.sent_snapshot_bytes));
        let reached = reached.fold(0, u64::wrapping_add);
        let changes = &mut self.agent.work.lock().changes;
        let Some(turns) = changes.get_mut(&self.added) else { return true };
        turns.advances += u64::from(reached != self.seen.0);
        let (_, advances) = std::mem::replace(&mut self.seen, (reached, turns.advances));
        advances == turns.advances
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let changes = &mut self.agent.work.lock().changes;
        changes.entry(std::mem::take(&mut self.added)).and_modify(|turns| turns.taken -= 1);
        changes.retain(|_, turns| turns.taken > 0);
    }
}

impl Attempt<'_> {
    /// Returns whether it has made progress.
    async fn run(&self) -> Result<bool> {
        let Attempt { agent, group, term, revision } = *self;
        agent.read().await?;
        let Some(wanted) = self.wanted() else { return Ok(false) };
        let Some(steps) = wanted.next_steps(&group.members()?) else { return Ok(false) };
        let turn = (!steps.is_empty()).then(|| Turn::take(agent, added_by(&steps)));
        if matches!(turn, Some(None)) {
            return Ok(false);
        }
        group.read_index().await?;
        let Some(steps) = wanted.next_steps(&group.members()?) else { return Ok(false) };
        if !steps.is_empty() {
            return self.change(steps, turn.flatten()).await;
        }
        let asker = Asker::Catalog(term);
        group.change_membership_for(Vec::new(), asker, Cancellation::default()).await?;
        if wanted.next_steps(&group.members()?).is_none_or(|steps| !steps.is_empty()) {
            return Ok(false);
        }
        Ok(agent.propose(Command::Settle { group_id: group.group_id(), revision }).await?.is_some())
    }

    /// `None` if the revision is over.
    fn wanted(&self) -> Option<Wanted> {
        let (state, group_id) = (self.agent.applied.state(), self.group.group_id());
        let record = state.record(group_id).filter(|record| record.revision == self.revision)?;
        let (mut sites, mut evicted) = (record.members.clone(), record.member_ids());
        evicted.retain(|node_id| state.is_evicted(*node_id, group_id, record.charter.generation));
        drop(state);
        for site in &mut sites {
            if let Ok(current) = self.agent.site_of(site.node_id) {
                site.address = current.address;
            }
        }
        Some(Wanted { sites, evicted })
    }

    /// Changes the members, and tells the callers of the move how that goes.
    async fn change(&self, steps: Vec<Change>, turn: Option<Turn<'_>>) -> Result<bool> {
        let Attempt { agent, group, term, revision } = *self;
        let (group_id, cancellation) = (group.group_id(), Cancellation::default());
        let added = added_by(&steps);
        let change = group.change_membership_for(steps, Asker::Catalog(term), cancellation.clone());
        let mut change = change.submit()?;
        let result = match unless(&mut change, self.report_until_superseded(turn)).await {
            Err(result) => result,
            Ok(()) => {
                group.cancel_change(&cancellation);
                return change.await.map(|_| true);
            }
        };
        let Err(error) = result else { return Ok(true) };
        use Code::{MembershipBusy, NoLeader, NotLeader, Overwritten, Stopped};
        if !matches!(error.code, MembershipBusy | NoLeader | NotLeader | Overwritten | Stopped) {
            let problem = format!("adding the nodes {added:?} has failed: {}", error.message);
            let problem = if added.is_empty() { error.message } else { problem };
            let problem: String = problem.chars().take(PROBLEM_CHARS_MAX).collect();
            // A node that is down refuses each attempt at once, in the same words.
            let is_known = |record: &Record| record.problem() == problem;
            if !agent.applied.state().record(group_id).is_some_and(is_known) {
                agent.propose(Command::Report { group_id, revision, problem }).await?;
            }
        }
        Ok(false)
    }

    async fn report_until_superseded(&self, mut turn: Option<Turn<'_>>) {
        let Attempt { agent, revision, .. } = *self;
        let group_id = self.group.group_id();
        let period = agent.node.options.election_timeout().min(agent.timeout / 3);
        let mut reported_at = agent.scheduler.now();
        loop {
            let end = Deadline::after(&agent.scheduler, period);
            let Ok(None) = agent.wait_for(group_id, end, |it| self.is_superseded(it)).await else {
                return;
            };
            // A target that cannot start or restore this group may well run the next.
            drop(turn.take_if(|turn| turn.is_stalled(&self.group.members().unwrap_or_default())));
            let now = agent.scheduler.now();
            if now + period > reported_at + agent.timeout / 3 {
                reported_at = now;
                // The change goes on without the catalog.
                let report = Command::Report { group_id, revision, problem: String::new() };
                let _ = agent.propose(report).await;
            }
        }
    }

    fn is_superseded(&self, state: &State) -> Option<()> {
        let record = state.record(self.group.group_id());
        record.is_none_or(|record| record.revision != self.revision).then_some(())
    }
}

fn added_by(steps: &[Change]) -> Vec<NodeId> {
    steps.iter().filter(|step| step.kind.adds()).map(|step| step.node_id).collect()
}

/// The change after which exactly the `wanted` directories are members, and all vote; or a step
/// towards that.
fn plan(members: &[Member], wanted: &[Site]) -> Vec<Change> {
    let is_at = |member: &Member, site: &Site| {
        (member.node_id, member.incarnation.0) == (site.node_id, site.incarnation)
    };
    let remove = |member: &Member| Change::remove(member.node_id).of(member.incarnation);
    // A node has at most two members. If it was emptied again while it had two, one goes first.
    for site in wanted {
        let of_node = || members.iter().filter(|member| member.node_id == site.node_id);
        if of_node().count() > 1 && !of_node().any(|member| is_at(member, site)) {
            let spare = of_node().max_by_key(|member| member.role == MemberRole::Learner);
            return spare.map(remove).into_iter().collect();
        }
    }
    let votes =
        |site: &&Site| members.iter().any(|it| is_at(it, site) && it.role == MemberRole::Voter);
    let add =
        |site: &Site| Change::add_voter(site.node_id, &site.address).of(Uuid(site.incarnation));
    let unwanted = members.iter().filter(|member| !wanted.iter().any(|site| is_at(member, site)));
    let steps = wanted.iter().filter(|site| !votes(site)).map(add).chain(unwanted.map(remove));
    // An emptied voter comes first, since a move may wait for its target for long.
    let is_returning = |step: &Change| {
        let has_old_vote = |site: &Site| {
            let is_old = |it: &Member| it.role == MemberRole::Voter && !is_at(it, site);
            members.iter().any(|member| member.node_id == site.node_id && is_old(member))
        };
        wanted.iter().any(|site| site.node_id == step.node_id && has_old_vote(site))
    };
    let (returns, others): (Vec<Change>, Vec<Change>) = steps.partition(is_returning);
    if returns.is_empty() {
        others
    } else {
        returns
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_was_emptied_twice_loses_its_learner_before_it_is_added_again() {
        let member = |directory, role| Member {
            node_id: 3,
            incarnation: Uuid([directory; 16]),
            role,
            raft_id: 0,
            address: String::new(),
            match_index: 0,
            applied_index: 0,
            last_contact_ms: 0,
            sent_snapshot_bytes: 0,
            sent_snapshot_total_bytes: 0,
            different_at_index: 0,
            text: String::new(),
            machine_version: 0,
            feature_level: 0,
            problem: String::new(),
        };
        let members = [member(1, MemberRole::Voter), member(2, MemberRole::Learner)];
        let wanted = [Site { node_id: 3, incarnation: [3; 16], address: "c:1".to_string() }];
        let remove = |directory| Change::remove(3).of(Uuid([directory; 16]));
        assert_eq!(plan(&members, &wanted), [remove(2)]);
        let add = Change::add_voter(3, "c:1").of(Uuid([3; 16]));
        assert_eq!(plan(&members[..1], &wanted), [add.clone(), remove(1)]);

        // Nor does it wait for a move whose target has an eviction pending.
        let target = Site { node_id: 4, incarnation: [4; 16], address: "d:1".to_string() };
        let wanted = Wanted { sites: vec![wanted[0].clone(), target], evicted: vec![4] };
        assert_eq!(wanted.next_steps(&members[..1]), Some(vec![add, remove(1)]));
        assert_eq!(wanted.next_steps(&[member(3, MemberRole::Voter)]), None);
    }
}
