//! The catalog as a program holds it.

use std::fmt;
use std::future::Future;
use std::pin::pin;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use super::agent::Agent;
use super::calls::HANDLER_NAME;
use super::creation::CreationIntent;
use super::group::{CatalogGroup, DeferredFactory, GroupSpec};
use super::machine::{AppliedCatalog, CatalogMachine};
use super::replicas::{Factory, Replicas};
use super::stores::StoreFactory;
use crate::runtime::ProgramHandler;
use crate::store::command::MACHINE_VERSION;
use crate::store::waiting::{Deadline, detach, unless};
use crate::{
    Change, Code, Error, Group, GroupId, GroupOptions, Machine, Node, NodeId, Pending,
    Registration, Result,
};

/// The life of a group takes six entries, which must not outlast it by much.
const SNAPSHOT_ENTRIES_MAX: u64 = 10_000;

/// The catalog of a cluster, on one node. All clones refer to the same one. It runs until its
/// [`group`](Catalog::group) is stopped or the node is closed.
///
/// **Threads**: every method may be called from any thread, and none blocks.
///
/// **Errors**: any node of the catalog can make any call, if a majority of its voters runs.
/// Otherwise the call fails as [`Group::propose`] does. After an error with an unknown outcome, the
/// decision may be recorded. The nodes then carry it out, and keep trying until another call
/// replaces it.
#[derive(Clone)]
pub struct Catalog(Arc<Agent>);

impl Catalog {
    /// Starts the catalog on a node, and from then on the groups that it gives this node. Returns
    /// at once. A node has at most one catalog. `factory` is usually a
    /// [`GroupFactory`](super::GroupFactory).
    ///
    /// `options` are those of the catalog's own group, the same on all nodes: `initial_members`
    /// lists its voters, and its `machine_version` is ignored. `snapshot_entries` is at most
    /// 10,000, and `retained_entries` 1,000. Any other node waits until it is added to that group,
    /// usually as a learner. `backup_to` is the archive of the catalog's groups: the catalog itself
    /// needs no backup, and has none.
    ///
    /// **Errors**: those of [`Node::start_group`]; `GroupExists` if the node has a catalog;
    /// `InvalidArgument` for `restore_from` and `store_directory`.
    pub fn start(
        node: &Node,
        options: GroupOptions,
        factory: impl DeferredFactory,
    ) -> Result<Catalog> {
        Catalog::start_with(node, options, Factory::Program(Arc::new(factory)))
    }

    /// Like [`Catalog::start`], for a catalog whose groups are all [stores](crate::Store). Reach
    /// one by its group id, with [`Store::connect`](crate::Store::connect), which follows it as it
    /// moves. A client key opens every store.
    ///
    /// The stores get the catalog's `options`. With `store_directory`, each has a folder of its own
    /// in that, unless its `data` begins with `memory`. The first start records whether the node
    /// has that option, and waits for the disk to do so.
    ///
    /// **Errors**: `InvalidArgument` if the option was dropped, or added on a node that has stores.
    pub fn start_stores(node: &Node, options: GroupOptions) -> Result<Catalog> {
        let factory = Factory::Stores(Arc::new(StoreFactory::new(node, &options)?));
        Catalog::start_with(node, GroupOptions { store_directory: None, ..options }, factory)
    }

