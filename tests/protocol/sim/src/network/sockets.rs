//! The sockets on which the production transport runs.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::net::{Shutdown, SocketAddr};
use std::time::Duration;

use bytes::BytesMut;
use libraft::internals::error::{Code, Error};
use libraft::internals::ids::NodeId;
use libraft::internals::stream::{ReadinessWatch, Stream};
use libraft::internals::transport::{Resolved, Socket, SocketEvent, Sockets};

use super::DEAD_ADDRESS;
use super::arrivals::Arrivals;
use super::connection::{ACCEPTOR, Arrival, ConnectionId, DIALER};
use crate::event::SECOND;
use crate::hub::{Core, NodeRun, instant};
use crate::moments::Moment;
use crate::observation::Observation;
use crate::tasks;

/// The buffer size of each direction in bytes, for an event loop and for a thread that blocks.
const SOCKET_CAPACITY: usize = 256 << 10;
const STREAM_CAPACITY: usize = 64 << 10;

/// The listener and the event queue of one run of a node.
pub struct SimulatedSockets {
    run: NodeRun,
    resolved: VecDeque<Resolved>,
}

impl SimulatedSockets {
    pub fn new(run: &NodeRun) -> SimulatedSockets {
        SimulatedSockets { run: run.clone(), resolved: VecDeque::new() }
    }
}

impl Sockets for SimulatedSockets {
    /// Does nothing: the world runs the event loop when something has happened.
    fn wait(&mut self, _timeout: Duration) {}

    fn take_ready(&mut self, ready: &mut Vec<SocketEvent>) {
        ready.append(&mut self.run.hub.core().net.hosts[self.run.node].ready);
        let woken = std::mem::take(&mut self.run.hub.core().net.hosts[self.run.node].woken);
        for waker in woken {
            waker.wake();
        }
    }

    fn accept(&mut self) -> io::Result<(Box<dyn Socket>, SocketAddr)> {
        let mut core = self.run.hub.core();
        let connection = core.net.hosts[self.run.node].backlog.pop_front();
        let connection = connection.ok_or(io::ErrorKind::WouldBlock)?;
        let dialer = core.end(connection, DIALER)?.node;
        let remote = core.net.socket_address(dialer);
        Ok((Box::new(Handle::new(&self.run, connection, ACCEPTOR)), remote))
    }

    fn connect(&mut self, remote: SocketAddr) -> io::Result<Box<dyn Socket>> {
        let mut core = self.run.hub.core();
        let from = self.run.node;
        let to = (0..core.nodes.len()).find(|node| core.net.socket_address(*node) == remote);
        if to.is_some_and(|to| core.refuses(from, to)) {
            core.counters.count("connections refused");
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let to = to.filter(|to| core.way(from, *to, 0).is_some());
        let connection = to.map_or(NO_CONNECTION, |to| core.add_connection(from, to));
        Ok(Box::new(Handle::new(&self.run, connection, DIALER)))
    }

    fn resolve(&mut self, name: &str) {
        let mut core = self.run.hub.core();
        let mut found =
            Vec::from_iter(core.net.node_at(name).map(|node| core.net.socket_address(node)));
        let dead_once_in = core.net.fault_rates.dead_address_once_in;
        if core.random.once_in(dead_once_in) {
            core.counters.count("names with a dead address");
            found.insert(0, DEAD_ADDRESS);
        }
        let unknown = || Error::rejected(Code::AddressInvalid, format!("{name} is not known"));
        let found = if found.is_empty() { Err(unknown()) } else { Ok(found) };
        self.resolved.push_back((name.to_string(), found));
    }

    fn next_resolved(&mut self) -> Option<Resolved> {
        self.resolved.pop_front()
    }

    fn authenticates(&self) -> bool {
        true
    }
}

impl NodeRun {
    /// Connects a client in this process to a node. `None` if the attempt is dropped on the way.
    pub(super) fn connect_client(&self, to: usize) -> Option<io::Result<Box<dyn Stream>>> {
        let mut core = self.hub.core();
        if core.nodes[self.node].run != self.id || core.refuses(self.node, to) {
            return Some(Err(io::ErrorKind::ConnectionRefused.into()));
        }
        core.way(self.node, to, 0)?;
        let connection = core.add_connection(self.node, to);
        core.net.connections.entry(connection).and_modify(|it| it.is_of_client = true);
        Some(Ok(Box::new(Handle::new(self, connection, DIALER))))
    }
}

/// Of a socket whose attempts to connect are dropped.
const NO_CONNECTION: ConnectionId = 0;

/// One end of a connection: first a socket of an event loop, and then perhaps a blocking stream.
struct Handle {
    run: NodeRun,
    connection: ConnectionId,
    side: usize,
    arrivals: Arrivals,
    /// It carries the control protocol, and never blocks.
    is_polled: bool,
}

impl Handle {
    fn new(run: &NodeRun, connection: ConnectionId, side: usize) -> Handle {
        Handle {
            run: run.clone(),
            connection,
            side,
            arrivals: Arrivals::default(),
            is_polled: false,
        }
    }

