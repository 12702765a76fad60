//! A cluster of real nodes in one process, for a program's tests. A binding adds what calls the
//! program: the function that starts its groups, and its clean-ups.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use libraft::internals::lock::Mutex;
use libraft::internals::os::socket::LISTENS_ON_BOUND_PORT;
use libraft::{Code, Error, ErrorKind, GroupId, MemberRole, NodeId, NodeOptions, Pending};
use libraft::{Result, Role};
use socket2::{Domain, Socket, Type};

use super::{Group, Node, Runtime};
use crate::argument::invalid;
use crate::thread::{on_thread, on_thread_of_node};
use crate::{Argument, FromArgument, Options, Refusal};

/// With the default of ten ticks, an election begins after 0.2 to 0.4 s.
const TICK_MS: u64 = 20;
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(60);

/// Nodes that can be stopped, emptied and restarted, with real logs and loopback connections.
#[derive(Clone)]
pub struct Cluster {
    runtime: Runtime,
    /// Its `directory` is that of the whole cluster.
    options: Arc<NodeOptions>,
    slots: Arc<Mutex<BTreeMap<NodeId, Slot>>>,
}

struct Slot {
    address: String,
    /// A bound socket that does not listen keeps the port while the node is stopped.
    reservation: Option<Socket>,
    /// Counts the emptyings: a callback that has outlasted its node must not find the next files.
    disk: u64,
    node: Option<Node>,
}

impl Cluster {
    /// A cluster whose nodes 1 to `size` are stopped. `directory` is a new folder for their data,
    /// which the caller deletes at the end.
    #[doc(hidden)]
    pub fn create(
        runtime: Runtime,
        size: u64,
        directory: PathBuf,
        options: ClusterOptions,
    ) -> Result<Cluster> {
        if size == 0 {
            return Err(invalid("`size` is 0, but a cluster needs at least one node"));
        }
        let slots: io::Result<_> = (1..=size).map(|id| Ok((id, Slot::reserve()?))).collect();
        let slots = slots.map_err(|error| Error::of_system("cannot reserve a port", &error))?;
        let options = Arc::new(NodeOptions { directory, ..options.0 });
        Ok(Cluster { runtime, options, slots: Arc::new(Mutex::new(slots)) })
    }

    /// The addresses of the nodes 1 to `size`.
    #[doc(hidden)]
    pub fn addresses(&self) -> Vec<String> {
        self.slots.lock().values().map(|slot| slot.address.clone()).collect()
    }

    /// A folder for the program's own files. It survives a restart, but not `empty`.
    #[doc(hidden)]
    pub fn directory(&self, node_id: NodeId) -> Result<String> {
        let folder = self.disk(node_id)?.join("program");
        fs::create_dir_all(&folder)
            .map_err(|it| Error::from_io("create", folder.display(), &it))?;
        Ok(folder.display().to_string())
    }

