//! Starts the replicas that the catalog gives this node, and deletes those that it evicts.
//!
//! After a restart, the catalog replays old states, in which a replica that has since returned is
//! evicted, or one that is deleted exists. So until it has caught up, the node only resumes the
//! replicas that it holds. Those need no majority of the catalog, but wait for it briefly, since
//! their groups may have been deleted while the node was down.
//!
//! The catalog may turn out not to know such a replica, and to have no eviction for it, if the node
//! ran on another directory meanwhile. The replica is then stopped and reported, and its data is
//! kept. A node that is removed from the catalog stops all of its replicas in the same way: it
//! would never learn that their groups were deleted.
//!
//! Only a limited number of the program's callbacks run at a time, and they may hang. Work that
//! needs none does not wait for them: see [`Replicas::supervise`].

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;

use futures_channel::oneshot;

use super::agent::{Agent, AgentWork};
use super::archive::{begin_noting, watch_missing};
use super::due::DueQueue;
use super::group::{CatalogGroup, DeferredFactory};
use super::state::{CatalogCommand, CatalogState, Eviction, GroupRecord};
use super::stores::StoreFactory;
use super::{placement, probe, survey};
use crate::deliberate::{Bug, is_on};
use crate::machine::{MachineError, MachineResult, Reply, call_program};
use crate::os::lock::Mutex;
use crate::store::waiting::{Latch, detach, unless};
use crate::types::charter::{Charter, Evicted, Generation};
use crate::{
    Code, Error, Events, Group, GroupId, GroupOptions, Index, Machine, Pending, Problem,
    ProblemKind, Result,
};

/// How many groups are started or deleted at a time.
const BUSY_MAX: usize = 32;

/// For how many election timeouts a node's replicas wait for a catalog without a leader.
const TIMEOUT_ELECTIONS: u32 = 3;

fn not_given(state: &CatalogState, group_id: GroupId, generation: Generation) -> Problem {
    let what = match state.record_of(group_id, generation) {
        None => "which the catalog does not list",
        Some(record) if record.is_lost() => "which the catalog lists as lost",
        Some(_) => "which the catalog lists on other nodes",
    };
    ProblemKind::NotGiven.with(format!("it is of generation {generation}, {what}"))
}

/// The catalog gives this node a generation of a group, but the program has started that id itself.
/// An eviction spares the program's replica only if it is of another generation.
fn id_in_use(agent: &Agent, group_id: GroupId, generation: Generation) -> Problem {
    let is_same = agent.member(group_id, generation).is_some()
        || agent
            .node
            .inventory()
            .stopped_lineage(group_id)
            .is_some_and(|held| held.generation == generation);
    let detail = if is_same {
        "the program runs the catalog's own replica with `start_group`"
    } else {
        "another group has its id here"
    };
    ProblemKind::IdInUse.with(detail)
}

/// What supplies the state machines of a catalog's groups.
#[derive(Clone)]
pub enum Factory {
    Program(Arc<dyn DeferredFactory>),
    Stores(Arc<StoreFactory>),
}

#[derive(Clone)]
pub struct Replicas {
    agent: Arc<Agent>,
    factory: Factory,
    /// The replicas that the node holds no longer wait for the catalog to catch up.
    has_waited: Arc<Latch>,
    /// The evictions that lack only their report, by index. Deleting such a replica again would
    /// write to a log that may be full.
    unreported: Arc<Mutex<BTreeMap<GroupId, Index>>>,
}

/// What this node has to do for a group next.
enum ReplicaStep {
    Start(GroupRecord),
    Evict(Index, Eviction),
    /// The record names an earlier directory of this node.
    Rejoin,
    /// This node holds a replica that must not run, and has no eviction for it.
    StopUnassigned(Problem),
}

impl Replicas {
    pub fn new(agent: Arc<Agent>, factory: Factory) -> Replicas {
        Replicas { agent, factory, has_waited: Arc::default(), unreported: Arc::default() }
    }

