//! The leader of a group gives it the members that the catalog records, and then reports that it
//! has *settled*. So a move needs no caller, and survives any change of leader.
//!
//! Settling evicts the former members, so no leader may add them afterwards. Each attempt reads the
//! catalog, then confirms its term with a linearizable read of the group, and acts only in that
//! term. A later leader is therefore elected after that read of the catalog, and sees no older
//! record.
//!
//! The return of each emptied voter is a change of its own, and so is the move. They run
//! concurrently, so that a node that is stuck keeps no other from voting. The group settles only
//! when all of them have ended.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::agent::{Agent, Duty, Standing};
use super::state::{Command, Record, State};
use crate::os::lock::Mutex;
use crate::runtime::Asker;
use crate::store::waiting::{join_all, unless, Deadline};
use crate::types::charter::{Position, Site};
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
    agent.attend(Duty::Settle, group_id, |agent, group_id| {
        let state = agent.applied.state();
        let record = state.record(group_id).filter(|it| !it.is_settled())?;
        let (revision, generation) = (record.revision, record.charter.generation);
        drop(state);
        let group = agent.replica(group_id, |running| running == generation)?;
        Some(async move {
            let Some(term) = leader_term(&group) else { return Ok(false) };
            let pursued = Mutex::default();
            Attempt { agent: &agent, group: &group, term, revision, pursued }.run().await
        })
    });
}

fn leader_term(group: &Group) -> Option<Term> {
    group.status().ok().filter(|status| status.role == Role::Leader).map(|status| status.term)
}

/// The work of the leader of `term` on one revision of the record.
struct Attempt<'a> {
    agent: &'a Agent,
    group: &'a Group,
    term: Term,
    revision: Index,
    /// The purposes that it is working on.
    pursued: Mutex<BTreeSet<Purpose>>,
}

/// The members of a record.
struct Wanted {
    /// With their current addresses.
    sites: Vec<Site>,
    /// Those that are yet to delete an earlier replica, which could join and would then be deleted.
    evicted: Vec<NodeId>,
    /// One of them has yet to answer the probe of a move.
    has_unproven: bool,
}

/// What one change of the members is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Purpose {
    /// This node stays, and an earlier directory of it has its vote.
    Return(NodeId),
    /// All other nodes.
    Move,
}

/// The failed changes for one purpose.
#[derive(Default)]
struct Failures {
    count: usize,
    /// The last two problems.
    reported: [String; 2],
    /// How long the last one took to fail.
    length: Duration,
}

impl Wanted {
    fn purpose_for(&self, node_id: NodeId, members: &[Member]) -> Purpose {
        let has_old_vote = |site: &Site| {
            let is_old = |it: &Member| it.role == MemberRole::Voter && !is_at(it, site);
            members.iter().any(|member| member.node_id == site.node_id && is_old(member))
        };
        match self.sites.iter().any(|site| site.node_id == node_id && has_old_vote(site)) {
            true => Purpose::Return(node_id),
            false => Purpose::Move,
        }
    }

    /// Those for which steps remain.
    fn purposes(&self, members: &[Member]) -> BTreeSet<Purpose> {
        let returns = self.sites.iter().map(|site| self.purpose_for(site.node_id, members));
        returns.chain([Purpose::Move]).filter(|it| !self.steps(*it, members).is_empty()).collect()
    }

    fn steps(&self, purpose: Purpose, members: &[Member]) -> Vec<Change> {
        let concerns = |node_id| self.purpose_for(node_id, members) == purpose;
        let own: Vec<&Member> = members.iter().filter(|it| concerns(it.node_id)).collect();
        let sites: Vec<&Site> = self.sites.iter().filter(|it| concerns(it.node_id)).collect();
        plan(&own, &sites)
    }

