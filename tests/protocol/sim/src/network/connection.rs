//! Connections: a stream of bytes in each direction, and how they begin and end.

use std::collections::VecDeque;
use std::io;
use std::task::Waker;

use libraft::internals::ids::NodeId;
use libraft::internals::log::Lsn;
use libraft::internals::transport::SocketEvent;

use super::frames::Tap;
use crate::event::{Event, RunId, SECOND, Time};
use crate::hub::Core;
use crate::tasks::Pause;

pub type ConnectionId = u64;

/// The two ends of a connection.
pub const DIALER: usize = 0;
pub const ACCEPTOR: usize = 1;

/// How long a node takes at most to detect that the other end has disappeared.
const NOTICED_AFTER: Time = 2 * SECOND;

/// The transport's limit for bytes that are not acknowledged.
const DEAD_AFTER: Time = 5 * SECOND;

/// What arrives at one end.
#[derive(Debug)]
pub enum Arrival {
    /// With the journal position that they carry, if they are a frame of messages.
    Bytes(Vec<u8>, Lsn),
    /// The other end sends nothing more.
    End,
    Reset,
}

#[derive(Default)]
pub struct Connection {
    pub ends: [End; 2],
    pub tap: Tap,
    /// It delivers nothing to the acceptor for a while, and then everything in order.
    pub stall: Option<Stall>,
    /// It breaks after this many more bytes of a snapshot.
    pub breaks_after: Option<u64>,
    pub carries_snapshot: bool,
    /// Its dialer is a client in the process of that node.
    pub is_of_client: bool,
    /// Nothing arrives any more, not even the news of that.
    pub is_severed: bool,
}

#[derive(Clone, Copy)]
pub struct Stall {
    pub since: Time,
    pub until: Time,
    /// The spacing of the frames on arrival, as a percentage of their spacing when sent.
    pub spacing: u64,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Holder {
    /// Nothing has reached the listener yet.
    #[default]
    None,
    /// A socket, a stream, or the listener's queue.
    Open,
    Closed,
}

#[derive(Default)]
pub struct End {
    pub node: usize,
    pub run: RunId,
    /// The node that its certificate would name.
    pub node_id: NodeId,
    pub holder: Holder,
    /// How the event loop watches it.
    pub slot: Option<usize>,
    pub awaits_room: bool,
    /// The tasks that block on it.
    pub waiting: Vec<Pause>,
    /// How the poller of control connections watches it.
    pub waker: Option<Waker>,
    pub arrived: VecDeque<u8>,
    /// The latest position among the frames that have arrived.
    pub position: Lsn,
    /// The bytes on their way to this end, and when the last ones arrive.
    pub in_flight: usize,
    pub last_at: Time,
    /// The other end has finished, and everything has arrived.
    pub has_ended: bool,
    pub has_finished_sending: bool,
    pub is_reset: bool,
}

impl End {
    pub fn buffered(&self) -> usize {
        self.arrived.len() + self.in_flight
    }

    pub fn has_input(&self) -> bool {
        !self.arrived.is_empty() || self.has_ended || self.is_reset
    }
}

impl Core {
    /// The first bytes stand for the handshake of TCP, which would only take steps.
    pub fn add_connection(&mut self, from: usize, to: usize) -> ConnectionId {
        let end = |node: usize, holder| {
            let run = self.nodes[node].run;
            let node_id = self.net.hosts[node].node_id;
            End { node, run, node_id, holder, ..End::default() }
        };
        let ends = [end(from, Holder::Open), end(to, Holder::None)];
        self.net.next += 1;
        let connection = Connection { ends, ..Connection::default() };
        self.net.connections.insert(self.net.next, connection);
        self.net.next
    }

    pub fn end(&mut self, connection: ConnectionId, side: usize) -> io::Result<&mut End> {
        let known = self.net.connections.get_mut(&connection);
        known.map(|known| &mut known.ends[side]).ok_or(io::ErrorKind::ConnectionReset.into())
    }

    /// Lets something arrive at `at`, but not before what was sent earlier.
    pub fn send_in_order(&mut self, connection: ConnectionId, to: usize, at: Time, what: Arrival) {
        let Ok(end) = self.end(connection, to) else { return };
        end.last_at = end.last_at.max(at);
        let at = end.last_at;
        self.send_at(connection, to, at, what);
    }

    pub fn send_at(&mut self, connection: ConnectionId, side: usize, at: Time, arrival: Arrival) {
        if let (Arrival::Bytes(bytes, _), Ok(end)) = (&arrival, self.end(connection, side)) {
            end.in_flight += bytes.len();
        }
        if self.net.connections.get(&connection).is_some_and(|known| !known.is_severed) {
            self.queue.push(at, Event::Arrival { connection, side, arrival });
        }
    }

