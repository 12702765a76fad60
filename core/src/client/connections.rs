//! A client's connections: one to each node, by whichever address it was met.

use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_channel::oneshot;

use super::endpoints::{ANSWER_TIMEOUT, ClientDialer, Endpoints, Network};
use super::session;
use super::shared_work::{SharedAttempts, closed};
use crate::control::caller::{ControlCaller, dial_node};
use crate::control::link::Priority;
use crate::control::messages::{ControlAnswer, ControlRequest, HistoryLocation, other_version};
use crate::os::lock::Mutex;
use crate::runtime::{Callback, Cancel, NodeHandle, Poller};
use crate::security::ClientKey;
use crate::task::first;
use crate::task::scheduler::{self, Scheduler};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Uuid};
use crate::types::message::PeerIdentity;

pub(crate) struct Connections {
    pub scheduler: Scheduler,
    dialer: Dialer,
    /// The addresses that the program has named.
    pub given: Vec<String>,
    /// Each list of addresses is rotated by this, so that clients spread over the nodes.
    rotation: usize,
    /// The addresses of all nodes, as the last one to answer has listed them.
    learned: Mutex<Vec<String>>,
    /// The oldest first. `None` once the client is closed.
    open: Mutex<Option<Vec<Arc<NodeConnection>>>>,
    resolutions: SharedAttempts<String, Vec<SocketAddr>>,
    dials: SharedAttempts<String, PeerIdentity>,
}

/// A node in this process, and what begins its answer to a request.
#[derive(Clone)]
pub(crate) struct OwnNode {
    pub handle: Arc<NodeHandle>,
    pub begin: fn(&Arc<NodeHandle>, ControlRequest, Callback<ControlAnswer>) -> Result<Cancel>,
}

enum Dialer {
    Client(Arc<ClientDialer>, Arc<Poller>),
    /// As this node, whose transport resolves names.
    Node(OwnNode),
    /// The socket of one node, whose directory stands for its address.
    Directory(PathBuf, Arc<Poller>),
}

pub(crate) struct NodeConnection {
    pub node: PeerIdentity,
    /// What was dialed.
    met_at: String,
    /// The node's own address, which may be out of the client's reach.
    pub advertised_address: String,
    channel: Channel,
    probed_at: Mutex<Instant>,
}

enum Channel {
    Own(OwnNode),
    Remote(Arc<ControlCaller>),
}

impl Connections {
    /// Closing it closes the poller.
    pub fn of_client(
        scheduler: Scheduler,
        (network, poller): (Box<dyn Network>, Arc<Poller>),
        Endpoints { addresses, key }: Endpoints,
        rotation: usize,
    ) -> Arc<Connections> {
        let dialer = Dialer::Client(Arc::new(ClientDialer::new(network, key)), poller);
        Connections::new(scheduler, dialer, rotated(addresses, rotation), rotation)
    }

    /// It connects as this node, and learns the others from it.
    pub fn of_node(scheduler: Scheduler, node: OwnNode) -> Arc<Connections> {
        let given = vec![node.handle.advertised_address().to_string()];
        Connections::new(scheduler, Dialer::Node(node), given, 0)
    }

    /// Closing it closes the poller.
    pub fn of_directory(
        scheduler: Scheduler,
        poller: Arc<Poller>,
        directory: PathBuf,
    ) -> Arc<Self> {
        let given = vec![directory.display().to_string()];
        Connections::new(scheduler, Dialer::Directory(directory, poller), given, 0)
    }

    fn new(scheduler: Scheduler, dialer: Dialer, given: Vec<String>, rotation: usize) -> Arc<Self> {
        Arc::new(Connections {
            scheduler,
            dialer,
            given,
            rotation,
            learned: Mutex::default(),
            open: Mutex::new(Some(Vec::new())),
            resolutions: SharedAttempts::default(),
            dials: SharedAttempts::default(),
        })
    }

