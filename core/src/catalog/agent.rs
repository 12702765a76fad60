//! What the tasks of a catalog on one node share.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::due::DueQueue;
use super::machine::{AppliedCatalog, entry_of, outcome_of};
use super::planner::{Availability, PlacementPlanner, Zones};
use super::state::{CatalogCommand, GroupRecord};
use super::transit::{ReplicasInTransit, TRANSIT_LENGTH_MAX};
use crate::api::server::Surveyor;
use crate::os::lock::Mutex;
use crate::runtime::{HealthReport, NodeHandle};
use crate::store::waiting::{Deadline, Latch, detach, unless};
use crate::types::charter::{Generation, Lineage, Site, generation_of};
use crate::{
    Change, ChangeKind, Code, Error, Group, GroupId, Member, MemberRole, Metric, NodeId, Problem,
    ProblemKind, Result, Scheduler, Storage, Uuid,
};

/// The first pause before something is tried again. Each further one is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(5);

/// Not generic, since each copy of a wait adds kilobytes to the library.
pub type WaitCondition<'a> = &'a (dyn Fn(&GroupRecord) -> bool + Sync);

pub struct Agent {
    /// Not a `Node`, which would keep the node open.
    pub node: Arc<NodeHandle>,
    /// The catalog's own.
    pub group: Group,
    pub scheduler: Scheduler,
    pub applied: Arc<AppliedCatalog>,
    pub timeout: Duration,
    pub started_at: Instant,
    pub surveyor: Surveyor,
    /// The version with which every new group begins at least.
    pub machine_version_min: u64,
    /// The catalog's `backup_to`, as the program has given it.
    pub backup_to: Option<Arc<dyn Storage>>,
    /// The same, with calls that block only for a bounded time.
    pub archive: Option<Arc<dyn Storage>>,
    /// A linearizable read has succeeded. Until then the state may be older than what this node has
    /// already acted on, before a restart.
    pub caught_up: Latch,
    /// In addition, each of this node's groups has been started, or has failed to start. A node
    /// that is outside the catalog gets a new latch.
    ready: Mutex<Arc<Latch>>,
    /// This node has been seen to be removed from the catalog, and no read has succeeded since.
    has_left: AtomicBool,
    pub work: Mutex<AgentWork>,
}

/// What the node's tasks are doing.
#[derive(Default)]
pub struct AgentWork {
    /// The groups that are being started or deleted here, and since when.
    pub busy: BTreeMap<GroupId, Instant>,
    pub due: DueQueue,
    /// The catalog has caught up, and all of this node's groups have been queued since.
    pub is_current: bool,
    /// No callback begins, because the node's previous catalog is still in a callback.
    pub awaits_predecessor: bool,
    /// Why a group could not be started or deleted here. Each error has a problem.
    pub failures: BTreeMap<GroupId, Error>,
    /// Why the leader's last attempt to note a deletion has failed.
    pub unnoted: Option<Problem>,
    /// A group that the archive had, and the catalog lacked, when this node last looked.
    pub missing: Option<GroupId>,
    /// The groups that this node waits to return to, and of which no member had a replica.
    pub without_replica: BTreeSet<GroupId>,
    pub transit: ReplicasInTransit,
    /// The members that this node has chosen for the groups that it is creating.
    pub chosen: BTreeMap<GroupId, Vec<NodeId>>,
    /// The tasks of [`Agent::ensure_task`].
    tasks: BTreeSet<(GroupId, TaskKind)>,
    /// How many groups are sending their state, by the nodes that receive it.
    pub turns: BTreeMap<Vec<NodeId>, usize>,
}

/// What a replica may owe the catalog, or the catalog its archive.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TaskKind {
    Settle,
    AnswerProbe,
    FindReplica,
    NoteDeletions,
}

/// Pauses that grow up to half an election timeout.
pub struct TaskBackoff<'a>(&'a Agent, Duration);

