//! What a node does for each request. A process of its host may ask for anything, and a client for
//! what its role allows. Another node may only ask for a command to a group that it is a member of,
//! and that this node leads, for a [`NodeCommand`], for what this node holds under an id, and for
//! what `groups.rs` allows it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_channel::oneshot;

use super::forwarding::{VIEW_TIMEOUT, forward, forward_to_node, leads};
use super::groups::{self, log_change, shown};
use crate::address::{S3_SCHEME, open_storage};
use crate::api::drain::drain;
use crate::api::group::Group;
use crate::backup::{Archive, Backup, ROOT, is_acknowledgement};
use crate::client::OwnNode;
use crate::control::messages::{
    ArchiveCall, ControlAnswer, ControlRequest, GroupCommand, GroupDetails, HeldId, HostedReplica,
    HostedReplicas, NodeCommand, NodeSummary,
};
use crate::deliberate::{Bug, is_on};
use crate::diagnostics::overview::{LISTED_GROUPS_MAX, Overview};
use crate::os::local::LocalClient;
use crate::runtime::{Callback, Cancel, GroupHandle, LoopCommand, NodeHandle, RequestOrigin};
use crate::snapshot::DirectoryStorage;
use crate::task::canceller::Canceller;
use crate::task::pending::Pending;
use crate::task::scheduler::Scheduler;
use crate::types::charter::{Lineage, generation_of};
use crate::types::client::ClientRole;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::message::{Completion, PeerIdentity};
use crate::types::storage::{Storage, is_name};

/// How many problems a summary has.
const PROBLEMS_MAX: usize = 64;
/// Other requests wait while a page is made, which takes about a millisecond.
const GROUPS_PER_PAGE: usize = 256;

/// Begins to answer a request. If it returns an error, it has dropped the callback.
pub(super) fn begin(
    node: &Arc<NodeHandle>,
    origin: &RequestOrigin,
    request: ControlRequest,
    callback: Callback<ControlAnswer>,
) -> Result<Cancel> {
    origin.role().map_or(Ok(()), |role| role.check(request.role()))?;
    let of_bytes = |callback: Callback<ControlAnswer>| {
        Callback::quick(move |answer: Result<_>| {
            (callback.deliver)(answer.map(ControlAnswer::Bytes))
        })
    };
    // The first three are frequent, so they get no task besides their own.
    match (request, origin.role()) {
        (ControlRequest::Call { handler, request }, Some(role)) => {
            groups::call_handler(node, &handler, request, role, of_bytes(callback))
        }
        (ControlRequest::ToGroup { group_id, generation, fitness, call }, _) => {
            let fits = |(own, is)| own == generation && is >= fitness;
            match node.group(group_id).filter(|group| fits(group.fitness())) {
                Some(group) => groups::call(node, origin, group, call, of_bytes(callback)),
                None => elsewhere(callback),
            }
        }
        (ControlRequest::ToFormation { group_id, formation, fitness, call }, _) => {
            let fits =
                |it: &Arc<GroupHandle>| it.formation() == formation && it.fitness().1 >= fitness;
            let Some(group) = node.group(group_id).filter(fits) else { return elsewhere(callback) };
            let replica = group.clone();
            let applied = move |bytes| ControlAnswer::Applied(replica.applied_index(), bytes);
            let deliver = move |answer: Result<_>| (callback.deliver)(answer.map(applied));
            groups::call(node, origin, group, call, Callback::quick(deliver))
        }
        (request, _) => task(node.clone(), origin.clone(), request).start_with_cancel(callback),
    }
}

fn elsewhere(callback: Callback<ControlAnswer>) -> Result<Cancel> {
    (callback.deliver)(Ok(ControlAnswer::Elsewhere));
    Ok(Box::new(|| ()))
}

/// Answers a request as if it had come through the socket.
pub(crate) fn answer_locally(
    node: Arc<NodeHandle>,
    request: ControlRequest,
) -> Pending<'static, ControlAnswer> {
    task(node, own_process(), request)
}

/// For a client in the node's own process.
pub(crate) fn own_node(handle: Arc<NodeHandle>) -> OwnNode {
    OwnNode { handle, begin: |node, request, done| begin(node, &own_process(), request, done) }
}

fn own_process() -> RequestOrigin {
    RequestOrigin::Socket(LocalClient { user_id: None, process_id: 0 })
}