    /// Those that take calls.
    pub fn open(&self) -> Vec<Arc<NodeConnection>> {
        self.open.lock().iter().flatten().filter(|it| it.takes_calls()).cloned().collect()
    }

    /// The connection to the node whose own address this is.
    pub fn find(&self, address: &str) -> Option<Arc<NodeConnection>> {
        self.open().into_iter().find(|it| it.advertised_address == address)
    }

    pub fn learned(&self) -> Vec<String> {
        rotated(self.learned.lock().clone(), self.rotation)
    }

    /// False for the other nodes of an attached client, which has no key.
    pub fn may_dial(&self, address: &str) -> bool {
        !self.is_attached() || self.given == [address]
    }

    /// Whether it reaches only the node in one directory.
    pub fn is_attached(&self) -> bool {
        matches!(self.dialer, Dialer::Directory(..))
    }

    /// The connection to the first given address, which is dialed without a backoff.
    pub async fn reach_given(self: &Arc<Self>) -> Result<Arc<NodeConnection>> {
        let address = &self.given[0];
        if self.find(address).is_none() {
            self.clone().dial(address.clone()).await?;
        }
        self.find(address).ok_or_else(session::not_accepted)
    }

    /// Whether dials of this address overlap: the next may reach a node although the last one
    /// hangs. Those of a node's own address would only add to the load that makes it slow.
    pub fn may_be_balancer(&self, address: &str) -> bool {
        let learned = self.learned.lock();
        if learned.is_empty() {
            return self.given == [address];
        }
        self.given.iter().any(|it| it == address) && learned.iter().all(|it| it != address)
    }

    /// Whether an address must be [resolved](Connections::resolve) before it is dialed.
    pub fn is_name(&self, address: &str) -> bool {
        matches!(self.dialer, Dialer::Client(..)) && address.parse::<SocketAddr>().is_err()
    }

    /// **Errors**: `Unreachable`, since a name may appear later.
    pub async fn resolve(&self, name: &str) -> Result<Vec<String>> {
        let Dialer::Client(dialer, _) = &self.dialer else { return Ok(vec![name.to_string()]) };
        let dialer = dialer.clone();
        let wanted = name.to_string();
        let resolve = async move {
            let (sender, resolved) = oneshot::channel();
            dialer.network.resolve(
                &wanted,
                Box::new(|found| {
                    let _ = sender.send(found);
                }),
            );
            let found = resolved.await.map_err(|_| closed())?;
            found.map_err(|error| Error::rejected(Code::Unreachable, error.message))
        };
        let ips = self
            .resolutions
            .latest(name.to_string(), (self.scheduler.now(), false), resolve)
            .await?;
        Ok(rotated(ips.iter().map(SocketAddr::to_string).collect(), self.rotation))
    }

    /// The connection to the node that an address leads to. Unless that is a node's own address, it
    /// is dialed again, and may lead to another node each time.
    pub async fn reach(
        self: &Arc<Self>,
        address: &str,
        may_overlap: bool,
    ) -> Result<Arc<NodeConnection>> {
        if let Some(connection) = self.find(address) {
            return Ok(connection);
        }
        let dial = self.clone().dial(address.to_string());
        let node = self
            .dials
            .latest(address.to_string(), (self.scheduler.now(), may_overlap), dial)
            .await?;
        let ended = || Error::rejected(Code::Unreachable, "its node has ended the connection");
        self.open().into_iter().find(|it| it.node == node).ok_or_else(ended)
    }

    /// Asks a node where a group is, and learns the other nodes from it.
    pub async fn locate(&self, to: &NodeConnection, group_id: GroupId) -> Result<HistoryLocation> {
        let answer = to.probe(&self.scheduler, ControlRequest::LocateHistory(group_id)).await?;
        let ControlAnswer::History(located) = answer else { return Err(other_version()) };
        // A node that has been emptied, or is still starting, knows no others.
        if located.location.nodes.len() > 1 {
            *self.learned.lock() = located.location.nodes.values().cloned().collect();
        }
        Ok(*located)
    }

