//! A node: the membership of one process in a cluster.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;

use crate::api::drain::drain;
use crate::api::group::Group;
use crate::api::join::Join;
use crate::api::server;
use crate::client::{Client, Endpoints, Network, Router, Tcp};
use crate::diagnostics::metrics::Metric;
use crate::machine::Machine;
use crate::options::{GroupOptions, NodeOptions};
use crate::os::socket::OwnedSocket;
use crate::runtime::{HealthReport, LoopCommand, NodeHandle, ProgramHandler, SteppedNode};
use crate::security::{BackupKey, Credentials};
use crate::task::pending::{Pending, WaitMode};
use crate::task::scheduler::Scheduler;
use crate::types::client::ClientRole;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};
use crate::types::problem::Problem;
use crate::types::status::{Health, NodeStatus};

/// An open node. All clones refer to the same node. When the last clone is dropped, the node begins
/// to close; the drop does not block.
///
/// **Threads**: every method may be called from any thread.
#[derive(Clone)]
pub struct Node {
    pub(super) inner: Arc<NodeOwner>,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("node_id", &self.inner.handle.identity().node_id)
            .finish_non_exhaustive()
    }
}

impl Node {
    /// Opens a node: opens its data directory, recovers the log, listens for connections, and
    /// starts the node's threads. Blocks until this is done. No group runs yet.
    ///
    /// **Errors**: `InvalidArgument`; `DirectoryInUse`, `WrongIdentity`, `NewerFormat`,
    /// `Corrupted`, `PermissionDenied`, `NoSpace`, `Io`; `AddressInUse`, `AddressInvalid`,
    /// `InsecureAddress`; `Forked` if this process was forked from one that had opened a node,
    /// unless either node has a `checkpoint_store`.
    pub fn open(options: NodeOptions) -> Result<Node> {
        // The process may change its working directory.
        let directory = std::path::absolute(&options.directory).unwrap_or(options.directory);
        let options = NodeOptions { directory: directory.clone(), ..options };
        let node = Node::of_handle(crate::runtime::open(options)?);
        node.handle().control().listen(directory);
        Ok(node)
    }

    fn of_handle(handle: Arc<NodeHandle>) -> Node {
        // The node owns the closure, so a strong reference would form a cycle.
        let weak = Arc::downgrade(&handle);
        handle.control().serve_with(Box::new(move |stream, admitted| {
            if let Some(node) = weak.upgrade() {
                server::serve(node, stream, admitted);
            }
        }));
        Node { inner: Arc::new(NodeOwner { handle, closes_it: true }) }
    }

    internal! {
        /// Its id, and the incarnation of its data directory.
        fn directory_identity(&self) -> (NodeId, crate::Uuid) {
            let identity = self.handle().identity();
            (identity.node_id, identity.incarnation)
        }
    }

    /// For the library's own tasks: it does not keep the node open.
    pub(crate) fn borrowed(handle: Arc<NodeHandle>) -> Node {
        Node { inner: Arc::new(NodeOwner { handle, closes_it: false }) }
    }

