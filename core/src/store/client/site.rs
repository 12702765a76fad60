//! A store in a data directory that several processes share. The one that holds the directory's
//! lock runs the node, and the others connect to its socket. When the connection ends, each tries
//! to take the lock.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::route::{Backend, call};
use super::{Closer, StoreClient};
use crate::store::member::{StoreMachine, StoreMember, disk_of};
use crate::store::request::{MemberIdentity, StoreAnswer, StoreRequest, content, handler_name};
use crate::store::waiting::{Latch, detach, unless};
use crate::store::{absolute, invalid};
use crate::{
    CallLimits, Code, Error, GroupId, GroupOptions, Node, NodeOptions, Result, RetryBackoff,
    Router, Scheduler,
};

/// How long a process waits for the one that runs the node to answer, or for one to take over.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after another process has won the directory, and does not serve yet.
const RACE_PAUSE: Duration = Duration::from_millis(20);
/// The pause after the node has failed to open, which may have been expensive.
const FAILURE_PAUSE: Duration = Duration::from_secs(1);

pub(in crate::store) struct SharedDirectory {
    directory: PathBuf,
    group_id: GroupId,
    /// `None` for a process that never runs the node.
    options: Option<(NodeOptions, GroupOptions)>,
}

impl SharedDirectory {
    pub fn shared(mut node: NodeOptions, mut group: GroupOptions) -> Result<SharedDirectory> {
        node.check()?;
        group.check()?;
        // The process may change its working directory before it takes over.
        let others =
            [&mut node.snapshot_directory, &mut node.log_directory, &mut group.store_directory];
        for directory in others.into_iter().flatten().chain([&mut node.directory]) {
            *directory = absolute(directory.clone())?;
        }
        node.listen_as_member(&group);
        let directory = node.directory.clone();
        let group_id = group.group_id;
        Ok(SharedDirectory { directory, group_id, options: Some((node, group)) })
    }

    pub fn attached(directory: PathBuf, group_id: GroupId) -> Result<SharedDirectory> {
        Ok(SharedDirectory { directory: absolute(directory)?, group_id, options: None })
    }

    /// A client that has reached the member. Blocks.
    pub fn open(self: &Arc<SharedDirectory>, limits: CallLimits) -> Result<Arc<StoreClient>> {
        let site = self.clone();
        let (client, closer) = self.new_client()?;
        let reach = async move {
            let client = closer.client.clone();
            let takeover = limits.timeout().unwrap_or(CONNECT_TIMEOUT);
            client.route.set(limits.unless_ended(site.reach_first(&client, takeover)).await?);
            detach(&client.scheduler, site.supervise(closer));
            Ok(())
        };
        if let Err(error) = client.scheduler.spawn(reach).wait() {
            // On a thread of the library, this only begins to close.
            let _ = client.scheduler.close_after(async { Ok(()) }).wait();
            return Err(error);
        }
        Ok(client)
    }

    /// For a forked child: a client whose calls wait until it has reached the member.
    pub fn reopen(self: &Arc<SharedDirectory>, is_closing: bool) -> Result<Arc<StoreClient>> {
        let (client, closer) = self.new_client()?;
        if is_closing {
            client.closing.set();
        }
        detach(&client.scheduler, self.clone().supervise(closer));
        Ok(client)
    }

    fn new_client(&self) -> Result<(Arc<StoreClient>, Closer)> {
        let defaults = GroupOptions::default();
        let group = self.options.as_ref().map_or(&defaults, |(_, group)| group);
        let timeout = Duration::from_millis(group.proposal_timeout_ms);
        Ok(StoreClient::new(Scheduler::new()?, timeout, false))
    }

    async fn reach_first(
        self: &Arc<SharedDirectory>,
        client: &StoreClient,
        takeover: Duration,
    ) -> Result<Backend> {
        let deadline = client.deadline();
        let mut pauses = RetryBackoff::default();
        let takeover = client.within(Some(takeover));
        loop {
            match self.reach(client).await {
                Err(error)
                    if self.may_be_takeover(&error)
                        && pauses.wait(&client.scheduler, takeover.left()).await => {}
                Err(error)
                    if self.is_race(&error)
                        && pauses.wait(&client.scheduler, deadline.left()).await => {}
                reached => return reached,
            }
        }
    }