impl TaskBackoff<'_> {
    /// **Errors**: `Stopped` or `Closed`, as soon as the catalog ends.
    pub async fn pause(&mut self) -> Result<()> {
        let agent = self.0;
        let length = self.next_length();
        unless(agent.applied.ended.wait(), agent.scheduler.sleep(length))
            .await
            .map_err(|()| agent.ended())?
    }

    fn next_length(&mut self) -> Duration {
        let doubled = (2 * self.1).min(self.0.node.options().election_timeout() / 2);
        std::mem::replace(&mut self.1, doubled)
    }
}

impl Agent {
    pub fn new(
        node: Arc<NodeHandle>,
        group: Group,
        scheduler: Scheduler,
        applied: Arc<AppliedCatalog>,
        backup_to: Option<Arc<dyn Storage>>,
    ) -> Agent {
        let timeout = Duration::from_millis(group.options().proposal_timeout_ms);
        let archive = backup_to.clone().map(|storage| node.backups().archive(storage));
        Agent {
            started_at: scheduler.now(),
            surveyor: Surveyor::new(scheduler.clone(), node.clone()),
            node,
            group,
            scheduler,
            applied,
            timeout,
            machine_version_min: 0,
            backup_to,
            archive,
            caught_up: Default::default(),
            ready: Default::default(),
            has_left: Default::default(),
            work: Default::default(),
        }
    }

    pub fn node_id(&self) -> NodeId {
        self.node.identity().node_id
    }

    pub fn ready(&self) -> Arc<Latch> {
        self.ready.lock().clone()
    }

    pub fn end_readiness(&self) {
        let mut ready = self.ready.lock();
        if ready.is_set() {
            *ready = Arc::default();
        }
    }

    pub fn own_site(&self) -> Site {
        let incarnation = self.node.identity().incarnation;
        let address = self.node.advertised_address();
        Site { node_id: self.node_id(), incarnation: incarnation.0, address: address.to_string() }
    }

    /// The directory and the address with which a node is a member of the catalog.
    pub fn site_of(&self, node_id: NodeId) -> Result<Site> {
        let members = self.group.members()?;
        // Of two members, the newer one is about to replace the other.
        let Some(member) = members.into_iter().rfind(|member| member.node_id == node_id) else {
            let message = format!(
                "node {node_id} is not a member of the catalog: start the catalog there, and add \
                 the node to group {} as a learner",
                self.group.group_id()
            );
            return Err(Error::rejected(Code::UnknownMember, message));
        };
        Ok(Site { node_id, incarnation: member.incarnation.0, address: member.address })
    }

    /// The members of the catalog, as this node sees them.
    pub fn availabilities(&self) -> Result<BTreeMap<NodeId, Availability>> {
        let availability = |node_id| -> Result<Availability> {
            let site = self.site_of(node_id)?;
            let runs = self.node.reach(node_id) == Some(Uuid(site.incarnation));
            if self.applied.state().is_retiring(&site) {
                Ok(Availability::Retiring)
            } else if runs && self.node.has_space(node_id) == Some(true) {
                Ok(Availability::Available)
            } else {
                Ok(Availability::Away)
            }
        };
        self.group.members()?.iter().map(|it| Ok((it.node_id, availability(it.node_id)?))).collect()
    }

    /// A node is available only once it was heard, and with that its `zone`.
    pub fn zones(&self) -> Zones {
        let zone = |member: Member| {
            let host = || member.address.rsplit_once(':').unwrap_or_default().0.to_string();
            (member.node_id, self.node.zone_of(member.node_id).unwrap_or_else(host))
        };
        Zones(self.group.members().unwrap_or_default().into_iter().map(zone).collect())
    }

    /// It also counts what is `chosen`, or concurrent calls would all take the same nodes.
    pub fn planner(
        &self,
        availabilities: BTreeMap<NodeId, Availability>,
        work: &AgentWork,
    ) -> PlacementPlanner {
        let state = self.applied.state();
        let recorded = state.records().flat_map(|(_, it)| &it.members).map(|site| site.node_id);
        let chosen = work.chosen.iter().filter(|(id, _)| state.record(**id).is_none());
        PlacementPlanner::new(
            availabilities,
            self.zones(),
            recorded.chain(chosen.flat_map(|(_, nodes)| nodes).copied()),
        )
    }

