//! A node: the membership of one process in a cluster.

use std::sync::{mpsc, Arc};

use crate::api::group::Group;
use crate::machine::{RequestHandler, StateMachine};
use crate::options::{GroupOptions, NodeOptions};
use crate::runtime::{refuse_on_library_thread, NodeHandle, SteppedNode};
use crate::security::Credentials;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};
use crate::types::status::{Health, NodeStatus};

/// An open node. All clones refer to the same node. When the last clone is dropped, the node begins to close;
/// the drop does not block.
///
/// **Threads**: every method may be called from any thread.
#[derive(Clone)]
pub struct Node {
    inner: Arc<Inner>,
}

impl Node {
    /// Opens a node: opens its data directory, recovers the log, listens for connections, and starts the
    /// node's threads. Blocks until this is done. No group runs yet.
    ///
    /// **Errors**: `InvalidArgument`; `DirectoryInUse`, `WrongIdentity`, `NewerFormat`, `Corrupted`,
    /// `PermissionDenied`, `NoSpace`, `Io`; `AddressInUse`, `AddressInvalid`, `InsecureAddress`; `Forked` if
    /// this process was forked from one that had opened a node.
    pub fn open(options: NodeOptions) -> Result<Node> {
        let handle = crate::runtime::open(options, crate::api::control::serve)?;
        Ok(Node::of_handle(handle))
    }

    fn of_handle(handle: Arc<NodeHandle>) -> Node {
        Node { inner: Arc::new(Inner { handle }) }
    }

    /// What a program holds whose node a simulator runs. Do not make blocking calls on it: no thread would do what they wait
    /// for.
    #[doc(hidden)]
    pub fn of_stepped(node: &SteppedNode) -> Node {
        Node::of_handle(node.handle().clone())
    }

    /// Starts a group on this node, or continues with the group that the data directory holds. Returns at
    /// once. If something goes wrong later, [`Group::wait_ready`] and every other call to the group return
    /// that error: for example if `open` of the machine fails, or if the members contradict the data
    /// directory.
    ///
    /// **Errors**: `InvalidArgument`, `AddressInvalid`, `InitialMembersConflict` if the only initial member is
    /// another node, `GroupExists`, `Closed`, `Forked`.
    pub fn start_group(
        &self,
        options: GroupOptions,
        machine: Box<dyn StateMachine>,
    ) -> Result<Group> {
        self.start_group_with(options, Box::new(machine))
    }

    /// Like [`Node::start_group`], for a machine that takes all requests through one method.
    pub fn start_group_with(
        &self,
        options: GroupOptions,
        machine: Box<dyn RequestHandler>,
    ) -> Result<Group> {
        options.check()?;
        let handle = &self.inner.handle;
        handle.check_process()?;
        if !handle.recovered_groups.contains(&options.group_id) {
            check_named(handle.identity.node_id, &options)?;
        }
        handle.start_group(options, machine).map(|group| Group::new(handle.clone(), group))
    }

    /// The group with this id, if it runs on this node.
    pub fn group(&self, group_id: GroupId) -> Option<Group> {
        let handle = &self.inner.handle;
        handle.group(group_id).map(|group| Group::new(handle.clone(), group))
    }

    /// Changes `snapshot_send_bytes_per_second` and `snapshot_receive_bytes_per_second` while the node runs.
    /// Transfers that have begun follow at once. 0 means no limit.
    pub fn limit_snapshots(&self, send_bytes_per_second: u64, receive_bytes_per_second: u64) {
        let handle = &self.inner.handle;
        handle.limit_transfers(send_bytes_per_second, receive_bytes_per_second);
    }

    /// Replaces the cluster key, or the certificate, while the node runs. Nodes that are no longer accepted are
    /// disconnected. The connections to all others are renewed one after another, without an election.
    ///
    /// **Errors**: `InvalidArgument`, with the reason, if the credentials cannot work, or if the node was opened
    /// without any. Then nothing changes.
    pub fn set_credentials(&self, credentials: &Credentials) -> Result<()> {
        self.inner.handle.set_credentials(credentials)
    }