fn task(
    node: Arc<NodeHandle>,
    origin: RequestOrigin,
    request: ControlRequest,
) -> Pending<'static, ControlAnswer> {
    let scheduler = Scheduler::of(node.timers().clone());
    let context = RequestContext { node, origin, scheduler: scheduler.clone() };
    let answer = async move { context.answer(request).await };
    Pending::with_limits(move |limits| scheduler.spawn(limits.unless_ended(answer)))
}

struct RequestContext {
    node: Arc<NodeHandle>,
    origin: RequestOrigin,
    scheduler: Scheduler,
}

impl RequestContext {
    /// It begins on the polling thread, but may continue on the event loop. So whatever takes
    /// milliseconds comes before the first wait.
    async fn answer(&self, request: ControlRequest) -> Result<ControlAnswer> {
        let node = &self.node;
        let done = |()| ControlAnswer::Done {};
        match request {
            ControlRequest::Ping => Ok(ControlAnswer::Done {}),
            ControlRequest::ToLeader(group_id, command) => match self.origin {
                RequestOrigin::Socket(_) | RequestOrigin::Client(_) => {
                    self.ask_leader(group_id, command).await
                }
                RequestOrigin::Peer(peer) => self.serve_member(peer, group_id, command).await,
            },
            ControlRequest::ToNode { node_id, command, .. }
                if node_id == node.identity().node_id =>
            {
                match command {
                    NodeCommand::Hosted => Ok(ControlAnswer::Hosted(hosted(node))),
                    NodeCommand::Backup(group_id) => {
                        groups::check_rights(node, &self.origin, &*self.handle(group_id)?)?;
                        self.back_up(group_id, None).await
                    }
                }
            }
            ControlRequest::Locate(_) => Err(crate::control::messages::retired()),
            ControlRequest::LocateHistory(group_id) => {
                Ok(ControlAnswer::History(Box::new(groups::locate(node, &self.origin, group_id))))
            }
            ControlRequest::HeldId(group_id) => Ok(ControlAnswer::HeldId(held_id(node, group_id))),
            _ if self.origin.role().is_none() => {
                Err(Error::rejected(Code::PermissionDenied, "another node may not ask for this"))
            }
            ControlRequest::FindHandler(name) => node.handlers().control(&name).map(drop).map(done),
            ControlRequest::Call { .. }
            | ControlRequest::ToGroup { .. }
            | ControlRequest::ToFormation { .. } => {
                Err(Error::rejected(Code::Unsupported, "it needs a connection"))
            }
            ControlRequest::Node => {
                node.monitor().refresh_free_space();
                Ok(ControlAnswer::Node { node: Box::new(node.status()), health: node.health() })
            }
            ControlRequest::Summary => Ok(ControlAnswer::Summary(Box::new(summary(node)))),
            ControlRequest::Groups { after } => {
                let groups = node.groups();
                let later = groups.iter().filter(|group| Some(group.options.group_id) > after);
                Ok(ControlAnswer::Groups(later.take(GROUPS_PER_PAGE).map(|it| view(it)).collect()))
            }
            ControlRequest::Refresh => {
                let (sender, refreshed) = oneshot::channel();
                node.command(LoopCommand::RefreshGroups(Box::new(|result| {
                    let _ = sender.send(result);
                })))?;
                let closed = |_| Error::rejected(Code::Closed, "the node is closed");
                refreshed.await.map_err(closed)?.map(done)
            }
            ControlRequest::Metrics => Ok(ControlAnswer::Metrics(node.metrics())),
            ControlRequest::Events { after, wait } => {
                if wait {
                    node.events().history().wait_beyond(after).await;
                }
                Ok(ControlAnswer::Events(node.events().history().after(after)))
            }
            ControlRequest::Drain(timeout) => drain(node.clone(), timeout).await.map(done),
            ControlRequest::Undrain => {
                node.command(LoopCommand::Drain { is_drained: false }).map(done)
            }
            ControlRequest::Snapshot(group_id) => {
                self.group(group_id)?.take_snapshot().await.map(entry)
            }
            ControlRequest::Backup { directory: Some(_), .. }
                if !matches!(self.origin, RequestOrigin::Socket(_)) =>
            {
                let message = "a client may name no directory: the backup goes to `backup_to`";
                Err(Error::rejected(Code::PermissionDenied, message))
            }
            ControlRequest::Backup { group_id, directory } => {
                self.back_up(group_id, directory).await
            }
            ControlRequest::ToNode { node_id, ref address, .. } => {
                forward_to_node(node, (node_id, address), &request).await
            }
            ControlRequest::Archive { group_id, call } => {
                let archive = self.archive(group_id)?;
                self.scheduler.spawn_blocking(move || call_archive(&*archive, call)).await
            }
            ControlRequest::Change { group_id, steps } => {
                let group = self.group(group_id)?;
                log_change(&self.origin, group_id, &steps);
                let (change, canceller) = group.change_for_operator(steps).cancellable();
                let _wanted = WantedChange(canceller);
                change.await.map(entry)
            }
            ControlRequest::Restorable { group_id, backup, before_seconds } => {
                let before_ms = before_seconds.map(|seconds| seconds.saturating_mul(1000));
                self.restorable(group_id, backup, before_ms).await.map(ControlAnswer::Backup)
            }
            ControlRequest::RestorableBefore { group_id, before_ms } => {
                self.restorable(group_id, None, Some(before_ms)).await.map(ControlAnswer::Backup)
            }
            ControlRequest::Waiting(group_id) => {
                let chosen = node.backups().waits().chosen.lock().get(&group_id).cloned().flatten();
                // An archive that cannot be read stands in the way of no `start-empty`.
                let added = self.added_since_wait(group_id).await.unwrap_or_default();
                Ok(ControlAnswer::Waiting { chosen, added })
            }
            ControlRequest::Begin { group_id, backup } => {
                self.begin(group_id, backup).await.map(done)
            }
        }
    }