    /// Probes each connection that has had no probe for `interval`. So the client learns of new
    /// nodes, and both ends, and whatever lies between them, know that the other is alive.
    pub fn keep_alive(self: &Arc<Self>, interval: Duration) {
        for connection in self.open() {
            if *connection.probed_at.lock() + interval <= self.scheduler.now() {
                let connections = self.clone();
                let probe = async move { drop(connections.locate(&connection, 0).await) };
                scheduler::start(Box::pin(probe));
            }
        }
    }

    /// `None` for a node.
    pub fn current_key(&self) -> Option<ClientKey> {
        let Dialer::Client(dialer, _) = &self.dialer else { return None };
        Some(dialer.current_key())
    }

    /// Later calls get new connections. Each old one ends when no call or route has it.
    pub fn renew(&self) {
        let open = self.open.lock().as_mut().map(std::mem::take);
        for caller in open.iter().flatten().filter_map(|it| it.caller()) {
            caller.retire();
        }
    }

    /// The calls that were sent fail with an unknown outcome.
    pub fn close(&self) {
        let open = self.open.lock().take();
        for caller in open.iter().flatten().filter_map(|it| it.caller()) {
            caller.close();
        }
        if let Dialer::Client(_, poller) | Dialer::Directory(_, poller) = &self.dialer {
            // Otherwise the poller is that of a node.
            if self.scheduler.0.is_standalone {
                poller.close();
            }
        }
    }

    /// **Errors**: `Closed`.
    pub fn check_open(&self) -> Result<()> {
        self.open.lock().as_ref().map(drop).ok_or_else(closed)
    }

    /// A node that has a connection keeps that.
    async fn dial(self: Arc<Self>, address: String) -> Result<PeerIdentity> {
        self.check_open()?;
        let (node, advertised_address, channel) = match &self.dialer {
            Dialer::Client(dialer, poller) => {
                let dialer = dialer.clone();
                let connections = self.clone();
                let malformed = |_| Error::rejected(Code::Unreachable, "it is no IP address");
                let remote = address.parse().map_err(malformed)?;
                let dial = move || dialer.dial(remote, &|| connections.check_open().is_ok());
                let (stream, info) = self.scheduler.spawn_blocking(dial).await?;
                let channel = Channel::Remote(Arc::new(ControlCaller::new(poller, stream)?));
                (info.identity, info.advertised_address, channel)
            }
            Dialer::Node(own) => {
                let (node, channel) = self.dial_as_node(own, &address).await?;
                (node, address.clone(), channel)
            }
            Dialer::Directory(directory, poller) => {
                let (node, channel) = self.attach(directory, poller).await?;
                (node, address.clone(), channel)
            }
        };
        self.keep(node, address, advertised_address, channel)
    }

    /// The first given address leads to this node from now on.
    pub fn adopt(&self, own: OwnNode) {
        let identity = own.handle.identity();
        let node = PeerIdentity { node_id: identity.node_id, incarnation: identity.incarnation };
        self.renew();
        // It fails only if the client is closed.
        let _ = self.keep(node, self.given[0].clone(), self.given[0].clone(), Channel::Own(own));
    }

    fn keep(
        &self,
        node: PeerIdentity,
        met_at: String,
        advertised_address: String,
        channel: Channel,
    ) -> Result<PeerIdentity> {
        let probed_at = Mutex::new(self.scheduler.now());
        let new = NodeConnection { node, met_at, advertised_address, channel, probed_at };
        let mut open = self.open.lock();
        let open = open.as_mut().ok_or_else(closed)?;
        open.retain(|it| it.takes_calls());
        if open.iter().all(|it| it.node != node) {
            open.push(Arc::new(new));
        }
        Ok(node)
    }