    /// What the node counts and measures, as text in the format of Prometheus: leaders, calls by outcome and how
    /// long they take, the disk, and how far each member is. Answer HTTP requests for `/metrics` with it, with the
    /// content type `text/plain; version=0.0.4`.
    ///
    /// **Threads**: any thread; never blocks.
    pub fn metrics(&self) -> Result<String> {
        self.inner.handle.check_process()?;
        Ok(self.inner.handle.metrics())
    }

    /// Whether the node serves, why not, and whether its groups go on without it. Answer a readiness probe with it.
    ///
    /// A node is not healthy while no group runs on it, or while one of its replicas waits to be added, has no
    /// working leader, restores, lags, has not got its vote back after the node was emptied, has a warning, or has
    /// failed. Nor is it if its disk is full or hangs, its snapshot storage hangs, or its certificate has expired.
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

    /// Deletes what this node holds of a group that could not form, so that the group can be formed again,
    /// with other initial members. Stop the group first. Blocks until the deletion is durable.
    ///
    /// **Errors**: `GroupNotFound`; `GroupExists` if the group runs; `MembershipInvalid` if the group has
    /// formed, since its other members may then rely on the data of this node; `Closed`; `Forked`;
    /// `WouldDeadlock` on one of the library's own threads, where the call begins the deletion but does not
    /// wait for it.
    pub fn forget_group(&self, group_id: GroupId) -> Result<()> {
        let (sender, receiver) = mpsc::sync_channel(1);
        self.forget_group_async(
            group_id,
            Box::new(move |result| {
                // On one of the library's threads, nobody receives this: the call has returned an error.
                let _ = sender.try_send(result);
            }),
        );
        refuse_on_library_thread("forget_group")?;
        let closed = || Err(Error::rejected(Code::Closed, "the node is closed"));
        receiver.recv().unwrap_or_else(|_| closed())
    }

    /// Like [`Node::forget_group`], but returns at once. `done` receives the result: on a thread of the
    /// library, or on this thread if the call is refused at once.
    pub fn forget_group_async(&self, group_id: GroupId, done: Box<dyn FnOnce(Result<()>) + Send>) {
        self.inner.handle.forget(group_id, done);
    }

    /// Closes the node: stops all groups, completes every pending call with `Closed`, joins the threads and
    /// releases the data directory. Blocks until this is done; the directory can then be opened again. Waits
    /// for callbacks that are running. Closing a closed node does nothing.
    ///
    /// **Errors**: `WouldDeadlock` on one of the library's own threads, where the call begins to close the
    /// node but does not wait; `Forked`; `StorageFailed` or `Io` if the log could not be closed properly. If
    /// the disk does not answer for five seconds, the node is closed with `StorageFailed`, and the directory
    /// stays in use until the disk answers or the process ends.
    pub fn close(&self) -> Result<()> {
        let handle = &self.inner.handle;
        handle.check_process()?;
        handle.begin_close();
        refuse_on_library_thread("close")?;
        handle.wait_closed()
    }

    /// Like [`Node::close`], but returns at once. `done` receives the result when the directory can be opened
    /// again: on a thread of the library, or on this thread if the node is already closed. In a forked child,
    /// `done` receives `Forked`.
    pub fn close_async(&self, done: Box<dyn FnOnce(Result<()>) + Send>) {
        let handle = &self.inner.handle;
        if let Err(error) = handle.check_process() {
            return done(Err(error));
        }
        handle.begin_close();
        handle.when_closed(done);
    }
}

/// Refuses a list of one other node. A node that a longer list does not name waits to be added, so that it can be started with the
/// same options as the initial members.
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
struct Inner {
    handle: Arc<NodeHandle>,
}

impl Drop for Inner {
    fn drop(&mut self) {
        if !self.handle.is_forked() {
            self.handle.begin_close();
        }
    }
}