    /// The replica that the catalog has started on this node, if it has one of these generations.
    pub fn replica(&self, id: GroupId, is_wanted: impl Fn(Generation) -> bool) -> Option<Group> {
        let group = Group::new(self.node.clone(), self.node.group(id)?);
        (group.generation() != 0 && is_wanted(group.generation())).then_some(group)
    }

    /// The running replica that has joined this generation, even if the program has started it.
    pub fn member(&self, id: GroupId, generation: Generation) -> Option<Group> {
        let handle = self.node.group(id)?;
        let is_member = generation_of(handle.status().formation) == generation;
        is_member.then(|| Group::new(self.node.clone(), handle))
    }

    /// Whether a group that the program starts itself has this id, running or in the log.
    pub fn has_ordinary_group(&self, id: GroupId) -> bool {
        let is_ordinary = |held: Lineage| held.generation == 0 && !held.formation.is_nil();
        self.node.group(id).is_some_and(|group| group.charter.is_none())
            || self.node.inventory().stopped_lineage(id).is_some_and(is_ordinary)
    }

    /// Whether this node is yet to start or delete a group, or to find that there is no need.
    pub fn is_pending(&self, group_id: GroupId) -> bool {
        let work = self.work.lock();
        !work.is_current
            || self.applied.is_due(group_id)
            || work.due.contains(group_id)
            || work.busy.contains_key(&group_id)
            || work.failures.contains_key(&group_id)
    }

    /// Returns `None` if the command has had no effect: see [`outcome_of`].
    pub async fn propose(&self, command: CatalogCommand) -> Result<Option<Generation>> {
        if matches!(command, CatalogCommand::Create { .. } | CatalogCommand::Report { .. }) {
            self.check_space()?;
        }
        let entry = entry_of(&command);
        Ok(outcome_of(&self.group.propose(&entry).await?.result))
    }

    /// **Errors**: `NoSpace` if a commit would need the spare space of a full log, which is for the
    /// commands that lead to free space.
    pub fn check_space(&self) -> Result<()> {
        let mut voters = self.group.members()?;
        voters.retain(|member| member.role == MemberRole::Voter);
        let nodes = voters.iter().map(|it| it.node_id).collect();
        self.check_majority_has_space(nodes, "the catalog").map_err(|error| {
            Error::of_problem(error.code, ProblemKind::CatalogFull.with(error.message))
        })
    }

    /// **Errors**: `NoSpace` if every majority of the `nodes` that can be reached has a full log.
    pub fn check_majority_has_space(&self, mut nodes: Vec<NodeId>, group: &str) -> Result<()> {
        let with_space = nodes.iter().filter(|id| self.node.has_space(**id) == Some(true)).count();
        let is_majority = 2 * with_space > nodes.len();
        nodes.retain(|id| self.node.has_space(*id) == Some(false));
        if is_majority || nodes.is_empty() {
            return Ok(());
        }
        let message = format!(
            "the logs of the nodes {nodes:?} have no space left, and {group} has no majority \
             without them"
        );
        Err(Error::rejected(Code::NoSpace, message))
    }

    /// Brings the state up to date.
    pub async fn read(&self) -> Result<()> {
        self.group.read_index().await.map(drop)
    }