    /// Returns when the catalog has ended, and no callback runs any more.
    pub async fn run(self) {
        let agent = &self.agent;
        let mut was_current = false;
        let is_current = || agent.caught_up.is_set() && !agent.is_outside();
        agent.work.lock().awaits_predecessor = true;
        detach(&agent.scheduler, watch_predecessor(agent.clone()));
        detach(&agent.scheduler, catch_up(agent.clone()));
        detach(&agent.scheduler, self.clone().resume_unless_caught_up());
        detach(&agent.scheduler, watch_removal(agent.clone()));
        loop {
            if was_current != is_current() {
                was_current = !was_current;
                agent.end_readiness();
                agent.applied.make_all_due();
                agent.applied.make_due(agent.node.inventory().left_by_catalog());
            }
            let (new, more) = self.queue_due(was_current);
            for group_id in new {
                self.supervise(group_id);
            }
            begin_noting(agent);
            let (begun, is_idle) = self.admit();
            if is_idle && agent.applied.ended.is_set() {
                if !agent.work.lock().awaits_predecessor {
                    agent.node.program_files().release_factory();
                }
                return;
            }
            if is_idle && was_current {
                agent.ready().set();
            }
            for group_id in begun {
                detach(&agent.scheduler, self.clone().ensure_task(group_id));
            }
            if was_current == is_current() {
                more.wait().await;
            }
        }
    }

    /// While the catalog has a leader, it gets as long to catch up as a call does.
    async fn resume_unless_caught_up(self) {
        let agent = &self.agent;
        let end = self.agent.deadline();
        let wait_max = TIMEOUT_ELECTIONS * agent.node.options().election_timeout();
        loop {
            let waiting = pin!(unless(agent.applied.ended.wait(), agent.caught_up.wait()));
            let Ok(None) = end.at_most(wait_max).limit(waiting).await else { return };
            if end.has_passed() || !agent.group.status().is_ok_and(|it| it.leader.is_some()) {
                self.has_waited.set();
                return agent.applied.make_all_due();
            }
        }
    }

    /// Stops the group's replica if it must not serve, and otherwise begins its tasks.
    fn supervise(&self, group_id: GroupId) {
        let Some(replica) = self.agent.replica(group_id, |_| true) else {
            return self.stop_if_deleted(group_id);
        };
        let Some(reason) = self.reason_to_stop(group_id, replica.generation()) else {
            placement::begin(&self.agent, group_id);
            survey::begin(&self.agent, group_id);
            return probe::begin(&self.agent, group_id);
        };
        self.stop(replica, reason);
    }

    /// Stops a replica that the program has started itself, if its group is deleted.
    fn stop_if_deleted(&self, group_id: GroupId) {
        let state = self.agent.applied.state();
        let evicted = state.eviction(self.agent.node_id(), group_id).map(|it| it.1.generation);
        let generation = evicted.filter(|it| state.record_of(group_id, *it).is_none());
        drop(state);
        if let Some(replica) = generation.and_then(|it| self.agent.member(group_id, it)) {
            self.stop(replica, "the group is deleted");
        }
    }

    fn stop(&self, replica: Group, reason: &str) {
        let group_id = replica.group_id();
        tracing::info!(group = group_id, "the replica stops: {reason}");
        let agent = self.agent.clone();
        detach(&self.agent.scheduler, async move {
            // The reason may have ended by the time that it has stopped. On a node that has closed,
            // the stop succeeds at once and leaves the replica, so another look would never end.
            let is_gone = replica.abandon().await.is_ok() && agent.node.group(group_id).is_none();
            agent.applied.make_due(is_gone.then_some(group_id));
        });
    }