    /// The handle of a node that a simulator runs. Do not make blocking calls on it: no thread
    /// would complete them.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn of_stepped(node: &SteppedNode) -> Node {
        Node::of_handle(node.handle().clone())
    }

    /// For a simulator: answers a request of `raftctl`.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn answer(
        &self,
        request: crate::control::messages::ControlRequest,
    ) -> Pending<'static, crate::control::messages::ControlAnswer> {
        server::answer_locally(self.inner.handle.clone(), request)
    }

    /// Starts a group on this node, or resumes the group stored in the data directory. Returns at
    /// once. If something goes wrong later, [`Group::wait_ready`] and every other call to the group
    /// return that error: for example if `open` of the state machine fails, or if the members
    /// contradict the data directory.
    ///
    /// `machine` is a [`StateMachine`](crate::StateMachine), or a [`Machine`] of another kind. If
    /// the node has a catalog, a new group forms only after that has caught up.
    ///
    /// **Errors**: `InvalidArgument`, `AddressInvalid`, `InitialMembersConflict` if the only
    /// initial member is another node, `GroupExists` if the id runs here or the node's catalog has
    /// it, `Busy` while a catalog has yet to delete the state of an earlier group with this id,
    /// `Closed`, `Forked`.
    pub fn start_group(&self, options: GroupOptions, machine: impl Into<Machine>) -> Result<Group> {
        options.check()?;
        let handle = &self.inner.handle;
        handle.check_process()?;
        if handle.inventory().recovered_lineage(options.group_id).is_none() {
            check_named(handle.identity().node_id, &options)?;
        }
        // If the catalog cannot tell yet, the replica waits for it.
        handle.may_form(&options)?;
        let join = (!options.join.is_empty()).then(|| Join::new(self, &options)).transpose()?;
        let group = Group::new(handle.clone(), handle.start_group(options, None, machine.into())?);
        if let Some(join) = join {
            join.start(&group, || Box::new(Tcp));
        }
        Ok(group)
    }

    /// Experimental: like [`Node::start_group`] with the option `witness`, for a program that has
    /// no state machine to pass.
    pub fn start_witness(&self, options: GroupOptions) -> Result<Group> {
        self.start_group(GroupOptions { witness: true, ..options }, Machine::absent())
    }

    /// The group with this id, if it runs on this node.
    pub fn group(&self, group_id: GroupId) -> Option<Group> {
        let handle = &self.inner.handle;
        handle.group(group_id).map(|group| Group::new(handle.clone(), group))
    }

    /// All groups that run on this node, sorted by id.
    ///
    /// **Errors**: `Forked`.
    pub fn groups(&self) -> Result<Vec<Group>> {
        let handle = &self.inner.handle;
        handle.check_process()?;
        Ok(handle.groups().into_iter().map(|group| Group::new(handle.clone(), group)).collect())
    }

    /// A client for the groups of this node, and for all groups of its catalog, wherever they run.
    /// It connects as this node, and so needs neither a key nor `clients_max`. Each call returns
    /// another client, with connections of its own.
    ///
    /// **Errors**: `ResourceExhausted`, `Closed`, `Forked`.
    pub fn client(&self) -> Result<Client> {
        let own = server::own_node(self.inner.handle.clone());
        Ok(Client::new(Router::of_node(self.scheduler()?, own), None))
    }

    internal! {
        /// Has a router of its directory reach it without the socket.
        fn serve_router(&self, router: &Router) {
            router.adopt(server::own_node(self.inner.handle.clone()));
        }
    }

    internal! {
        /// A client of any cluster, which shares the threads of this node.
        fn router(&self, endpoints: Endpoints, network: Box<dyn Network>) -> Result<Router> {
            let poller = self.inner.handle.control().poller().clone();
            Ok(Router::beside(self.scheduler()?, (network, poller), endpoints))
        }
    }

    /// Moves the leadership of all groups to other nodes, and keeps it away until [`Node::undrain`]
    /// or a restart. The node keeps its votes, and leads a group only if no other member can.
    /// Completes when it leads no group that has another voter.
    ///
    /// **Errors**: `Timeout`, which names a group that it still leads; the node stays drained.
    /// `Closed`; `Forked`.
    pub fn drain(&self, timeout: Duration) -> Pending<'static, ()> {
        let node = self.inner.handle.clone();
        Pending::with_limits(move |limits| drain(node, limits.timeout().unwrap_or(timeout)))
    }

    /// Lets the node lead again. Returns at once.
    ///
    /// **Errors**: `Closed`, `Forked`.
    pub fn undrain(&self) -> Result<()> {
        self.inner.handle.check_process()?;
        self.inner.handle.command(LoopCommand::Drain { is_drained: false })
    }

    /// For bindings. **Errors**: `Forked`.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn check_process(&self) -> Result<()> {
        self.inner.handle.check_process()
    }

    pub(crate) fn handle(&self) -> &Arc<NodeHandle> {
        &self.inner.handle
    }

    /// Changes `snapshot_send_bytes_per_second` and `snapshot_receive_bytes_per_second` while the
    /// node runs. The limits apply immediately to transfers in progress. 0 means no limit.
    pub fn limit_snapshots(&self, send_bytes_per_second: u64, receive_bytes_per_second: u64) {
        let handle = &self.inner.handle;
        handle.limit_transfers(send_bytes_per_second, receive_bytes_per_second);
    }

    /// Replaces the cluster key, or the certificate, while the node runs. Nodes that are no longer
    /// accepted are disconnected. The connections to all others are renewed one after another,
    /// without an election.
    ///
    /// **Errors**: `InvalidArgument`, with the reason, if the credentials are invalid, or if the
    /// node was opened without any. Then nothing changes.
    pub fn set_credentials(&self, credentials: &Credentials) -> Result<()> {
        self.inner.handle.set_credentials(credentials)
    }

    /// Replaces the option `backup_key` of all groups, also of those that start later. For
    /// `raftctl serve`.
    #[doc(hidden)]
    pub fn set_backup_key(&self, keys: &str) -> Result<()> {
        self.handle().backups().set_keys(BackupKey::parse_list(keys)?);
        Ok(())
    }

    /// Takes over a connection from another node that the program has accepted, for example on the
    /// port of its HTTP server. `socket` is a connected TCP or Unix stream socket. `already_read`
    /// has the bytes of that node that the program has read from it, at most 64 KiB. See
    /// [`Connector`](crate::Connector) for the other end.
    ///
    /// The peer is authenticated later, like one that connects to `listen_address`.
    ///
    /// **Threads**: any thread; never blocks.
    ///
    /// **Ownership**: the library owns the socket, and closes it if the call fails.
    ///
    /// **Errors**: `InvalidArgument` if the node has neither a key nor a certificate, for any other
    /// kind of socket, or if the peer has already reset the connection; `Closed`; `Forked`.
    pub fn accept(&self, socket: impl Into<OwnedSocket>, already_read: &[u8]) -> Result<()> {
        self.inner.handle.accept(socket.into(), already_read)
    }

    /// The node's metrics in the Prometheus text format: leaders, call outcomes and latencies, the
    /// disk, and the progress of each member. Answer HTTP requests for `/metrics` with it, with the
    /// content type `text/plain; version=0.0.4`.
    ///
    /// At most 16 groups have series of their own. If the node runs more, these are groups with a
    /// problem. The series of the node sum up all groups.
    ///
    /// **Threads**: any thread; never blocks.
    pub fn metrics(&self) -> Result<String> {
        self.inner.handle.check_process()?;
        Ok(self.inner.handle.metrics())
    }

    /// Whether the node can serve in all of its groups. Use it as the probe for traffic, and wait
    /// for it in a rolling restart. [`Node::health`] says why it is false.
    ///
    /// A node that was emptied is not ready until it has its state and its former role in every
    /// group that lists it. With a catalog, it first reads that.
    ///
    /// **Threads**: any thread; never blocks. Also works after the node was closed.
    pub fn ready(&self) -> Result<bool> {
        Ok(self.health()?.ready)
    }

    /// The problems that the node has observed, whether it is ready in spite of them, and whether
    /// its groups remain available without it. [`ProblemKind`](crate::ProblemKind) lists them.
    ///
    /// **Threads**: any thread; never blocks. Also works after the node was closed.
    pub fn health(&self) -> Result<Health> {
        self.inner.handle.check_process()?;
        Ok(self.inner.handle.health())
    }

    /// The status of the node. Also works after the node was closed.
    pub fn status(&self) -> Result<NodeStatus> {
        self.inner.handle.check_process()?;
        Ok(self.inner.handle.status())
    }

    /// How long a follower waits for its leader: `tick_ms` times `election_ticks`.
    pub fn election_timeout(&self) -> Duration {
        self.inner.handle.options().election_timeout()
    }

    internal! {
        /// The node's clock, timers and tasks. The first call starts a thread.
        ///
        /// **Errors**: `ResourceExhausted`, `Closed`, `Forked`.
        fn scheduler(&self) -> Result<Scheduler> {
            let handle = &self.inner.handle;
            handle.check_process()?;
            handle.timers().start().map(|()| Scheduler::of(handle.timers().clone()))
        }
    }

    internal! {
        /// Answers the requests that a [`ControlClient`](crate::ControlClient) sends to `name`.
        /// `handler` gets the role of the client, and must refuse what that role does not allow.
        ///
        /// **Threads**: `handler` is called on one thread for all clients, in the order of each
        /// one's requests. It must not block: [`Scheduler::spawn`] makes a [`Pending`] of a future.
        /// That call is cancelled if the client gives up or disconnects.
        ///
        /// **Errors**: `InvalidArgument` if another handler has this name; `Forked`.
        fn add_client_handler(
            &self,
            name: &str,
            handler: impl Fn(Bytes, ClientRole) -> Result<Pending<'static, Bytes>>
                + Send
                + Sync
                + 'static,
        ) -> Result<Registration> {
            let handler = Arc::new(move |request, role, callback| {
                handler(request, role)?.start_with_cancel(callback)
            });
            self.register(ProgramHandler::Control { name: name.to_string(), handler })
        }
    }

    /// Adds values of the program to [`Node::metrics`] and `raftctl metrics`.
    ///
    /// **Threads**: `handler` is called on each thread that asks for the metrics. It must not
    /// block.
    ///
    /// **Errors**: `Forked`.
    pub fn add_metrics_handler(
        &self,
        handler: impl Fn() -> Vec<Metric> + Send + Sync + 'static,
    ) -> Result<Registration> {
        self.register(ProgramHandler::Metrics(Arc::new(handler)))
    }

    /// Adds problems of a state machine, such as a store that is full, to [`Node::health`].
    ///
    /// **Threads**: `handler` is called on each thread that asks for the health. It must not block.
    ///
    /// **Errors**: `Forked`.
    pub fn add_health_handler(
        &self,
        handler: impl Fn() -> Vec<Problem> + Send + Sync + 'static,
    ) -> Result<Registration> {
        let report = move || HealthReport { problems: handler(), ..HealthReport::default() };
        self.register(ProgramHandler::Health(Arc::new(report)))
    }

    pub(crate) fn register(&self, handler: ProgramHandler) -> Result<Registration> {
        let handle = &self.inner.handle;
        handle.check_process()?;
        Ok(Registration { number: handle.handlers().add(handler)?, node: Arc::downgrade(handle) })
    }

    /// Deletes this node's log and snapshots of a group on which no other member relies. Stop the
    /// group first. Completes when the deletion is durable. The files of an on-disk state machine
    /// are the program's to delete, afterwards. These groups can be forgotten:
    ///
    /// - One that could not form. It can then be formed again, with other initial members.
    /// - One from which this node was removed, if its status had `can_stop` when it was last
    ///   stopped. The node can be added again.
    /// - One whose only member is this node. Its id cannot form another group here.
    ///
    /// **Errors**: `GroupNotFound`; `GroupExists` if the group runs; `MembershipInvalid` if other
    /// members may rely on this node's data; `Busy` if its data is still in use: call again;
    /// `Closed`; `Forked`.
    pub fn forget_group(&self, group_id: GroupId) -> Pending<'_, ()> {
        Pending::new(move |callback| self.inner.handle.forget(group_id, None, callback.deliver))
            .completing_on(self.inner.handle.timers())
            .waiting_for(|| "the log or the snapshots are still being deleted".to_string())
    }

    /// Closes the node: tells its clients to leave, [stops](Group::stop) all groups, fails their
    /// pending calls with `Closed`, and releases the data directory.
    ///
    /// Completes when running callbacks have returned and the directory can be opened again; `wait`
    /// also joins the node's threads. It does not wait for requests that the program answers later.
    /// A callback runs on the node's last thread, not its completion thread. Closing a closed node
    /// does nothing.
    ///
    /// **Errors**: `Forked`; `StorageFailed` or `Io` if the log could not be closed properly. If
    /// the disk or the checkpoint store does not respond for five seconds, the call fails with
    /// `StorageFailed`, and the directory stays in use until it responds or the process ends.
    ///
    /// A call of a storage is cancelled after five seconds. If it has not returned five seconds
    /// later, or if the connector hangs, the close fails with `Timeout`: the directory is released,
    /// but that call still runs.
    pub fn close(&self) -> Pending<'_, ()> {
        let handle = &*self.inner.handle;
        let closing = Pending::new(|callback| {
            handle.check_process()?;
            handle.begin_close();
            handle.closing().when_closed(callback.deliver);
            Ok(())
        });
        let reason = "the node waits for a callback, its disk, or a transfer of leadership";
        closing.waiting_for(|| reason.to_string()).blocking(WaitMode::Close(handle))
    }

    /// For C: after [`Node::close`] has begun, blocks until no callback of the node runs or will
    /// run, also if that call fails. Do not call it in a callback.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn join(&self) {
        if !self.inner.handle.is_forked() {
            self.inner.handle.closing().join();
        }
    }
}

