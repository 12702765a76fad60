//! The network of a world: links between nodes, and connections over them. The production transport
//! runs on it, without TLS: the network itself tells who is at the other end.

mod arrivals;
mod clients;
mod connection;
mod frames;
mod sockets;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use libraft::internals::ids::NodeId;
use libraft::internals::log::Lsn;
use libraft::internals::transport::SocketEvent;

pub use arrivals::Arrived;
pub use connection::{Arrival, ConnectionId};
pub use sockets::SimulatedSockets;

use crate::event::{MS, RunId, Time};
use crate::hub::{Core, NodeClock};
use connection::Connection;
use frames::Answer;

/// Everything that is sent there is dropped.
const DEAD_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V6(Ipv6Addr::LOCALHOST), 1);

/// The rates of network faults. 0 means never.
#[derive(Clone, Debug, Default)]
pub struct FaultRates {
    pub lost_once_in: u64,
    pub doubled_once_in: u64,
    pub reordered_once_in: u64,
    /// A name resolves to a dead socket address before the right one.
    pub dead_address_once_in: u64,
    /// The usual maximum time until a frame arrives.
    pub delay_max: Time,
    /// The additional latency of each link, by sender and receiver.
    pub delays: BTreeMap<(usize, usize), Time>,
}

/// The link from one node to another, in this direction.
#[derive(Clone, Copy, Debug, Default)]
pub struct Link {
    /// The link drops everything.
    pub blocked: bool,
    /// The transmission time per byte in nanoseconds, and the additional latency.
    pub byte_ns: u64,
    pub delay: Time,
    /// When it works again.
    pub until: Time,
}

/// The network state of a running node.
#[derive(Default)]
pub struct Host {
    /// The node that its certificate would name.
    pub node_id: NodeId,
    /// The events for the next turn of its loop.
    ready: Vec<SocketEvent>,
    /// Those of its control connections. Waking one needs the lock of the world, so it waits too.
    woken: Vec<std::task::Waker>,
    /// The connections that it has not accepted yet.
    backlog: VecDeque<ConnectionId>,
    /// The answers to its hellos that it has read, until they are judged.
    answers: Vec<(ConnectionId, Answer)>,
    /// The nodes that it listed when its turn began.
    listed: Vec<NodeId>,
}

impl Host {
    pub fn lists(&self, node_id: NodeId) -> bool {
        self.listed.contains(&node_id)
    }
}

pub struct Net {
    pub fault_rates: FaultRates,
    links: Vec<Vec<Link>>,
    pub hosts: Vec<Host>,
    /// How often the name of a node has moved to another host.
    moves: BTreeMap<usize, u8>,
    /// How often a node has got another name.
    renamings: BTreeMap<usize, u64>,
    connections: BTreeMap<ConnectionId, Connection>,
    /// The byte counts after which the next snapshot connections break, last first.
    pub transfer_breaks: Vec<u64>,
    /// The journal position that a node (the second) has reported as durable to another,
    /// and in which run.
    positions: BTreeMap<(usize, usize), (RunId, Lsn)>,
    /// A node with an older image of its directory reaches only these runs of other nodes.
    pub witnesses: BTreeMap<usize, Vec<RunId>>,
    /// The first node has applied a plan that names the directory of the second as lost.
    pub shunned: BTreeSet<(usize, usize)>,
    /// Until when messages to a node omit the commit index.
    pub late_commits: BTreeMap<usize, Time>,
    next: u64,
}

impl Net {
    pub fn new(nodes: usize) -> Net {
        Net {
            fault_rates: FaultRates { delay_max: MS, ..FaultRates::default() },
            links: vec![vec![Link::default(); nodes]; nodes],
            hosts: (0..nodes).map(|_| Host::default()).collect(),
            moves: BTreeMap::new(),
            renamings: BTreeMap::new(),
            connections: BTreeMap::new(),
            transfer_breaks: Vec::new(),
            positions: BTreeMap::new(),
            witnesses: BTreeMap::new(),
            shunned: BTreeSet::new(),
            late_commits: BTreeMap::new(),
            next: 1,
        }
    }

    fn add_node(&mut self) {
        for links in &mut self.links {
            links.push(Link::default());
        }
        self.links.push(vec![Link::default(); self.links.len() + 1]);
        self.hosts.push(Host::default());
    }