    /// Its steps together with those of the other purposes whose nodes have the state. The lost
    /// directories may be so many that no single change leads to a majority that is ready.
    fn joint_steps(&self, purpose: Purpose, members: &[Member]) -> Vec<Change> {
        let has_state = |step: &Change| {
            let is_added = |it: &&Member| it.incarnation == step.incarnation;
            members
                .iter()
                .find(is_added)
                .is_some_and(|it| it.applied_index > 0 && it.problem.is_empty())
        };
        let is_ready = |steps: &Vec<Change>| {
            let mut additions = steps.iter().filter(|step| step.kind.adds()).peekable();
            additions.peek().is_some() && additions.all(has_state) && self.allows(steps)
        };
        let others = self.purposes(members).into_iter().filter(|other| *other != purpose);
        let others = others.map(|other| self.steps(other, members)).filter(is_ready).flatten();
        self.steps(purpose, members).into_iter().chain(others).collect()
    }

    /// Whether the steps need not wait for an eviction.
    fn allows(&self, steps: &[Change]) -> bool {
        added_by(steps).iter().all(|node_id| !self.evicted.contains(node_id))
    }

    fn is_reached(&self, members: &[Member]) -> bool {
        self.evicted.is_empty() && !self.has_unproven && self.purposes(members).is_empty()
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
        let reached = progress_of(&self.added, members);
        let changes = &mut self.agent.work.lock().changes;
        let Some(turns) = changes.get_mut(&self.added) else { return true };
        turns.advances += u64::from(reached != self.seen.0);
        let (_, advances) = std::mem::replace(&mut self.seen, (reached, turns.advances));
        advances == turns.advances
    }
}