    pub fn deadline(&self) -> Deadline<'_> {
        Deadline::after(&self.scheduler, self.timeout)
    }

    pub fn backoff(&self) -> TaskBackoff<'_> {
        TaskBackoff(self, PAUSE_MIN)
    }

    /// Makes sure that one task runs the attempts that `next` returns, until it returns none. An
    /// attempt returns whether it has made progress. If not, a pause follows.
    pub fn ensure_task<F: Future<Output = Result<bool>> + Send + 'static>(
        self: &Arc<Agent>,
        task_kind: TaskKind,
        group_id: GroupId,
        next: fn(Arc<Agent>, GroupId) -> Option<F>,
    ) {
        let due = move |agent: &Arc<Agent>| {
            let attempt = next(agent.clone(), group_id)?;
            if agent.applied.ended.is_set() {
                return None;
            }
            Some(attempt)
        };
        if due(self).is_none() || !self.work.lock().tasks.insert((group_id, task_kind)) {
            return;
        }
        let agent = self.clone();
        detach(&self.scheduler, async move {
            let mut backoff = agent.backoff();
            while let Some(attempt) = due(&agent).map(Box::pin) {
                if attempt.await.unwrap_or(false) {
                    backoff = agent.backoff();
                } else if backoff.pause().await.is_err() {
                    return;
                }
            }
            agent.work.lock().tasks.remove(&(group_id, task_kind));
            // The state may have changed since the last look.
            agent.ensure_task(task_kind, group_id, next);
        });
    }

    /// Calls `look` at each change of a group, until it returns something, or until `end`. What
    /// happens to a node or a replica is no such change, so it also looks after growing pauses.
    ///
    /// **Errors**: `Stopped` or `Closed`, as soon as the catalog ends.
    pub async fn wait_for<T>(
        &self,
        group_id: GroupId,
        end: Deadline<'_>,
        mut look: impl FnMut() -> Option<T>,
    ) -> Result<Option<T>> {
        let mut backoff = self.backoff();
        loop {
            let changed = self.applied.watch(group_id);
            let found = look();
            let soon = end.at_most(backoff.next_length());
            let waited = if found.is_some() {
                Ok(None)
            } else if self.applied.ended.is_set() {
                Err(self.ended())
            } else {
                soon.limit(pin!(changed.wait())).await
            };
            self.applied.unwatch(group_id, changed);
            match waited? {
                Some(()) => backoff = self.backoff(),
                None if found.is_some() || end.has_passed() => return Ok(found),
                None => {}
            }
        }
    }

    pub fn health(&self) -> HealthReport {
        let mut problems = self.problems();
        let now = self.scheduler.now();
        problems.extend(self.check_space().err().and_then(|error| Some(*error.problem?)));
        problems.extend(self.lost_groups());
        problems.extend(self.groups_without_replica());
        problems.extend(self.ids_in_use());
        problems.extend(self.crowded_zones());
        // The groups of the archive may still serve under a second catalog.
        let is_only_catalog = self.node.second_catalog().is_none();
        let work = self.work.lock();
        let has_deletions = self.applied.state().deletions().next().is_some();
        let missing =
            work.missing.filter(|id| is_only_catalog && self.applied.state().record(*id).is_none());
        problems.extend(missing.map(|id| {
            ProblemKind::GroupsLost.with(format!("`backup_to` has group {id}, and perhaps more"))
        }));
        if has_deletions {
            problems.extend(work.unnoted.clone());
        }
        let in_transit =
            work.is_current.then(|| work.transit.groups(&self.applied.state(), &self.node, now));
        HealthReport { problems, in_transit: in_transit.unwrap_or_default() }
    }

    fn lost_groups(&self) -> Option<Problem> {
        // A state that is still being replayed may list groups that were restored since.
        self.caught_up.is_set().then_some(())?;
        let state = self.applied.state();
        let lost = state.records().filter(|(_, record)| record.is_lost());
        Some(ProblemKind::GroupsLost.with(first_of(lost.map(|(group_id, _)| group_id))?))
    }

    fn crowded_zones(&self) -> Option<Problem> {
        self.caught_up.is_set().then_some(())?;
        let zones = self.zones();
        let mut available = self.availabilities().ok()?;
        available.retain(|_, it| *it == Availability::Available);
        let available = Vec::from_iter(available.into_keys());
        // Thousands of groups have few different sets of members.
        let mut verdicts = BTreeMap::new();
        let mut crowded = BTreeMap::<&str, Vec<GroupId>>::new();
        for (group_id, record) in self.applied.state().records() {
            let members = Vec::from_iter(record.members.iter().map(|site| site.node_id));
            let verdict = verdicts
                .entry(members)
                .or_insert_with_key(|members| zones.with_avoidable_majority(members, &available));
            if let Some(zone) = verdict {
                crowded.entry(zone).or_default().push(group_id);
            }
        }
        let (zone, groups) = crowded.pop_first()?;
        Some(
            ProblemKind::ZoneHasMajority
                .with(format!("in {zone}: {}", first_of(groups.into_iter())?)),
        )
    }

    fn groups_without_replica(&self) -> Option<Problem> {
        let found = self.work.lock().without_replica.clone();
        let groups = first_of(found.into_iter().filter(|id| self.awaited_record(*id).is_some()))?;
        Some(ProblemKind::NoReplica.with(groups))
    }

    /// The groups of the program whose ids the catalog has given to groups on other nodes.
    fn ids_in_use(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        if !self.caught_up.is_set() {
            return problems;
        }
        for group in self.node.groups().iter().filter(|group| group.charter.is_none()) {
            let group_id = group.options.group_id;
            let formation = group.status().formation;
            let Some(record) = self.applied.state().record(group_id).cloned() else { continue };
            let is_another =
                !formation.is_nil() && generation_of(formation) != record.charter.generation;
            if is_another && !record.is_on(self.node_id()) {
                let detail =
                    format!("the catalog's group is on the nodes {:?}", record.member_ids());
                problems.push(ProblemKind::IdInUse.with(detail).of_group(group_id));
            }
        }
        problems
    }

    /// The record of a group that has listed this node from the start, and has not taken it back.
    pub fn awaited_record(&self, group_id: GroupId) -> Option<GroupRecord> {
        let record = self.applied.state().record(group_id).filter(|it| !it.is_settled())?.clone();
        let is_old = self.work.lock().transit.is_old(group_id, &record);
        let has_joined = self.member(group_id, record.charter.generation).is_some();
        (is_old && !record.is_forming() && !has_joined).then_some(record)
    }

    /// The node is not ready until it has read the catalog, and runs each group that lists it.
    pub fn problems(&self) -> Vec<Problem> {
        let is_ready = self.ready().is_set();
        let mut problems = Vec::new();
        let work = self.work.lock();
        let starting = |why| ProblemKind::CatalogStarting.with(why);
        if work.awaits_predecessor && !work.due.is_empty() {
            problems.push(starting("a callback of the previous catalog still runs"));
        } else if self.is_outside() {
            problems.push(starting("this node was removed from the catalog"));
        } else if !self.caught_up.is_set() {
            problems.push(starting("the catalog has not caught up on this node yet"));
        } else if !is_ready {
            problems.push(starting("it is still starting them"));
        } else {
            problems.extend(self.missing_replicas(&work));
        }
        problems.extend(work.failures.values().filter_map(|it| it.problem.as_deref().cloned()));
        for (group_id, since) in &work.busy {
            let length = self.scheduler.now().saturating_duration_since(*since);
            if length >= TRANSIT_LENGTH_MAX {
                let detail =
                    format!("its start or deletion has taken {} s so far", length.as_secs());
                let since = self.scheduler.unix_time().saturating_sub(length).as_secs();
                problems.push(
                    self.problem_kind(*group_id).with(detail).of_group(*group_id).since(since),
                );
            }
        }
        problems
    }

    /// What it means that this node does not finish its work for a group.
    pub fn problem_kind(&self, group_id: GroupId) -> ProblemKind {
        if self.applied.state().record(group_id).is_some_and(|it| it.is_on(self.node_id())) {
            ProblemKind::GroupNotRunning
        } else {
            ProblemKind::NotDeleted
        }
    }

    /// The groups that this node should serve, but does not. A new one gets time to start.
    fn missing_replicas(&self, work: &AgentWork) -> Vec<Problem> {
        let state = self.applied.state();
        let node_id = self.node_id();
        let now = self.scheduler.now();
        // A replica may learn of an ordinary move before the catalog on its node does.
        let has_lasted = |since| now.saturating_duration_since(since) >= TRANSIT_LENGTH_MAX;
        let missing = |(id, record): (GroupId, &GroupRecord)| {
            let is_pending =
                || work.busy.contains_key(&id) || work.due.contains(id) || self.applied.is_due(id);
            let failure = work.failures.get(&id).and_then(|error| error.problem.as_deref());
            let (kind, why) = match self.node.group(id) {
                _ if failure.is_some_and(|problem| !problem.is_warning()) => return None,
                None if work.transit.is_old(id, record) && is_pending() => {
                    (ProblemKind::Starting, "")
                }
                None if work.transit.is_old(id, record) || record.is_settled() && !is_pending() => {
                    (ProblemKind::GroupNotRunning, "it is stopped on this node")
                }
                Some(replica) if replica.charter.is_none() && !is_pending() => {
                    (ProblemKind::IdInUse, "")
                }
                Some(replica) if replica.moved_at().is_some_and(has_lasted) && !is_pending() => (
                    ProblemKind::Removed,
                    "the catalog lists this node, but the group has removed it",
                ),
                _ => return None,
            };
            Some(kind.with(why).of_group(id))
        };
        let own =
            state.records().filter(|(_, it)| it.is_on(node_id) && !it.leaving.contains(&node_id));
        own.filter_map(missing).collect()
    }

    /// Whether this node was removed from the catalog, and has not caught up after a return. It may
    /// then run a group that was deleted. A removal that this call sees is remembered until
    /// [`Agent::try_to_return`] has succeeded.
    pub fn is_outside(&self) -> bool {
        let is_removed = self.group.was_removed();
        self.has_left.fetch_or(is_removed, Ordering::SeqCst) || is_removed
    }

    /// Returns true, and ends this node's time outside, if a read brings the state up to date.
    pub async fn try_to_return(&self) -> bool {
        let is_back = self.read().await.is_ok() && !self.group.was_removed();
        self.has_left.fetch_and(!is_back, Ordering::SeqCst);
        is_back
    }

    /// A node outside the catalog would not start its groups again.
    ///
    /// **Errors**: `MembershipInvalid` if a change of the catalog's group removes such a node.
    pub fn check_change(&self, steps: &[Change]) -> Result<()> {
        let members = self.group.members()?;
        let removals = || steps.iter().filter(|it| it.kind == ChangeKind::Remove && !it.force);
        for Change { node_id, .. } in removals() {
            let removed = removals().filter(|step| step.node_id == *node_id).count();
            let added = steps.iter().filter(|it| it.kind.adds() && it.node_id == *node_id).count();
            let stays =
                members.iter().filter(|it| it.node_id == *node_id).count() + added > removed;
            let state = self.applied.state();
            let hosted = state.records().find(|(_, record)| !stays && record.is_on(*node_id));
            if let Some((group_id, _)) = hosted {
                let message = format!(
                    "node {node_id} has replicas of the catalog's groups, such as group {group_id}: \
                     move them first, as `raftctl replace` does. If it was only emptied, replace it \
                     by itself, without `--group`"
                );
                return Err(Error::rejected(Code::MembershipInvalid, message));
            }
        }
        Ok(())
    }

    /// The error for a wait that the end of the catalog interrupts.
    fn ended(&self) -> Error {
        let failure = self.group.status().map_or_else(Some, |status| status.failure);
        let code = failure.map(|error| error.code).filter(|code| *code == Code::Closed);
        Error::rejected(code.unwrap_or(Code::Stopped), "the catalog has ended on this node")
    }

    /// The groups, those that have not settled, and the replicas that members have yet to delete.
    pub fn counts(&self) -> (usize, usize, usize) {
        // A node that has left the catalog never reports a deletion, which must raise no alert.
        let nodes: Vec<NodeId> =
            self.group.members().iter().flatten().map(|it| it.node_id).collect();
        self.applied.state().counts(&nodes)
    }

    pub fn metrics(&self) -> Vec<Metric> {
        let (groups, unsettled, evictions) = self.counts();
        let barred = self.node.program_files().count_barred_groups();
        let gauges = [
            ("libraft_catalog_groups", "Groups in the catalog.", groups),
            ("libraft_catalog_unsettled_groups", "Groups that form or move.", unsettled),
            ("libraft_catalog_evictions", "Replicas that nodes have yet to delete.", evictions),
            ("libraft_catalog_barred_groups", "Group ids that this process cannot run.", barred),
        ];
        let own = |metric: Metric| metric.with_label("catalog", self.group.group_id());
        gauges.map(|(name, help, count)| own(Metric::gauge(name, help, count as f64))).into()
    }
}

/// Such as "group 7, and 2 more". `None` if there are no groups.
fn first_of(mut groups: impl Iterator<Item = GroupId>) -> Option<String> {
    let first = groups.next()?;
    Some(match groups.count() {
        0 => format!("group {first}"),
        others => format!("group {first}, and {others} more"),
    })
}