    /// The socket has no handshake, so this asks the node who it is.
    async fn attach(
        &self,
        directory: &Path,
        poller: &Arc<Poller>,
    ) -> Result<(PeerIdentity, Channel)> {
        let directory = directory.to_path_buf();
        let connect = move || session::attach(&directory, ANSWER_TIMEOUT);
        let caller = ControlCaller::new(poller, self.scheduler.spawn_blocking(connect).await?)?;
        let answer = caller.ask(&ControlRequest::Node, &self.scheduler, ANSWER_TIMEOUT).await;
        let answer = answer.map_err(|error| Error::rejected(error.code, error.message))?;
        let ControlAnswer::Node { node, .. } = answer else { return Err(other_version()) };
        let identity = PeerIdentity { node_id: node.node_id, incarnation: node.incarnation };
        Ok((identity, Channel::Remote(Arc::new(caller))))
    }

    async fn dial_as_node(&self, own: &OwnNode, address: &str) -> Result<(PeerIdentity, Channel)> {
        let identity = |node_id| PeerIdentity { node_id, incarnation: Uuid::NIL };
        if own.handle.advertised_address() == address {
            return Ok((identity(own.handle.identity().node_id), Channel::Own(own.clone())));
        }
        let listed = own.handle.monitor().listed_nodes().into_iter().find(|it| it.1 == address);
        let unlisted = || Error::rejected(Code::UnknownMember, "it shares no group with this node");
        let (node_id, _) = listed.ok_or_else(unlisted)?;
        let caller =
            dial_node(&own.handle, &self.scheduler, (node_id, address), ANSWER_TIMEOUT).await?;
        Ok((identity(node_id), Channel::Remote(Arc::new(caller))))
    }
}

fn rotated(mut addresses: Vec<String>, rotation: usize) -> Vec<String> {
    let middle = rotation % addresses.len().max(1);
    addresses.rotate_left(middle);
    addresses
}

impl NodeConnection {
    /// Dropping the future cancels the request.
    pub async fn ask(&self, request: ControlRequest, priority: Priority) -> Result<ControlAnswer> {
        match &self.channel {
            Channel::Remote(caller) => {
                let call = caller.send(&request, priority)?;
                drop(request);
                call.await
            }
            Channel::Own(node) => {
                let (sender, answer) = oneshot::channel();
                let callback = Callback::quick(|answer| {
                    let _ = sender.send(answer);
                });
                let _wanted = CancelOnDrop(Some((node.begin)(&node.handle, request, callback)?));
                answer.await.map_err(|_| Error::unknown(Code::Closed, "the node is closed"))?
            }
        }
    }

    /// Makes a request that has no effect, and that a node answers at once. A node that stays
    /// silent loses its connection.
    pub async fn probe(
        &self,
        scheduler: &Scheduler,
        request: ControlRequest,
    ) -> Result<ControlAnswer> {
        *self.probed_at.lock() = scheduler.now();
        let silence = async {
            let Some(caller) = self.caller() else { return std::future::pending().await };
            caller.silence(scheduler, ANSWER_TIMEOUT).await.inspect_err(|_| caller.close())
        };
        let answer = first(self.ask(request, Priority::Urgent), silence).await;
        answer.map_err(|error| Error::rejected(error.code, error.message))
    }

    pub fn takes_calls(&self) -> bool {
        self.caller().is_none_or(|caller| caller.takes_calls())
    }

    /// `None` for a node's own.
    pub fn caller(&self) -> Option<&Arc<ControlCaller>> {
        let Channel::Remote(caller) = &self.channel else { return None };
        Some(caller)
    }
}

impl fmt::Display for NodeConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (node {})", self.met_at, self.node.node_id)
    }
}

/// Cancels a request when it is dropped.
struct CancelOnDrop(Option<Cancel>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        if let Some(cancel) = self.0.take() {
            cancel();
        }
    }
}