    fn start_with(node: &Node, options: GroupOptions, factory: Factory) -> Result<Catalog> {
        if options.store_directory.is_some() {
            let message = "`store_directory` is only for a catalog of stores";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        if options.restore_from.is_some() {
            let message = "a catalog cannot have `restore_from`: start it with `backup_to`, and \
                           bring its groups back with `raftctl restore --all`";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let scheduler = node.scheduler()?;
        let handle = node.handle();
        let started = Arc::<OnceLock<Weak<Agent>>>::default();
        let handlers = add_handlers(node, &options, &started)?;
        let applied = Arc::new(AppliedCatalog::new(handle.identity().node_id));
        let archive = options.backup_to.clone();
        let options = GroupOptions {
            machine_version: 0,
            backup_to: None,
            snapshot_entries: options.snapshot_entries.min(SNAPSHOT_ENTRIES_MAX),
            retained_entries: options.retained_entries.min(SNAPSHOT_ENTRIES_MAX / 10),
            ..options
        };
        let machine = CatalogMachine { applied: applied.clone(), _handlers: handlers };
        let machine = Machine::in_memory(machine).on_reserved_threads().private();
        let group = node.start_group(options, machine)?;
        let mut agent = Agent::new(handle.clone(), group, scheduler, applied, archive);
        if let Factory::Stores(_) = factory {
            agent.machine_version_min = MACHINE_VERSION;
        }
        let agent = Arc::new(agent);
        started.get_or_init(|| Arc::downgrade(&agent));
        let replicas = Replicas::new(agent.clone(), factory);
        detach(&agent.scheduler, replicas.run());
        Ok(Catalog(agent))
    }

    /// The catalog's own group. Change its members to add a node to the cluster, or to remove one
    /// that has no replicas.
    /// Stopping it leaves the other groups running.
    pub fn group(&self) -> &Group {
        &self.0.group
    }

    /// Completes when the catalog has caught up on this node, and [`Node::group`] has each of the
    /// node's groups. They may not have a leader yet.
    ///
    /// **Errors**: `Timeout`; `OpenFailed` or `InvalidArgument` if a callback has failed.
    pub fn wait_ready(&self, timeout: Duration) -> Pending<'static, ()> {
        let catalog = self.clone();
        Pending::with_limits(move |limits| catalog.catch_up(limits.timeout().unwrap_or(timeout)))
            .without_effect()
    }

    fn catch_up(&self, timeout: Duration) -> Pending<'static, ()> {
        self.call(move |agent| async move {
            let end = Deadline::after(&agent.scheduler, timeout);
            agent.group.wait_ready(timeout).await?;
            let ready = agent.ready();
            let ready = pin!(unless(agent.applied.ended.wait(), ready.wait()));
            match end.limit(ready).await? {
                Some(Ok(())) => {
                    let work = agent.work.lock();
                    let state = agent.applied.state();
                    let is_own = |id| state.record(id).is_some_and(|it| it.is_on(agent.node_id()));
                    let failure = work.failures.iter().find(|(id, error)| match error.code {
                        // A replica in the way is the operator's problem, and not the program's.
                        Code::GroupExists => false,
                        // A deletion that waits matters only if its id is to start again.
                        Code::Busy => is_own(**id),
                        _ => true,
                    });
                    failure.map_or(Ok(()), |(_, error)| Err(error.clone()))
                }
                Some(Err(())) => agent.read().await,
                None => Err(match agent.problems().into_iter().next() {
                    Some(problem) => Error::of_problem(Code::Timeout, problem),
                    None => Error::rejected(Code::Timeout, "the catalog was not ready in time"),
                }),
            }
        })
    }

    /// Creates a group, which begins empty or from a backup. Completes when it has a leader, and
    /// runs on this node if that is a member. Members that are down start it when they return. A
    /// backup is verified first, and the timeout is paused while it is read and restored.
    ///
    /// Every node that runs is first asked whether it holds the id. A new catalog of several nodes
    /// creates its first group no sooner than 2.5 s after its start, in which the nodes of an
    /// earlier catalog show themselves.
    ///
    /// **Errors**: `BackupsExist` if the id has backups, and `backup` is not the newest; those of
    /// the catalog's `backup_to`; `NotFound`, `Corrupted` or `WrongIdentity` for the backup;
    /// `GroupExists`, also if a node holds the id outside the catalog; `WrongIdentity` while there
    /// is a second catalog; `UnknownMember` for a node that is not in the catalog;
    /// `InvalidArgument`, also if the catalog has fewer nodes than `voters`; `TooLarge`;
    /// `Unreachable` if no majority of the members runs;
    /// `NoSpace` if no majority of them, or of the catalog's voters, has space. With an unknown
    /// outcome: `Timeout` if no majority has started it in time; `OpenFailed` if its state machine
    /// has failed to open on this node; `Stopped` if its replica was stopped before it served.
    pub fn create_group(&self, spec: GroupSpec) -> Pending<'static, CatalogGroup> {
        self.call(move |agent| async move { agent.create(spec, CreationIntent::Create).await })
    }

    /// Moves a group's replica from one node to another. Completes when the new member has the
    /// state and votes, and the old one is removed. That node deletes its replica next, or when it
    /// returns. The timeout is paused while the state is transferred.
    ///
    /// The call may be repeated while `from` is in the catalog. To abandon a move that cannot
    /// complete, move the replica back, or on to a third node. A move back also completes only when
    /// the first node serves the group.
    ///
    /// **Errors**: `GroupNotFound`; `UnknownMember` if `from` is not a member, or `to` is not in
    /// the catalog; `MembershipInvalid` if both are members; `Timeout` with an unknown outcome,
    /// which says what is missing; `Overwritten` if another call has undone the move.
    pub fn move_replica(
        &self,
        group_id: GroupId,
        from: NodeId,
        to: NodeId,
    ) -> Pending<'static, CatalogGroup> {
        self.call(move |agent| async move { agent.replace(group_id, from, to).await })
    }

    /// Like [`Catalog::move_replica`], for any new set of members, also a larger or a smaller one.
    pub fn set_members(
        &self,
        group_id: GroupId,
        members: impl IntoIterator<Item = NodeId>,
    ) -> Pending<'static, CatalogGroup> {
        let members = members.into_iter().collect();
        self.call(move |agent| async move { agent.set_members(group_id, members).await })
    }

    /// Deletes a group and its data for good. Completes when every member that this node can reach
    /// has deleted its replica. The others do so when they return. Its backups stay, and the
    /// archive gets a note of the deletion. If that fails, the catalog repeats it and warns.
    ///
    /// **Errors**: `GroupNotFound`; `Timeout` with an unknown outcome if a member is late.
    pub fn delete_group(&self, group_id: GroupId) -> Pending<'static, ()> {
        self.call(move |agent| async move { agent.delete(group_id, None).await })
    }

    /// All groups of the cluster's catalog, sorted by id. The read is linearizable.
    pub fn list_groups(&self) -> Pending<'static, Vec<CatalogGroup>> {
        self.call(|agent| async move { agent.list().await }).without_effect()
    }

    /// Answers a request of `raftctl`, for the simulator.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn serve(&self, request: &super::CatalogRequest) -> Pending<'static, crate::Bytes> {
        let request = request.encode();
        self.call(move |agent| async move { agent.serve(&request, crate::ClientRole::Admin).await })
    }

    fn call<T: Send + 'static, F: Future<Output = Result<T>> + Send + 'static>(
        &self,
        call: impl FnOnce(Arc<Agent>) -> F,
    ) -> Pending<'static, T> {
        let reason = self.0.group.reason("the catalog, or a member of the group, has not answered");
        self.0.scheduler.spawn(call(self.0.clone())).waiting_for(reason)
    }
}