    /// The address that a node is to be listed with. Its earlier ones no longer resolve.
    pub fn address(&self, node: usize) -> String {
        match self.renamings.get(&node) {
            None => format!("node{}:1", node + 1),
            Some(count) => format!("node{}-{count}:1", node + 1),
        }
    }

    /// Another name of the same node.
    pub fn alias(&self, node: usize) -> String {
        format!("alias-{}", self.address(node))
    }

    fn node_at(&self, address: &str) -> Option<usize> {
        let is_named =
            |node: &usize| address == self.address(*node) || address == self.alias(*node);
        (0..self.hosts.len()).find(is_named)
    }

    /// Gives a node that is down another name and another socket address.
    pub fn rename(&mut self, node: usize) {
        *self.renamings.entry(node).or_default() += 1;
        self.move_host(node);
    }

    fn move_host(&mut self, node: usize) {
        let moves = self.moves.entry(node).or_default();
        *moves = moves.wrapping_add(1);
    }

    fn socket_address(&self, node: usize) -> SocketAddr {
        let moves = self.moves.get(&node).copied().unwrap_or(0);
        SocketAddr::new(Ipv4Addr::new(10, 0, moves, node as u8 + 1).into(), 1)
    }

    pub fn link(&mut self, from: usize, to: usize) -> &mut Link {
        &mut self.links[from][to]
    }

    /// Called when a node reaches another at its listed address. From now on it remembers the
    /// positions that the other reports.
    fn met(&mut self, connection: ConnectionId) {
        let Some(known) = self.connections.get(&connection) else { return };
        let [from, to] = &known.ends;
        let node = from.node;
        let other = to.node;
        let run = to.run;
        let position = self.positions.entry((node, other)).or_default();
        if position.0 != run {
            *position = (run, 0);
        }
    }

    /// A node received the position up to which another node's journal is durable.
    fn heard(&mut self, connection: ConnectionId, position: Lsn) {
        let Some(known) = self.connections.get(&connection) else { return };
        let [from, to] = &known.ends;
        let node = to.node;
        let other = from.node;
        let run = from.run;
        let position_of = self.positions.get_mut(&(node, other));
        if let Some(latest) = position_of.filter(|(met, _)| *met == run) {
            latest.1 = latest.1.max(position);
        }
    }

    /// Ends the link faults that expire by `until`.
    pub fn heal(&mut self, until: Time) {
        let links = self.links.iter_mut().flatten().filter(|link| link.until <= until);
        for link in links {
            *link = Link::default();
        }
        self.late_commits.retain(|_, end| *end > until);
    }
}

impl Core {
    /// How long it takes to send this many bytes from one node to another; `None` if
    /// they are dropped.
    pub fn way(&mut self, from: usize, to: usize, bytes: usize) -> Option<Time> {
        let link = *self.net.link(from, to);
        let avoids = |node: usize, other: usize| {
            let witnesses = self.net.witnesses.get(&node);
            witnesses.is_some_and(|lives| !lives.contains(&self.nodes[other].run))
        };
        if link.blocked || avoids(from, to) || avoids(to, from) {
            return None;
        }
        let usual = self.net.fault_rates.delays.get(&(from, to)).copied().unwrap_or(0);
        let jitter = self.random.skewed(1, self.net.fault_rates.delay_max.max(1));
        Some(20 + usual + jitter + link.delay + link.byte_ns * bytes as u64 / 1000)
    }

    /// Whether an attempt to connect is refused: by a host whose node is down, or by a firewall
    /// in front of a node that may well be running.
    fn refuses(&mut self, from: usize, to: usize) -> bool {
        if self.net.link(from, to).blocked {
            self.random.once_in(4)
        } else {
            self.nodes[to].run == 0
        }
    }

    /// The runs of the nodes that remember the current opening of a node, and its journal
    /// beyond `position`.
    pub fn witnesses_of(&self, node: usize, position: Option<Lsn>) -> Vec<RunId> {
        let remembers = |(run, heard): &(RunId, Lsn)| {
            *run == self.nodes[node].run && position.is_none_or(|position| *heard > position)
        };
        let all = self.net.positions.iter();
        let witnesses = all.filter(|((_, of), known)| *of == node && remembers(known));
        witnesses.map(|((witness, _), _)| self.nodes[*witness].run).collect()
    }

    /// Adds a new node to the world. Returns its number.
    pub fn add_node(&mut self) -> usize {
        let now = self.now;
        self.nodes.push(NodeClock::new(now));
        self.net.add_node();
        self.nodes.len() - 1
    }
}