    /// The `backup_to` of a group that runs here, or else of the catalog.
    fn archive(&self, group_id: Option<GroupId>) -> Result<Arc<dyn Storage>> {
        let group = group_id.and_then(|it| self.node.group(it));
        let own = group.and_then(|group| group.options.backup_to.clone());
        let archive = match (own.or_else(|| self.node.handlers().catalog_archive()), group_id) {
            (None, Some(group_id)) => self.backup_to(group_id),
            (archive, _) => archive.ok_or_else(no_archive),
        };
        Ok(self.node.backups().archive(archive?))
    }

    async fn added_since_wait(&self, group_id: GroupId) -> Result<Option<String>> {
        let seen = self.node.backups().waits().first_seen.lock().get(&group_id).cloned();
        let Some(seen) = seen else { return Ok(None) };
        let archive = self.archive(Some(group_id))?;
        self.scheduler.spawn_blocking(move || Archive::new(&*archive).added_after(&seen)).await
    }

    async fn restorable(
        &self,
        group_id: GroupId,
        name: Option<String>,
        before_ms: Option<u64>,
    ) -> Result<Backup> {
        let node = self.node.clone();
        let group = self.handle(group_id)?;
        let find = move || node.backups().archives_of(&group).find(name.as_deref(), before_ms);
        self.scheduler.spawn_blocking(find).await
    }

    async fn begin(&self, group_id: GroupId, backup: Option<String>) -> Result<()> {
        let group = self.group(group_id)?;
        log_change(&self.origin, group_id, &("begin with", &backup));
        let name = match backup {
            None => String::new(),
            name => self.restorable(group_id, name, None).await?.name,
        };
        let chosen = self.node.backups().waits().chosen.lock().get(&group_id).cloned().flatten();
        let is_repeated = chosen.as_ref() == Some(&name);
        match group.begin_with(name).await {
            // The members have agreed on this very backup meanwhile.
            Err(error) if error.code == Code::GroupExists && is_repeated => {}
            begun => drop(begun?),
        }
        // A large state takes any time to restore.
        loop {
            match group.read_index().await {
                Err(error) if matches!(error.code, Code::Timeout | Code::NoLeader) => {}
                read => return read.map(drop),
            }
        }
    }

    fn handle(&self, group_id: GroupId) -> Result<Arc<GroupHandle>> {
        self.node.group(group_id).ok_or_else(|| {
            let node_id = self.node.identity().node_id;
            let message = format!("group {group_id} does not run on node {node_id}");
            Error::rejected(Code::GroupNotFound, message)
        })
    }

    fn group(&self, group_id: GroupId) -> Result<Group> {
        Ok(Group::new(self.node.clone(), self.handle(group_id)?))
    }