    /// Why a replica of this generation must not serve here.
    fn reason_to_stop(&self, group_id: GroupId, generation: Generation) -> Option<&'static str> {
        let agent = &self.agent;
        let node_id = self.agent.node_id();
        if agent.is_outside() {
            return Some("this node was removed from the catalog, and keeps its data");
        }
        let is_caught_up = agent.caught_up.is_set();
        let state = agent.applied.state();
        let record = state.record_of(group_id, generation);
        match (state.is_evicted(node_id, group_id, generation), record) {
            // No later state undoes a deletion.
            (true, None) => Some("the group is deleted"),
            _ if !is_caught_up => None,
            (true, Some(_)) => Some("the group has moved away"),
            (false, Some(record)) if record.is_on(node_id) => None,
            (false, _) => Some("the catalog has not given it to this node"),
        }
    }

    /// Queues what [`AppliedCatalog::take_due`](super::machine::AppliedCatalog::take_due) returns.
    /// It holds the lock, so that [`Agent::is_pending`] finds each group in one of the two places.
    fn queue_due(&self, is_current: bool) -> (BTreeSet<GroupId>, Arc<Latch>) {
        let mut work = self.agent.work.lock();
        let (new, more) = self.agent.applied.take_due();
        work.due.extend(new.iter().copied());
        let now = (work.is_current && is_current).then(|| self.agent.scheduler.now());
        work.transit.update(&self.agent.applied.state(), self.agent.node_id(), &new, now);
        work.is_current = is_current;
        (new, more)
    }

    /// Takes the queued groups for which there is room. Also returns whether no work is left.
    fn admit(&self) -> (Vec<GroupId>, bool) {
        let has_ended = self.agent.applied.ended.is_set();
        let AgentWork { busy, due, awaits_predecessor, .. } = &mut *self.agent.work.lock();
        if has_ended {
            *due = DueQueue::default();
        }
        // The callbacks of two catalogs must not overlap.
        *awaits_predecessor =
            *awaits_predecessor && !self.agent.node.program_files().claim_factory();
        let room = if *awaits_predecessor { 0 } else { BUSY_MAX - busy.len() };
        let begun = due.take(room, |group_id| !busy.contains_key(group_id));
        busy.extend(begun.iter().map(|group_id| (*group_id, self.agent.scheduler.now())));
        (begun, busy.is_empty() && due.is_empty())
    }

    async fn ensure_task(self, group_id: GroupId) {
        let agent = &self.agent;
        let result = match self.next_step(group_id) {
            None => Ok(()),
            Some(ReplicaStep::Start(record)) => self.start(group_id, record).await,
            Some(ReplicaStep::Evict(index, eviction)) => {
                self.evict(group_id, index, eviction).await
            }
            Some(ReplicaStep::StopUnassigned(why)) => self.stop_unassigned(group_id, why).await,
            Some(ReplicaStep::Rejoin) => {
                agent.propose(CatalogCommand::Rejoin(agent.own_site())).await.map(drop)
            }
        };
        {
            let kind = agent.problem_kind(group_id);
            let mut work = agent.work.lock();
            work.busy.remove(&group_id);
            match &result {
                Ok(()) => {
                    work.failures.remove(&group_id);
                }
                Err(error) if matches!(error.code, Code::Closed | Code::Stopped) => {}
                Err(error) => {
                    let problem = error.to_problem(kind).of_group(group_id);
                    let earlier = work.failures.remove(&group_id).and_then(|it| it.problem);
                    if earlier.is_none() {
                        tracing::warn!(group = group_id, "{}", error.message);
                    }
                    let now = agent.scheduler.unix_time().as_secs();
                    let problem = problem.since(earlier.map_or(now, |it| it.since_seconds));
                    let failure = Error { problem: Some(problem.into()), ..error.clone() };
                    work.failures.insert(group_id, failure);
                }
            }
        }
        self.supervise(group_id);
        agent.applied.wake_watchers(group_id);
        agent.applied.make_due([]);
        if result.is_err() {
            let pause = agent.scheduler.sleep(agent.node.options().election_timeout());
            agent.applied.make_due(pause.await.ok().map(|()| group_id));
        }
    }

    fn next_step(&self, group_id: GroupId) -> Option<ReplicaStep> {
        let agent = &self.agent;
        let own = self.agent.own_site();
        if agent.is_outside() {
            return None;
        }
        let is_caught_up = agent.caught_up.is_set();
        let state = agent.applied.state();
        if let Some((index, eviction)) = state.eviction(own.node_id, group_id) {
            let is_due = is_caught_up || is_on(Bug::EvictWhileReplaying);
            return is_due.then(|| ReplicaStep::Evict(index, eviction.clone()));
        }
        let record = state.record(group_id).filter(|record| record.is_on(own.node_id));
        let generation = record.map_or(0, |record| record.charter.generation);
        let held = agent.node.inventory().recovered_lineage(group_id).unwrap_or_default();
        if is_caught_up && held.generation != 0 && held.generation != generation {
            return Some(ReplicaStep::StopUnassigned(not_given(&state, group_id, held.generation)));
        }
        let record = record?;
        let is_replaced = (record.members.iter())
            .any(|site| site.node_id == own.node_id && site.incarnation != own.incarnation);
        if is_replaced {
            return is_caught_up.then_some(ReplicaStep::Rejoin);
        }
        let runs = agent.replica(group_id, |running| running == generation).is_some();
        let may_start = is_caught_up || held.generation == generation && self.may_resume();
        (!runs && may_start).then(|| ReplicaStep::Start(record.clone()))
    }

    /// A catalog that another formation has replaced never learns the decisions of that one.
    fn may_resume(&self) -> bool {
        let failure = || self.agent.group.status().ok()?.failure;
        self.has_waited.is_set() && failure().is_none_or(|error| error.code != Code::WrongIdentity)
    }

    async fn start(&self, group_id: GroupId, record: GroupRecord) -> Result<()> {
        let replicas = self.clone();
        let (sender, started) = oneshot::channel();
        let request = move || {
            let Replicas { agent, factory, .. } = replicas.clone();
            // A replica that fails to start would still keep the program from starting its own.
            if agent.node.group(group_id).is_some() || agent.has_ordinary_group(group_id) {
                let problem = id_in_use(&agent, group_id, record.charter.generation);
                return Err(Error::of_problem(Code::GroupExists, problem));
            }
            agent.node.program_files().check_not_barred(group_id)?;
            let group = record.to_public(group_id);
            let factory = match factory {
                Factory::Program(factory) => factory,
                Factory::Stores(stores) => {
                    let (options, machine, member) = stores.start(&group)?;
                    let group = replicas.start_with(group_id, &record, Ok((options, machine)))?;
                    drop(sender.send(group.map_or(Ok(()), |group| member.serve(group))));
                    return Ok(());
                }
            };
            let caller = agent.node.program_files().caller(group_id);
            let reply = Reply::new(move |answer| {
                drop(sender.send(replicas.start_with(group_id, &record, answer).map(drop)));
            });
            call_program(&caller, || factory.request_start(group, reply));
            Ok(())
        };
        self.agent.scheduler.spawn_blocking(request).await?;
        started.await.unwrap_or_else(|lost| Err(callback_failed("start", lost.into())))
    }

    /// `None` if the replica is no longer wanted.
    fn start_with(
        &self,
        group_id: GroupId,
        record: &GroupRecord,
        answer: MachineResult<(GroupOptions, Machine)>,
    ) -> Result<Option<Group>> {
        let (options, machine) = answer.map_err(|error| callback_failed("start", error))?;
        check_options(group_id, &options, &self.agent)?;
        let options = with_backups(options, &record.charter, &self.agent);
        // The callback may have taken long, and a catalog that has ended learns of no deletion.
        if self.agent.applied.ended.is_set()
            || self.reason_to_stop(group_id, record.charter.generation).is_some()
        {
            return Ok(None);
        }
        let charter = record.charter_for(self.agent.node_id());
        let group = self.agent.node.start_group(options, Some(charter), machine)?;
        Ok(Some(Group::new(self.agent.node.clone(), group)))
    }

    /// Fails, and so is repeated, until the program runs the group itself, and the catalog does not
    /// give this node its id.
    async fn stop_unassigned(&self, group_id: GroupId, mut why: Problem) -> Result<()> {
        let agent = &self.agent;
        if let Some(replica) = agent.replica(group_id, |_| true) {
            replica.abandon().await?;
        } else if agent.node.group(group_id).is_some() {
            let given = agent
                .applied
                .state()
                .record(group_id)
                .filter(|it| it.is_on(agent.node_id()))
                .map(|it| it.charter.generation);
            let Some(generation) = given else { return Ok(()) };
            why = id_in_use(agent, group_id, generation);
        }
        Err(Error::of_problem(Code::GroupExists, why))
    }

    /// The eviction stays in the catalog until all of it is done, so a crash repeats it.
    async fn evict(&self, group_id: GroupId, index: Index, eviction: Eviction) -> Result<()> {
        if self.unreported.lock().get(&group_id) != Some(&index) {
            self.delete(group_id, eviction).await?;
            self.unreported.lock().insert(group_id, index);
        }
        let node_id = self.agent.node_id();
        self.agent.propose(CatalogCommand::Evicted { node_id, group_id, index }).await?;
        self.unreported.lock().remove(&group_id);
        // The catalog may know nothing more of the id, while the node has kept something.
        self.agent.applied.make_due([group_id]);
        Ok(())
    }

    /// Deletes the log and the snapshots of a replica, and then has the program delete its state.
    async fn delete(&self, group_id: GroupId, eviction: Eviction) -> Result<()> {
        let agent = &self.agent;
        let Eviction { generation, data } = eviction;
        if let Some(replica) = agent.replica(group_id, |running| running == generation) {
            replica.abandon().await?;
        }
        let is_deleted = agent.applied.state().record(group_id).is_none();
        let evicted = Evicted { generation, data: data.clone(), is_deleted };
        let forget = || {
            Pending::new(|done| agent.node.forget(group_id, Some(evicted.clone()), done.deliver))
        };
        let mut forgotten = forget().await;
        let mut backoff = agent.backoff();
        let end = agent.deadline().at_most(agent.node.options().election_timeout());
        // A transfer or a callback takes a moment to notice that its group has stopped.
        while forgotten.as_ref().is_err_and(|error| error.code == Code::Busy) && !end.has_passed() {
            // A replica from `start_group` may still run.
            if let Some(replica) = agent.member(group_id, generation) {
                replica.abandon().await?;
            }
            backoff.pause().await?;
            forgotten = forget().await;
        }
        match forgotten {
            // The state with this id is that of another group.
            Err(error) if error.code == Code::GroupNotFound => return Ok(()),
            other => other?,
        }
        let group = CatalogGroup { group_id, generation, data, ..CatalogGroup::default() };
        self.delete_state(group).await?;
        tracing::info!(group = group_id, generation, "the replica was deleted");
        Pending::new(|done| agent.node.state_deleted(group_id, generation, done.deliver)).await
    }

    async fn delete_state(&self, group: CatalogGroup) -> Result<()> {
        let node = &self.agent.node;
        let factory = self.factory.clone();
        let guard = node.program_files().guard(group.group_id);
        let caller = node.program_files().caller(group.group_id);
        let (sender, deleted) = oneshot::channel();
        let request = move || {
            let reply = Reply::new(move |answer| {
                drop(guard);
                drop(sender.send(answer));
            });
            match factory {
                Factory::Program(factory) => {
                    call_program(&caller, || {
                        factory.request_delete(group, reply.of_caller(caller.clone()))
                    });
                }
                Factory::Stores(stores) => reply.send(stores.delete(&group).map_err(Into::into)),
            }
            Ok(())
        };
        self.agent.scheduler.spawn_blocking(request).await?;
        let answer = deleted.await.unwrap_or_else(|lost| Err(lost.into()));
        answer.map_err(|error| callback_failed("delete", error))
    }
}