    /// How long this many bytes take to one end; `None` if they are dropped.
    pub fn way_to(&mut self, connection: ConnectionId, side: usize, bytes: usize) -> Option<Time> {
        let ends = &self.net.connections.get(&connection)?.ends;
        self.way(ends[1 - side].node, ends[side].node, bytes)
    }

    pub fn arrived(&mut self, connection: ConnectionId, side: usize, arrival: Arrival) {
        let Some(known) = self.net.connections.get_mut(&connection) else { return };
        let end = &mut known.ends[side];
        let is_alive = end.run != 0 && self.nodes[end.node].run == end.run;
        match arrival {
            Arrival::Bytes(bytes, position) => {
                end.in_flight -= bytes.len();
                if !is_alive || end.holder == Holder::Closed {
                    return self.refuse(connection, side);
                }
                if end.is_reset || end.has_ended {
                    return;
                }
                end.arrived.extend(bytes);
                end.position = end.position.max(position);
                if end.holder == Holder::None {
                    end.holder = Holder::Open;
                    let node = end.node;
                    self.net.hosts[node].backlog.push_back(connection);
                    return self.report_ready(node, SocketEvent::Listener);
                }
            }
            _ if end.holder == Holder::None => return self.release(connection, side),
            Arrival::End => end.has_ended = true,
            Arrival::Reset => end.is_reset = true,
        }
        self.wake(connection, side);
    }

    /// Answers bytes for which there is no socket.
    fn refuse(&mut self, connection: ConnectionId, side: usize) {
        if let Some(delay) = self.way_to(connection, 1 - side, 0) {
            self.send_in_order(connection, 1 - side, self.now + delay, Arrival::Reset);
        }
        self.release(connection, side);
    }

    /// Tells whoever waits at an end that its state has changed.
    pub fn wake(&mut self, connection: ConnectionId, side: usize) {
        let Ok(end) = self.end(connection, side) else { return };
        let is_readable = !end.arrived.is_empty();
        let is_closed = end.has_ended || end.is_reset;
        let node = end.node;
        let run = end.run;
        let slot = end.slot;
        let waker = end.waker.clone();
        let is_writable = std::mem::take(&mut end.awaits_room);
        for pause in std::mem::take(&mut end.waiting) {
            let delay = self.random.below(50);
            self.after(delay, pause.event());
        }
        if let (Some(waker), true) = (waker, self.nodes[node].run == run) {
            self.net.hosts[node].woken.push(waker);
            self.turn_soon(node);
        }
        if let Some(slot) = slot
            && self.nodes[node].run == run
        {
            self.report_ready(
                node,
                SocketEvent::Socket { slot, is_readable, is_writable, is_closed },
            );
        }
    }

    fn report_ready(&mut self, node: usize, ready: SocketEvent) {
        self.net.hosts[node].ready.push(ready);
        self.turn_soon(node);
    }

    pub fn turn_soon(&mut self, node: usize) {
        let delay = self.random.below(50);
        self.turn_at(node, self.now + delay);
    }