    fn close_directions(&self, how: Shutdown) -> io::Result<()> {
        if self.run.is_over() {
            return Ok(());
        }
        let mut core = self.run.hub.core();
        core.finish_sending(self.connection, self.side);
        if how == Shutdown::Both {
            let end = core.end(self.connection, self.side)?;
            end.is_reset = true;
            end.has_ended = false;
            end.arrived.clear();
            core.wake(self.connection, self.side);
        }
        Ok(())
    }

    /// Reports the blocks that have arrived with these bytes.
    fn report(&mut self, read: &[u8]) {
        let mut core = self.run.hub.core();
        // This end drains unneeded data before it closes the connection.
        let drains =
            core.end(self.connection, self.side).map_or(true, |it| it.has_finished_sending);
        let node = &core.nodes[self.run.node];
        let may_lose_blocks = node.may_lose_blocks || node.is_closing;
        drop(core);
        if self.side == DIALER || drains {
            return;
        }
        let place = self.run.place;
        let transfer = self.connection;
        for arrived in self.arrivals.take(read) {
            self.run.hub.count("blocks of snapshots sent");
            if !may_lose_blocks && self.run.reports_saves() {
                let told = Observation::BlockArrived { place, transfer, arrived };
                self.run.observe(move |see| see(&told));
            }
        }
    }

    /// Repeats an attempt until it no longer would block, or times out.
    fn block_on<T>(
        &self,
        timeout: Duration,
        mut attempt: impl FnMut(&mut Core) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut deadline = None;
        while !self.run.is_over() {
            let mut core = self.run.hub.core();
            match attempt(&mut core) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock && !self.is_polled => {}
                done => return done,
            }
            let now = core.now;
            let until = *deadline
                .get_or_insert_with(|| now + core.nodes[self.run.node].in_world_time(timeout));
            let next = match tasks::next_pause() {
                Some(next) if now < until => next,
                _ => return Err(io::ErrorKind::TimedOut.into()),
            };
            core.end(self.connection, self.side)?.waiting = vec![next];
            core.queue.push(until, next.event());
            drop(core);
            tasks::pause();
        }
        Err(io::ErrorKind::ConnectionReset.into())
    }
}

impl Socket for Handle {
    fn watch(&mut self, slot: usize) -> io::Result<()> {
        let mut core = self.run.hub.core();
        if let Ok(end) = core.end(self.connection, self.side) {
            end.slot = Some(slot);
            end.awaits_room = true;
            core.wake(self.connection, self.side);
        }
        Ok(())
    }

    /// It is reported as writable whenever a write has had to wait.
    fn watch_writable(&mut self, _is_wanted: bool) -> io::Result<()> {
        Ok(())
    }

    fn unwatch(&mut self) {
        let mut core = self.run.hub.core();
        let slot = core.end(self.connection, self.side).ok().and_then(|end| end.slot.take());
        let is_its = |ready: &SocketEvent| matches!(ready, SocketEvent::Socket { slot: it, .. } if Some(*it) == slot);
        core.net.hosts[self.run.node].ready.retain(|ready| !is_its(ready));
    }

    fn is_connected(&self) -> io::Result<bool> {
        Ok(self.connection != NO_CONNECTION)
    }

    fn configure(&self, _dead_after: Duration) -> io::Result<()> {
        Ok(())
    }