    /// Keeps the client connected, until it closes.
    async fn supervise(self: Arc<SharedDirectory>, closer: Closer) {
        let client = closer.client.clone();
        let stop = Arc::<Latch>::default();
        let stopping = stop.clone();
        detach(&client.scheduler, async move {
            closer.wait().await;
            stopping.set();
        });
        let result = loop {
            match client.route.backend() {
                Some(Backend::Local(member)) => {
                    client.own_node.get_or_init(|| member.node().clone());
                    stop.wait().await;
                    break member.stop().await;
                }
                Some(Backend::Attached(control)) => {
                    let _ = unless(stop.wait(), async { control.closed().await }).await;
                    control.close();
                    client.route.interrupt("the process that ran the node has ended");
                }
                _ if client.closing.is_set() => break Ok(()),
                _ => self.reach_again(&client).await,
            }
        };
        client.finish_close(result);
    }

    async fn reach_again(self: &Arc<SharedDirectory>, client: &StoreClient) {
        let error = match self.reach(client).await {
            Ok(backend) => return client.route.set(backend),
            Err(error) => error,
        };
        client.route.interrupt(&error.message);
        let is_cheap = self.is_race(&error) || self.options.is_none();
        if !is_cheap {
            tracing::warn!(%error, "this process cannot take over the store's node");
        }
        let pause = client.scheduler.sleep(if is_cheap { RACE_PAUSE } else { FAILURE_PAUSE });
        let _ = unless(client.closing.wait(), pause).await;
    }

    /// Whether another process is opening or closing the node, or must do so: the child of a
    /// process that has run a node cannot open one.
    fn is_race(&self, error: &Error) -> bool {
        use Code::{DirectoryInUse, Forked, Timeout, Unreachable};
        self.options.is_some()
            && matches!(error.code, DirectoryInUse | Forked | Timeout | Unreachable)
    }

    /// A process that only attaches cannot tell whether others are about to run the node.
    fn may_be_takeover(&self, error: &Error) -> bool {
        self.options.is_none() && matches!(error.code, Code::Unreachable | Code::GroupNotFound)
    }

    async fn reach(self: &Arc<SharedDirectory>, client: &StoreClient) -> Result<Backend> {
        let scheduler = &client.scheduler;
        // A process that runs the node from its start keeps no router, nor the thread of one.
        let router = match client.route.router() {
            Some(router) => router.clone(),
            None => Arc::new(Router::of_directory(scheduler, self.directory.clone())?),
        };
        let error = match router.attach(&handler_name(self.group_id), CONNECT_TIMEOUT).await {
            Ok(control) => {
                let answer = call(&control, scheduler, &StoreRequest::Identify, CONNECT_TIMEOUT);
                self.check_identity(content!(answer.await, StoreAnswer::Identify)?)?;
                client.route.set_router(router, self.group_id);
                return Ok(Backend::Attached(Arc::new(control)));
            }
            Err(error) => error,
        };
        let no_store = |code| {
            let directory = self.directory.display();
            let group_id = self.group_id;
            let message = format!(
                "the node in {directory} runs no store as group {group_id}: check the group's id; \
                 a directory that processes share holds one store"
            );
            Error::rejected(code, message)
        };
        match (error.code, &self.options) {
            (Code::Unreachable, Some(options)) => {
                let (node, group) = options.clone();
                let member = scheduler.spawn_blocking(move || run(&node, &group)).await?;
                member.node().serve_router(&router);
                Ok(Backend::Local(member))
            }
            (Code::NotFound, Some(_)) => Err(no_store(Code::DirectoryInUse)),
            (Code::NotFound, None) => Err(no_store(Code::GroupNotFound)),
            _ => Err(error),
        }
    }

    fn check_identity(
        &self,
        MemberIdentity { cluster, node_id, is_shared }: MemberIdentity,
    ) -> Result<()> {
        let Some((wanted, _)) = &self.options else { return Ok(()) };
        let directory = self.directory.display();
        if (&cluster, node_id) != (&wanted.cluster, wanted.node_id) {
            let message = format!(
                "{directory} belongs to node {node_id} of the cluster '{cluster}', not to node {} \
                 of '{}': give each node a directory of its own",
                wanted.node_id, wanted.cluster
            );
            return Err(Error::rejected(Code::WrongIdentity, message));
        }
        if !is_shared {
            return Err(invalid(format!(
                "the program that runs the node in {directory} has opened it itself, and may run \
                 other groups on it, so this process could not take it over: attach instead"
            )));
        }
        Ok(())
    }
}

/// Opens the node, and starts the member.
fn run(options: &NodeOptions, group: &GroupOptions) -> Result<Arc<StoreMember>> {
    let node = Node::open(options.clone())?;
    let mut group = group.clone();
    if let [only] = &mut group.initial_members[..]
        && only.node_id == options.node_id
        && only.address.ends_with(":0")
    {
        only.address = node.status()?.address;
    }
    let disk = disk_of(&group)?;
    let member = StoreMember::start(&node, group, disk, true, StoreMachine::into_machine)?;
    tracing::info!(process = std::process::id(), "this process runs the store's node");
    Ok(member)
}