    /// Reads what has arrived, without blocking.
    pub fn read(&mut self, id: ConnectionId, side: usize, room: &mut [u8]) -> io::Result<usize> {
        let end = self.end(id, side)?;
        let count = room.len().min(end.arrived.len());
        if !end.arrived.is_empty() {
            io::Read::read_exact(&mut end.arrived, &mut room[..count])?;
        } else if end.has_ended {
            return Ok(0);
        } else if end.is_reset {
            return Err(io::ErrorKind::ConnectionReset.into());
        } else {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        if self.end(id, 1 - side)?.awaits_room {
            self.wake(id, 1 - side);
        }
        Ok(count)
    }

    /// How many bytes an end may send, if the other one buffers `capacity`. Never 0.
    pub fn room(&mut self, id: ConnectionId, side: usize, capacity: usize) -> io::Result<usize> {
        let room = capacity.saturating_sub(self.end(id, 1 - side)?.buffered());
        let end = self.end(id, side)?;
        if end.is_reset || end.has_finished_sending {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        end.awaits_room = room == 0;
        Some(room).filter(|room| *room > 0).ok_or(io::ErrorKind::WouldBlock.into())
    }

    pub fn finish_sending(&mut self, connection: ConnectionId, side: usize) {
        let Ok(end) = self.end(connection, side) else { return };
        if !std::mem::replace(&mut end.has_finished_sending, true) {
            let delay = self.way_to(connection, 1 - side, 0).unwrap_or(NOTICED_AFTER);
            self.send_in_order(connection, 1 - side, self.now + delay, Arrival::End);
        }
    }

    /// Closes an end.
    pub fn drop_handle(&mut self, connection: ConnectionId, side: usize) {
        let is_awaited = self.end(connection, 1 - side).is_ok_and(|it| it.awaits_room);
        self.finish_sending(connection, side);
        if is_awaited {
            self.refuse(connection, side);
        } else {
            self.release(connection, side);
        }
    }

    fn release(&mut self, connection: ConnectionId, side: usize) {
        let Some(known) = self.net.connections.get_mut(&connection) else { return };
        known.ends[side].holder = Holder::Closed;
        known.ends[side].slot = None;
        if known.ends[1 - side].holder == Holder::Closed {
            self.net.connections.remove(&connection);
        }
    }

    /// Breaks a connection. Both ends detect it after at most `within`.
    pub fn close(&mut self, connection: ConnectionId, within: Time) {
        for side in [DIALER, ACCEPTOR] {
            let delay = self.random.below(within.max(1) + 1);
            self.send_at(connection, side, self.now + delay, Arrival::Reset);
        }
    }

    /// The connections over the link between two nodes, in both directions.
    pub fn connections_between(&self, one: usize, other: usize) -> Vec<ConnectionId> {
        let crosses = |connection: &Connection| {
            let ends = connection.ends.each_ref().map(|end| end.node);
            ends == [one, other] || ends == [other, one]
        };
        let all = self.net.connections.iter();
        all.filter(|(_, known)| crosses(known)).map(|(number, _)| *number).collect()
    }

    /// The connections that one node has dialed to another and still holds, oldest first.
    pub fn dialed_by(&self, from: usize, to: usize) -> Vec<ConnectionId> {
        let is_one = |[dialer, acceptor]: &[End; 2]| {
            (dialer.node, acceptor.node) == (from, to) && dialer.holder != Holder::Closed
        };
        let all = self.net.connections.iter();
        all.filter(|(_, known)| is_one(&known.ends)).map(|(id, _)| *id).collect()
    }

    /// When everything that has been sent in order will have arrived.
    pub fn last_arrival(&self) -> Time {
        let ends = self.net.connections.values().flat_map(|known| &known.ends);
        ends.map(|end| end.last_at).max().unwrap_or(0)
    }

    /// Closes the connections of a run that has ended.
    pub fn close_all_of(&mut self, node: usize, run: RunId) {
        let ends = self.net.connections.iter().flat_map(|(id, known)| {
            let is_open = move |side: &usize| {
                let end = &known.ends[*side];
                (end.node, end.run) == (node, run) && end.holder != Holder::Closed
            };
            [DIALER, ACCEPTOR].into_iter().filter(is_open).map(|side| (*id, side))
        });
        for (connection, side) in ends.collect::<Vec<_>>() {
            self.close(connection, NOTICED_AFTER);
            self.release(connection, side);
        }
        self.net.hosts[node] = Default::default();
        self.net.positions.retain(|(witness, _), _| *witness != node);
    }

    /// The snapshot connections that a node has accepted.
    pub fn transfers_to(&self, node: usize) -> Vec<ConnectionId> {
        let is_one = |known: &Connection| {
            let end = &known.ends[ACCEPTOR];
            known.carries_snapshot && end.node == node && end.holder != Holder::Closed
        };
        self.net.connections.iter().filter(|(_, known)| is_one(known)).map(|(id, _)| *id).collect()
    }

    pub fn is_held_by_dialer(&mut self, connection: ConnectionId) -> bool {
        self.end(connection, DIALER).is_ok_and(|end| end.holder != Holder::Closed)
    }

    /// Silences the transfers to a node. If it `moves`, it gets another socket address, and its
    /// other connections last until TCP gives up on them.
    pub fn sever(&mut self, node: usize, moves: bool) {
        let mut severed = self.transfers_to(node);
        if moves {
            self.net.move_host(node);
            severed =
                (0..self.nodes.len()).flat_map(|it| self.connections_between(node, it)).collect();
        }
        for id in severed {
            if self.net.connections.get(&id).is_some_and(|known| !known.carries_snapshot) {
                self.break_at(id, self.now + DEAD_AFTER);
            }
            self.net.connections.entry(id).and_modify(|known| known.is_severed = true);
        }
    }

    pub fn break_at(&mut self, connection: ConnectionId, at: Time) {
        for side in [DIALER, ACCEPTOR] {
            self.send_at(connection, side, at, Arrival::Reset);
        }
    }

    /// Stalls each connection to a node for `length`, plus up to `more`.
    pub fn stall(&mut self, node: usize, length: Time, more: Time) {
        let all = self.net.connections.values_mut();
        for known in all.filter(|known| known.ends[ACCEPTOR].node == node) {
            let until = self.now + length + self.random.below(more);
            known.stall = Some(Stall { since: self.now, until, spacing: self.random.below(60) });
        }
    }
}