/// Has `admit` try again, until the last callback of the node's previous catalog has returned.
async fn watch_predecessor(agent: Arc<Agent>) {
    let mut backoff = agent.backoff();
    while backoff.pause().await.is_ok() && agent.work.lock().awaits_predecessor {
        agent.applied.make_due([]);
    }
}

async fn catch_up(agent: Arc<Agent>) {
    let mut backoff = agent.backoff();
    while agent.read().await.is_err() {
        if backoff.pause().await.is_err() {
            return;
        }
    }
    agent.caught_up.set();
    agent.applied.make_due([]);
    watch_missing(&agent).await;
}

/// Makes all replicas due when this node is removed from the catalog, and when it is added again.
async fn watch_removal(agent: Arc<Agent>) {
    let Ok(mut events) = agent.group.events().map(Events::into_stream) else { return };
    let make_all_due = || {
        agent.applied.make_all_due();
        let running = agent.node.groups().into_iter().filter(|group| group.charter.is_some());
        let running = running.map(|group| group.options.group_id);
        agent.applied.make_due(running.chain(agent.node.inventory().left_by_catalog()));
    };
    let is_removed = || {
        let failure = agent.group.status().ok().and_then(|status| status.failure);
        failure.is_some_and(|error| error.code == Code::Removed)
    };
    loop {
        if agent.is_outside() {
            make_all_due();
            // The state is that of the removal until a read has brought it up to date.
            let mut backoff = agent.backoff();
            while !is_removed() && !agent.try_to_return().await {
                if backoff.pause().await.is_err() {
                    return;
                }
            }
            make_all_due();
        }
        if events.recv().await.is_none() {
            return;
        }
    }
}