/// A number that changes while these nodes receive the state.
fn progress_of(added: &[NodeId], members: &[Member]) -> u64 {
    let added = members.iter().filter(|member| added.contains(&member.node_id));
    let reached = added.map(|it| it.applied_index.wrapping_add(it.sent_snapshot_bytes));
    reached.fold(0, u64::wrapping_add)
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
        let Attempt { agent, group, term, revision, .. } = *self;
        agent.read().await?;
        // This holds for the whole attempt, since an adoption ends the revision.
        if agent.standing(group)? != Standing::Current {
            return Ok(false);
        }
        let Some(wanted) = self.wanted() else { return Ok(false) };
        let purposes = wanted.purposes(&group.members()?);
        if !purposes.is_empty() {
            self.pursued.lock().clone_from(&purposes);
            join_all(purposes.into_iter().map(|purpose| self.pursue(purpose))).await;
            return Ok(wanted.is_reached(&group.members()?));
        }
        if !wanted.is_reached(&group.members()?) {
            return Ok(false);
        }
        group.read_index().await?;
        let asker = Asker::Catalog(term);
        group.change_membership_for(Vec::new(), asker, Cancellation::default()).await?;
        if !wanted.is_reached(&group.members()?) {
            return Ok(false);
        }
        let position = Position { term, index: group.status()?.commit_index };
        let command = Command::Settle { group_id: group.group_id(), revision, position };
        Ok(agent.propose(command).await?.is_some())
    }

    /// Returns when no step is left for the purpose, or the attempt is outdated.
    async fn pursue(&self, purpose: Purpose) {
        let (mut backoff, mut failures) = (self.agent.backoff(), Failures::default());
        while let Some((wanted, members)) = self.current() {
            if wanted.steps(purpose, &members).is_empty() {
                break;
            }
            if self.advance(&wanted, purpose, &mut failures).await.unwrap_or(false) {
                backoff = self.agent.backoff();
            } else if backoff.pause().await.is_err() {
                break;
            }
        }
        self.pursued.lock().remove(&purpose);
    }

    /// `None` if the term or the revision is over, or a change is due that nothing pursues.
    fn current(&self) -> Option<(Wanted, Vec<Member>)> {
        let wanted = self.wanted().filter(|_| leader_term(self.group) == Some(self.term))?;
        let members = self.group.members().ok()?;
        let is_covered = wanted.purposes(&members).is_subset(&self.pursued.lock());
        is_covered.then_some((wanted, members))
    }

    /// Makes one change, if it is its turn. Returns whether it has made progress.
    async fn advance(
        &self,
        wanted: &Wanted,
        purpose: Purpose,
        failures: &mut Failures,
    ) -> Result<bool> {
        let Attempt { agent, group, revision, .. } = *self;
        let steps = wanted.steps(purpose, &group.members()?);
        let turn = wanted.allows(&steps).then(|| Turn::take(agent, added_by(&steps)));
        let Some(turn) = turn.flatten() else { return Ok(false) };
        agent.read().await?;
        group.read_index().await?;
        let Some((wanted, members)) = self.current() else { return Ok(false) };
        let own_steps = wanted.steps(purpose, &members);
        // Jointly and alone by turns, since another node may only seem to be ready.
        let is_joint = failures.count % 2 == 0;
        let steps =
            if is_joint { wanted.joint_steps(purpose, &members) } else { own_steps.clone() };
        if own_steps.is_empty() || !wanted.allows(&steps) {
            return Ok(false);
        }
        let added = added_by(&steps);
        let is_outdated = || {
            self.current().is_none_or(|(wanted, members)| {
                is_joint && added_by(&wanted.joint_steps(purpose, &members)) != added
            })
        };
        let begun = agent.scheduler.now();
        let Err(error) = self.change(steps, turn, failures.length, is_outdated).await else {
            return Ok(true);
        };
        use Code::{MembershipBusy, NoLeader, NotLeader, Overwritten, Removed, Stopped};
        let is_transient = matches!(
            error.code,
            MembershipBusy | NoLeader | NotLeader | Overwritten | Removed | Stopped
        );
        // Another change may have overtaken it.
        let is_due = self.current().is_some_and(|(it, now)| it.steps(purpose, &now) == own_steps);
        if is_transient || !is_due || is_outdated() {
            return Ok(false);
        }
        failures.count += 1;
        failures.length = agent.scheduler.now().saturating_duration_since(begun);
        let problem = format!("adding the nodes {added:?} has failed: {}", error.message);
        let problem = if added.is_empty() { error.message } else { problem };
        let problem: String = problem.chars().take(PROBLEM_CHARS_MAX).collect();
        // A node that is down refuses each attempt at once, in the same words. The record may show
        // the problem of another change meanwhile.
        let (group_id, is_repeated) = (group.group_id(), failures.reported.contains(&problem));
        let is_known =
            |it: &Record| it.problem() == problem || is_repeated && !it.problem().is_empty();
        if !agent.applied.state().record(group_id).is_some_and(is_known) {
            agent.propose(Command::Report { group_id, revision, problem: problem.clone() }).await?;
        }
        failures.reported[failures.count % 2] = problem;
        Ok(false)
    }

    /// `None` if the revision is over.
    fn wanted(&self) -> Option<Wanted> {
        let (state, group_id) = (self.agent.applied.state(), self.group.group_id());
        let record = state.record(group_id).filter(|record| record.revision == self.revision)?;
        let (mut sites, mut evicted) = (record.members.clone(), record.member_ids());
        evicted.retain(|node_id| state.is_evicted(*node_id, group_id, record.charter.generation));
        let has_unproven = sites.iter().any(|site| state.is_unproven(group_id, site.node_id));
        drop(state);
        for site in &mut sites {
            if let Ok(current) = self.agent.site_of(site.node_id) {
                site.address = current.address;
            }
        }
        Some(Wanted { sites, evicted, has_unproven })
    }

    /// Changes the members, and tells the callers of the move that it is at work.
    async fn change(
        &self,
        steps: Vec<Change>,
        turn: Turn<'_>,
        failed_after: Duration,
        is_outdated: impl Fn() -> bool,
    ) -> Result<()> {
        let (group, cancellation) = (self.group, Cancellation::default());
        let change =
            group.change_membership_for(steps, Asker::Catalog(self.term), cancellation.clone());
        let mut change = change.submit()?;
        match unless(&mut change, self.report_until(is_outdated, turn, failed_after)).await {
            Err(result) => result.map(drop),
            Ok(()) => {
                group.cancel_change(&cancellation);
                change.await.map(drop)
            }
        }
    }

    async fn report_until(
        &self,
        is_outdated: impl Fn() -> bool,
        turn: Turn<'_>,
        failed_after: Duration,
    ) {
        let Attempt { agent, revision, .. } = *self;
        let group_id = self.group.group_id();
        let period = agent.node.options().election_timeout().min(agent.timeout / 3);
        let (mut reported_at, mut has_reported) = (agent.scheduler.now(), false);
        let (added, mut turn) = (turn.added.clone(), Some(turn));
        let progress = || progress_of(&added, &self.group.members().unwrap_or_default());
        let has_problem =
            || agent.applied.state().record(group_id).is_some_and(|it| !it.problem().is_empty());
        let (at_first, outlasted_at) = (progress(), reported_at + failed_after * 5 / 4);
        let uncommitted_after = || {
            let status = self.group.status().ok()?;
            (status.commit_index < status.last_index).then_some(status.commit_index)
        };
        loop {
            let (end, before) = (Deadline::after(&agent.scheduler, period), uncommitted_after());
            let is_superseded = || self.is_superseded(&agent.applied.state());
            let Ok(None) = agent.wait_for(group_id, end, is_superseded).await else { return };
            if is_outdated() {
                return;
            }
            // A target that cannot start or restore this group may well run the next.
            drop(turn.take_if(|turn| turn.is_stalled(&self.group.members().unwrap_or_default())));
            let now = agent.scheduler.now();
            // A move that is stuck must fall silent: each report takes space on disks that may be
            // full. So a recorded problem stays until the new members advance, or this change has
            // outlasted the one that failed, as it does during a long save or restore.
            let commits = before.is_none() || before != uncommitted_after();
            let is_due = now + period > reported_at + agent.timeout / 3;
            let is_due = match has_problem() {
                true => (is_due || !has_reported) && (progress() != at_first || now > outlasted_at),
                false => is_due,
            };
            if commits && is_due {
                has_reported = true;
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

fn is_at(member: &Member, site: &Site) -> bool {
    (member.node_id, member.incarnation.0) == (site.node_id, site.incarnation)
}

/// The change after which exactly the `wanted` directories are members, and all vote; or a step
/// towards that.
fn plan(members: &[&Member], wanted: &[&Site]) -> Vec<Change> {
    let (members, wanted) = (|| members.iter().copied(), || wanted.iter().copied());
    let remove = |member: &Member| Change::remove(member.node_id).of(member.incarnation);
    // A node has at most two members. If it was emptied again while it had two, one goes first.
    for site in wanted() {
        let of_node = || members().filter(|member| member.node_id == site.node_id);
        if of_node().count() > 1 && !of_node().any(|member| is_at(member, site)) {
            let spare = of_node().max_by_key(|member| member.role == MemberRole::Learner);
            return spare.map(remove).into_iter().collect();
        }
    }
    let votes = |site: &&Site| members().any(|it| is_at(it, site) && it.role == MemberRole::Voter);
    let add =
        |site: &Site| Change::add_voter(site.node_id, &site.address).of(Uuid(site.incarnation));
    let unwanted = members().filter(|member| !wanted().any(|site| is_at(member, site)));
    wanted().filter(|site| !votes(site)).map(add).chain(unwanted.map(remove)).collect()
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
        let site =
            |id: u8| Site { node_id: id.into(), incarnation: [id; 16], address: "c:1".into() };
        // Nor does it wait for a move whose target has an eviction pending.
        let wanted =
            Wanted { sites: vec![site(3), site(4)], evicted: vec![4], has_unproven: false };
        assert_eq!(wanted.purposes(&members), [Purpose::Return(3), Purpose::Move].into());
        assert!(!wanted.allows(&wanted.steps(Purpose::Move, &members)));

        let remove = |directory| Change::remove(3).of(Uuid([directory; 16]));
        assert_eq!(wanted.steps(Purpose::Return(3), &members), [remove(2)]);
        let steps = wanted.steps(Purpose::Return(3), &members[..1]);
        assert_eq!(steps, [Change::add_voter(3, "c:1").of(Uuid([3; 16])), remove(1)]);
        assert!(wanted.allows(&steps));

        // A return and a move are joined while the other's node has the state and no problem.
        let wanted = Wanted { evicted: Vec::new(), ..wanted };
        let joined = |problem: &str| {
            let (applied_index, problem) = (9, problem.to_string());
            let target =
                Member { node_id: 4, applied_index, problem, ..member(4, MemberRole::Learner) };
            added_by(&wanted.joint_steps(Purpose::Return(3), &[members[0].clone(), target]))
        };
        assert_eq!([joined(""), joined("is behind")], [vec![3, 4], vec![3]]);
    }
}