    fn receive(&mut self, room: &mut [u8]) -> io::Result<usize> {
        let mut core = self.run.hub.core();
        let count = core.read(self.connection, self.side, room)?;
        core.watch_read(self.connection, self.side);
        Ok(count)
    }

    fn receive_into(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        let arrived = self.run.hub.core().end(self.connection, self.side)?.arrived.len();
        let length = buffer.len();
        buffer.resize(buffer.capacity().min(length + arrived), 0);
        self.receive(&mut buffer[length..])
    }

    fn send(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let room = self.run.hub.core().room(self.connection, self.side, SOCKET_CAPACITY)?;
        let mut bytes = Vec::new();
        for slice in slices {
            bytes.extend_from_slice(&slice[..slice.len().min(room - bytes.len())]);
        }
        self.run.send_frames(self.connection, self.side, &bytes);
        Ok(bytes.len())
    }

    fn has_input(&self) -> bool {
        self.run.hub.core().end(self.connection, self.side).is_ok_and(|it| !it.arrived.is_empty())
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.close_directions(how)
    }

    fn authenticated_peer(&self) -> Option<NodeId> {
        self.run.hub.core().end(self.connection, 1 - self.side).ok().map(|end| end.node_id)
    }

    fn is_of_client(&self) -> bool {
        self.run.hub.core().net.connections.get(&self.connection).is_some_and(|it| it.is_of_client)
    }

    fn into_stream(self: Box<Self>) -> io::Result<Box<dyn Stream>> {
        let mut core = self.run.hub.core();
        let known = core.net.connections.get_mut(&self.connection);
        if let Some(known) = known
            && self.side == ACCEPTOR
        {
            known.carries_snapshot = true;
            core.reach(Moment::Receive, self.run.node);
        }
        drop(core);
        Ok(self)
    }
}

impl Stream for Handle {
    fn prepare(&self) -> io::Result<()> {
        Ok(())
    }

    fn now(&self) -> std::time::Instant {
        let core = self.run.hub.core();
        instant(core.nodes[self.run.node].shows(core.now))
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        let count = self.block_on(timeout, |core| core.read(self.connection, self.side, buffer))?;
        if !self.is_polled {
            self.report(&buffer[..count]);
        }
        Ok(count)
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        self.block_on(timeout, |core| core.write_snapshot(self.connection, self.side, bytes))
    }

    fn watch(&mut self, watch: &ReadinessWatch) -> io::Result<()> {
        self.is_polled = true;
        let mut core = self.run.hub.core();
        core.end(self.connection, self.side)?.waker = Some(watch.waker());
        core.net.connections.entry(self.connection).and_modify(|it| it.carries_snapshot = false);
        Ok(())
    }

    fn has_input(&self) -> bool {
        self.run.hub.core().end(self.connection, self.side).map_or(true, |end| end.has_input())
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.close_directions(how)
    }
}

impl Drop for Handle {
    /// A process that is killed closes nothing: see [`Core::close_all_of`].
    fn drop(&mut self) {
        if !self.run.is_over() {
            self.run.hub.core().drop_handle(self.connection, self.side);
        }
    }
}

impl Core {
    fn write_snapshot(&mut self, id: ConnectionId, side: usize, bytes: &[u8]) -> io::Result<usize> {
        let sent = &bytes[..bytes.len().min(self.room(id, side, STREAM_CAPACITY)?)];
        // If the link is blocked, nothing arrives until the connection breaks.
        let Some(delay) = self.way_to(id, 1 - side, sent.len()) else {
            self.break_at(id, self.now + SECOND);
            return Err(io::ErrorKind::WouldBlock.into());
        };
        self.trace.bytes(sent);
        self.counters.add("snapshot bytes sent", sent.len() as u64);
        self.send_in_order(id, 1 - side, self.now + delay, Arrival::Bytes(sent.to_vec(), 0));
        let known = self.net.connections.get_mut(&id).ok_or(io::ErrorKind::ConnectionReset)?;
        known.breaks_after = known.breaks_after.map(|left| left.saturating_sub(sent.len() as u64));
        if known.breaks_after.take_if(|left| *left == 0).is_some() {
            let at = known.ends[1 - side].last_at;
            self.counters.count("transfers interrupted");
            self.break_at(id, at);
        }
        Ok(sent.len())
    }
}