fn callback_failed(name: &str, error: MachineError) -> Error {
    Error::rejected(Code::OpenFailed, format!("the catalog's callback `{name}` failed: {error}"))
}

/// Gives a group the catalog's options for backups, unless it has its own.
fn with_backups(mut options: GroupOptions, charter: &Charter, agent: &Agent) -> GroupOptions {
    if options.backup_to.is_none() {
        let of_catalog = agent.group.options();
        options.backup_to.clone_from(&agent.backup_to);
        options.backup_interval_ms = of_catalog.backup_interval_ms;
        options.retained_backups = of_catalog.retained_backups;
        options.retained_backup_days = of_catalog.retained_backup_days;
        options.backup_retention_ms = of_catalog.backup_retention_ms;
    }
    if options.backup_key.is_empty() {
        options.backup_key.clone_from(&agent.group.options().backup_key);
    }
    options.restore_from = if charter.backup.is_empty() { None } else { agent.backup_to.clone() };
    options
}

fn check_options(group_id: GroupId, options: &GroupOptions, agent: &Agent) -> Result<()> {
    if options.backup_to.is_some() && agent.backup_to.is_none() {
        let message = "the catalog's callback `start` has returned options with `backup_to`, but \
                       the catalog has none, and so could not restore the group: set that option \
                       for the catalog's own group";
        return Err(Error::rejected(Code::InvalidArgument, message));
    }
    if options.refuse_emptied_nodes && !agent.group.options().refuse_emptied_nodes {
        let message = "the catalog's callback `start` has returned options with \
                       `refuse_emptied_nodes`, but a node returns to all of its groups once it is \
                       back in the catalog: set that option for the catalog's own group";
        return Err(Error::rejected(Code::InvalidArgument, message));
    }
    let mistake = match options {
        _ if options.group_id != group_id => format!("the id {}", options.group_id),
        _ if !options.initial_members.is_empty() => "`initial_members`".to_string(),
        _ if options.restore_from.is_some() => "`restore_from`".to_string(),
        _ => return options.check(),
    };
    let message = format!(
        "the catalog's callback `start` has returned options with {mistake}: the catalog decides \
         on a group's id, its members and its beginning"
    );
    Err(Error::rejected(Code::InvalidArgument, message))
}
