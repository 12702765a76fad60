//! The network of a world: links between nodes, connections over them, and the frames in flight.
//!
//! A connection begins with the production handshake. Then it carries frames in one direction, like
//! those of the real transport, or becomes a pipe for a snapshot. The network may lose, duplicate
//! and reorder frames. A TCP connection would not do that, but Raft must tolerate it.

mod arrivals;
mod endpoint;
mod pipe;

use std::collections::{BTreeMap, VecDeque};

use libraft::ids::NodeId;
use libraft::log::Lsn;
use libraft::wire::{frame, Frame, WireError};

pub use arrivals::Arrived;
pub use endpoint::Endpoint;
pub use pipe::{Pipe, PipeEnd};

use crate::event::{Event, RunId, Time, MS, SECOND};
use crate::hub::{Core, NodeClock};
use crate::tasks::Pause;

pub type ConnectionId = u64;

/// What arrives at a node's event loop.
#[derive(Debug)]
pub enum Arrival {
    Hello { connection: ConnectionId, bytes: Vec<u8> },
    Answer { connection: ConnectionId, bytes: Vec<u8> },
    Frame { connection: ConnectionId, bytes: Vec<u8> },
    Closed { connection: ConnectionId },
}

/// The rates of network faults. 0 means never.
#[derive(Clone, Debug, Default)]
pub struct FaultRates {
    pub lost_once_in: u64,
    pub doubled_once_in: u64,
    pub reordered_once_in: u64,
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

/// A connection that delivers nothing for a while, and then everything in order.
#[derive(Clone, Copy)]
struct Stall {
    since: Time,
    until: Time,
    /// The spacing of the frames on arrival, as a percentage of their spacing when sent.
    spacing: u64,
}

pub struct Connection {
    /// The node named in the dialer's certificate.
    pub proven: NodeId,
    pub from: (usize, RunId),
    pub to: (usize, RunId),
    /// If a task made this connection and waits for the answer: the pipe that the
    /// connection then becomes.
    pub pipe: Option<u64>,
    pub answer: Option<Vec<u8>>,
    pub waiting: Option<Pause>,
    /// When the last frame arrives.
    last_at: Time,
    stall: Option<Stall>,
    /// Bytes in flight.
    pub in_flight: u64,
}

pub struct Net {
    pub fault_rates: FaultRates,
    links: Vec<Vec<Link>>,
    pub arrived: Vec<VecDeque<Arrival>>,
    pub connections: BTreeMap<ConnectionId, Connection>,
    pub pipes: BTreeMap<u64, Pipe>,
    /// The byte counts after which the next pipes break, in order.
    pub pipe_breaks: Vec<u64>,
    /// The journal position that a node (the second) has reported as durable to another,
    /// and in which run.
    positions: BTreeMap<(usize, usize), (RunId, Lsn)>,
    /// A node with an older image of its directory reaches only these runs of other nodes.
    pub witnesses: BTreeMap<usize, Vec<RunId>>,
    /// Until when messages to a node omit the commit index.
    pub late_commits: BTreeMap<usize, Time>,
    next: u64,
}

/// The limit on bytes in flight on a connection, above which the sender drops frames.
pub const IN_FLIGHT_MAX: u64 = 1 << 20;
/// How long a node takes to detect that the other end has disappeared.
const NOTICED_AFTER: Time = 2 * SECOND;

impl Net {
    pub fn new(nodes: usize) -> Net {
        Net {
            fault_rates: FaultRates { delay_max: MS, ..FaultRates::default() },
            links: vec![vec![Link::default(); nodes]; nodes],
            arrived: (0..nodes).map(|_| VecDeque::new()).collect(),
            connections: BTreeMap::new(),
            pipes: BTreeMap::new(),
            pipe_breaks: Vec::new(),
            positions: BTreeMap::new(),
            witnesses: BTreeMap::new(),
            late_commits: BTreeMap::new(),
            next: 1,
        }
    }

    fn add_node(&mut self) {
        self.links.iter_mut().for_each(|links| links.push(Link::default()));
        self.links.push(vec![Link::default(); self.links.len() + 1]);
        self.arrived.push(VecDeque::new());
    }

    pub fn link(&mut self, from: usize, to: usize) -> &mut Link {
        &mut self.links[from][to]
    }

    /// Called when a node reaches another at its listed address. From now on it remembers the
    /// positions that the other reports.
    fn met(&mut self, connection: ConnectionId) {
        let Some(known) = self.connections.get(&connection) else { return };
        let (node, (other, run)) = (known.from.0, known.to);
        let position = self.positions.entry((node, other)).or_default();
        if position.0 != run {
            *position = (run, 0);
        }
    }

    /// A node received the position up to which another node's journal is durable.
    fn heard(&mut self, connection: ConnectionId, position: Lsn) {
        let Some(known) = self.connections.get(&connection) else { return };
        let (node, (other, run)) = (known.to.0, known.from);
        let position_of = self.positions.get_mut(&(node, other));
        if let Some(latest) = position_of.filter(|(met, _)| *met == run) {
            latest.1 = latest.1.max(position);
        }
    }