    /// Opens a stopped node.
    #[doc(hidden)]
    pub fn open(self, node_id: NodeId) -> Pending<'static, Node> {
        let stack_bytes = self.options.callback_stack_bytes;
        on_thread_of_node(stack_bytes, "the node is still opening", move || {
            if self.node(node_id).is_ok() {
                return Err(invalid(format!("node {node_id} is running already")));
            }
            if !LISTENS_ON_BOUND_PORT {
                self.with_slot(node_id, |slot| slot.reservation.take())?;
            }
            let node = self.runtime.open_node_here(NodeOptions {
                node_id,
                directory: self.disk(node_id)?.join("libraft"),
                listen_address: self.with_slot(node_id, |slot| slot.address.clone())?,
                ..NodeOptions::clone(&self.options)
            })?;
            self.with_slot(node_id, |slot| slot.node.insert(node).clone())
        })
    }

    /// A running node. Fails if it is stopped.
    #[doc(hidden)]
    pub fn node(&self, node_id: NodeId) -> Result<Node> {
        let node = self.with_slot(node_id, |slot| slot.node.clone())?;
        node.ok_or_else(|| invalid(format!("node {node_id} is stopped")))
    }

    /// Counts a node as stopped. The caller closes it.
    #[doc(hidden)]
    pub fn remove(&self, node_id: NodeId) -> Result<()> {
        self.with_slot(node_id, |slot| slot.node.take()).map(drop)
    }

    /// Deletes all data of a closed node, as if its disk were lost.
    #[doc(hidden)]
    pub fn empty(&self, node_id: NodeId) -> Result<()> {
        // What remains is deleted with the cluster's folder.
        let _ = fs::remove_dir_all(self.disk(node_id)?);
        self.with_slot(node_id, |slot| slot.disk += 1)
    }

    /// Waits until each running node has applied all that its groups have committed so far, and
    /// emptied nodes have replaced their old members. Fails if a group has. The default timeout is
    /// 60 seconds.
    #[doc(hidden)]
    pub fn wait_ready(self) -> Pending<'static, ()> {
        self.poll("the groups to be ready", |nodes, deadline| {
            let left = || deadline.saturating_duration_since(Instant::now());
            for (node_id, node) in nodes {
                node.catalog().map_or(Ok(false), |it| runs(it.wait_ready(left())))?;
                let incarnation = node.status()?.incarnation;
                for group in node.groups()? {
                    let is_changing = |member: libraft::Member| {
                        member.role == MemberRole::Outgoing
                            || (member.node_id == *node_id && member.incarnation != incarnation)
                    };
                    if runs(group.wait_ready().timeout(left()))?
                        && group.members()?.into_iter().any(is_changing)
                    {
                        return Ok(None);
                    }
                }
            }
            Ok(Some(()))
        })
    }

    /// Waits until a running node leads a group, and returns its id. `group_id` may be omitted if
    /// there is only one group. The default timeout is 60 seconds.
    #[doc(hidden)]
    pub fn leader(self, group_id: Option<GroupId>) -> Pending<'static, NodeId> {
        self.poll("a leader", move |nodes, _| {
            let groups = nodes.values().flat_map(|node| node.groups().unwrap_or_default());
            let mut statuses: Vec<_> = groups.flat_map(|group| Group::status(&group)).collect();
            let known: BTreeSet<GroupId> = statuses.iter().map(|it| it.group_id).collect();
            if !group_id.map_or(known.len() == 1, |id| known.contains(&id)) {
                return Err(invalid(format!("`group_id` must be one of the running {known:?}")));
            }
            statuses.retain(|status| group_id.is_none_or(|id| status.group_id == id));
            let term = statuses.iter().map(|status| status.term).max();
            let leader =
                statuses.iter().find(|it| it.role == Role::Leader && Some(it.term) == term);
            Ok(leader.and_then(|status| Some(status.leader.as_ref()?.node_id)))
        })
    }

    /// Frees the ports.
    #[doc(hidden)]
    pub fn close(&self) {
        let _slots = std::mem::take(&mut *self.slots.lock());
    }

    fn poll<T: Send + 'static>(
        self,
        what: &'static str,
        find: impl Fn(&BTreeMap<NodeId, Node>, Instant) -> Result<Option<T>> + Send + 'static,
    ) -> Pending<'static, T> {
        let running = |(id, slot): (&NodeId, &Slot)| Some((*id, slot.node.clone()?));
        let nodes: BTreeMap<_, _> = self.slots.lock().iter().filter_map(running).collect();
        Pending::with_limits(move |limits| {
            let timeout = limits.timeout().unwrap_or(TIMEOUT);
            let deadline = Instant::now() + timeout.min(Duration::from_secs(u32::MAX.into()));
            on_thread(what, move || {
                loop {
                    match find(&nodes, deadline) {
                        Ok(Some(found)) => return Ok(found),
                        Err(error) if !error.retriable() => return Err(error),
                        _ if Instant::now() >= deadline => {
                            return Err(timed_out(what, timeout, &nodes));
                        }
                        _ => std::thread::sleep(POLL_INTERVAL),
                    }
                }
            })
        })
    }

    fn disk(&self, node_id: NodeId) -> Result<PathBuf> {
        let name = self.with_slot(node_id, |slot| format!("node-{node_id}-disk-{}", slot.disk))?;
        Ok(self.options.directory.join(name))
    }

    fn with_slot<T>(&self, node_id: NodeId, access: impl FnOnce(&mut Slot) -> T) -> Result<T> {
        let mut slots = self.slots.lock();
        slots.get_mut(&node_id).map(access).ok_or_else(|| match slots.len() {
            0 => invalid("the cluster is closed"),
            size => invalid(format!("there is no node {node_id}: the ids are 1 to {size}")),
        })
    }
}

impl Slot {
    fn reserve() -> io::Result<Slot> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        let address = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
        Ok(Slot { address: address.to_string(), reservation: Some(socket), disk: 0, node: None })
    }
}

/// Waits for a group. Returns false if the test has stopped or removed it.
fn runs(ready: Pending<'_, ()>) -> Result<bool> {
    match ready.wait() {
        Err(error) if error.kind() == ErrorKind::Closed => Ok(false),
        result => result.map(|()| true),
    }
}

fn timed_out(what: &str, timeout: Duration, nodes: &BTreeMap<NodeId, Node>) -> Error {
    let mut message =
        format!("waited {timeout:?} for {what}; the running nodes are {:?}", nodes.keys());
    for (node_id, node) in nodes {
        for problem in node.health().unwrap_or_default().problems {
            message += &format!("\nnode {node_id}: {problem}");
        }
    }
    Error::rejected(Code::Timeout, message)
}

/// The options that all nodes of a cluster share.
pub struct ClusterOptions(NodeOptions);

impl FromArgument for ClusterOptions {
    fn from_argument(argument: Argument) -> Result<ClusterOptions, Refusal> {
        let mut options = NodeOptions { tick_ms: TICK_MS, ..NodeOptions::new("test", 0, "") };
        argument.for_each_option(|option| match option.name {
            "node_id" | "directory" | "listen_address" | "log_directory" | "snapshot_directory" => {
                Err(invalid(format!("the cluster chooses `{}` for each node", option.name)).into())
            }
            _ => options.set(option),
        })?;
        // Only an authenticated node is readmitted after it was emptied.
        if options.credentials()?.is_none() && !options.insecure_transport {
            options.cluster_key = libraft::generate_cluster_key()?;
        }
        Ok(ClusterOptions(options))
    }
}