    fn backup_to(&self, group_id: GroupId) -> Result<Arc<dyn Storage>> {
        self.handle(group_id)?.options.backup_to.clone().ok_or_else(no_archive)
    }

    async fn back_up(&self, group_id: GroupId, directory: Option<String>) -> Result<ControlAnswer> {
        if self.node.handlers().catalog() == Some(group_id) {
            let message = "a catalog needs no backup: `raftctl backup --all` covers its groups";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let archive = match directory {
            Some(address) if address.starts_with(S3_SCHEME) => open_storage(address)?,
            Some(path) => Arc::new(DirectoryStorage::in_folder(path.into(), 0)?),
            None => self.backup_to(group_id)?,
        };
        self.group(group_id)?.back_up(archive, true).await.map(ControlAnswer::Backup)
    }

    async fn ask_leader(&self, group_id: GroupId, command: GroupCommand) -> Result<ControlAnswer> {
        let deadline = self.scheduler.now() + VIEW_TIMEOUT;
        // A group knows neither its members nor its leader until its replica has opened.
        while self.handle(group_id)?.is_starting() {
            if self.scheduler.now() >= deadline {
                let message = format!("group {group_id} is still starting on this node: try again");
                return Err(Error::rejected(Code::Forming, message));
            }
            self.node.timers().start()?;
            self.scheduler.sleep(Duration::from_millis(self.node.options().tick_ms)).await?;
        }
        let group = self.group(group_id)?;
        self.log(group_id, &command);
        let forwarded = match self.origin.role() {
            Some(ClientRole::Admin) => forward(&self.node, &group, &command).await?,
            _ => self.forward_for_reader(group.clone(), command.clone()).await?,
        };
        match forwarded {
            Some(answer) => Ok(answer),
            None => self.execute(&group, command).await,
        }
    }

    /// Forwarding costs the event loops of both nodes a handshake. So readers get only a few at a
    /// time, each of which runs to its end even if its request is cancelled.
    async fn forward_for_reader(
        &self,
        group: Group,
        view: GroupCommand,
    ) -> Result<Option<ControlAnswer>> {
        let Some(counted) = self.node.control().admit_forwarded_read() else { return Ok(None) };
        let node = self.node.clone();
        let forwarding = async move {
            let _counted = counted;
            forward(&node, &group, &view).await
        };
        self.scheduler.spawn(forwarding).await
    }

    async fn serve_member(
        &self,
        peer: PeerIdentity,
        group_id: GroupId,
        command: GroupCommand,
    ) -> Result<ControlAnswer> {
        let node_id = self.node.identity().node_id;
        let asked_by = &self.origin;
        // Any other node may have been restarted or emptied a moment ago, and would report its own
        // ignorance as the state of the group.
        let is_led = |group: &Group| group.status().is_ok_and(|status| leads(&self.node, &status));
        let Some(group) = self.group(group_id).ok().filter(is_led) else {
            let message = format!("node {node_id} does not lead the group: try again");
            return Err(Error::rejected(Code::NotLeader, message));
        };
        if !self.handle(group_id)?.has_member(peer) && !is_on(Bug::ObeyAnyNode) {
            let message = "refused a request of a node that is not a member";
            tracing::warn!(group = group_id, %asked_by, request = shown(&command), "{message}");
            let message =
                format!("{asked_by} is not a member of group {group_id}: run raftctl on a member");
            return Err(Error::rejected(Code::UnknownMember, message));
        }
        self.log(group_id, &command);
        // On another node, "this replica" would mislead.
        self.execute(&group, command).await.map_err(|error| Error {
            message: format!("node {node_id}, asked as the leader, answers: {}", error.message),
            ..error
        })
    }

    fn log(&self, group: GroupId, command: &GroupCommand) {
        if !matches!(command, GroupCommand::View | GroupCommand::CountEffects(_)) {
            log_change(&self.origin, group, command);
        }
    }

    async fn execute(&self, group: &Group, command: GroupCommand) -> Result<ControlAnswer> {
        match command {
            GroupCommand::View => {
                Ok(ControlAnswer::Group(Box::new(view(&*self.handle(group.group_id())?))))
            }
            GroupCommand::Transfer(to) => {
                group.transfer_leadership(to).await.map(|_| ControlAnswer::Done {})
            }
            GroupCommand::Skip(index) => group.skip_entry(index).await.map(entry),
            GroupCommand::CountEffects(index) => {
                Ok(ControlAnswer::Effects { count: group.count_effects_after(index).await? })
            }
        }
    }
}

/// Withdraws a change that is still pending when its request ends.
struct WantedChange(Canceller);

impl Drop for WantedChange {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

fn no_archive() -> Error {
    let message = "the program sets no `backup_to`: set it, or name the directory of an archive";
    Error::rejected(Code::InvalidArgument, message)
}

/// The storage may also hold snapshots, which are not the operator's to remove. And it relies on
/// the rule for names, under which none leads out of a folder.
fn call_archive(archive: &dyn Storage, call: ArchiveCall) -> Result<ControlAnswer> {
    let is_object = |name: &str| name.starts_with(ROOT) && is_name(name);
    let is_folder = |name: &str| name == ROOT || name.strip_suffix('/').is_some_and(is_object);
    match call {
        ArchiveCall::List(prefix) if is_folder(&prefix) => {
            archive.list(&prefix).map(ControlAnswer::Names)
        }
        ArchiveCall::Get(name) if is_object(&name) => {
            let mut content = Vec::new();
            Ok(ControlAnswer::Object(archive.get(&name, &mut content)?.then(|| content.into())))
        }
        ArchiveCall::Remove(name) if is_object(&name) => {
            archive.remove(&name).map(|()| ControlAnswer::Done {})
        }
        ArchiveCall::Acknowledge(name) if is_acknowledgement(&name) => {
            archive.put(&name, &[]).map(|()| ControlAnswer::Done {})
        }
        ArchiveCall::Sync => archive.sync().map(|()| ControlAnswer::Done {}),
        _ => Err(Error::rejected(Code::InvalidArgument, "that is no object of an archive")),
    }
}

fn hosted(node: &NodeHandle) -> HostedReplicas {
    let mut hosted = HostedReplicas { replicas: Vec::new(), nodes: Default::default() };
    for group in node.groups() {
        let GroupDetails { status, members, generation, .. } = view(&group);
        let group_id = group.options.group_id;
        let leads = leads(node, &status);
        hosted.replicas.push(HostedReplica { group_id, generation, leads, ready: status.ready });
        hosted.nodes.extend(members.into_iter().map(|member| (member.node_id, member.address)));
    }
    hosted
}

fn entry(Completion { index, term, .. }: Completion) -> ControlAnswer {
    ControlAnswer::Entry { index, term }
}

fn view(group: &GroupHandle) -> GroupDetails {
    GroupDetails {
        status: group.status(),
        members: group.members(),
        generation: group.generation(),
        backup_interval_ms: group.metrics.backup_interval_ms.load(Ordering::Relaxed),
    }
}

fn summary(node: &NodeHandle) -> NodeSummary {
    node.monitor().refresh_free_space();
    let all = node.groups();
    let mut needing = Vec::new();
    let views = all.iter().filter_map(|group| Some((group, group.reported()?)));
    let Overview { counts, listed } = Overview::of(views.map(|(group, view)| {
        needing.extend((!view.status.can_stop).then_some(group));
        view
    }));
    let position = |id| all.binary_search_by_key(&id, |group| group.options.group_id).ok();
    let listed = listed.iter().filter_map(|view| position(view.status.group_id));
    let mut health = node.health();
    let problem_count = health.problems.len() as u64;
    health.problems.truncate(PROBLEMS_MAX);
    NodeSummary {
        node: node.status(),
        health,
        problem_count,
        counts,
        groups: listed.map(|position| view(&all[position])).collect(),
        needing: needing.iter().take(LISTED_GROUPS_MAX).map(|group| view(group)).collect(),
        needing_count: needing.len() as u64,
    }
}

pub(super) fn held_id(node: &NodeHandle, group_id: GroupId) -> HeldId {
    // In this order, since a replica that stops is in the inventory before it leaves the node.
    let running = node.group(group_id).map(|group| {
        let formation = group.status().formation;
        Lineage { generation: group.generation().max(generation_of(formation)), formation }
    });
    let logged = node.inventory().stopped_lineage(group_id);
    // A replica that is starting does not know its formation yet.
    let joined = [running, logged].into_iter().flatten().find(|it| !it.formation.is_nil());
    HeldId {
        generation: joined.or(running).map(|lineage| lineage.generation),
        has_joined: joined.is_some(),
        second_catalog: node.second_catalog(),
    }
}