    /// Ends the link faults that expire by `until`.
    pub fn heal(&mut self, until: Time) {
        let links = self.links.iter_mut().flatten().filter(|link| link.until <= until);
        links.for_each(|link| *link = Link::default());
        self.late_commits.retain(|_, end| *end > until);
    }

    fn next(&mut self) -> u64 {
        self.next += 1;
        self.next
    }
}

/// The address of a node. `node_at` finds the node of an address.
pub fn address(node: usize) -> String {
    format!("node{}:1", node + 1)
}

pub fn node_at(address: &str, nodes: usize) -> Option<usize> {
    (0..nodes).find(|node| address == self::address(*node))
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

    /// Stalls each connection to a node for `length`, plus up to `more`.
    pub fn stall(&mut self, node: usize, length: Time, more: Time) {
        for known in self.net.connections.values_mut().filter(|known| known.to.0 == node) {
            let until = self.now + length + self.random.below(more);
            known.stall = Some(Stall { since: self.now, until, spacing: self.random.below(60) });
        }
    }

    fn arrive(&mut self, at: (usize, RunId), delay: Time, arrival: Arrival) {
        self.after(delay, Event::Arrival { node: at.0, run: at.1, arrival });
    }

    /// Dials an address and sends a hello. The result arrives later. `pipe` is set if a task dials.
    fn connect(
        &mut self,
        proven: NodeId,
        from: (usize, RunId),
        to: usize,
        hello: &[u8],
        pipe: Option<u64>,
    ) -> u64 {
        let connection = self.net.next();
        let to = (to, self.nodes[to].run);
        self.trace.bytes(hello);
        let (answer, waiting, last_at, in_flight) = (None, None, 0, 0);
        let made =
            Connection { proven, from, to, pipe, answer, waiting, last_at, stall: None, in_flight };
        self.net.connections.insert(connection, made);
        match self.way(from.0, to.0, hello.len()) {
            // No process is listening, so the system refuses the connection.
            Some(delay) if to.1 == 0 => self.arrive(from, delay, Arrival::Closed { connection }),
            Some(delay) => {
                self.arrive(to, delay, Arrival::Hello { connection, bytes: hello.to_vec() })
            }
            None => self.arrive(from, NOTICED_AFTER, Arrival::Closed { connection }),
        }
        connection
    }

    /// Another node replays a recorded hello as its own.
    fn replay(&mut self, from: usize, to: usize, hello: &[u8]) {
        let liar = (0..self.nodes.len()).find(|node| ![from, to].contains(node));
        let liar = liar.filter(|liar| self.nodes[*liar].run != 0);
        if let Some(liar) = liar {
            self.connect(liar as NodeId + 1, (liar, self.nodes[liar].run), to, hello, None);
        }
    }

    /// The dialed end answers a hello.
    fn answer(&mut self, connection: ConnectionId, bytes: Vec<u8>) {
        self.trace.bytes(&bytes);
        let Some(known) = self.net.connections.get(&connection) else { return };
        let (from, to) = (known.from, known.to);
        match self.way(to.0, from.0, bytes.len()) {
            Some(delay) => self.arrive(from, delay, Arrival::Answer { connection, bytes }),
            None => self.close(connection, NOTICED_AFTER),
        }
    }

    /// Sends a frame over a connection, with no delivery guarantee. Returns `false` if too much is
    /// already in flight.
    fn send(&mut self, connection: ConnectionId, bytes: Vec<u8>, may_double: bool) -> bool {
        self.trace.bytes(&bytes);
        let Some(known) = self.net.connections.get_mut(&connection) else { return false };
        if known.in_flight + bytes.len() as u64 > IN_FLIGHT_MAX {
            return false;
        }
        let (from, to, last_at) = (known.from, known.to, known.last_at);
        let stalled_until = known
            .stall
            .filter(|stall| self.now < stall.until)
            .map_or(0, |stall| stall.until + (self.now - stall.since) * stall.spacing / 100);
        self.counters.count("messages");
        let FaultRates { lost_once_in, doubled_once_in, reordered_once_in, .. } =
            self.net.fault_rates;
        let way = self.way(from.0, to.0, bytes.len());
        let (Some(delay), false) = (way, self.random.once_in(lost_once_in)) else {
            self.counters.count("messages lost");
            return true;
        };
        let (mut at, mut copies) = (self.now.max(stalled_until) + delay, 1);
        if self.random.once_in(reordered_once_in) {
            self.counters.count("messages reordered");
            at += self.random.below(200 * MS);
        } else {
            at = at.max(last_at);
            self.connection(connection).last_at = at;
        }
        if self.random.once_in(doubled_once_in) && may_double {
            self.counters.count("messages duplicated");
            copies = 2;
        }
        for copy in 0..copies {
            let (node, run) = to;
            self.connection(connection).in_flight += bytes.len() as u64;
            let arrival = Arrival::Frame { connection, bytes: bytes.clone() };
            self.queue.push(at, Event::Arrival { node, run, arrival });
            at += copy + self.random.below(300 * MS);
        }
        true
    }

    /// Pings the node that dialed a connection. If its run has ended, its system
    /// closes the connection.
    fn ask(&mut self, connection: ConnectionId, bytes: Vec<u8>) {
        self.trace.bytes(&bytes);
        let Some(known) = self.net.connections.get(&connection) else { return };
        let (from, to) = (known.from, known.to);
        match self.way(to.0, from.0, bytes.len()) {
            Some(delay) if self.nodes[from.0].run == from.1 => {
                self.arrive(from, delay, Arrival::Frame { connection, bytes });
            }
            Some(delay) => self.close(connection, delay),
            None => {}
        }
    }

    /// Adds a new node to the world. Returns its number.
    pub fn add_node(&mut self) -> usize {
        let now = self.now;
        self.nodes.push(NodeClock::new(now));
        self.net.add_node();
        self.nodes.len() - 1
    }

    fn connection(&mut self, connection: ConnectionId) -> &mut Connection {
        self.net.connections.get_mut(&connection).expect("who sends has a connection")
    }

    /// Closes a connection. Both ends detect it after at most `within`.
    pub fn close(&mut self, connection: ConnectionId, within: Time) {
        let Some(known) = self.net.connections.get(&connection) else { return };
        let (ends, pipe) = ([known.from, known.to], known.pipe);
        for end in ends {
            let delay = self.random.below(within.max(1) + 1);
            self.arrive(end, delay, Arrival::Closed { connection });
        }
        if let Some(pipe) = pipe {
            self.after(within, Event::CutPipe { pipe });
        }
    }

    /// Something arrives at a node, or at one of its tasks.
    pub fn arrived(&mut self, node: usize, run: RunId, arrival: Arrival) {
        let (Arrival::Hello { connection, .. }
        | Arrival::Answer { connection, .. }
        | Arrival::Frame { connection, .. }
        | Arrival::Closed { connection }) = &arrival;
        let Some(known) = self.net.connections.get_mut(connection) else { return };
        if let Arrival::Frame { bytes, .. } = &arrival {
            known.in_flight = known.in_flight.saturating_sub(bytes.len() as u64);
        }
        if known.pipe.is_some() && known.from == (node, run) {
            let closed = matches!(arrival, Arrival::Closed { .. });
            if let Arrival::Answer { bytes, .. } = arrival {
                known.answer = Some(bytes);
            }
            let (pipe, waiting) = (known.pipe.take_if(|_| closed), known.waiting.take());
            if let Some(pipe) = pipe {
                self.cut_pipe(pipe);
            }
            if let Some(pause) = waiting {
                self.after(0, pause.event());
            }
            return;
        }
        if self.nodes[node].run != run {
            if !matches!(arrival, Arrival::Closed { .. }) {
                self.close(*connection, MS);
            }
            return;
        }
        self.net.arrived[node].push_back(arrival);
        let delay = self.random.below(50);
        self.turn_at(node, self.now + delay);
    }

    /// The connections over the link between two nodes, in both directions.
    pub fn connections_between(&self, one: usize, other: usize) -> Vec<ConnectionId> {
        let crosses = |connection: &Connection| {
            let ends = (connection.from.0, connection.to.0);
            ends == (one, other) || ends == (other, one)
        };
        let all = self.net.connections.iter();
        all.filter(|(_, known)| crosses(known)).map(|(number, _)| *number).collect()
    }

    /// Closes the connections of a run that has ended, and discards the ones that
    /// were already closed.
    pub fn close_all_of(&mut self, node: usize, run: RunId) {
        let of = |connection: &Connection| [connection.from, connection.to].contains(&(node, run));
        let all = self.net.connections.iter();
        let closed: Vec<u64> =
            all.filter(|(_, known)| of(known)).map(|(number, _)| *number).collect();
        for connection in closed {
            self.close(connection, NOTICED_AFTER);
        }
        self.net.arrived[node].clear();
        self.net.positions.retain(|(witness, _), _| *witness != node);
        let lives: Vec<RunId> = self.nodes.iter().map(|clock| clock.run).collect();
        let survives = |end: (usize, RunId)| lives[end.0] == end.1;
        self.net.connections.retain(|_, known| survives(known.from) || survives(known.to));
    }
}

/// Reads the single frame that these bytes hold.
pub fn parse(bytes: &[u8]) -> Result<Frame, WireError> {
    let header = bytes.first_chunk().ok_or_else(|| WireError("a short frame".into()))?;
    let (kind, length) = frame::read_header(header)?;
    let body = &bytes[header.len()..];
    if body.len() != length {
        return Err(WireError("a frame of another length".into()));
    }
    frame::check_body(header, body)?;
    Ok(Frame {
        kind,
        position: frame::position_in(header),
        body: bytes::Bytes::copy_from_slice(body),
        held_bytes: length,
    })
}