impl fmt::Debug for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Catalog").field(self.group()).finish()
    }
}

/// How many reads of clients run at a time. Each takes time in proportion to the number of groups,
/// on a thread that writes need too.
const READS_MAX: usize = 16;

/// The name of the control handler also keeps a second catalog from starting.
fn add_handlers(
    node: &Node,
    options: &GroupOptions,
    started: &Arc<OnceLock<Weak<Agent>>>,
) -> Result<[Registration; 5]> {
    let group_id = options.group_id;
    let archive = options.backup_to.clone();
    let [for_control, for_metrics, for_health, for_changes, for_clients, for_starts] =
        [(); 6].map(|()| {
            let started = started.clone();
            move || started.get().and_then(Weak::upgrade)
        });
    let scheduler = node.scheduler()?;
    // Each read of a client that is no admin holds a clone.
    let reads = Arc::new(());
    let control = node.add_client_handler(HANDLER_NAME, move |request, role| {
        let agent = for_control().ok_or(Error::rejected(Code::Stopped, "the catalog is stopped"));
        let scheduler = scheduler.clone();
        let work = async move { agent?.serve(&request, role).await };
        Ok(match role {
            crate::ClientRole::Admin => scheduler.spawn(work),
            _ if Arc::strong_count(&reads) > READS_MAX => {
                return Err(Error::rejected(Code::Busy, "too many clients read the catalog"));
            }
            _ => {
                let counted = reads.clone();
                let work = async move {
                    let _counted = counted;
                    work.await
                };
                // A read that ran on after it was cancelled would count toward no limit of its
                // client.
                Pending::with_limits(move |limits| scheduler.spawn(limits.unless_ended(work)))
            }
        })
    });
    let exists =
        |_| Error::rejected(Code::GroupExists, "a catalog runs on this node, or is stopping");
    let health = move || for_health().map(|agent| agent.health()).unwrap_or_default();
    let check = move |steps: &[Change]| for_changes().map_or(Ok(()), |it| it.check_change(steps));
    let placement = Arc::new(move |group_id| {
        let record = for_clients()?.applied.state().record(group_id)?.to_public(group_id);
        Some((record.generation, [record.members, record.leaving].concat()))
    });
    let has_group = Arc::new(move |group_id| {
        let agent = for_starts()?;
        // A node that was removed learns no more than it knows.
        let is_final = agent.caught_up.is_set() || agent.is_outside();
        is_final.then(|| agent.applied.state().record(group_id).is_some())
    });
    Ok([
        node.register(ProgramHandler::Changes { group_id, check: Arc::new(check) })?,
        control.map_err(exists)?,
        node.register(ProgramHandler::Catalog { group_id, archive, placement, has_group })?,
        node.add_metrics_handler(move || for_metrics().map_or(Vec::new(), |it| it.metrics()))?,
        node.register(ProgramHandler::Health(Arc::new(health)))?,
    ])
}