/// A handler that was added to a node. Dropping this removes the handler.
#[derive(Debug)]
#[must_use = "dropping it removes the handler"]
pub struct Registration {
    node: Weak<NodeHandle>,
    number: u64,
}

impl Drop for Registration {
    fn drop(&mut self) {
        if let Some(node) = self.node.upgrade().filter(|node| !node.is_forked()) {
            node.handlers().remove(self.number);
        }
    }
}

/// Refuses a list of one other node. A node that a longer list does not name waits to be added, so
/// that it can be started with the same options as the initial members.
fn check_named(node_id: NodeId, options: &GroupOptions) -> Result<()> {
    let [only] = &options.initial_members[..] else { return Ok(()) };
    if only.node_id == node_id {
        return Ok(());
    }
    Err(Error::rejected(
        Code::InitialMembersConflict,
        format!(
            "the only initial member of group {} is node {}, and this is node {node_id}: name it among the initial members, or \
             start the group here without them and add the node",
            options.group_id, only.node_id
        ),
    ))
}

/// Begins to close the node when the last clone is dropped.
pub(super) struct NodeOwner {
    pub handle: Arc<NodeHandle>,
    closes_it: bool,
}

impl Drop for NodeOwner {
    fn drop(&mut self) {
        if self.closes_it && !self.handle.is_forked() {
            self.handle.begin_close();
        }
    }
}
